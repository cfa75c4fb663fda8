"""Upgrades members of 0.8.0 that differ in their passwords and options (`make upgrade-test`).

The upgrade must open no node and lock out no valid password. A cluster is written as one letter
for each member's requirepass, in the order of the upgrade, with "-" for a member that has none.
"""

import contextlib
import itertools
import socket
import subprocess
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import redis

from nodes import STEP_PATIENCE_S, Nodes, released_binary, soon
from servers import HOST, REPLY_TIMEOUT_S, end_on_signals, metastore_binary
from support.clients import address, connect
from support.versions import newest_machine_version
from support.waiting import PATIENCE_S, until
from support.web import basic, http_status, readiness

NONE = "-"
# An open node accepts every password, and may close at any moment, so NONE is tried first.
LOGINS = (NONE, "A", "B", "C")
COMBINATIONS = ("AAA", "AAB", "ABC", "AA-", "-AA", "A--", "--A", "AB-", "-AB", "---")
RELEASED_VERSION = 15
HOLD = "hold-version yes"
EVENTS = "notify-keyspace-events"


def redis_serves(node, password, user="default"):
    """Returns None if the node neither serves nor refuses, as while it restarts."""
    lines = ["DBSIZE"] if password == NONE else [f"AUTH {user} {password}", "DBSIZE"]
    with contextlib.suppress(OSError), \
            socket.create_connection((HOST, node.port), REPLY_TIMEOUT_S) as link, \
            link.makefile("rb") as replies:
        for line in lines:
            link.sendall(f"{line}\r\n".encode())
            reply = replies.readline()
            if reply.startswith((b"-NOAUTH", b"-WRONGPASS")):
                return False
            if not reply.startswith((b"+", b":")):
                return None
        return True


def http_serves(node, password):
    login = {} if password == NONE else {"Authorization": basic(f"default:{password}")}
    with contextlib.suppress(OSError):
        return {404: True, 401: False}.get(http_status(node, "/absent", **login))


def logins(node, serves=redis_serves):
    """The passwords that the node accepts, or {NONE} if it asks for none."""
    def answers():
        found = {login: serves(node, login) for login in LOGINS}
        return None not in found.values() and found

    accepted = {login for login, works in until(answers, explain=node.log_tail).items() if works}
    return {NONE} if NONE in accepted else accepted


def call(node, *command):
    password = min(logins(node))
    with connect(node, decode_responses=True,
                 password=None if password == NONE else password) as client:
        return client.execute_command(*command)


def option(node, name):
    return call(node, "CONFIG", "GET", name)[1]


def version(node):
    return call(node, "INFO", "raft")["raft_state_machine_version"]


def requirepass(letter):
    return [] if letter == NONE else [f"requirepass {letter}"]


def released_tool(*args):
    """Repeats the subcommand, which is refused until all members have announced their ports."""
    until(lambda: subprocess.run([released_binary(), *map(str, args)], check=True,
                                 stdout=subprocess.DEVNULL, timeout=PATIENCE_S),
          ignoring=subprocess.CalledProcessError, poll_s=0.2)


