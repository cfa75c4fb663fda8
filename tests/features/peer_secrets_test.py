"""Members know each other by secrets that they generate, and a newcomer needs a login."""

import shutil
import stat
import unittest

import redis

from servers import HOST, ask
from support.cases import ServersCase
from support.clients import pipeline
from support.nodes import flag, launch
from support.waiting import until

VALUE = "only-for-members"
UNPROVEN = "it has not proved that it belongs to the cluster"


class PeersCase(ServersCase):
    def found(self, *flags_of_each):
        """Launches one founder for each list of flags."""
        self.urls = [f"http://{HOST}:{port}" for port in self.servers.ports(len(flags_of_each) + 1)]
        return [launch(self.servers, f"node{number}", "--id", number,
                       "--cluster", ",".join(self.urls[:-1]), *flags)
                for number, flags in enumerate(flags_of_each, 1)]

    def found_and_protect(self):
        """Three nodes whose options have no password. The cluster's is `first`."""
        nodes = self.found([], [], [])
        self.await_reply(nodes[0], None, f"SET k {VALUE}", b"OK")
        for node in nodes:
            self.await_value(node, None)
        self.assertEqual(ask(nodes[0].port, "ACL SETUSER default >first"), "+OK")
        for node in nodes:
            self.await_value(node, "first")
        return nodes

    def await_reply(self, node, login, command, reply):
        until(lambda: pipeline(node, [f"AUTH {login}"] * bool(login) + [command])[-1] == reply,
              command, ignoring=redis.ConnectionError, explain=node.log_tail)

    def await_value(self, node, login):
        self.await_reply(node, login, "GET k", VALUE.encode())

    def await_log(self, node, text):
        until(lambda: text in node.output.read_text(), text, explain=node.log_tail)

    def relaunch(self, node, *flags):
        return self.servers._start(node.name, node.command + list(flags), node.port, node.http_port)

    def assert_has_no_copy(self, node):
        files = [path for path in node.data.rglob("*") if path.is_file()]
        self.assertEqual([path for path in files if VALUE.encode() in path.read_bytes()], [])


