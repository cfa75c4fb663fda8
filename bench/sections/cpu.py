"""CPU per command, in total and by thread role, and the throughput that it would allow."""

import contextlib
from pathlib import Path
from typing import Any

import measure
from driver import Driver, Figures
from lab import ONE, REDIS, SYNC_1_MS, Setup, in_turn
from page import Page
from plot import Panel, bars
from type_loads import Load, bulk_fill

TITLE = "CPU per command"
MEMBERS = 200_000
REQUESTS = 160_000
# Each group has new servers, so that it does not pay for compacting the data of another.
GROUPS = {
    ("MSET", "k:{next} {value}"): ("SET k:{key} {value}", "GET k:{key}"),
    ("HSET hash", "f:{next} {value}"): ("HSET hash f:{key} {value}",),
    ("ZADD jobs", "{key} m:{next}"): ("ZADD jobs {key} m:{next}", "ZPOPMIN jobs"),
    None: ("PFADD visitors {key}", "EVAL return(redis.call('incr',KEYS[1])) 1 n:{group}")}
UNPIPELINED = ("SET k:{key} {value}", "GET k:{key}", "PUBLISH channel {value}")
UNPIPELINED_S = 0.7
UNPIPELINED_ROUNDS = 3
ROLES = {"io": "I/O", "raft": "Raft", "log": "Log", "apply": "Apply"}  # by thread name
OTHER = "Other"
SERIAL = ("Raft", "Log", "Apply")
CORES = (8, 32)


def seconds_by_role(pid: int) -> Figures:
    seconds = dict.fromkeys(ROLES.values(), 0.0)
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if role := ROLES.get((task / "comm").read_text().strip()):
                seconds[role] += int((task / "schedstat").read_text().split()[0]) / 1e9
    return seconds | {OTHER: measure.cpu_seconds([pid]) - sum(seconds.values())}


def settled_cost(driver: Driver, load: Load) -> Figures:
    """Includes the flush of what the load has written."""
    before = measure.cpu_seconds(driver.pids)
    figures = driver.run(load)
    driver.settle()
    seconds = measure.cpu_seconds(driver.pids) - before
    return figures | {"cpu_us": 1e6 * seconds / figures["replies"]}


def cost_by_role(cluster: Driver, load: Load) -> dict[str, Figures]:
    pids = {"leader": cluster.leader.pid, "follower": cluster.follower.pid}
    before = {node: seconds_by_role(pid) for node, pid in pids.items()}
    replies = settled_cost(cluster, load)["replies"]
    if cluster.leader.pid != pids["leader"]:
        raise measure.Failed(f"the leader changed during {load.name}")
    return {node: {role: max(0.0, 1e6 * (seconds - before[node][role]) / replies)
                   for role, seconds in seconds_by_role(pid).items()} for node, pid in pids.items()}


def unpipelined(setup: Setup, members: int) -> dict[str, dict[str, Figures]]:
    loads = [Load(command.split()[0], command, depth=1, keys=members) for command in UNPIPELINED]
    with setup.lab() as lab:
        drivers = setup.contenders(lab, three_nodes=False)
        in_turn(drivers, 1, lambda one: one.run(bulk_fill("MSET", "k:{next} {value}", members)))
        return {load.name: in_turn(drivers, setup.rounds(UNPIPELINED_ROUNDS),
                                   lambda one: one.run_for(load, setup.seconds(UNPIPELINED_S)))
                for load in loads}


