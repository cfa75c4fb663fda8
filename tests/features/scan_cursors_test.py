"""The cursors of SCAN and its relatives fit into 31 bits and are valid on every node."""

import itertools
import unittest

from servers import Servers
from support.clients import Client
from support.shards import tag_in

NAMES = [b"user:%d" % n for n in range(600)]
SCANS = (["SCAN"], ["HSCAN", "hash"], ["SSCAN", "set"], ["ZSCAN", "zset"])
# Lua prints a number with 14 digits.
STEP = """local page = redis.call(unpack(ARGV)) return {tostring(tonumber(page[1])), page[2]}"""


class ScanCursorsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        nodes = cls.enterClassContext(Servers()).metastore(3)
        cls.clients = [cls.enterClassContext(Client(node)) for node in nodes]

    def setUp(self):
        self.call = self.clients[0]
        self.call("FLUSHALL")
        pairs = [word for name in NAMES for word in (name, 1)]
        self.call("MSET", *pairs)
        self.call("HSET", "hash", *pairs)
        self.call("SADD", "set", *NAMES)
        self.call("ZADD", "zset", *reversed(pairs))

    def pages(self, scan, *options, prefix=()):
        """Yields the names of each page, and asks another node each time."""
        cursor = 0
        for client in itertools.cycle(self.clients):
            cursor, page = client(*prefix, *scan, cursor, *options)
            self.assertLess(int(cursor), 2 ** 31)
            yield [name for name in page if b"user:" in name]
            if cursor == b"0":
                return

    def test_each_name_is_returned_once(self):
        for scan in SCANS:
            pages = list(self.pages(scan, "COUNT", 25))
            self.assertCountEqual(sum(pages, []), NAMES, scan)
            self.assertEqual(max(map(len, pages)), 25, scan)

    def test_a_cursor_survives_a_lua_number(self):
        for scan, command in itertools.product(SCANS, ("EVAL", "EVAL_RO")):
            pages = self.pages(scan, "COUNT", 100, prefix=(command, STEP, 0))
            self.assertCountEqual(sum(pages, []), NAMES, (scan, command))

    def test_a_scan_that_deletes_what_it_finds_misses_nothing(self):
        for scan, delete in zip(SCANS, ("DEL", "HDEL", "SREM", "ZREM")):
            deleted = sum(self.call(delete, *scan[1:], *page)
                          for page in self.pages(scan, "COUNT", 70) if page)
            self.assertEqual(deleted, len(NAMES), scan)

    def test_keys_with_one_hash_tag_come_in_small_pages(self):
        for slot in (0, 16383):
            tag = tag_in(slot, slot)
            keys = [f"{tag}user:{n}".encode() for n in range(3000)]
            self.call("MSET", *[word for key in keys for word in (key, 1)])
            pages = list(self.pages(["SCAN"], "MATCH", f"{tag}*", "COUNT", 20))
            self.assertCountEqual(sum(pages, []), keys)
            self.assertLess(max(map(len, pages)), 25)

    def test_a_cursor_of_53_bits_still_names_its_position(self):
        for scan in SCANS:
            cursor = int(self.call(*scan, 0, "COUNT", 100)[0])
            self.assertEqual(self.call(*scan, cursor << 22), self.call(*scan, cursor))


if __name__ == "__main__":
    unittest.main()
