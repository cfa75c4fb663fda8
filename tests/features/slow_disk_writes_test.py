"""Writes whose data is on a slow disk: which threads read it, and how many reads are in flight."""

import contextlib
import random
import unittest

import redis

import servers
from generators.mix import Mix
from support.clients import Client, alarm
from support.slow_reads import SlowDisk
from support.waiting import PATIENCE_S, by_role, until
from support.web import readiness

DELAY_US = 2000
COUNT = 64  # commands of a load, each of which needs blocks of its own
SPACING = 32  # elements between those of two commands
ELEMENTS = COUNT * SPACING
PAD = "x" * 300


class SlowServers(servers.Servers):
    """Gives each node a disk of its own."""

    def __enter__(self):
        self.disks = {}
        return super().__enter__()

    def _start(self, name, command, port, http_port):
        if name not in self.disks:
            self.disks[name] = SlowDisk.create(self.directory / f"{name}.disk")
            command = self.disks[name].prefix + command
        return super()._start(name, command, port, http_port)


def fill():
    for i in range(ELEMENTS):
        yield "SET", f"string:{i}", PAD
        yield "HSET", "hash", i, PAD
        yield "SADD", "set", f"{i}{PAD}"
        yield "ZADD", "zset", i, f"{i}{PAD}"
    for i in range(COUNT):
        yield "SET", f"warm-up:{i}", PAD * 16
        yield "APPEND", f"long:{i}", PAD * 60
        yield "HSET", "large-values", i, PAD * 20
        yield "RPUSH", f"list:{i}", *[PAD] * 40
        yield "ZADD", f"queue:{i}", *(word for n in range(40) for word in (n, f"{n}{PAD}"))
        for _ in range(20):
            yield "XADD", f"stream:{i}", "*", "field", PAD


APPENDS = "return redis.call('APPEND', KEYS[1], 'y')"
# Each gives the commands for the i-th key or for the n-th element.
LOADS = {
    "records": lambda i, n: [("APPEND", f"string:{n}", "y")],
    "long strings": lambda i, n: [("APPEND", f"long:{i}", "y")],
    "bits": lambda i, n: [("SETBIT", f"long:{i}", 8 * 9000, 1)],
    "fields": lambda i, n: [("HSET", "hash", n, "new", n + 1, "new")],
    "large values": lambda i, n: [("HGETDEL", "large-values", "FIELDS", 1, i)],
    "members": lambda i, n: [("SREM", "set", f"{n}{PAD}")],
    "scores": lambda i, n: [("ZADD", "zset", "CH", n + SPACING / 2, f"{n}{PAD}")],
    "list ends": lambda i, n: [("RPOP", f"list:{i}")],
    "blocking pops": lambda i, n: [("BLPOP", f"list:{i}", 0)],
    "score ends": lambda i, n: [("ZPOPMAX", f"queue:{i}")],
    "stream ends": lambda i, n: [("XADD", f"stream:{i}", "*", "field", "new")],
    "transactions": lambda i, n: [("MULTI",), ("HSET", "hash", n + 2, "new"), ("EXEC",)],
    "retries": lambda i, n: [("ONCE", f"token{i}", "HSET", "hash", n + 3, "new")],
    "scripts": lambda i, n: [("EVAL", APPENDS, 1, f"string:{n}")],
}


