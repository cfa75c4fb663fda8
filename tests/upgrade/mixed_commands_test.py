"""Long commands while a cluster is upgraded from 0.3.0, whose binary RELEASED_METASTORE names."""

import os
import sys
import unittest
from pathlib import Path
from unittest import mock

import servers
from support.clients import transaction
from support.waiting import until

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "features"))
from runaway_support import FINITE_UNION, KILLED, MEMBERS, UNION, LongCase, client  # noqa: E402


class MixedCommandsTest(LongCase):
    def upgrade(self, node):
        self.servers.stop([node])
        node.command[0] = servers.metastore_binary()
        return self.servers.restart(node)

    def test_commands_get_verdicts_only_when_all_nodes_know_them(self):
        with mock.patch.dict(os.environ, METASTORE=os.environ["RELEASED_METASTORE"]):
            *new, old = self.start(3)
        self.fill(old)
        new = [self.upgrade(node) for node in new]
        caller = self.send(new[0], *transaction(("INCR", "n"), FINITE_UNION))
        self.assertEqual([caller.read() for _ in range(4)][-1], [1, MEMBERS])
        self.assertEqual(client(old).zcard("whole"), MEMBERS)
        nodes = [*new, self.upgrade(old)]
        for node in nodes:
            until(lambda: client(node).info("raft")["raft_state_machine_version"] > 10)
        caller = self.hold(nodes[0], "zunionstore", [UNION], seen_on=nodes)
        self.kill(nodes[2])
        self.assert_fails(caller, KILLED)
        self.assertEqual([client(node).incr("n") for node in nodes], [2, 3, 4])


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
