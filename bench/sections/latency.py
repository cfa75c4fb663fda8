"""The latency of a single client, next to what the disk and the network allow."""

import time
from collections.abc import Callable
from functools import partial

import measure
from driver import TOOLS, Driver, Figures
from lab import ONE, REDIS, THREE, Client, Row, Setup, sample
from page import Page, ratios
from type_loads import Load, bulk_fill

TITLE = "Latency of one client"
KEYS = 10_000
VALUE_BYTES = 64
BLOCKED_S = 0.001
SET, GET = (Load(command[:3], command, depth=1, keys=KEYS, size=VALUE_BYTES, clients=1)
            for command in ("SET k:{key} {value}", "GET k:{key}"))


def wake_up(writer: Driver, worker: Driver, seconds: float) -> Figures:
    """From sending a push until both the writer and the blocked client have their replies."""
    def push_ms() -> float:
        popper.send("BLPOP", "queue", "0")
        # A sleep between polls would let the machine go idle only for a server that blocks later.
        while worker.info("blocked_clients") != "1":
            if time.monotonic() > deadline:
                raise measure.Failed("BLPOP did not block")
        time.sleep(BLOCKED_S)
        began = time.monotonic()
        pusher.send("RPUSH", "queue", "job")
        pusher.receive()
        popper.receive()
        return 1000 * (time.monotonic() - began)

    deadline = time.monotonic() + measure.LOAD_TIMEOUT_S
    with Client(writer.port) as pusher, Client(worker.port) as popper:
        return sample(seconds, push_ms)


def run(setup: Setup) -> dict[str, Row]:
    with setup.lab() as lab:
        drivers = setup.contenders(lab)
        for driver in drivers.values():
            driver.run(bulk_fill("MSET", "k:{next} {value}", KEYS, VALUE_BYTES))
        cluster = drivers.pop(THREE)
        leader, follower = Driver([cluster.leader]), Driver([cluster.follower])
        drivers |= {f"{THREE}, leader": leader, f"{THREE}, follower": follower}
        bare = Driver(lab.bare(TOOLS / "bare")[:1])
        pairs = {REDIS: (drivers[REDIS],) * 2, ONE: (drivers[ONE],) * 2,
                 f"{THREE}, both clients on the leader": (leader, leader),
                 f"{THREE}, the blocked client on a follower": (leader, follower)}
        disk = partial(measure.disk, lab.directory, 16 + VALUE_BYTES)
        requests: dict[str, dict[str, Callable[[float], Figures]]] = {
            "SET": {"No server: one write and sync": disk,
                    "Three minimal processes": partial(bare.run_for, SET),
                    **{name: partial(driver.run_for, SET) for name, driver in drivers.items()}},
            "GET": {name: partial(driver.run_for, GET) for name, driver in drivers.items()},
            "RPUSH that wakes BLPOP": {name: partial(wake_up, *two) for name, two in pairs.items()}}
        return {request: setup.alternate(sides, lambda side, seconds: side(seconds))
                for request, sides in requests.items()}


def render(figures: dict[str, Row], page: Page) -> None:
    page.text(f"""One client sends one request at a time, with {VALUE_BYTES}-byte values. Redis has
        `appendfsync always`. The first two rows are lower bounds for a durable write and for a
        replicated one: the minimal processes (`bench/bare.cc`) only relay and sync the bytes. A
        push is sent {1000 * BLOCKED_S:g} ms after BLPOP has blocked, and
        is timed until both the writer and the
        [blocked client](../using/messaging.md#blocking-commands) have their replies.""")
    page.table(["Request", "Server", "p50, ms", "p99, ms", "p50 relative to Redis"],
               [[request, name, one["p50"], one["p99"],
                 None if name == REDIS else ratios(one["p50"], row[REDIS]["p50"])]
                for request, row in figures.items() for name, one in row.items()])
