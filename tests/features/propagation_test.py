"""A node that follows Redis or Valkey accepts the new commands as they are propagated."""

import random
import unittest

from command_info_check import fields_of
from generators.mix import Mix
from generators.words import pairs_without_order
from servers import HOST, ROOT, Servers
from support.resp import Wire
from support.waiting import until


def stream_contents(connection, key):
    """Masters do not propagate repeated deliveries, nor all changes to deleted entries."""
    info = fields_of(connection.call("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    ids = {entry[0] for _, entry in info[b"entries"][1]}
    groups = [(group[b"name"], group[b"last-delivered-id"],
               [entry[:2] for _, entry in group[b"pending"][1] if entry[0] in ids])
              for group in map(fields_of, info[b"groups"][1])]
    counters = (b"entries-added", b"iids-tracked", b"iids-added", b"iids-duplicates")
    return info[b"entries"], groups, [info.get(name, (":", b"0")) for name in counters]


def contents(connection, key):
    kind = connection.call("TYPE", key)[1]
    if kind == b"stream":
        return stream_contents(connection, key)
    if kind != b"hash":
        return connection.call("GET", key), connection.call("PEXPIRETIME", key)
    pairs = pairs_without_order(connection.call("HGETALL", key))[1]
    fields = [field for (_, field), _ in pairs]
    return pairs, connection.call("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)


class PropagationTest(unittest.TestCase):
    def follow(self, name):
        binary = ROOT / f"build/peers/{name}/bin/{name}-server"
        if not binary.exists():
            self.skipTest("needs make references")
        running = self.enterContext(Servers())
        master = running.redis(name, ["--repl-diskless-sync", "no"], str(binary))
        source, node = Wire(master), Wire(running.metastore()[0])
        self.assertEqual(node.call("REPLICAOF", HOST, master.port), ("+", b"OK"))
        self.catch_up(source, node)

        mix = Mix(random.Random(1), ["string", "hash", "stream"], current=True,
                  valkey=name == "valkey")
        for command in mix.batch(4000):
            source.call(*command)
        self.catch_up(source, node)

        self.assertIn(b"sync_full:1\r", source.call("INFO", "stats")[1])
        keys = sorted(source.call("KEYS", "*")[1])
        self.assertEqual(sorted(node.call("KEYS", "*")[1]), keys)
        for _, key in keys:
            self.assertEqual(contents(node, key), contents(source, key), key)

    def catch_up(self, source, node):
        mark = source.call("INCR", "mark")[1]
        until(lambda: node.call("GET", "mark")[1] == mark,
              explain=lambda: node.call("INFO", "replication")[1])

    def test_redis(self):
        self.follow("redis")

    def test_valkey(self):
        self.follow("valkey")


if __name__ == "__main__":
    unittest.main(warnings="ignore")
