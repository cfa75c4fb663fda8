"""Starts a chosen binary on a chosen directory, for the upgrade tests."""

import os
import pathlib
import tarfile
import time
from unittest import mock

import servers
from checks import output_of
from support.resp import info_texts
from support.waiting import until

FIXTURES = pathlib.Path(__file__).parent / "fixtures"
# The address stored in the fixtures. A single node never connects to it, and listens elsewhere.
PEER_URL = "http://127.0.0.1:9021"
YEAR_2090_S = 3_786_912_000
STEP_PATIENCE_S = 30


def released_binary():
    return os.path.abspath(os.environ["RELEASED_METASTORE"])


def run_servers_in_the_future():
    """Sets the wall clock of all programs that start from now on to the year 2090.

    Tokens expire after at most 30 days. A node whose clock is behind its data keeps the remaining
    lifetimes, so the tokens, locks and TTLs of a fixture from the future are live in every run.
    """
    libraries = list(pathlib.Path("/usr/lib").glob("*/datefudge/datefudge.so"))
    if not libraries:
        raise SystemExit("datefudge is missing: run 'apt-get install datefudge'")
    os.environ.update(LD_PRELOAD=str(libraries[0]), DATEFUDGE=str(int(time.time()) - YEAR_2090_S))


def info(node, field):
    return info_texts(node, "server", "raft")[field]


def soon(condition, what):
    return until(condition, what, patience_s=STEP_PATIENCE_S, poll_s=0.02)


def lead(nodes, index, patience_s=STEP_PATIENCE_S):
    """Makes that node the leader."""
    node = nodes[index]
    until(lambda: info(node, "raft_role") == "leader"
          or servers.ask(node.port, f"RAFT TRANSFER {index + 1}") == "+OK",
          "leadership transfer", patience_s=patience_s, poll_s=0.02)


def check(binary, directory):
    """The report of `metaStore check`; raises if the directory is damaged."""
    return output_of([binary, "check", "--data-dir", directory]).decode()


class Nodes(servers.Servers):
    def unpack(self, name):
        """Extracts a fixture into `directory`."""
        with tarfile.open(FIXTURES / name) as archive:
            archive.extractall(self.directory)

    def released(self, *args, **options):
        """Like `metastore`, with the released binary."""
        with mock.patch.dict(os.environ, METASTORE=released_binary()):
            return self.metastore(*args, **options)

    def single(self, binary, directory, extra=(), wait=True):
        port, http_port, peer_port = self.ports(3)
        command = [binary, "--data-dir", str(directory), "--cluster", PEER_URL,
                   "--peer-listen", f"{servers.HOST}:{peer_port}",
                   "--redis-port", str(port), "--port", str(http_port), *extra]
        node = self._start(directory.name, command, port, http_port)
        self._wait_for(node, "PING", "+PONG")
        return self._serving(node) if wait else node

    def replace(self, node, binary):
        """Restarts a node with another binary, and waits until it serves reads."""
        self.stop([node])
        assert node.process.returncode == 0, node.log_tail()
        node.command[0] = binary
        return self._serving(self.restart(node))

    def _serving(self, node):
        self._wait_for(node, "EXISTS absent", ":0")
        return node
