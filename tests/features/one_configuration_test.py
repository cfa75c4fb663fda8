"""A cluster has one password and one value of each cluster option, whatever single files say."""

import dataclasses
import itertools
import re
import unittest

import servers
from support.cases import ServersCase
from support.configured_clusters import ConfiguredCluster, Refusal, accepts, plain
from support.nodes import launch
from support.resp import Wire
from support.shards import Sharded
from support.waiting import until
from support.web import basic, http_status, request

PASSWORDS = ("a", "b", "c")
GIGABYTE = str(1 << 30)
EVERYTHING = "~* &* +@all"


def call(node, *commands):
    """The last reply on a new connection."""
    with Wire(node) as wire:
        return [plain(reply) for reply in wire.pipeline(commands)][-1]


class ConfigurationCase(ServersCase):
    def found(self, *files, flags=()):
        self.cluster = ConfiguredCluster(self.servers, *flags)
        self.addCleanup(self.cluster.kill_all)
        self.cluster.found(*files)

    def command(self, line, number=1):
        """Returns when all members have applied it."""
        self.cluster.pipeline(number, line)
        self.cluster.catch_up()

    def assert_passwords(self, expected, user="default", nodes=None):
        """`expected` has a letter for each password that works. Nobody gets in without one."""
        for node in nodes or self.cluster.nodes.values():
            self.assertEqual("".join(each for each in PASSWORDS if accepts(node, each, user)),
                             expected, node.name)
            self.assertFalse(user == "default" and accepts(node, None), node.name)

    def assert_open(self):
        for node in self.cluster.nodes.values():
            self.assertTrue(accepts(node, None), node.name)

    def assert_options(self, expected):
        for number in self.cluster.nodes:
            self.assertEqual(self.cluster.options(number, *expected), expected, f"node {number}")

    def await_log(self, number, pattern):
        until(lambda: re.search(pattern, self.cluster.log(number)), repr(pattern),
              explain=self.cluster.nodes[number].log_tail)


