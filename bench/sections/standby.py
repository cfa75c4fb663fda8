"""What one standby costs, and how far it lags."""

import time
from dataclasses import replace
from typing import Any

import measure
from driver import Driver, Figures, servers, waiting
from lab import REDIS, Client, Setup, mean, percentiles
from page import Page
from type_loads import Load, bulk_fill

TITLE = "A standby"
RUN_S = 1.0
LAG_S = 3.0
ROUNDS = 3
SET = Load("SET", "SET k:{key} {value}", keys=100_000, size=64)
DEPTHS = (1, 16)
PROBE_INTERVAL_S = 0.005


def attach(cluster: Driver, standby: Driver) -> None:
    for node in cluster.nodes:
        Driver([node]).ask("CONFIG SET repl-timeout 60")
    standby.ask(f"REPLICAOF {servers.HOST} {cluster.follower.port}")
    waiting.until(lambda: standby.info("master_link_status") == "up")


def detach(cluster: Driver, standby: Driver) -> None:
    """A node records writes until repl-timeout after its last standby has left."""
    for node in cluster.nodes:
        Driver([node]).ask("CONFIG SET repl-timeout 2")
    standby.ask("REPLICAOF NO ONE")
    waiting.until(lambda: not any(Driver([node]).info("standby_replid") for node in cluster.nodes))


def lag(cluster: Driver, standby: Driver, load: Load, seconds: float) -> Figures:
    """The time from a write's acknowledgement until the standby shows it."""
    samples: list[float] = []
    with Client(cluster.port) as writer, Client(standby.port) as reader:
        with cluster.meanwhile(load, seconds) as finish:
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                mark = str(time.monotonic_ns())
                writer.time_ms("SET", "mark", mark)
                began = time.monotonic()
                reader.send("GET", "mark")
                while mark.encode() not in reader.receive():
                    time.sleep(0.001)
                    reader.send("GET", "mark")
                samples.append(1000 * (time.monotonic() - began))
                time.sleep(PROBE_INTERVAL_S)
            return {"rps": finish()["rps"], "max": max(samples), **percentiles(samples)}


def half_load(cluster: Driver, full_rps: float, seconds: float) -> Load:
    """The clients wait for their replies, so their number sets the throughput."""
    loads = (replace(SET, depth=DEPTHS[-1], clients=count) for count in range(1, SET.clients + 1))
    return next((load for load in loads if cluster.run_for(load, seconds)["rps"] >= full_rps / 2),
                replace(SET, depth=DEPTHS[-1]))


def run(setup: Setup) -> dict[str, Any]:
    runs: dict[tuple[bool, int], list[Figures]] = {}
    with setup.lab() as lab:
        cluster = lab.cluster("three", 3)
        standby = lab.peer(REDIS, "--appendonly", "no")
        cluster.run(bulk_fill("MSET", "k:{next} {value}", SET.keys, SET.size))
        for _ in range(setup.rounds(ROUNDS)):
            for has_standby in (False, True):
                (attach if has_standby else detach)(cluster, standby)
                for depth in DEPTHS:
                    measure.wait_until_idle(cluster.pids + standby.pids)
                    runs.setdefault((has_standby, depth), []).append(
                        cluster.run_for(replace(SET, depth=depth), setup.seconds(RUN_S)))
        rps = {key: mean(each)["rps"] for key, each in runs.items()}
        load = half_load(cluster, rps[False, DEPTHS[-1]], setup.seconds(RUN_S) / 4)
        return {"rows": [[depth, rps[False, depth], rps[True, depth]] for depth in DEPTHS],
                "lag": lag(cluster, standby, load, setup.seconds(LAG_S))}


def render(figures: dict[str, Any], page: Page) -> None:
    rows, behind = figures["rows"], figures["lag"]
    page.text(f"""Fifty clients write {SET.size}-byte values to the leader of three nodes. {REDIS}
        without persistence follows another node as a [standby](../operating/backup.md#standbys).
        It shares the cores with the nodes, so the ratio includes its own work.""")
    page.table(["Pipeline", "Requests/s without a standby", "With one", "Ratio"],
               [[*row, row[2] / row[1]] for row in rows])
    page.text("""The lag is the time from a write's acknowledgement until a read on the standby
        returns it. The load comes from the fewest clients that reach half of the last row's
        throughput without a standby.""")
    page.table(["Requests/s", "Share of the full load", "Lag p50, ms", "p99, ms", "Longest, ms"],
               [[behind["rps"], behind["rps"] / rows[-1][1], behind["p50"], behind["p99"],
                 behind["max"]]])
