"""Writes fixtures/ with the released binary. Run it through `make upgrade-fixtures`."""

import json
import tarfile
import time

import dataset
from nodes import FIXTURES, Nodes, check, released_binary
from support.clients import Client


def main():
    binary = released_binary()
    expected = {}
    with Nodes() as nodes, tarfile.open(FIXTURES / "directories.tar.xz", "w:xz") as archive:
        directory = nodes.directory / "node"
        node = nodes.single(binary, directory)
        dataset.write(node, "flushed")
        expected["flushed"] = dataset.describe(node)
        Client(node)("SAVE")
        nodes.stop([node])
        # The backup's files are hard links to the node's, but each fixture must stand alone.
        archive.dereference = True
        archive.add((directory / "backup").rename(nodes.directory / "backup"), "backup")
        archive.add(directory, "stopped")

        node = nodes.single(binary, directory)
        dataset.write(node, "tail")
        Client(node)("LPOP", "flushed:spread:list", 7)
        Client(node)("DEL", "flushed:spread:zset")
        expected["with_tail"] = dataset.describe(node)
        nodes.kill(node)
        archive.add(directory, "killed")
        print(check(binary, directory))
    expected["written_at_s"] = time.time()
    (FIXTURES / "expected.json").write_text(json.dumps(expected, indent=1, sort_keys=True) + "\n")


if __name__ == "__main__":
    main()
