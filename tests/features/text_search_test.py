"""Text, vector and geographic search on real servers: the replies, and that what each node derives
for itself never changes an answer."""

import pathlib
import random
import re
import struct
import unittest

import redis

import servers
from backup_support import BackupCase, has_alarm, url
from support.clients import connect
from support.nodes import crash
from support.resp import Wire, dictionary
from support.waiting import by_role, leader_of, until

MANUAL = pathlib.Path(__file__).resolve().parents[2] / "docs/using/search.md"
SHOP = ("FT.CREATE shop PREFIX 1 s: SCHEMA name TEXT WEIGHT 2 note TEXT NOSTEM kind TAG "
        "price NUMERIC at GEO v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2").split()
NOTES = ("FT.CREATE notes PREFIX 1 n: SCHEMA body TEXT "
         "v VECTOR HNSW 8 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2 EF_CONSTRUCTION 20").split()
WORDS = [f"word{number}" for number in range(200)]


def vector(*elements):
    return struct.pack(f"<{len(elements)}f", *elements)


def near(*elements):
    return "PARAMS", 2, "p", vector(*elements), "DIALECT", 2


def decoded(reply):
    """Keeps the types apart that clients tell apart: only doubles become floats."""
    kind, value = reply
    if kind == "-":
        raise redis.ResponseError(value.decode())
    if value is None:
        return None
    if kind in "*~%":
        parts = list(map(decoded, value))
        return dictionary(parts) if kind == "%" else parts
    return int(value) if kind == ":" else float(value) if kind == "," else value.decode("latin-1")


def resp3(total, *results):
    return {"attributes": [], "format": "STRING", "total_results": total, "warning": [],
            "results": [{**result, "values": []} for result in results]}


class Searcher(Wire):
    def __call__(self, *words):
        return decoded(self.call(*words))

    def keys(self, index, query, *options):
        total, *keys = self("FT.SEARCH", index, query, "NOCONTENT", "LIMIT", 0, 10_000, *options)
        assert total == len(keys), (total, keys)
        return keys


class RepliesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        (cls.node,) = cls.enterClassContext(servers.Servers()).metastore(1)

    def setUp(self):
        self.two, self.three = (self.enterContext(Searcher(self.node)) for _ in range(2))
        self.three("HELLO", 3)
        self.two("FLUSHALL")
        self.two(*SHOP)
        for key, name, note, kind, price, at, v in (
                ("s:1", "Red running shoes", "light", "footwear", 30, "13.40,52.52", (0, 0)),
                ("s:2", "The red, red hat", "running late", "headwear", 10, "2.35,48.85", (1, 0)),
                ("s:3", "Blue shoes", r"a\-1", "footwear", 50, "13.06 52.39", (0, 2.5))):
            self.two("HSET", key, "name", name, "note", note, "kind", kind, "price", price,
                     "at", at, "v", vector(*v))

    def test_each_form_of_query_finds_its_documents(self):
        for query, expected in {
                "RED": "12", "runs": "1", "running": "12", "@note:running": "2",
                "@name|note:(red light)": "1", '"running shoes"': "1", '"shoes running"': "",
                "sho*": "13", "*oes": "13", "*unn*": "12", "s*": "", "%blu%": "3", "%%bl%%": "3",
                "red AND shoes": "1", "the": "", "shoes -red": "3", "hat | blue": "23",
                "shoes ~red": "13", r"@note:a\-1": "3", "@kind:{*twear}": "13",
                "@kind:{*adw*}": "2", "@at:[13.4 52.5 5 km]": "1", "@at:[13.4 52.5 30 mi]": "13",
                "@v:[VECTOR_RANGE 1 $p]": "12", "shoes @v:[VECTOR_RANGE 1 $p]": "1",
                "@kind:{footwear}=>[KNN 2 @v $p]": "13", "*=>[KNN 0 @v $p]": ""}.items():
            with self.subTest(query=query):
                self.assertCountEqual(self.two.keys("shop", query, *near(0, 0)),
                                      [f"s:{digit}" for digit in expected])
        self.assertEqual(self.two.keys("shop", "runs", "VERBATIM"), [])
        self.assertEqual(self.two.keys("shop", "@name:red light"), [])
        self.assertEqual(self.two.keys("shop", "@name:red light", "DIALECT", 2), ["s:1"])
        self.assertEqual(self.two.keys("shop", "*", "SORTBY", "name"), ["s:3", "s:1", "s:2"])

    def test_a_score_follows_each_key(self):
        query = ("FT.SEARCH", "shop", "red", "WITHSCORES", "RETURN", 1, "price")
        reply = self.two(*query)
        high, low = reply[2], reply[5]
        self.assertEqual(reply, [2, "s:2", high, ["price", "10"], "s:1", low, ["price", "30"]])
        # BM25 for 2 of 3 documents, with f = 4 and 2, len = 8 and 7, and a mean length of 20/3.
        self.assertAlmostEqual(float(high), 0.7688, places=3)
        self.assertAlmostEqual(float(low), 0.6373, places=3)
        reply = self.three(*query)
        self.assertEqual(reply, resp3(
            2, {"id": "s:2", "score": float(high), "extra_attributes": {"price": "10"}},
            {"id": "s:1", "score": float(low), "extra_attributes": {"price": "30"}}))
        self.assertEqual(list(reply["results"][0])[:2], ["id", "score"])

    def scores(self, index, query, *options):
        reply = self.two("FT.SEARCH", index, query, "NOCONTENT", "WITHSCORES", *options)
        return dict(zip(reply[1::2], map(float, reply[2::2])))

    def test_tfidf_divides_by_the_most_frequent_word_and_by_the_distance(self):
        self.two("FT.CREATE", "i", "PREFIX", 1, "t:", "SCHEMA", "body", "TEXT")
        texts = ("pear plum", "pear fig fig plum", "fig", "fig")

        def check():
            # Both words have the rarity floor(log2(1 + 4 / 2)) = 1.
            for query, expected in ("pear", {1, 1 / 2}), ("pear plum", {2, 2 / 2 / 3}):
                scores = self.scores("i", query, "SCORER", "TFIDF", "LIMIT", 0, 1000)
                self.assertEqual(set(scores.values()), expected)

        for number, text in enumerate(texts):
            self.two("HSET", f"t:{number}", "body", text)
        check()
        self.assertEqual(self.two("FT.AGGREGATE", "i", "pear", "SCORER", "TFIDF", "ADDSCORES"),
                         [2, ["__score", "1"], ["__score", "0.5"]])
        # So many documents get postings in memory.
        batch = connect(self.node).pipeline()
        for number, text in enumerate(texts * 10):
            batch.hset(f"t:{number}", "body", text)
        batch.execute()
        until(lambda: dictionary(self.two("FT.INFO", "i"))["memory_lag"] == 0)
        check()

    def test_scores_obey_fractional_weights_and_nofreqs(self):
        self.two(*"FT.CREATE weighted PREFIX 1 t: SCHEMA a TEXT WEIGHT 0.5 b TEXT".split())
        self.two(*"FT.CREATE once PREFIX 1 t: NOFREQS SCHEMA a TEXT b TEXT".split())
        self.two("HSET", "t:a", "a", "pear fig")
        self.two("HSET", "t:b", "b", "pear fig")
        self.two("HSET", "t:twice", "b", "pear pear")
        scores = self.scores("weighted", "pear")
        self.assertLess(scores["t:a"], scores["t:b"])
        self.assertLess(scores["t:b"], scores["t:twice"])
        self.assertEqual(list(self.scores("once", "pear").values()), [scores["t:b"]] * 3)
        self.assertEqual(dictionary(self.two("FT.INFO", "once"))["index_options"], ["NOFREQS"])

    def test_a_distance_is_a_string_in_both_protocols(self):
        query = ("FT.SEARCH", "shop", "*=>[KNN 2 @v $p AS d]", "RETURN", 1, "d", *near(0, 2))
        self.assertEqual(self.two(*query), [2, "s:3", ["d", "0.25"], "s:1", ["d", "4"]])
        self.assertEqual(self.three(*query), resp3(
            2, {"id": "s:3", "extra_attributes": {"d": "0.25"}},
            {"id": "s:1", "extra_attributes": {"d": "4"}}))
        whole = self.two("FT.SEARCH", "shop", "*=>[KNN 1 @v $p]", *near(1, 0))
        self.assertEqual(whole[2][:2], ["__v_score", "0"])
        self.assertEqual(dictionary(whole[2])["name"], "The red, red hat")
        self.assertEqual(self.two.keys("shop", "*=>[KNN 2 @v $p]", "SORTBY", "price", "DESC",
                                       *near(1, 0)), ["s:1", "s:2"])

    def test_info_describes_each_type_of_field(self):
        graph = {"algorithm": "HNSW", "data_type": "FLOAT32", "dim": 2, "distance_metric": "L2",
                 "M": 16, "ef_construction": 200}
        info = dictionary(self.two("FT.INFO", "shop"))
        name, note, _, _, at, v = (attribute[4:] for attribute in info["attributes"])
        self.assertEqual(name, ["type", "TEXT", "WEIGHT", "2"])
        self.assertEqual(note, ["type", "TEXT", "WEIGHT", "1", "NOSTEM"])
        self.assertEqual(at, ["type", "GEO"])
        self.assertEqual(list(dictionary(v).items()), [("type", "VECTOR"), *graph.items()])
        self.assertEqual(info["num_docs"], 3)
        self.assertNotIn("stopwords_list", info)
        _, note, _, _, _, v = self.three("FT.INFO", "shop")["attributes"]
        self.assertEqual(note, {"identifier": "note", "attribute": "note", "type": "TEXT",
                                "WEIGHT": 1.0, "flags": ["NOSTEM"]})
        self.assertIsInstance(note["WEIGHT"], float)
        self.assertEqual(v, {"identifier": "v", "attribute": "v", "type": "VECTOR", **graph,
                             "flags": []})

    def test_aggregate_groups_computes_and_keeps_no_cursor(self):
        query = ("FT.AGGREGATE shop * GROUPBY 1 @kind REDUCE COUNT 0 AS n REDUCE AVG 1 @price "
                 "APPLY @n/4 AS part SORTBY 2 @n DESC").split()
        rows = [["kind", "footwear", "n", "2", "__generated_aliasavgprice", "40", "part", "0.5"],
                ["kind", "headwear", "n", "1", "__generated_aliasavgprice", "10", "part", "0.25"]]
        self.assertEqual(self.two(*query), [2, *rows])
        self.assertEqual(self.two(*query, "WITHCURSOR", "COUNT", 1), [[2, *rows], 0])
        self.assertEqual(self.three(*query),
                         resp3(2, *({"extra_attributes": dictionary(row)} for row in rows)))
        self.assertEqual(
            self.two("FT.AGGREGATE", "shop", "@v:[VECTOR_RANGE 2 $p]=>{$YIELD_DISTANCE_AS: d}",
                     "LOAD", 1, "__key", "FILTER", "@d > 0", *near(0, 0)),
            [1, ["d", "1", "__key", "s:2"]])

    def test_alter_indexes_the_new_field_of_existing_keys(self):
        self.two("HSET", "s:3", "maker", "Acme Corporation")
        self.assertEqual(self.two.keys("shop", "acme"), [])
        self.assertEqual(self.two("FT.ALTER", "shop", "SCHEMA", "ADD", "maker", "TEXT"), "OK")
        self.assertEqual(self.two.keys("shop", "@maker:acme @name:shoes"), ["s:3"])

    def test_an_alias_stands_for_its_index_until_either_is_removed(self):
        self.two("FT.CREATE", "empty", "PREFIX", 1, "e:", "SCHEMA", "name", "TEXT")
        self.two("FT.ALIASADD", "live", "empty")
        self.assertRaisesRegex(redis.ResponseError, "Alias already exists",
                               self.two, "FT.ALIASADD", "live", "shop")
        self.two("FT.ALIASUPDATE", "live", "shop")
        self.assertEqual(self.two.keys("live", "hat"), ["s:2"])
        self.assertEqual(self.three("FT.INFO", "live")["index_name"], "shop")
        self.two("FT.ALIASADD", "spare", "empty")
        self.two("FT.ALIASDEL", "live")
        self.two("FT.DROPINDEX", "empty")
        for alias in ("live", "spare"):
            self.assertRaisesRegex(redis.ResponseError, "no such index", self.two.keys, alias, "*")

    def test_an_error_names_what_is_refused(self):
        create, search = "FT.CREATE x SCHEMA f".split(), ["FT.SEARCH", "shop"]
        for command, message in (
                ([*create, "GEOSHAPE"], "GEOSHAPE"),
                ([*create, "TEXT", "PHONETIC", "dm:en"], "PHONETIC"),
                ([*create, "VECTOR", "SVS-VAMANA", 0], "SVS-VAMANA"),
                ("FT.CREATE x LANGUAGE klingon SCHEMA f TEXT".split(), "klingon"),
                (["FT.EXPLAIN", "shop"], "FT.EXPLAIN"), (["FT.PROFILE", "shop"], "FT.PROFILE"),
                (["FT.SUGADD", "s", "a", 1], "FT.SUGADD"), (["FT.SYNDUMP", "shop"], "FT.SYNDUMP"),
                ([*search, "red", "HIGHLIGHT"], "HIGHLIGHT"),
                ([*search, "red shoes", "SLOP", 1], "SLOP"),
                ([*search, "@name:(red"], "^Syntax error"),
                ([*search, "@kind:{" + "x" * 4097 + "*}"], "limited to 4096 bytes"),
                ([*search, "*=>[KNN 1 @v $p]", *near(0, 0)[:-1], 1], "^Syntax error"),
                ([*search, "*=>[KNN 1 @v $p AS price]", *near(0, 0)],
                 "^Property `price` already exists in schema$"),
                ([*search, "*=>[KNN 1 @v $p]", *near(0)],
                 r"^Error parsing vector similarity query: query vector blob size \(4\) does not "
                 r"match index's expected size \(8\)\.$"),
                ("FT.AGGREGATE shop * APPLY matched_terms() AS k".split(), "matched_terms"),
                ("FT.AGGREGATE shop * GROUPBY 0 REDUCE HLL 1 @price".split(), "HLL"),
                ([*search, "red", "SCORER", "BM25"], "scorer 'BM25'"),
                ([*create, "TEXT", "CASESENSITIVE"], "CASESENSITIVE"),
                ("FT.CREATE x PREFIX 1 a PREFIX 1 b SCHEMA f TAG".split(), "PREFIX .* once"),
                ([*search, "*", "SORTBY", "name", "SORTBY", "price"], "SORTBY .* once"),
                ([*search, "*", "RETURN", 1, "name", "RETURN", 1, "price"], "RETURN .* once"),
                ([*search, "*", "PARAMS", 4, "p", 1, "p", 2], "two values for 'p'"),
                ("FT.AGGREGATE shop * GROUPBY 0 REDUCE QUANTILE 2 @price 2".split(), "0 to 1"),
                ("FT.AGGREGATE shop * GROUPBY 0 REDUCE FIRST_VALUE 2 @price BY".split(), "BY")):
            with self.subTest(command=command):
                self.assertRaisesRegex(redis.ResponseError, message, self.two, *command)

    def test_words_and_vectors_are_refused_where_apply_would_search(self):
        script = "return redis.call('FT.SEARCH', 'shop', unpack(ARGV))"
        for query in (("hat", "NOCONTENT"), ("*=>[KNN 1 @v $p]", "NOCONTENT", *near(1, 0))):
            with self.subTest(query=query[0]):
                self.assertEqual(self.two("EVAL_RO", script, 0, *query), [1, "s:2"])
                with self.assertRaisesRegex(redis.ResponseError, "script that may write"):
                    self.two("EVAL", "redis.call('SET', 'k', 1) " + script, 0, *query)
                batch = connect(self.node).pipeline()
                self.assertEqual(batch.execute_command("FT.SEARCH", "shop", *query).execute(),
                                 [[1, b"s:2"]])
                with self.assertRaisesRegex(redis.ResponseError, "transaction or script"):
                    batch.set("k", 1).execute_command("FT.SEARCH", "shop", *query).execute()
        self.assertEqual(self.two("EVAL", script, 0, "@at:[2.35 48.85 1 km]", "NOCONTENT"),
                         [1, "s:2"])

    def test_the_commands_of_the_manual_give_the_replies_that_it_shows(self):
        self.two("FLUSHALL")
        steps = re.findall(r"^> (.*)\n((?:[^>`].*\n)*)", MANUAL.read_text(), re.M)
        self.assertGreater(len(steps), 5)
        for line, shown in steps:
            self.two.socket.sendall(line.encode() + b"\r\n")
            reply = decoded(self.two.read())
            if shown:
                self.assertEqual(str(reply).replace("'", '"'), shown.strip(), line)


