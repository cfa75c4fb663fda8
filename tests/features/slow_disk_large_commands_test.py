"""A command over more cold data than the caches hold reads about as much as its parts do."""

import random
import unittest

from support.clients import transaction
from support.metered_nodes import SMALL_CACHES, MeteredNodes, chunks

STORED, NAMED, PART = 40_000, 3000, 100
DELAY_US = 2000  # so long that reads overlap even on a busy machine
# Dry runs weigh their reads by this time, so that they do not depend on the scheduler.
PRETENDED_READ_NS = str(10**9)
NAMES = [random.Random(number).randbytes(120).hex() for number in range(STORED)]
EACH_KEY = "for _, key in ipairs(KEYS) do redis.call('APPEND', key, 'x') end"
EACH_FIELD = "for _, field in ipairs(ARGV) do redis.call('HSET', KEYS[1], field, 'x') end"


def pairs(names, value="v"):
    return [word for name in names for word in (name, value)]


def scores(names, score):
    return [word for name in names for word in (score, name)]


FILLS = {
    "keys": lambda names: ("MSET", *pairs(names)),
    "set": lambda names: ("SADD", "set", *names),
    "hash": lambda names: ("HSET", "hash", *pairs(names)),
    "zset": lambda names: ("ZADD", "zset", *scores(names, 1)),
}
# The data, and the commands for some of its names.
COMMANDS = {
    "DEL": ("keys", lambda names: [("DEL", *names)]),
    "UNLINK": ("keys", lambda names: [("UNLINK", *names)]),
    "MSET": ("keys", lambda names: [("MSET", *pairs(names, "new"))]),
    "EXISTS": ("keys", lambda names: [("EXISTS", *names)]),
    "script": ("keys", lambda names: [("EVAL", EACH_KEY, len(names), *names)]),
    "transaction": ("keys", lambda names: transaction(*(("APPEND", key, "x") for key in names))),
    "SREM": ("set", lambda names: [("SREM", "set", *names)]),
    "SMISMEMBER": ("set", lambda names: [("SMISMEMBER", "set", *names)]),
    "HDEL": ("hash", lambda names: [("HDEL", "hash", *names)]),
    "script on a hash": ("hash", lambda names: [("EVAL", EACH_FIELD, 1, "hash", *names)]),
    "ZADD": ("zset", lambda names: [("ZADD", "zset", *scores(names, 2))]),
}


class LargeCommandsTest(unittest.TestCase):
    def work_of(self, nodes, commands, names, size):
        nodes.chill(DELAY_US)
        nodes.begin()
        for part in chunks(names, size):
            nodes.run(commands(part), depth=2 * NAMED)
        return nodes.end()

    def check(self, data, *options):
        with MeteredNodes() as nodes:
            nodes.environment = {**nodes.environment, "METASTORE_TEST_READ_NS": PRETENDED_READ_NS}
            nodes.start(*SMALL_CACHES, *options)
            nodes.run(map(FILLS[data], chunks(NAMES, 2000)))
            unused = iter(chunks(NAMES, NAMED))
            for name, (needs, commands) in COMMANDS.items():
                if needs != data:
                    continue
                with self.subTest(name):
                    parts = self.work_of(nodes, commands, next(unused), PART)
                    whole = self.work_of(nodes, commands, next(unused), NAMED)
                    print(name, *(f"{count} {whole[count]} (in parts {parts[count]})"
                                  for count in ("reads", "waits", "lookups")), sep=", ")
                    self.assertGreater(parts["reads"], NAMED / 2)
                    self.assertLess(whole["reads"], 1.5 * parts["reads"])
                    # Each round of a dry run repeats some lookups in memory.
                    self.assertLess(whole["lookups"], 4 * parts["lookups"])
                    self.assertLess(whole["waits"], whole["reads"] / 2)

    def test_keys(self):
        self.check("keys", "--key-index", "no")

    def test_sets(self):
        self.check("set")

    def test_hashes(self):
        self.check("hash")

    def test_sorted_sets(self):
        self.check("zset")


if __name__ == "__main__":
    unittest.main()
