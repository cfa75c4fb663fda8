"""Measures what the change stream costs SET, and watch latency against etcd, on three nodes."""

import argparse
import statistics
from pathlib import Path
from typing import Any

from driver import ROOT, Driver  # first: it puts tests/compat on the path

import etcd
import measure
import servers

MODES = {"off": 'change-stream ""',
         "on": "change-stream changes change-stream-values no",
         "on, with values": "change-stream changes change-stream-values yes"}


def configure(port: int, settings: str) -> None:
    reply = servers.ask(port, f"CONFIG SET {settings}")
    if reply != "+OK":
        raise SystemExit(f"CONFIG SET {settings}: {reply}")


def measure_set(nodes: list[Any], args: argparse.Namespace) -> None:
    port = Driver(nodes).port

    def throughput(mode: str, depth: int) -> float:
        configure(port, MODES[mode])
        result = measure.run(
            [args.tools / "load", "--port", port, "--clients", 50, "--depth", depth, "--size", 64,
             "--keys", 1000000, "--seconds", args.seconds, "SET", "key:{key}", "{value}"], 120)
        return float(result["replies"] / result["seconds"])

    # Only a full stream pays for trimming.
    while servers.ask(port, "XLEN changes") != ":1000000":
        throughput("on", 64)
    for depth in (1, 16):
        rounds = [{mode: throughput(mode, depth) for mode in MODES} for _ in range(args.rounds)]
        medians = {mode: statistics.median(one[mode] for one in rounds) for mode in MODES}
        for mode, rate in medians.items():
            print(f"SET, pipeline {depth}, stream {mode}: {rate:,.0f}/s, "
                  f"{rate / medians['off']:.2f}x", flush=True)


def measure_watches(label: str, ports: list[int], args: argparse.Namespace, *flags: str) -> None:
    endpoints = ",".join(f"{servers.HOST}:{port}" for port in ports)
    for keys, rate in ((1, 10), (1000, 500)):
        result = measure.run(
            [args.tools / "watchload", "-endpoints", endpoints, "-keys", keys, "-rate", rate,
             "-writes", int(rate * args.seconds * args.rounds), *flags], 600)
        print(f"{label}, 1,000 watchers on {keys} key(s), {rate} writes/s: "
              f"p50 {result['p50_ms']:.2f} ms, p99 {result['p99_ms']:.2f} ms", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=["set", "watch"])
    parser.add_argument("--seconds", type=float, default=2, help="per round")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--tools", type=Path, default=ROOT / "build/release/bench")
    args = parser.parse_args()
    servers.end_on_signals()
    if args.only != "watch":
        with servers.Servers(parent=ROOT / "build") as running:
            measure_set(running.metastore(3), args)
    if args.only == "set":
        return
    with etcd.Servers(parent=ROOT / "build") as running:
        nodes = running.metastore(3)
        leader = Driver(nodes).port
        configure(leader, MODES["on, with values"])
        nodes.sort(key=lambda node: node.port != leader)
        measure_watches("metaStore", [node.http_port for node in nodes], args)
        running.stop(nodes)
        nodes = running.etcd()
        leader = etcd.leader(nodes).port
        ports = sorted((node.port for node in nodes), key=lambda port: port != leader)
        measure_watches("etcd, shared connections", ports, args, "-system", "etcd", "-shared")
        measure_watches("etcd", ports, args, "-system", "etcd")


if __name__ == "__main__":
    main()
