"""Real job queues, which bench/queues/drive.py runs, next to Redis with and without replicas."""

from functools import partial
from statistics import median
from typing import Any

import measure
from driver import Driver, Figures
from lab import ONE, REDIS, REPLICATED, THREE, Setup
from page import Page, versus
from queues.drive import LIBRARIES, LIGHT_PAUSE_S, NODE_MODULES, JobsFailed, Library, started

TITLE = "Job queues"
PHASE_S = 1.5
PAIRS = {"1": (REDIS, ONE), "3": (REPLICATED, THREE)}  # by the number of servers on each side


def one_round(library: Library, driver: Driver, seconds: float) -> Figures:
    try:
        with started(library, driver.port) as jobs:
            figures = jobs.busy(seconds, partial(measure.cpu_seconds, driver.pids))
            figures |= jobs.light(seconds)
    except JobsFailed as error:
        raise measure.Failed(str(error)) from error
    driver.ask("FLUSHALL")
    return figures


def run(setup: Setup) -> dict[str, Any]:
    rows = {}
    for library in LIBRARIES.values():
        if not library.installed:
            print(f"queues: BullMQ is left out, because it is not in {NODE_MODULES}", flush=True)
            continue
        with setup.lab() as lab:
            drivers = {REDIS: lab.peer(REDIS), ONE: lab.cluster("one", 1),
                       REPLICATED: lab.replicated(), THREE: lab.cluster("three", 3)}
            rows[library.name] = setup.alternate(drivers, partial(one_round, library), PHASE_S)
    return {"rows": rows}


def render(figures: dict[str, Any], page: Page) -> None:
    rows = figures["rows"]
    lines = [([name, nodes], partial(versus, row, *pair))
             for name, row in rows.items() for nodes, pair in PAIRS.items()]
    concurrency = {key: library.concurrency for key, library in LIBRARIES.items()}
    page.text(f"""One worker runs empty jobs while a producer keeps its queue filled, and every job
        must run exactly once. BullMQ has a concurrency of {concurrency['bullmq']} and one job that
        never ends, Sidekiq {concurrency['sidekiq']} threads, and Celery {concurrency['celery']}
        processes and no result backend. Three nodes are compared with Redis and two replicas, and
        all servers sync every write. The libraries share the cores with the servers and can limit
        throughput. CPU is that of the servers alone, including replicas.""")
    page.table(["Queue", "Nodes", "Redis, jobs/s", "metaStore", "Ratio", "Redis, CPU µs per job",
                "metaStore"],
               [[*label, *cells("rps"), *cells("cpu_us")[:2]] for label, cells in lines])
    page.text(f"""The time from enqueue to start is measured with one job at a time, each
        {1000 * LIGHT_PAUSE_S:.0f} ms after the previous one has run.""")
    page.table(["Queue", "Nodes", "Redis, p50 ms", "metaStore", "Ratio", "Redis, p99 ms",
                "metaStore"],
               [[*label, *cells("p50"), *cells("p99")[:2]] for label, cells in lines])
    one, three = (", ".join(f"{name} {median(versus(row, *pair)[-1]):.2f}"
                            for name, row in rows.items()) for pair in PAIRS.values())
    page.headline("Jobs per second, all syncing: one node / Redis; three nodes / Redis with two "
                  "asynchronous replicas", f"one node: {one}; three nodes: {three}")
