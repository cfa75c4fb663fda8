"""The change stream on real nodes, and the examples that consume it under faults."""

import contextlib
import functools
import io
import json
import random
import subprocess
import sys
import threading
import unittest

import redis

import servers
from support import clients
from support.background import repeating
from support.cases import ServersCase
from support.clients import address
from support.nodes import stopped
from support.programs import checked_tool
from support.waiting import leader_of, until, until_writable

sys.path.insert(0, str(servers.ROOT / "examples"))
from mirror import Mirror, sequence  # noqa: E402

ON = "CONFIG SET change-stream changes change-stream-values yes"
connect = functools.partial(clients.connect, timeout_s=20)


class ChangeStreamTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(servers.Servers())
        cls.nodes = cls.servers.metastore(3, extra=["--command-memory", "16mb"])
        cls.client, cls.other, _ = (connect(node, decode_responses=True) for node in cls.nodes)

    def setUp(self):
        self.client.config_set("change-stream", "", "change-stream-keys", "", "maxmemory", 0,
                               "change-stream-maxlen", 1000)
        self.client.flushall()
        self.run_all(ON)
        self.position = self.client.xinfo_stream("changes")["last-generated-id"]

    def run_all(self, *commands):
        return [self.client.execute_command(*command.split()) for command in commands]

    def take(self, fields=("event", "key")):
        """The new entries as another node has them, with "gap" where some are missing."""
        found = []
        for entry_id, change in self.other.xrange("changes", "(" + self.position):
            if sequence(entry_id.encode()) != sequence(self.position.encode()) + 1:
                found.append("gap")
            self.position = entry_id
            found.append(" ".join(change[name] for name in fields if name in change))
        return found

    def test_an_entry_describes_the_key_after_the_change(self):
        _, revision = self.run_all("SET k v PXAT 9000000000000", "REVISION k")
        self.assertEqual(self.other.xrange("changes")[0][1], {
            "db": "0", "key": "k", "event": "set", "revision": str(revision), "type": "string",
            "expires_at_ms": "9000000000000", "value": "v"})

    def test_each_change_has_one_entry(self):
        self.run_all("SADD s a", "SADD s a", "SET d 1", "SET d 2 NX", "DEL none", "SUNIONSTORE d s",
                     "RENAME d e", "SPOP s", "ONCE token INCR n", "ONCE token INCR n")
        self.assertEqual(self.take(),
                         ["set s", "set d", "set d", "set e", "del d", "del s", "set n"])
        self.client.eval("for i = 1, 2 do redis.call('incr', 'n') end", 0)
        self.client.pipeline().incr("n").incr("n").execute()
        self.assertEqual(self.take(["value"]), ["2", "3", "4", "5"])

    def test_values_above_the_limit_are_left_out(self):
        self.client.set("k", "x" * 65535)
        self.run_all("APPEND k y", "APPEND k z", "CONFIG SET change-stream-values no", "SET k v")
        self.assertEqual(self.take(["value"]), ["x" * 65535, "x" * 65535 + "y", "", ""])

    def test_pipelined_commands_see_the_entries_of_earlier_ones(self):
        pipeline = self.client.pipeline(transaction=False).set("a", 1).xlen("changes").set("a", 2)
        pipeline.eval("return redis.call('xlen', 'changes')", 0)
        self.assertEqual(pipeline.execute(), [True, 1, True, 2])

    def test_a_command_that_is_rolled_back_has_no_entries(self):
        pipeline = self.client.pipeline(transaction=False).set("k", "before")
        pipeline.eval("redis.call('set', 'k', 'lost') redis.call('flushall') "
                      "for i = 1, 999 do redis.call('set', i, ARGV[1]) end", 0, "x" * 60000)
        replies = pipeline.append("k", "!").execute(raise_on_error=False)
        self.assertIn("command-memory", str(replies[1]))
        self.assertEqual(self.take(["value"]), ["before", "before!"])

    def test_expiry_and_eviction_are_recorded(self):
        self.run_all("HSET h f v", "HPEXPIRE h 1 FIELDS 1 f", "SET k v PX 1")
        until(lambda: self.client.dbsize() == 1)
        self.assertCountEqual(self.take(), ["set h", "set h", "del h", "set k", "expired k"])
        self.run_all("SET k v", "CONFIG SET maxmemory-policy allkeys-random maxmemory 1")
        with contextlib.suppress(redis.ResponseError):
            self.run_all("SET none v XX")
        until(lambda: self.client.dbsize() == 1)
        self.assertEqual(self.take(), ["set k", "evicted k"])

    def test_flushes_and_swaps_keep_the_stream_and_its_groups(self):
        self.client.xgroup_create("changes", "group")
        self.client.mset({i: i for i in range(200)})
        self.run_all("FLUSHDB", "SET a 1", "SWAPDB 0 3", "SET b 1", "FLUSHALL", "FLUSHALL")
        self.assertEqual(self.take(["event", "db", "other_db"])[200:],
                         ["flushdb 0", "set 0", "swapdb 0 3", "set 0", "flushdb 0", "flushdb 3"])
        self.assertEqual(len(self.other.xreadgroup("group", "c", {"changes": ">"})[0][1]), 206)

    def test_a_swap_does_not_replace_a_key_named_like_the_stream(self):
        connect(self.nodes[0], db=1).set("changes", "mine")
        for pair in ((0, 1), (1, 0)):
            with self.assertRaisesRegex(redis.ResponseError, "name of the change stream"):
                self.client.swapdb(*pair)
        self.run_all("SWAPDB 0 0", "SWAPDB 1 2")
        self.assertEqual(connect(self.nodes[1], db=2).get("changes"), b"mine")
        self.assertEqual(self.take(["event", "db"]), ["set 1", "swapdb 1"])

    def test_blocked_consumers_wake_and_see_the_pops_of_other_blocked_clients(self):
        self.client.xgroup_create("changes", "group")
        waiting = []
        for command in ("BLPOP list 0", "XREAD BLOCK 0 STREAMS changes " + self.position,
                        "XREADGROUP GROUP group c BLOCK 0 STREAMS changes >"):
            waiting.append(self.other.connection_pool.get_connection(""))
            waiting[-1].send_command(*command.split())
        until(lambda: self.other.info()["blocked_clients"] == 3)
        self.client.rpush("list", "x")
        for connection in waiting:
            self.assertIn("list", str(connection.read_response()))
        self.assertEqual(self.take(), ["set list", "del list"])

    def test_commands_cannot_break_the_stream(self):
        self.run_all("SET k v")
        for command in ("DEL k changes", "SET changes v", "XADD changes * a b", "EXPIRE changes 9",
                        "RENAME k changes", "RENAME changes x", "MOVE changes 1",
                        "XSETID changes 9000000000000-0", "ONCE t DEL changes",
                        "EVAL redis.call('del','changes');redis.call('flushall') 0"):
            with self.assertRaisesRegex(redis.ResponseError, "had no effect", msg=command):
                self.run_all(command)
        self.assertEqual(self.take(), ["set k"])
        self.assertCountEqual(self.client.keys(), ["k", "changes"])

    def test_a_key_with_other_data_cannot_become_the_stream(self):
        self.run_all("SET text v", "XADD jobs * a b")
        for key in ("text", "jobs"):
            with self.assertRaisesRegex(redis.ResponseError, "holds other data"):
                self.client.config_set("change-stream", key)
        self.assertEqual(self.client.config_get("change-stream"), {"change-stream": "changes"})

    def test_a_member_of_a_group_can_detect_a_gap(self):
        self.run_all("XGROUP CREATE changes group $", "CONFIG SET change-stream-maxlen 2")
        for command, step in (("MSET a 1 b 1", 1), ("MSET a 1 b 1 c 1", 2)):
            self.run_all(command)
            transaction = connect(self.nodes[2]).pipeline().xinfo_groups("changes")
            [group], [(_, read)] = transaction.xreadgroup("group", "c", {"changes": ">"}).execute()
            self.assertEqual(sequence(read[0][0]) - sequence(group["last-delivered-id"]), step)

    def test_an_import_has_one_entry_per_key_and_spares_the_stream(self):
        source = connect(self.servers.redis())
        source.mset({"text": "v", "changes": "v"})
        source.rpush("large", *(f"{i:01000}" for i in range(1000)))
        source.save()
        checked_tool("import", "--keep-existing", self.servers.directory / "redis/dump.rdb",
                     "--url", address(self.nodes[0]))
        self.assertCountEqual(self.take(), ["set text", "set large"])

    def test_every_omission_shows_as_a_gap(self):
        self.run_all("CONFIG SET change-stream-maxlen 2", "MSET a 1 b 1")
        self.assertEqual(self.take(), ["set a", "set b"])
        self.run_all("MSET a 1 b 1 c 1")
        self.assertEqual(self.take(), ["gap", "set b", "set c"])
        self.client.config_set("change-stream", "")
        self.run_all("FLUSHALL", ON, "SET a 1")
        self.assertEqual(self.take(), ["gap", "set a"])
        self.client.config_set("change-stream-keys", "a* ?z")
        self.run_all("MSET ab 1 b 1 bz 1")
        self.assertEqual(self.take(), ["gap", "set ab", "set bz"])


