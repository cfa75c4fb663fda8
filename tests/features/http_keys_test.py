"""The /-/keys routes. Every response and event is checked against the OpenAPI description."""

import base64
import json
import socket
import time
import unittest
from urllib.parse import urlencode

import servers
from keys_support import API, KeysApi, next_block, next_event, resolve
from support.waiting import until
from support.web import basic

KEY_PATH = "/-/keys/{key}"
ALICE = basic("alice:secret")


class KeysTest(KeysApi):
    def test_the_description_has_exactly_the_methods_and_parameters_of_the_server(self):
        self.assertEqual(json.loads(self.call(200, "GET /-/openapi.json").body), API)
        for path, item in API["paths"].items():
            if path.startswith("/-/commands"):
                continue  # http_recipes_test.py checks these.
            target = path.format(key="k")
            methods = {method.upper() for method in item} - {"PARAMETERS"}
            allowed = self.call(405, f"PATCH {target}").headers["Allow"]
            self.assertEqual(set(allowed.split(", ")), methods | {"HEAD"})
            for method in sorted(methods):
                described = {parameter["name"]: parameter["schema"] for parameter in map(
                    resolve, item[method.lower()]["parameters"]) if parameter["in"] == "query"}
                taken = set()
                for query in ("a", "a&watch", "a&key=k"):
                    message = self.call(400, f"{method} {target}?{query}").json["message"]
                    taken.update(message.split("takes ")[1].split(".")[0].split(", "))
                self.assertEqual(taken - {"none"}, set(described))
                for name, schema in described.items():
                    for bound, step in (("minimum", -1), ("maximum", 1)):
                        if bound in schema:
                            # Earlier requests may have deleted the key or let it expire.
                            self.client.set("k", "v")
                            has_body = method == "GET" or path == "/-/keys"
                            prefix = "prefix=k&" if path == "/-/keys" else ""
                            line = f"{method} {target}?{prefix}{name}="
                            status = 200 if has_body else 204
                            if (name, schema[bound], method, path) == ("db", 15, "GET", KEY_PATH):
                                status = 404
                            self.call(status, f"{line}{schema[bound]}")
                            self.call(400, f"{line}{schema[bound] + step}")

    def test_ttls_are_set_shown_and_replaced(self):
        tag = self.call(204, "PUT /-/keys/k?ttl=1000", "v").headers["ETag"]
        headers = self.call(200, "GET /-/keys/k", node=1).headers
        self.assertAlmostEqual(int(headers["MetaStore-TTL-Ms"]), 1e6, delta=1e5)
        self.assertEqual(int(headers["MetaStore-Revision"]),
                         self.client.execute_command("REVISION", "k"))
        self.call(204, "PUT /-/keys/k", "v")
        self.assertNotIn("MetaStore-TTL-Ms",
                         self.call(304, "GET /-/keys/k", If_None_Match=tag).headers)
        self.call(204, "PUT /-/keys/k?ttl_ms=1", "v", If_Match=tag)
        time.sleep(0.01)
        self.assertEqual(self.pages("prefix=k"), [[]])
        self.assertEqual(self.call(404, "GET /-/keys/k").json["error"], "not_found")

    def test_plain_routes_keep_the_query_in_the_key_and_errors_in_text(self):
        self.call(204, "PUT /k?ttl=1", "v")
        self.assertEqual(self.client.ttl("k?ttl=1"), -1)
        self.assertEqual(self.call(200, "GET /-/keys/k%3Fttl=1").body, b"v")
        self.assertTrue(self.call(409, "GET /changes").body.startswith(b"WRONGTYPE"))
        self.assertEqual(self.call(409, "GET /-/keys/changes").json["error"], "wrongtype")

    def test_bad_requests_have_no_effect(self):
        for query in ("ttl", "ttl=x", "ttl=-1", "ttl=1&ttl=1", "ttl=1&ttl_ms=1", "%ff%22=1", "%f"):
            self.call(400, f"PUT /-/keys/k?{query}", "v")
        for token in ("", "x" * 257):
            self.call(400, "PUT /-/keys/k", "v", Idempotency_Key=token)
        for query in ("watch=maybe", "watch&after=1", "cursor=-1", "after=1-1", "watch&limit=1"):
            self.call(400, f"GET /-/keys?{query}")
        self.call(400, "GET /-/keys?watch", Last_Event_ID="1-x")
        self.call(413, "PUT /-/keys/k", Content_Length=str(1 << 30))
        self.call(409, "DELETE /-/keys/changes")
        self.assertEqual(self.client.keys(), [b"changes"])

    def test_a_listing_shows_each_key_once_with_bounded_work_per_page(self):
        self.client.config_set("change-stream", "")
        names = {prefix: [f"{prefix}{i}" for i in range(count)]
                 for prefix, count in (("a* ", 25), ("{tag}", 300), ("{}", 9), ("ab", 10000))}
        self.client.mset(dict.fromkeys(sum(names.values(), []), 1))
        for prefix, limit, count in (("a* ", 10, 3), ("{tag}", 1000, 1), ("{tag}", 100, 3),
                                     ("{}", 100, 2), ("none", 1, 2)):
            pages = self.pages(urlencode({"prefix": prefix, "limit": limit}))
            self.assertCountEqual(sum(pages, []), names.get(prefix, []))
            self.assertEqual(len(pages), count, prefix)
        self.client.mset({f"{{big}}{i}": "x" * 65536 for i in range(20)})
        self.assertEqual(list(map(len, self.pages("prefix={big}&values"))), [16, 4])

    def test_any_bytes_survive_json(self):
        watch = self.call(200, "GET /-/keys?watch")
        text = 'k"\\\r\n\nid: 1\0é\u2028😀'
        self.client.set(text, text)
        listed = self.call(200, "GET /-/keys?prefix=k&values").json["keys"][0]
        for item in (next_event(watch), listed):
            self.assertEqual((item["key"], item["value"]), (text, text))
        for raw in (b"\xff", b"\xc0\x80", b"\xed\xa0\x80", b"\xf4\x90\x80\x80", b"a\xe2\x82"):
            self.client.set(raw, raw)
            event = next_event(watch)
            for name in ("key_base64", "value_base64"):
                self.assertEqual(base64.b64decode(event[name]), raw)

    def test_a_huge_key_is_abbreviated(self):
        watch = self.call(200, "GET /-/keys?watch")
        longest = "k" * (128 << 10)
        self.client.mset({longest: 1, longest + "k": 1})
        listed = self.call(200, "GET /-/keys?prefix=k").json["keys"]
        for whole, cut in ((next_event(watch), next_event(watch)), sorted(listed, key=len)):
            self.assertEqual(whole["key"], longest)
            self.assertNotIn("key", cut)
            self.assertEqual(base64.b64decode(cut["key_start_base64"]), b"k" * 1024)
            self.assertEqual(cut["key_length"], len(longest) + 1)

    def test_a_retry_with_an_idempotency_key_gets_the_first_result(self):
        tag = self.call(204, "PUT /k", "old").headers["ETag"]
        for number, (line, condition) in enumerate([
                ("PUT /k", {}), ("PUT /-/keys/k?ttl=100", {"If_Match": tag}),
                ("PUT /-/keys/new", {"If_None_Match": "*"}), ("DELETE /-/keys/k", {}),
                ("DELETE /-/keys/k", {"If_Match": tag})]):
            self.client.set("k", "old")
            self.call(204, line, "first", Idempotency_Key=f'"t{number}"', **condition)
            for later in (b"later", b"old"):
                self.client.set("k", later)
                self.call(204, line, "first", node=1, Idempotency_Key=f"t{number}", **condition)
                self.assertEqual(self.client.get("k"), later)
            self.call(422, "PUT /-/keys/k", "other", Idempotency_Key=f"t{number}", **condition)
        for key in ("k", "none"):
            self.call(412, f"PUT /-/keys/{key}", "x", Idempotency_Key="unused", If_Match='"0"')
        self.assertEqual(self.client.mget("k", "none"), [b"old", None])

    def test_a_watch_gets_only_its_changes_and_resumes_on_any_node(self):
        start = self.call(404, "GET /-/keys/a").headers["MetaStore-Event-ID"]
        key = self.call(200, "GET /-/keys/a", node=1, Accept="text/event-stream")
        prefix = self.call(200, "GET /-/keys?prefix=a&watch", node=1)
        self.assertEqual(next_block(key)["id"], start)
        self.client.pipeline().mset({"ab": 1, "b": 1, "a": 1}).move("a", 1).swapdb(1, 0).execute()
        self.client.flushall()
        events = [next_event(prefix) for _ in range(5)]
        self.assertEqual([(event["event"], event.get("key")) for event in events], [
            ("set", "ab"), ("set", "a"), ("del", "a"), ("swapdb", None), ("flushdb", None)])
        self.assertEqual([next_event(key) for _ in range(4)], events[1:])
        line = f"GET /-/keys?prefix=a&watch&after={start}"
        self.assertEqual(next_event(self.call(200, line)), events[0])
        resumed = self.call(200, line, node=2, Last_Event_ID=events[2]["id"])
        self.client.set("a", 2)
        self.assertEqual([next_event(resumed) for _ in range(3)], [*events[3:], next_event(key)])

    def test_watchers_that_resume_during_writes_get_each_change_once(self):
        starts = []
        for batch in range(10):
            starts.append(self.call(200, "GET /-/keys?prefix={none}").json["event_id"])
            self.client.mset({"k": batch, **dict.fromkeys(range(2000), "")})
        watches = {}
        for batch in (0, 7, 3, 9, 1, 8, 2, 6, 4, 5):
            watches[batch] = self.call(200, f"GET /-/keys/k?watch&after={starts[batch]}")
            self.client.incr("k")
        for batch, watch in watches.items():
            for value in range(batch, 20):
                self.assertEqual(next_event(watch)["value"], str(value))

    def test_a_slow_watcher_misses_nothing_or_is_told(self):
        fast, slow, lost = (self.call(200, "GET /-/keys?watch") for _ in range(3))
        ids = []
        for _ in range(200):
            self.client.set("k", "x" * 60000)
            ids.append(next_event(fast)["id"])
        self.assertEqual([next_event(slow)["id"] for _ in ids], ids)
        self.client.config_set("change-stream-maxlen", 1)
        while (event := next_event(lost))["id"]:
            self.assertEqual(event["id"], ids.pop(0))
        self.assertEqual((event["error"], lost.read()), ("gone", b""))
        for missing in (ids[-3], "0-0", f"{2**64 - 1}-{2**64 - 1}"):
            self.call(410, "GET /-/keys?watch", Last_Event_ID=missing)
        self.call(200, "GET /-/keys?watch", Last_Event_ID=ids[-2])

    def test_a_large_event_reaches_more_watchers_than_one_iteration_serves(self):
        watches = [self.call(200, "GET /-/keys?watch") for _ in range(30)]
        self.client.mset({"a": 1, "b": "\0" * 65536, "c": 1})
        for watch in watches:
            self.assertEqual([next_event(watch)["key"] for _ in range(3)], ["a", "b", "c"])

    def test_a_watch_that_the_stream_does_not_cover_is_refused_or_ended(self):
        watch = self.call(200, "GET /-/keys?watch")
        self.client.config_set("change-stream-keys", "app/* one")
        self.assertEqual(next_event(watch)["error"], "gone")
        for status, target in ((409, "?prefix=app&"), (409, "?prefix=one&"), (409, "/two?"),
                               (200, "/one?"), (200, "?prefix=app/x&")):
            watch = self.call(status, f"GET /-/keys{target}watch")
        self.client.config_set("change-stream", "")
        self.assertEqual(next_event(watch)["error"], "gone")
        self.assertIn("CONFIG SET", self.call(409, "GET /-/keys/one?watch").json["message"])

    def test_listings_and_open_watches_follow_the_acl(self):
        def set_rules(rules):
            self.client.execute_command("ACL", "SETUSER", "alice", *rules.split())

        self.call(401, "GET /-/keys", Authorization=ALICE)
        set_rules("on >secret ~a* +get")
        for target in ("", "?watch", "/b?watch"):
            self.call(403, f"GET /-/keys{target}", Authorization=ALICE)
        set_rules("+scan")
        watch = self.call(200, "GET /-/keys?watch", Authorization=ALICE)
        for visible in "ab":
            set_rules(f"resetkeys ~{visible}")
            self.client.mset({"c": 1, "a": 1, "b": 1})
            self.assertEqual(next_event(watch)["key"], visible)
            page = self.call(200, "GET /-/keys", Authorization=ALICE).json
            self.assertEqual([item["key"] for item in page["keys"]], [visible])
        set_rules("off")
        self.client.set("b", 2)
        self.assertEqual(next_event(watch)["error"], "forbidden")

    def test_watchers_are_clients(self):
        watch = self.call(200, "GET /-/keys?watch")
        self.addCleanup(self.client.config_set, "maxclients", 200)
        self.client.config_set("maxclients", 2)
        self.call(503, "GET /-/keys?watch")
        self.call(200, "GET /-/keys")
        listed = max(self.client.client_list(), key=lambda client: int(client["id"]))
        self.assertEqual(listed["name"], "http-watch")
        self.client.client_kill_filter(_id=listed["id"])
        self.assertIn("CLIENT KILL", next_event(watch)["message"])

    def test_http_1_0_gets_events_without_chunks(self):
        with socket.create_connection((servers.HOST, self.nodes[0].http_port), 20) as raw:
            raw.sendall(b"GET /-/keys?watch HTTP/1.0\r\n\r\n")
            with raw.makefile("rb") as response:
                self.assertIn(b"\r\n", response)  # reads the lines up to the end of the headers
                self.assertEqual(response.read(16), b"retry: 1000\nid: ")


class OutageTest(KeysApi):
    def test_heartbeats_advance_the_position_and_a_node_without_a_leader_ends_its_watches(self):
        alone, stopped = (self.call(200, "GET /-/keys/k?watch", node=node) for node in (0, 1))
        self.client.set("other", 1)
        next_block(alone)
        self.assertEqual(next_block(alone), {"id": self.call(200, "GET /-/keys").json["event_id"]})
        self.servers.stop(self.nodes[1:])
        self.assertIn("shutting down", next_event(stopped)["message"])
        until(lambda: self.client.info("raft")["raft_leader"] == 0)
        self.assertEqual(self.call(503, "GET /-/keys?watch").json["error"], "clusterdown")
        self.assertIn("no leader", next_event(alone)["message"])


if __name__ == "__main__":
    unittest.main()
