"""Directories recover whose ONCE tokens release 0.4.0 has damaged by killing a transaction."""

import json
import unittest

import servers
from make_killed_once_fixture import VALID_TOKENS, describe, payments
from nodes import FIXTURES, Nodes, check
from support.clients import Client
from support.waiting import until

BINARY = servers.metastore_binary()
EXPECTED = json.loads((FIXTURES / "killed_once.json").read_text())
VALID = payments("before", VALID_TOKENS) + payments("after", VALID_TOKENS)
# The release has stored the last tokens of the killed transaction like valid ones, but not this.
ROLLED_BACK = payments("killed", 1)
NEW = payments("new", VALID_TOKENS)


class KilledOnceTest(unittest.TestCase):
    maxDiff = None

    def assert_each_has_run_once(self, node, writes):
        """Sends them, whether for the first time or as a retry."""
        call = Client(node)
        amounts = [amount for *_, amount in writes]
        self.assertEqual([call(*write) for write in writes], amounts)
        self.assertEqual(call("MGET", *(account for *_, account, _ in writes)),
                         [b"%d" % amount for amount in amounts])

    def assert_recovers(self, name):
        nodes = self.enterContext(Nodes())
        nodes.unpack("killed_once.tar.xz")
        node = nodes.single(BINARY, nodes.directory / name)
        self.assertEqual(describe(node), EXPECTED)
        self.assert_each_has_run_once(node, VALID + ROLLED_BACK + NEW)
        written = describe(node)

        nodes.stop([node])
        check(BINARY, node.data)
        node = nodes.single(BINARY, node.data)
        self.assert_each_has_run_once(node, VALID + ROLLED_BACK + NEW)
        self.assertEqual(describe(node), written)

        # Expiry walks over the place of the missing chunks.
        call = Client(node)
        call("CONFIG", "SET", "once-retention", 1)
        until(lambda: b"once_tokens:0\r" in call("INFO", "stats"))
        nodes.stop([node])
        check(BINARY, node.data)

    def test_damage_that_was_flushed(self):
        self.assert_recovers("stopped")

    def test_a_killed_transaction_that_is_still_in_the_log(self):
        self.assert_recovers("killed")


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
