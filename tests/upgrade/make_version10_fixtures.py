"""Writes fixtures/version10.* with METASTORE, which must be 0.3.0 (`make upgrade-fixtures`)."""

import json
import pathlib
import sys
import tarfile

import redis

import version10
from checks import output_of
from nodes import FIXTURES, Nodes, info
from servers import HOST, end_on_signals, metastore_binary
from support import clients
from support.shards import Sharded
from support.waiting import until

sys.path.append(str(pathlib.Path(__file__).parents[1] / "features"))
from backup_support import await_backup  # noqa: E402


def record(archive, layout, state):
    """Adds the files of a "single" node or of a "sharded" cluster, and returns what they hold."""
    binary, expected = metastore_binary(), {}
    with Nodes() as running:
        root = running.directory
        (root / "repository").mkdir()
        options = ["--backup-dir", str(root / "repository"), "--log-archive", "yes",
                   "--log-archive-interval", "100"]
        first_line, second_line = getattr(state, "USER_LINES", (None, None))
        if first_line:
            options += ["--user", first_line]
        if layout == "sharded":
            cluster = Sharded(running, extra=options)
            cluster.move(0, 8191, 1)
            nodes, connect = [group[0] for group in cluster.groups], cluster.client
        else:
            nodes = [running.single(binary, root / "node", options)]
            state.create_index(nodes[0])

            def connect():
                return clients.connect(nodes[0])

        def add_directories(name):
            for shard, node in enumerate(nodes):
                archive.add(node.data, f"{layout}/{name}/{shard}")

        state.write(connect(), "flushed")
        expected["flushed"] = state.describe(nodes)
        output_of([binary, "backup", "--url", f"redis://{HOST}:{nodes[0].port}",
                   "--output", root / "backup"])
        for node in nodes:
            await_backup(node)
        running.stop(nodes)
        add_directories("stopped")

        for node in nodes:
            node.command = [second_line if word == first_line else word for word in node.command]
        nodes[:] = [running.restart(node) for node in nodes]
        until(lambda: state.describe(nodes) == expected["flushed"], ignoring=redis.RedisError)
        if layout == "sharded":
            cluster.groups = [[node] for node in nodes]
        state.write(connect(), "tail")
        version10.kill_a_script(nodes[0])
        if layout == "sharded":
            cluster.move(3300, 3300, 0)
        expected["with_tail"] = state.describe(nodes)
        for node in nodes:
            applied = int(info(node, "raft_applied_index"))
            until(lambda: clients.connect(node).info("persistence")["log_archive_index"] >= applied)
        for node in nodes:
            running.kill(node)
        add_directories("killed")
        for name in ("backup", "repository"):
            archive.add(root / name, f"{layout}/{name}")
        expected["commands"] = [node.command[1:] for node in nodes] if layout == "sharded" else []
    return expected


def write_fixtures(state):
    """`state` is the module that writes and describes the data. The files are named after it."""
    path = FIXTURES / state.__name__
    with tarfile.open(path.with_suffix(".tar.xz"), "w:xz") as archive:
        archive.dereference = True
        expected = {layout: record(archive, layout, state) for layout in ("single", "sharded")}
    path.with_suffix(".json").write_text(json.dumps(expected, indent=1, sort_keys=True) + "\n")


if __name__ == "__main__":
    end_on_signals()
    write_fixtures(version10)
