"""Measures eviction: the hit ratio against Redis, and what it costs in throughput."""

import argparse
import itertools
import os
import random
import statistics
from pathlib import Path
from typing import Any

from driver import ROOT, Driver  # first: it puts tests/compat on the path

import measure
import redis  # type: ignore
import servers

POLICIES = ("allkeys-lru", "allkeys-lfu")
VALUE_BYTES = 100
KEY_BYTES = 48 + len("key:000000000000") + VALUE_BYTES  # the logical size of a key


def configure(port: int, policy: str, limit: int) -> Any:
    client = redis.Redis(servers.HOST, port)
    client.execute_command("CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", policy)
    return client


def replay(nodes: list[Any], trace: list[str]) -> tuple[float, float]:
    """Reads through each node in turn and stores what is missing.

    Returns the hit ratio in percent and the mean number of keys, over the second half.
    """
    clients = itertools.cycle([redis.Redis(servers.HOST, node.port) for node in nodes])
    hits, sizes = [], []
    for start, client in zip(range(0, len(trace), 100), clients):
        keys = trace[start:start + 100]
        missing = [key for key, value in zip(keys, client.mget(keys)) if value is None]
        if missing:
            client.mset({key: "v" * VALUE_BYTES for key in missing})
        if start >= len(trace) // 2:
            hits.append(len(keys) - len(missing))
            sizes.append(client.dbsize())
    return statistics.mean(hits), statistics.mean(sizes)


def hit_ratios(args: argparse.Namespace) -> None:
    ranks = range(1, 300_001)
    drawn = random.Random(1).choices(ranks, [rank ** -0.99 for rank in ranks], k=600_000)
    trace = [f"key:{rank:012}" for rank in drawn]
    for policy in POLICIES:
        with servers.Servers() as running:
            peer = running.redis(binary=ROOT / "build/peers/redis/bin/redis-server")
            configure(peer.port, policy, 6 << 20)
            theirs, keys = replay([peer], trace)
            nodes = running.metastore(args.nodes)
            configure(nodes[0].port, policy, int(keys * KEY_BYTES))
            ours, held = replay(nodes, trace)
            print(f"{policy}: Redis {theirs:.1f}% with {keys:,.0f} keys, "
                  f"metaStore {ours:.1f}% with {held:,.0f}", flush=True)


def throughput(port: int, args: argparse.Namespace, *load: object) -> float:
    result = measure.run([args.load, "--port", port, "--size", VALUE_BYTES,
                          "--seconds", args.seconds, *load], 120)
    return float(result["replies"] / result["seconds"])


def while_evicting(args: argparse.Namespace) -> None:
    loads = {"Zipf GET and SET": "--zipf 0.99 --keys 5e6 GET key:{key} , SET key:{key} {value}",
             "SET of new keys": "--keys 1e11 SET key:{key} {value}"}
    seeds = itertools.count(1)
    with servers.Servers() as running:
        limits = {"noeviction": 0, args.policy: args.keys * KEY_BYTES}
        ports = [Driver(running.metastore(args.nodes, policy)).port for policy in limits]
        for port, (policy, limit) in zip(ports, limits.items()):
            configure(port, policy, limit)
            throughput(port, args, "--depth", 16, "--keys", args.keys, "--in-order", 1,
                       "SET", "key:{key}", "{value}")
        for (name, load), depth in itertools.product(loads.items(), (1, 16)):
            rounds = [[throughput(port, args, "--depth", depth, "--seed", seed, *load.split())
                       for port in ports] for seed in itertools.islice(seeds, args.rounds)]
            off, on = (statistics.median(one[i] for one in rounds) for i in (0, 1))
            print(f"{name}, pipeline {depth}: {off:,.0f}/s without a limit, {on:,.0f}/s evicting, "
                  f"{on / off:.2f}x", flush=True)


def against_baseline(args: argparse.Namespace) -> None:
    with servers.Servers() as running:
        ports = [Driver(running.metastore(args.nodes, "new")).port]
        os.environ["METASTORE"] = args.baseline
        ports.append(Driver(running.metastore(args.nodes, "old")).port)
        for load in ("SET key:{key} {value}", "GET key:{key}", "HSET h:{group} {key} {value}"):
            rounds = [[throughput(port, args, "--depth", 16, "--keys", 100_000, *load.split())
                       for port in ports] for _ in range(args.rounds)]
            ratios = sorted(new / old for new, old in rounds)
            print(f"{load.split()[0]}: {statistics.median(ratios):.3f}x of the baseline, "
                  f"from {ratios[0]:.2f} to {ratios[-1]:.2f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=("hits", "throughput"))
    parser.add_argument("--baseline", help="instead, compare with this binary, without a limit")
    parser.add_argument("--load", type=Path, default=ROOT / "build/release/bench/load")
    parser.add_argument("--policy", default=POLICIES[0])
    parser.add_argument("--keys", type=int, default=100_000, help="that fit the limit")
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--seconds", type=float, default=0.5)
    args = parser.parse_args()
    servers.end_on_signals()
    if args.baseline:
        against_baseline(args)
        return
    if args.only != "throughput":
        hit_ratios(args)
    if args.only != "hits":
        while_evicting(args)


if __name__ == "__main__":
    main()
