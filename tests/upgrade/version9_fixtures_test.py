"""Data directories, backups and a log archive of release 1ced316 open with all their state."""

import json
import re
import time
import unittest

import dataset
import version9
from checks import output_of
from nodes import FIXTURES, PEER_URL, Nodes, check
from servers import end_on_signals, metastore_binary
from support.clients import Client

EXPECTED = json.loads((FIXTURES / "version9.json").read_text())
BINARY = metastore_binary()


class Version9FixturesTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.nodes = self.enterContext(Nodes())
        self.root = self.nodes.directory
        self.nodes.unpack("version9.tar.xz")

    def assert_opens(self, name, state):
        """Also checks that new writes on top of the old files survive a crash."""
        directory = self.root / name
        check(BINARY, directory)
        node = self.nodes.single(BINARY, directory)
        self.assertEqual(dataset.describe(node), EXPECTED[state]["data"])
        self.assertEqual(version9.describe(node), EXPECTED[state]["version9"])
        version9.assert_usable(self, node, "tail" if state == "with_tail" else "flushed",
                               time.time() - EXPECTED["written_at_s"])

        changes = Client(node)("XLEN", "changes")
        call = Client(node, db=version9.DB)
        self.assertEqual(call("INCR", "app:flushed"), 2)
        self.assertEqual(Client(node)("XLEN", "changes"), changes + 1)
        self.assertEqual(len(call("SPOP", "flushed:set", 500)), 500)
        self.assertEqual(call("XTRIM", "flushed:stream", "MAXLEN", 100), 1400)
        changed = version9.describe(node)
        self.nodes.kill(node)
        node = self.nodes.single(BINARY, directory)
        self.assertEqual(version9.describe(node), changed)
        self.nodes.stop([node])
        check(BINARY, directory)
        return node.output.read_text()

    def assert_restores(self, source, state, *options):
        output_of([BINARY, "restore", "--from", self.root / source, "--peer-url", PEER_URL,
                   "--data-dir", self.root / "restored", *options])
        self.assert_opens("restored", state)

    def test_directory_of_a_stopped_node(self):
        self.assert_opens("stopped", "flushed")

    def test_directory_with_an_unflushed_log_tail(self):
        log = self.assert_opens("killed", "with_tail")
        applied, last = re.search(r"applied index (\d+), log \d+\.\.(\d+)", log).groups()
        self.assertGreater(int(last) - int(applied), 50, "the fixture has no tail to replay")

    def test_directory_that_save_wrote(self):
        self.assert_restores("saved", "flushed")

    def test_downloaded_archive(self):
        self.assert_restores("archive.msb", "flushed")

    def test_scheduled_backup_and_its_log_archive(self):
        output_of([BINARY, "check", "--from", self.root / "repository"])
        self.assert_restores("repository", "with_tail")

    def test_point_in_the_log_archive(self):
        self.assert_restores("repository", "flushed", "--until", EXPECTED["tail_begins"])


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
