#!/usr/bin/python3
"""Compares metaStore, as one node and as three, with redis-server and etcd on this machine.

    bench/bench.py [--quick] [--only REGEX] [--runs N] [--seconds S] [--keys N] [--large]
                   [--dir DIRECTORY] [--out DIRECTORY]

loads.py lists what is measured. All servers are up together and loaded in turns (A B C A B C), so that
what the machine does meanwhile meets all of them; a figure is the median of the runs. The exit code is
1 when a mark is missed or a run fails. METASTORE names the binary (default ./metaStore).
"""

import argparse
import contextlib
import os
import re
import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "compat"))
import etcd  # noqa: E402
import measure  # noqa: E402
import report  # noqa: E402
import servers  # noqa: E402
from loads import (ALWAYS, BARE, DISK, ETCD, FOLLOWER, KEY_BYTES, LARGE_KEYS, LARGE_LOADS, LEADER, LOADS, ONE,  # noqa: E402
                   OWN_DISKS, REDIS, SIZES, SMALL, Load, keys_of)

TOOLS = ROOT / "build" / "release" / "bench"
FILL_TIMEOUT_S = 1200
# A rewrite forks a child that competes for the cores: off, in redis-server's favour.
DURABLE_REDIS = ["--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0"]
# Half of a million keys of 64 bytes, beside the tables' filters and indexes, which must have room.
SMALL_CACHES = ["--record-cache", "8mb", "--block-cache", "32mb", "--write-buffer", "16mb"]
# For 20 million keys: an eighth of them.
LARGE_CACHES = ["--record-cache", "160mb", "--block-cache", "128mb"]
MEMORY = "/dev/shm"
MEMORY_BYTES = 6 << 30  # of it, for three nodes


def say(text):
    print(text, file=sys.stderr, flush=True)


def leader_and_follower(nodes):
    """The nodes of a cluster by role; INFO says who leads."""
    leaders = [node for node in nodes if re.search(r"^raft_role:leader\r?$", servers.ask(node.port, "INFO"), re.M)]
    leader = leaders[0] if leaders else nodes[0]
    return leader, next(node for node in nodes if node is not leader)


@contextlib.contextmanager
def own_disks(directory):
    """Nodes that are started meanwhile wait at each sync for as long as one takes alone."""
    sync_ms = measure.disk(directory, KEY_BYTES + 64, 1)["p50"]
    variables = {"LD_PRELOAD": str(TOOLS / "own_disk.so"), "OWN_DISK_US": str(round(1000 * sync_ms))}
    os.environ.update(variables)
    try:
        yield
    finally:
        for name in variables:
            del os.environ[name]


def start_all(running, in_memory, names, large):
    """The processes behind each server's name; without etcd where that is not installed."""
    nodes = {DISK: []} if DISK in names else {}
    if BARE in names:
        nodes[BARE] = running.bare(TOOLS / "bare")
    if REDIS in names:
        nodes[REDIS] = [running.redis("redis")]
    if ALWAYS in names:
        nodes[ALWAYS] = [running.redis("redis-always", DURABLE_REDIS)]
    if ONE in names:
        nodes[ONE] = running.metastore(1, "one", LARGE_CACHES if large else [])
    if SMALL in names:
        nodes[SMALL] = running.metastore(1, "small", SMALL_CACHES)
    if LEADER in names or FOLLOWER in names:
        nodes[LEADER] = nodes[FOLLOWER] = running.metastore(3, "three")
    if OWN_DISKS in names and shutil.disk_usage(MEMORY).free > MEMORY_BYTES:
        with own_disks(running.directory):
            nodes[OWN_DISKS] = in_memory.metastore(3, "own")
    if ETCD in names and (TOOLS / "etcdload").exists() and etcd.installed():
        nodes[ETCD] = running.etcd()
    return nodes


