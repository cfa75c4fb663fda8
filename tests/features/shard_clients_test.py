"""What cluster clients and operators see of shards. tests/clients has the long form."""

import json
import re
import unittest

import redis

import servers
from shard_workload import RANGES, Disturbed, PythonClient, RedisCli, Workload
from support.clients import address, connect
from support.nodes import crash
from support.programs import cli
from support.shards import SLOTS, slot_of
from support.waiting import until
from support.web import page

LIBRARY = "#!lua name=lib\nredis.register_function('echo', function(keys) return keys[1] end)"


def run(*arguments):
    return cli(*arguments, timeout_s=120).stdout


class ThreeNodeShardsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Disturbed(cls.enterClassContext(servers.Servers()), shards=2, nodes=3)

    def setUp(self):
        self.cluster.await_agreement()
        self.client = self.cluster.client()
        self.client.flushall(target_nodes="primaries")

    def fill(self):
        keys = sorted(b"key:%d" % n for n in range(60))
        self.client.mset_nonatomic(dict.fromkeys(keys, 1))
        return keys

    def test_clients_count_exactly_through_moves_and_failovers(self):
        for client_class in (PythonClient, RedisCli):
            self.cluster.reset()
            with Workload(client_class(self.cluster.ports())) as workload:
                for with_transfer in (False, True):
                    self.cluster.move_next(with_transfer)
                    workload.await_rounds()
            self.assertEqual(self.cluster.stored_values(), workload.values)
        self.assertIn("All 16384 slots covered", self.cluster.check_with_redis_cli())

    def test_all_masters_together_list_each_key_once(self):
        keys = self.fill()
        self.assertEqual(sorted(self.client.keys(target_nodes="primaries")), keys)
        self.assertEqual(sorted(self.client.scan_iter()), keys)
        self.assertEqual(self.client.dbsize(target_nodes="primaries"), len(keys))
        command = ("CLUSTER", "SLOT-STATS", "SLOTSRANGE", 0, SLOTS - 1)
        stats = [row for master in self.client.get_primaries()
                 for row in connect(master).execute_command(*command)]
        self.assertEqual(sorted(slot for slot, _ in stats), list(range(SLOTS)))
        self.assertEqual(sum(values[1] for _, values in stats), len(keys))

    def test_clusterscan_continues_on_the_next_shard(self):
        keys, found = self.fill(), []
        node, cursor = connect(self.cluster.live(1)), b"0"
        while True:
            try:
                cursor, more = node.execute_command("CLUSTERSCAN", cursor, "COUNT", 5)
            except redis.ResponseError as error:
                slot, port = re.fullmatch(r"MOVED (\d+) .*:(\d+)", str(error)).groups()
                self.assertEqual(int(slot), slot_of(cursor))
                node = redis.Redis(servers.HOST, int(port))
                continue
            found += more
            if cursor == b"0":
                break
        self.assertEqual(sorted(found), keys)

    def test_a_function_can_be_loaded_on_each_master(self):
        for master in self.client.get_primaries():
            self.assertEqual(connect(master).execute_command("FUNCTION", "LOAD", LIBRARY), b"lib")
        for key in self.fill()[:10]:
            master = self.client.get_node_from_key(key)
            self.assertEqual(connect(master).execute_command("FCALL", "echo", 1, key), key)

    def test_members_share_a_shard_id_and_slots_are_not_set_by_hand(self):
        ids = [{servers.ask(node.port, "CLUSTER MYSHARDID") for node in group}
               for group in self.cluster.groups]
        self.assertEqual([len(ids[0]), len(ids[1]), len(ids[0] | ids[1])], [1, 1, 2])
        self.assertIn("metaStore shard",
                      servers.ask(self.cluster.live().port, "CLUSTER SETSLOT 1 STABLE"))

    def test_monitoring_shows_shards_and_moves(self):
        node = self.cluster.live(0)
        slots = self.cluster.owners.count(0) * SLOTS // len(RANGES)
        info = connect(node).info("shards")
        self.assertEqual((info["shard_count"], info["shard_slots"]), (2, slots))
        self.assertEqual((info["shard1"]["slots"], info["shard1"]["nodes"]), (SLOTS - slots, 3))
        self.assertGreater(info["shard_moves_released"], 0)
        self.assertIn(f'metastore_shard_slots{{shard="0"}} {slots}\n', page(node, "/-/metrics"))
        tables = {table["id"]: table
                  for table in json.loads(page(node, "/-/status.json"))["tables"]}
        self.assertEqual([row[0]["text"] for row in tables["shards"]["rows"]],
                         ["0 (this shard)", "1"])
        self.assertRegex(run("status", "--port", node.http_port), r"Slot moves\n +Given away")
        self.assertRegex(run("doctor", self.cluster.url(1)),
                         r"(?s)Shard 0\nok +members +3 of 3.*Shard 1\nok +members +3 of 3"
                         r".*All shards\nok +shards +2 of 2 answer\nok +slot map")


class FailureTest(unittest.TestCase):
    def test_an_aborted_move_and_a_failed_shard_are_reported(self):
        running = self.enterContext(servers.Servers())
        cluster = Disturbed(running, shards=2, nodes=1)
        first, second = cluster.live(0), cluster.live(1)
        key = next(key for key in map(str, range(1000)) if slot_of(key) <= RANGES[0][1])
        connect(first).set(key, b"x" * 200_000)
        connect(first).config_set("shard-move-rate", "1kb")
        cluster.order(*RANGES[0], 1)
        until(lambda: "shard_incoming" in connect(second).info("shards"))
        slots = connect(first).execute_command("CLUSTER SLOTS")
        running.kill(second)
        first = crash(running, first)
        until(lambda: 'alarm{name="shard_move_aborted"}' in page(first, "/-/metrics"))
        self.assertEqual(connect(first).execute_command("CLUSTER SLOTS"), slots)
        self.assertIn("cluster_state:ok", servers.ask(first.port, "CLUSTER INFO"))
        report = run("doctor", address(first))
        self.assertIn("shard_move_aborted", report)
        self.assertIn("no member of shard 1 was examined", report)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
