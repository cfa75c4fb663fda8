"""Compares ONCE SET with SET, and lock cycles with etcd's, with all nodes on this machine."""

import argparse
import itertools
import statistics
import subprocess
from typing import Callable

from driver import ROOT, Driver, servers
import etcd
import measure

TOOLS = ROOT / "build/release/bench"
ROUNDS = 3


def compare(label: str, base: Callable[[], float], subject: Callable[[], float]) -> None:
    """Alternates the two, and prints their medians."""
    rounds = [(base(), subject()) for _ in range(ROUNDS)]
    first, second = (statistics.median(pair[i] for pair in rounds) for i in range(2))
    print(f"| {label} | {first:,.0f} | {second:,.0f} | {second / first:.2f} |", flush=True)


def bench_once(seconds: float, nodes: int) -> None:
    print("| Clients × pipeline | SET/s | ONCE SET/s | Ratio |\n|---|---|---|---|")
    runs = itertools.count(1)
    with servers.Servers() as group:
        cluster = Driver(group.metastore(nodes))

        def load(clients: int, depth: int, once: bool) -> float:
            run = next(runs)
            prefix = ["ONCE", f"{run:024}{{next}}"] if once else []  # as long as a UUID
            command = [TOOLS / "load", "--port", cluster.port, "--clients", clients,
                       "--depth", depth, "--seconds", seconds, "--seed", run,
                       *prefix, "SET", "key:{key}", "{value}"]
            return float(measure.load(command, cluster.pids, False)["rps"])

        # Tokens expire during the runs, so their removal is part of the cost.
        if servers.ask(cluster.port, "CONFIG SET once-retention 1") != "+OK":
            raise SystemExit("cannot set once-retention")
        for clients, depth in ((1, 1), (50, 1), (50, 16)):
            compare(f"{clients} × {depth}", lambda: load(clients, depth, False),
                    lambda: load(clients, depth, True))


def bench_locks(seconds: float, nodes: int) -> None:
    def load(port: int, clients: int, *options: str) -> float:
        return float(subprocess.check_output(
            [str(TOOLS / "lockload"), f"-endpoint={servers.HOST}:{port}", f"-clients={clients}",
             f"-seconds={seconds}", *options]))

    print("| Clients | etcd cycles/s | metaStore cycles/s | Ratio |\n|---|---|---|---|")
    with etcd.Servers() as group:
        theirs, ours = group.etcd(nodes), Driver(group.metastore(nodes))
        for clients in (1, 50, 500):
            compare(str(clients), lambda: load(etcd.leader(theirs).port, clients, "-etcd"),
                    lambda: load(ours.port, clients))


def main() -> None:
    benchmarks = {"once": bench_once, "locks": bench_locks}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=benchmarks)
    parser.add_argument("--seconds", type=float, default=2, help="of each run")
    parser.add_argument("--nodes", type=int, default=3)
    options = parser.parse_args()
    servers.end_on_signals()
    for name in [options.only] if options.only else benchmarks:
        benchmarks[name](options.seconds, options.nodes)
        print()


if __name__ == "__main__":
    main()
