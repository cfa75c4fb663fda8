"""Starts a chosen binary on a chosen directory, for the upgrade tests."""

import os
import pathlib
import re
import time

import servers
from checks import output_of

FIXTURES = pathlib.Path(__file__).parent / "fixtures"
# The address stored in the fixtures. A single node never connects to it, and listens elsewhere.
PEER_URL = "http://127.0.0.1:9021"
YEAR_2090_S = 3_786_912_000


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
    return re.search(rf"^{field}:(.*)\r$", servers.ask(node.port, "INFO server raft", 60), re.M)[1]


def check(binary, directory):
    """The report of `metaStore check`; raises if the directory is damaged."""
    return output_of([binary, "check", "--data-dir", directory]).decode()


class Nodes(servers.Servers):
    def single(self, binary, directory, extra=()):
        port, http_port, peer_port = self.ports(3)
        command = [binary, "--data-dir", str(directory), "--cluster", PEER_URL,
                   "--peer-listen", f"{servers.HOST}:{peer_port}",
                   "--redis-port", str(port), "--port", str(http_port), *extra]
        return self._serving(self._start(directory.name, command, port, http_port))

    def replace(self, node, binary):
        """Restarts a node with another binary, and waits until it serves reads."""
        self.stop([node])
        assert node.process.returncode == 0, node.log_tail()
        node.command[0] = binary
        return self._serving(self.restart(node))

    def _serving(self, node):
        self._wait_for(node, "EXISTS absent", ":0")
        return node