class UpgradeCase(unittest.TestCase):
    def setUp(self):
        self.running = self.enterContext(Nodes())
        self.nodes, self.urls = [], []

    @contextlib.contextmanager
    def variant(self, **parameters):
        with self.subTest(**parameters), Nodes() as self.running:
            self.nodes, self.urls = [], []
            yield

    def new_urls(self, count):
        self.urls += [f"http://{HOST}:{port}" for port in self.running.ports(count)]
        return self.urls[-count:]

    def launch(self, binary, *lines):
        name = f"node{len(self.nodes) + 1}"
        port, http_port = self.running.ports(2)
        config = self.running.directory / f"{name}.conf"
        config.write_text("".join(f"{line}\n" for line in (
            f"redis-port {port}", f"port {http_port}", "shutdown-notice 0", *lines)))
        command = [binary, "--config", config, "--data-dir", self.running.directory / name]
        self.nodes.append(self.running._start(name, list(map(str, command)), port, http_port))

    def await_ready(self, node):
        until(lambda: readiness(node) == 200, ignoring=OSError, explain=node.log_tail)

    def found(self, *files):
        """Founds a group of 0.8.0, with a list of lines for each member."""
        cluster = ",".join(self.new_urls(len(files)))
        for id, lines in enumerate(files, 1):
            self.launch(released_binary(), f"id {id}", f"cluster {cluster}", *lines)
        for node in self.nodes:
            self.await_ready(node)

    def edit(self, index, name, *lines):
        """Replaces the lines of an option."""
        config = self.running.directory / f"{self.nodes[index].name}.conf"
        kept = [line for line in config.read_text().splitlines() if line.split()[:1] != [name]]
        config.write_text("".join(f"{line}\n" for line in (*kept, *lines)))

    def restart(self, index, binary):
        node = self.nodes[index]
        self.running.stop([node])
        self.assertEqual(node.process.returncode, 0, node.log_tail())
        self.nodes[index] = self.running._start(node.name, [binary, *node.command[1:]], node.port,
                                                node.http_port)
        self.await_ready(self.nodes[index])

    def give_released_node(self, index, password):
        self.edit(index, "requirepass", *requirepass(password))
        self.restart(index, released_binary())

    def assert_nothing_opened_or_locked(self, before):
        for node, accepted in zip(self.nodes, before):
            if NONE not in accepted:
                self.assertIsNot(redis_serves(node, NONE), True, f"{node.name} is open")
                for password in accepted:
                    self.assertIsNot(redis_serves(node, password), False,
                                     f"{node.name} refuses {password}")

    @contextlib.contextmanager
    def watched(self, ends=frozenset()):
        """Logs in throughout the block, because a node could be open only while it starts.

        Only the passwords in `ends` may stop working.
        """
        before = [logins(node) - ends for node in self.nodes]
        done = threading.Event()

        def watch():
            while not done.wait(0.002):
                self.assert_nothing_opened_or_locked(before)

        with ThreadPoolExecutor(1) as pool:
            watcher = pool.submit(watch)
            try:
                yield
            finally:
                done.set()
            watcher.result()
        self.assert_nothing_opened_or_locked(before)

    def upgrade(self, index, hold=True, ends=frozenset()):
        self.edit(index, "hold-version", *[HOLD] * hold)
        with self.watched(ends):
            self.restart(index, metastore_binary())

    def roll_back(self, index):
        self.edit(index, "hold-version")
        with self.watched():
            self.restart(index, released_binary())

    def finish(self, nodes=None):
        """Ends the hold of one shard. A write follows, because only an entry raises the version."""
        nodes = nodes or self.nodes
        with self.watched():
            call(nodes[0], "CONFIG", "SET", "hold-version", "no")
            until(lambda: call(nodes[0], "FLUSHALL")
                  and set(map(version, nodes)) == {newest_machine_version()},
                  "the newest version", ignoring=redis.RedisError)

    def assert_soon_equal(self, read, wanted):
        until(lambda: read() == wanted, repr(wanted), explain=read, patience_s=STEP_PATIENCE_S)

    def assert_logins(self, *expected, serves=redis_serves):
        """Takes the letters of each node, or one text for all nodes."""
        wanted = [set(letters) for letters in expected] * (len(self.nodes) // len(expected))
        self.assert_soon_equal(lambda: [logins(node, serves) for node in self.nodes], wanted)

    def assert_outcome(self, passwords):
        """It must hold on both ports, and after a restart of each node with its unchanged file."""
        self.assert_logins(passwords)
        self.assert_logins(passwords, serves=http_serves)
        with self.watched():
            for index in range(len(self.nodes)):
                self.restart(index, metastore_binary())
        self.assert_logins(passwords)

    def upgrade_all(self):
        for index in range(3):
            self.upgrade(index)
        self.finish()


def accepted_midway(own, upgraded):
    """A node accepts its own password, and those of all upgraded members."""
    return [{password, *upgraded} - {NONE} or {NONE} for password in own]


class PasswordsTest(UpgradeCase):
    def test_each_combination_ends_with_all_its_passwords_on_every_node(self):
        for passwords, hold in itertools.product(COMBINATIONS, (True, False)):
            with self.variant(passwords=passwords, hold=hold):
                self.found(*map(requirepass, passwords))
                self.assert_logins(*passwords)
                for index in range(3):
                    self.upgrade(index, hold)
                    self.assert_logins(*accepted_midway(passwords, passwords[:index + 1]))
                if hold:
                    self.assertEqual(set(map(version, self.nodes)), {RELEASED_VERSION})
                self.finish()
                self.assert_outcome(set(passwords) - {NONE} or NONE)

    def test_config_set_then_leaves_one_password_whatever_the_files_say(self):
        self.found(*map(requirepass, "AB-"))
        self.upgrade_all()
        call(self.nodes[2], "CONFIG", "SET", "requirepass", "B")
        self.assertEqual(list(map(logins, self.nodes)), [{"B"}] * 3)
        self.assert_outcome("B")

    def test_a_password_from_acl_setuser_stays_beside_requirepass(self):
        self.found(*map(requirepass, "AA-"))
        call(self.nodes[0], "ACL", "SETUSER", "default", ">B")
        self.assert_logins("AB", "AB", "B")
        self.upgrade_all()
        self.assert_outcome("AB")

    def test_a_revoked_requirepass_stays_refused(self):
        self.found(*map(requirepass, "AAA"))
        call(self.nodes[0], "ACL", "SETUSER", "default", "resetpass", ">B")
        self.assert_logins("B")
        for index in range(3):
            self.upgrade(index)
            self.assert_logins("B")
        self.finish()
        self.assert_outcome("B")

    def rotate_to(self, password):
        file = self.running.directory / "new-password"
        file.write_text(password)
        released_tool("rotate", "password", file, "--overlap", 0,
                      "--url", f"redis://:A@{address(self.nodes[0])}")
        self.assert_logins(password)

    def test_a_rotated_password_stays_the_only_one(self):
        self.found(*map(requirepass, "AAA"))
        self.rotate_to("B")
        self.upgrade_all()
        self.assert_outcome("B")

    def test_a_rotated_password_that_another_requirepass_has_ended_does_not_return(self):
        self.found(*map(requirepass, "AAA"))
        self.rotate_to("B")
        for index in range(3):
            self.give_released_node(index, "C")
        self.assert_logins("C")
        for index in range(3):
            self.upgrade(index)
            self.assert_logins("C")
        self.finish()
        self.assert_outcome("C")

    def test_a_rotated_password_that_one_member_has_replaced_ends_on_all(self):
        """That member cannot know that others still have it, and prefers the closed outcome."""
        for order in ((0, 1, 2), (2, 1, 0)):
            with self.variant(order=order):
                self.found(*map(requirepass, "AAA"))
                self.rotate_to("B")
                self.give_released_node(0, "C")
                self.assert_logins("C", "B", "B")
                for index in order:
                    self.upgrade(index, ends={"B"} if index == 0 else set())
                    if index == 0:
                        self.assert_logins("C")
                self.finish()
                self.assert_outcome("C")

    def test_the_stored_passwords_stay_after_a_rollback(self):
        self.found(*map(requirepass, "AB-"))
        for index in range(3):
            self.upgrade(index)
        self.assert_logins("AB")
        for index in range(3):
            self.roll_back(index)
            self.assert_logins("AB")
        self.upgrade_all()
        self.assert_outcome("AB")

    def test_neither_a_rollback_nor_the_next_upgrade_revives_a_replaced_password(self):
        self.found(*map(requirepass, "AAB"))
        for index in range(3):
            self.upgrade(index)
        self.assert_logins("AB")
        call(self.nodes[0], "CONFIG", "SET", "requirepass", "C")
        self.assert_logins("C")
        for index in range(3):
            self.roll_back(index)
            self.assert_logins("C")
        self.upgrade_all()
        self.assert_outcome("C")

    def test_a_node_that_joins_the_release_adds_its_requirepass(self):
        for password in "AB":
            with self.variant(password=password):
                self.found(*map(requirepass, "AAA"))
                self.join_with(password)
                self.assert_logins(*accepted_midway("AAA" + password, password))
                self.upgrade_all()
                self.assert_outcome({"A", password})

    def join_with(self, password):
        with self.watched():
            self.launch(metastore_binary(), f"join {self.urls[0]}", "join-password A", HOLD,
                        f"peer-url {self.new_urls(1)[0]}", *requirepass(password))
            joiner = self.nodes[-1]
            until(lambda: self.assertIsNot(redis_serves(joiner, NONE), True)
                  or redis_serves(joiner, password), explain=joiner.log_tail)


class OptionsTest(UpgradeCase):
    LAX = ["protected-mode no", "read-consistency local"]

    def values(self, name):
        return [option(node, name) for node in self.nodes]

    def assert_values(self, wanted):
        self.assert_soon_equal(lambda: {name: self.values(name) for name in wanted}, wanted)

    def assert_values_outlast_restarts(self, wanted):
        self.assert_values(wanted)
        for index in range(3):
            self.restart(index, metastore_binary())
            self.assert_values(wanted)

    def test_members_keep_their_values_until_the_end_and_then_the_strict_one_wins(self):
        for strict in range(3):
            with self.variant(strict=strict):
                files = [[*self.LAX, f"{EVENTS} {events}"] for events in ("gE", "lK", "xE")]
                files[strict] = files[strict][len(self.LAX):]  # The defaults are strict.
                self.found(*files)
                own = {name: self.values(name) for name in ("read-consistency", EVENTS)}
                for index in range(3):
                    self.upgrade(index)
                    self.assert_values(own)
                self.assert_values({"protected-mode": [
                    "yes" if index == strict else "no" for index in range(3)]})
                self.finish()
                (events,) = soon(lambda: len(found := set(self.values(EVENTS))) == 1 and found,
                                 "one value")
                self.assertIn(events, own[EVENTS])
                for node in self.nodes[:strict] + self.nodes[strict + 1:]:
                    soon(lambda: "protected-mode 'no' of this node's configuration is not applied"
                         in node.output.read_text(), "the warning")
                self.assert_values_outlast_restarts({
                    "protected-mode": ["yes"] * 3, "read-consistency": ["linearizable"] * 3,
                    EVENTS: [events] * 3})

    def test_values_that_all_members_have_become_the_clusters(self):
        self.found(*[[*self.LAX, f"{EVENTS} xE"]] * 3)
        self.upgrade_all()
        self.assert_values_outlast_restarts({
            "protected-mode": ["no"] * 3, "read-consistency": ["local"] * 3, EVENTS: ["xE"] * 3})

    def test_the_lists_of_all_members_are_joined(self):
        lists = [[HOST, f"{name}.example"] for name in "abc"]
        self.found(*([f"http-allowed-hosts {' '.join(hosts)}"] for hosts in lists))
        self.upgrade_all()
        self.assert_soon_equal(
            lambda: [set(hosts.split()) for hosts in self.values("http-allowed-hosts")],
            [set().union(*lists)] * 3)
        self.assert_values_outlast_restarts(
            {"http-allowed-hosts": self.values("http-allowed-hosts")})

    def test_a_value_from_config_set_on_the_release_wins_over_unchanged_files(self):
        self.found(*[[f"{EVENTS} gE"]] * 3)
        call(self.nodes[1], "CONFIG", "SET", EVENTS, "xE")
        self.assert_values({EVENTS: ["xE"] * 3})
        self.upgrade_all()
        self.assert_values_outlast_restarts({EVENTS: ["xE"] * 3})


class ShardsTest(UpgradeCase):
    MEMBERS = (range(0, 3), range(3, 6))

    def found_two_shards(self, passwords):
        """The release adds only a group with the cluster's password, so the files change later."""
        for _ in self.MEMBERS:
            self.found(*[["cluster-enabled yes", *requirepass("A")]] * 3)
        call(self.nodes[0], "CONFIG", "SET", "cluster-strict", "yes")
        url = f"redis://:A@{address(self.nodes[0])}"
        released_tool("shard", "add", address(self.nodes[3]), "--url", url)
        released_tool("shard", "move", "0-99", "--to", 1, "--url", url)
        for index, password in enumerate(passwords):
            if password != "A":
                self.give_released_node(index, password)
        self.assert_logins(*passwords)

    def change_users(self, index, *command):
        until(lambda: call(self.nodes[index], "ACL", *command), ignoring=redis.RedisError)

    def delete_user_through_released_node(self, index, name):
        """Such a node cannot read the confirmation of a shard 0 that has finished the upgrade."""
        if index in self.MEMBERS[0]:
            self.change_users(index, "DELUSER", name)
        else:
            with self.assertRaisesRegex(redis.ResponseError, "^UNKNOWNOUTCOME .* upgrade it"):
                call(self.nodes[index], "ACL", "DELUSER", name)

    def assert_user(self, name, works):
        soon(lambda: all(redis_serves(node, "secret", name) is works for node in self.nodes), name)

    def test_either_shard_may_be_first_and_users_may_change_midway(self):
        for passwords, order in itertools.product(("AAAAAA", "AAAB-B"), ((0, 1), (1, 0))):
            with self.variant(passwords=passwords, order=order):
                self.found_two_shards(passwords)
                self.change_users(0, "SETUSER", "before", "on", ">secret", "+@all")
                first, last = (self.MEMBERS[shard] for shard in order)
                upgraded = []
                for members in (first, last):
                    for index in members:
                        self.upgrade(index)
                        upgraded.append(passwords[index])
                        self.assert_logins(*accepted_midway(passwords, upgraded))
                    self.finish([self.nodes[index] for index in members])
                    if members is first:
                        with self.watched():
                            self.change_users(first[0], "SETUSER", "midway", "on", ">secret",
                                              "+@all")
                            self.delete_user_through_released_node(last[0], "before")
                    self.assert_user("midway", works=True)
                    self.assert_user("before", works=False)
                self.assert_outcome(set(passwords) - {NONE})
                call(self.nodes[-1], "CONFIG", "SET", "requirepass", "C")
                self.assertEqual(list(map(logins, self.nodes)), [{"C"}] * 6)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
