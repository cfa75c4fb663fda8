"""The steps of FT.AGGREGATE and FT.HYBRID as programs for Redis write them."""

import time
import unittest
from unittest import mock

import redis

import servers
from support.clients import connect

AGGREGATE = "FT.AGGREGATE i *"
HYBRID = "FT.HYBRID i SEARCH lamp VSIM @v A"
BRANDS = ("acme", "Élan", "élan", "Zenith")


class StepsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        # No result may depend on the node's time zone.
        cls.enterClassContext(mock.patch.dict("os.environ", TZ="EST5"))
        (node,) = cls.enterClassContext(servers.Servers()).metastore(1)
        cls.client = connect(node, decode_responses=True)
        cls.call("FT.CREATE i PREFIX 1 h: SCHEMA name TEXT n NUMERIC text TEXT SORTABLE "
                 "tag TAG SORTABLE raw TEXT SORTABLE UNF exact TAG CASESENSITIVE SORTABLE "
                 "plain TAG v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2")
        cls.call("FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $.text AS text TEXT SORTABLE")
        for n in range(18):
            brand = BRANDS[n % 4]
            cls.client.hset(f"h:{n:02}", mapping={
                "name": "lamp", "n": n, "v": chr(ord("A") + n),
                **dict.fromkeys(("text", "tag", "raw", "exact", "plain"), brand)})
            cls.call(f'JSON.SET j:{n} $ {{"text":"{brand}"}}')

    @classmethod
    def call(cls, line, *words):
        return cls.client.execute_command(*line.split(), *words)

    def column(self, name, line, *words):
        reply = self.call(line, *words)
        rows = reply[3] if line.startswith("FT.HYBRID") else reply[1:]
        return [row[row.index(name) + 1] for row in rows]

    def numbers(self, line):
        return list(map(int, self.column("n", line)))

    def test_limit_before_sortby_pages_the_sorted_rows(self):
        for query in AGGREGATE, HYBRID:
            for steps, expected in (
                    ("LIMIT 0 3 SORTBY 2 @n DESC", [17, 16, 15]),
                    ("LIMIT 2 15 SORTBY 2 @n DESC LOAD 1 @n", range(15, 0, -1)),
                    ("LIMIT 1 9 SORTBY 2 @n DESC MAX 3", [16, 15]),
                    ("LIMIT 0 2 LOAD 1 @n APPLY -@n AS m SORTBY 1 @m", [17, 16]),
                    ("LIMIT 0 4 FILTER @n%2 SORTBY 2 @n DESC", [17, 15]),
                    ("GROUPBY 1 @n LIMIT 1 2 SORTBY 2 @n DESC", [16, 15]),
                    # These belong to an earlier SORTBY, or to the rows before GROUPBY.
                    ("SORTBY 1 @n LIMIT 0 3 SORTBY 2 @n DESC", [2, 1, 0]),
                    ("LIMIT 0 3 GROUPBY 1 @n SORTBY 2 @n DESC", [2, 1, 0])):
                with self.subTest(query=query, steps=steps):
                    self.assertEqual(self.numbers(f"{query} {steps}"), list(expected))

    def test_steps_ignore_the_case_of_a_sortable_field(self):
        for field in "text", "tag":
            with self.subTest(field=field):
                self.assertEqual(self.column(field, f"{AGGREGATE} GROUPBY 1 @{field}"),
                                 ["acme", "zenith", "élan"])
                self.assertEqual(self.column(
                    "c", f"{AGGREGATE} GROUPBY 0 REDUCE COUNT_DISTINCT 1 @{field} AS c"), ["3"])
                self.assertEqual(self.column(field, f"FT.AGGREGATE i @n<4 FILTER @{field}=='élan'"),
                                 ["Élan", "élan"])

    def test_other_fields_and_loaded_values_keep_their_case(self):
        for field, line in (
                *((field, AGGREGATE) for field in ("raw", "exact", "plain")),
                ("text", "FT.AGGREGATE j *"),
                *(("text", f"{AGGREGATE} {before} {load}") for load in ("LOAD 1 @text", "LOAD *")
                  for before in ("", "FILTER exists(@text)"))):
            with self.subTest(field=field, line=line):
                self.assertCountEqual(self.column(field, f"{line} GROUPBY 1 @{field}"), BRANDS)

    def test_a_filter_of_hybrid_may_have_a_count(self):
        query = "FT.HYBRID i SEARCH none VSIM @v A KNN 2 K 2 FILTER"
        for words in ("@n>4", "1 @n>4", "3 @n>4 POLICY ADHOC", "@n>4 POLICY ADHOC",
                      "5 @n>4 POLICY BATCHES BATCH_SIZE 9 YIELD_SCORE_AS s COMBINE RRF 0"):
            with self.subTest(words=words):
                self.assertEqual(self.numbers(f"{query} {words} LOAD 1 @n"), [5, 6])
        self.assertEqual(self.numbers(f"{query} 1 @n>4 LOAD 1 @n FILTER 1 @n>5"), [6])
        self.assertEqual(self.numbers(f"{query} 2024 LOAD 1 @n"), [])
        for words, error in ("0", "needs a query"), ("2 @n>4 x", "Unknown argument 'x'"):
            self.assertRaisesRegex(redis.ResponseError, error, self.call, f"{query} {words}")

    def value(self, expression):
        return self.column("x", "FT.AGGREGATE i @n==0 APPLY", expression, "AS", "x")[0]

    def test_timefmt_has_the_conversions_of_strftime(self):
        self.assertEqual(self.value("timefmt(1609459200, '%G-W%V %W %U %s %Z %%s')"),
                         "2020-W53 00 00 1609459200 GMT %s")
        conversions = [*"aAbBcCdDeFgGhHIjklmMpPrRSTuUVwWxXyYz", "-d", "_m", "0e", "^b", "Ey", "OH"]
        for seconds in -1, 1709210096, 1735516800:
            for form in "%c", " ".join("%" + each for each in conversions):
                self.assertEqual(self.value(f"timefmt({seconds}, '{form}')"),
                                 time.strftime(form, time.gmtime(seconds)))
        self.assertEqual(self.value("parsetime('86400', '%s') + parsetime('00:00:07', '%X')"),
                         "86407")
        for call in ("timefmt(0, '%Q')", "timefmt(0, '%')", "timefmt(0, '%-')",
                     "timefmt(0, '%99d')", "timefmt(0, '%-s')", "parsetime('1', '%V')"):
            self.assertRaisesRegex(redis.ResponseError, "time conversion", self.value, call)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
