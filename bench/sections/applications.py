"""Real client libraries and callers on one connection, which bench/applications/drive.py runs."""

import re
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from statistics import geometric_mean, median
from typing import Any

import measure
from applications.drive import (CALLERS, ELEMENTS, KEYS, LIBRARIES, MIXES, ROWS, Library, Mix,
                                RowFailed)
from driver import Driver, Figures, servers
from lab import ONE, REDIS, REPLICATED, SYNC_1_MS, Lab, Row, Setup
from page import Page, number, ratios

TITLE = "Applications"
LEADER, FOLLOWER, DOWN = "Leader", "Follower", "One node down"
CLUSTER = (LEADER, FOLLOWER, DOWN)
OURS = (ONE, *CLUSTER)
DOWN_FOR_S = 2  # before the first round, so that the rounds do not measure failure detection
FIRST_CALLS_S = 0.2


@dataclass(frozen=True)
class Side:
    driver: Driver
    on_follower: bool = False

    def ports(self) -> list[int]:
        """The port that takes the load, and those of the other live nodes."""
        target = self.driver.follower if self.on_follower else self.driver.leader
        return [target.port, *(node.port for node in self.driver.nodes if node is not target)]


def start_sides(lab: Lab, with_replicated: bool) -> dict[str, Side]:
    down = lab.cluster("down", 3, wrapper=SYNC_1_MS)
    killed = down.follower
    lab.kill(killed)
    down.nodes.remove(killed)
    ready_at = time.monotonic() + DOWN_FOR_S
    three = lab.cluster("three", 3, wrapper=SYNC_1_MS)
    sides = {REDIS: Side(lab.peer(REDIS, wrapper=SYNC_1_MS)),
             ONE: Side(lab.cluster("one", 1, wrapper=SYNC_1_MS)),
             LEADER: Side(three), FOLLOWER: Side(three, on_follower=True), DOWN: Side(down)}
    if with_replicated:
        sides[REPLICATED] = Side(lab.replicated(SYNC_1_MS))
    time.sleep(max(0, ready_at - time.monotonic()))
    return sides


def count_waits(port: int) -> int:
    found = re.search(r"^cmdstat_wait:calls=(\d+)", servers.ask(port, "INFO commandstats"), re.M)
    return int(found[1]) if found else 0


def measure_row(setup: Setup, load: Library | Mix, sides: Mapping[str, Side]) -> Row:
    sides = {name: side for name, side in sides.items() if load.waits or name != REPLICATED}
    with load.started() as run_round:
        def one_round(side: Side, seconds: float) -> Figures:
            ports = side.ports()
            if isinstance(load, Mix):
                return run_round(ports, seconds)
            # A library that knows the replicas would find the leader.
            if side.on_follower or len(ports) == 1 or not load.waits:
                return run_round(ports[:1], seconds)
            before = count_waits(ports[0])
            figures = run_round(ports, seconds)
            if count_waits(ports[0]) - before < 2 * figures["replies"]:
                raise RowFailed("the library has not sent WAIT after each lock and unlock")
            return figures

        if load.warm_up_s:
            one_round(sides[REDIS], setup.seconds(load.warm_up_s))
            for side in sides.values():
                one_round(side, setup.seconds(FIRST_CALLS_S))
        return setup.alternate(sides, one_round)


def run(setup: Setup) -> dict[str, Any]:
    loads = {key: load for key, load in ROWS.items() if not setup.rows or key in setup.rows}
    rows = {}
    with setup.lab() as lab:
        sides = start_sides(lab, any(load.waits for load in loads.values()))
        for key, load in loads.items():
            if not load.installed:
                print(f"applications: {load.name} is left out, because it is not installed",
                      flush=True)
                continue
            try:
                row = rows[key] = measure_row(setup, load, sides)
            except RowFailed as error:
                raise measure.Failed(f"{load.name}: {error}") from error
            print(f"applications: {key}: Redis {number(median(row[REDIS]['rps']))}/s;",
                  ", ".join(f"{side.lower()} {ratio_text(median(ratio(row, side)))}"
                            for side in OURS), flush=True)
    return {"rows": rows}


def ratio(row: Row, side: str, peer: str = REDIS) -> list[float]:
    return ratios(row[side]["rps"], row[peer]["rps"])


def ratio_text(value: float) -> str:
    """Two decimals would show a ratio of 0.004 as zero."""
    return f"{value:.3f}" if value < 0.0095 else number(value)


