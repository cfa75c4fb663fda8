"""The tests that the fixtures of several releases share, as mixins for unittest.TestCase."""

import json
import unittest

import redis

import version10
import version11
from checks import output_of
from nodes import FIXTURES, PEER_URL, Nodes, check
from servers import HOST, Server, end_on_signals, metastore_binary
from support import private_network
from support.clients import address, connect
from support.resp import dictionary
from support.waiting import until
from version11 import NOTES

BINARY = metastore_binary()


class Version10Checks:
    maxDiff = None
    data = version10  # the module that wrote the fixtures
    has_own_ports = False

    def setUp(self):
        self.running = self.enterContext(Nodes())
        self.root = self.running.directory
        path = FIXTURES / self.data.__name__
        self.expected = json.loads(path.with_suffix(".json").read_text())
        self.running.unpack(f"{path.name}.tar.xz")

    def await_state(self, nodes, layout, state):
        until(lambda: self.assertEqual(self.data.describe(nodes), self.expected[layout][state])
              is None, ignoring=Exception)

    def assert_writable(self, nodes, _state):
        self.assertEqual(connect(nodes[0]).execute_command("JSON.DEL", "doc:{a}flushed:1"), 1)
        self.assertNotIn("doc:{a}flushed:1", repr(self.data.describe(nodes)))

    def assert_serve(self, nodes, layout, state):
        self.await_state(nodes, layout, state)
        self.assert_writable(nodes, state)
        self.running.stop(nodes)
        for node in nodes:
            check(BINARY, node.data)

    def test_directories_of_a_node(self):
        for name, state in (("stopped", "flushed"), ("killed", "with_tail")):
            node = self.running.single(BINARY, self.root / "single" / name / "0")
            self.assert_serve([node], "single", state)

    def test_backup_and_log_archive_of_a_node(self):
        for name, state in (("backup", "flushed"), ("repository", "with_tail")):
            output_of([BINARY, "restore", "--from", self.root / "single" / name,
                       "--peer-url", PEER_URL, "--data-dir", self.root / name])
            self.assert_serve([self.running.single(BINARY, self.root / name)], "single", state)

    def start_shard(self, directory, port, *options):
        command = [BINARY, "--data-dir", str(directory), "--cluster-enabled", "yes",
                   "--redis-port", str(port), *map(str, options)]
        return self.running.restart(Server(f"shard{port}", None, int(port), 0, None, command))

    def test_directories_of_shards(self):
        if not self.has_own_ports:
            self.skipTest("no network namespaces")
        for name, state in (("stopped", "flushed"), ("killed", "with_tail")):
            nodes = []
            for shard, words in enumerate(self.expected["sharded"]["commands"]):
                flags = dictionary(words)
                nodes.append(self.start_shard(
                    self.root / "sharded" / name / str(shard), flags["--redis-port"],
                    "--port", flags["--port"], "--cluster", flags["--cluster"]))
            self.assert_serve(nodes, "sharded", state)

    def test_backup_and_log_archives_of_shards(self):
        for name, state in (("backup", "flushed"), ("repository", "with_tail")):
            nodes = []
            for shard in range(2):
                port, http_port, peer_port = self.running.ports(3)
                directory = self.root / f"{name}{shard}"
                output_of([BINARY, "restore", "--from", self.root / "sharded" / name,
                           "--shard", shard, "--data-dir", directory,
                           "--peer-url", f"http://{HOST}:{peer_port}"])
                nodes.append(self.start_shard(directory, port, "--port", http_port))
            output_of([BINARY, "shard", "attach", *(address(node) for node in nodes)])
            self.assert_serve(nodes, "sharded", state)


class Version11Checks(Version10Checks):
    data = version11
    has_readable_checkpoint = True

    def assert_writable(self, nodes, state):
        library = redis.RedisCluster if len(nodes) > 1 else redis.Redis
        with library(HOST, nodes[0].port, socket_timeout=60) as client:
            for name in ("flushed", "tail") if state == "with_tail" else ("flushed",):
                version11.assert_usable(self, client, name)
        super().assert_writable(nodes, state)

    def test_a_node_reads_only_the_notes_that_its_search_checkpoint_lacks(self):
        unread = 0 if self.has_readable_checkpoint else NOTES["flushed"]
        for name, state, lacking in (("stopped", "flushed", unread),
                                     ("killed", "with_tail", unread + NOTES["tail"])):
            node = self.running.single(BINARY, self.root / "single" / name / "0")
            self.await_state([node], "single", state)
            self.assertEqual(version11.await_search(connect(node)), lacking)


def main():
    # The shards' directories hold each other's addresses, so they need their original ports.
    Version10Checks.has_own_ports = private_network.enter()
    end_on_signals()
    unittest.main()
