"""The HTTP routes on any node of a sharded cluster, checked against the OpenAPI description."""

import concurrent.futures
import itertools
import threading
import unittest
from urllib.parse import quote

import servers
from keys_support import KeysApi, next_event
from support.clients import connect
from support.programs import checked_tool
from support.shards import SLOTS, Sharded, slot_of, tag_in
from support.waiting import until
from support.web import basic

HALF = SLOTS // 2
LOWER = tag_in(0, HALF - 1)
UPPER = tag_in(HALF, SLOTS - 1)


class ShardedApi(KeysApi):
    """`node` is the number of a shard."""

    @classmethod
    def start(cls, shards, extra=()):
        cls.servers = cls.enterClassContext(servers.Servers())
        cls.cluster = Sharded(cls.servers, shards, extra=extra)
        connect(cls.cluster.live()).config_set("change-stream", "changes",
                                               "change-stream-values", "yes")

    @property
    def nodes(self):
        return [group[0] for group in self.cluster.groups]

    def setUp(self):
        pass

    def put(self, key, value, node=0):
        self.call(204, f"PUT /-/keys/{quote(key)}", str(value), node)


class AnyNode(ShardedApi):
    @classmethod
    def setUpClass(cls):
        cls.start(3, ["--max-inflight-bytes", "1mb"])
        cls.cluster.move(HALF, SLOTS - 1, 1)

    def test_a_forwarded_request_keeps_its_conditions_token_and_parameters(self):
        path = f"/-/keys/{quote(UPPER)}conditional"
        first = {"If_None_Match": "*", "Idempotency_Key": "t1"}
        tag = self.call(204, f"PUT {path}?ttl=1000", "one", **first).headers["ETag"]
        self.call(204, f"PUT {path}?ttl=1000", "one", node=2, **first)
        self.call(412, f"PUT {path}", "two", If_None_Match="*")
        self.call(304, f"GET {path}", If_None_Match=tag)
        self.assertGreater(int(self.call(200, f"GET {path}").headers["MetaStore-TTL-Ms"]), 0)
        self.call(204, f"PUT {path}?type=json", '{"a": 1}', node=2, If_Match=tag)
        self.assertEqual(self.call(200, f"GET {path}").body, b'{"a":1}')
        self.call(412, f"DELETE {path}", If_Match=tag)
        self.call(204, f"DELETE {path}")
        self.assertEqual(self.call(404, f"GET {path}").json["error"], "not_found")

    def test_a_value_above_max_inflight_passes_through_another_shard(self):
        value = bytes(range(256)) * (20 << 10)
        self.call(204, f"PUT /{quote(UPPER)}large", value)
        self.assertEqual(self.call(200, f"GET /{quote(UPPER)}large", node=2).body, value)
        self.call(204, f"DELETE /{quote(UPPER)}large")

    def test_a_forwarded_request_has_the_permissions_of_its_client(self):
        connect(self.cluster.live()).execute_command(
            "ACL", "SETUSER", "reader", "on", ">secret", f"~{UPPER}open", "+get", "+scan")
        reader = {"Authorization": basic("reader:secret")}
        for name in ("open", "closed"):
            self.put(UPPER + name, name)
        self.call(200, f"GET /{quote(UPPER)}open", **reader)
        self.call(403, f"PUT /{quote(UPPER)}open", "x", **reader)
        self.call(403, f"GET /{quote(UPPER)}closed", **reader)
        self.call(401, f"GET /{quote(UPPER)}open", Authorization=basic("reader:wrong"))
        self.assertEqual(sum(self.pages("prefix=", **reader), []), [UPPER + "open"])

    def test_previews_come_from_every_shard_with_the_permissions_of_the_client(self):
        for name, shard in ((LOWER, 0), (UPPER, 1)):
            connect(self.cluster.live(shard)).rpush(name + "list", "a")
        connect(self.cluster.live()).execute_command(
            *f"ACL SETUSER lister on >secret ~* +get +scan (~{LOWER}* +lrange)".split())
        lister = {"Authorization": basic("lister:secret")}
        for name in (LOWER, UPPER):
            line = f"GET /-/keys?preview&prefix={quote(name)}list"
            (key,) = self.call(200, line, node=2).json["keys"]
            self.assertEqual(key["preview"]["elements"], [{"value": "a"}])
            (key,) = self.call(200, line, node=2, **lister).json["keys"]
            self.assertEqual("preview" in key, name == LOWER)
            self.call(204, f"DELETE /-/keys/{quote(name)}list")

    def test_every_shard_is_healthy_whichever_slots_it_has(self):
        for node in range(3):
            self.call(200, "GET /-/health", node=node)

    def test_a_listing_has_each_key_once_while_its_slots_move(self):
        keys = sorted((f"listed:{i}" for i in range(60)), key=slot_of)
        for key in keys:
            self.put(key, 1, node=2)
        first = self.call(200, "GET /-/keys?prefix=listed:&limit=10", node=1).json
        listed, cursor = [item["key"] for item in first["keys"]], first["cursor"]
        self.cluster.move(slot_of(keys[5]), slot_of(keys[15]), 2)
        while cursor:
            page = self.call(200, f"GET /-/keys?prefix=listed:&limit=10&cursor={cursor}").json
            listed += [item["key"] for item in page["keys"]]
            cursor = page.get("cursor")
        self.assertEqual(listed, keys)

        self.put(keys[-1], "changed")
        watch = self.call(200, f"GET /-/keys?prefix=listed:&watch&after={first['event_id']}")
        self.assertEqual(next_event(watch)["value"], "changed")

    def test_watches_see_each_change_once_and_in_order_while_the_key_moves(self):
        tag = tag_in(HALF, SLOTS - 1, skip=1)
        key, slot = "moving" + tag, slot_of(tag)
        start = self.call(404, f"GET /-/keys/{quote(key)}").headers["MetaStore-Event-ID"]
        routes = [f"/-/keys/{quote(key)}?watch", "/-/keys?prefix=moving&watch"]
        live = [self.call(200, f"GET {route}", node=2) for route in routes]
        stop = threading.Event()

        def write():
            for count in itertools.count(1):
                self.put(key, count, node=count % 3)
                if stop.is_set():
                    return count

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                for shard in (0, 2, 1, 0):
                    self.cluster.move(slot, slot, shard)
            finally:
                stop.set()
            expected = [str(n) for n in range(1, writer.result() + 1)] + ["end"]
        self.put(key, "end")

        def check(watch, values):
            events = [next_event(watch) for _ in values]
            self.assertEqual([event.get("value") for event in events], values)
            return events

        check(self.call(200, f"GET {routes[0]}&after={start}", node=1), expected)
        for route, watch in zip(routes, live):
            resumed = self.call(200, f"GET {route}", Last_Event_ID=check(watch, expected)[0]["id"])
            check(resumed, expected[1:])
        self.call(400, f"GET {routes[1]}&after={start}")

    def test_a_watch_cannot_resume_after_missing_changes(self):
        self.call(410, "GET /-/keys?watch&after=0:1-900000:0,1:1-900000:0")
        self.call(400, "GET /-/keys?watch&after=0:1-1:0,0:1-1:0")


