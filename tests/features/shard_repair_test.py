"""Repairs of one shard harm no other, and no step of resharding is a dead end."""

import json
import shutil
import socket
import unittest

import redis

from repair_support import HIGH, LOW, RepairCase
from servers import HOST, Servers, ask
from support.clients import address, connect
from support.nodes import stopped
from support.programs import cli
from support.relay import Relay
from support.shards import tag_in
from support.waiting import until
from support.web import http_status

TRANSFER = "redis.call('DECRBY', KEYS[1], 10) return redis.call('INCRBY', ARGV[1], 10)"


def is_healthy(node):
    return http_status(node, "/-/health") < 400


class BeforeTheFirstAddTest(RepairCase):
    SHARDS = 1

    def roll_back_over_the_add(self, *commands):
        for command in (f"SET {LOW}k old", f"SET {HIGH}k stays", *commands):
            ask(self.node(0).port, command)
        data = self.node(0).data
        self.servers.stop([self.node(0)])
        shutil.copytree(data, f"{data}.snapshot")
        self.start(0)
        for command in ("EVAL \"redis.call('SELECT', 1) redis.call('FLUSHDB')\" 0",
                        "CONFIG SET cluster-strict yes"):
            ask(self.node(0).port, command)
        self.cluster.add()
        self.cluster.move(0, 99, 1)
        connect(self.node(1)).set(f"{LOW}k", "new")
        self.servers.stop([self.node(0)])
        shutil.rmtree(data)
        shutil.move(f"{data}.snapshot", data)
        self.start(0)

    def test_shard_0_detaches_and_is_attached_again(self):
        self.assertIn("WRONGSHARD", ask(self.node(0).port, "SHARDLINK 0 " + "0" * 40))
        self.roll_back_over_the_add("CONFIG SET cluster-strict no")
        until(lambda: self.cluster.status(0)["detached"])
        self.assertFalse(is_healthy(self.node(0)))
        self.assertIn("CLUSTERDOWN", ask(self.node(0).port, f"SET {LOW}k other"))
        self.attach(0, 1)
        self.assertEqual(self.cluster.client().get(f"{LOW}k"), b"new")
        self.assertEqual(self.cluster.client().get(f"{HIGH}k"), b"stays")
        self.cluster.move(0, 99, 0)
        self.assertEqual(connect(self.node(0)).get(f"{LOW}k"), b"new")
        self.assert_undamaged(0)

    def test_shard_0_with_other_databases_stops_taking_writes(self):
        self.roll_back_over_the_add("CONFIG SET cluster-strict no",
                                    "EVAL \"redis.call('SELECT', 1) redis.call('SET', 'k', 1)\" 0")
        until(lambda: "READONLY" in ask(self.node(0).port, f"SET {LOW}k other"))


