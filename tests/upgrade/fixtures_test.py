"""Data directories and a backup written by the released binary open with all their data."""

import json
import re
import time
import unittest

import dataset
from checks import output_of
from nodes import FIXTURES, Nodes, check
from servers import end_on_signals, metastore_binary
from support.clients import Client

EXPECTED = json.loads((FIXTURES / "expected.json").read_text())
BINARY = metastore_binary()


class FixturesTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.nodes = self.enterContext(Nodes())
        self.nodes.unpack("directories.tar.xz")

    def assert_opens(self, name, expected):
        """Also checks that new writes on top of the old files survive a crash."""
        directory = self.nodes.directory / name
        check(BINARY, directory)
        node = self.nodes.single(BINARY, directory)
        self.assertEqual(dataset.describe(node), expected)
        call = Client(node)
        if time.time() > EXPECTED["written_at_s"]:
            self.assertEqual(call("PEXPIRETIME", "reference"), dataset.EXPIRE_AT_MS)

        for form in dataset.SIZES:
            self.assertEqual(call("HDEL", f"flushed:{form}:hash", 2), 1)
            self.assertEqual(call("LREM", f"flushed:{form}:edited-list", 0, "inserted"), 1)
            self.assertEqual(call("ZREM", f"flushed:{form}:zset:ttl", "m1"), 1)
            self.assertEqual(call("SREM", f"flushed:{form}:intset", 1), 1)
            self.assertEqual(call("XACK", f"flushed:{form}:stream", "group", 2), 1)
        changed = dataset.describe(node)
        self.nodes.kill(node)
        node = self.nodes.single(BINARY, directory)
        self.assertEqual(dataset.describe(node), changed)
        self.nodes.stop([node])
        check(BINARY, directory)
        return node.output.read_text()

    def test_directory_of_a_stopped_node(self):
        self.assert_opens("stopped", EXPECTED["flushed"])

    def test_directory_with_an_unflushed_log_tail(self):
        log = self.assert_opens("killed", EXPECTED["with_tail"])
        applied, last = re.search(r"applied index (\d+), log \d+\.\.(\d+)", log).groups()
        self.assertGreater(int(last) - int(applied), 50, "the fixture has no tail to replay")

    def test_backup(self):
        check(BINARY, self.nodes.directory / "backup")
        output_of([BINARY, "new-cluster", "--data-dir", self.nodes.directory / "backup"])
        self.assert_opens("backup", EXPECTED["flushed"])


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
