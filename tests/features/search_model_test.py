"""FT.SEARCH and FT.AGGREGATE against a model, on seeded random hashes and JSON documents.

QUERIES is the number of queries, and SEED selects them. Replies must agree byte for byte, except
for the last digits of a standard deviation."""

import itertools
import json
import math
import operator
import os
import random
import re
import statistics
import unittest
from fractions import Fraction
from typing import NamedTuple

import redis

import servers
from support.clients import connect

QUERIES = int(os.environ.get("QUERIES", 2000))
SEED = int(os.environ.get("SEED", 1))
QUERIES_PER_INDEX = 100
DOCUMENTS = 14

NUMBER, BOOLEAN, STRING = range(3)  # in the order in which they sort
NUMBERS = [0, 1, -3, 2.0, 2.5, 10, 0.1, 0.30000000000000004, 1234567890123.45, 1700000000.123456,
           2**53, 2**53 + 1, -2**53, -2**53 - 1]
SPELLINGS = ["1.10", "1.1", "20.00", "1e3", "007", "+1", "0.0", "0.123456789012345678",
             "9007199254740993.25"]
WORDS = ["", "a", "B", "b", "null", "true", "false", "0", "1", "1.10", "report.txt"]
TEXTS = ["", "Pear", "apple", *("long " * 60 + end for end in ("", "a", "B", "c"))]
SCHEMA = {"id": "NUMERIC", "n": "NUMERIC", "t": "TAG", "b": "TAG", "s": "TEXT"}
FIELDS = [*SCHEMA, "x"]  # x is not indexed
COMPARISONS = {"==": operator.eq, "!=": operator.ne, "<": operator.lt, "<=": operator.le,
               ">": operator.gt, ">=": operator.ge}
ARITHMETIC = {"+": operator.add, "-": operator.sub, "*": operator.mul}


class Refused(Exception):
    """The model expects an error."""


class Value(NamedTuple):
    kind: int
    text: str
    in_group: str  # what GROUPBY and TOLIST show

    def number(self):
        """An integer stays exact. None if it is no number."""
        if self.kind == BOOLEAN:
            return int(self.text == "true")
        if re.fullmatch(r"[-+]?\d+", self.text):
            return int(self.text)
        try:
            return float(self.text)
        except ValueError:
            return None

    def order(self):
        return self.kind, self.text if self.kind == STRING else self.number()


class Cell(NamedTuple):
    values: tuple[Value, ...] = ()
    shown: object = ...  # None is a null in the reply, and ... is left out


class Near(NamedTuple):
    number: float
    error: float

    def __eq__(self, text):
        return isinstance(text, str) and abs(float(text) - self.number) <= self.error


def plain(kind, text):
    return Cell((Value(kind, text, text),), text)


def computed(number):
    number = float(number)
    return plain(NUMBER, str(int(number)) if number % 1 == 0 and abs(number) < 1e30
                 else repr(number))


def dumps(value):
    return json.dumps(value, separators=(",", ":"))


def random_document(rng, is_json, number):
    def numeric():
        return rng.choice([*NUMBERS, rng.uniform(1, 1000), *([] if is_json else SPELLINGS)])

    def word():
        return rng.choice(WORDS + [True, False] * 2 * is_json)

    def some(make):
        if rng.random() < 0.85:
            return None if rng.random() < 0.1 else make()
        return [rng.choice([make(), make(), None]) for _ in range(rng.randrange(4))]

    if is_json:
        document = {"n": some(numeric), "t": some(word), "b": rng.choice([True, False, None]),
                    "x": some(rng.choice([numeric, word, dict]))}
    else:
        document = {"n": str(numeric()), "t": ",".join(word() for _ in range(rng.randint(1, 2))),
                    "b": rng.choice(["true", "false", ""]), "x": str(rng.choice([numeric, word])())}
    document["s"] = rng.choice(TEXTS)
    kept = {name: value for name, value in document.items() if rng.random() < 0.85}
    return {"id": number if is_json else str(number), **kept}