class ConfigSetTest(ConfigurationCase):
    def test_requirepass_is_in_force_on_every_node_and_port_when_it_has_replied(self):
        self.found(*({"sentinel-port": port} for port in self.servers.ports(3)))
        nodes = list(self.cluster.nodes.values())
        sentinels = [dataclasses.replace(node, port=int(self.cluster.read(number)["sentinel-port"]))
                     for number, node in self.cluster.nodes.items()]
        # A refused login makes a node catch up, so each kind of port must be asked first in turn.
        for first, number in itertools.product((nodes, sentinels, "HTTP"), self.cluster.nodes):
            for old, new in "ba", "ab":
                self.cluster.call(number, "CONFIG", "SET", "requirepass", new)
                if first == "HTTP":
                    self.assertEqual(self.http_statuses(old), [401] * 3)
                else:
                    self.assertEqual([accepts(node, old) for node in first], [False] * 3)
                self.assert_passwords(new, nodes=nodes + sentinels)
                self.assertEqual(self.http_statuses(new), [200] * 3)
        for number in self.cluster.nodes:
            self.cluster.call(number, "CONFIG", "SET", "requirepass", "")
            self.assert_open()
            self.cluster.call(number, "CONFIG", "SET", "requirepass", "c")
            self.assertEqual([http_status(node, "/probe") for node in nodes], [401] * 3)

    def http_statuses(self, password):
        return [http_status(node, "/probe", Authorization=basic(f"default:{password}"))
                for node in self.cluster.nodes.values()]

    def test_requirepass_and_options_are_in_force_in_other_shards_when_it_has_replied(self):
        nodes = [node for group in Sharded(self.servers, 2, nodes=2).groups for node in group]
        login = ()
        for turn, setter in enumerate(nodes * 2):
            new, events = PASSWORDS[turn % 2], ("gE", "lK")[turn % 2]
            command = f"CONFIG SET requirepass {new} notify-keyspace-events {events}"
            if turn < len(nodes):
                self.assertEqual(call(setter, *login, command), "OK")
            else:
                self.assertEqual(call(setter, *login, "MULTI", command, "EXEC"), ["OK"])
            old = PASSWORDS[1 - turn % 2]
            self.assertEqual([accepts(node, old) for node in nodes], [False] * len(nodes), turn)
            self.assert_passwords(new, nodes=nodes)
            login = (f"AUTH {new}",)
            for node in nodes:
                self.assertEqual(call(node, *login, "CONFIG GET notify-keyspace-events")[1],
                                 events, node.name)

    def test_requirepass_ends_the_other_passwords_for_good_but_no_connection(self):
        self.found(*[{"requirepass": "a"}] * 3)
        self.command("ACL SETUSER default >b")
        self.assert_passwords("ab")
        with Wire(self.cluster.nodes[3]) as earlier:
            plain(earlier.call("AUTH", "a"))
            self.cluster.call(2, "CONFIG", "SET", "requirepass", "c")
            self.assert_passwords("c")
            self.assertEqual(plain(earlier.call("GET", "probe")), "1")
        self.assertEqual([self.cluster.options(number, "requirepass")["requirepass"]
                          for number in self.cluster.nodes], ["", "c", ""])
        self.cluster.restart(2, kill=True)
        self.cluster.repair_while_running(3)
        self.assert_passwords("c")

    def test_nothing_changes_without_a_quorum(self):
        self.found(*[{"requirepass": "a"}] * 2, flags=("--request-timeout", 1000))
        before = self.cluster.options(1, "timeout", "maxmemory", "maxclients")
        self.cluster.stop(2, kill=True)
        # A node that still knows a leader would propose the change, and not learn the outcome.
        until(lambda: "raft_leader:0" in self.cluster.call(1, "INFO", "raft"))
        for change in "requirepass b", "timeout 3600", "maxmemory 1gb":
            with self.assertRaisesRegex(Refusal, "^CLUSTERDOWN"):
                self.cluster.pipeline(1, f"CONFIG SET maxclients 77 {change}")
        self.assertEqual(self.cluster.options(1, *before), before)
        self.assert_passwords("a", nodes=[self.cluster.nodes[1]])
        self.cluster.start(2)
        self.cluster.catch_up()
        self.assert_options(before)
        self.assert_passwords("a")

    def test_a_rewrite_without_a_quorum_is_no_edit_at_a_later_start(self):
        self.found({}, {}, flags=("--request-timeout", 500))
        self.command("CONFIG SET timeout 100")
        self.cluster.stop(2, kill=True)
        until(lambda: "raft_leader:0" in self.cluster.call(1, "INFO", "raft"))
        self.cluster.call(1, "CONFIG", "REWRITE")
        with self.assertRaisesRegex(Refusal, "^CLUSTERDOWN"):  # as long as the record has waited
            self.cluster.call(1, "SET", "k", "v")
        self.cluster.start(2)
        self.cluster.catch_up()
        # The next attempt is due after one request timeout, which this wait outlasts.
        self.assertIsNone(self.cluster.call(1, "BLPOP", "nothing", 1))
        self.command("CONFIG SET timeout 0")
        self.cluster.restart(1)
        self.assert_options({"timeout": "0"})

    def test_inside_multi_only_options_that_decide_no_write_can_change(self):
        self.found({}, {}, {})
        replies = self.cluster.pipeline(2, "MULTI", "SET k v",
                                        "CONFIG SET notify-keyspace-events E$", "EXEC")
        self.assertEqual(replies[-1], ["OK", "OK"])
        self.assert_options({"notify-keyspace-events": "$E"})
        with Wire(self.cluster.nodes[3]) as listener:
            listener.call("SUBSCRIBE", "__keyevent@0__:set")
            self.cluster.call(1, "SET", "later", 1)
            self.assertEqual(plain(listener.read())[-1], "later")
        with self.assertRaisesRegex(Refusal, "MULTI|transaction"):
            self.cluster.pipeline(2, "MULTI", "CONFIG SET maxmemory 1gb", "EXEC")
        self.cluster.catch_up()
        self.assert_options({"maxmemory": "0"})


