"""Measures the CPU time of each load on Redis and on one node."""

import contextlib
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from statistics import geometric_mean, median

import measure
from driver import Driver
from lab import ONE, QUICK_DIVISOR, REDIS, Row, Setup
from page import ratios
from sweep.session import MAX_DEPTH, Caller, Session
from sweep.table import Load, Table

TARGET = 4  # times the CPU time of Redis
ROUND_S = 0.03  # for each server, including the commands that prepare and undo the calls
SETTLE_STEP_S = 0.005
SETTLE_LIMIT_S = 2


def settled_cpu_seconds(pids: Sequence[int]) -> float:
    """Waits for deferred work. The result is the sum of all threads' time on a processor."""
    deadline = time.monotonic() + SETTLE_LIMIT_S
    after = measure.cpu_seconds(pids)
    while True:
        time.sleep(SETTLE_STEP_S)
        before, after = after, measure.cpu_seconds(pids)
        if after - before <= SETTLE_STEP_S * measure.IDLE_CPU or time.monotonic() > deadline:
            return float(after)


@dataclass
class Meter:
    caller: Caller
    pids: list[int]
    pipeline_s: float = 0  # the elapsed time for each pipeline of the latest run

    def warm_up(self) -> float:
        """Returns the CPU time of one call, with the commands that prepare and undo it."""
        self.caller.run(1, 1)
        before = measure.cpu_seconds(self.pids)
        self.caller.run(1, 1)
        return float(measure.cpu_seconds(self.pids) - before)

    def pace(self, depth: int) -> None:
        began = time.monotonic()
        self.caller.run(depth, 1)
        self.pipeline_s = time.monotonic() - began

    def microseconds(self, depth: int, seconds: float) -> float:
        pipelines = max(1, round(seconds / self.pipeline_s))
        exchange = self.caller.connection.exchange
        began = time.monotonic()
        run = self.caller.prepare(depth, pipelines)
        exchange(run.before)
        elapsed_s = time.monotonic() - began
        cpu_before = settled_cpu_seconds(self.pids)
        began = time.monotonic()
        replies = exchange(run.calls)
        elapsed_s += time.monotonic() - began
        cpu_s = settled_cpu_seconds(self.pids) - cpu_before
        began = time.monotonic()
        exchange(run.after)
        self.pipeline_s = (elapsed_s + time.monotonic() - began) / pipelines
        self.caller.check(replies)
        return 1e6 * cpu_s / (pipelines * depth)


def measure_load(load: Load, sessions: Mapping[str, Session], drivers: Mapping[str, Driver],
                 rounds: int, seconds: float) -> Row:
    """Both servers get pipelines of the same depth, and as many as fit in a round."""
    with contextlib.ExitStack() as stack:
        meters = {side: Meter(stack.enter_context(session.calling(load)), drivers[side].pids)
                  for side, session in sessions.items()}
        slowest_s = max(meter.warm_up() for meter in meters.values())
        depth = max(1, int(ROUND_S / max(slowest_s, ROUND_S / MAX_DEPTH)))
        for meter in meters.values():
            meter.pace(depth)
        row: Row = {side: {"cpu_us": []} for side in meters}
        for _ in range(rounds):
            for side, meter in meters.items():
                row[side]["cpu_us"].append(meter.microseconds(depth, seconds))
    return row


def ratio(row: Row) -> float:
    return median(ratios(row[ONE]["cpu_us"], row[REDIS]["cpu_us"]))


def describe(name: str, row: Row) -> str:
    theirs, ours = (median(row[side]["cpu_us"]) for side in (REDIS, ONE))
    return f"{name:<58} Redis {theirs:9.2f} µs  metaStore {ours:9.2f} µs  {ratio(row):7.2f}"


def summary(rows: Mapping[str, Row]) -> str:
    found = [ratio(row) for row in rows.values()]
    return (f"geometric mean {geometric_mean(found):.2f}; {sum(x > TARGET for x in found)} of "
            f"{len(found)} loads above {TARGET}; worst {max(found):.1f}")


def unmeasured_commands(setup: Setup, table: Table) -> list[str]:
    """Fails unless the table has a line for each of the server's commands."""
    with setup.lab() as lab:
        commands = Session(lab.cluster("one", 1).port).commands()
    if mismatches := table.mismatches(commands):
        raise measure.Failed("\n".join(mismatches))
    return table.unmeasured(commands)


def sweep(setup: Setup, table: Table, loads: Sequence[Load],
          seconds: float = ROUND_S) -> tuple[dict[str, Row], list[str]]:
    """Prints each row. Returns the rows by name, and a message for each load that has failed."""
    rows, failures = {}, []
    for group, members in groupby(loads, lambda load: load.group):
        with setup.lab() as lab:
            drivers = setup.contenders(lab, three_nodes=False)
            sessions = {side: Session(driver.port, QUICK_DIVISOR if setup.quick else 1)
                        for side, driver in drivers.items()}
            for session in sessions.values():
                session.fill(table.data[group])
            measure.wait_until_idle([server.pid for server in lab.all])
            for load in members:
                try:
                    rows[load.name] = measure_load(load, sessions, drivers, setup.round_count,
                                                   setup.seconds(seconds))
                    print(describe(load.name, rows[load.name]), flush=True)
                except (measure.Failed, OSError) as error:
                    failures.append(f"{load.name} has failed: {error}")
                    print(failures[-1], flush=True)
    return rows, failures