class Bench:
    def __init__(self, options, nodes):
        self.options = options
        self.nodes = nodes
        self.all_pids = sorted({node.pid for group in nodes.values() for node in group})
        self.counts_fsyncs = measure.can_count_fsyncs()
        self.runs = {}  # (load, server) -> the figures of each run
        self.failures = []

    def port(self, name):
        """Where the load goes; another node may lead than in the run before."""
        nodes = self.nodes[name]
        if name == ETCD:
            return (etcd.leader(nodes) or nodes[0]).port
        if len(nodes) == 1 or name == BARE:
            return nodes[0].port
        leader, follower = leader_and_follower(nodes)
        return (follower if name == FOLLOWER else leader).port

    def load_command(self, load, name, *options):
        return [TOOLS / "load", "--port", self.port(name), *options, *load.arguments(self.options.keys)]

    def etcd_command(self, operation, clients=50):
        return [TOOLS / "etcdload", "-endpoint", f"{servers.HOST}:{self.port(ETCD)}", "-op", operation,
                "-clients", clients, "-keys", self.options.keys, "-seconds", self.options.seconds]

    def fill(self, name, size):
        """Writes every key that a load of this size can ask for, then reads each once: caches are warm."""
        say(f"loading {keys_of(size, self.options.keys)} keys of {SIZES[size]} into {name}")
        if name == ETCD:
            measure.run(self.etcd_command("fill"), FILL_TIMEOUT_S)
            return
        for test in ("SET", "GET"):
            load = Load(test, 50, max(1, 6400 // size), (), size)
            if measure.run(self.load_command(load, name, "--in-order", 1), FILL_TIMEOUT_S)["nulls"]:
                raise SystemExit(f"{name} has not kept all keys")

    def run(self, load, name, number):
        if name == DISK:
            return measure.disk(self.options.dir, KEY_BYTES + load.size, self.options.seconds)
        if name == ETCD:
            if load.reads:
                etcd.forget_writes(self.port(name))
            command = self.etcd_command("get" if load.reads else "put", load.clients)
        else:
            command = self.load_command(load, name, "--seconds", self.options.seconds, "--seed", number)
        figures = measure.load(command, [node.pid for node in self.nodes[name]], self.counts_fsyncs)
        if load.reads and figures["nulls"]:
            raise measure.Failed(f"{figures['nulls']} keys were not found")
        return figures

    def measure(self, loads):
        filled = set()
        for load in loads:
            names = [name for name in load.servers if name in self.nodes]
            for name in names:
                target = LEADER if name == FOLLOWER else name
                if name not in (DISK, BARE) and load.needs_keys and (target, load.size) not in filled:
                    self.fill(target, load.size)
                    filled.add((target, load.size))
            for number in range(1, self.options.runs + 1):
                for name in names:
                    measure.wait_until_idle(self.all_pids)
                    os.sync()
                    try:
                        figures = self.run(load, name, number)
                    except (measure.Failed, OSError) as error:
                        self.failures.append(f"{load.name}, {name}: {error}")
                        say(f"FAILED: {self.failures[-1]}")
                        continue
                    self.runs.setdefault((load, name), []).append(figures)
                    say(f"{load.name}, {name}, run {number}: {figures['rps']:.0f}/s, p99 {figures['p99']:.2f} ms")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--quick", action="store_true", help="one short run a figure, fewer keys")
    parser.add_argument("--large", action="store_true", help="instead: 20 million keys, more than the caches hold")
    parser.add_argument("--only", default="", metavar="REGEX", help="loads whose name matches, e.g. 'SET 64 B -c 50'")
    parser.add_argument("--runs", type=int, help="runs a figure (3; quick: 1)")
    parser.add_argument("--seconds", type=float, help="length of a run (1.5; quick: 0.4)")
    parser.add_argument("--keys", type=int, help="keys of 64 bytes (1000000; quick: 100000; large: 20000000)")
    parser.add_argument("--dir", type=Path, default=ROOT / "build", help="where the data lies: the disk that is measured")
    parser.add_argument("--out", type=Path, help="where results go (docs/bench; of a part or --quick: build/bench)")
    options = parser.parse_args()
    options.out = options.out or ROOT / ("build" if options.quick or options.only else "docs") / "bench"
    options.runs = options.runs or (1 if options.quick else 3)
    options.seconds = options.seconds or (0.4 if options.quick else 1.5)
    options.keys = options.keys or (LARGE_KEYS if options.large else 100_000 if options.quick else 1_000_000)
    loads = [load for load in (LARGE_LOADS if options.large else LOADS) if re.search(options.only, load.name)]
    if not loads:
        raise SystemExit(f"no load matches {options.only!r}; there are:\n" + "\n".join(load.name for load in LOADS))
    options.dir.mkdir(parents=True, exist_ok=True)
    servers.end_on_signals()
    with etcd.Servers("bench-", options.dir) as running, servers.Servers("bench-", MEMORY) as in_memory:
        names = {name for load in loads for name in load.servers}
        bench = Bench(options, start_all(running, in_memory, names, options.large))
        try:
            bench.measure(loads)
        except measure.Failed as error:
            raise SystemExit(f"the keys cannot be loaded: {error}") from error
    return report.write(bench, loads, servers.metastore_binary())


if __name__ == "__main__":
    sys.exit(main())
