"""Measures sharding: the pause and the speed of moves, their cost to clients, and scaling."""

import argparse
import json
import os
import pathlib
import statistics
import subprocess
import sys
import threading
import time
import unittest.mock
from collections.abc import Callable

import redis

TESTS = pathlib.Path(__file__).resolve().parents[1] / "tests"
sys.path[:0] = [str(TESTS / "compat"), str(TESTS / "features")]
from servers import HOST, ROOT, Server, Servers, end_on_signals, metastore_binary  # noqa: E402
from shard_support import SLOTS, Sharded, plain, slot_of  # noqa: E402

TOOLS = ROOT / "build/release/bench"
SET = ["SET", "{tag}{key}", "{value}"]
GET = ["GET", "{tag}{key}"]
KEYS_PER_TAG = 200
Options = argparse.Namespace


def load_command(node: Server, words: list[str], **settings: float) -> list[str]:
    settings = {"port": node.port, "clients": 50, "depth": 16, "keys": KEYS_PER_TAG, **settings}
    flags = [text for name, value in settings.items() for text in (f"--{name}", str(value))]
    return [str(TOOLS / "load"), *flags, *words]


def load(node: Server, words: list[str], **settings: float) -> dict[str, float]:
    result: dict[str, float] = json.loads(
        subprocess.check_output(load_command(node, words, **settings)))
    result["per_s"] = result["replies"] / result["seconds"]
    return result


def fill(node: Server, megabytes: float, value_bytes: int = 1000) -> None:
    load(node, ["SET", "{tag}fill{next}", "{value}"], size=value_bytes, tags=4 * SLOTS,
         requests=int(megabytes * 1e6 / value_bytes))


