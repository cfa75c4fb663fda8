"""Emptied nodes never answer as a new cluster, and strangers stop no healthy one."""

import itertools
import shutil
import unittest

import redis

import servers
from support.cases import ServersCase
from support.clients import connect
from support.nodes import launch
from support.programs import checked_tool
from support.waiting import until
from support.web import readiness

HOST = servers.HOST


class EmptiedCase(ServersCase):
    def setUp(self):
        super().setUp()
        self.urls = [f"http://{HOST}:{port}" for port in self.servers.ports(5)]
        self.names = (f"node{i}" for i in itertools.count())

    def launch(self, *flags):
        return launch(self.servers, next(self.names), *flags)

    def member(self, number, count, *flags):
        return self.launch("--id", number, "--cluster", ",".join(self.urls[:count]), *flags)

    def again(self, node):
        return self.servers._start(node.name, node.command, node.port, node.http_port)

    def wipe(self, *nodes):
        for node in nodes:
            self.servers.kill(node)
            shutil.rmtree(node.data)

    def expect(self, node, line, reply):
        """Errors may come first, but no other answer."""
        def answer():
            got = self.ask(node, line)
            return got[:1] not in ("-", "") and got

        self.assertEqual(until(answer, ignoring=OSError, explain=node.log_tail), reply)

    def ask(self, node, line):
        return servers.ask(node.port, line)

    def await_log(self, node, text):
        until(lambda: text in node.output.read_text(), explain=node.log_tail)

    def await_voters(self, node, count):
        until(lambda: self.ask(node, "RAFT MEMBERS").count("voter") == count, ignoring=OSError,
              explain=node.log_tail)

    def grow(self, first, size, *flags):
        self.expect(first, "SET order paid", "+OK")
        others = [self.member(number, size, *flags) for number in range(2, size + 1)]
        self.await_voters(first, size)
        for node in others:
            self.expect(node, "GET order", "paid")
        return others

    def await_alarm(self, node):
        until(lambda: "raft_alarm_two_histories" in self.ask(node, "INFO raft"), ignoring=OSError,
              explain=node.log_tail)


class ConfiguredTest(EmptiedCase):
    def configured(self, count):
        config = self.servers.directory / "shared.conf"
        config.write_text(f"cluster {','.join(self.urls[:count])}\n")
        return [self.launch("--config", config, "--id", i + 1) for i in range(count)]

    def test_a_cluster_is_founded_once_until_the_marks_are_deleted(self):
        for count in (1, 3):
            nodes = self.configured(count)
            for node in nodes:
                self.expect(node, "SET order paid", "+OK")
            self.wipe(*nodes)
            nodes = [self.again(node) for node in nodes]
            for node in nodes:
                self.await_log(node, "waiting: there is no cluster" if count == 1
                               else "is waiting to join a cluster")
                self.assertRaises(OSError, self.ask, node, "PING")
            self.servers.stop(nodes)
            marks = list(self.servers.directory.glob("shared.conf.founded-*"))
            self.assertEqual(len(marks), count)
            for mark in marks:
                self.assertTrue(any(str(mark) in node.output.read_text() for node in nodes))
                mark.unlink()
        for node in [self.again(node) for node in nodes]:
            self.expect(node, "GET order", "$-1")

    def test_a_first_node_that_lists_only_itself_finds_the_others(self):
        (first,) = self.configured(1)
        second, third = self.grow(first, 3)
        self.wipe(first)
        self.expect(first := self.again(first), "GET order", "paid")
        # After new-cluster, nobody dials it.
        self.await_voters(first, 3)
        self.wipe(first, third)
        self.servers.kill(second)
        checked_tool("new-cluster", "--data-dir", second.data)
        self.again(second)
        self.expect(self.again(first), "GET order", "paid")

    def test_a_node_with_the_default_url_keeps_its_mark_beside_its_directory(self):
        first = self.launch("--peer-listen", self.urls[0].removeprefix("http://"))
        self.expect(first, "SET order paid", "+OK")
        self.assertEqual(list(self.servers.directory.glob("*.founded-*")), [])
        self.assertNotRegex(self.ask(first, f"RAFT ADD 2 {self.urls[1]}"), "^-")
        self.wipe(first)
        first = self.again(first)
        self.await_log(first, "waits to rejoin")
        self.assertRaises(OSError, self.ask, first, "PING")


