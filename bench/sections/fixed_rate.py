"""Tail latency at a fixed rate of requests, while the nodes flush and compact."""

import itertools
import time
from dataclasses import replace
from statistics import median
from typing import Any

import measure
from driver import Driver, Figures, servers
from lab import ONE, REDIS, THREE, Lab, Setup, join, split
from page import Page, number
from type_loads import Load, bulk_fill

TITLE = "Latency at a fixed rate"
KEYS = 25_000
VALUE_BYTES = 2000
RATE = 1250  # of each load, per second
ROUND_S = 9.0
WRITE_BUFFER_MB = 16  # small enough for a flush in each round
SAMPLE_S = 0.2
SET = Load("SET", "SET k:{key} {value}", depth=1, size=VALUE_BYTES)
GET = Load("GET", "GET k:{key}", depth=1)


def level0_files(port: int) -> int:
    """0 for Redis, which is asked too so that all servers have the same load."""
    fields = (line.partition(":") for line in servers.ask(port, "INFO persistence").split())
    return next((int(value) for name, _, value in fields if name == "engine_level0_files"), 0)


def one_round(driver: Driver, keys: int, seconds: float) -> Figures:
    """A flush adds files to level 0, and a compaction removes them."""
    port = driver.port
    files = [level0_files(port)]
    # With the seed of the writers, the readers would read each key just as it is written.
    with (driver.meanwhile(replace(SET, keys=keys), seconds, "--rate", RATE) as writes,
          driver.meanwhile(replace(GET, keys=keys), seconds, "--rate", RATE, "--seed", 1) as reads):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            time.sleep(SAMPLE_S)
            files.append(level0_files(port))
        loads: dict[str, Figures] = {SET.name: writes(), GET.name: reads()}
    changes = [after - before for before, after in itertools.pairwise(files)]
    return join(loads | {"engine": {"flushes": sum(change > 0 for change in changes),
                                    "compactions": sum(change < 0 for change in changes)}})


def start(lab: Lab, name: str) -> Driver:
    if name == REDIS:
        return lab.peer(REDIS)
    count = 3 if name == THREE else 1
    return lab.cluster(f"of{count}", count, "--write-buffer", f"{WRITE_BUFFER_MB}mb")


def run(setup: Setup) -> dict[str, Any]:
    keys = setup.count(KEYS)
    with setup.lab() as lab:
        drivers = {name: start(lab, name) for name in (REDIS, ONE, THREE)}
        for driver in drivers.values():
            driver.run(bulk_fill("MSET", "k:{next} {value}", keys, VALUE_BYTES))
        rows = split(setup.alternate(
            drivers, lambda driver, seconds: one_round(driver, keys, seconds), ROUND_S))
    engine = rows.pop("engine")
    for name in () if setup.quick else (ONE, THREE):
        if not all(any(counts) for counts in engine[name].values()):
            raise measure.Failed(f"{name} did not both flush and compact: {engine[name]}")
    return {"rows": rows, "keys": keys}


def render(figures: dict[str, Any], page: Page) -> None:
    rows = figures["rows"]
    page.text(f"""In rounds of {ROUND_S:g} s, 50 connections send {RATE:,} SETs a second, and 50
        others as many GETs, on {figures['keys']:,} keys with values of {VALUE_BYTES:,} bytes.
        Requests are due at fixed intervals, and latency counts from that time, so a stall shows in
        every request that it delays. Redis has `appendfsync always` and no replicas. Our nodes have
        a `write-buffer` of {WRITE_BUFFER_MB} MB, so their flushes are smaller and more
        frequent than by default. The benchmark checks that they both flush and compact.""")
    page.table(["Request", "Server", "p50, ms", "p99, ms", "p99.9, ms", "Longest, ms"],
               [[load, name, *(one[key] for key in ("p50", "p99", "p999", "max"))]
                for load, row in rows.items() for name, one in row.items()])
    page.headline(f"p99.9 of SET at {2 * RATE:,} requests/s: one node; three; Redis",
                  "; ".join(f"{number(median(rows[SET.name][name]['p999']))} ms"
                            for name in (ONE, THREE, REDIS)))
