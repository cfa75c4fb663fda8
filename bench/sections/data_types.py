"""Each data type, fresh and aged, against Redis and Valkey, and against Redis with replicas."""

import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any

import measure
from driver import ROOT, Driver
from lab import ONE, PLAIN, REDIS, REPLICATED, THREE, VALKEY, Lab, Setup, in_turn, mean
from page import Page
from plot import Panel, bars
from type_loads import MEMBERS, WORKLOADS, Load, Workload

TITLE = "Data types"
ROUNDS = 2
# What the time for a run allows, as shares of the sizes in type_loads.py.
DATA_SHARE = 1 / 2
ROUND_SHARE = 1 / 4
BULLMQ = ROOT / "build/bullmq/jobs.js"
BULLMQ_JOBS = 4000

Row = dict[str, Any]


def start(setup: Setup, lab: Lab) -> dict[str, Driver]:
    return {REDIS: lab.peer(REDIS), VALKEY: lab.peer(VALKEY), ONE: lab.cluster("one", 1),
            PLAIN: lab.cluster("plain", 1, binary=setup.plain), REPLICATED: lab.replicated(),
            THREE: lab.cluster("three", 3)}


def scaled(setup: Setup, load: Load, share: float = DATA_SHARE) -> Load:
    """The few requests that create a group or a small hash are needed at any scale."""
    requests = setup.count(int(share * load.requests)) if load.requests > 1000 else load.requests
    return replace(load, requests=requests, keys=setup.count(int(DATA_SHARE * load.keys)))


def prepare(drivers: dict[str, Driver], load: Load) -> None:
    """Runs a load that is not measured, on all servers at once."""
    with ThreadPoolExecutor(len(drivers)) as pool:
        list(pool.map(lambda driver: driver.run(load), drivers.values()))
    measure.wait_until_idle([pid for driver in drivers.values() for pid in driver.pids])


def run_loads(setup: Setup, drivers: dict[str, Driver], workload: Workload, age: str) -> list[Row]:
    """A round runs every load once, so that those that add and those that remove alternate."""
    rounds = [[in_turn(drivers, 1, lambda driver: driver.run(scaled(setup, load, ROUND_SHARE)))
               for load in workload.loads] for _ in range(setup.rounds(ROUNDS))]
    return [{"load": load.name, "depth": load.depth, "age": age, "writes": load.writes,
             "rps": {name: mean([run[name] for run in runs])["rps"] for name in drivers}}
            for load, runs in zip(workload.loads, zip(*rounds))]


def run_workload(setup: Setup, workload: Workload) -> list[Row]:
    with setup.lab() as lab:
        drivers = start(setup, lab)
        for load in workload.fill:
            prepare(drivers, scaled(setup, load))
        rows = run_loads(setup, drivers, workload, "fresh")
        if workload.churn:
            churn = Load("churn", workload.churn, MEMBERS, 64, workload.churn_keys)
            prepare(drivers, scaled(setup, churn))
            rows += run_loads(setup, drivers, workload, "aged")
        return rows


def run_bullmq(setup: Setup) -> Row:
    jobs = max(1000, setup.count(BULLMQ_JOBS))
    with setup.lab() as lab:
        results = in_turn(start(setup, lab), 1,
                          lambda driver: measure.run(["node", BULLMQ, driver.port, jobs], 120))
    return {"load": "BullMQ jobs", "depth": None, "age": "fresh", "writes": True,
            "rps": {name: figures["rps"] for name, figures in results.items()}}


def run(setup: Setup) -> dict[str, Any]:
    rows = []
    for workload in WORKLOADS:
        began = time.monotonic()
        rows += run_workload(setup, workload)
        print(f"  {workload.name}: {time.monotonic() - began:.0f} s", file=sys.stderr)
    if BULLMQ.exists():
        rows.append(run_bullmq(setup))
    return {"rows": rows, "members": setup.count(int(DATA_SHARE * MEMBERS))}


def ratio(row: Row, server: str) -> float:
    peers = (REPLICATED,) if server == THREE else (REDIS, VALKEY)
    return float(row["rps"][server] / max(row["rps"][peer] for peer in peers))


def geometric_mean(rows: list[Row], server: str, age: str = "") -> float:
    return statistics.geometric_mean(ratio(row, server) for row in rows if age in row["age"])


def named(rows: list[Row], server: str) -> str:
    return "; ".join(f"{row['load']}, {row['age']}: {ratio(row, server):.2f}" for row in rows)


def summarize(name: str, rows: list[Row], server: str) -> list[Any]:
    ranked = sorted(rows, key=lambda row: ratio(row, server))
    return [name, len(rows), *(geometric_mean(rows, server, age) for age in ("", "fresh", "aged")),
            named(ranked[:-4:-1], server), named(ranked[:3], server)]


def worst(rows: list[Row], server: str) -> str:
    return named([min(rows, key=lambda row: ratio(row, server))], server)


def render(figures: dict[str, Any], page: Page) -> None:
    rows = figures["rows"]
    writes, reads = ([row for row in rows if row["writes"] == kind] for kind in (True, False))
    page.text("""Fifty clients send each load to each server. One node is compared with the faster
        of Redis and Valkey, and the leader of three nodes with a Redis primary that has two
        [asynchronous replicas](../operating/performance.md#method). All of these have
        `appendfsync always`. A ratio is our throughput divided by theirs. The plain build is what
        `make` gives, without profile-guided optimization.""")
    page.text(f"""Collections have {figures['members']:,} elements, and values have 16 bytes unless
        the load names a size. Aged data has received as many further requests that add and remove
        elements. BullMQ, if npm could install it, runs empty jobs at concurrency 400 beside one job
        that never ends. PUBLISH and the mixed loads count as writes.""")
    page.table(["", "Loads", "Geometric mean", "Fresh", "Aged", "Best", "Worst"],
               [summarize(ONE, rows, ONE), summarize(PLAIN, rows, PLAIN),
                summarize(f"{THREE}, writes", writes, THREE),
                summarize(f"{THREE}, reads", reads, THREE)])
    page.headline(f"{ONE} against the faster of Redis and Valkey with `appendfsync always`",
                  f"{geometric_mean(rows, ONE):.2f} times their throughput (geometric mean of "
                  f"{len(rows)} loads), or {geometric_mean(rows, PLAIN):.2f} with a plain `make`. "
                  f"Worst is {worst(rows, ONE)}.")
    page.headline(f"{THREE} against Redis with two asynchronous replicas, all syncing",
                  f"{geometric_mean(writes, THREE):.2f} times its throughput for writes, and "
                  f"{geometric_mean(reads, THREE):.2f} for reads. Worst is {worst(rows, THREE)}.")
    loads = dict.fromkeys(row["load"] for row in rows)
    page.plot("types", "Throughput of each load relative to the other servers", bars(*(
        Panel(f"{age.title()}: relative throughput",
              {load: {server: ratio(row, server) for row in rows for server in (ONE, THREE)
                      if (row["load"], row["age"]) == (load, age)} for load in loads}, parity=True)
        for age in ("fresh", "aged"))))
    for title, peers, ours in ((ONE, (REDIS, VALKEY), {ONE: "Ratio", PLAIN: "Ratio, plain build"}),
                               (THREE, (REPLICATED,), {THREE: "Ratio"})):
        page.heading(title)
        page.text("The table gives requests per second.")
        page.table(["Load", "Pipeline", "Data", *peers, *ours, *ours.values()],
                   [[row["load"], row["depth"], row["age"],
                     *(row["rps"][server] for server in (*peers, *ours)),
                     *(ratio(row, server) for server in ours)] for row in rows])
