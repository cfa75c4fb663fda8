"""Writes fixtures/runaways.tar.xz with RELEASED_METASTORE, which must be 1ced316.

Its log ends in a committed entry on which that release aborts, also at each restart: the scripts
in it are rolled back one after another, and together they use up the entry's version numbers.
"""

import os
import socket
import tarfile

import servers
from nodes import FIXTURES, Nodes, released_binary
from support.clients import Client
from support.resp import encode

# Each turn takes one version for the bitmap and one for its remains.
SCRIPT = "while true do redis.call('SETBIT', KEYS[1], 131072, 1) redis.call('DEL', KEYS[1]) end"
CALLS = 300


def main():
    os.environ["METASTORE_COMMAND_MEMORY"] = "32mb"
    with Nodes() as nodes:
        directory = nodes.directory / "runaways"
        node = nodes.single(released_binary(), directory)
        call = Client(node)
        call("SETBIT", "before", 131072, 1)
        pipeline = encode(("EVAL", SCRIPT, "1", "temporary")) * CALLS
        pipeline += encode(("SETBIT", "after", "131072", "1"))
        with socket.create_connection((servers.HOST, node.port)) as client:
            client.sendall(pipeline)
            node.process.wait(600)
        assert "versions_" in node.output.read_text(), node.log_tail()
        with tarfile.open(FIXTURES / "runaways.tar.xz", "w:xz") as archive:
            archive.add(directory, directory.name)


if __name__ == "__main__":
    servers.end_on_signals()
    main()