class FlagsTest(EmptiedCase):
    def test_a_node_that_has_joined_by_url_rejoins(self):
        first = self.member(1, 1)
        self.expect(first, "SET order paid", "+OK")
        others = [self.launch("--join", self.urls[0], "--peer-url", url) for url in self.urls[1:3]]
        self.await_voters(first, 3)
        self.wipe(others[0])
        self.expect(self.again(others[0]), "GET order", "paid")

    def test_an_emptied_voter_gives_no_vote_to_a_member_that_has_never_seen_its_disk(self):
        founders = [self.member(number, 3) for number in (1, 2, 3)]
        self.expect(founders[0], "SET order paid", "+OK")
        self.wipe(founders[0])
        self.expect(self.member(4, 4), "GET order", "paid")
        for node in founders[1:]:
            self.servers.kill(node)
        first = self.again(founders[0])
        self.await_log(first, "node 4 has data and this node is empty")
        self.await_log(first, "waiting: ")

    def test_a_second_cluster_stops_for_good_and_keeps_its_writes(self):
        first = self.member(1, 1)
        second, third = self.grow(first, 3)
        self.wipe(first)
        self.servers.kill(second)
        self.servers.kill(third)
        first = self.again(first)
        self.expect(first, "SET order new", "+OK")
        second = self.again(second)  # It has no majority.
        self.assertEqual(first.process.wait(60), 4, first.log_tail())
        self.assertIn("node 2 counts this node as a member", first.log_tail())
        self.servers.kill(second)
        self.assertEqual(self.again(first).process.wait(60), 4)

        self.again(second)
        self.again(third)
        kept = first.data.rename(self.servers.directory / "kept")
        self.expect(self.member(1, 3), "GET order", "paid")
        checked_tool("new-cluster", "--data-dir", kept, "--peer-url", self.urls[4])
        self.expect(launch(self.servers, "reader", directory=kept), "GET order", "new")

    def test_a_second_cluster_stops_after_a_change_of_the_password(self):
        first = self.member(1, 1, "--requirepass", "old")
        for number in (2, 3):
            self.await_log(self.member(number, 3, "--requirepass", "old"), "added as learner")
        with connect(first, password="old") as client:
            until(lambda: str(client.execute_command("RAFT MEMBERS")).count("voter") == 3)
            client.config_set("requirepass", "new")
        self.wipe(first)
        stranger = self.member(1, 1, "--requirepass", "other")
        self.await_log(stranger, "has not proved that it belongs")
        self.assertRegex(self.ask(stranger, "PING"), "^-NOAUTH")
        self.servers.kill(stranger)
        first = self.member(1, 1, "--requirepass", "new")
        self.assertEqual(first.process.wait(60), 4, first.log_tail())

    def test_two_emptied_nodes_yield_to_the_only_survivor(self):
        first = self.member(1, 1)
        self.expect(first, "SET order paid", "+OK")
        second = self.launch("--join", self.urls[0], "--peer-url", self.urls[1])
        self.await_voters(first, 2)
        third = self.launch("--join", self.urls[0], "--peer-url", self.urls[2])
        self.await_voters(first, 3)
        self.expect(third, "GET order", "paid")
        self.servers.kill(third)
        self.wipe(first, second)
        first, second = self.again(first), self.again(second)
        self.await_voters(first, 2)
        self.again(third)
        self.assertEqual(first.process.wait(60), 4, first.log_tail())
        until(lambda: readiness(second) == 503)


