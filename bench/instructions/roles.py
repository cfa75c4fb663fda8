"""Divides the instructions of a call graph among the roles of a node's threads.

An idle I/O thread runs short tasks of the raft, log and apply roles itself (src/base/strand.h).
Work therefore belongs to the role of the nearest entry function above it, whatever its thread.
"""

import re
from collections import defaultdict
from collections.abc import Mapping

from .callgraph import CallGraph

# The I/O role also gets whatever has no entry function above it.
IO = "io"
ENTRIES = {role: re.compile(pattern) for role, pattern in {
    IO: r"metastore::net::IoLoop::Run\(",
    "raft": r"metastore::replica::(RaftRole::|RaftDriver::|.*ThreadedReplica::(TryRaft|OnTurn)\()"
            r"|metastore::.*PeerTransport::Run\(",
    "log": r"metastore::replica::LogRole::(Main|TryWrite|Do)\(",
    "apply": r"metastore::replica::ApplyRole::(Main|TryApply|TryTurn|Do)\(",
    "commit": r"metastore::engine::BatchWriter::(Write|Encode\w*)\(|rocksdb::DBImpl::Write",
    "flush": r"metastore::engine::(Database::Flush|FlushGuard::FlushAll)\("
             r"|rocksdb::DBImpl::BackgroundCallFlush\(",
}.items()}

# Each pass carries the roles at least one call further down. Recursion rules out a single pass.
PASSES = 40

Shares = dict[str, float]  # by role; they add up to 1


def by_role(graph: CallGraph) -> dict[str, float]:
    shares = shares_by_function(graph)
    instructions = dict.fromkeys(ENTRIES, 0.0)
    for function, exclusive in graph.exclusive.items():
        for role, share in (shares.get(function) or {IO: 1}).items():
            instructions[role] += share * exclusive
    return instructions


def shares_by_function(graph: CallGraph) -> dict[str, Shares]:
    shares = {function: {role: 1.0} for function in {*graph.exclusive, *graph.inclusive}
              for role, entry in ENTRIES.items() if entry.match(function)}
    others = [function for function in graph.inclusive if function not in shares]
    for _ in range(PASSES):
        for function in others:
            shares[function] = blend(graph.inclusive[function], shares)
    return shares


def blend(cost_by_caller: Mapping[str, int], shares: Mapping[str, Shares]) -> Shares:
    """A function that several roles call is divided by what their calls cost."""
    weights: dict[str, float] = defaultdict(float)
    for caller, cost in cost_by_caller.items():
        for role, share in shares.get(caller, {}).items():
            weights[role] += share * cost
    total = sum(weights.values())
    return {role: weight / total for role, weight in weights.items() if weight > 0}
