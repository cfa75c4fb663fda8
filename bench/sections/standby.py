"""What one standby costs, and how far it lags."""

import time
from dataclasses import replace
from functools import partial
from statistics import median
from typing import Any

import measure
from driver import Driver, Figures, servers, waiting
from lab import REDIS, Client, Setup, sample
from page import Page, versus
from type_loads import Load, bulk_fill

TITLE = "A standby"
TRIAL_S = 0.25
SET = Load("SET", "SET k:{key} {value}", keys=100_000, size=64)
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
    def lag_ms() -> float:
        time.sleep(PROBE_INTERVAL_S)
        mark = str(time.monotonic_ns())
        writer.time_ms("SET", "mark", mark)
        began = time.monotonic()
        reader.send("GET", "mark")
        while mark.encode() not in reader.receive():
            time.sleep(0.001)
            reader.send("GET", "mark")
        return 1000 * (time.monotonic() - began)

    with Client(cluster.port) as writer, Client(standby.port) as reader:
        with cluster.meanwhile(load, seconds) as finish:
            return sample(seconds, lag_ms) | {"rps": finish()["rps"]}


def half_load(cluster: Driver, full_rps: float, seconds: float) -> Load:
    """The clients wait for their replies, so their number sets the throughput."""
    loads = (replace(SET, clients=count) for count in range(1, SET.clients + 1))
    return next((load for load in loads if cluster.run_for(load, seconds)["rps"] >= full_rps / 2),
                SET)


def run(setup: Setup) -> dict[str, Any]:
    def one_round(has_standby: bool, seconds: float) -> Figures:
        (attach if has_standby else detach)(cluster, standby)
        measure.wait_until_idle(cluster.pids + standby.pids)
        return cluster.run_for(SET, seconds)

    with setup.lab() as lab:
        cluster = lab.cluster("three", 3)
        standby = lab.peer(REDIS, "--appendonly", "no")
        cluster.run(bulk_fill("MSET", "k:{next} {value}", SET.keys, SET.size))
        row = setup.alternate({"without": False, "with": True}, one_round)
        load = half_load(cluster, median(row["without"]["rps"]), setup.seconds(TRIAL_S))
        return {"row": row, **setup.alternate({"lag": load}, partial(lag, cluster, standby))}


def render(figures: dict[str, Any], page: Page) -> None:
    page.text(f"""Fifty clients write {SET.size}-byte values to the leader of three nodes. {REDIS}
        without persistence follows another node as a [standby](../operating/backup.md#standbys).
        It shares the cores with the nodes, so the ratio includes its own work.""")
    page.table(["Pipeline", "Requests/s without a standby", "With one", "Ratio"],
               [[SET.depth, *versus(figures["row"], "without", "with")]])
    page.text("""The lag is the time from a write's acknowledgement until a read on the standby
        returns it. The load comes from the fewest clients that reach half of the
        throughput without a standby.""")
    page.table(["Requests/s", "Lag p50, ms", "p99, ms", "Longest, ms"],
               [[figures["lag"][key] for key in ("rps", "p50", "p99", "max")]])
