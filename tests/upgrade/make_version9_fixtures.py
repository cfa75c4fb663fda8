"""Writes fixtures/version9.* with release 1ced316. Run it through `make upgrade-fixtures`."""

import json
import tarfile
import time

import dataset
import version9
from checks import output_of
from nodes import FIXTURES, Nodes, check, info, released_binary, soon
from servers import HOST, ask
from support.clients import Client


def write(node, name):
    dataset.write(node, name)
    version9.write(node, name)
    return {"data": dataset.describe(node), "version9": version9.describe(node)}


def archived_index(node):
    fields = dict(line.split(":", 1) for line in ask(node.port, "INFO persistence").split()
                  if ":" in line)
    return int(fields["log_archive_index"])


def main():
    binary = released_binary()
    expected = {"written_at_s": time.time()}
    with Nodes() as nodes, tarfile.open(FIXTURES / "version9.tar.xz", "w:xz") as archive:
        archive.dereference = True
        directory, repository, download = (nodes.directory / name
                                           for name in ("node", "repository", "archive.msb"))
        node = nodes.single(binary, directory)
        version9.configure(node)
        expected["flushed"] = write(node, "flushed")
        output_of([binary, "backup", "--url", f"redis://{HOST}:{node.port}", "--output", download])
        archive.add(download, download.name)
        Client(node)("SAVE")
        nodes.stop([node])
        archive.add((directory / "backup").rename(nodes.directory / "saved"), "saved")
        archive.add(directory, "stopped")

        repository.mkdir()
        node = nodes.single(binary, directory, ["--backup-dir", str(repository), "--log-archive",
                                                "yes", "--log-archive-interval", "100"])
        soon(lambda: list(repository.glob("*/*/backups/*.manifest")), "the scheduled backup")
        expected["tail_begins"] = int(info(node, "raft_applied_index")) + 1
        expected["with_tail"] = write(node, "tail")
        applied = int(info(node, "raft_applied_index"))
        soon(lambda: archived_index(node) >= applied, "the log archive")
        nodes.kill(node)
        archive.add(directory, "killed")
        archive.add(repository, repository.name)
        print(check(binary, directory))
    (FIXTURES / "version9.json").write_text(json.dumps(expected, indent=1, sort_keys=True) + "\n")


if __name__ == "__main__":
    main()