class Growing(ShardedApi):
    @classmethod
    def setUpClass(cls):
        cls.start(1, ["--request-timeout", "1000"])

    def test_a_watch_follows_a_new_shard_and_ends_when_that_is_down(self):
        lower = tag_in(0, HALF - 1)
        watch = self.call(200, "GET /-/keys?watch")
        self.put(UPPER, "before")
        last = next_event(watch)["id"]
        self.cluster.add()
        self.cluster.move(HALF, SLOTS - 1, 1)
        self.put(UPPER, "after")
        self.assertEqual(next_event(watch)["error"], "service_unavailable")
        watch = self.call(200, "GET /-/keys?watch", Last_Event_ID=last)
        self.assertEqual(next_event(watch)["value"], "after")

        of_lower = self.call(200, f"GET /-/keys/{quote(lower)}?watch")
        self.servers.kill(self.nodes[1])
        until(lambda: "cannot be reached" in self.nodes[0].log_tail())
        refusal = self.call(503, f"PUT /-/keys/{quote(UPPER)}", "lost")
        self.assertEqual(refusal.json["error"], "clusterdown")
        self.assertEqual(next_event(watch)["error"], "service_unavailable")
        self.put(lower, "served")
        self.assertEqual(next_event(of_lower)["value"], "served")

        lost = self.nodes[1]
        peer_url = lost.command[lost.command.index("--cluster") + 1]
        checked_tool("new-cluster", "--data-dir", lost.data, "--peer-url", peer_url)
        self.servers.restart(lost)
        until(lambda: b"shard attach" in self.call(503, f"GET /{quote(UPPER)}", node=1).body)


class Shrinking(ShardedApi):
    @classmethod
    def setUpClass(cls):
        cls.start(2, ["--request-timeout", "1000"])

    def test_watches_outlive_a_removed_shard_whose_nodes_no_longer_forward(self):
        self.cluster.move(HALF, SLOTS - 1, 1)
        early = self.call(200, "GET /-/keys").json["event_id"]
        watch = self.call(200, "GET /-/keys?watch")
        self.put(UPPER, "there")
        self.cluster.cli("remove", "1")
        self.put(UPPER, "back")
        events = [next_event(watch) for _ in range(2)]
        self.assertEqual([event["value"] for event in events], ["there", "back"])
        until(lambda: self.cluster.status(1)["shards"][-1]["status"] == "removed")
        self.call(503, f"GET /-/keys/{quote(UPPER)}", node=1)
        self.assertRegex(servers.ask(self.nodes[1].port, "ACL SETUSER stale", 60), "^-ERR")

        self.servers.kill(self.nodes[1])
        resumed = self.call(200, f"GET /-/keys?watch&after={events[1]['id']}")
        self.put(UPPER, "later")
        self.assertEqual(next_event(resumed)["value"], "later")
        behind = self.call(200, f"GET /-/keys?watch&after={early}")
        self.assertEqual(next_event(behind)["error"], "gone")


if __name__ == "__main__":
    unittest.main()