class RestoreTest(RepairCase):
    def test_the_password_of_the_files_works_on_every_restored_shard_and_attaches_them(self):
        connect(self.node(0)).config_set("requirepass", "leaked")
        self.succeed("backup", "--url", f"redis://:leaked@{address(self.node(0))}",
                     "--output", self.backup)
        for shard in (0, 1):
            node = self.node(shard)
            self.servers.kill(node)
            shutil.rmtree(node.data)
            self.succeed("restore", "--from", self.backup, "--shard", shard,
                         "--data-dir", node.data)
            command = [*node.command, "--requirepass", "new"]
            self.cluster.groups[shard] = [
                self.servers._start(node.name, command, node.port, node.http_port)]

        def assert_only_the_new_one_works():
            for node in self.node(0), self.node(1):
                until(lambda: ask(node.port, "AUTH new") == "+OK", ignoring=OSError)
                self.assertIn("WRONGPASS", ask(node.port, "AUTH leaked"))

        assert_only_the_new_one_works()
        self.succeed("shard", "attach", *(f"redis://:new@{address(self.node(n))}" for n in (0, 1)))
        assert_only_the_new_one_works()
        connect(self.node(1), password="new").execute_command("ACL SETUSER app")
        assert_only_the_new_one_works()

    def test_the_newest_users_and_options_outlast_a_restore_of_either_shard(self):
        self.cluster.move(0, 99, 1)
        connect(self.node(0)).execute_command("ACL SETUSER leaver on >secret ~* +@all")
        connect(self.node(0)).config_set("maxmemory", "1mb", "maxmemory-policy", "allkeys-lru")
        self.take_backup()
        connect(self.node(0)).execute_command("ACL DELUSER leaver")
        connect(self.node(0)).config_set("maxmemory", "0")
        connect(self.node(1)).mset({f"{LOW}{i}": "x" * 1000 for i in range(3000)})
        for lost in (0, 1):
            self.restore(lost)
            self.attach(lost, 1 - lost)
            self.assertIn("WRONGPASS", ask(self.node(lost).port, "AUTH leaver secret"))
            # This reaches every shard together with all other users and options.
            connect(self.node(0)).execute_command("ACL SETUSER", f"app{lost}")
            for node in (self.node(0), self.node(1)):
                self.assertNotIn("leaver", connect(node).acl_users())
                self.assertEqual(connect(node).config_get("maxmemory"), {"maxmemory": "0"})
            if lost == 0:
                self.assertEqual(connect(self.node(1)).dbsize(), 3000)

    def roll_back_over_a_move(self, shard):
        connect(self.node(0)).mset({f"{LOW}k": "old"})
        connect(self.node(0)).set(f"{HIGH}k", "stays")
        data = self.node(shard).data
        self.servers.stop([self.node(shard)])
        shutil.copytree(data, f"{data}.snapshot")
        self.start(shard)
        self.cluster.move(0, 99, 1)
        connect(self.node(1)).set(f"{LOW}k", "new")
        self.servers.stop([self.node(shard)])
        shutil.rmtree(data)
        shutil.move(f"{data}.snapshot", data)
        self.start(shard)
        until(lambda: self.cluster.status(shard)["detached"])
        self.assertFalse(is_healthy(self.node(shard)))
        self.assertIn("shard_detached", cli("doctor", self.cluster.url(shard)).stdout)
        self.assertTrue(is_healthy(self.node(1 - shard)))

    def test_a_source_that_is_rolled_back_stops_and_is_attached_again(self):
        self.roll_back_over_a_move(0)
        self.assertIn("CLUSTERDOWN", ask(self.node(0).port, f"SET {LOW}k other"))
        self.attach(0, 1)
        self.assertEqual(self.cluster.client().get(f"{LOW}k"), b"new")
        self.assertEqual(self.cluster.client().get(f"{HIGH}k"), b"stays")

    def test_a_target_that_is_rolled_back_stops_instead_of_redirecting_to_itself(self):
        self.roll_back_over_a_move(1)
        self.assertIn("has no data of them", self.attach(1, 0, "--accept-loss"))
        self.assertTrue(connect(self.node(1)).set(f"{LOW}k", "again"))

    def test_shards_find_each_other_at_new_addresses(self):
        self.cluster.move(0, 99, 1)
        for introduce in (lambda: self.attach(1, 0),
                          lambda: self.cluster.cli("add", self.cluster.url(1)),
                          lambda: self.succeed("shard", "attach", *map(self.cluster.url, (0, 1)))):
            self.servers.stop([self.node(0), self.node(1)])
            for shard, port in enumerate(self.servers.ports(2)):
                node = self.node(shard)
                node.port, node.command[node.command.index("--redis-port") + 1] = port, str(port)
                self.start(shard)
            introduce()
            self.assertTrue(ask(self.node(0).port, f"GET {LOW}").endswith(self.cluster.url(1)))
            self.assertTrue(ask(self.node(1).port, f"GET {HIGH}").endswith(self.cluster.url(0)))


