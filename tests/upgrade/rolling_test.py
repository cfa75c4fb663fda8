"""Upgrades three nodes one by one under load. Run it through `make upgrade-test`."""

import contextlib
import random
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import dataset
import version9
from differential import Connection
from generators.mix import Mix
from nodes import Nodes, check, info, lead, released_binary, soon
from servers import ask, end_on_signals, metastore_binary
from support.clients import Client, address
from support.versions import commands_after, newest_machine_version

LOAD_DB = 3  # not among dataset.DATABASES
WRITES_PER_STEP = 100
# Puts a command's reply into the replicated state, where the digest covers it.
STORE_REPLY = b"redis.call('SET', 'reply', cmsgpack.pack(redis.pcall(unpack(ARGV))))"
# A call that needs the newest state-machine version.
NEW_CALL = "ACL SETUSER u +vadd"


class RollingUpgradeTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.running = self.enterContext(Nodes())
        self.nodes = self.running.released(3)
        self.acknowledged = [0] * len(self.nodes)
        (self.released_version,) = self.versions()

    def client(self, index, reader_index, done):
        """Any error, lost or repeated write, or stale read on another node fails the test."""
        write, read = (Client(self.nodes[i], db=LOAD_DB) for i in (index, reader_index))
        remaining = WRITES_PER_STEP
        while remaining:
            count = self.acknowledged[index] + 1
            self.assertEqual(write("RPUSH", f"list{index}", count), count)
            self.assertEqual(read("LLEN", f"list{index}"), count)
            self.assertEqual(write("EVAL", dataset.SCRIPT, 1, f"counter{index}"), count)
            write("ZINCRBY", "scores", 1, count % 200)
            write("SET", f"expiring{count % 50}", count, "PX", 20)
            self.acknowledged[index] = count
            if done.is_set():
                remaining -= 1

    @contextlib.contextmanager
    def load(self, indexes):
        done = threading.Event()
        with ThreadPoolExecutor(len(indexes)) as pool:
            clients = [pool.submit(self.client, index, indexes[place - 1], done)
                       for place, index in enumerate(indexes)]
            try:
                yield
            finally:
                done.set()
        for client in clients:
            client.result()

    def replace(self, index, binary):
        """Replaces the leader, then writes through all nodes with the replaced node leading."""
        before = dataset.describe(self.nodes[index])
        with self.load([other for other in range(3) if other != index]):
            lead(self.nodes, index)
            self.nodes[index] = self.running.replace(self.nodes[index], binary)
        self.assertEqual(dataset.describe(self.nodes[index]), before)
        with self.load(range(3)):
            dataset.write(self.nodes[index], f"follower{sum(self.acknowledged)}")
            lead(self.nodes, index)
            dataset.write(self.nodes[index - 1], f"leader{sum(self.acknowledged)}")
        self.assert_replicas_agree()

    def assert_replicas_agree(self):
        expected = dataset.describe(self.nodes[0])
        applied = int(info(self.nodes[0], "raft_applied_index"))
        with self.load(range(3)):
            soon(lambda: all(int(info(node, "raft_state_compared_index")) >= applied
                             for node in self.nodes), "comparison of the state digests")
        for node in self.nodes:
            self.assertEqual(dataset.describe(node), expected)
            self.assertIn(info(node, "raft_state_differs"), ("", "0"))
            call = Client(node, db=LOAD_DB)
            for index, count in enumerate(self.acknowledged):
                self.assertEqual(call("LRANGE", f"list{index}", 0, -1),
                                 [b"%d" % (i + 1) for i in range(count)])

    def versions(self):
        return {int(info(node, "raft_state_machine_version")) for node in self.nodes}

    def test_upgrade_with_one_rollback(self):
        old, new = released_binary(), metastore_binary()
        with self.load(range(3)):
            dataset.write(self.nodes[0], "released")
        for index, binary in ((0, new), (0, old), (0, new), (1, new)):
            self.replace(index, binary)
            self.assertEqual(self.versions(), {self.released_version})
        self.replace(2, new)
        self.assertEqual(self.versions(), {newest_machine_version()})
        self.running.stop(self.nodes)
        for node in self.nodes:
            check(new, node.data)
        print(f"{4 * sum(self.acknowledged)} writes acknowledged without an error")

    def test_tokens_locks_and_the_change_stream_survive(self):
        dataset.write(self.nodes[0], "released")
        version9.configure(self.nodes[0])
        for index in range(3):
            version9.write(self.nodes[index], f"before{index}")
            before = version9.describe(self.nodes[index])
            self.nodes[index] = self.running.replace(self.nodes[index], metastore_binary())
            lead(self.nodes, index)
            for node in self.nodes:
                self.assertEqual(version9.describe(node), before)
                version9.assert_usable(self, node, f"before{index}")
        self.assertEqual(self.versions(), {newest_machine_version()})
        self.assert_replicas_agree()

    def test_new_commands_wait_for_the_last_member(self):
        node = self.nodes[0] = self.running.replace(self.nodes[0], metastore_binary())
        lead(self.nodes, 0)
        new_commands = commands_after(self.released_version)
        for line in [NEW_CALL, *map(" ".join, new_commands)]:
            self.assertRegex(ask(node.port, line, 60), "^-.*upgrade", line)
        connection = Connection(address(node), node.name)
        self.addCleanup(connection.socket.close)
        for valkey in (False, True):
            for command in Mix(random.Random(1), current=True, valkey=valkey).batch(1500):
                connection.call("EVAL", STORE_REPLY, 0, *command)
                connection.call(*command)
        connection.call("FLUSHALL")
        dataset.write(node, "mixed")
        self.assert_replicas_agree()
        for index in (1, 2):
            self.nodes[index] = self.running.replace(self.nodes[index], metastore_binary())
        self.assertEqual(ask(node.port, NEW_CALL, 60), "+OK")
        # Their arguments are meaningless, so these are only admitted, and never run.
        connection.call("MULTI")
        for command in new_commands:
            self.assertNotIn("upgrade", str(connection.call(*command)), command)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