class KnockingTest(EmptiedCase):
    def test_an_old_disk_does_not_stop_the_cluster_that_was_founded_in_its_place(self):
        nodes = self.servers.metastore(3)
        self.servers.kill(nodes[2])
        old_disk = nodes[2].data.rename(self.servers.directory / "old")
        self.wipe(*nodes[:2])
        nodes = [self.again(node) for node in nodes]
        for node in nodes:
            self.expect(node, "SET order new", "+OK")
        self.wipe(nodes[2])
        old_disk.rename(nodes[2].data)
        leftover = self.again(nodes[2])
        self.assertEqual(leftover.process.wait(60), 4, leftover.log_tail())
        for node in nodes[:2]:
            until(lambda: readiness(node) == 200)
        self.expect(nodes[0], "GET order", "new")

    def test_a_node_that_has_moved_to_the_address_of_a_lost_member_is_not_stopped(self):
        first = self.member(1, 1)
        self.grow(first, 3)
        self.servers.kill(first)
        (ours,) = self.servers.metastore(name="ours")
        self.expect(ours, f"RAFT ADD 1 {self.urls[0]}", ":1")
        self.servers.kill(ours)
        ours.command[ours.command.index("--cluster") + 1] = self.urls[0]
        self.await_alarm(ours := self.again(ours))
        self.expect(ours, "SET order paid", "+OK")

    def test_a_mistyped_address_in_another_cluster_only_raises_an_alarm(self):
        ours = self.member(1, 1)
        self.expect(ours, "SET order paid", "+OK")
        theirs = self.servers.metastore(3, name="theirs")
        # This moves a member that the others have met, but at another address.
        self.expect(theirs[1], f"RAFT ADD 1 {self.urls[0]}", ":1")
        for node in (ours, *theirs[1:]):
            self.await_alarm(node)
            until(lambda: readiness(node) == 200)
            self.assertIn("two_histories", self.ask(node, "INFO raft"))
        self.expect(ours, "GET order", "paid")

    def test_a_member_that_was_made_a_cluster_by_mistake_is_the_one_that_fails(self):
        first, *others = self.servers.metastore(3)
        self.servers.kill(first)
        checked_tool("new-cluster", "--data-dir", first.data)
        first = self.again(first)
        until(lambda: "two_histories" in self.ask(first, "INFO raft") and readiness(first) == 503
              and self.ask(first, "SET k v") == "+OK", ignoring=OSError, explain=first.log_tail)
        for node in others:
            self.await_alarm(node)
            until(lambda: readiness(node) == 200)


class ShardTest(EmptiedCase):
    def sharded(self, *flags, login=""):
        nodes = [self.launch("--cluster", url, "--cluster-enabled", "yes",
                             "--cluster-strict", "yes", *flags) for url in self.urls[:2]]
        for node in nodes:
            self.await_log(node, "became leader")
        urls = [f"redis://{login}{HOST}:{node.port}" for node in nodes]
        checked_tool("shard", "add", urls[1], "--url", urls[0])
        checked_tool("shard", "move", "0-8191", "--to", 1, "--url", urls[0])
        return nodes

    def test_an_emptied_shard_with_only_flags_stops_when_another_reaches_it(self):
        for emptied, flags in ((0, ["--requirepass", "secret"]), (1, [])):
            nodes = self.sharded(*flags, login=":secret@" if flags else "")
            self.wipe(nodes[emptied])
            node = self.again(nodes[emptied])
            self.await_log(node, "counts this node as a member of another shard")
            with connect(node, password="secret" if flags else None) as client:
                until(lambda: client.config_get("cluster-slots")["cluster-slots"] == "assigned")
                self.assertRaisesRegex(redis.RedisError, "not a shard", client.get, "{b}order")
            self.servers.stop([node, nodes[1 - emptied]])

    def test_a_claim_needs_the_password(self):
        node = self.launch("--requirepass", "secret")
        self.await_log(node, "serving Redis clients")
        with connect(node, password="secret") as client:
            client.set("order", "paid")
            for proof in ("", "0" * 64):
                self.assertRegex(self.ask(node, f"SHARDLINK 0 {'a' * 40}{proof}!"), "^-WRONGSHARD")
            self.assertEqual(client.config_get("cluster-slots"), {"cluster-slots": "leader"})

    def test_shard_add_saves_the_option_in_the_files(self):
        config = self.servers.directory / "first.conf"
        config.write_text("")
        first = self.launch("--config", config, "--cluster", self.urls[0],
                            "--cluster-enabled", "yes", "--cluster-strict", "yes")
        (second,) = self.servers.metastore(1, extra=["--cluster-enabled", "yes"])
        self.expect(first, "SET order paid", "+OK")
        checked_tool("shard", "add", f"{HOST}:{second.port}", "--url", f"{HOST}:{first.port}")
        self.assertRegex(config.read_text(), "(?m)^cluster-slots assigned$")


if __name__ == "__main__":
    unittest.main()
