"""How long a follower's client waits when the leader is killed, frozen or stopped."""

import random
import signal
import statistics
import time
from typing import Any

import measure
from driver import Driver, servers, waiting
from lab import Client, Setup
from page import Page, number

TITLE = "Failover"
EVENTS = {"SIGKILL of the leader": (signal.SIGKILL, 15),
          "SIGSTOP of the leader": (signal.SIGSTOP, 15),
          "SIGTERM of the leader": (signal.SIGTERM, 3)}
# Longer than an election timeout, for which a node that has just started refuses to vote.
STEADY_S = (0.7, 0.9)
WRITE_INTERVAL_S = 0.002


def write(client: Client) -> float:
    """Retries until a write is acknowledged, and returns the time."""
    deadline = time.monotonic() + 30
    while True:
        time.sleep(WRITE_INTERVAL_S)
        try:
            client.time_ms("SET", "key", "value")
            return time.monotonic()
        except measure.Failed:
            if time.monotonic() > deadline:
                raise


def pause_ms(cluster: Driver, signal_number: int) -> tuple[Any, float]:
    """Returns the old leader, and the longest gap between writes until another node leads."""
    leader, follower = cluster.leader, Driver([cluster.follower])
    old = follower.info("raft_leader")
    with Client(follower.port) as client:
        end = time.monotonic() + random.uniform(*STEADY_S)
        while (last := write(client)) < end:
            pass
        leader.process.send_signal(signal_number)
        longest, replaced = 0.0, False
        while not replaced:
            if last > end + 30:
                raise measure.Failed("no other node became leader")
            replaced = follower.info("raft_leader") not in (old, "0")
            now = write(client)
            longest, last = max(longest, now - last), now
    return leader, 1000 * longest


def run(setup: Setup) -> dict[str, list[float]]:
    pauses: dict[str, list[float]] = {event: [] for event in EVENTS}
    with setup.lab() as lab:
        cluster = lab.cluster("three", 3)
        for event, (signal_number, rounds) in EVENTS.items():
            for _ in range(setup.rounds(rounds)):
                leader, pause = pause_ms(cluster, signal_number)
                pauses[event].append(pause)
                lab.kill(leader)
                again = lab.relaunch(leader)
                waiting.until(lambda: servers.ask(again.port, "SET key value") == "+OK",
                              ignoring=OSError, patience_s=30)
                cluster.replace(leader, again)
    return pauses


def render(figures: dict[str, list[float]], page: Page) -> None:
    page.text(f"""A client of a follower writes every {1000 * WRITE_INTERVAL_S:.0f} ms while the
        leader of three nodes with default options receives a signal. The pause is the longest time
        between two acknowledged writes. A killed process closes its connections. SIGSTOP does not,
        and stands for a machine that loses power or its network.""")
    page.table(["Event", "Rounds", "Pause, ms"],
               [[event, len(pauses), pauses] for event, pauses in figures.items()])
    killed, frozen = (number(statistics.median(figures[event])) for event in list(EVENTS)[:2])
    page.headline("Pause when the leader is killed; when it hangs", f"{killed} ms; {frozen} ms")