class Model:
    """One index with its documents, and random queries with the replies that they must get."""

    def __init__(self, rng, is_json):
        self.rng, self.is_json, self.dialect = rng, is_json, 2
        self.documents = {f"d:{n:02}": random_document(rng, is_json, n) for n in range(DOCUMENTS)}

    def commands(self):
        schema = (f"{self.path(name)} AS {name} {kind}" for name, kind in SCHEMA.items())
        create = (f"FT.CREATE i ON {'JSON' if self.is_json else 'HASH'} SCHEMA {' '.join(schema)}"
                  + self.rng.choice(["", " SORTABLE"])).split()
        writes = [("JSON.SET", key, "$", dumps(document)) if self.is_json
                  else ("HSET", key, *itertools.chain(*document.items()))
                  for key, document in self.documents.items()]
        writes.insert(self.rng.randrange(DOCUMENTS), tuple(create))
        return writes

    def path(self, name):
        return "$." + name if self.is_json else name

    def cell(self, document, name):
        if name not in document:
            return Cell()
        stored = document[name]
        if not self.is_json:
            return plain(NUMBER if SCHEMA.get(name) == "NUMERIC" else STRING, stored)

        def show(value):
            if self.dialect == 3:
                return dumps([value])
            return value if value is None or isinstance(value, str) else dumps(value)

        parts = stored if isinstance(stored, list) and name in SCHEMA else [stored]
        kinds = {bool: BOOLEAN, int: NUMBER, float: NUMBER}
        return Cell(tuple(Value(kinds.get(type(part), STRING),
                                part if isinstance(part, str) else dumps(part), show(part))
                          for part in parts if part is not None), show(stored))

    def tags(self, document, name):
        texts = [value.text.lower() for value in self.cell(document, name).values]
        return [tag for text in texts for tag in text.split(",") if tag]

    def sort_term(self, document, name):
        values = self.cell(document, name).values
        if SCHEMA[name] == "TAG":
            values = [value for value in values if value.text.strip(",")]
        if not values:
            return None
        return float(values[0].text) if SCHEMA[name] == "NUMERIC" else values[0].text.lower()

    def condition(self, depth=2):
        rng = self.rng
        form = rng.choice(["tag", "range", "missing", *["-", " ", "|"] * (depth > 0)])
        if form == "tag":
            name, tag = rng.choice("tb"), rng.choice(WORDS[1:])
            return f'@{name}:{{"{tag}"}}', lambda d: tag.lower() in self.tags(d, name)
        if form == "range":
            low, high = sorted(map(float, rng.choices(NUMBERS + SPELLINGS, k=2)))
            return f"@n:[{low} {high}]", lambda d: any(
                low <= float(value.text) <= high for value in self.cell(d, "n").values)
        if form == "missing":
            return "ismissing(@n)", lambda d: not self.cell(d, "n").values
        (left, first), (right, second) = self.condition(depth - 1), self.condition(depth - 1)
        if form == "-":
            return f"(-{left})", lambda d: not first(d)
        join = all if form == " " else any
        return f"({left}{form}{right})", lambda d: join((first(d), second(d)))

    def query(self):
        """The command, and its reply or Refused."""
        self.dialect = self.rng.choice([2, 2, 3])
        text, holds = self.condition() if self.rng.random() < 0.6 else ("*", bool)
        matches = {key: document for key, document in self.documents.items() if holds(document)}
        is_search = self.rng.random() < 0.3
        words = ["FT.SEARCH" if is_search else "FT.AGGREGATE", "i", text, "DIALECT", self.dialect]
        try:
            return words, (self.search if is_search else self.aggregate)(matches, words)
        except Refused:
            return words, Refused

    def search(self, matches, words):
        rng = self.rng
        by, descending = rng.choice(list(SCHEMA)), rng.random() < 0.5
        offset, count = rng.randrange(4), rng.randrange(DOCUMENTS)
        names = rng.sample(FIELDS, rng.randrange(4))
        words += ["SORTBY", by, "DESC" if descending else "ASC", "LIMIT", offset, count]
        if names:
            words += ["RETURN", 3 * len(names), *self.named(names)]
        reply = [len(matches)]
        keys = list(matches)[::-1 if descending else 1]
        terms = {key: self.sort_term(matches[key], by) for key in keys}
        keys = (ordered([key for key in keys if terms[key] is not None], terms.get, descending)
                + [key for key in matches if terms[key] is None])
        for key in keys[offset:offset + count]:
            document = matches[key]
            row = shown({name: self.cell(document, name) for name in names or [by]})
            if not names and self.is_json:
                row["$"] = dumps([document] if self.dialect == 3 else document)
            reply += [key, row if names or self.is_json else document]
        return reply

    def named(self, names):
        return [word for name in names for word in (self.path(name), "AS", name)]

    def aggregate(self, matches, words):
        rng = self.rng
        names = rng.sample(FIELDS[1:], rng.randint(1, 3))
        words += ["LOAD", 3 + 3 * len(names), *self.named(["id", *names]),
                  "SORTBY", 1, "@id", "MAX", DOCUMENTS]
        rows = [{name: self.cell(document, name) for name in ["id", *names]}
                for document in matches.values()]
        for step in rng.choices(["FILTER", "APPLY", "SORTBY"], k=rng.randrange(3)):
            if step == "SORTBY":
                rows = self.sort(rows, names, words, is_loaded=True)
                continue
            text, evaluate = self.expression(names, rng.randrange(3))
            if step == "FILTER":
                words += [step, text]
                rows = [row for row in rows if is_true(evaluate(row))]
            else:
                names.append(f"e{len(names)}")
                words += [step, text, "AS", names[-1]]
                rows = [{**row, names[-1]: evaluate(row)} for row in rows]
        if rng.random() < 0.6:
            rows = self.group(rows, names, words)
        return [len(rows), *map(shown, rows)]

    def sort(self, rows, names, words, is_loaded):
        by, descending = self.rng.choice(names), self.rng.random() < 0.5
        words += ["SORTBY", 2, "@" + by, "DESC" if descending else "ASC", "MAX", 1000]
        if is_loaded and SCHEMA.get(by) in ("TAG", "TEXT"):
            return ordered(rows, lambda row: self.sort_term(
                self.documents[f"d:{row['id'].values[0].number():02}"], by), descending)
        return ordered(rows, lambda row: first_order(row[by]), descending)

    def expression(self, names, depth):
        rng = self.rng
        name = rng.choice(names)
        if depth == 0:
            number, word = rng.choice(NUMBERS), rng.choice(WORDS)
            literal = plain(NUMBER, str(number)) if isinstance(number, int) else computed(number)
            return rng.choice([(f"@{name}", lambda row: single(row[name]))] * 4 + [
                (f"({number})", lambda row: literal),
                (f"'{word}'", lambda row: plain(STRING, word)),
                (f"exists(@{name})", lambda row: computed(bool(row[name].values)))])
        (a, first), (b, second) = (self.expression(names, rng.randrange(depth)) for _ in range(2))
        comparison, sign = rng.choice(list(COMPARISONS)), rng.choice(list(ARITHMETIC))
        start, length = rng.randint(-4, 4), rng.randint(-5, 5)
        text, function = rng.choice([
            *[(f"({a} {comparison} {b})", lambda x, y: compare(comparison, x, y))] * 3,
            (f"({a} {sign} {b})", lambda x, y: calculate(sign, x, y)),
            (f"({a} && {b})", lambda x, y: computed(is_true(x) and is_true(y))),
            (f"({a} || {b})", lambda x, y: computed(is_true(x) or is_true(y))),
            (f"case({a}, {b}, 'no')", lambda x, y: y if is_true(x) else plain(STRING, "no")),
            (f"format('%s/%s', {a}, {b})", on_text(lambda x, y: plain(STRING, f"{x}/{y}"))),
            (f"(!{a})", lambda x: computed(not is_true(x))),
            (f"to_str({a})", on_text(lambda x: plain(STRING, x))),
            (f"strlen({a})", on_text(lambda x: computed(len(x)))),
            (f"substr({a}, {start}, {length})", on_text(
                lambda x: plain(STRING, x[start:][:None if length == -1 else length])))])
        is_unary = text.startswith(("(!", "to_str", "strlen", "substr"))
        return text, lambda row: function(first(row), *([] if is_unary else [second(row)]))

    def group(self, rows, names, words):
        rng = self.rng
        by = rng.sample(names, min(len(names), rng.randrange(3)))
        words += ["GROUPBY", len(by), *("@" + name for name in by)]
        reducers = {}
        for alias in ("r0", "r1")[:rng.randint(1, 2)]:
            (function, *arguments), reducers[alias] = self.reducer(names)
            words += ["REDUCE", function, len(arguments), *arguments, "AS", alias]
        groups = {}
        for row in rows:
            for values in itertools.product(*(row[name].values or [None] for name in by)):
                cells = [Cell((v,), v.in_group) if v else Cell((), None) for v in values]
                order = tuple(v.order() if v else (math.inf,) for v in values)
                groups.setdefault(order, (dict(zip(by, cells)), []))[1].append(row)
        rows = [{**cells, **{alias: reduce(members) for alias, reduce in reducers.items()}}
                for _, (cells, members) in sorted(groups.items())]
        return self.sort(rows, by, words, is_loaded=False) if by and rng.random() < 0.3 else rows

    def reducer(self, names):
        rng = self.rng
        name, by, descending = rng.choice(names), rng.choice(names), rng.random() < 0.5
        field, share = "@" + name, rng.choice(["0", "0.3", "0.5", "0.7", "0.9", "1"])

        def distinct(rows):
            values = [value for row in rows for value in row[name].values]
            return sorted({value.order(): value for value in values[::-1]}.values(),
                          key=Value.order)

        def on_numbers(function, empty=Cell()):
            def reduce(rows):
                numbers = [computed(v.number()) if v.kind == BOOLEAN else plain(NUMBER, v.text)
                           for row in rows for v in row[name].values if v.number() is not None]
                return function(numbers) if numbers else empty
            return reduce

        def quantile(numbers):
            rank = max(math.ceil(Fraction(share) * len(numbers)), 1)
            return sorted(numbers, key=first_order)[rank - 1]

        return rng.choice([
            (["COUNT"], lambda rows: computed(len(rows))),
            (["COUNT_DISTINCT", field], lambda rows: computed(len(distinct(rows)))),
            (["TOLIST", field], lambda rows: Cell((), [v.in_group for v in distinct(rows)])),
            (["SUM", field], on_numbers(lambda numbers: computed(total(numbers)), computed(0))),
            (["AVG", field], on_numbers(lambda numbers: computed(total(numbers) / len(numbers)))),
            (["MIN", field], on_numbers(lambda numbers: min(numbers, key=first_order))),
            (["MAX", field], on_numbers(lambda numbers: max(numbers, key=first_order))),
            (["QUANTILE", field, share], on_numbers(quantile)),
            (["STDDEV", field], on_numbers(deviation)),
            (["FIRST_VALUE", field], lambda rows: rows[0][name]),
            (["FIRST_VALUE", field, "BY", "@" + by, "DESC" if descending else "ASC"],
             lambda rows: ordered(rows, lambda row: first_order(row[by]), descending)[0][name])])


