"""JSON documents and Bloom filters in imports, exports, MIGRATE, `metaStore compare` and HTTP."""

import contextlib
import json
import re
import struct
import unittest

import redis

import servers
from module_source import DEFAULT_OPTIONS, Source, filter_of_a, module_value, rdb_file
from support.clients import Client, address
from support.programs import checked_tool
from support.resp import dictionary, encode
from support.waiting import until
from support.web import requested

# {"b":[1.5,-2.0],"a":null}, whose array has 32-bit floats.
CBOR = b"\xa2\x61b\xd8\x55\x48" + struct.pack("<2f", 1.5, -2) + b"\x61a\xf6"
VALUES = {"text": module_value("ReJSON-RL", 3, b'{"n": 1}'),
          "cbor": module_value("ReJSON-RL", 4, CBOR), "filter": filter_of_a()}
COMMANDS = ["JSON.NUMINCRBY text $.n 2", "BF.ADD filter b",
            "FT._CREATEIFNX people ON JSON SCHEMA $.name TEXT",
            "BF.RESERVE full 0.001 1 NONSCALING", "BF.ADD full x", "BF.ADD full y", "SET done 1"]
VALKEY_FILTER = module_value("bloomfltr", 1, 1, b"bits")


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
        return checked_tool(*args, code=code, input=stdin, timeout_s=120)