class SilentTargetTest(RepairCase):
    """Shard 2 stops hearing from shard 0 at a chosen step of a move."""

    def setUp(self):
        super().setUp()
        self.is_cut = lambda: False
        (port,) = self.servers.ports(1)
        flags = [*self.cluster.extra, "--cluster-announce-port", str(port)]
        self.cluster.groups.append(self.servers.metastore(1, "shard2", flags))
        self.enterContext(Relay()).forward(port, self.node(2).port).hook = self.drops
        self.cluster.cli("add", self.cluster.url(2))
        connect(self.node(0)).mset({f"{LOW}{i}": i for i in range(100)})
        connect(self.node(0)).set(f"{LOW}ttl", 1, ex=100_000)

    def drops(self, _request):
        try:
            return self.is_cut()
        except redis.RedisError:  # shard 0 is down
            return True

    def release_without_telling(self):
        """Shard 2 does not hear of the release, and shard 0 goes on with another move."""
        self.take_backup()
        self.is_cut = lambda: self.cluster.status()["moves"]["released"] > 0
        self.cluster.order(0, 99, 2)
        until(self.is_cut)
        self.cluster.order(16000, 16383, 1)
        until(lambda: ask(self.node(1).port, f"SET {HIGH} 1") == "+OK")

    def assert_kept_by_shard_0(self):
        self.assertEqual(connect(self.node(0)).get(f"{LOW}7"), b"7")
        self.assertEqual(connect(self.node(0)).info("keyspace")["db0"]["expires"], 1)
        self.assertEqual(connect(self.node(0)).dbsize(), 101)
        self.cluster.cli("move", "0-99", "--to", "1")
        self.assertEqual(connect(self.node(1)).get(f"{LOW}7"), b"7")
        self.assert_undamaged(0)

    def test_a_release_arrives_when_the_target_returns(self):
        self.release_without_telling()
        self.is_cut = lambda: False
        until(lambda: ask(self.node(2).port, f"GET {LOW}7") == "7")
        self.cluster.cli("move", "0-99", "--to", "0")
        self.assertEqual(connect(self.node(0)).dbsize(), 101)

    def test_the_source_takes_back_what_a_restored_target_lacks(self):
        self.release_without_telling()
        del self.node(2).command[-2:]
        self.restore(2)
        self.assertIn("takes back slots 0-99", self.attach(2, 0))
        self.assert_kept_by_shard_0()

    def test_the_source_takes_back_what_a_rolled_back_target_lacks(self):
        data = self.node(2).data
        self.servers.stop([self.node(2)])
        shutil.copytree(data, f"{data}.snapshot")
        self.start(2)
        self.release_without_telling()
        self.servers.kill(self.node(2))
        shutil.rmtree(data)
        shutil.move(f"{data}.snapshot", data)
        self.is_cut = lambda: False
        self.start(2)
        until(lambda: self.cluster.status(2)["detached"])
        self.assertIn("takes back slots 0-99", self.attach(2, 0))
        self.assert_kept_by_shard_0()

    def test_the_source_takes_back_what_a_lost_target_never_confirmed(self):
        self.release_without_telling()
        self.servers.kill(self.node(2))
        self.assertIn("takes back", self.cluster.cli("remove", "2", "--accept-loss").stdout)
        self.assert_kept_by_shard_0()

    def test_a_target_asks_for_an_abort_that_it_has_missed(self):
        self.is_cut = lambda: self.cluster.status()["moves"]["aborted"] > 0
        connect(self.node(0)).config_set("shard-move-rate", 1000)
        self.cluster.order(0, 99, 2)
        until(lambda: self.cluster.status(2)["incoming"])
        with stopped(self.node(2)):
            self.cluster.cli("cancel")
            self.cluster.order(16000, 16383, 1)
            until(lambda: ask(self.node(1).port, f"SET {HIGH} 1") == "+OK")
        until(lambda: not self.cluster.status(2)["incoming"])
        self.assertEqual(connect(self.node(0)).dbsize(), 101)


