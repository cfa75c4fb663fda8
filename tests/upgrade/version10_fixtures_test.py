"""Data directories, backups and log archives of release 0.3.0 open with all their state."""

import json
import pathlib
import sys
import tarfile
import unittest

import version10
from checks import output_of
from nodes import FIXTURES, PEER_URL, Nodes, check
from servers import HOST, Server, end_on_signals, metastore_binary
from waiting import until

sys.path += [str(pathlib.Path(__file__).parents[1] / name) for name in ("features", "project")]
import private_network  # noqa: E402
from shard_support import plain  # noqa: E402

BINARY = metastore_binary()


class Version10FixturesTest(unittest.TestCase):
    maxDiff = None
    data = version10  # the module that wrote the fixtures
    has_own_ports = False

    def setUp(self):
        self.running = self.enterContext(Nodes())
        self.root = self.running.directory
        path = FIXTURES / self.data.__name__
        self.expected = json.loads(path.with_suffix(".json").read_text())
        with tarfile.open(path.with_suffix(".tar.xz")) as archive:
            archive.extractall(self.root)

    def await_state(self, nodes, layout, state):
        until(lambda: self.assertEqual(self.data.describe(nodes), self.expected[layout][state])
              is None, ignoring=Exception)

    def assert_writable(self, nodes, _state):
        self.assertEqual(plain(nodes[0]).execute_command("JSON.DEL", "doc:{a}flushed:1"), 1)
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
                flags = dict(zip(words[::2], words[1::2]))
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
            output_of([BINARY, "shard", "attach", *(f"{HOST}:{node.port}" for node in nodes)])
            self.assert_serve(nodes, "sharded", state)


def main():
    # The shards' directories hold each other's addresses, so they need their original ports.
    Version10FixturesTest.has_own_ports = private_network.enter()
    end_on_signals()
    unittest.main()


if __name__ == "__main__":
    main()