class ImportTest(Case):
    def load(self, data, *flags, code=0):
        return self.tool("import", "-", *flags, "--url", address(self.node), code=code, stdin=data)

    def follow(self, source):
        """Returns INFO replication when the import has failed or has all of the stream."""
        def has_ended():
            states = f"port={source.port},state=(failed|streaming,offset={len(source.stream)},)"
            return re.search(states, self.call("INFO replication").decode())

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
        output = self.load(rdb_file(VALUES, has_indexes=True) + encode(*COMMANDS))
        self.assertIn("5 keys (string 1, ReJSON-RL 2, MBbloom-- 2)", output)
        self.assertRegex(output, "ft_index0.*indexes are not imported")
        self.assertIn('of the index "people"', output)
        self.assert_imported()

    def test_a_live_import_applies_the_same(self):
        info = self.follow(Source(rdb_file(VALUES, True), *COMMANDS))
        self.assertIn("recopied_keys=0", info)
        self.assert_imported()

    def test_a_live_import_stops_at_what_it_can_neither_run_nor_copy(self):
        empty = rdb_file({})
        for source, error in (
                (Source(rdb_file({"v": VALKEY_FILTER})), "module type bloomfltr"),
                (Source(empty, "BF.LOAD v bits"), "a Bloom filter of Valkey"),
                (Source(empty, "BF.INSERT v SEED s ITEMS a"), "a Bloom filter of Valkey"),
                (Source(empty, "EVAL return 1 k"), "keys that it does not name"),
                (Source(empty, "FT._DROPINDEXIFX people DD"), "is not supported")):
            self.assertIn(error, self.follow(source))
            self.assertEqual(self.call("DBSIZE"), 0)

    def test_new_filters_are_copied_from_a_source_with_other_or_unknown_defaults(self):
        self.call("BF.INSERT f CAPACITY 1000 ITEMS a")
        dump = self.call("DUMP f")
        commands = ("BF.ADD filter b", "BF.ADD f a", "BF.INSERT g ITEMS a", "BF.RESERVE h 0.1 50")
        for options in ({**DEFAULT_OPTIONS, "bf-initial-size": "1000"}, None):
            info = self.follow(Source(rdb_file(VALUES), *commands, "SET done 1", options=options,
                                      dumps=dict.fromkeys("fgh", dump)))
            self.assertIn("recopied_keys=3", info)
            self.assertEqual([self.call("DUMP", key) for key in "fgh"], [dump] * 3)
            self.assertEqual(self.call("BF.EXISTS filter b"), 1)

    def test_json_commands_follow_the_rules_of_the_source(self):
        commands = ('JSON.SET cart $ {"tea":1}', "JSON.DEL cart $.tea",
                    'JSON.SET form $ ["x",true,2]', "JSON.CLEAR form $[*]",
                    'JSON.MERGE new $ {"a":1}', "SET done 1")
        kept, cleared = b'["x",true,0]', b'["",false,0]'
        for name, server, writer, expected in (
                ("redis-8.8", "module:name=ReJSON,ver=80800", "redis-ver 8.8.0", [None, kept]),
                ("redis-8.0", "redis_version:8.2.1", "redis-ver 8.2.1", [None, kept]),
                ("redis-stack", "module:name=ReJSON,ver=20809", "redis-ver 7.4.2", [b"{}", kept]),
                ("valkey", "valkey_version:9.1.0", "valkey-ver 9.1.0", [b"{}", cleared])):
            for run in (lambda: self.follow(Source(rdb_file({}), *commands, server=server)),
                        lambda: self.load(rdb_file({}, writer=writer.split()) + encode(*commands)),
                        lambda: self.load(encode(*commands), "--source-rules", name)):
                self.setUp()
                run()
                self.assertEqual(self.call("JSON.MGET cart form new ."), expected + [b'{"a":1}'])
        self.assertIn("does not name its server", self.load(encode(*commands), "--dry-run"))
        self.assertIn("must be redis-8.8", self.load(b"", "--source-rules", "other", code=2))

    def test_a_document_is_copied_where_the_rule_of_the_source_is_not_known(self):
        self.call("JSON.SET d $", '"copied"')
        dumps = {"d": self.call("DUMP d")}
        start = 'JSON.SET d $ {"l":[{"t":[1,2],"b":true}],"o":{}}'
        older = ("JSON.DEL d $.l[?(@.t[*]==1)]", "JSON.DEL d $.l[?(@.b>false)]",
                 "JSON.DEL d $.l[-5]", "JSON.MERGE d $.o null", 'JSON.MERGE d $.p {"a":null}',
                 "JSON.MSET d $.o 1 d $.l 2", "JSON.SET d $.*.new 1")
        valkey = ("JSON.ARRTRIM d $.l -1 -1", "JSON.SET d $..b 1")
        known = ("JSON.DEL d $.l[?(@.b==false)]", 'JSON.MERGE d $ {"o":null}')
        for server, commands, copies in (("redis_version:8.2.1", older, 1),
                                         ("valkey_version:9.1.0", valkey, 1),
                                         ("redis_version:7.4.0", valkey + known, 0)):
            for command in commands:
                info = self.follow(Source(rdb_file({}), start, command, "SET done 1",
                                          server=server, dumps=dumps))
                self.assertIn(f"recopied_keys={copies}", info, command)
                self.assertEqual(self.call("JSON.GET d") == b'"copied"', copies, command)
        self.assertIn("it is not known what this command does",
                      self.load(encode(start, older[0]), "--source-rules", "redis-stack",
                                "--dry-run", code=1))

    def test_index_commands_run_or_are_reported_and_keep_the_documents(self):
        commands = ("HSET h t x n 1", "FT._CREATEIFNX a SCHEMA t TAG", "FT.CREATE b SCHEMA t TAG",
                    "FT.CREATE c SCHEMA t TAG", "FT._DROPINDEXIFX b _FORCEKEEPDOCS",
                    "FT._DROPIFX c KEEPDOCS", "_FT._DROPINDEXIFX never _FORCEKEEPDOCS",
                    "FLUSHALL", "HSET h t x n 1", "_FT.CREATE a SCHEMA n NUMERIC",
                    "FT.CREATE d SCHEMA t TAG", "FT._DROPINDEXIFX d _FORCEKEEPDOCS",
                    "FT.INTERNAL_UPDATE a entry header", "FT.NEWER a",
                    "MULTI", "FT.CREATE a SCHEMA g GEOSHAPE", "SET done 1", "EXEC")
        info = self.follow(Source(rdb_file({}), *commands))
        self.assertRegex(info, "refusals=3\r\nimport_index_refusal0:.*'FT.CREATE a'.*GEOSHAPE")
        self.assertIn("'FT.NEWER a'", self.node.output.read_text())
        self.assertEqual(self.call("FT._LIST"), [b"a"])
        self.assertEqual(self.call("FT.SEARCH a", "@n:[1 1]", "NOCONTENT"), [1, b"h"])
        self.assertIn("2 keys", self.load(encode(*commands), "--dry-run"))

    def test_existing_indexes_are_created_as_ft_create_would(self):
        def described(kind, *attributes, more=()):
            return ["index_options", [], "index_definition",
                    ["key_type", kind, "prefixes", ["t", "u"], "default_score", "0.5",
                     "score_field", "__score"], "attributes",
                    [["identifier", path, "attribute", name, "type", *rest]
                     for path, name, *rest in attributes], *more]

        def outcome(name):
            if name.encode() not in self.call("FT._LIST"):
                return None
            reply = self.call("FT.INFO", name)
            info = dictionary(reply)
            return [info.get(part) for part in (b"index_definition", b"attributes",
                                                b"stopwords_list")]

        vector = ("algorithm", "HNSW", "data_type", "FLOAT32", "dim", 4, "distance_metric", "L2",
                  "M", 8, "ef_construction", 100)
        cases = {
            "json": (described("JSON", ("$.n", "n", "NUMERIC", "SORTABLE"),
                               ("$.t", "t", "TAG", "SEPARATOR", "", "CASESENSITIVE")),
                     "JSON", "SCHEMA $.n AS n NUMERIC SORTABLE $.t AS t TAG CASESENSITIVE"),
            "hash": (described("HASH", ("type", "type", "TAG", "SEPARATOR", "|"),
                               more=("stopwords_list", ["a"])),
                     "HASH", "STOPWORDS 1 a SCHEMA type TAG SEPARATOR |"),
            "rich": (described("HASH", ("t", "t", "TEXT", "WEIGHT", "2", "SORTABLE", "NOSTEM"),
                               ("g", "g", "GEO"), ("v", "v", "VECTOR", *vector)),
                     "HASH", "SCHEMA t TEXT WEIGHT 2 NOSTEM SORTABLE g GEO v VECTOR HNSW 10 TYPE "
                             "FLOAT32 DIM 4 DISTANCE_METRIC L2 M 8 EF_CONSTRUCTION 100"),
            "shape": (described("HASH", ("s", "s", "GEOSHAPE")), "HASH", "SCHEMA s GEOSHAPE")}
        for name, (_, kind, rest) in cases.items():
            with contextlib.suppress(redis.ResponseError):
                self.call(f"FT.CREATE {name} ON {kind} PREFIX 2 t u SCORE 0.5 {rest}")
        expected = list(map(outcome, cases))
        self.setUp()
        info = self.follow(Source(rdb_file(VALUES, True), "SET done 1",
                                  indexes={name: case[0] for name, case in cases.items()}))
        self.assertEqual(list(map(outcome, cases)), expected)
        self.assertIn("'FT.CREATE shape'", info)
        self.assertEqual(self.call("FT.SEARCH json", "@n:[1 1]", "NOCONTENT"), [1, b"text"])

    def test_migrate_warns_of_missing_indexes_and_other_filter_defaults(self):
        indexes = {name: ["index_definition", ["key_type", "HASH"], "attributes",
                          [["identifier", "f", "attribute", "f", "type", kind]]]
                   for name, kind in (("areas", "GEOSHAPE"), ("people", "TAG"),
                                      ("zones", "GEOSHAPE"))}
        with Source(rdb_file(VALUES), options={"bf-error-rate": "0.001"},
                    indexes=indexes) as source:
            output = self.tool("migrate", address(source), address(self.node), "--no-cutover",
                               "--no-compare")
        self.assertIn('bf-error-rate is "0.001"', output)
        self.assertIn('the search index "areas" was not created', output)
        self.assertIn('the search index "zones" was not created', output)
        self.assertRegex(output, "refused 2 of the index commands.*'FT.CREATE zones'.*GEOSHAPE")
        self.assertNotIn("people", output)
        self.assertEqual(self.call("FT._LIST"), [b"people"])
        self.assertEqual(self.call("DBSIZE"), 3)

    def test_unsupported_values_are_named_and_later_commands_do_not_revive_them(self):
        values = {"valkey": VALKEY_FILTER, "old": filter_of_a(options=1),
                  "future": module_value("ReJSON-RL", 5, b"?"), "text": VALUES["text"]}
        data = rdb_file(values) + encode("BF.ADD valkey a", "BF.INSERT seeded SEED s ITEMS a",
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

    def test_a_live_import_from_another_cluster_is_an_equal_copy(self):
        self.call("CONFIG SET standby-target redis-8.8 standby-modules yes")
        self.addCleanup(self.there, "REPLICAOF NO ONE FORCE")
        self.call("FT.CREATE i ON JSON PREFIX 1 small SCHEMA $.a AS a NUMERIC $.b.d AS d TAG")
        self.there("REPLICAOF", servers.HOST, self.node.port, "FLUSH")
        until(lambda: b"state=streaming" in self.there("INFO replication"))
        self.call("JSON.MERGE merged $", '{"x":null}')
        until(lambda: self.there("EXISTS merged"))
        self.compare()
        self.assertEqual(self.there("FT.SEARCH i", "@d:{x}", "NOCONTENT"), [1, b"small"])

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
        method, key = line.split(" ")
        response = self.enterContext(requested(self.node, "/-/keys" + key, method, body, **headers))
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
            self.call("ACL SETUSER u +@jsons")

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