class LostShardTest(RepairCase):
    SHARDS = 3

    def test_a_lost_shard_is_given_up_while_the_others_serve(self):
        self.cluster.move(0, 99, 2)
        connect(self.node(2)).set(f"{LOW}k", "lost")
        connect(self.node(0)).set(f"{HIGH}k", "stays")
        refused = self.cluster.cli("remove", "2", "--accept-loss", check=False)
        self.assertIn("still answers", refused.stderr)
        self.servers.kill(self.node(2))
        self.assertIn("--accept-loss", self.cluster.cli("remove", "2", check=False).stderr)
        self.cluster.cli("remove", "2", "--accept-loss", "--dry-run")
        self.assertEqual(self.cluster.status()["shards"][2]["status"], "active")
        self.cluster.cli("remove", "2", "--accept-loss")
        self.assertTrue(connect(self.node(1)).set(f"{LOW}k", "new", nx=True))
        self.assertEqual(connect(self.node(0)).get(f"{HIGH}k"), b"stays")
        self.assertEqual(ask(self.node(0).port, "ACL SETUSER app", 60), "+OK")
        self.take_backup()
        self.start(2)
        until(lambda: "CLUSTERDOWN" in ask(self.node(2).port, f"GET {LOW}k"))
        self.assertTrue(is_healthy(self.node(0)) and is_healthy(self.node(1)))

    def test_two_lost_shards_are_given_up_one_after_the_other(self):
        self.cluster.move(0, 99, 1)
        self.cluster.move(100, 199, 2)
        remove = ("remove", "1", "--accept-loss")
        self.servers.kill(self.node(1))
        self.assertIn("still answers", self.cluster.cli(*remove, "--without", "2",
                                                        check=False).stderr)
        self.servers.kill(self.node(2))
        self.assertIn("--without", self.cluster.cli(*remove, check=False).stderr)
        self.cluster.cli(*remove, "--without", "2")
        self.assertEqual(ask(self.node(0).port, f"SET {LOW}k v"), "+OK")
        self.assertIn("MOVED", ask(self.node(0).port, f"GET {tag_in(100, 199)}"))

        # What a command leaves that is stopped after its first step.
        connect(self.node(0)).execute_command("SHARD", "GIVEUP", 2)
        for action in ("status", "rebalance"):
            self.assertIn("remove 2 --accept-loss", self.cluster.cli(action, check=False).stderr)
        self.cluster.cli("remove", "2", "--accept-loss")
        self.assertIn("given up or restored",
                      ask(self.node(0).port, "CONFIG SET cluster-strict no", 60))

    def test_shard_0_is_attached_while_another_shard_is_lost(self):
        connect(self.node(0)).set(f"{HIGH}k", "stays")
        self.take_backup()
        self.cluster.move(0, 99, 1)
        self.cluster.move(100, 199, 2)
        until(lambda: "MOVED" in (reply := ask(self.node(1).port, f"GET {tag_in(100, 199)}"))
              and reply.endswith(str(self.node(2).port)))
        self.servers.kill(self.node(2))
        self.restore(0)
        # The old map gives the other shards no slots.
        self.assertIn("may have gained slots", cli("shard", "attach", self.cluster.url()).stderr)
        self.assertIn("drops slots 100-199", self.attach(0, 1, "--without", 2))
        self.cluster.cli("remove", "2", "--accept-loss")
        self.assertEqual(connect(self.node(0)).get(f"{HIGH}k"), b"stays")
        self.assertTrue(connect(self.node(1)).set(f"{tag_in(100, 199)}k", "v"))

    def test_an_order_for_a_dead_shard_does_not_hold_up_shard_move(self):
        self.servers.kill(self.node(2))
        self.cluster.order(0, 99, 2)
        self.cluster.cli("move", "16000-16383", "--to", "1")
        self.assertTrue(connect(self.node(1)).set(f"{HIGH}k", "v"))


