"""The previews of /-/keys, which the status page's key browser shows."""

import base64
import json
import unittest

import servers
from keys_support import KeysApi
from support.waiting import until
from support.web import basic

# For each key: the command that creates it, and the one that a viewer must be allowed to run.
TYPES = {"string": ("SET string secret", "get"),
         "hash": ("HSET hash f secret", "hgetall"),
         "list": ("RPUSH list secret", "lrange"),
         "set": ("SADD set secret", "smembers"),
         "zset": ("ZADD zset 1.5 secret", "zrange"),
         "stream": ("XADD stream 1-2 f secret g 2", "xrange"),
         "json": ('JSON.SET json $ {"f":"secret"}', "json.get"),
         "bloom": ("BF.ADD bloom secret", "bf.info")}


def preview(size, unit, *elements, has_more=False):
    """An element is a value, or a pair of name and value."""
    return {"size": size, "unit": unit, "has_more": has_more, "elements": [
        {"value": each} if isinstance(each, str) else dict(zip(("name", "value"), each))
        for each in elements]}


class PreviewTest(KeysApi):
    def previews(self, **headers):
        found, page = {}, {"cursor": "0"}
        while "cursor" in page:
            page = self.call(200, f"GET /-/keys?preview&cursor={page['cursor']}", **headers).json
            found.update({key["key"]: key.get("preview") for key in page["keys"]})
        return found

    def setUp(self):
        self.client.flushall()

    def add_every_type(self):
        for command, _ in TYPES.values():
            self.client.execute_command(*command.split())

    def test_every_type_has_its_size_and_elements(self):
        self.add_every_type()
        self.assertEqual(self.previews(), {
            "string": preview(6, "bytes", "secret"),
            "hash": preview(1, "fields", ("f", "secret")),
            "list": preview(1, "elements", "secret"),
            "set": preview(1, "members", "secret"),
            "zset": preview(1, "members", ("secret", "1.5")),
            "stream": preview(1, "entries", ("1-2", "f=secret g=2")),
            "json": preview(14, "bytes", '{"f":"secret"}'),
            "bloom": preview(1, "items")})
        self.assertNotIn(b"preview", self.call(200, "GET /-/keys?values").body)

    def test_a_preview_needs_the_read_command_of_its_type_on_its_key(self):
        self.add_every_type()
        viewer = {"Authorization": basic("viewer:v")}

        def shown(rules):
            self.client.execute_command("ACL", "SETUSER", "viewer", "reset", "on", ">v", *rules)
            return {key for key, found in self.previews(**viewer).items() if found}

        for key, (_, command) in TYPES.items():
            self.assertEqual(shown(["~*", "+scan", "+get", "+" + command]), {"string", key})
            self.assertEqual(shown(["~*", "+scan", "+get", f"(~{key} +@all)"]), {"string", key})
            self.assertEqual(shown(["~*", "+@all", "-" + command]),
                             set() if key == "string" else TYPES.keys() - {key})
        self.assertEqual(shown(["%R~list", "%W~*", "+@all"]), {"list"})

    def test_a_long_collection_shows_its_first_ten_elements(self):
        numbers = [str(i) for i in range(5000)]
        self.client.rpush("list", *numbers)
        self.client.rpush("ten", *numbers[:10])
        self.client.zadd("zset", {number: number for number in numbers})
        self.client.sadd("set", *numbers)
        self.client.hset("hash", mapping={number: number for number in numbers})
        for number in numbers[:200]:
            self.client.xadd("stream", {"n": number}, id=f"1-{number}")
        found, first = self.previews(), numbers[:10]
        self.assertEqual(found["list"], preview(5000, "elements", *first, has_more=True))
        self.assertEqual(found["ten"], preview(10, "elements", *first))
        self.assertEqual(found["zset"], preview(5000, "members", *zip(first, first), has_more=True))
        self.assertEqual(found["stream"], preview(
            200, "entries", *((f"1-{n}", f"n={n}") for n in first), has_more=True))
        for key in ("set", "hash"):
            self.assertEqual((len(found[key]["elements"]), found[key]["has_more"]), (10, True))

    def test_a_large_document_shows_its_top_level(self):
        wide = {f"m{i:05}": i for i in range(20_000)}
        documents = {"nested": {"a": list(range(5000)), "b": wide, "c": "x" * 5000, "d": [1]},
                     "wide": wide, "array": list(range(5000)), "text": "x" * 20_000}
        for key, document in documents.items():
            self.client.execute_command("JSON.SET", key, "$", json.dumps(document))
        found = {key: [[value for name, value in element.items() if name != "part"]
                       for element in each["elements"]]
                 for key, each in self.previews().items()}
        self.assertEqual(found, {
            "nested": [["a", "[…]"], ["b", "{…}"], ["c", '"…"'], ["d", "[1]"]],
            "wide": [[f"m{i:05}", str(i)] for i in range(10)],
            "array": [[str(i)] for i in range(10)],
            "text": [["x" * 1024, 16384], ["x" * 1024, 20_000 - 16384]]})

    def test_text_is_truncated_between_characters_and_other_bytes_are_base64(self):
        self.client.mset({"text": "€" * 100_000, "row": "v" * 100_000, "binary": b"\x80" * 2000})
        self.client.setrange("sparse", 400 << 20, "end")
        self.client.hset("hash", b"\xff", b"\xfe")
        found = self.previews()
        self.assertEqual(found["text"], preview(300_000, "bytes", "€" * 341))
        self.assertEqual(found["row"], preview(100_000, "bytes", "v" * 1024))
        self.assertEqual(found["sparse"], preview((400 << 20) + 3, "bytes", "\0" * 1024))
        self.assertEqual(base64.b64decode(found["binary"]["elements"][0]["value_base64"]),
                         b"\x80" * 1021)
        self.assertEqual(found["hash"]["elements"],
                         [{"name_base64": "/w==", "value_base64": "/g=="}])

    def test_a_large_element_is_truncated(self):
        large = "v" * (2 << 20)
        self.client.rpush("list", "a", large, "b")
        self.client.sadd("set", large)
        self.client.hset("hash", large, large)
        start = {"value": "v" * 1024, "value_length": len(large)}
        self.assertEqual({key: each["elements"] for key, each in self.previews().items()}, {
            "list": [{"value": "a"}, start, {"value": "b"}], "set": [start],
            "hash": [{"name": "v" * 1024, "name_length": len(large), **start}]})

    def test_a_set_with_a_huge_member_shows_only_its_size(self):
        huge = "v" * (9 << 20)
        self.client.sadd("set", huge)
        self.client.zadd("zset", {huge: 1})
        self.assertEqual(list(self.previews().values()), [preview(1, "members", has_more=True)] * 2)

    def test_an_empty_name_is_shown(self):
        self.client.hset("hash", "", "v")
        self.client.zadd("zset", {"": 1})
        self.assertEqual(self.previews(), {"hash": preview(1, "fields", ("", "v")),
                                           "zset": preview(1, "members", ("", "1"))})

    def test_what_previews_read_ends_the_page(self):
        for key in "abc":
            self.client.rpush(key, *["v" * 300_000] * 10)
        (key,) = self.call(200, "GET /-/keys?preview").json["keys"]
        self.assertEqual(len(key["preview"]["elements"]), 10)
        self.assertEqual(self.previews().keys(), set("abc"))

    def test_expired_fields_are_hidden_and_skipped_with_bounded_work(self):
        self.client.config_set("active-expire", "no")
        self.addCleanup(self.client.config_set, "active-expire", "yes")
        for key, count in (("few", 1), ("many", 5000)):
            fields = [str(i) for i in range(count)]
            self.client.hset(key, mapping=dict.fromkeys(fields, "v" * 400))
            self.client.execute_command("HPEXPIRE", key, 50, "FIELDS", count, *fields)
        expected = {"few": preview(1, "fields"), "many": preview(5000, "fields", has_more=True)}
        until(lambda: self.previews() == expected, "the fields have expired")


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