def run(setup: Setup) -> dict[str, Any]:
    members = setup.count(MEMBERS)
    rows = {}
    for fill, commands in GROUPS.items():
        with setup.lab() as lab:
            singles = {REDIS: lab.peer(REDIS), ONE: lab.cluster("one", 1)}
            cluster = lab.cluster("three", 3, wrapper=SYNC_1_MS)
            for driver in (*singles.values(), cluster):
                if fill:
                    driver.run(bulk_fill(*fill, members))
                driver.settle()
            for command in commands:
                load = Load(command.split()[0], command, setup.count(REQUESTS), keys=members)
                totals = in_turn(singles, 1, lambda driver: settled_cost(driver, load))
                rows[load.name] = {"total": {name: one["cpu_us"] for name, one in totals.items()},
                                   "roles": cost_by_role(cluster, load)}
    return {"rows": rows, "unpipelined": unpipelined(setup, members), "members": members}


def ceiling(nodes: dict[str, Figures], cores: int) -> tuple[float, str]:
    """Commands per second with `cores` on each node, and what limits them."""
    limits_us = {}
    for node, roles in nodes.items():
        limits_us[f"{node}, all cores"] = sum(roles.values()) / cores
        limits_us[f"{node}, I/O"] = roles["I/O"] / (cores // 2)
        limits_us |= {f"{node}, {role.lower()}": roles[role] for role in SERIAL}
    limit = max(limits_us, key=limits_us.__getitem__)
    return 1e6 / limits_us[limit], limit


def render(figures: dict[str, Any], page: Page) -> None:
    rows = figures["rows"]
    page.text(f"""The figures are microseconds of user and system time per command, for 50 clients
        with pipelines of 16 and {figures['members']:,} keys or elements. They include a flush after
        the load, but not the compactions that would follow in a longer run. Redis has
        `appendfsync always`.""")
    page.table(["Command", REDIS, ONE, "Ratio"],
               [[name, *row["total"].values(), row["total"][ONE] / row["total"][REDIS]]
                for name, row in rows.items()])
    page.heading("Without a pipeline")
    page.text("""Each of 50 clients sends one command at a time. The CPU time is that during the
        load, without a final flush. The channel has no subscribers.""")
    page.table(["Command", f"{REDIS}, requests/s", ONE, "Ratio", f"{REDIS}, CPU in µs", ONE,
                "Ratio"],
               [[name, *(cell for key in ("rps", "cpu_us") for cell in
                         (row[REDIS][key], row[ONE][key], row[ONE][key] / row[REDIS][key]))]
                for name, row in figures["unpipelined"].items()])
    page.heading("By thread role")
    page.text("""The pipelined loads go to the leader of three nodes, and the time of each
        [thread](../internals/architecture.md#threads) is read from `/proc/PID/task`. "Other" is
        mostly flushes. Short raft, log and apply tasks can run on an I/O thread,
        and then count as I/O. To keep that share small, these nodes have a simulated sync of 1 ms,
        at which an I/O thread no longer syncs and applies its own batches. The CPU time of a real
        sync is therefore missing.""")
    page.plot("cpu", "CPU per command by thread role", bars(*(
        Panel(f"{node.title()}: µs per command",
              {name: row["roles"][node] for name, row in rows.items()}, stacked=True)
        for node in ("leader", "follower"))))
    page.table(["Command", "Node", *ROLES.values(), OTHER, "Total"],
               [[name, node, *roles.values(), sum(roles.values())]
                for name, row in rows.items() for node, roles in row["roles"].items()])
    page.heading("Projection to more cores")
    page.text("""**This table is a projection, not a measurement.** It assumes that each node has N
        cores of its own and `io-threads` N/2; the default stops at 8. The raft, log and apply roles
        each use at most one core. With the times above, the slower of leader and follower gives:
        """)
    page.code("commands per second = 1,000,000 / max(raft, log, apply, io / (N/2), total / N)")
    page.text("""This is an upper bound. It ignores lock contention, memory bandwidth, the network,
        the disk and the serial work that ran on I/O threads, and it assumes that batches stay as
        large. Reads are counted on the leader only, although followers can serve them too.""")
    page.table(["Command", "Cores", "Projected commands per second", "Limited by"],
               [[name, cores, *ceiling(row["roles"], cores)]
                for name, row in rows.items() for cores in CORES])
