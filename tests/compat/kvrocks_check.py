"""Sends the same random JSON and Bloom commands to Kvrocks and to metaStore, and compares replies.

Kvrocks is a reference only for RESP2 replies to `$` paths and for the basic BF commands. It sorts
members, creates missing parents, keeps emptied roots and prints numbers differently. Documents are
therefore written with sorted members, and JSON text is compared after parsing. Most of its
writes also report their matches in reverse order.
"""

import argparse
import collections
import json
import random
import sys

import servers
from checks import SEED
from differential import Connection

NAMES = "abcd"
TEXT_REPLIES = {"JSON.GET", "JSON.MGET", "JSON.NUMINCRBY", "JSON.NUMMULTBY", "JSON.ARRPOP"}
REVERSED = {f"JSON.{name}" for name in
            "NUMINCRBY NUMMULTBY ARRAPPEND ARRINSERT ARRPOP ARRTRIM".split()}
SHOWN = 10


class Generator(random.Random):
    def scalar(self):
        return self.choice([None, True, False, self.randint(-3, 9), self.randint(-3, 9), 2.5, "",
                            "text", 'é"\n', "long" * 300])

    def value(self, depth):
        kind = self.randrange(3) if depth else 0
        if kind == 0:
            return self.scalar()
        if kind == 1:
            return [self.value(depth - 1) for _ in range(self.randrange(5))]
        return {name: self.value(depth - 1) for name in NAMES if self.random() < 0.6}

    def document(self):
        """Kvrocks crashes when ARRINDEX meets an empty array, so that command gets its own."""
        return {name: self.value(3) for name in NAMES} | {"list": [self.scalar() for _ in range(9)]}

    def path(self, value, definite=False):
        """A path below the root that follows the document, so that it usually has matches.

        A negative index before the start selects the first element, as in Redis, but nothing in
        Kvrocks. It is therefore used only while the path leads to one array, whose size is known.
        """
        path, is_exact = "$", True
        while isinstance(value, (dict, list)) and value and (path == "$" or self.random() < 0.6):
            if isinstance(value, dict):
                step = self.choice(list(value))
                exact, wide = [f".{step}", f"['{step}']"], [".*", ".missing"]
            else:
                step = self.randrange(len(value))
                exact = [f"[{step}]", f"[{step - len(value) if is_exact else step}]"]
                wide = ["[*]", f"[{step}:]", f"[:{step + 1}]", "[::2]", "[7]", "[?(@.a==2.5)]"]
            selector = self.choice(exact if definite else exact * 4 + wide)
            path, is_exact = path + selector, is_exact and selector in exact
            value = value[step]
        return path

    def json_command(self, document):
        path, text = self.path(document), json.dumps(self.value(1))
        index, other = self.randint(-4, 4), self.randint(-4, 4)
        name, *arguments = self.choice([
            ["GET", path], ["GET", path, self.path(document)], ["MGET", "missing", path],
            ["GET", f"$..{self.choice(NAMES)}"], ["TYPE", path], ["STRLEN", path],
            ["ARRLEN", path], ["OBJLEN", path], ["OBJKEYS", path],
            ["ARRINDEX", "$.list", json.dumps(self.scalar())],
            ["SET", self.path(document, definite=True), text], ["SET", "$.new", text],
            ["MERGE", "$", json.dumps({self.choice(NAMES): self.value(2)})],
            ["DEL", "$.a" if path == "$.*" else path], ["CLEAR", path], ["TOGGLE", path],
            ["STRAPPEND", path, '"more"'],
            ["NUMINCRBY", path, index], ["NUMMULTBY", path, index],
            ["ARRAPPEND", path, text, 1], ["ARRINSERT", path, 0, text], ["ARRPOP", path, index],
            ["ARRTRIM", path, 0, abs(other)]])
        return [f"JSON.{name}", "document", *arguments]

    def bloom_command(self):
        """The filters hash differently, so the error rate must make false positives negligible."""
        key = f"filter{self.randrange(3)}"
        items = [self.randrange(100) for _ in range(self.randint(1, 5))]
        reserve = ["BF.RESERVE", key, 1e-9, self.choice([10, 1000]), "EXPANSION", 3]
        return reserve, self.choice(20 * [
            ["BF.ADD", key, items[0]], ["BF.MADD", key, *items], ["BF.EXISTS", key, items[0]],
            ["BF.MEXISTS", key, *items], ["BF.INSERT", key, "NOCREATE", "ITEMS", *items],
            ["BF.CARD", key], ["BF.CARD", "missing"], ["BF.EXISTS", "missing", 1],
            ["TYPE", key]] + [["DEL", key]])


def comparable(reply, is_text):
    """Error texts differ, and so does the kind of string that JSON.TYPE replies with."""
    kind, value = reply
    if kind == "-":
        return "an error"
    if isinstance(value, tuple):
        return [comparable(element, is_text) for element in value]
    if kind == "$" and is_text and value is not None:
        # Numbers are tagged, because Python takes 1 and true to be equal.
        return json.loads(value, parse_int=lambda text: ("number", float(text)),
                          parse_float=lambda text: ("number", float(text)))
    return int(value) if kind == ":" else value


def compare(connections, rounds, seed):
    """Returns the number of differences."""
    generator, differences, compared = Generator(seed), collections.Counter(), 0
    for _ in range(rounds):
        document = generator.document()
        commands = [["JSON.SET", "document", "$", json.dumps(document)],
                    generator.json_command(document), ["JSON.GET", "document", "$"],
                    *generator.bloom_command()]
        for command in commands:
            theirs, ours = (comparable(connection.call(*command), command[0] in TEXT_REPLIES)
                            for connection in connections)
            if command[0] in REVERSED and isinstance(theirs, list):
                theirs.reverse()
            compared += 1
            if theirs != ours:
                differences[commands[1][0] if "JSON" in command[0] else command[0]] += 1
                if differences.total() <= SHOWN:
                    print(f"{commands[1]}, then {command}, on {document}\n"
                          f"  Kvrocks: {theirs}\n  ours: {ours}"
                          .replace("long" * 300, "long…"))
                break
    print(f"seed {seed}: {compared} replies, {differences.total()} differences", *differences)
    return differences.total()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kvrocks", help="the path of its binary")
    parser.add_argument("--rounds", type=int, default=5000)
    parser.add_argument("--seed", type=int, default=SEED)
    options = parser.parse_args()
    servers.end_on_signals()
    with servers.Servers() as running:
        pair = running.start_kvrocks(options.kvrocks), *running.metastore()
        connections = [Connection(f"{servers.HOST}:{one.port}", one.name) for one in pair]
        return 1 if compare(connections, options.rounds, options.seed) else 0


if __name__ == "__main__":
    sys.exit(main())
