"""Clusters and data directories of the releases become sharded, with all their data."""

import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import redis

import dataset
from nodes import Nodes, check
from servers import HOST, end_on_signals, metastore_binary
from support.clients import Client, connect
from support.shards import Sharded
from support.waiting import until

BINARY = metastore_binary()
CLUSTER_ENABLED = ("--cluster-enabled", "yes")


def describe(nodes, prefix=""):
    """The keys that these nodes list, with their revisions. None may be listed twice."""
    facts = {}
    for call in map(Client, nodes):
        for key in set(call("KEYS", f"{prefix}*")) - {b"changes"}:
            assert key not in facts, key
            facts[key] = [*dataset.describe_key(call, key, 0), call("REVISION", key)]
    return facts


class ShardingTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.running = self.enterContext(Nodes())

    def empty_other_databases(self, node):
        for db in range(1, 16):
            Client(node, db=db)("FLUSHDB")

    def shard(self, group, prefix=""):
        """Gives half of the data to a second shard."""
        before = describe(group[:1], prefix)
        cluster = Sharded(self.running, shards=2, first_group=group)
        cluster.cli("rebalance")
        halves = [describe([cluster.live(shard)], prefix) for shard in range(2)]
        self.assertTrue(all(halves))
        self.assertEqual(describe([cluster.live(0), cluster.live(1)], prefix), before)
        for words in (("ACL", "LIST"), ("FUNCTION", "LIST", "WITHCODE")):
            self.assertEqual(*(Client(cluster.live(shard))(*words) for shard in range(2)))
        return cluster

    def assert_sound(self, cluster):
        nodes = [node for group in cluster.groups for node in group]
        self.running.stop(nodes)
        for node in nodes:
            check(BINARY, node.data)

    def shard_fixture(self, archive_name):
        self.running.unpack(archive_name)
        node = self.running.single(BINARY, self.running.directory / "killed")
        self.empty_other_databases(node)
        # The first move waits until the tokens of the release have expired.
        connect(node).config_set("once-retention", 1)
        node.command += CLUSTER_ENABLED
        self.assert_sound(self.shard([self.running.replace(node, BINARY)]))

    def test_directory_of_6639289(self):
        self.shard_fixture("directories.tar.xz")

    def test_directory_of_1ced316(self):
        self.shard_fixture("version9.tar.xz")

    def convert_running_cluster(self):
        """Needs RELEASED_METASTORE, so `make upgrade-test` names it."""
        group = self.running.released(3)
        dataset.write(group[0], "released")
        self.empty_other_databases(group[0])
        for index, node in enumerate(group):
            node.command += CLUSTER_ENABLED
            group[index] = self.running.replace(node, BINARY)

        client = redis.RedisCluster(HOST, group[0].port, socket_timeout=60)
        done, counts = threading.Event(), [0] * 50

        def write():
            while not done.is_set():
                for index in range(len(counts)):
                    counts[index] += 1
                    self.assertEqual(client.incr(f"live{index}"), counts[index])

        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            try:
                until(lambda: counts[-1] or writer.done())
                cluster = self.shard(group, prefix="released")
                rounds = counts[-1]
                until(lambda: counts[-1] > rounds + 1 or writer.done())
            finally:
                done.set()
            writer.result()
        print(f"{sum(counts)} writes acknowledged without an error")
        self.assert_sound(cluster)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