def cpu_seconds(node: Server) -> float:
    fields = pathlib.Path(f"/proc/{node.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def settle(cluster: Sharded) -> None:
    while not cluster.is_settled():
        time.sleep(0.05)


def spread_evenly(cluster: Sharded) -> None:
    count = len(cluster.groups)
    for shard in range(1, count):
        cluster.order(shard * SLOTS // count, (shard + 1) * SLOTS // count - 1, shard)
    settle(cluster)


def pause(options: Options) -> None:
    """One client writes to a slot that moves back and forth, beside a saturating load."""
    with Servers() as servers:
        cluster = Sharded(servers, shards=2, nodes=3)
        spread_evenly(cluster)
        fill(cluster.live(), 50)
        clients = {node.port: plain(node) for group in cluster.groups for node in group}
        slot, worst_ms = slot_of("{0}"), [0.0]
        done = threading.Event()

        def write() -> None:
            # A cluster client would add the time that it takes to reload its map.
            port, began = cluster.live().port, time.monotonic()
            while not done.is_set():
                try:
                    clients[port].incr("{0}")
                except redis.ResponseError as redirect:
                    port = int(str(redirect).rpartition(":")[2])
                    continue
                worst_ms[-1] = max(worst_ms[-1], 1000 * (time.monotonic() - began))
                began = time.monotonic()

        background = subprocess.Popen(load_command(cluster.live(), SET, depth=1, seconds=3600))
        writer = threading.Thread(target=write)
        writer.start()
        try:
            for move in range(options.moves):
                cluster.order(slot - 8, slot + 8, move % 2)
                settle(cluster)
                worst_ms.append(0.0)
        finally:
            done.set()
            writer.join()
            background.kill()
        cuts = statistics.quantiles(worst_ms[1:-1], n=100, method="inclusive")
        print(f"slowest write of each of {options.moves} moves: median {cuts[49]:.1f} ms, "
              f"p99 {cuts[98]:.1f} ms")


def rebalance(options: Options) -> None:
    """Throughput while half of the data moves and is deleted, against that before and after."""
    with Servers() as servers:
        cluster = Sharded(servers, shards=2, nodes=3)
        node, mix = cluster.live(), [*SET, ",", *GET]
        fill(node, options.megabytes)
        load(node, mix, seconds=options.seconds)
        before = load(node, mix, seconds=options.seconds)["per_s"]
        cluster.order(SLOTS // 2, SLOTS - 1, 1)
        began = time.monotonic()
        during: list[float] = []
        while not during or not cluster.is_settled() or plain(node).info()["backlog_slot_drop"]:
            during.append(load(node, mix, seconds=2)["per_s"])
        took = time.monotonic() - began
        load(node, mix, seconds=options.seconds)
        after = load(node, mix, seconds=options.seconds)["per_s"]
        ratio = statistics.mean(during) / statistics.mean([before, after])
        print(f"commands/s before {before:.0f}, during {statistics.mean(during):.0f} "
              f"({took:.0f} s), after {after:.0f}: {ratio:.2f}")


def timed(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def import_seconds(servers: Servers, cluster: Sharded) -> float:
    dump = str(servers.directory / "dump.rdb")
    run_tool("export", "--url", cluster.url(), "--output", dump)
    (target,) = servers.metastore(name="imported")
    seconds = timed(lambda: run_tool("import", "--url", f"{HOST}:{target.port}", dump))
    servers.stop([target])
    return seconds


def speed(options: Options) -> None:
    """Moves all data to another shard. Up to 1 GB is also imported into an unsharded node."""
    for gigabytes in options.gigabytes:
        with Servers() as servers:
            cluster = Sharded(servers, shards=1)
            fill(cluster.live(), 1000 * gigabytes)
            importing = import_seconds(servers, cluster) if gigabytes <= 1 else None
            cluster.add()
            cluster.order(0, SLOTS - 1, 1)
            moving = timed(lambda: settle(cluster))
            assert plain(cluster.live(1)).dbsize() >= gigabytes * 1e6
            print(f"{gigabytes} GB: move {1000 * gigabytes / moving:.0f} MB/s")
            if importing:
                print(f"import {1000 * gigabytes / importing:.0f} MB/s: {importing / moving:.2f}")


def run_tool(*args: str) -> None:
    subprocess.run([metastore_binary(), *args], check=True, capture_output=True)


def cpu_per_command(nodes: list[Server], words: list[str], **settings: float) -> float:
    """With one tag only one node gets commands, and the idle ones are left out."""
    before = list(map(cpu_seconds, nodes))
    replies = load(nodes[0], words, **settings)["replies"]
    used = [cpu_seconds(node) - seconds for node, seconds in zip(nodes, before)]
    return 1e6 * (max(used) if settings["tags"] == 1 else sum(used)) / replies


def compare_cpu(groups: dict[str, list[Server]], options: Options, tags: int = 1) -> None:
    """Gives the same load to two sets of nodes in turn."""
    spread = {"tags": tags, "keys": 1024 * KEYS_PER_TAG // tags}
    for nodes in groups.values():
        load(nodes[0], SET, requests=1024 * KEYS_PER_TAG * 4, **spread)
    for words in (SET, GET):
        runs = [[cpu_per_command(nodes, words, seconds=options.seconds, **spread)
                 for nodes in groups.values()] for _ in range(options.rounds)]
        figures = ", ".join(f"{name} {statistics.median(run[i] for run in runs):.2f}"
                            for i, name in enumerate(groups))
        ratio = statistics.median(second / first for first, second in runs)
        print(f"{words[0]} on {tags} tags, CPU microseconds per command: {figures}: {ratio:.2f}")


def cpu(options: Options) -> None:
    """Eight shards against one unsharded node. One tag loads one shard, and many load all."""
    with Servers() as servers:
        cluster = Sharded(servers, shards=8)
        spread_evenly(cluster)
        groups = {"one": servers.metastore(), "eight": [group[0] for group in cluster.groups]}
        for tags in (1, 1024):
            compare_cpu(groups, options, tags)


def unsharded(options: Options) -> None:
    """This binary against another one, both without sharding."""
    if not options.baseline:
        print("skipped: name the other binary with --baseline")
        return
    with Servers() as servers:
        with unittest.mock.patch.dict(os.environ, METASTORE=options.baseline):
            baseline = servers.metastore(name="baseline")
        compare_cpu({"baseline": baseline, "this": servers.metastore()}, options)


def scaling(options: Options) -> None:
    """Each node has a simulated disk of 10 MB/s with syncs of 1 ms."""
    disk = {"LD_PRELOAD": str(TOOLS / "own_disk.so"), "OWN_DISK_US": "1000",
            "OWN_DISK_BYTES_PER_S": "1e7"}
    per_s = {}
    for shards in (1, 4):
        with Servers() as servers:
            with unittest.mock.patch.dict(os.environ, disk):
                cluster = Sharded(servers, shards=shards)
            spread_evenly(cluster)
            per_s[shards] = load(cluster.live(), SET, size=1000, clients=50 * shards, depth=4,
                                 seconds=3 * options.seconds)["per_s"]
    print(f"SETs of 1 KB per second: one shard {per_s[1]:.0f}, four {per_s[4]:.0f}: "
          f"{per_s[4] / per_s[1]:.2f}")


def main() -> None:
    parts = {part.__name__: part for part in (pause, rebalance, speed, cpu, scaling, unsharded)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=parts, default=list(parts))
    parser.add_argument("--seconds", type=float, default=3, help="of each load")
    parser.add_argument("--rounds", type=int, default=5, help="of each comparison of CPU time")
    parser.add_argument("--moves", type=int, default=200, help="for the pause")
    parser.add_argument("--megabytes", type=float, default=300, help="of data for the rebalance")
    parser.add_argument("--gigabytes", type=float, nargs="+", default=[1, 10], help="for the speed")
    parser.add_argument("--baseline", help="the binary that `unsharded` compares with")
    options = parser.parse_args()
    end_on_signals()
    for name in options.only:
        print(f"== {name}: {parts[name].__doc__}", flush=True)
        parts[name](options)


if __name__ == "__main__":
    main()
