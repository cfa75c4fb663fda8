"""Times each subcommand once, on data of one size."""

import subprocess
import time
from collections.abc import Sequence

import measure
from driver import Driver, servers
from interfaces import calls
from interfaces.jobs import Feature, Inputs
from lab import PEERS, REDIS, Lab

DATA = Feature("mixed", "SET k:{i} {v} ; HSET h:{t} f{i} {w} ; ZADD z {x} m{i}", [])
# Their time should not grow with the data.
CONSTANT = ("status", "doctor", "new-cluster", "init", "renew", "check-config", "help")
UNMEASURED = {"rotate": "It changes one secret, and reads no data.",
              "shard": "The section `shards` measures it."}


def seconds_of(command: Sequence[object], codes: Sequence[int] = (0,)) -> float:
    began = time.monotonic()
    ended = subprocess.run(list(map(str, command)), stdout=subprocess.DEVNULL,
                           stderr=subprocess.PIPE, text=True)
    if ended.returncode not in codes:
        raise measure.Failed(f"{command}: {ended.stderr}")
    return time.monotonic() - began


def url(driver: Driver) -> str:
    return f"redis://{servers.HOST}:{driver.port}"


def run(lab: Lab, seed: int, size: int) -> tuple[dict[str, float], dict[str, float]]:
    """Returns our seconds by subcommand, and those of Redis's tools where it has one."""
    here, ours = lab.directory, {}

    def time_ours(*words: object, codes: Sequence[int] = (0,)) -> None:
        ours[str(words[0])] = seconds_of([servers.metastore_binary(), *words], codes)

    redis = lab.peer(REDIS, "--repl-diskless-sync-delay", "0")
    node = lab.cluster("one", 1, "--backup-dir", str(here / "archive"), "--log-archive", "yes")
    for driver in redis, node:
        calls.fill(driver.port, DATA, Inputs(seed, size), size)
    tools, dump = PEERS[REDIS].parent, here / "dump.rdb"
    theirs = {"export": seconds_of([tools / "redis-cli", "-p", redis.port, "--rdb", dump]),
              "check": seconds_of([tools / "redis-check-rdb", dump])}
    began = time.monotonic()
    lab.redis("loader", ["--dir", str(here)])
    theirs["import"] = theirs["restore"] = time.monotonic() - began
    theirs["backup"] = theirs["export"]

    time_ours("status", f"http://{servers.HOST}:{node.leader.http_port}")
    time_ours("doctor", url(node), codes=(0, 1))
    time_ours("space", url(node))
    time_ours("export", "--url", url(node), "--output", here / "ours.rdb")
    time_ours("backup", "--url", url(node), "--output", here / "ours.msb")
    time_ours("compare", url(redis), url(node))
    time_ours("import", dump, "--url", url(lab.cluster("imported", 1)))
    time_ours("migrate", url(redis), url(lab.cluster("migrated", 1)), "--yes")
    lab.stop(node.nodes)
    time_ours("log", "--from", here / "archive")
    time_ours("restore", "--from", here / "ours.msb", "--data-dir", here / "restored")
    time_ours("check", "--data-dir", here / "restored")
    time_ours("new-cluster", "--data-dir", here / "one")
    time_ours("init", "a.test", "b.test", "c.test", "--output", here / "cluster")
    time_ours("renew", here / "cluster")
    time_ours("check-config", "--data-dir", here / "unused")
    time_ours("help", "log")
    return ours, theirs