def worst(rows: Mapping[str, Row], sides: Sequence[str]) -> str:
    value, name, side = min((median(ratio(row, side)), name, side)
                            for name, row in rows.items() for side in sides)
    return f"{ratio_text(value)} ({name}{f', {side.lower()}' if len(sides) > 1 else ''})"


def mean_and_worst(rows: Mapping[str, Row], sides: Sequence[str]) -> str:
    mean = geometric_mean(median(ratio(row, side)) for row in rows.values() for side in sides)
    return f"{ratio_text(mean)}, worst {worst(rows, sides)}"


def add_throughput(rows: Mapping[str, Row], page: Page) -> None:
    page.table(["Throughput / Redis", "Redis, calls/s", *OURS],
               [[name, row[REDIS]["rps"], *(ratio(row, side) for side in OURS)]
                for name, row in rows.items()])


def render_libraries(measured: Mapping[str, Row], page: Page) -> None:
    libraries = [library for key, library in LIBRARIES.items() if key in measured]
    rows = {LIBRARIES[key].name: row for key, row in measured.items()}
    page.heading("Real libraries")
    page.text("""Each library has its default options, is warmed up first, and checks its results.
        The libraries share the cores with the servers and can limit throughput, which brings a
        ratio closer to 1. Redisson has one address for a single server or a follower. Otherwise it
        is in master/slave mode, and waits for the replicas after each lock and unlock.""")
    page.table(["Library", "Load"], [[library.name, f"{library.callers} {library.description}"]
                                     for library in libraries])
    add_throughput(rows, page)
    page.table(["p99, ms", REDIS, *OURS], [[name, *(row[side]["p99"] for side in (REDIS, *OURS))]
                                           for name, row in rows.items()])
    page.headline(
        f"Real libraries / Redis, with syncs of 1 ms; geometric mean of {len(rows)}",
        f"one node {mean_and_worst(rows, [ONE])}; three nodes {mean_and_worst(rows, CLUSTER)}")


def render_mixes(measured: Mapping[str, Row], page: Page) -> None:
    rows = {MIXES[key].name: row for key, row in measured.items()}
    page.heading("Callers on one connection")
    page.text(f"""A generator that needs little CPU has {CALLERS} callers on one connection. Each
        sends its next call when its own reply arrives, and calls that are ready are written
        together. There are {KEYS:,} keys, a collection or MGET has {ELEMENTS} elements, and 10% of
        the calls are SET. HMGET follows ASP.NET's cache, which stores with HMSET and EXPIRE. A
        cache miss is rueidis's CLIENT CACHING, MULTI, PTTL, GET and EXEC. In the row WAIT, every
        call is a SET, and 10% then wait for all live replicas. In the row SUBSCRIBE, 80% of the
        calls publish and 10% subscribe and unsubscribe, as SignalR does under RESP3.""")
    add_throughput(rows, page)
    page.headline(
        f"{CALLERS} callers on one connection / Redis, with syncs of 1 ms; geometric mean of "
        f"{len(rows)} mixes",
        "; ".join(f"{side.lower()} {mean_and_worst(rows, [side])}"
                  for side in (ONE, LEADER, FOLLOWER)))


def render_waits(measured: Mapping[str, Row], page: Page) -> None:
    page.heading("Waiting for replicas")
    page.text("""A single Redis has no replica to wait for. Here the loads that wait are compared
        with Redis and two replicas, all of which sync every write.""")
    page.table(["Load", f"{REPLICATED}, calls/s", "p99, ms", "Leader / Redis",
                "One node down / Redis"],
               [[ROWS[key].name, row[REPLICATED]["rps"], row[REPLICATED]["p99"],
                 ratio(row, LEADER, REPLICATED), ratio(row, DOWN, REPLICATED)]
                for key, row in measured.items()])


def render(figures: dict[str, Any], page: Page) -> None:
    page.text("""Every sync takes 1 ms, and each process has a simulated disk of its own. Redis is a
        single server with `appendfsync always`. Clients connect to a single node, to the leader or
        a follower of three nodes, or to the leader of three after a follower was killed. The
        summary's figures for three nodes cover the last three cases.""")
    waiting = [key for key, load in ROWS.items() if load.waits]
    for keys, render_part in ((list(LIBRARIES), render_libraries), (list(MIXES), render_mixes),
                              (waiting, render_waits)):
        if measured := {key: row for key, row in figures["rows"].items() if key in keys}:
            render_part(measured, page)
