"""Upgrades two shards of three nodes from the previous release, under load and while slots move."""

import os
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import redis

import version10
import version11
from nodes import Nodes, check, info, lead, released_binary
from servers import ask, end_on_signals, metastore_binary
from support.clients import connect
from support.programs import cli
from support.shards import Sharded, slot_of
from support.versions import newest_machine_version
from support.waiting import PATIENCE_S, leader_of, until

BINARY = metastore_binary()
MOVING_SLOT = slot_of(version10.TAGS[0])


class ShardedUpgradeTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.running = self.enterContext(Nodes())
        with mock.patch.dict(os.environ, METASTORE=released_binary()):
            self.cluster = Sharded(self.running, shards=2, nodes=3)
        # The tokens of version11.py must outlast a slow run.
        connect(self.cluster.live()).config_set("once-retention", version11.DAY_S)
        self.cluster.move(0, 8191, 1)
        self.owner = 1  # of MOVING_SLOT
        self.counts = {f"{tag}count": 0 for tag in version10.TAGS}

    def count_until(self, done):
        """A lost or repeated write fails the test. Tokens make it safe to repeat a request."""
        def increment(key):
            replies = (ask(node.port, f"ONCE {key}{self.counts[key]} INCR {key}", 60)
                       for group in self.cluster.groups for node in group
                       if node.process.poll() is None)
            for reply in replies:
                if reply.startswith(":"):
                    return reply
                self.assertRegex(reply, "^-(MOVED|TRYAGAIN|CLUSTERDOWN|UNKNOWNOUTCOME|LOADING)|^$")

        while not done.wait(0.005):
            for key in self.counts:
                reply = until(lambda: increment(key), ignoring=OSError)
                self.counts[key] += 1
                self.assertEqual(reply, f":{self.counts[key]}")

    def describe(self):
        def read():
            return version10.describe([leader_of(group) for group in self.cluster.groups])

        facts = until(read, ignoring=redis.RedisError)
        return {key: fact for key, fact in facts.items() if key not in self.counts}

    def versions(self, shard):
        group = self.cluster.groups[shard]
        return {int(info(node, "raft_state_machine_version")) for node in group}

    def upgrade(self, shard, index):
        """Then the upgraded node leads, and the slot moves to the other shard if it can."""
        group = self.cluster.groups[shard]
        self.running.stop([group[index]])
        self.assertEqual(group[index].process.returncode, 0)
        group[index].command[0] = BINARY
        node = group[index] = self.running.restart(group[index])
        until(lambda: ask(node.port, "DBSIZE", 60).startswith(":"))
        lead(group, index, PATIENCE_S)
        if index == len(group) - 1:
            until(lambda: self.versions(shard) == {newest_machine_version()})
        # A shard cannot replay the writes of a newer version.
        if max(self.versions(self.owner)) <= min(self.versions(1 - self.owner)):
            self.owner = 1 - self.owner
            self.cluster.move(MOVING_SLOT, MOVING_SLOT, self.owner)

    def rotate_link_secret(self):
        return cli("rotate", "link-secret", "--url", self.cluster.url(), "--overlap", 1)

    def test_upgrade(self):
        (released,) = self.versions(0)
        version11.write_slots(self.cluster.client(), "released")
        expected = self.describe()
        done = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(self.count_until, done)
            try:
                for shard in range(2):
                    for index in range(3):
                        self.assertEqual(self.versions(shard), {released})
                        self.upgrade(shard, index)
                        self.assertEqual(self.describe(), expected)
                self.assertIn("All 6 nodes", self.rotate_link_secret().stdout)
                self.cluster.move(MOVING_SLOT, MOVING_SLOT, 1 - self.owner)
            finally:
                done.set()
            writer.result()
        version11.assert_usable(self, self.cluster.client(), "released")
        nodes = [node for group in self.cluster.groups for node in group]
        for node in nodes:
            self.assertIn(info(node, "raft_state_differs"), ("", "0"))
        self.running.stop(nodes)
        for node in nodes:
            check(BINARY, node.data)
        print(f"{sum(self.counts.values())} writes acknowledged, none lost or repeated")


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
