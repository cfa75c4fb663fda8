"""What job workers cost while they poll empty queues."""

import contextlib
import selectors
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import measure
from driver import Driver, Figures
from lab import REDIS, Client, Setup
from page import Page

TITLE = "Idle workers"
WORKERS = (300, 500)
QUEUES = 30
TIMEOUT_S = 2
POLL = ("BRPOP", *(f"queue:background_{i}" for i in range(QUEUES)), str(TIMEOUT_S))


def poll(driver: Driver, workers: int, periods: int) -> Figures:
    """The workers start evenly over one timeout, and the measurement begins after a second one."""
    leader = Driver([driver.leader])
    field = "raft_log_bytes_written" if leader.info("raft_role") else "aof_current_size"

    def serve_until(end: float) -> None:
        while (left := end - time.monotonic()) > 0:
            for key, _ in selector.select(left):
                key.data.receive()
                key.data.send(*POLL)

    def counters() -> tuple[float, float]:
        return int(leader.info(field)), measure.cpu_seconds(leader.pids)

    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
        began = time.monotonic()
        for index in range(workers):
            client = stack.enter_context(Client(leader.port))
            selector.register(client.socket, selectors.EVENT_READ, client)
            client.send(*POLL)
            serve_until(began + TIMEOUT_S * (index + 1) / workers)
        serve_until(began + 2 * TIMEOUT_S)
        before, seconds = counters(), periods * TIMEOUT_S
        serve_until(time.monotonic() + seconds)
        log_bytes, cpu = ((now - then) / seconds for now, then in zip(counters(), before))
    return {"mb_per_day": log_bytes * 86400 / 1e6, "cpu_percent": 100 * cpu}


def run(setup: Setup) -> dict[str, Any]:
    periods = setup.rounds(2)
    rows = {}
    for workers in WORKERS[:1] if setup.quick else WORKERS:
        with setup.lab() as lab:
            drivers = setup.contenders(lab)
            # The servers mostly wait, so they are measured at the same time.
            with ThreadPoolExecutor(len(drivers)) as pool:
                results = pool.map(lambda driver: poll(driver, workers, periods), drivers.values())
                rows[str(workers)] = dict(zip(drivers, results))
    return {"rows": rows, "seconds": periods * TIMEOUT_S}


def render(figures: dict[str, Any], page: Page) -> None:
    page.text(f"""Each worker repeats BRPOP on {QUEUES} empty queues with a timeout of {TIMEOUT_S}
        s, as Sidekiq does. The growth of the log, or of the AOF for {REDIS}, is extrapolated from
        {figures['seconds']} s. With three nodes, the workers are connected to the leader and the
        figures are the leader's.""")
    page.table(["Workers", "Server", "Log, MB a day", "CPU, % of a core"],
               [[int(workers), name, one["mb_per_day"], one["cpu_percent"]]
                for workers, row in figures["rows"].items() for name, one in row.items()])