def ordered(rows, key, descending):
    """Stable, with the rows without a key last."""
    return (sorted((row for row in rows if key(row) is not None), key=key, reverse=descending)
            + [row for row in rows if key(row) is None])


def first_order(cell):
    return cell.values[0].order() if cell.values else None


def shown(row):
    return {name: cell.shown for name, cell in row.items() if cell.shown is not ...}


def single(cell):
    if len(cell.values) > 1:
        raise Refused
    return cell


def is_true(cell):
    return any(value.text if value.kind == STRING else value.number() for value in cell.values)


def on_text(function):
    def call(*cells):
        texts = [value.text for cell in cells for value in cell.values]
        return function(*texts) if len(texts) == len(cells) else Cell()
    return call


def compare(comparison, left, right):
    for x, y in zip(left.values, right.values):
        kinds, numbers = {x.kind, y.kind}, (x.number(), y.number())
        if kinds != {STRING} and None not in numbers:
            return computed(COMPARISONS[comparison](*numbers))
        if NUMBER not in kinds:
            return computed(COMPARISONS[comparison](x.text, y.text))
    return computed(comparison == "!=")


def calculate(sign, left, right):
    for x, y in zip(left.values, right.values):
        if None in (x.number(), y.number()):
            raise Refused
        if sign == "-" and x.number() == 0 and y.text.isdigit():
            return plain(NUMBER, str(-y.number()))
        return computed(ARITHMETIC[sign](float(x.number()), float(y.number())))
    return Cell()


