"""A directory recovers on which release 0.3.0 waits forever for the verdict of a script."""

import unittest

import servers
from make_wedged_fixture import VALUE_BYTES, WRITES
from nodes import Nodes, check
from support.clients import Client
from support.waiting import until

BINARY = servers.metastore_binary()


class WedgedTest(unittest.TestCase):
    def test_the_script_and_the_writes_after_it_are_applied(self):
        nodes = self.enterContext(Nodes())
        nodes.unpack("wedged.tar.xz")
        directory = nodes.directory / "wedged"
        node = nodes.single(BINARY, directory)
        until(lambda: servers.ask(node.port, "SET applied yes", 60) == "+OK", ignoring=OSError)
        call = Client(node)
        self.assertEqual(call("GET", "done"), b"200000000")
        self.assertEqual([call("STRLEN", f"k{n}") for n in range(WRITES)], [VALUE_BYTES] * WRITES)
        nodes.stop([node])
        check(BINARY, directory)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