class FaultTest(ServersCase):
    COMMANDS = ["SET s{a} {n}", "SET s{a} {n} PX 30", "APPEND s{a} x", "DEL s{a} h{b}",
                "HSET h{a} {b} {n}", "RPUSH l{a} {n}", "LPOP l{a}", "ZADD z{a} {n} {b}",
                "RENAME s{a} s{b}", "MOVE s{a} 1", "COPY h{a} h{b} DB 1 REPLACE", "SET once{n} 1",
                "EVAL redis.call('incr',KEYS[1]) 1 n{a}"]

    def setUp(self):
        super().setUp()
        self.nodes = self.servers.metastore(3, extra=["--log-retain", "0", "--log-flush", "1mb"])
        self.assertEqual(servers.ask(self.nodes[0].port, ON), "+OK")
        self.random = random.Random(33)

    def write(self, index, rounds=10):
        pipeline = connect(self.nodes[index % 3]).pipeline(transaction=False)
        for _ in range(rounds):
            for command in self.random.choices(self.COMMANDS, k=20):
                a, b, n = (self.random.randrange(limit) for limit in (20, 20, 10**6))
                pipeline.execute_command(*command.format(a=a, b=b, n=n).split())
            pipeline.execute(raise_on_error=False)

    @contextlib.contextmanager
    def following(self, mirror):
        """Runs the mirror during the block, and then checks that it equals every node."""
        with repeating(mirror.step):
            yield
            client = connect(self.nodes[0])
            client.get("any")  # INFO alone may not show the writes through other nodes yet
            until(lambda: not any(db["expires"] for db in client.info("keyspace").values()))
            until(lambda: mirror.position == client.xinfo_stream("changes")["last-generated-id"])
        for node in self.nodes:
            for db in (0, 1):
                client = connect(node, db=db)
                self.assertEqual(mirror.data[db], {
                    key: client.get(key) if client.type(key) == b"string" else client.dump(key)
                    for key in client.keys() if key != b"changes"})

    def test_a_mirror_ends_equal_to_the_store(self):
        self.enterContext(contextlib.redirect_stderr(io.StringIO()))
        self.write(0)
        first = self.nodes.index(leader_of(self.nodes))
        mirror = Mirror(b"changes", [f"{servers.HOST}:{self.nodes[(first + i) % 3].port}"
                                     for i in range(3)])
        with self.following(mirror):
            self.write(1)
        scanned = mirror.data
        with self.following(mirror):
            crash = threading.Timer(0.01, self.servers.kill, [self.nodes[first]])
            crash.start()
            self.write(first + 1, rounds=30)
            crash.join()
            survivor = connect(self.nodes[first - 1], db=1)
            survivor.set("filler", "")
            missed = survivor.info("raft")["raft_commit_index"]
            # Either survivor may lead when the node returns, and each compacts its log on its own.
            until(lambda: survivor.set("filler", b"x" * (1 << 20)) and all(
                connect(self.nodes[first - i]).info("raft")["raft_log_first"] > missed + 1
                for i in (1, 2)))
            survivor.flushdb()
            self.write(first + 2)
            self.nodes[first] = self.servers.restart(self.nodes[first])
            self.write(first)
            until(lambda: connect(self.nodes[first]).info()["raft_snapshots_installed"] > 0)

            paused = self.nodes.index(leader_of(self.nodes))
            with stopped(self.nodes[paused]):
                self.write(paused + 1)
            until_writable(self.nodes[paused])
            self.write(paused)

            for node in self.nodes:
                self.servers.kill(node)
            self.nodes = [self.servers.restart(node) for node in self.nodes]
            self.write(0)
        self.assertIs(mirror.data, scanned, "faults must not force another scan")

        connect(self.nodes[0]).config_set("change-stream-maxlen", 50)
        self.write(0)
        with self.following(mirror):
            self.write(1)
        with self.following(mirror):
            connect(self.nodes[0]).swapdb(0, 1)
        self.servers.stop(self.nodes)
        checked_tool("check", "--data-dir", self.nodes[first].data)

    def test_the_configuration_watch_survives_its_node(self):
        client = connect(self.nodes[2])
        client.mset({"config/a": 1, b"config/\xff": 1, "other": 1})
        urls = [f"http://{servers.HOST}:{node.http_port}" for node in self.nodes]
        example = self.enterContext(subprocess.Popen(
            ["timeout", "60", sys.executable, servers.ROOT / "examples/config_watch.py", "config/",
             *urls], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.addCleanup(example.terminate)
        shown = map(json.loads, example.stdout)
        self.assertEqual(next(shown), {"config/a": "1"})
        client.set("config/a", 2)
        self.assertEqual(next(shown), {"config/a": "2"})
        self.servers.kill(self.nodes[0])
        client.rename("config/a", "config/b")
        self.assertEqual(next(shown), {"config/a": "2", "config/b": "2"})
        self.assertEqual(next(shown), {"config/b": "2"})
        client.pipeline().set("config/b", 3).flushall().execute()
        self.assertEqual([next(shown), next(shown)], [{"config/b": "3"}, {}])


if __name__ == "__main__":
    unittest.main()
