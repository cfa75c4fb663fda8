"""Scan cursors and subkey events while the cluster is upgraded from RELEASED_METASTORE."""

import unittest

import nodes
import servers
from support.clients import Client, run

NAMES = [b"user:%d" % n for n in range(600)]
EVENTS = "notify-keyspace-events"


class MixedClusterTest(unittest.TestCase):
    def setUp(self):
        self.running = self.enterContext(nodes.Nodes())
        self.cluster = self.running.released(3)

    def upgrade(self, *indexes):
        for index in indexes:
            self.cluster[index] = self.running.replace(self.cluster[index],
                                                       servers.metastore_binary())

    def test_a_scan_continues_on_any_node_and_across_the_upgrade(self):
        run(self.cluster[0], "MSET", *[word for name in NAMES for word in (name, 1)])
        run(self.cluster[0], "SADD", "set", *NAMES)
        found = {("SCAN",): [], ("SSCAN", "set"): []}
        cursors = dict.fromkeys(found, 0)

        def step(node, count=40):
            for scan in found:
                cursor, page = run(node, *scan, cursors[scan], "MATCH", "user:*", "COUNT", count)
                cursors[scan] = int(cursor)
                found[scan] += page

        self.upgrade(0)
        for index in (1, 0, 2, 0, 1):
            step(self.cluster[index])
        self.assertGreater(min(cursors.values()), 2 ** 31)
        self.upgrade(1, 2)
        nodes.soon(lambda: run(self.cluster[0], "INCR", "n") and
                   int(nodes.info(self.cluster[0], "raft_state_machine_version")) >= 13,
                   "state machine 13")
        for node in self.cluster:
            step(node)
            self.assertLess(max(cursors.values()), 2 ** 31)
        step(self.cluster[0], 1000)
        for names in found.values():
            self.assertCountEqual(names, NAMES)

    def test_older_nodes_take_over_the_classes_that_they_know(self):
        def classes():
            return [run(node, "CONFIG", "GET", EVENTS)[1] for node in self.cluster]

        self.upgrade(0, 1)
        run(self.cluster[0], "CONFIG", "SET", EVENTS, "ThE")
        nodes.soon(lambda: classes() == [b"hET", b"hET", b"hE"], "the option")
        with Client(self.cluster[1]) as new, Client(self.cluster[2]) as old:
            new("SUBSCRIBE __subkeyevent@0__:hset")
            old("SUBSCRIBE __keyevent@0__:hset")
            run(self.cluster[2], "HSET", "h", "f", 1)
            self.assertEqual([new.read()[2], old.read()[2]], [b"1:h|1:f", b"h"])
        self.upgrade(2)
        self.assertEqual(classes(), [b"hET"] * 3)


if __name__ == "__main__":
    unittest.main()