class MembersTest(PeersCase):
    def test_a_member_that_missed_a_new_password_returns(self):
        first, second, third = self.found_and_protect()
        self.servers.kill(third)
        self.await_reply(first, "first", "ACL SETUSER default resetpass >second", b"OK")
        self.servers.kill(first)
        self.servers.kill(second)
        # Neither can serve without the other.
        for node in [self.relaunch(third), self.relaunch(first)]:
            self.await_value(node, "second")

    def test_the_file_is_private_and_heals_after_a_flipped_bit(self):
        third = self.found_and_protect()[2]
        self.servers.kill(third)
        path = third.data / "PEER_SECRETS"
        self.assertEqual(stat.S_IMODE(path.stat().st_mode), 0o600)
        good = path.read_bytes()
        damaged = bytearray(good)
        for start in range(2, len(good) // 2 - 65, 65):
            damaged[start + 5] ^= 1
        path.write_bytes(damaged)
        self.await_value(self.relaunch(third), "first")
        self.assertLessEqual(set(good.split()), set(path.read_bytes().split()))
        self.assertNotIn(bytes(damaged.split()[1]), path.read_bytes().split())

    def test_a_member_without_the_file_follows_the_remedy_in_its_log(self):
        third = self.found_and_protect()[2]
        self.servers.kill(third)
        (third.data / "PEER_SECRETS").unlink()
        third = self.relaunch(third)
        self.await_log(third, "start the node with --join and join-password")
        self.servers.kill(third)
        self.await_value(self.relaunch(third, "--join", "--join-password", "first"), "first")

    def test_an_emptied_member_needs_the_password(self):
        third = self.found_and_protect()[2]
        self.servers.kill(third)
        shutil.rmtree(third.data)
        refused = self.relaunch(third, "--replace-empty-member", "yes")
        self.assertEqual(refused.process.wait(60), 1)
        self.assertIn("join-password", refused.log_tail())
        self.assert_has_no_copy(refused)
        self.await_value(self.relaunch(refused, "--join-password", "first"), "first")


class AddedNodeTest(PeersCase):
    def setUp(self):
        super().setUp()
        self.nodes = self.found_and_protect()
        self.await_reply(self.nodes[0], "first", f"RAFT ADD 4 {self.urls[3]}", 4)

    def fourth(self, *flags):
        return launch(self.servers, "node4", "--id", 4, "--cluster", ",".join(self.urls), *flags)

    def test_it_needs_the_password_once(self):
        for flags in ([], ["--requirepass", "wrong"]):
            refused = self.fourth("--join", "yes", *flags)
            self.assertEqual(refused.process.wait(60), 1)
            self.assertIn("join-password", refused.log_tail())
            self.assert_has_no_copy(refused)
        fourth = self.fourth("--join", "yes", "--join-password", "first")
        self.await_value(fourth, "first")
        self.servers.kill(fourth)
        self.await_reply(self.nodes[0], "first", "ACL SETUSER default resetpass >second", b"OK")
        self.await_value(self.relaunch(fourth), "second")

    def test_it_keeps_asking_for_lost_secrets_until_a_member_answers(self):
        fourth = self.fourth("--join", "yes", "--join-password", "first")
        self.await_value(fourth, "first")
        for node in [fourth, *self.nodes]:
            self.servers.kill(node)
        (fourth.data / "PEER_SECRETS").unlink()
        fourth.output.write_text("")
        fourth = self.relaunch(fourth)
        self.await_log(fourth, "serving Redis clients")
        for node in self.nodes:
            self.relaunch(node)
        self.await_value(fourth, "first")

    def test_the_members_send_nothing_to_a_founder_at_its_address(self):
        stranger = self.fourth()
        self.await_log(stranger, UNPROVEN)
        for node in self.nodes:
            until(lambda: any(text in node.output.read_text() for text in
                              ("not sending to node 4", "node 4 refuses this node")))
        self.assert_has_no_copy(stranger)


class FoundersTest(PeersCase):
    def assert_founded(self, nodes, login):
        self.await_reply(nodes[0], login, f"SET k {VALUE}", b"OK")
        for node in nodes:
            self.await_value(node, login)

    def test_a_shared_requirepass_is_enough(self):
        self.assert_founded(self.found(*[["--requirepass", "shared"]] * 3), "shared")

    def test_a_shared_administrator_is_enough(self):
        users = self.servers.directory / "users.acl"
        users.write_text("user default off\nuser admin on >shared ~* &* +@all\n")
        self.assert_founded(self.found(*[["--aclfile", users]] * 3), "admin shared")

    def test_a_founder_without_the_password_gets_nothing(self):
        options = ["--require-all-founders", "no"]
        protected = [*options, "--requirepass", "shared"]
        *members, stranger = self.found(protected, protected, options)
        self.assert_founded(members, "shared")
        self.await_log(stranger, "give all nodes the same requirepass or cluster-secret")
        self.servers.kill(stranger)
        self.assert_has_no_copy(stranger)
        self.await_value(self.relaunch(stranger, "--requirepass", "shared"), "shared")

    def test_a_late_founder_of_a_cluster_that_got_a_password_joins_with_it(self):
        flags = ["--require-all-founders", "no"]
        *members, late = self.found(flags, flags, [*flags, "--cluster-secret", "keeps-it-out"])
        self.assert_founded(members, None)
        self.servers.kill(late)
        del late.command[-2:]
        self.await_reply(members[0], None, "ACL SETUSER default >first", b"OK")
        for node in members:
            self.await_value(node, "first")
        late.output.write_text("")
        late = self.relaunch(late)
        self.await_log(late, UNPROVEN)
        self.servers.kill(late)
        self.await_value(self.relaunch(late, "--join", "--join-password", "first"), "first")

    def test_a_password_that_may_not_add_members_admits_no_founder(self):
        flags = ["--require-all-founders", "no", "--requirepass", "old"]
        *members, late = self.found(flags, flags, [*flags[:2], "--requirepass", "other"])
        self.assert_founded(members, "old")
        self.servers.kill(late)
        self.await_reply(members[0], "old", "ACL SETUSER default -raft", b"OK")
        for node in members:
            self.await_value(node, "old")
        late.output.write_text("")
        late.command[-1] = "old"
        late = self.relaunch(late)
        for node in members:
            self.await_log(late, f"node {flag(node, '--id')} refuses this node: {UNPROVEN}")
        self.assert_has_no_copy(late)


if __name__ == "__main__":
    unittest.main()