class FilesTest(ConfigurationCase):
    FOREIGN = {"maxmemory": "10kb", "maxmemory-policy": "allkeys-random", "protected-mode": "no",
               "requirepass": "b", "user shop": f"on >b {EVERYTHING}",
               "user guest": f"on >b {EVERYTHING}"}

    def found_with_keys(self):
        self.found(*[{"requirepass": "a", "user shop": f"on >a {EVERYTHING}"}] * 3)
        self.cluster.pipeline(1, *(f"SET key:{n} {'x' * 1000}" for n in range(100)))

    def assert_adopted(self, number):
        self.assert_options({"maxmemory": "0", "maxmemory-policy": "noeviction",
                             "protected-mode": "yes"})
        self.assert_passwords("a")
        self.assert_passwords("a", "shop")
        self.assert_passwords("", "guest")
        self.assertEqual(len(self.cluster.call(number, "KEYS", "key:*")), 100)

    def assert_warned(self, number):
        for name, own, clusters in (("maxmemory", "10kb|10240", "0"),
                                    ("protected-mode", "no", "yes")):
            self.await_log(number, f"{name} '({own})' of this node's configuration is not "
                                   f"applied: the cluster has '{clusters}'")
        for name in "requirepass", "user shop", "user guest":
            self.await_log(number, f" W .*{name}")
        metrics = request(self.cluster.nodes[number], "/-/metrics",
                          Authorization=basic("default:a"))
        self.assertIn('metastore_alarm{name="user_line_ignored"} 1', metrics[1])

    def test_a_joiners_file_changes_nothing_until_it_is_edited(self):
        self.found_with_keys()
        self.cluster.join(4, self.FOREIGN)
        self.assert_adopted(4)
        self.assert_warned(4)
        self.cluster.restart(4)
        self.assert_adopted(4)
        self.cluster.restart(4, {**self.FOREIGN, "maxmemory": "1gb", "requirepass": "c",
                                 "user shop": f"on >c {EVERYTHING}"})
        self.assert_options({"maxmemory": GIGABYTE, "maxmemory-policy": "noeviction"})
        self.assert_passwords("c")
        self.assert_passwords("c", "shop")
        self.assert_passwords("", "guest")

    def test_the_file_of_a_replacement_changes_nothing(self):
        self.found_with_keys()
        self.cluster.replace(2, self.FOREIGN)
        self.assert_adopted(2)
        self.assert_warned(2)

    def test_a_repair_leaves_an_edit_of_the_file_to_the_next_start(self):
        self.found_with_keys()
        self.cluster.write(3, {**self.FOREIGN, "maxmemory": "1gb"})
        for repair in self.cluster.repair_while_running, self.cluster.repair_at_start:
            repair(3)
            self.assert_adopted(3)
        self.await_log(3, "maxmemory .* is not applied")
        self.cluster.restart(3)
        self.assert_options({"maxmemory": GIGABYTE})
        self.assert_passwords("b")
        self.assert_passwords("b", "guest")

    def test_founders_that_differ_get_all_passwords_and_the_strict_guards(self):
        lax = {"protected-mode": "no", "enable-debug-command": "yes", "read-consistency": "local",
               "http-commands": "yes"}
        self.found({**lax, "maxmemory": "1gb"},
                   {**lax, "maxmemory": "2gb", "requirepass": "a", "http-commands": "no"},
                   {"requirepass": "b", "timeout": "3600"})
        self.assert_passwords("ab")
        self.assert_options({"protected-mode": "yes", "enable-debug-command": "no",
                             "read-consistency": "linearizable", "http-commands": "no",
                             "timeout": "3600"})
        chosen = self.cluster.options(3, "maxmemory")
        self.assert_options(chosen)
        loser = {GIGABYTE: 2, str(2 << 30): 1}[chosen["maxmemory"]]
        self.await_log(loser, "maxmemory .* is not applied")
        with self.assertRaisesRegex(Refusal, "DEBUG command not allowed"):
            self.cluster.call(1, "DEBUG", "SLEEP", 0)

    def test_a_founder_that_starts_late_undoes_no_command(self):
        urls = ",".join(f"http://{servers.HOST}:{port}" for port in self.servers.ports(3))

        def start(number):
            return launch(self.servers, f"node{number}", "--id", number, "--cluster", urls,
                          "--require-all-founders", "no", "--maxmemory", "1mb", "--timeout", 100)

        def await_service(node):
            until(lambda: call(node, "SET k v"), ignoring=(OSError, Refusal), explain=node.log_tail)

        first, _ = start(1), start(2)
        await_service(first)
        changes = {"maxmemory": GIGABYTE, "timeout": "0", "protected-mode": "no"}
        call(first, ["CONFIG", "SET", *itertools.chain(*changes.items())])
        late = start(3)
        await_service(late)
        self.assertEqual({name: call(late, f"CONFIG GET {name}")[1] for name in changes}, changes)

    def test_a_removed_requirepass_opens_nothing(self):
        self.found({"requirepass": "a"})
        for file in {}, {"requirepass": ""}:
            self.cluster.restart(1, file)
            self.assert_passwords("a")

    def test_nopass_in_a_line_opens_nothing_beside_requirepass(self):
        file = {"requirepass": "a", "user default": f"on nopass {EVERYTHING}"}
        self.found(file, file)
        self.assert_passwords("a")
        self.cluster.restart(2, {**file, "user default": f"on nopass {EVERYTHING} -flushall"})
        self.assert_passwords("a")
        with self.assertRaisesRegex(Refusal, "^NOPERM"):
            call(self.cluster.nodes[1], "AUTH a", "FLUSHALL")

    def test_nopass_in_a_loaded_aclfile_opens_nothing_beside_requirepass(self):
        path = self.servers.directory / "users.acl"
        path.write_text(f"user default on nopass {EVERYTHING}\n")
        node = launch(self.servers, "node", "--requirepass", "a", "--aclfile", path)
        until(lambda: call(node, "AUTH a", "SET k v"), ignoring=(OSError, Refusal))
        self.assert_passwords("a", nodes=[node])
        path.write_text(path.read_text() + f"user shop on >b {EVERYTHING}\n")
        self.assertEqual(call(node, "AUTH a", "ACL LOAD"), "OK")
        self.assert_passwords("a", nodes=[node])
        self.assert_passwords("b", "shop", nodes=[node])

    def test_only_an_edited_aclfile_removes_a_password_that_was_set_on_another_node(self):
        path = self.servers.directory / "users.acl"
        path.write_text(f"user default on nopass {EVERYTHING}\n")
        first, second = nodes = self.servers.metastore(2, "node", ["--aclfile", str(path)])
        until(lambda: call(second, "SET k v"), ignoring=Refusal)
        call(first, "CONFIG SET requirepass a")
        self.assertEqual(call(second, "AUTH a", "ACL LOAD"), "OK")
        self.assert_passwords("a", nodes=nodes)
        path.write_text(f"user default on nopass {EVERYTHING} -flushall\n")
        self.assertEqual(call(second, "AUTH a", "ACL LOAD"), "OK")
        self.assertTrue(accepts(second, None))

    def test_a_new_line_in_one_file_replaces_a_lost_password(self):
        self.found(*[{"requirepass": "a"}] * 3)
        self.cluster.call(1, "CONFIG", "SET", "requirepass", "b")
        self.cluster.restart(2, {"requirepass": "c"})
        self.assert_passwords("c")
        self.cluster.restart(3)
        self.assert_passwords("c")

        self.command("ACL SETUSER default off")
        self.cluster.restart(2, {"requirepass": "new", "user rescue": f"on >a {EVERYTHING}"})
        self.assertFalse(accepts(self.cluster.nodes[2], "new"))
        call(self.cluster.nodes[1], "AUTH rescue a", "ACL SETUSER default on")
        self.assertTrue(accepts(self.cluster.nodes[3], "new"))