class NodesTest(BackupCase):
    def setUp(self):
        super().setUp()
        self.notes = {}
        self.random = random.Random(1)

    def write(self, node, numbers, words=8):
        batch = connect(node).pipeline(transaction=False)
        for number in numbers:
            body = self.random.choices(WORDS, k=words)
            point = [self.random.randrange(100) for _ in range(4)]
            self.notes[f"n:{number}"] = body, point
            batch.hset(f"n:{number}", mapping={"body": " ".join(body), "v": vector(*point)})
        batch.execute()

    def start(self, notes, *options, words=8):
        (node,) = self.servers.metastore(1, extra=options)
        self.enterContext(Searcher(node))(*NOTES)
        self.write(node, range(notes), words)
        return node

    def check(self, node, index="notes"):
        """The indexes of these tests are too small to search the graph, so KNN is exact."""
        client = self.enterContext(Searcher(node))
        for word in WORDS[:3]:
            with_word = [key for key, (body, _) in self.notes.items() if word in body]
            self.assertCountEqual(client.keys(index, word), with_word)
            point = [self.random.randrange(100) for _ in range(4)]
            for query, keys in (("*", self.notes), (word, with_word)):
                nearest = sorted(keys, key=lambda key: (
                    sum((a - b) ** 2 for a, b in zip(point, self.notes[key][1])), key))
                self.assertEqual(client.keys(index, f"{query}=>[KNN 5 @v $p]", *near(*point)),
                                 nearest[:5])

    def added_once_in_memory(self, node):
        """Waits until all notes are in memory, and returns how many the node read for that."""
        client = self.enterContext(Searcher(node))
        until(lambda: (info := dictionary(client("FT.INFO", "notes")))["memory_lag"] == 0
              and info["graph_lag"] == 0)
        return until(lambda: (info := connect(node).info("stats"))["search_memory_bytes"]
                     and not info["search_lag"] and info)["search_added"]

    def test_every_node_sees_each_acknowledged_write_through_a_leader_kill(self):
        nodes = self.servers.metastore(3)
        self.enterContext(Searcher(nodes[0]))(*NOTES)
        self.write(nodes[0], range(200))

        def write_and_read():
            clients = [self.enterContext(Searcher(node)) for node in nodes]
            for turn in range(12):
                self.write(nodes[turn % len(nodes)], [turn % 3])
                body, point = self.notes[key := f"n:{turn % 3}"]
                phrase, exactly = f'"{" ".join(body)}"', "@v:[VECTOR_RANGE 0 $p]"
                for client in clients:
                    self.assertEqual(client.keys("notes", phrase), [key])
                    self.assertEqual(client.keys("notes", "*=>[KNN 1 @v $p]", *near(*point)), [key])
                clients[0]("DEL", key)
                del self.notes[key]
                for client in clients:
                    self.assertEqual(client.keys("notes", f"{phrase}|{exactly}", *near(*point)), [])

        write_and_read()
        leader = leader_of(nodes)
        self.write(leader, range(100, 300))
        self.servers.kill(leader)
        nodes.remove(leader)
        leader_of(nodes)
        for node in nodes:
            self.check(node)
        write_and_read()
        self.check(self.servers.restart(leader))

    def test_each_query_in_a_deep_pipeline_on_a_follower_sees_the_write_before_it(self):
        nodes = self.servers.metastore(3, extra=["--io-threads", "8"])
        leader, follower, *_ = by_role(nodes)
        self.enterContext(Searcher(follower))(*NOTES)
        batch = connect(follower).pipeline(transaction=False)
        for number in range(300):
            batch.hset(f"n:{number % 40}", mapping={"body": f"w{number}",
                                                    "v": vector(number, 0, 0, 0)})
            batch.execute_command("FT.SEARCH", "notes", f"w{number}|w{number + 1}", "NOCONTENT")
            batch.execute_command("FT.SEARCH", "notes", "*=>[KNN 1 @v $p]", "NOCONTENT",
                                  *near(1000, 0, 0, 0))
        replies = batch.execute()
        expected = [[1, b"n:%d" % (number % 40)] for number in range(300)]
        self.assertEqual(replies[1::3], expected)
        self.assertEqual(replies[2::3], expected)

    def test_a_restart_reads_only_what_is_newer_than_the_checkpoint(self):
        node = self.start(2100)  # enough for a graph to be built and saved
        until(lambda: self.added_once_in_memory(node) == 2100)
        until(lambda: any(path.name.isdigit() for path in node.data.glob("search/*")))
        self.write(node, range(2090, 2110))
        node = crash(self.servers, node)
        self.check(node)
        self.assertLess(self.added_once_in_memory(node), 1100)
        self.servers.stop([node])
        node = self.servers.restart(node)
        self.assertEqual(self.added_once_in_memory(node), 0)
        self.check(node)

    def test_a_damaged_or_missing_checkpoint_is_built_again(self):
        node = self.start(300)
        until(lambda: self.added_once_in_memory(node) == 300)
        for damage in (lambda old: old[:len(old) // 2],
                       lambda old: old[:-100] + bytes([old[-100] ^ 1]) + old[-99:], None):
            self.servers.stop([node])
            (checkpoint,) = node.data.glob("search/*")
            if damage:
                checkpoint.write_bytes(damage(checkpoint.read_bytes()))
            else:
                checkpoint.unlink()
            node = self.servers.restart(node)
            self.check(node)
            self.assertEqual(self.added_once_in_memory(node), 300)
            self.check(node)

    def test_too_little_memory_raises_an_alarm_and_changes_no_answer(self):
        limit = 1_000_000
        node = self.start(2000, "--search-memory", str(limit), words=30)
        until(lambda: has_alarm(node, "search_memory_full"))
        self.check(node)
        self.write(node, range(0, 2000, 3), words=30)
        self.check(node)
        info = connect(node).info("stats")
        self.assertLessEqual(info["search_memory_bytes"], limit)
        self.assertGreater(info["search_lag"], 0)
        connect(node).config_set("search-memory", "100mb")
        self.added_once_in_memory(node)
        until(lambda: not has_alarm(node, "search_memory_full"))
        needed = connect(node).info("stats")["search_memory_bytes"]
        connect(node).config_set("search-memory", needed * 11 // 10)
        until(lambda: has_alarm(node, "search_memory_low"))
        self.check(node)

    def test_the_default_dialect_reaches_every_node(self):
        nodes = self.servers.metastore(3)
        self.enterContext(Searcher(nodes[0]))(*NOTES)
        self.assertEqual(self.enterContext(Searcher(nodes[2])).keys("notes", "@none:{x}"), [])
        connect(nodes[1]).config_set("search-default-dialect", 2)
        for node in nodes:
            with self.assertRaisesRegex(redis.ResponseError, "Unknown field"):
                self.enterContext(Searcher(node)).keys("notes", "@none:{x}")

    def test_queries_search_the_graph_while_its_rows_are_reused(self):
        node = self.start(6000, "--search-memory", "8mb", words=2)
        self.added_once_in_memory(node)
        client, misses = self.enterContext(Searcher(node)), 0
        for first in range(0, 6000, 100):
            self.write(node, range(first, first + 100), words=2)
            for key in self.random.sample(sorted(self.notes), 10):
                reply = client("FT.SEARCH", "notes", "*=>[KNN 1 @v $p AS d]", "RETURN", 1, "d",
                               *near(*self.notes[key][1]))
                misses += reply[2] != ["d", "0"]
        self.assertLessEqual(misses, 6, "of 600 approximate queries")
        self.assertEqual(self.added_once_in_memory(node), 12_000)

    def test_a_long_query_does_not_hold_up_its_io_thread(self):
        node = self.start(1000, "--io-threads", "1", "--search-memory", "0", words=300)
        client = self.enterContext(Searcher(node))
        query = "|".join(f'"{a} {b} absent"' for a, b in zip(WORDS, WORDS[1:]))

        def turns():
            return int(re.search(r"total_loop_turns:(\d+)", client("INFO", "everything"))[1])

        # Each iteration of the event loop serves the other clients. A short command takes two.
        for name in ("FT.SEARCH", "FT.AGGREGATE"):
            with self.subTest(command=name):
                before = turns()
                self.assertEqual(client(name, "notes", query), [0])
                self.assertGreater(turns() - before, 7)

    def test_a_restored_backup_has_the_indexes_and_aliases(self):
        node = self.start(300)
        self.enterContext(Searcher(node))("FT.ALIASADD", "live", "notes")
        self.tool("backup", "--url", url(node), "--output", self.directory / "backup")
        self.restore("--from", self.directory / "backup")
        restored = self.servers.all[-1]
        self.check(restored, "live")
        self.write(restored, range(290, 310))
        self.added_once_in_memory(restored)
        self.check(restored, "live")

    def test_a_query_straight_after_create_succeeds_beside_many_other_keys(self):
        (node,) = self.servers.metastore(1)
        client = self.enterContext(Searcher(node))
        for first in range(0, 300_000, 20_000):
            client("MSET", *(word for n in range(first, first + 20_000) for word in (n, 1)))
        self.write(node, range(20))
        with connect(node).pipeline(transaction=False) as batch:
            batch.execute_command("FT.CREATE", "tags", "PREFIX", 1, "n:", "SCHEMA", "t", "TAG")
            batch.execute_command("FT.SEARCH", "tags", "*", "LIMIT", 0, 0)
            batch.execute_command(*NOTES)
            batch.execute_command("FT.SEARCH", "notes", "word*", "LIMIT", 0, 0)
            self.assertEqual(batch.execute()[1::2], [[20], [20]])


if __name__ == "__main__":
    unittest.main()