def floats(numbers):
    return [float(cell.shown) for cell in numbers]


def total(numbers):
    return list(itertools.accumulate(floats(numbers)))[-1]


def deviation(numbers):
    sample = floats(numbers)
    return Cell((), Near(statistics.stdev(sample) if sample[1:] else 0,
                         1e-13 * max(map(abs, sample))))


def parsed(reply):
    if isinstance(reply, redis.ResponseError):
        return Refused if re.search("needs a number|several values", str(reply)) else reply
    return [dict(zip(part[::2], part[1::2])) if isinstance(part, list) else part for part in reply]


def differences(client):
    rng = random.Random(SEED)
    for start in range(0, QUERIES, QUERIES_PER_INDEX):
        model = Model(rng, is_json=start // QUERIES_PER_INDEX % 2 == 1)
        batch = client.pipeline(transaction=False).flushall()
        for command in model.commands():
            batch.execute_command(*command)
        batch.execute()
        queries = [model.query() for _ in range(min(QUERIES_PER_INDEX, QUERIES - start))]
        for words, _ in queries:
            batch.execute_command(*words)
        for (words, expected), reply in zip(queries, batch.execute(raise_on_error=False)):
            if not expected == parsed(reply):
                yield words, expected, parsed(reply), model.documents


class SearchModelTest(unittest.TestCase):
    def test_functions_that_leave_a_long_integer_alone_keep_its_digits(self):
        (node,) = self.enterContext(servers.Servers()).metastore(1)
        client, digits = connect(node, decode_responses=True), "1234567890123456789"
        client.execute_command("FT.CREATE", "i", "SCHEMA", "n", "NUMERIC")
        client.hset("k", "n", f"-{digits}")
        for function, sign in (("to_number", "-"), ("floor", "-"), ("ceil", "-"), ("abs", "")):
            reply = client.execute_command("FT.AGGREGATE", "i", "*", "LOAD", 1, "@n", "APPLY",
                                           f"{function}(@n)", "AS", "r")
            self.assertEqual(reply[1][-1], sign + digits, function)

    def test_replies_are_those_of_the_model(self):
        (node,) = self.enterContext(servers.Servers()).metastore(1)
        found = list(differences(connect(node, decode_responses=True)))
        print(f"SEED={SEED}: {len(found)} differences in {QUERIES} queries")
        if found:
            shortest = min(found, key=lambda each: len(str(each[:2])))
            self.fail("{}\nexpected  {}\nreceived  {}\ndocuments {}".format(*shortest))


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
