"""How long redis-py and a follower's client wait when the leader is killed, frozen or stopped."""

import itertools
import random
import signal
import statistics
import time
from collections.abc import Callable
from functools import partial
from typing import Any

import measure
from applications.drive import HERE, INSTALLED, SILENCE_S, Ask, program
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
LIBRARY, PLAIN = "redis-py", "Plain client"

Pauses = dict[str, list[float]]  # by client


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


def library_pause_ms(ask: Ask, cluster: Driver, signal_number: int) -> tuple[Any, float]:
    """Like `pause_ms`, for redis-py."""
    leader, ports = cluster.leader, " ".join(str(node.port) for node in cluster.nodes)
    return leader, float(ask(f"{random.uniform(*STEADY_S)} {leader.pid} {signal_number:d} {ports}",
                             SILENCE_S))


def run(setup: Setup) -> dict[str, Pauses]:
    python = INSTALLED / "python/bin/python"
    if not python.exists():
        raise measure.Failed("redis-py is not installed. Run `make bench-applications-deps`.")
    pauses: dict[str, Pauses] = {event: {LIBRARY: [], PLAIN: []} for event in EVENTS}
    with setup.lab() as lab, program("redis-py", [python, HERE / "sentinel_writer.py"]) as ask:
        cluster = lab.cluster("three", 3)
        clients: dict[str, Callable[[Driver, int], tuple[Any, float]]] = {
            LIBRARY: partial(library_pause_ms, ask), PLAIN: pause_ms}
        for (event, (signal_number, rounds)), name in itertools.product(EVENTS.items(), clients):
            for _ in range(setup.rounds(rounds)):
                leader, pause = clients[name](cluster, signal_number)
                pauses[event][name].append(pause)
                lab.kill(leader)
                again = lab.relaunch(leader)
                waiting.until(lambda: servers.ask(again.port, "SET key value") == "+OK",
                              ignoring=OSError, patience_s=30)
                cluster.replace(leader, again)
    return pauses


def render(figures: dict[str, Pauses], page: Page) -> None:
    page.text(f"""A client writes every {1000 * WRITE_INTERVAL_S:.0f} ms while the leader of three
        nodes receives a signal, and the pause is the longest time between two acknowledged writes.
        SIGSTOP closes no connection, and stands for a machine that loses power or its network.
        redis-py follows the leader in Sentinel mode, with [the manual's
        options](../using/libraries.md#redis-py), so it must first time out if that node hangs. The
        plain client stays on a follower. [Other libraries](../using/clients.md#tested-clients) can
        take longer.""")
    page.table(["Event", "Rounds", f"{LIBRARY}, ms", f"{PLAIN}, ms"],
               [[event, len(row[PLAIN]), row[LIBRARY], row[PLAIN]]
                for event, row in figures.items()])
    killed, frozen = (number(statistics.median(figures[event][LIBRARY]))
                      for event in list(EVENTS)[:2])
    page.headline("Pause of redis-py when the leader is killed; when it hangs",
                  f"{killed} ms; {frozen} ms")
