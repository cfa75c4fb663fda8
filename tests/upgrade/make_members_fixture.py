"""Writes fixtures/NAME.* with RELEASED_METASTORE: three members that were killed.

Each has entries in its log that its flushed state lacks. The third was killed first, so it also
lacks the last entries of the others.
"""

import json
import sys
import tarfile

import dataset
import servers
from nodes import FIXTURES, Nodes, released_binary
from support import private_network
from support.clients import Client
from support.waiting import until_writable

# The directories hold each other's addresses, so the members need these ports.
CLUSTER = ",".join(f"http://{servers.HOST}:{port}" for port in (9021, 9022, 9023))


def start_members(nodes, binary, ids):
    """Does not wait for a quorum."""
    members = []
    for number in ids:
        port, http_port = nodes.ports(2)
        command = [binary, "--id", str(number), "--cluster", CLUSTER, "--port", str(http_port),
                   "--redis-port", str(port), "--data-dir", str(nodes.directory / str(number))]
        members.append(nodes._start(f"member{number}", command, port, http_port))
    return members


def main(name):
    with Nodes() as nodes, tarfile.open(FIXTURES / f"{name}.tar.xz", "w:xz") as archive:
        members = start_members(nodes, released_binary(), (1, 2, 3))
        until_writable(members[0])
        dataset.write(members[0], "flushed")
        dataset.write(members[1], "tail")
        dataset.describe(members[2])
        nodes.kill(members[2])
        until_writable(members[0])
        for command in dataset.values("last", dataset.SIZES["packed"]):
            Client(members[0])(*command)
        expected = dataset.describe(members[1])
        for member in members[:2]:
            nodes.kill(member)
        for member in members:
            archive.add(member.data, member.data.name)
    (FIXTURES / f"{name}.json").write_text(json.dumps(expected, indent=1, sort_keys=True) + "\n")


if __name__ == "__main__":
    private_network.enter()
    servers.end_on_signals()
    main(sys.argv[1])