class RestoreTest(ConfigurationCase):
    def back_up(self, file, *commands):
        self.found(file)
        self.cluster.pipeline(1, *commands)
        self.backup = self.cluster.back_up(1)

    def restore(self, *files, flags=()):
        self.cluster.restore(self.backup, *files, flags=flags)

    def may(self, user, *command):
        return self.cluster.call(1, "ACL", "DRYRUN", user, *command) == "OK"

    def test_the_passwords_of_the_file_replace_those_of_the_backup(self):
        self.back_up({"requirepass": "a", "user shop": f"on >a {EVERYTHING}"},
                     "ACL SETUSER other on >a")
        self.restore({"requirepass": "b", "user shop": f"on >b {EVERYTHING}"},
                     {"requirepass": "a", "user shop": f"on >a {EVERYTHING}"},
                     {"requirepass": "c", "user shop": f"on >c {EVERYTHING}"})
        self.assert_passwords("b")
        self.assert_passwords("b", "shop")
        self.assert_passwords("a", "other")

    def test_a_stale_or_open_file_keeps_the_passwords_of_the_backup(self):
        stale = {"requirepass": "a", "user shop": f"on >a {EVERYTHING}",
                 "user gone": f"on >a {EVERYTHING}"}
        self.back_up(stale, "CONFIG SET requirepass b", "ACL SETUSER shop resetpass >b",
                     "ACL DELUSER gone")
        nopass = {f"user {name}": f"on nopass {EVERYTHING}" for name in ("default", "shop", "gone")}
        for file in stale, nopass, {}:
            self.restore(file)
            self.assert_passwords("b")
            self.assert_passwords("b", "shop")
            self.assertNotIn("gone", self.cluster.call(1, "ACL", "USERS"))

    def test_a_user_is_disabled_if_either_side_says_so(self):
        self.back_up({}, "ACL SETUSER locked off >a", "ACL SETUSER shop on >a")
        file = {"user locked": "on >b", "user shop": "off >a", "user new": "on >c"}
        self.restore(file)
        self.assert_passwords("", "locked")
        self.assert_passwords("", "shop")
        self.assert_passwords("c", "new")
        self.command("ACL SETUSER locked on")
        self.assert_passwords("b", "locked")
        self.restore(file, flags=("--restore-users", "file"))
        self.assert_passwords("b", "locked")

    def test_the_file_can_narrow_permissions_but_not_widen_them(self):
        names = ("narrower", "wider", "other")
        self.back_up({}, *(f"ACL SETUSER {name} on >a ~* +get +set" for name in names))
        self.restore({"user narrower": "on >a ~* +get", "user wider": f"on >a {EVERYTHING}",
                      "user other": "on >a ~* +get +del"})
        self.assertEqual({name: (self.may(name, "GET", "k"), self.may(name, "SET", "k", "v"),
                                 self.may(name, "DEL", "k")) for name in names},
                         {"narrower": (True, False, False), "wider": (True, True, False),
                          "other": (True, True, False)})

    def test_options_are_the_backups_except_new_values_and_strict_guards(self):
        file = {"timeout": "3600", "maxmemory": "1gb", "protected-mode": "no",
                "enable-debug-command": "yes", "read-consistency": "local"}
        self.back_up({**file, "once-retention": "400"}, "CONFIG SET timeout 7200 http-commands no")
        del file["protected-mode"]
        self.restore({**file, "maxmemory": "2gb", "enable-debug-command": "no",
                      "http-commands": "yes"})
        self.assert_options({"timeout": "7200", "once-retention": "400", "maxmemory": str(2 << 30),
                             "protected-mode": "yes", "enable-debug-command": "no",
                             "http-commands": "no", "read-consistency": "local"})

    def test_a_guard_that_the_backup_has_strict_by_default_stays_strict(self):
        self.found({"enable-debug-command": "yes"})
        self.cluster.restart(1, {})
        self.backup = self.cluster.back_up(1)
        self.restore({"enable-debug-command": "local"})
        self.assert_options({"enable-debug-command": "no"})


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main(verbosity=2)
