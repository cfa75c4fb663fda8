"""Sends snapshots in both directions between METASTORE and each of two other builds, and between
those two. Run it through `make platform-test`."""

import itertools
import random
import sys

import dataset
from nodes import Nodes, check, info, lead, soon
from servers import ask, end_on_signals, metastore_binary
from support.clients import Client

OPTIONS = ["--log-retain", "0", "--log-flush", "1mb", "--election-timeout", "3000"]
MAX_FILLER_WRITES = 2000
FILLER_BYTES = 256 << 10


def compact_log_past(leader, index):
    call = Client(leader)
    for count in range(MAX_FILLER_WRITES):
        call("SET", f"filler{count % 8}", random.Random(count).randbytes(FILLER_BYTES))
        if int(info(leader, "raft_log_first")) > index:
            return
    raise AssertionError("the leader did not compact its log")


def exchange(running, nodes, sender, receiver):
    # Unless it restarts, a node that has sent a snapshot keeps its log for a minute.
    leader = nodes[sender] = running.replace(nodes[sender], nodes[sender].command[0])
    lead(nodes, sender)
    running.stop([nodes[receiver]])
    dataset.write(leader, f"from{sender}to{receiver}")
    compact_log_past(leader, int(info(leader, "raft_applied_index")))
    follower = nodes[receiver] = running.restart(nodes[receiver])
    soon(lambda: int(info(follower, "raft_snapshots_installed")) > 0, "a snapshot")
    assert info(leader, "raft_role") == "leader"
    assert dataset.describe(follower) == dataset.describe(leader)
    print(f"passed: snapshot from {leader.command[0]} to {follower.command[0]}", flush=True)


def main(binaries):
    with Nodes() as running:
        founders = running.metastore(len(binaries), extra=OPTIONS)
        nodes = [running.replace(node, binary) for node, binary in zip(founders, binaries)]
        for sender, receiver in itertools.permutations(range(len(nodes)), 2):
            exchange(running, nodes, sender, receiver)
        for node in nodes:
            assert ask(node.port, "SAVE", 60) == "+OK"
            assert info(node, "raft_state_differs") in ("", "0")
        running.stop(nodes)
        for node, binary in itertools.product(nodes, binaries):
            check(binary, node.data)
            check(binary, node.data / "backup")
        print("passed: every build verifies the directory and the backup of every build")


if __name__ == "__main__":
    end_on_signals()
    main([metastore_binary(), *sys.argv[1:]])
