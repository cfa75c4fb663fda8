"""Compares three nodes with three etcd members: SET and GET, lock cycles, and watch latency.

etcd's Go client uses more CPU than bench/load, which lowers etcd's SET and GET throughput. Each
etcd client reuses one lease, so a lock cycle is two writes on both systems.
"""

import argparse
import statistics
import subprocess
from typing import Any, Callable

from driver import ROOT, TOOLS, Driver, servers  # first: it puts tests/compat on the path

import etcd
import measure
from type_loads import Load, bulk_fill

ROUNDS = 3
KEYS = 100_000


def compare(label: str, theirs: Callable[[], float], ours: Callable[[], float]) -> None:
    """Alternates the two, and prints their medians."""
    rounds = [(theirs(), ours()) for _ in range(ROUNDS)]
    first, second = (statistics.median(pair[i] for pair in rounds) for i in range(2))
    print(f"{label}: etcd {first:,.0f}/s, metaStore {second:,.0f}/s, {second / first:.2f}x",
          flush=True)


def strings(theirs: list[Any], ours: Driver, seconds: float) -> None:
    def etcd_load(operation: str, clients: int) -> float:
        port = etcd.leader(theirs).port
        if operation == "get":
            etcd.forget_writes(port)
        result = measure.run([TOOLS / "etcdload", "-endpoint", f"{servers.HOST}:{port}",
                              "-op", operation, "-clients", clients, "-keys", KEYS,
                              "-seconds", seconds], 600)
        return float(result["replies"] / result["seconds"])

    etcd_load("fill", 50)
    ours.run(bulk_fill("MSET", "key:{next} {value}", KEYS, 64))
    for operation, command in (("put", "SET key:{key} {value}"), ("get", "GET key:{key}")):
        for clients in (50, 500):
            load = Load(command[:3], command, depth=1, keys=KEYS, size=64, clients=clients)
            compare(f"{load.name}, {clients} clients", lambda: etcd_load(operation, clients),
                    lambda: ours.run_for(load, seconds)["rps"])


def locks(theirs: list[Any], ours: Driver, seconds: float) -> None:
    def load(port: int, clients: int, *options: str) -> float:
        return float(subprocess.check_output(
            [str(TOOLS / "lockload"), f"-endpoint={servers.HOST}:{port}", f"-clients={clients}",
             f"-seconds={seconds}", *options]))

    for clients in (1, 50, 500):
        compare(f"Lock cycles, {clients} clients",
                lambda: load(etcd.leader(theirs).port, clients, "-etcd"),
                lambda: load(ours.port, clients))


def watches(theirs: list[Any], ours: Driver, seconds: float) -> None:
    """The time from sending a write until a watcher has decoded the event."""
    def watch(label: str, leader: int, ports: list[int], *flags: str) -> None:
        ports = sorted(ports, key=lambda port: port != leader)
        endpoints = ",".join(f"{servers.HOST}:{port}" for port in ports)
        for keys, rate in ((1, 10), (1000, 500)):
            result = measure.run(
                [TOOLS / "watchload", "-endpoints", endpoints, "-keys", keys, "-rate", rate,
                 "-writes", int(rate * seconds * ROUNDS), *flags], 600)
            print(f"{label}, 1,000 watchers on {keys} key(s), {rate} writes/s: "
                  f"p50 {result['p50_ms']:.2f} ms, p99 {result['p99_ms']:.2f} ms", flush=True)

    ours.ask("CONFIG SET change-stream changes change-stream-values yes")
    watch("metaStore", ours.leader.http_port, [node.http_port for node in ours.nodes])
    leader, ports = etcd.leader(theirs).port, [node.port for node in theirs]
    watch("etcd, shared connections", leader, ports, "-system", "etcd", "-shared")
    watch("etcd", leader, ports, "-system", "etcd")


def main() -> None:
    parts = {part.__name__: part for part in (strings, locks, watches)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=parts)
    parser.add_argument("--seconds", type=float, default=2, help="of each run")
    options = parser.parse_args()
    servers.end_on_signals()
    for name in [options.only] if options.only else parts:
        with etcd.Servers(parent=ROOT / "build") as running:
            parts[name](running.etcd(), Driver(running.metastore(3)), options.seconds)


if __name__ == "__main__":
    main()
