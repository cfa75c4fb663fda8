"""Three members that an old release left with unapplied logs start with the new binary."""

import json
import re
import unittest

import dataset
from make_members_fixture import start_members
from nodes import FIXTURES, Nodes, check, info
from servers import end_on_signals, metastore_binary
from support import private_network
from support.clients import Client
from support.versions import newest_machine_version
from support.waiting import until, until_writable

BINARY = metastore_binary()
OLDEST_PEER_VERSION = 15


class MembersChecks:
    maxDiff = None
    fixture = None
    has_own_ports = False

    def setUp(self):
        if not self.has_own_ports:
            self.skipTest("no network namespaces")
        self.running = self.enterContext(Nodes())
        self.running.unpack(f"{self.fixture}.tar.xz")
        self.expected = json.loads((FIXTURES / f"{self.fixture}.json").read_text())

    def assert_serve(self, members, version):
        for member in members:
            until_writable(member)
        until(lambda: {int(info(member, "raft_state_machine_version")) for member in members}
              == {version})
        for member in members:
            self.assertEqual(dataset.describe(member), self.expected)
            started = re.search(r"applied index (\d+), log \d+\.\.(\d+)", member.output.read_text())
            self.assertGreater(int(started[2]) - int(started[1]), 50, "no log was left to apply")

    def assert_agree(self, members):
        applied = max(int(info(member, "raft_applied_index")) for member in members)
        until(lambda: Client(members[0], db=3)("INCR", "progress")
              and all(int(info(member, "raft_state_compared_index")) >= applied
                      for member in members), "comparison of the state digests")
        for member in members:
            self.assertIn(info(member, "raft_state_differs"), ("", "0"))
        self.running.stop(members)
        for member in members:
            check(BINARY, member.data)

    def test_all_three(self):
        members = start_members(self.running, BINARY, (1, 2, 3))
        self.assert_serve(members, newest_machine_version())
        self.assert_agree(members)

    def test_two_write_no_entry_of_the_old_version_while_the_third_is_silent(self):
        members = start_members(self.running, BINARY, (2, 3))
        self.assert_serve(members, OLDEST_PEER_VERSION)
        for member in members:
            self.assertEqual(Client(member, db=3)("DELPREFIX", "nothing:"), 0)
        members += start_members(self.running, BINARY, (1,))
        self.assert_serve(members, newest_machine_version())
        self.assert_agree(members)


class Version3MembersTest(MembersChecks, unittest.TestCase):
    fixture = "members3"


class Version14MembersTest(MembersChecks, unittest.TestCase):
    fixture = "members14"


if __name__ == "__main__":
    MembersChecks.has_own_ports = private_network.enter()
    end_on_signals()
    unittest.main()
