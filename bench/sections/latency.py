"""The latency of a single client, next to what the disk and the network allow."""

import time
from typing import Any

import measure
from driver import TOOLS, Driver, Figures, waiting
from lab import ONE, REDIS, THREE, Client, Setup, percentiles
from page import Page
from type_loads import Load, bulk_fill

TITLE = "Latency of one client"
KEYS = 10_000
VALUE_BYTES = 64
RUN_S = 0.8
PUSHES = 300
LOADS = [Load(command[:3], command, depth=1, keys=KEYS, size=VALUE_BYTES, clients=1)
         for command in ("SET k:{key} {value}", "GET k:{key}")]


def wake_up(writer: Driver, worker: Driver, pushes: int) -> Figures:
    """From sending a push until both the writer and the blocked client have their replies."""
    samples = []
    with Client(writer.port) as pusher, Client(worker.port) as popper:
        for _ in range(pushes):
            popper.send("BLPOP", "queue", "0")
            waiting.until(lambda: worker.info("blocked_clients") == "1")
            began = time.monotonic()
            pusher.send("RPUSH", "queue", "job")
            pusher.receive()
            popper.receive()
            samples.append(1000 * (time.monotonic() - began))
    return percentiles(samples)


def run(setup: Setup) -> list[Any]:
    seconds = setup.seconds(RUN_S)
    with setup.lab() as lab:
        drivers = setup.contenders(lab)
        for driver in drivers.values():
            driver.run(bulk_fill("MSET", "k:{next} {value}", KEYS, VALUE_BYTES))
        cluster = drivers.pop(THREE)
        leader, follower = Driver([cluster.leader]), Driver([cluster.follower])
        drivers |= {f"{THREE}, leader": leader, f"{THREE}, follower": follower}
        bare = Driver(lab.bare(TOOLS / "bare")[:1])
        rows = [("SET", "No server: one write and sync",
                 measure.disk(lab.directory, 16 + VALUE_BYTES, seconds)),
                ("SET", "Three minimal processes", bare.run_for(LOADS[0], seconds))]
        rows += [(load.name, name, driver.run_for(load, seconds))
                 for load in LOADS for name, driver in drivers.items()]
        pairs = {REDIS: (drivers[REDIS],) * 2, ONE: (drivers[ONE],) * 2,
                 f"{THREE}, both clients on the leader": (leader, leader),
                 f"{THREE}, the blocked client on a follower": (leader, follower)}
        return rows + [("RPUSH that wakes BLPOP", name, wake_up(*pair, setup.rounds(PUSHES)))
                       for name, pair in pairs.items()]


def render(figures: list[Any], page: Page) -> None:
    page.text(f"""One client sends one request at a time, with {VALUE_BYTES}-byte values. Redis has
        `appendfsync always`. The first two rows are lower bounds for a durable write and for a
        replicated one: the minimal processes (`bench/bare.cc`) only relay and sync the bytes. A
        push is timed until both the writer and the
        [blocked client](../using/messaging.md#blocking-commands) have their replies.""")
    redis_p50 = {request: one["p50"] for request, name, one in figures if name == REDIS}
    page.table(["Request", "Server", "p50, ms", "p99, ms", "p50 relative to Redis"],
               [[request, name, one["p50"], one["p99"], one["p50"] / redis_p50[request]]
                for request, name, one in figures])
