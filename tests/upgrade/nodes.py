"""Starts a chosen binary on a chosen directory, for the upgrade tests."""

import os
import pathlib
import re

import servers
from checks import output_of

FIXTURES = pathlib.Path(__file__).parent / "fixtures"
# The address stored in the fixtures. A single node never connects to it, and listens elsewhere.
PEER_URL = "http://127.0.0.1:9021"


def released_binary():
    return os.path.abspath(os.environ["RELEASED_METASTORE"])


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
