"""A directory opens although its log holds an entry on which release 1ced316 aborts."""

import unittest
from unittest import mock

import servers
from nodes import Nodes, check
from support.clients import Client

BINARY = servers.metastore_binary()
# The entry takes 16 million versions, which needs about 40 s of processor time.
REPLAY_TIMEOUT_S = 900


class RunawaysTest(unittest.TestCase):
    def test_the_entry_is_applied_and_later_collections_get_versions_of_their_own(self):
        nodes = self.enterContext(Nodes())
        self.enterContext(mock.patch.object(servers, "START_TIMEOUT_S", REPLAY_TIMEOUT_S))
        nodes.unpack("runaways.tar.xz")
        directory = nodes.directory / "runaways"
        node = nodes.single(BINARY, directory)
        nodes._wait_for(node, "SET applied yes", "+OK")
        self.assertEqual(Client(node)("EXISTS", "temporary"), 0)
        Client(node)("SETBIT", "later", 131073, 1)
        nodes.stop([node])
        check(BINARY, directory)

        call = Client(nodes.single(BINARY, directory))
        call("SETBIT", "restarted", 131074, 1)
        keys = ("before", "after", "later", "restarted")
        self.assertEqual([call("BITPOS", key, 1) for key in keys], [131072, 131072, 131073, 131074])
        self.assertEqual([call("BITCOUNT", key) for key in keys], [1, 1, 1, 1])


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
