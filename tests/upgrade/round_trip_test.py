"""Upgrades all nodes with hold-version, uses the cluster, and returns to the previous release.

Run it through `make round-trip-test`.
"""

import contextlib
import os
import subprocess
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import redis

import version10
import version11
import version14
from checks import output_of
from node_checks import MODULES, why_not_installed
from nodes import PEER_URL, Nodes, check, info, lead, released_binary
from servers import ROOT, ask, end_on_signals, metastore_binary
from support.clients import address, connect, run
from support.programs import cli
from support.shards import Sharded, slot_of
from support.versions import newest_machine_version
from support.waiting import PATIENCE_S, by_role, leader_of, until

sys.path.append(str(ROOT / "tests/features"))
from backup_support import await_archive  # noqa: E402

HOLD = ["--hold-version", "yes"]
JOBS = 3000


class RoundTripTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.running = self.enterContext(Nodes())
        self.root = self.running.directory
        self.counts = {f"count{tag}": 0 for tag in version10.TAGS}
        (self.root / "repository").mkdir()
        self.options = ["--log-retain", "1mb", "--log-flush", "1mb", "--log-archive", "yes",
                        "--log-archive-interval", "100", "--backup-dir", f"{self.root}/repository",
                        "--user", "app on >first ~* +@all"]

    def nodes(self):
        return [node for group in self.groups for node in group]

    def versions(self):
        return {int(info(node, "raft_state_machine_version")) for node in self.nodes()}

    def count_until(self, done):
        """A lost or repeated write fails the test. Tokens make it safe to repeat a request."""
        def increment(key):
            for node in self.nodes():
                with contextlib.suppress(OSError):
                    reply = ask(node.port, f"ONCE {key}{self.counts[key]} INCR {key}", 60)
                    if reply.startswith(":"):
                        return reply

        while not done.wait(0.01):
            for key in self.counts:
                reply = until(lambda: increment(key))
                self.counts[key] += 1
                self.assertEqual(reply, f":{self.counts[key]}")

    @contextlib.contextmanager
    def load(self):
        done = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(self.count_until, done)
            try:
                yield
            finally:
                done.set()
            writer.result()

    def describe(self, nodes=None):
        return until(lambda: version14.describe(nodes or list(map(leader_of, self.groups))),
                     ignoring=redis.RedisError)

    def replace_all(self, change):
        """Restarts one node after the other with the command that `change` returns."""
        with self.load():
            for group in self.groups:
                for index, node in enumerate(group):
                    self.running.stop([node])
                    self.assertEqual(node.process.returncode, 0, node.log_tail())
                    node.command = change(node.command[1:])
                    group[index] = self.running.restart(node)
                    until(lambda: ask(node.port, "DBSIZE", 60).startswith(":"))
                    lead(group, index, PATIENCE_S)
                    self.assertEqual(self.versions(), {self.released})

    def upgrade(self):
        (self.released,) = self.versions()
        self.replace_all(lambda flags: [metastore_binary(), *flags, *HOLD])

    def go_back(self):
        self.replace_all(lambda flags: [released_binary(), *flags[:-len(HOLD)]])
        self.assert_counts([group[0] for group in self.groups])
        for group in self.groups:
            applied = int(info(leader_of(group), "raft_applied_index"))
            with self.load():
                until(lambda: all(int(info(node, "raft_state_compared_index")) >= applied
                                  for node in group), "comparison of the state digests")
            self.assertEqual({info(node, "raft_state_differs") for node in group}, {"0"})

    def assert_counts(self, nodes):
        for key, count in self.counts.items():
            self.assertIn(f":{count}", [ask(node.port, f"INCRBY {key} 0", 60) for node in nodes])

    def fail_over_and_send_a_snapshot(self, group, key):
        leader = leader_of(group)
        last = int(info(leader, "raft_applied_index"))
        self.running.kill(leader)
        successor = leader_of([node for node in group if node is not leader])
        until(lambda: connect(successor).set(key, os.urandom(500_000))
              and int(info(successor, "raft_log_first")) > last + 100, poll_s=0)
        run(successor, "DEL", key)
        node = group[group.index(leader)] = self.running.restart(leader)
        until(lambda: info(node, "raft_snapshots_installed") != "0")

    def run_a_job_queue(self):
        self.assertEqual(why_not_installed(), "")
        ports = [str(node.port) for node in self.nodes()]
        subprocess.run(["node", ROOT / "tests/demanding/jobs.js", str(JOBS), "0", "1000", *ports],
                       env={**os.environ, "NODE_PATH": str(MODULES)}, check=True)

    def use_the_node_files(self):
        """Makes each node write the files that it keeps beside its state."""
        for node in self.nodes():
            run(node, "SAVE")
            connect(node, username="app", password="first").ping()
        run(self.groups[0][0], "ACL", "SETUSER", "app", "resetpass", ">second")

    def take_backups(self):
        output_of([metastore_binary(), "backup", "--url", address(self.groups[0][0]),
                   "--output", self.root / "backup"])
        for group in self.groups:
            await_archive(leader_of(group))

    def assert_the_release_reads_the_directories(self):
        nodes = self.nodes()
        for node in nodes:
            connect(node, username="app", password="second").ping()
        self.running.stop(nodes)
        for node in nodes:
            check(released_binary(), node.data)

    def without_counts(self, facts):
        return {key: fact for key, fact in facts.items()
                if key not in self.counts and not key.startswith(("keys", "key index"))}

    def test_three_nodes(self):
        group = self.running.released(3, "node", self.options)
        self.groups = [group]
        version14.create_index(group[0])
        version14.write(connect(group[0]), "flushed")
        self.upgrade()
        with self.load():
            version14.write(connect(by_role(group)[1]), "tail")
            self.run_a_job_queue()
            self.fail_over_and_send_a_snapshot(group, "filler")
            self.use_the_node_files()
        expected = self.describe()
        self.take_backups()
        for name in ("backup", "repository"):
            output_of([released_binary(), "restore", "--from", self.root / name,
                       "--peer-url", PEER_URL, "--data-dir", self.root / f"from-{name}"])
            node = self.running.single(released_binary(), self.root / f"from-{name}")
            until(lambda: self.assertEqual(self.describe([node]), expected) is None,
                  ignoring=AssertionError)
            self.running.stop([node])
        self.go_back()
        for node in group:
            version11.await_search(connect(node))
            self.assertEqual(self.without_counts(self.describe([node])),
                             self.without_counts(expected))
            self.assertEqual(run(node, "ZCARD", "bull:large:completed"), JOBS)
        version11.assert_usable(self, connect(group[0]), "tail")

        self.upgrade()
        for node in group:
            run(node, "CONFIG", "SET", "hold-version", "no")
        with self.load():
            until(lambda: self.versions() == {newest_machine_version()})
        self.assert_counts(group)
        print(f"{sum(self.counts.values())} counted writes and {JOBS} jobs, none lost")

    def test_two_shards(self):
        with mock.patch.dict(os.environ, METASTORE=released_binary()):
            cluster = Sharded(self.running, shards=2, nodes=3, extra=self.options)
        self.groups = cluster.groups
        cluster.move(0, 8191, 1)
        version14.write(cluster.client(), "flushed")
        self.upgrade()
        with self.load():
            version14.write(cluster.client(), "tail")
            for group, tag in zip(self.groups, reversed(version10.TAGS)):
                self.fail_over_and_send_a_snapshot(group, f"{tag}filler")
            slot = slot_of(version10.TAGS[0])
            cluster.move(slot, slot, 0)
            cluster.move(slot, slot, 1)
            self.use_the_node_files()
        expected = self.describe()
        self.take_backups()
        for name in ("backup", "repository"):
            self.assert_the_release_restores_the_shards(name, expected)
        self.go_back()
        self.assertEqual(self.without_counts(self.describe()), self.without_counts(expected))
        version11.assert_usable(self, cluster.client(), "tail")
        self.assert_the_release_reads_the_directories()
        print(f"{sum(self.counts.values())} counted writes, none lost")

    def test_the_first_upgraded_node_of_any_shard_prevents_a_new_shard(self):
        with mock.patch.dict(os.environ, METASTORE=released_binary()):
            cluster = Sharded(self.running, shards=2)
        (node,) = cluster.groups[1]
        self.running.stop([node])
        node.command = [metastore_binary(), *node.command[1:], *HOLD]
        self.running.restart(node)
        (group,) = cluster.new_group("new")
        self.assert_shard_add_obeys_the_hold(group, cluster.groups[0][0])

    def test_a_node_of_the_release_does_not_hide_the_hold_of_an_unsharded_cluster(self):
        flags = ["--cluster-enabled", "yes", "--cluster-strict", "yes"]
        with mock.patch.dict(os.environ, METASTORE=released_binary()):
            old, _, node = self.running.metastore(3, "old", flags)
        self.running.stop([node])
        node.command = [metastore_binary(), *node.command[1:], *HOLD]
        self.running.restart(node)
        (group,) = self.running.metastore(1, "new", flags)
        self.assert_shard_add_obeys_the_hold(group, old)

    def assert_shard_add_obeys_the_hold(self, group, released):
        """A new shard has the newest version, which is an obstacle only if the release lacks it."""
        result = cli("shard", "add", address(group), "--url", address(released))
        if int(info(released, "raft_state_machine_version")) < newest_machine_version():
            self.assertIn("set hold-version no", result.stderr)
        else:
            self.assertEqual(result.returncode, 0, result.stderr)

    def assert_the_release_restores_the_shards(self, name, expected):
        nodes = []
        for shard in range(len(self.groups)):
            directory = self.root / f"from-{name}{shard}"
            output_of([released_binary(), "restore", "--from", self.root / name, "--shard", shard,
                       "--data-dir", directory, "--peer-url", PEER_URL])
            nodes.append(self.running.single(released_binary(), directory,
                                             ["--cluster-enabled", "yes"], wait=False))
        output_of([released_binary(), "shard", "attach", *map(address, nodes)])
        until(lambda: self.assertEqual(self.describe(nodes), expected) is None,
              ignoring=AssertionError)
        self.running.stop(nodes)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
