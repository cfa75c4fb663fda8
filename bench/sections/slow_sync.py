"""A sync of 1 ms, next to Redis with appendfsync always and everysec."""

from dataclasses import replace
from statistics import median
from typing import Any

from driver import Driver, Figures
from lab import ONE, REDIS, SYNC_1_MS, THREE, Row, Setup, join, run_loads, split
from page import Page, ratios
from plot import Panel, bars
from type_loads import Load, bulk_fill

TITLE = "Slow syncs"
ALWAYS, EVERYSEC = "Redis always", "Redis everysec"
KEYS = 100_000
SET = Load("SET", "SET k:{key} {value}", depth=1, size=64)
GET = Load("GET", "GET k:{key}", depth=1)
LOADS = {"SET, 50 clients": SET, "SET, 50 clients, pipeline of 16": replace(SET, depth=16),
         "SET, 1,000 clients": replace(SET, clients=1000)}
READERS, WRITERS = "GET, 50 readers beside 50 writers", "SET, those writers"


def run(setup: Setup) -> dict[str, Any]:
    keys = setup.count(KEYS)
    rows: dict[str, Row] = {}

    def mixed(driver: Driver, seconds: float) -> Figures:
        with driver.meanwhile(replace(SET, keys=keys), seconds) as finish:
            return join({READERS: driver.run_for(replace(GET, keys=keys), seconds),
                         WRITERS: finish()})

    with setup.lab() as lab:
        drivers = {ALWAYS: lab.peer(REDIS, wrapper=SYNC_1_MS),
                   EVERYSEC: lab.peer(REDIS, "--appendfsync", "everysec", wrapper=SYNC_1_MS),
                   ONE: lab.cluster("one", 1, wrapper=SYNC_1_MS),
                   THREE: lab.cluster("three", 3, wrapper=SYNC_1_MS)}
        for driver in drivers.values():
            driver.run(bulk_fill("MSET", "k:{next} {value}", keys, 64))
            # The first thousand connections of a process are slow, while its tables grow.
            driver.run_for(replace(GET, clients=1000), 0.1)
        for name, load in LOADS.items():
            rows |= run_loads(setup, drivers, [replace(load, name=name, keys=keys)])
        rows |= split(setup.alternate(drivers, mixed))
    return {"rows": rows, "keys": keys}


def render(figures: dict[str, Any], page: Page) -> None:
    rows = figures["rows"]

    def ratio(load: str, peer: str) -> list[float]:
        return ratios(rows[load][ONE]["rps"], rows[load][peer]["rps"])

    page.text(f"""Every sync takes 1 ms, as on a cloud volume, and each process has a simulated disk
        of its own. There are {figures['keys']:,} keys with 64-byte values. Redis with
        `appendfsync everysec` replies before it syncs, so a crash can lose acknowledged writes.
        With `always`, its readers wait while it syncs.""")
    page.plot("slow-sync", "Throughput and latency with a sync of 1 ms", bars(*(
        Panel(title, {load: {name: median(one[key]) / unit for name, one in row.items()}
                      for load, row in rows.items()})
        for title, key, unit in (("Thousand requests/s", "rps", 1000), ("p99, ms", "p99", 1))),
        same_scale=False))
    names = list(rows[READERS])
    page.table(["Requests per second", *names, "One node / always", "One node / everysec"],
               [[load, *(one["rps"] for one in row.values()), ratio(load, ALWAYS),
                 ratio(load, EVERYSEC)] for load, row in rows.items()])
    page.headline("Readers beside writers with a sync of 1 ms, one node / Redis, both syncing",
                  f"reads {median(ratio(READERS, ALWAYS)):.2f}; "
                  f"writes {median(ratio(WRITERS, ALWAYS)):.2f}")
