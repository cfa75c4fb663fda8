"""Callers that share one ioredis connection, over a range of sync times."""

import itertools
import math
from statistics import median
from typing import Any

import measure
from applications.drive import HERE, Library, RowFailed
from lab import ONE, OWN_DISK, REDIS, Row, Setup
from page import Page, mean_and_worst
from plot import log_log
from sections.applications import FOLLOWER, LEADER, ratio

TITLE = "Callers and the sync time"
SYNC_US = (100, 300, 1000, 2000, 5000)
CALLERS = (10, 30, 100)
OURS = (ONE, LEADER, FOLLOWER)
CLOUD_SYNC_US = 1000  # and more


def sessions(callers: int) -> Library:
    return Library("ioredis", "", callers, "node", ["node", HERE / "sessions.js"])


def measure_row(setup: Setup, library: Library, ports: dict[str, int]) -> Row:
    with library.started() as run_round:
        run_round([ports[REDIS]], setup.seconds(library.warm_up_s))
        return setup.alternate(ports, lambda port, seconds: run_round([port], seconds))


def run(setup: Setup) -> dict[str, Any]:
    if not sessions(1).installed:
        raise measure.Failed("ioredis is not installed. Run `make bench-applications-deps`.")
    rows = {}
    for sync_us in SYNC_US:
        wrapper = (*OWN_DISK, f"OWN_DISK_US={sync_us}")
        with setup.lab() as lab:
            three = lab.cluster("three", 3, wrapper=wrapper)
            ports = {REDIS: lab.peer(REDIS, wrapper=wrapper).port,
                     ONE: lab.cluster("one", 1, wrapper=wrapper).port,
                     LEADER: three.port, FOLLOWER: three.follower.port}
            for callers in CALLERS:
                try:
                    rows[f"{sync_us}/{callers}"] = measure_row(setup, sessions(callers), ports)
                except RowFailed as error:
                    raise measure.Failed(str(error)) from error
    return {"rows": rows}


def render(figures: dict[str, Any], page: Page) -> None:
    rows = {(sync_us, callers): figures["rows"][f"{sync_us}/{callers}"]
            for sync_us, callers in itertools.product(SYNC_US, CALLERS)}
    page.text("""Callers share one ioredis connection with its default options. Each reads a session
        and saves it, in a loop. Every process has a simulated disk of its own, and Redis is a
        single server with `appendfsync always`.""")
    panels = {f"{callers} callers": {
        REDIS: dict.fromkeys(SYNC_US, 1.0),
        **{side: {sync_us: median(ratio(rows[sync_us, callers], side)) for sync_us in SYNC_US}
           for side in OURS}} for callers in CALLERS}
    page.plot("callers", "Throughput relative to Redis, by sync time",
              log_log(panels, "Sync time, µs", "Throughput / Redis", math.inf, dashed=[REDIS],
                      y_ticks=(0.5, 0.7, 1, 1.5, 2, 3)))
    page.table(["Sync, ms", "Callers", "Redis, requests/s", *(f"{side} / Redis" for side in OURS)],
               [[f"{sync_us / 1000:g}", callers, row[REDIS]["rps"],
                 *(ratio(row, side) for side in OURS)] for (sync_us, callers), row in rows.items()])
    slow = {f"{callers} callers, {sync_us / 1000:g} ms": row
            for (sync_us, callers), row in rows.items() if sync_us >= CLOUD_SYNC_US}
    page.headline(
        f"Callers on one ioredis connection / Redis, with syncs of {CLOUD_SYNC_US / 1000:g} to "
        f"{SYNC_US[-1] / 1000:g} ms; geometric mean of {len(slow)}",
        "; ".join(f"{side.lower()} " + mean_and_worst(
            {name: median(ratio(row, side)) for name, row in slow.items()}) for side in OURS))
