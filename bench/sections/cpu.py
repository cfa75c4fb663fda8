"""CPU per command, in total and by thread role."""

import contextlib
from pathlib import Path
from statistics import median
from typing import Any

import measure
from driver import Driver, Figures
from lab import ONE, REDIS, SYNC_1_MS, THREE, Row, Setup, Step, run_loads
from page import Page, ratios, versus
from plot import Panel, bars
from type_loads import Load, bulk_fill, paired

TITLE = "CPU per command"
MEMBERS = 200_000
REQUESTS = 160_000  # in each step of ZADD and ZPOPMIN
# Each group has new servers, so that it does not pay for compacting the data of another.
GROUPS = {
    ("MSET", "k:{next} {value}"): ("SET k:{key} {value}", "GET k:{key}"),
    ("HSET hash", "f:{next} {value}"): ("HSET hash f:{key} {value}",),
    ("ZADD jobs", "{key} m:{next}"): ("ZADD jobs {key} m:{next}", "ZPOPMIN jobs"),
    None: ("PFADD visitors {key}", "EVAL return(redis.call('incr',KEYS[1])) 1 n:{group}")}
UNPIPELINED = ("SET k:{key} {value}", "GET k:{key}", "PUBLISH channel {value}")
ROLES = {"io": "I/O", "raft": "Raft", "log": "Log", "apply": "Apply"}  # by thread name
OTHER = "Other"
NODES = ("leader", "follower")


def seconds_by_role(pid: int) -> Figures:
    seconds = dict.fromkeys(ROLES.values(), 0.0)
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if role := ROLES.get((task / "comm").read_text().strip()):
                seconds[role] += int((task / "schedstat").read_text().split()[0]) / 1e9
    return seconds | {OTHER: measure.cpu_seconds([pid]) - sum(seconds.values())}


def settled_cost(driver: Driver, step: Step) -> Figures:
    """Includes the flush of what the step has written."""
    before = measure.cpu_seconds(driver.pids)
    figures = step()
    driver.settle()
    seconds = measure.cpu_seconds(driver.pids) - before
    return figures | {"cpu_us": 1e6 * seconds / figures["replies"]}


def cost_by_role(driver: Driver, step: Step) -> Figures:
    """For a cluster, adds figures such as "leader Apply" to those of `settled_cost`."""
    if len(driver.nodes) == 1:
        return settled_cost(driver, step)
    pids = dict(zip(NODES, (driver.leader.pid, driver.follower.pid)))
    before = {node: seconds_by_role(pid) for node, pid in pids.items()}
    figures = settled_cost(driver, step)
    if driver.leader.pid != pids["leader"]:
        raise measure.Failed("the leader changed during a load")
    return figures | {
        f"{node} {role}": max(0.0, 1e6 * (seconds - before[node][role]) / figures["replies"])
        for node, pid in pids.items() for role, seconds in seconds_by_role(pid).items()}


def unpipelined(setup: Setup, members: int) -> dict[str, Row]:
    rows: dict[str, Row] = {}
    with setup.lab() as lab:
        drivers = setup.contenders(lab, three_nodes=False)
        for driver in drivers.values():
            driver.run(bulk_fill("MSET", "k:{next} {value}", members))
        for command in UNPIPELINED:
            load = Load(f"unpipelined {command.split()[0]}", command, depth=1, keys=members)
            rows |= run_loads(setup, drivers, [load])
    return rows


def run(setup: Setup) -> dict[str, Any]:
    members = setup.count(MEMBERS)
    rows: dict[str, Row] = {}
    for fill, commands in GROUPS.items():
        with setup.lab() as lab:
            singles = setup.contenders(lab, three_nodes=False)
            drivers = singles | {THREE: lab.cluster("three", 3, wrapper=SYNC_1_MS)}
            for driver in drivers.values():
                if fill:
                    driver.run(bulk_fill(*fill, members))
                driver.settle()
            for loads in paired(Load(name, command, setup.count(REQUESTS), keys=members,
                                     writes=name != "GET", consumes=name == "ZPOPMIN")
                                for command in commands for name in command.split()[:1]):
                sides = drivers if loads[0].writes else singles
                rows |= run_loads(setup, sides, loads, cost_by_role)
    return {"rows": rows | unpipelined(setup, members), "members": members}


def render(figures: dict[str, Any], page: Page) -> None:
    rows = figures["rows"]
    writes = {name: row for name, row in rows.items() if THREE in row}
    roles = (*ROLES.values(), OTHER)
    page.text(f"""The figures are microseconds of user and system time per command, for 50 clients
        and {figures['members']:,} keys or elements. Loads with pipelines, of 16 commands, include a
        flush after each round. Redis has `appendfsync always`, and PUBLISH has no subscribers.""")
    page.table(["Command", REDIS, ONE, "Ratio"],
               [[name, *versus(row, REDIS, ONE, "cpu_us")] for name, row in rows.items()])
    page.heading("By thread role")
    page.text("""The table gives the time of each [thread](../internals/architecture.md#threads) on
        the leader of three nodes. "Other" is mostly flushes. One thread applies all writes, so it
        limits a machine with many cores. The last column divides its time by the whole CPU time of
        Redis above. These nodes have a simulated sync of 1 ms, at which an I/O thread no longer
        syncs and applies its own batches. The CPU time of a real sync is therefore missing, and
        short tasks that still run on an I/O thread count as I/O.""")
    page.table(["Command", *roles, "Apply / Redis"],
               [[name, *(row[THREE][f"leader {role}"] for role in roles),
                 ratios(row[THREE]["leader Apply"], row[REDIS]["cpu_us"])]
                for name, row in writes.items()])
    page.plot("cpu", "CPU per command by thread role", bars(*(
        Panel(f"{node.title()}: µs per command",
              {name: {role: median(row[THREE][f"{node} {role}"]) for role in roles}
               for name, row in writes.items()}, stacked=True) for node in NODES)))
