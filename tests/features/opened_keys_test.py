"""/-/keys with `key`, `db` and `sample`, which the status page uses."""

import base64
import json
import unittest
from urllib.parse import quote

import redis

import servers
from keys_support import KeysApi
from support.cases import ServersCase
from support.shards import SLOTS, Sharded
from support.waiting import until
from support.web import basic, http_status, page, request


def pairs(elements):
    return [(element["name"], element["value"]) for element in elements]


def values(elements):
    return [element["value"] for element in elements]


class OpenedKeysTest(KeysApi):
    def setUp(self):
        self.client.flushall()

    def open(self, key, query="", status=200, **options):
        line = f"GET /-/keys?key={quote(key, safe='')}&{query}"
        return self.call(status, line, **options).json

    def read_all(self, key, query=""):
        """Follows the pages, on changing nodes."""
        elements, contents, pages = [], {"next": "0-0"}, 0
        while "next" in contents:
            pages += 1
            contents = self.open(key, f"{query}&from={contents['next']}",
                                 node=pages % 3)["contents"]
            self.assertLessEqual(len(contents["elements"]), 50)
            elements += contents["elements"]
        self.assertFalse(contents["has_more"])
        return elements

    def viewer(self, *rules):
        self.client.execute_command("ACL", "SETUSER", "viewer", "reset", "on", ">v", *rules)
        return {"Authorization": basic("viewer:v")}

    def test_a_key_has_its_type_size_ttl_and_revision(self):
        self.client.hset("user", "name", "Ada")
        self.client.pexpireat("user", 4_000_000_000_000)
        self.assertEqual(self.open("user"), {
            "key": "user", "type": "hash", "expires_at_ms": 4_000_000_000_000,
            "revision": self.client.execute_command("REVISION", "user"),
            "bytes": self.client.memory_usage("user"),
            "contents": {"size": 1, "unit": "fields", "has_more": False,
                         "elements": [{"name": "name", "value": "Ada"}]}})
        self.open("missing", status=404)
        self.client.set("brief", "v", px=1)
        self.open("brief", status=404)

    def test_the_pages_of_each_type_hold_every_element_once(self):
        for count in (1, 50, 51, 120, 500, 1500):
            self.client.flushall()
            names = [f"e{i:04}" for i in range(count)]
            self.client.rpush("list", *names)
            self.client.sadd("set", *names)
            self.client.hset("hash", mapping=dict(zip(names, names)))
            self.client.zadd("zset", {name: i for i, name in enumerate(names)})
            with self.client.pipeline() as batch:
                for i in range(count):
                    batch.xadd("stream", {"n": i}, id=f"{1 + i // 7}-{i % 7}")
                batch.execute()
            self.assertEqual(values(self.read_all("list")), names)
            self.assertEqual(sorted(values(self.read_all("set"))), names)
            self.assertEqual(sorted(pairs(self.read_all("hash"))), list(zip(names, names)))
            self.assertEqual(pairs(self.read_all("zset")),
                             [(name, str(i)) for i, name in enumerate(names)])
            self.assertEqual(values(self.read_all("stream")), [f"n={i}" for i in range(count)])

    def test_a_long_text_is_split_between_characters(self):
        text = "a😀€" * 30_000
        self.client.set("text", text)
        self.assertEqual("".join(values(self.read_all("text"))), text)
        self.client.set(b"\xff", b"\x80" * 40_000)
        self.assertEqual(b"".join(base64.b64decode(piece["value_base64"])
                                  for piece in self.read_all(b"\xff")), b"\x80" * 40_000)

    def test_any_name_can_be_opened(self):
        for name in ("", ".", "..", "a/../b", "-/status", "a&b=c #+%?é"):
            self.client.set(name, name)
            self.assertEqual(values(self.read_all(name)), [name])

    def test_a_large_element_is_truncated_and_a_huge_one_shows_its_length(self):
        large, huge = "v" * (2 << 20), "v" * (9 << 20)
        self.client.rpush("list", "a", large, huge, "")
        self.assertEqual(self.read_all("list"), [
            {"value": "a"}, {"value": "v" * 16384, "value_length": len(large)},
            {"value": "", "value_length": len(huge)}, {"value": ""}])
        self.client.hset("hash", mapping={"a": huge, "b": "small"})
        self.client.execute_command("HEXPIRE", "hash", 1000, "FIELDS", 1, "a")
        self.assertCountEqual(self.read_all("hash"), [
            {"name": "a", "value": "", "value_length": len(huge)}, {"name": "b", "value": "small"}])
        self.client.xadd("stream", {"f": huge})
        self.client.xadd("stream", {"f": "small"})
        self.assertEqual(values(self.read_all("stream")), ["", "f=small"])

    def test_every_part_of_a_large_document_can_be_opened(self):
        document = {"array": list(range(1200)), "text": "é" * 40_000, "small": {"a": [1]},
                    "object": {f"m{i}": [i] * (1000 if i == 7 else 1) for i in range(300)}}
        self.client.execute_command("JSON.SET", "doc", "$", json.dumps(document))

        def rebuilt(element):
            if "part" not in element:
                return json.loads(element["value"])
            inside = self.read_all("doc", "part=" + quote(element["part"], safe=""))
            if element["value"].startswith('"'):
                return json.loads('"' + "".join(values(inside)) + '"')
            if element["value"].startswith("["):
                return [rebuilt(each) for each in inside]
            return {each["name"]: rebuilt(each) for each in inside}

        self.assertEqual(rebuilt({"part": "", "value": "{…}"}), document)
        part = quote(self.read_all("doc")[0]["part"], safe="")
        self.client.execute_command("JSON.SET", "doc", "$", json.dumps({"other": [7] * 5000}))
        self.assertEqual(self.read_all("doc", "part=" + part), [])
        self.open("doc", "part=!!!", status=400)

    def test_an_invented_place_gives_a_page_or_an_error(self):
        self.client.execute_command("JSON.SET", "json", "$", json.dumps([[1] * 5000, "x" * 9000]))
        self.client.set("string", "v" * 200_000)
        for size in (3, 3000):
            self.client.rpush(f"list{size}", *range(size))
            self.client.sadd(f"set{size}", *range(size))
            self.client.zadd(f"zset{size}", {i: i for i in range(size)})
            self.client.hset(f"hash{size}", mapping={i: i for i in range(size)})
        self.client.xadd("stream", {"f": "v"})
        most = 2 ** 64 - 1
        collection = base64.b64decode(self.read_all("json")[0]["part"])[:8]
        for key in self.client.keys():
            for place in (f"{most}-{most}", f"0-{most}", f"0-{most // 2 + 1}"):
                contents = self.open(key, f"from={place}")["contents"]
                if key != b"stream":
                    self.assertIn(values(contents["elements"]), ([], [""]), (key, place))
            for part in (b"\x03", b"\x01\x00\x03", b"\x01\x01\x03", b"\x00\x00", b"\xff" * 50, b""):
                self.open(key, "part=" + quote(base64.b64encode(collection + part), safe=""))
        self.open("string", "from=1", status=400)
        self.open("string", "prefix=s", status=400)

    def test_a_stream_shows_its_groups_and_a_lock_its_holder(self):
        for i in range(5):
            self.client.xadd("jobs", {"n": i}, id=f"1-{i}")
        self.client.xgroup_create("jobs", "mail", id="0")
        self.client.xreadgroup("mail", "worker", {"jobs": ">"}, count=2)
        self.assertEqual(self.open("jobs")["contents"]["groups"], [
            {"name": "mail", "consumers": 1, "pending": 2, "last_delivered_id": "1-1", "lag": 3}])
        token = self.client.execute_command("LOCK", "ACQUIRE", "deploy", "me", 60_000)
        lock = self.open("deploy")["lock"]
        self.assertEqual((lock["owner"], lock["token"], lock["waiters"]), ("me", token, 0))
        self.open("deploy", "db=1", status=404)

        viewer = self.viewer("~*", "+get", "+xrange")
        self.assertNotIn("groups", self.open("jobs", **viewer)["contents"])
        self.open("deploy", status=404, **viewer)
        self.open("deploy", status=403, **self.viewer("~other", "+@all"))
        self.client.execute_command("LOCK", "RELEASE", "deploy", "me")
        self.open("deploy", status=404)

    def test_a_user_opens_only_what_it_may_read(self):
        self.client.hset("app:user", "f", "v")
        self.client.hset("private", "f", "v")
        self.assertNotIn("bytes", self.open("app:user", **self.viewer("~app:*", "+hgetall")))
        viewer = self.viewer("~app:*", "+@all")
        self.assertEqual(self.open("private", status=403, **viewer),
                         self.open("missing", status=403, **viewer))
        self.assertTrue(self.call(200, "GET /-/keys?preview", **viewer).json["is_filtered"])
        self.assertNotIn("is_filtered",
                         self.call(200, "GET /-/keys?preview&prefix=app:", **viewer).json)
        refusal = self.open("app:user", status=403, **self.viewer("~*", "+get"))
        self.assertIn("'hgetall'", refusal["message"])

    def test_a_confined_user_cannot_open_the_change_stream(self):
        self.client.config_set("change-stream", "changes")
        self.addCleanup(self.client.config_set, "change-stream", "")
        self.client.set("key", "v")
        self.open("changes")
        self.open("changes", status=403, **self.viewer("~*", "+@all", "db=0"))

    def test_every_operation_takes_a_database(self):
        third = redis.Redis(servers.HOST, self.nodes[0].port, db=3)
        self.client.set("key", "zero")
        self.call(204, "PUT /-/keys/key?db=3&ttl=100", "three")
        read = self.call(200, "GET /-/keys/key?db=3")
        self.assertEqual((read.body, third.get("key")), (b"three", b"three"))
        self.assertIn("MetaStore-TTL-Ms", read.headers)
        self.call(204, "PUT /-/keys/key?db=3", "new", If_Match=read.headers["ETag"])
        self.assertEqual(values(self.read_all("key", "db=3")), ["new"])
        self.assertEqual(values(self.call(200, "GET /-/keys?db=3&values").json["keys"]), ["new"])
        self.call(204, "PUT /-/keys/doc?db=3&type=json", "[1]")
        self.assertEqual(self.call(200, "GET /-/keys/doc?db=3").json, [1])
        self.call(204, "DELETE /-/keys/doc?db=3")
        self.assertEqual(self.call(200, "DELETE /-/keys?prefix=k&db=3").json, {"deleted": 1})
        self.assertEqual((third.dbsize(), self.client.get("key")), (0, b"zero"))
        self.call(400, "GET /-/keys?db=16")
        self.call(400, "GET /-/keys?db=3&watch")

    def test_a_confined_user_reaches_only_its_database(self):
        self.client.set("key", "zero")
        viewer = self.viewer("~*", "+@all", "db=3")
        for db, allowed in ((0, False), (2, False), (3, True)):
            for status, line, body in ((204, "PUT /-/keys/key?", "v"), (200, "GET /-/keys?", None),
                                       (200, "GET /-/keys/key?", None),
                                       (200, "GET /-/keys?key=key&", None),
                                       (200, "GET /-/keys?sample=1&", None),
                                       (204, "DELETE /-/keys/key?", None),
                                       (200, "DELETE /-/keys?prefix=k&", None)):
                self.call(status if allowed else 403, f"{line}db={db}", body, **viewer)
        self.assertEqual(self.client.get("key"), b"zero")

    def test_a_sample_is_fair_to_keys_with_one_hash_tag(self):
        names = [f"{prefix}:{i}" for prefix in ("plain", "{tag}") for i in range(20_000)]
        self.client.mset(dict.fromkeys(names, "v"))
        sample = sum(self.pages("sample=20&limit=700"), [])
        self.assertEqual(len(sample), len(set(sample)))
        for prefix in ("plain", "{tag}"):
            self.assertAlmostEqual(sum(name.startswith(prefix) for name in sample), 1000, delta=120)
        self.assertCountEqual(sum(self.pages("sample=1&limit=10000"), []), names)
        key = self.call(200, "GET /-/keys?sample=1").json["keys"][0]
        self.assertEqual(key["bytes"], self.client.memory_usage(key["key"]))


class ShardsTest(ServersCase):
    def test_any_node_opens_and_samples_the_keys_of_all_shards(self):
        cluster = Sharded(self.servers, 2, 1)
        cluster.order(0, SLOTS // 2, 1)
        until(cluster.is_settled)
        node, names = cluster.live(0), [f"key{i}" for i in range(10)]
        for name in names:
            request(node, f"/-/keys/{name}", "PUT", name)
            opened = json.loads(page(node, f"/-/keys?key={name}"))
            self.assertEqual(values(opened["contents"]["elements"]), [name])
        found, listing = [], {"cursor": "0"}
        while "cursor" in listing:
            listing = json.loads(page(node, f"/-/keys?sample=1&cursor={listing['cursor']}"))
            found += [key["key"] for key in listing["keys"]]
        self.assertCountEqual(found, names)
        self.assertEqual(http_status(node, "/-/keys/key?db=1", "PUT", "v"), 400)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