class ReshardingTest(RepairCase):
    def test_cancel_stops_a_move_that_is_copying(self):
        connect(self.node(0)).mset({f"{LOW}{i}": "x" * 1000 for i in range(5000)})
        connect(self.node(0)).config_set("shard-move-rate", 5000)
        self.cluster.order(0, 99, 1)
        until(lambda: self.cluster.status(1)["incoming"])
        self.cluster.cli("cancel")
        until(self.cluster.is_settled)
        self.assertEqual(self.cluster.status()["moves"]["released"], 0)

    def test_a_full_cache_reshards_and_a_full_store_refuses_the_plan(self):
        self.cluster.move(0, 99, 1)
        for shard, tag in ((0, HIGH), (1, LOW)):
            connect(self.node(shard)).mset({f"{tag}{i}": "x" * 1000 for i in range(1500)})
        connect(self.node(0)).config_set("maxmemory", "2mb")
        for flags in (["--dry-run"], []):
            refused = self.cluster.cli("move", "0-99", "--to", "0", *flags, check=False)
            self.assertEqual(refused.returncode, 1)
            self.assertIn("above its maxmemory", refused.stderr)
        self.assertIn("above its maxmemory", self.cluster.cli("remove", "1", check=False).stderr)
        self.assertEqual(self.cluster.status()["shards"][1]["status"], "active")
        connect(self.node(0)).config_set("maxmemory-policy", "allkeys-lru")
        self.cluster.cli("remove", "1")
        until(lambda: self.cluster.status()["bytes"] <= 2 << 20)

    def test_a_removed_shard_closes_its_subscribers_and_refuses_messages(self):
        subscriber = self.enterContext(socket.create_connection((HOST, self.node(1).port), 120))
        subscriber.sendall(b"SUBSCRIBE news\r\n")
        self.assertIn(b"subscribe", subscriber.recv(100))
        self.cluster.cli("remove", "1")
        self.assertEqual(subscriber.recv(100), b"")
        for command in ("PUBLISH news text", "SUBSCRIBE news", "PSUBSCRIBE *"):
            self.assertIn("relays no messages", ask(self.node(1).port, command))

    def test_strict_mode_ends_with_the_last_other_shard_and_sharding_can_start_again(self):
        connect(self.node(0)).set(f"{LOW}k", "v")
        self.cluster.move(0, 99, 1)
        self.take_backup()
        self.assertIn("cannot be turned", ask(self.node(0).port, "CONFIG SET cluster-strict no"))
        self.cluster.cli("remove", "1")
        connect(self.node(0)).config_set("cluster-slots", "assigned")
        self.assertIn("slots leader", ask(self.node(0).port, "CONFIG SET cluster-strict no"))
        connect(self.node(0)).config_set("cluster-slots", "even")
        connect(self.node(0)).config_set("cluster-strict", "no")
        connect(self.node(0)).config_set("cluster-slots", "assigned")
        self.assertFalse(is_healthy(self.node(0)))
        self.assertIn("not_a_shard", cli("doctor", self.cluster.url()).stdout)
        connect(self.node(0)).config_set("cluster-slots", "even")
        self.assertEqual(connect(self.node(0)).mget(f"{LOW}k", HIGH), [b"v", None])
        self.succeed("backup", "--url", self.cluster.url(), "--output", f"{self.backup}.msb")
        self.assert_undamaged(0)
        self.start(0)
        until(lambda: ask(self.node(0).port, "CONFIG SET cluster-strict yes") == "+OK")
        self.cluster.groups[1] = self.cluster.new_group("again")
        self.cluster.cli("add", self.cluster.url(1))
        self.cluster.move(0, 99, 1)
        self.assertEqual(connect(self.node(1)).get(f"{LOW}k"), b"v")

    def test_a_group_that_cannot_be_reached_at_its_announced_address_is_refused(self):
        flags = [*self.cluster.extra, "--cluster-announce-port", str(*self.servers.ports(1))]
        (node,) = self.servers.metastore(1, "hidden", flags)
        refused = self.cluster.cli("add", address(node), "--dry-run", check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("cannot reach the new group at its announced address", refused.stderr)

    def test_a_scan_with_a_hash_tag_reads_only_that_slot(self):
        client = connect(self.node(0))
        for tag in (tag_in(0, 0), tag_in(5000, 5000), tag_in(16383, 16383)):
            client.mset({f"{tag}:{i}": 1 for i in range(50)})
        for tag in (tag_in(0, 0), tag_in(5000, 5000), tag_in(16383, 16383)):
            cursor, keys = client.scan(0, f"{tag}:*", 60)
            self.assertEqual((cursor, len(keys)), (0, 50))
            self.assertCountEqual(client.scan_iter(f"{tag}:*", 7), keys)
            self.assertCountEqual(client.keys(f"{tag}:*"), keys)
        self.assertEqual(len(client.keys("{*}:1")), 3)


class ConversionTest(unittest.TestCase):
    def test_one_command_converts_a_cluster_that_never_restarts(self):
        servers = self.enterContext(Servers())
        nodes = servers.metastore(3)
        groups = [servers.metastore(1, f"new{i}", ["--cluster-enabled", "yes"])[0] for i in (1, 2)]
        convert = ("shard", "convert", *map(address, groups), "--url", address(nodes[0]))
        self.assertEqual(ask(nodes[0].port, "ONCE token INCR counter"), ":1")
        self.assertIn("cluster-enabled is off", cli(*convert).stderr)
        connect(nodes[0]).config_set("cluster-enabled", "yes")
        until(lambda: all(connect(node).info("cluster")["cluster_enabled"] for node in nodes))
        connect(nodes[2]).eval(TRANSFER, 1, "a", "b")
        self.assertIn("cluster_undeclared_slot_scripts", cli(*convert).stderr)
        connect(nodes[2]).config_resetstat()
        mistyped = f"{HOST}:{servers.ports(1)[0]}"
        self.assertEqual(cli(*convert[:2], mistyped, *convert[4:]).returncode, 1)
        self.assertEqual(connect(nodes[0]).config_get("cluster-strict"), {"cluster-strict": "no"})
        done = cli(*convert)
        self.assertEqual(done.returncode, 0, done.stderr)
        connect(nodes[0]).dbsize()  # SHARD STATUS does not wait for a follower to catch up.
        status = json.loads(connect(nodes[0]).execute_command("SHARD", "STATUS"))
        self.assertTrue(all(shard["slots"] for shard in status["shards"]), status)
        for number, group in enumerate(groups, 1):
            cli("shard", "move", "0-16383", "--to", number, "--url", address(nodes[0]))
            self.assertEqual(ask(group.port, "ONCE token INCR counter"), ":1")
        self.assertIn("cluster-strict needs", ask(nodes[0].port, "CONFIG SET cluster-enabled no"))
        servers.stop(nodes[:1])
        self.assertEqual(connect(servers.restart(nodes[0])).info("cluster")["cluster_enabled"], 1)


if __name__ == "__main__":
    unittest.main()
