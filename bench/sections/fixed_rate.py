"""Tail latency at a fixed rate of requests, while the nodes flush and compact."""

import itertools
import time
from dataclasses import replace
from typing import Any

import measure
from driver import Driver, Figures, servers
from lab import ONE, REDIS, THREE, Lab, Setup
from page import Page, number
from type_loads import Load, bulk_fill

TITLE = "Latency at a fixed rate"
KEYS = 25_000
VALUE_BYTES = 2000
RATE = 1250  # of each load, per second
RUN_S = 25.0
WRITE_BUFFER_MB = 16  # small enough for several flushes and a compaction in one run
SAMPLE_S = 0.2
SET = Load("SET", "SET k:{key} {value}", depth=1, size=VALUE_BYTES)
GET = Load("GET", "GET k:{key}", depth=1)


def level0_files(port: int) -> int:
    """0 for Redis, which is asked too so that all servers have the same load."""
    fields = (line.partition(":") for line in servers.ask(port, "INFO persistence").split())
    return next((int(value) for name, _, value in fields if name == "engine_level0_files"), 0)


def run_loads(driver: Driver, keys: int, seconds: float) -> dict[str, Any]:
    """A flush adds files to level 0, and a compaction removes them."""
    driver.run(bulk_fill("MSET", "k:{next} {value}", keys, VALUE_BYTES))
    measure.wait_until_idle(driver.pids)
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
    return {"loads": loads, "flushes": sum(change > 0 for change in changes),
            "compactions": sum(change < 0 for change in changes)}


def start(lab: Lab, name: str) -> Driver:
    if name == REDIS:
        return lab.peer(REDIS)
    return lab.cluster("node", 3 if name == THREE else 1, "--write-buffer", f"{WRITE_BUFFER_MB}mb")


def run(setup: Setup) -> dict[str, Any]:
    keys, seconds = setup.count(KEYS), setup.seconds(RUN_S)
    rows = {}
    for name in (REDIS, ONE, THREE):
        with setup.lab() as lab:
            row = rows[name] = run_loads(start(lab, name), keys, seconds)
        if name != REDIS and not setup.quick and not (row["flushes"] and row["compactions"]):
            raise measure.Failed(f"{name} did not both flush and compact in {seconds} s: {row}")
    return {"rows": rows, "keys": keys, "seconds": seconds}


def render(figures: dict[str, Any], page: Page) -> None:
    rows = figures["rows"]
    page.text(f"""For {figures['seconds']:g} s, 50 connections send {RATE:,} SETs a second, and 50
        others as many GETs, on {figures['keys']:,} keys with values of {VALUE_BYTES:,} bytes.
        Requests are due at fixed intervals, and latency counts from that time, so a stall shows in
        every request that it delays. Redis has `appendfsync always` and no replicas. Our nodes have
        a `write-buffer` of {WRITE_BUFFER_MB} MB, so their flushes are smaller and more
        frequent than by default.""")
    page.table(["Request", "Server", "Requests/s", "p50, ms", "p99, ms", "p99.9, ms",
                "Longest, ms"],
               [[load.name, name, *(row["loads"][load.name][key]
                                    for key in ("rps", "p50", "p99", "p999", "max"))]
                for load in (SET, GET) for name, row in rows.items()])
    page.text(f"""The next table counts how often the leader's `engine_level0_files` rose and fell
        in INFO, which was read every {SAMPLE_S} s. The counts are lower bounds.""")
    page.table(["Server", "Flushes", "Compactions"],
               [[name, rows[name]["flushes"], rows[name]["compactions"]] for name in (ONE, THREE)])
    one, three, peer = (number(rows[name]["loads"][SET.name]["p999"])
                        for name in (ONE, THREE, REDIS))
    page.headline(f"p99.9 of SET at {2 * RATE:,} requests/s, with flushes and compactions",
                  f"{one} ms on one node and {three} ms on three. Redis with `always` has "
                  f"{peer} ms.")
