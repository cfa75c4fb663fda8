"""hold-version, on the data of 0.8.0, which lacks the ACL names of the next version.

round_trip_test.py returns to a real release.
"""

import shutil
import unittest

from checks import output_of
from nodes import Nodes, info, lead
from servers import HOST, ask, end_on_signals, metastore_binary
from support.clients import address, run
from support.nodes import crash, launch_and_wait
from support.programs import cli
from support.versions import newest_machine_version
from support.waiting import PATIENCE_S, until, until_writable
from support.web import page

HELD = 15
HOLD = ("--hold-version", "yes")
NEW_COMMAND = "ACL SETUSER new +vadd"


def versions(nodes):
    """Each node writes first, because only an entry can raise the version."""
    for node in nodes:
        until_writable(node)
    return {int(info(node, "raft_state_machine_version")) for node in nodes}


def holds(nodes):
    return {run(node, "CONFIG", "GET", "hold-version")[1].decode() for node in nodes}


class HoldVersionTest(unittest.TestCase):
    def setUp(self):
        self.running = self.enterContext(Nodes())
        self.running.unpack("version15.tar.xz")
        self.root = self.running.directory

    def restored(self, *flags):
        url = f"http://{HOST}:{self.running.ports(1)[0]}"
        output_of([metastore_binary(), "restore", "--from", self.root / "single/backup",
                   "--peer-url", url, "--data-dir", self.root / "first"])
        return launch_and_wait(self.running, "first", *flags), url

    def joined(self, name, url, *flags):
        node = launch_and_wait(self.running, name, "--join", url, "--peer-url",
                               f"http://{HOST}:{self.running.ports(1)[0]}", *flags)
        until(lambda: "learner" not in info(node, "raft_role")
              and ask(node.port, "SET joined 1") == "+OK")
        return node

    def test_a_node_holds_the_version_and_says_so_until_it_is_released(self):
        node = self.running.single(metastore_binary(), self.root / "single/killed/0", HOLD)
        node = crash(self.running, node)
        self.assertEqual(versions([node]), {HELD})
        self.assertIn("metastore_raft_version_held 1", page(node, "/-/metrics"))
        self.assertIn(f"held at {HELD}", page(node, "/-/status.txt"))
        self.assertRegex(cli("doctor", "--url", address(node)).stdout,
                         f"ok +version +state machine held at {HELD}.*hold-version no")
        self.assertRegex(ask(node.port, NEW_COMMAND), "^-ERR .* version 16: set hold-version no")
        run(node, "CONFIG", "SET", "hold-version", "no")
        until(lambda: ask(node.port, NEW_COMMAND) == "+OK")
        run(node, "CONFIG", "SET", "hold-version", "yes")
        node = crash(self.running, node)
        self.assertEqual(versions([node]), {newest_machine_version()})
        self.assertEqual(info(node, "raft_version_held"), "0")
        self.assertNotIn("held at", cli("doctor", "--url", address(node)).stdout)

    def test_data_of_an_older_release_is_held_at_the_version_of_the_previous_one(self):
        self.running.unpack("directories.tar.xz")
        node = self.running.single(metastore_binary(), self.root / "killed", HOLD)
        self.assertEqual(versions([node]), {HELD})

    def test_one_member_holds_it_under_every_leader_and_while_it_is_down(self):
        first, url = self.restored(*HOLD)
        nodes = [first, self.joined("second", url), self.joined("third", url, *HOLD)]
        first.command = first.command[:-len(HOLD)]
        nodes[0] = crash(self.running, first)
        for index in range(3):
            lead(nodes, index, PATIENCE_S)
            self.assertEqual(versions(nodes), {HELD})
        until(lambda: {info(node, "raft_version_held") for node in nodes} == {"1"})
        self.running.kill(nodes[2])
        self.assertEqual(versions(nodes[:2]), {HELD})
        nodes[:2] = [crash(self.running, node) for node in nodes[:2]]
        self.assertEqual(versions(nodes[:2]), {HELD})
        nodes[2] = self.running.restart(nodes[2])
        self.assertEqual(versions(nodes), {HELD})
        run(nodes[2], "CONFIG", "SET", "hold-version", "no")
        until(lambda: all(ask(node.port, NEW_COMMAND) == "+OK" for node in nodes))

    def held_by_the_third(self):
        """Returns three members, of which only the last asks for the hold."""
        first, url = self.restored(*HOLD)
        nodes = [first, self.joined("second", url), self.joined("third", url, *HOLD)]
        first.command = first.command[:-len(HOLD)]
        nodes[0] = crash(self.running, first)
        self.assert_held(nodes)
        return nodes

    def assert_held(self, nodes):
        until(lambda: holds(nodes) == {"yes"})
        for index in range(len(nodes)):
            lead(nodes, index, PATIENCE_S)
            self.assertEqual(versions(nodes), {HELD})
        until(lambda: {info(node, "raft_version_held") for node in nodes} == {"1"})

    def assert_released(self, nodes):
        until(lambda: versions(nodes) == {newest_machine_version()})
        until(lambda: holds(nodes) == {"no"})

    def restart_together(self, nodes):
        for node in nodes:
            self.running.kill(node)
        return [self.running.restart(node) for node in nodes]

    def test_the_hold_outlasts_a_removed_holder_and_a_restart_of_all_others(self):
        *others, holder = self.held_by_the_third()
        lead(others, 0, PATIENCE_S)
        self.running.kill(holder)
        until(lambda: ask(others[0].port, "RAFT REMOVE 3") == "+OK")
        self.assert_held(others)
        others = self.restart_together(others)
        self.assert_held(others)
        run(others[0], "CONFIG", "SET", "hold-version", "no")
        self.assert_released(others)

    def test_the_hold_outlasts_a_replaced_holder_and_a_restart_of_all_members(self):
        nodes = self.held_by_the_third()
        holder = nodes[2]
        self.running.kill(holder)
        shutil.rmtree(holder.data)
        holder.command[-len(HOLD):] = ["--replace-empty-member", "yes", "--id", "3"]
        nodes[2] = self.running.restart(holder)
        until_writable(nodes[2])
        self.assert_held(nodes)
        nodes = self.restart_together(nodes)
        self.assert_held(nodes)
        run(nodes[2], "CONFIG", "SET", "hold-version", "no")
        self.assert_released(nodes)

    def test_config_set_on_a_follower_ends_the_hold_of_all_members_whatever_their_files_say(self):
        first, url = self.restored(*HOLD)
        nodes = [first, self.joined("second", url, *HOLD), self.joined("third", url)]
        lead(nodes, 0, PATIENCE_S)
        until(lambda: holds(nodes) == {"yes"})
        run(nodes[2], "CONFIG", "SET", "hold-version", "no")
        self.assert_released(nodes)
        self.assert_released(self.restart_together(nodes))

    def test_a_hold_from_config_set_outlasts_the_flag_and_a_restart_of_all_members(self):
        nodes = self.held_by_the_third()
        run(nodes[1], "CONFIG", "SET", "hold-version", "yes")
        del nodes[2].command[-len(HOLD):]
        self.assert_held(self.restart_together(nodes))

    def test_the_only_holder_ends_the_hold_by_a_restart_without_the_option(self):
        nodes = self.held_by_the_third()
        del nodes[2].command[-len(HOLD):]
        nodes[2] = crash(self.running, nodes[2])
        self.assert_released(nodes)

    def test_doctor_names_an_option_that_is_still_per_node(self):
        first, url = self.restored(*HOLD)
        self.joined("second", url, "--moving-address", "announced")
        self.assertIn("moving-address differs: 'none' on node 1, 'announced' on node 2",
                      " ".join(cli("doctor", "--url", address(first)).stdout.split()))

    def test_options_that_the_previous_release_lacks_wait_for_the_end_of_the_hold(self):
        node, _ = self.restored(*HOLD)
        commands = [f"CONFIG SET {name} 1=5000"
                    for name in ("user-max-rate", "user-max-connections", "maxmemory-databases")]
        until_writable(node)
        for command in commands:
            self.assertRegex(ask(node.port, command), "^-ERR .* version 16: set hold-version no")
        run(node, "CONFIG", "SET", "hold-version", "no")
        until(lambda: all(ask(node.port, command) == "+OK" for command in commands))

    def test_a_new_cluster_starts_at_the_newest_version(self):
        for count in (1, 3):
            nodes = self.running.metastore(count, f"new{count}", HOLD)
            self.assertEqual(versions(nodes), {newest_machine_version()})
            self.assertEqual({info(node, "raft_version_held") for node in nodes}, {"0"})

    def test_no_shard_is_added_while_the_version_is_held(self):
        in_cluster_mode = ("--cluster-enabled", "yes", "--cluster-strict", "yes")
        first, url = self.restored(*in_cluster_mode, *HOLD)
        run(first, "FLUSHALL")
        for index in run(first, "FT._LIST"):
            run(first, "FT.DROPINDEX", index)
        others = [self.joined(name, url, *in_cluster_mode) for name in ("second", "third")]
        (group,) = self.running.metastore(1, "group", in_cluster_mode + HOLD)

        def add():
            return cli("shard", "add", address(group), "--url", address(others[0]))

        self.assertIn("set hold-version no", add().stderr)
        self.running.kill(first)
        others = [crash(self.running, node) for node in others]
        versions(others)
        self.assertIn("set hold-version no", add().stderr)
        first = self.running.restart(first)
        versions([first, *others])
        until(lambda: {info(node, "raft_version_held") for node in others} == {"1"})
        run(others[0], "ACL", "SETUSER", "default", "-info")  # the tool cannot see the upgrade
        self.assertIn("set hold-version no", add().stderr)
        for node in (first, *others):  # Each replies when it has applied the change itself.
            run(node, "ACL", "SETUSER", "default", "+info")
        run(first, "CONFIG", "SET", "hold-version", "no")
        until(lambda: {info(node, "raft_version_held") for node in (first, *others)} == {"0"})
        until(lambda: versions([first, *others]) == {newest_machine_version()})
        self.running.kill(others[1])
        added = add()
        self.assertEqual(added.returncode, 0, added.stderr)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
