"""The key index on real nodes. A pattern that begins with a class has no literal prefix, so it
always walks, and serves as the reference."""

import json
import random
import unittest

import redis

import backup_support
from key_index_support import OTHERS, WANTED, fill, fill_usual, state, turn
from support.clients import connect
from support.shards import SLOTS, Sharded
from support.waiting import by_role, until
from support.web import basic, requested


def http(node, line, **headers):
    method, target = line.split()
    with requested(node, target, method, None, timeout_s=60, **headers) as response:
        return response.status, json.loads(response.read())


class KeyIndexTest(backup_support.BackupCase):
    def assert_seeks(self, client):
        cursor, keys = client.scan(0, "p:*", 10)
        self.assertEqual((cursor, set(keys)), (0, WANTED))

    def assert_routes_agree(self, client, prefix):
        sought, walked = client.pipeline().keys(prefix + "*").keys(
            f"[{prefix[0]}]{prefix[1:]}*").execute()
        self.assertEqual(sought, walked)
        return sought

    def assert_checks_clean(self, node):
        archive = self.directory / f"checked-{random.getrandbits(64)}"
        self.tool("backup", "--url", backup_support.url(node), "--output", archive)
        self.assertIn("clean", self.tool("check", "--from", archive))
        return archive

    def test_queries_on_a_follower_start_it_and_it_outlasts_nodes(self):
        self.start_three()
        leader, follower = connect(self.leader), connect(self.first)
        fill_usual(leader)
        for _ in range(60):
            follower.keys("other:*")
            follower.keys("*:none")
        self.assertEqual(state(follower), "off")
        self.assertNotEqual(follower.scan(0, "p:*", 10)[0], 0)
        until(lambda: set(follower.keys("p:*")) == WANTED and state(follower) == "ready")
        self.assertEqual(follower.info("stats")["key_index_names"], OTHERS + len(WANTED))
        script = "redis.call('set', 'n', 1) return redis.call('scan', 0, 'match', 'p:*')[1]"
        self.assertEqual(follower.eval(script, 0), b"0")

        self.servers.kill(self.leader)
        until(lambda: follower.set("n", 2), ignoring=redis.RedisError)
        self.assert_seeks(follower)
        restarted = connect(self.servers.restart(self.leader))
        self.assert_seeks(restarted)
        self.assert_seeks(self.restore("--from", self.assert_checks_clean(self.first)))
        turn(follower, "no")
        self.assertEqual(set(restarted.keys("p:*")), WANTED)
        self.assert_checks_clean(self.first)

    def test_both_routes_agree_under_random_changes_and_eviction(self):
        self.start_three()
        clients = [connect(node) for node in self.nodes]
        rng = random.Random(1)
        clients[0].config_set("key-index", "yes", "maxmemory-policy", "allkeys-random")
        prefixes = ["a", "ab", "a\\*", "{t}", "l" * 300]

        def name():
            return rng.choice(prefixes).replace("\\", "") + str(rng.randrange(200))

        found = 0
        for round_number in range(60):
            client = rng.choice(clients)
            if client.dbsize() < 1000:
                fill(client, (f"other:{n}" for n in range(10_000)))
            changes = client.pipeline(transaction=False)
            for _ in range(200):
                changes.execute_command(*rng.choice([
                    ("SET", name(), 1), ("SET", name(), 1), ("SET", name(), 1, "PX", 30),
                    ("SADD", name(), 1), ("DEL", name()), ("RENAME", name(), name()),
                    ("MOVE", name(), 1), ("COPY", name(), name(), "REPLACE")]))
            changes.execute(raise_on_error=False)
            rare = {7: ("SWAPDB", 0, 1), 13: ("FLUSHDB",), 16: ("DELPREFIX", "ab")}
            if command := rare.get(round_number % 20):
                client.execute_command(*command)
            client.config_set("maxmemory", 500_000 if round_number % 10 == 4 else 0, "key-index",
                              "no" if round_number % 25 == 20 else "yes")
            for prefix in prefixes:
                found += len(self.assert_routes_agree(rng.choice(clients), prefix))
            client.config_set("maxmemory", 0)
        self.assertGreater(found, 10_000)
        self.assertGreater(clients[0].info("stats")["evicted_keys"], 0)
        until(lambda: state(clients[0]) == "ready")
        self.assert_checks_clean(self.first)

    def test_a_cluster_scan_is_exact_while_slots_move(self):
        cluster = Sharded(self.servers, extra=["--key-index", "yes"])
        client = self.enterContext(cluster.client())
        shards = [connect(cluster.live(shard)) for shard in range(2)]
        fill_all = client.pipeline()
        for key in [*WANTED, *(f"other:{n}" for n in range(5000))]:
            fill_all.set(key, "v")
        fill_all.execute()
        until(lambda: all(state(shard) == "ready" for shard in shards))

        def scan():
            cursor, keys, at = b"0", [], 0
            while True:
                try:
                    cursor, page = shards[at].execute_command("CLUSTERSCAN", cursor, "MATCH", "p:*")
                except redis.ResponseError as error:
                    self.assertRegex(repr(error), "(?i)moved")
                    at = 1 - at
                    continue
                keys += page
                if cursor == b"0":
                    return keys

        for first, last, to in ((1000, SLOTS // 2, 1), (3000, 5000, 0)):
            cluster.order(first, last, to)
            for is_last in iter(cluster.is_settled, None):
                self.assertCountEqual(scan(), WANTED)
                for shard in shards:
                    self.assert_routes_agree(shard, "p:")
                if is_last:
                    break
        self.assertCountEqual(shards[0].keys("p:*") + shards[1].keys("p:*"), WANTED)
        status, body = http(cluster.live(), "DELETE /-/keys?prefix=p:")
        self.assertEqual((status, body["error"]), (409, "crossslot"))
        self.assertCountEqual(scan(), WANTED)

    def test_a_search_index_is_built_from_its_prefixes_alone(self):
        (node,) = self.servers.metastore()
        client = connect(node)
        fill(client, (f"other:{n}" for n in range(200_000)))
        for key in [*WANTED, "q:1"]:
            client.hset(key, "n", 1)
        turn(client, "yes")
        before = client.info("raft")["raft_commit_index"]
        client.execute_command("FT.CREATE", "i", "PREFIX", 3, "p:", "p:1", "q:",
                               "SCHEMA", "n", "TAG")
        until(lambda: client.info("stats")["search_documents"] == len(WANTED) + 1)
        # A walk needs an entry for every 32,768 keys.
        self.assertLess(client.info("raft")["raft_commit_index"] - before, 6)

    def test_a_listing_of_one_page_is_sorted(self):
        (node,) = self.servers.metastore()
        client = connect(node)
        fill_usual(client)
        turn(client, "yes")
        _, page = http(node, "GET /-/keys?prefix=p:")
        self.assertEqual([item["key"].encode() for item in page["keys"]], sorted(WANTED))
        self.assertNotIn("cursor", page)
        pages = [{"cursor": "0"}]
        while "cursor" in pages[-1]:
            cursor = pages[-1]["cursor"]
            pages.append(http(node, f"GET /-/keys?prefix=p:&limit=7&cursor={cursor}")[1])
        self.assertEqual([len(page["keys"]) for page in pages[1:]], [7] * 14 + [2])

    def test_a_prefix_is_deleted_whole_or_not_at_all(self):
        nodes = self.servers.metastore(3, extra=["--command-memory", "4mb"])
        node = by_role(nodes)[1]
        client = connect(node)
        fill(client, [*WANTED, *(f"other:{n}" for n in range(60_000))])
        client.execute_command("ACL", "SETUSER", "app", "on", ">secret", "+@all", "~p:?", "~p:1*")
        app = {"Authorization": basic("app:secret")}
        size = client.dbsize()
        for status, query, headers in ((400, "", {}), (400, "?prefix=", {}),
                                       (400, "?prefix=p:", {"If_Match": "*"}),
                                       (403, "?prefix=p:", app), (413, "?prefix=other:", {})):
            self.assertEqual(http(node, "DELETE /-/keys" + query, **headers)[0], status, query)
            self.assertEqual(client.dbsize(), size)
        self.assertEqual(http(node, "DELETE /-/keys?prefix=p:1", **app), (200, {"deleted": 11}))
        for _ in range(2):
            self.assertEqual(http(node, "DELETE /-/keys?prefix=p:", Idempotency_Key="t"),
                             (200, {"deleted": 89}))
            client.set("p:new", 1)
        self.assertEqual(client.keys("p:*"), [b"p:new"])

    def test_a_denied_deletion_is_logged_and_keeps_its_token(self):
        (node,) = self.servers.metastore()
        client = connect(node)
        client.set("p:1", 1)
        client.execute_command("ACL", "SETUSER", "app", "on", ">secret", "+@all", "~x*")
        app = connect(node, username="app", password="secret")
        script = "redis.call('incr', 'x') return redis.call('delprefix', 'p:')"
        for prefix in (), ("ONCE", "t"):
            with self.assertRaisesRegex(redis.ResponseError, "nothing was deleted"):
                app.execute_command(*prefix, "DELPREFIX", "p:")
        entry = until(client.acl_log)[-1]
        self.assertEqual((entry["reason"], entry["context"], entry["object"]),
                         ("key", "toplevel", "p:1"))
        for _ in range(2):
            with self.assertRaisesRegex(redis.ResponseError, "nothing was deleted"):
                app.execute_command("ONCE", "u", "EVAL", script, 0)
        self.assertEqual(client.get("x"), b"1")
        client.execute_command("ACL", "SETUSER", "app", "~*")
        self.assertEqual(app.execute_command("ONCE", "t", "DELPREFIX", "p:"), 1)

    def test_turning_it_off_drops_it_at_once(self):
        (node,) = self.servers.metastore()
        client = connect(node)
        fill_usual(client)
        turn(client, "yes")
        client.pipeline(transaction=False).config_set("key-index", "no").config_set(
            "key-index", "auto").execute()
        self.assertEqual(state(client), "off")

    def test_a_large_cache_is_cleared_on_a_small_node(self):
        (node,) = self.servers.metastore(extra=["--node-memory", "1gb"])
        client = connect(node, timeout_s=300)
        names = [b"pages::%d" % n for n in range(1_100_000)]
        fill(client, [*names, *WANTED])
        status, body = http(node, "DELETE /-/keys?prefix=p:")
        self.assertEqual((status, body["error"]), (409, "noindex"))
        until(lambda: state(client) == "ready", patience_s=300)
        self.assertEqual(http(node, "DELETE /-/keys?prefix=p:"), (200, {"deleted": len(WANTED)}))
        self.assertEqual(client.delete(*names), len(names))
        self.assertEqual(client.info("stats")["key_index_names"], 0)


if __name__ == "__main__":
    unittest.main()
