"""What job workers cost while they poll empty queues."""

import contextlib
import selectors
import time
from concurrent.futures import ThreadPoolExecutor

import measure
from driver import Driver
from lab import REDIS, ROUNDS, Client, Rounds, Row, Setup
from page import Page

TITLE = "Idle workers"
WORKERS = 500
QUEUES = 30
TIMEOUT_S = 2
POLL = ("BRPOP", *(f"queue:background_{i}" for i in range(QUEUES)), str(TIMEOUT_S))


def poll(driver: Driver, workers: int, periods: int) -> Rounds:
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
        rounds: Rounds = {"mb_per_day": [], "cpu_percent": []}
        for _ in range(periods):
            before = counters()
            serve_until(time.monotonic() + TIMEOUT_S)
            log_bytes, cpu = ((now - then) / TIMEOUT_S for now, then in zip(counters(), before))
            rounds["mb_per_day"].append(log_bytes * 86400 / 1e6)
            rounds["cpu_percent"].append(100 * cpu)
    return rounds


def run(setup: Setup) -> Row:
    with setup.lab() as lab:
        drivers = setup.contenders(lab)
        # The servers mostly wait, so they are measured at the same time.
        with ThreadPoolExecutor(len(drivers)) as pool:
            return dict(zip(drivers, pool.map(
                lambda driver: poll(driver, WORKERS, setup.rounds(ROUNDS)), drivers.values())))


def render(figures: Row, page: Page) -> None:
    page.text(f"""Each of {WORKERS} workers repeats BRPOP on {QUEUES} empty queues with a timeout of
        {TIMEOUT_S} s, as Sidekiq does. The growth of the log, or of the AOF for {REDIS}, is
        extrapolated from rounds of one timeout. With three nodes, the workers are connected to the
        leader and the figures are the leader's.""")
    page.table(["Server", "Log, MB a day", "CPU, % of a core"],
               [[name, one["mb_per_day"], one["cpu_percent"]] for name, one in figures.items()])
