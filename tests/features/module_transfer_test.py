"""JSON documents and Bloom filters in imports, exports, MIGRATE, `metaStore compare` and HTTP."""

import http.client
import json
import struct
import subprocess
import unittest

import redis

import servers
from module_source import DEFAULT_OPTIONS, Source, filter_of_a, module_value, packed, rdb_file
from redis_fixtures import Client
from waiting import until

# {"b":[1.5,-2.0],"a":null}, whose array has 32-bit floats.
CBOR = b"\xa2\x61b\xd8\x55\x48" + struct.pack("<2f", 1.5, -2) + b"\x61a\xf6"
VALUES = {"text": module_value("ReJSON-RL", 3, b'{"n": 1}'),
          "cbor": module_value("ReJSON-RL", 4, CBOR), "filter": filter_of_a()}
COMMANDS = ["JSON.NUMINCRBY text $.n 2", "BF.ADD filter b",
            "FT._CREATEIFNX people ON JSON SCHEMA $.name TEXT",
            "BF.RESERVE full 0.001 1 NONSCALING", "BF.ADD full x", "BF.ADD full y", "SET done 1"]
VALKEY_FILTER = module_value("bloomfltr", 1, 1, b"bits")


def address(node):
    return f"{servers.HOST}:{node.port}"


class Case(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.running = cls.enterClassContext(servers.Servers())
        cls.node, = cls.running.metastore()
        cls.call = Client(cls.node)

    def setUp(self):
        self.call("REPLICAOF NO ONE FORCE")
        self.call("FLUSHALL")

    def tool(self, *args, code=0, stdin=b""):
        done = subprocess.run([servers.metastore_binary(), *map(str, args)], input=stdin,
                              capture_output=True, timeout=120)
        output = (done.stdout + done.stderr).decode()
        self.assertEqual(done.returncode, code, output)
        return output


class ImportTest(Case):
    def load(self, data, *flags, code=0):
        return self.tool("import", "-", *flags, "--url", address(self.node), code=code, stdin=data)

    def follow(self, source):
        """Returns INFO replication when the import has failed or has reached the key `done`."""
        def has_ended():
            info = self.call("INFO replication").decode()
            return f"port={source.port},state=failed" in info or self.call("EXISTS done")

        with source:
            self.call("REPLICAOF", servers.HOST, source.port, "FLUSH")
            until(has_ended)
            return self.call("INFO replication").decode()

    def assert_imported(self):
        self.assertEqual(self.call("JSON.MGET text cbor ."),
                         [b'{"n":3}', b'{"b":[1.5,-2.0],"a":null}'])
        self.assertEqual(self.call("BF.MEXISTS filter a b c"), [1, 1, 0])
        self.assertEqual(self.call("BF.MEXISTS full x y"), [1, 0])

    def test_an_aof_is_imported_and_its_indexes_are_reported(self):
        output = self.load(rdb_file(VALUES, has_indexes=True) + packed(*COMMANDS))
        self.assertIn("5 keys (string 1, ReJSON-RL 2, MBbloom-- 2)", output)
        self.assertRegex(output, "ft_index0.*indexes are not imported")
        self.assertIn('of the index "people"', output)
        self.assert_imported()

    def test_a_live_import_applies_the_same_and_logs_the_indexes(self):
        for options in (DEFAULT_OPTIONS, None):
            self.setUp()
            info = self.follow(Source(rdb_file(VALUES, True), *COMMANDS, options=options))
            self.assertNotIn("failed", info)
            self.assert_imported()
        for warning in ("ft_index0", 'of the index "people"', "the default bf-* options"):
            self.assertIn(warning, self.node.output.read_text())

    def test_a_live_import_stops_at_filters_that_would_differ(self):
        empty, other = rdb_file({}), {**DEFAULT_OPTIONS, "bf-initial-size": "1000"}
        for source, error in (
                (Source(rdb_file({"v": VALKEY_FILTER})), "module type bloomfltr"),
                (Source(empty, "BF.LOAD v bits"), "a Bloom filter of Valkey"),
                (Source(empty, "BF.INSERT v SEED s ITEMS a"), "a Bloom filter of Valkey"),
                (Source(empty, "BF.ADD v a", options=other), 'bf-initial-size is "1000"'),
                (Source(empty, "FT._DROPINDEXIFX people DD"), "is not supported")):
            self.assertIn(error, self.follow(source))
            self.assertEqual(self.call("DBSIZE"), 0)

    def test_migrate_names_the_indexes_and_refuses_other_filter_defaults(self):
        def migrate(options, code):
            with Source(rdb_file(VALUES), options=options) as source:
                return self.tool("migrate", address(source), address(self.node), "--no-cutover",
                                 "--no-compare", code=code)

        self.assertIn('bf-error-rate is "0.001"', migrate({"bf-error-rate": "0.001"}, 1))
        self.assertEqual(self.call("DBSIZE"), 0)
        self.assertIn('the search index "people" is not copied', migrate(DEFAULT_OPTIONS, 0))
        self.assertEqual(self.call("DBSIZE"), 3)

    def test_unsupported_values_are_named_and_later_commands_do_not_revive_them(self):
        values = {"valkey": VALKEY_FILTER, "old": filter_of_a(options=1),
                  "future": module_value("ReJSON-RL", 5, b"?"), "text": VALUES["text"]}
        data = rdb_file(values) + packed("BF.ADD valkey a", "BF.INSERT seeded SEED s ITEMS a",
                                         "BF.ADD seeded b", "JSON.SET future $.a 1",
                                         "BF.INSERT ours ITEMS SEED", "JSON.MSET old $ 1 text $ 2",
                                         "FT.SUGADD words a 1")
        output = self.load(data, code=1)
        for name in ("bloomfltr", "MBbloom-- with", "ReJSON-RL of version 5", "filter of Valkey"):
            self.assertIn(name, output)
        self.assertIn("5 unsupported", self.load(data, "--skip-unsupported"))
        self.assertEqual(sorted(self.call("KEYS *")), [b"old", b"ours", b"text"])
        self.assertEqual(self.call("JSON.GET text"), b"2")

    def test_an_index_of_the_target_covers_imported_documents(self):
        self.call("FT.CREATE numbers ON JSON SCHEMA $.n AS n NUMERIC")
        self.load(rdb_file(VALUES))
        self.assertEqual(self.call("FT.SEARCH numbers", "@n:[1 1]", "NOCONTENT"), [1, b"text"])


class TwoClustersTest(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.other, = cls.running.metastore(name="other")
        cls.there = Client(cls.other)

    def setUp(self):
        super().setUp()
        self.there("FLUSHALL")
        self.large = json.dumps({f"name {i}": [i, "é" * 40, i / 7] for i in range(5000)})
        self.call("JSON.SET large $", self.large)
        self.call("JSON.SET small $", '{"a":1,"b":{"c":[1,2],"d":"x"}}')
        self.call("BF.RESERVE wide 0.001 400000")
        for key in ("wide", "layers"):
            self.call("BF.MADD", key, *range(1000))
        self.call("EXPIRE small 100000")

    def compare(self, code=0):
        return self.tool("compare", address(self.node), address(self.other), code=code)

    def assert_copied(self):
        self.assertEqual(json.loads(self.there("JSON.GET large")), json.loads(self.large))
        self.assertEqual(self.there("BF.MEXISTS wide", *range(1000)), [1] * 1000)
        self.assertGreater(self.there("TTL small"), 0)

    def test_an_export_imports_as_an_equal_copy(self):
        path = self.running.directory / "dump.rdb"
        self.tool("export", "--output", path, "--url", address(self.node))
        self.tool("import", path, "--url", address(self.other))
        self.assert_copied()
        self.compare()

    def test_compare_ignores_only_the_order_of_members(self):
        self.call("PERSIST small")
        self.call("MIGRATE", servers.HOST, self.other.port, "", 0, 60000, "COPY", "KEYS",
                  *self.call("KEYS *"))
        self.there("JSON.SET small $", '{"b":{"d":"x","c":[1,2]},"a":1}')
        self.compare()
        self.there("JSON.SET small $.b.c [2,1]")
        self.there("BF.ADD wide other")
        output = self.compare(code=1)
        self.assertRegex(output, "small.*the ReJSON-RL values differ")
        self.assertRegex(output, "wide.*the MBbloom-- values differ")
        self.assertNotRegex(output, "large|layers")

    def test_compare_tells_a_rounded_integer_from_the_last_bit_of_a_double(self):
        self.call("FLUSHALL")
        for key, padding in (("short", ""), ("long", "x" * 50_000)):
            for call, score in ((self.call, 0.9210986675838745), (self.there, 0.9210986675838744)):
                call("JSON.SET", key, "$", json.dumps([12345678901234567891, score, padding]))
        self.compare()
        for key in ("short", "long"):
            self.there("JSON.SET", key, "$[0]", "1.2345678901234567e19")
        self.assertEqual(self.compare(code=1).count("the ReJSON-RL values differ"), 2)


class HttpTest(Case):
    def http(self, status, line, body=None, **headers):
        connection = http.client.HTTPConnection(servers.HOST, self.node.http_port, 60)
        self.addCleanup(connection.close)
        connection.request(*line.replace(" ", " /-/keys").split(), body,
                           {name.replace("_", "-"): value for name, value in headers.items()})
        response = connection.getresponse()
        if response.headers["Content-Type"] != "text/event-stream":
            response.body = response.read()
            self.assertEqual(response.status, status, response.body)
        return response

    def test_only_the_parameter_makes_a_document(self):
        self.http(204, "PUT /k", '{"a": 1}', Content_Type="application/json")
        self.assertEqual(self.call("GET k"), b'{"a": 1}')
        self.http(204, "PUT /k?type=json&ttl=1000", '{"a": 1}')
        got = self.http(200, "GET /k")
        self.assertEqual((got.body, got.headers["Content-Type"]), (b'{"a":1}', "application/json"))
        self.assertGreater(int(got.headers["MetaStore-TTL-Ms"]), 0)
        self.assertEqual(int(got.headers["MetaStore-Revision"]), self.call("REVISION k"))
        self.assertIn(b"ERR", self.http(400, "PUT /k?type=json", '{"a":').body)
        self.assertGreater(self.call("TTL k"), 0)
        large = json.dumps(list(range(100000)), separators=(",", ":"))
        self.http(204, "PUT /k?type=json", large)
        self.assertEqual(self.http(200, "GET /k").body.decode(), large)
        self.assertEqual(self.call("TTL k"), -1)
        self.call("BF.ADD filter a")
        self.http(409, "GET /filter")

    def test_conditions_and_retries_work_as_for_strings(self):
        self.http(412, "PUT /k?type=json", "1", If_Match="*")
        for _ in range(2):
            self.http(204, "PUT /k?type=json", "1", If_None_Match="*", Idempotency_Key="first")
        self.http(412, "PUT /k?type=json", "2", If_None_Match="*")
        tag = self.http(200, "GET /k").headers["ETag"]
        self.http(304, "GET /k", If_None_Match=tag)
        self.http(400, "PUT /k?type=json", "[", If_Match=tag)
        self.http(204, "PUT /k?type=json", "2", If_Match=tag)
        self.http(412, "PUT /k?type=json", "3", If_Match=tag)
        self.http(412, "DELETE /k", If_Match=tag)
        self.http(204, "DELETE /k", If_Match=self.http(200, "GET /k").headers["ETag"])
        self.assertEqual(self.call("EXISTS k"), 0)

    def test_documents_need_the_permissions_of_json(self):
        self.call("JSON.SET k $ 1")
        self.call("ACL SETUSER u on >p ~* +get +set")
        user = {"Authorization": "Basic dTpw"}
        self.http(403, "GET /k", **user)
        self.http(403, "PUT /k?type=json", "2", **user)
        self.call("ACL SETUSER u +@json")
        self.http(204, "PUT /k?type=json", "2", **user)
        self.assertEqual(self.http(200, "GET /k", **user).body, b"2")
        with self.assertRaisesRegex(redis.ResponseError, "Unknown command or category"):
            self.call("ACL SETUSER u +@cuckoo")

    def test_listings_and_watches_name_the_types_without_values(self):
        self.call("CONFIG SET change-stream changes change-stream-values yes")
        self.addCleanup(self.call, "CONFIG SET change-stream", "")
        watch = self.http(200, "GET ?prefix=k&watch")
        self.http(204, "PUT /k1?type=json", "[]")
        self.call("BF.ADD k2 a")
        self.call("JSON.ARRAPPEND k1 $ 1")
        events = (json.loads(line[5:]) for line in watch if line.startswith(b"data:"))
        document, bloom = ("k1", "ReJSON-RL", None), ("k2", "MBbloom--", None)

        def shown(item):
            return item["key"], item["type"], item.get("value")
        self.assertEqual([shown(next(events)) for _ in range(3)], [document, bloom, document])
        listed = json.loads(self.http(200, "GET ?prefix=k&values").body)["keys"]
        self.assertEqual(sorted(map(shown, listed)), [document, bloom])


if __name__ == "__main__":
    unittest.main()
