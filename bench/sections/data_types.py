"""Each data type against Redis and Valkey, and against Redis with replicas."""

import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any

import measure
from driver import Driver
from lab import ONE, REDIS, REPLICATED, THREE, VALKEY, Lab, Row, Setup, run_loads
from page import Cell, Page, spread, versus
from plot import Panel, bars
from type_loads import MEMBERS, WORKLOADS, Load, Workload, paired

TITLE = "Data types"
# What the time for a run allows, as shares of the sizes in type_loads.py.
DATA_SHARE = 1 / 2
STEP_SHARE = 1 / 4
# In the other loads, Valkey 9.1 is at most 5% faster than Redis 8.8.
ON_VALKEY = ("GET", "SET 64 KB", "GET 64 KB", "HSET", "HGET", "SISMEMBER", "sliding-window limiter")
LOADS = {load.name: load for workload in WORKLOADS for load in workload.loads}

Ratios = dict[str, list[float]]  # by load


def servers_for(load: Load) -> list[str]:
    """A leader reads as a single node does, so one read is enough for three nodes."""
    replicated = load.writes or load.name == "GET"
    wanted = {VALKEY: load.name in ON_VALKEY, REDIS: True, ONE: True,
              REPLICATED: replicated, THREE: replicated}
    return [name for name in wanted if wanted[name]]


def start(lab: Lab, name: str) -> Driver:
    if name in (REDIS, VALKEY):
        return lab.peer(name)
    if name == REPLICATED:
        return lab.replicated()
    return lab.cluster("one", 1) if name == ONE else lab.cluster("three", 3)


def scaled(setup: Setup, load: Load, share: float = DATA_SHARE) -> Load:
    """The few requests that create a group or a small hash are needed at any scale."""
    requests = setup.count(int(share * load.requests)) if load.requests > 1000 else load.requests
    return replace(load, requests=requests, keys=setup.count(int(DATA_SHARE * load.keys)))


def prepare(drivers: dict[str, Driver], load: Load) -> None:
    """Runs a load that is not measured, on all servers at once."""
    with ThreadPoolExecutor(len(drivers)) as pool:
        list(pool.map(lambda driver: driver.run(load), drivers.values()))
    measure.wait_until_idle([pid for driver in drivers.values() for pid in driver.pids])


def run_workload(setup: Setup, workload: Workload) -> dict[str, Row]:
    rows: dict[str, Row] = {}
    with setup.lab() as lab:
        names = dict.fromkeys(name for load in workload.loads for name in servers_for(load))
        drivers = {name: start(lab, name) for name in names}
        for load in workload.fill:
            prepare(drivers, scaled(setup, load))
        if workload.churn:
            churn = Load("churn", workload.churn, MEMBERS, 64, workload.churn_keys)
            prepare(drivers, scaled(setup, churn))
        for loads in paired(scaled(setup, load, STEP_SHARE) for load in workload.loads):
            rows |= run_loads(setup, {name: drivers[name] for name in servers_for(loads[0])}, loads)
    return rows


def run(setup: Setup) -> dict[str, Any]:
    rows: dict[str, Row] = {}
    for workload in WORKLOADS:
        began = time.monotonic()
        rows |= run_workload(setup, workload)
        print(f"  {workload.name}: {time.monotonic() - began:.0f} s", file=sys.stderr)
    return {"rows": rows, "members": setup.count(int(DATA_SHARE * MEMBERS))}


def faster_peer(row: Row) -> str:
    return max((name for name in (REDIS, VALKEY) if name in row),
               key=lambda name: statistics.median(row[name]["rps"]))


def summarize(loads: Ratios) -> str:
    """The geometric mean is taken over the loads' first rounds, then their second, and so on."""
    means = [statistics.geometric_mean(one_round) for one_round in zip(*loads.values())]
    worst = min(loads, key=lambda name: statistics.median(loads[name]))
    return f"{spread(means)}; worst {statistics.median(loads[worst]):.2f}, {worst}"


def render(figures: dict[str, Any], page: Page) -> None:
    rows: dict[str, Row] = figures["rows"]
    one = {name: versus(row, faster_peer(row), ONE) for name, row in rows.items()}
    three = {name: versus(row, REPLICATED, THREE) for name, row in rows.items() if THREE in row}
    page.text(f"""Fifty clients send each load, and the table gives requests per second. One node is
        compared with Redis, and the leader of three nodes with a Redis primary that has two
        [asynchronous replicas](../operating/performance.md#method). Valkey also runs the
        {len(ON_VALKEY)} loads in which it can be ahead of Redis, and a * marks where it was and
        takes its place. All have `appendfsync always`. A ratio is our throughput divided by theirs.
        """)
    page.text(f"""Collections have {figures['members']:,} elements, and are aged by as many requests
        that add and remove elements. Values have 16 bytes unless the load names a size. PUBLISH and
        the mixed loads count as writes.""")
    page.plot("types", "Throughput of each load relative to the other servers", bars(Panel(
        "Relative throughput",
        {name: {server: statistics.median(cells[name][-1])
                for server, cells in ((ONE, one), (THREE, three)) if name in cells}
         for name in rows}, parity=True)))
    empty: list[Cell] = [None] * 3
    page.table(["Load", "Pipeline", REDIS, ONE, "Ratio", REPLICATED, THREE, "Ratio"],
               [[name + (" *" if faster_peer(row) == VALKEY else ""), LOADS[name].depth,
                 *one[name], *three.get(name, empty)] for name, row in rows.items()])
    writes = {name: cells[-1] for name, cells in three.items() if LOADS[name].writes}
    page.headline(f"Throughput, one node / Redis or Valkey, all syncing; geometric mean of "
                  f"{len(one)} loads", summarize({name: cells[-1] for name, cells in one.items()}))
    page.headline(f"Three nodes / Redis with two asynchronous replicas; {len(writes)} write loads",
                  summarize(writes))