class SlowDiskWrites(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(SlowServers())
        cls.nodes = cls.servers.metastore(3, extra=("--request-timeout", "60000"))
        cls.run_on(cls.nodes[0], fill())

    def setUp(self):
        self.leader, self.follower, *_ = by_role(self.nodes)
        self.addCleanup(self.speed_up)

    @staticmethod
    def send(node, commands):
        return Client(node, PATIENCE_S).send_all(commands)

    @staticmethod
    def run_on(node, commands):
        with Client(node, PATIENCE_S) as client:
            return client.pipeline(*commands)

    def disk(self, node):
        return self.servers.disks[node.name]

    def speed_up(self):
        for disk in self.servers.disks.values():
            disk.delay_us = 0
            disk.release()

    def await_applied(self, *nodes):
        for node in nodes:
            self.run_on(node, [("SET", "hot", "value")])

    def chill(self, *nodes):
        """Empties the caches, and then loads what every command needs."""
        self.speed_up()
        for node in nodes:
            self.run_on(node, [("DEBUG", "RELOAD")])
        self.await_applied(*nodes)
        for node in nodes:
            self.run_on(node, [("INFO",), ("CONFIG", "GET", "*"), ("GET", "hot")])
            self.disk(node).delay_us = DELAY_US
            self.disk(node).reset_counters()

    def start_prefetching(self, *nodes):
        for i in range(8):
            self.run_on(self.leader, [("APPEND", f"warm-up:{i}", "y")])
        self.await_applied(*nodes)
        for node in nodes:
            self.disk(node).reset_counters()

    def stop_prefetching(self, *nodes):
        for _ in range(32):
            self.run_on(self.leader, [("SET", "hot", "value")])
        self.await_applied(*nodes)

    def test_apply_finds_its_data_loaded_on_the_leader_and_on_a_follower(self):
        nodes = self.leader, self.follower
        for name, load in LOADS.items():
            with self.subTest(name):
                self.chill(*nodes)
                self.start_prefetching(*nodes)
                # Each blocking pop is an entry of its own, and dry runs keep 12 entries ahead.
                step = 8 if name == "blocking pops" else COUNT
                for first in range(0, COUNT, step):
                    self.run_on(self.leader, (c for i in range(first, first + step)
                                              for c in load(i, i * SPACING)))
                    self.await_applied(*nodes)
                for disk in map(self.disk, nodes):
                    self.assertGreater(disk.reads, COUNT / 2)
                    self.assertLess(disk.apply_reads, COUNT / 4)
                    self.assertEqual(disk.io_reads, 0)

    def test_many_reads_are_in_flight(self):
        nodes = self.leader, self.follower
        self.chill(*nodes)
        self.start_prefetching(*nodes)
        for node in nodes:
            self.disk(node).delay_us = 25 * DELAY_US
        self.run_on(self.leader, [("HSET", "hash", n, PAD) for n in range(0, ELEMENTS, SPACING)])
        self.await_applied(*nodes)
        for node in nodes:
            self.assertGreaterEqual(self.disk(node).max_in_flight, 8)

    def test_a_wide_read_has_many_reads_in_flight_alone_and_after_a_write(self):
        read = ("HMGET", "hash", *range(0, ELEMENTS, SPACING))
        for commands in [read], [("SET", "hot", "value"), read]:
            self.chill(self.leader)
            disk = self.disk(self.leader)
            disk.delay_us = 25 * DELAY_US
            self.assertNotIn(None, self.run_on(self.leader, commands)[-1])
            self.assertGreaterEqual(disk.max_in_flight, 8)
            self.assertLess(disk.apply_reads, COUNT / 4)

    def test_dry_runs_of_random_commands_leave_the_node_running(self):
        (node,) = self.servers.metastore(name="random")
        self.addCleanup(self.servers.stop, [node])
        mix = Mix(random.Random(1), current=True)
        self.disk(node).delay_us = DELAY_US
        for _ in range(40):
            self.run_on(node, [("DEBUG", "RELOAD")])
            commands = mix.batch(100)
            connection = self.send(node, commands)
            for _ in commands:
                with contextlib.suppress(redis.ResponseError):
                    connection.read()
            connection.close()
        self.assertGreater(self.disk(node).reads, self.disk(node).apply_reads)
        self.assertEqual(self.run_on(node, [("PING",)]), [b"PONG"])

    def test_a_follower_that_catches_up_prefetches(self):
        self.chill(self.follower)
        self.servers.kill(self.follower)
        for n in range(0, ELEMENTS, ELEMENTS // 256):
            self.run_on(self.leader, [("HSET", "hash", n, "missed")])
        restarted = self.servers.restart(self.follower)
        self.nodes[self.nodes.index(self.follower)] = restarted
        self.await_applied(restarted)
        disk = self.disk(restarted)
        self.assertGreater(disk.reads, 128)
        self.assertLess(disk.apply_reads, disk.reads / 2)

    def check_reads_pass_a_hung_write(self, key):
        nodes = self.leader, self.follower
        for node in nodes:
            self.disk(node).hang_next = 1000
        with contextlib.ExitStack() as stack:
            write = self.send(self.leader, [("APPEND", key, "y")])
            stack.callback(write.close)
            for node in nodes:
                disk = self.disk(node)
                until(lambda: disk.apply_reads > 0)
                self.assertEqual(self.run_on(node, [("GET", "hot")]), [b"value"])
                self.assertGreater(disk.hanging, 0)
                self.assertEqual(disk.io_reads, 0)
            self.assertFalse(write.can_read())
            self.speed_up()
            self.assertGreater(write.read(), len(PAD))

    def test_reads_continue_while_the_first_slow_read_hangs(self):
        self.stop_prefetching(self.leader, self.follower)
        self.chill(self.leader, self.follower)
        self.check_reads_pass_a_hung_write("warm-up:20")

    def test_the_check_whether_a_read_may_pass_a_write_stays_off_the_io_thread(self):
        self.stop_prefetching(self.leader, self.follower)
        self.chill(self.leader)
        self.run_on(self.leader, [("DEBUG", "RELOAD")])  # the options are cold again
        disk = self.disk(self.leader)
        disk.reset_counters()
        disk.hang_next = 1000
        write = self.send(self.leader, [("APPEND", "warm-up:22", "y")])
        self.addCleanup(write.close)
        until(lambda: disk.apply_reads > 0 and disk.hanging > 0)
        disk.hang_next = 0
        self.assertEqual(self.run_on(self.leader, [("GET", "hot")]), [b"value"])
        self.assertEqual(disk.io_reads, 0)
        self.speed_up()
        self.assertGreater(write.read(), len(PAD))

    def test_reads_continue_while_a_prefetched_read_hangs(self):
        self.chill(self.leader, self.follower)
        self.start_prefetching(self.leader, self.follower)
        self.check_reads_pass_a_hung_write("warm-up:21")

    def test_a_node_whose_apply_hangs_says_so_until_the_disk_answers(self):
        (node,) = self.servers.metastore(name="stuck")
        self.addCleanup(self.servers.stop, [node])
        self.run_on(node, [("SET", "cold", PAD * 16)])
        self.chill(node)
        self.disk(node).hang_next = 1000
        self.addCleanup(self.send(node, [("APPEND", "cold", "y")]).close)
        until(lambda: "unable to apply" in alarm(node, "apply_stuck"))
        self.assertEqual(readiness(node), 503)
        self.speed_up()
        until(lambda: not alarm(node, "apply_stuck") and readiness(node) == 200)

    def test_a_command_that_waits_for_its_dry_run_is_named_and_honours_sigterm(self):
        (node,) = self.servers.metastore(name="waiting")
        keys = range(20_000)
        self.run_on(node, [("SET", key, random.randbytes(2000)) for key in keys])
        self.chill(node)
        # Even with 64 reads in flight, the dry run would take over a minute.
        self.disk(node).delay_us = 400_000
        self.addCleanup(self.send(node, [("DEL", *keys)]).close)
        until(lambda: "command del" in alarm(node, "script_running"))
        node.process.terminate()
        self.assertEqual(node.process.wait(PATIENCE_S), 0)
        self.assertLess(self.disk(node).reads, len(keys) / 4)

    def test_the_io_thread_of_a_single_node_does_not_read_for_a_lone_client(self):
        (node,) = self.servers.metastore(name="single")
        self.addCleanup(self.servers.stop, [node])
        self.run_on(node, [("SET", i, PAD * 16) for i in range(COUNT)])
        self.chill(node)
        for i in range(COUNT):
            self.assertEqual(self.run_on(node, [("APPEND", i, "y")]), [len(PAD) * 16 + 1])
            # This switches prefetching off, so that the I/O thread applies entries again.
            self.run_on(node, [("SET", "hot", "value")] * 64)
        self.assertGreaterEqual(self.disk(node).reads, COUNT / 2)
        self.assertEqual(self.disk(node).io_reads, 0)


if __name__ == "__main__":
    unittest.main()
