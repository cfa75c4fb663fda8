"""The pause and the speed of slot moves, their cost to clients, and scaling with shards."""

import itertools
import statistics
import subprocess
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any

import redis

import measure
from driver import Driver, Figures, servers  # first: it puts tests/ on the path
from lab import ROUND_S, ROUNDS, SYNC_1_MS, Lab, Row, Setup
from page import Page, ratios, versus
from support.clients import connect
from support.shards import SLOTS, Sharded, slot_of
from type_loads import Load

TITLE = "Shards"
TAGS = 1024  # the default of bench/load
KEYS_PER_TAG = 50
SET = Load("SET", "SET {tag}{key} {value}", keys=KEYS_PER_TAG, size=64)
GET = replace(SET, name="GET", command="GET {tag}{key}")
MIX = replace(SET, command=f"{SET.command} , {GET.command}")
VALUE_BYTES = 1000
FILL_STEP_MB = 500  # little enough for the time limit of one load
PAUSE_MB, PAUSE_S = 50, 10.0
REBALANCE_MB = 50
MOVED_MB, LARGE_MOVED_MB = (300,), (1000, 10_000)
CPU_SHARDS = 8
SCALING_SHARDS = 4
SCALING_S = 3.0  # Each round starts with a redirect for most tags, which a short one would show.
DISK_MB_PER_S = 10
PATIENCE_S = 120
SLOWEST_MOVE_MB_PER_S = 5


def fill(cluster: Sharded, megabytes: int) -> None:
    driver = Driver([cluster.live()])
    for done in range(0, megabytes, FILL_STEP_MB):
        requests = min(FILL_STEP_MB, megabytes - done) * 10**6 // VALUE_BYTES
        driver.run(Load("data", "SET {tag}fill{next} {value}", requests, size=VALUE_BYTES),
                   "--tags", 4 * SLOTS)


def settle(cluster: Sharded, patience_s: float = PATIENCE_S) -> None:
    deadline = time.monotonic() + patience_s
    while not cluster.is_settled():
        if time.monotonic() > deadline:
            raise measure.Failed(f"a move did not finish within {patience_s:.0f} s")
        time.sleep(0.05)


def spread_evenly(cluster: Sharded) -> None:
    count = len(cluster.groups)
    for shard in range(1, count):
        cluster.order(shard * SLOTS // count, (shard + 1) * SLOTS // count - 1, shard)
    settle(cluster)


def write_until(done: threading.Event, cluster: Sharded, worst_ms: list[float]) -> None:
    """Follows redirects itself: a cluster client would add the time to reload its map."""
    clients = {node.port: connect(node) for group in cluster.groups for node in group}
    port, began = cluster.live().port, time.monotonic()
    while not done.is_set():
        try:
            clients[port].incr("{0}")
        except redis.ResponseError as redirect:
            port = int(str(redirect).rpartition(":")[2])
            continue
        worst_ms[-1] = max(worst_ms[-1], 1000 * (time.monotonic() - began))
        began = time.monotonic()


def pause(setup: Setup, lab: Lab) -> list[float]:
    cluster = Sharded(lab, shards=2, nodes=3)
    spread_evenly(cluster)
    fill(cluster, setup.count(PAUSE_MB))
    slot, worst_ms, done = slot_of("{0}"), [0.0], threading.Event()
    owner = slot * 2 // SLOTS
    end = time.monotonic() + setup.seconds(PAUSE_S)
    with (Driver([cluster.live()]).meanwhile(replace(SET, depth=1), PAUSE_S + PATIENCE_S),
          ThreadPoolExecutor(1) as pool):
        writer = pool.submit(write_until, done, cluster, worst_ms)
        try:
            for move in itertools.count(1):
                worst_ms.append(0.0)
                cluster.order(slot - 8, slot + 8, (owner + move) % 2)
                settle(cluster)
                if move > 1 and time.monotonic() > end:
                    break
        finally:
            done.set()
        writer.result()
    return worst_ms[2:]  # The first move includes the start of the clients.


def rebalance(setup: Setup, lab: Lab) -> dict[str, Any]:
    cluster = Sharded(lab, shards=2, nodes=3)
    driver, megabytes = Driver([cluster.live()]), setup.count(REBALANCE_MB)

    def step() -> float:
        return driver.run_for(MIX, setup.seconds(ROUND_S))["rps"]

    fill(cluster, megabytes)
    step()  # warms up
    before = [step() for _ in range(setup.rounds(ROUNDS))]
    cluster.order(SLOTS // 2, SLOTS - 1, 1)
    began, during = time.monotonic(), [step()]
    while not cluster.is_settled() or connect(cluster.live()).info()["backlog_slot_drop"]:
        if time.monotonic() > began + PATIENCE_S:
            raise measure.Failed(f"the rebalance did not finish within {PATIENCE_S} s")
        during.append(step())
    seconds = time.monotonic() - began
    return {"megabytes": megabytes, "seconds": seconds, "before": before, "during": during,
            "after": [step() for _ in before]}


def timed(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def import_seconds(lab: Lab, cluster: Sharded) -> float:
    def run_tool(*words: str) -> None:
        subprocess.run([servers.metastore_binary(), *words], check=True, capture_output=True)

    dump = str(lab.directory / "dump.rdb")
    run_tool("export", "--url", cluster.url(), "--output", dump)
    target = lab.cluster("imported", 1)
    seconds = timed(lambda: run_tool("import", "--url", f"{servers.HOST}:{target.port}", dump))
    lab.kill(target.leader)
    return seconds


def move_and_import(setup: Setup, megabytes: int) -> list[float]:
    """Returns the MB/s of a move and of an import."""
    with setup.lab() as lab:
        cluster = Sharded(lab, shards=1)
        fill(cluster, megabytes)
        measure.wait_until_idle([cluster.live().pid])
        keys, importing = connect(cluster.live()).dbsize(), import_seconds(lab, cluster)
        cluster.add()
        cluster.order(0, SLOTS - 1, 1)
        moving = timed(lambda: settle(cluster, PATIENCE_S + megabytes / SLOWEST_MOVE_MB_PER_S))
        if connect(cluster.live(1)).dbsize() != keys:
            raise measure.Failed("the number of keys has changed in a move")
        return [megabytes / moving, megabytes / importing]


def speed(setup: Setup, megabytes: int) -> list[Any]:
    rounds = [move_and_import(setup, megabytes) for _ in range(setup.rounds(ROUNDS))]
    return [megabytes, *map(list, zip(*rounds))]


def cpu_per_command(driver: Driver, load: Load, seconds: float, tags: int) -> Figures:
    """With one tag only one node gets commands, and the idle ones are left out."""
    before = [measure.cpu_seconds([pid]) for pid in driver.pids]
    replies = Driver(driver.nodes[:1]).run_for(load, seconds, "--tags", tags)["replies"]
    used = [measure.cpu_seconds([pid]) - then for pid, then in zip(driver.pids, before)]
    return {"cpu_us": 1e6 * (max(used) if tags == 1 else sum(used)) / replies}


def cpu(setup: Setup, lab: Lab) -> list[list[Any]]:
    cluster = Sharded(lab, shards=CPU_SHARDS)
    spread_evenly(cluster)
    drivers = {"one": lab.cluster("one", 1), "all": Driver([node for node, in cluster.groups])}
    keys, rows = setup.count(TAGS * KEYS_PER_TAG), []
    for tags in (1, TAGS):
        put, get = (replace(load, keys=keys // tags, requests=4 * keys) for load in (SET, GET))
        for driver in drivers.values():
            Driver(driver.nodes[:1]).run(put, "--tags", tags)
        for load in (put,) if tags == 1 else (put, get):
            row = setup.alternate(
                drivers, lambda driver, seconds: cpu_per_command(driver, load, seconds, tags))
            rows.append([load.name, 1 if tags == 1 else CPU_SHARDS, row])
    return rows


def on_slow_disks(setup: Setup) -> Row:
    def one_round(shards: int, seconds: float) -> Figures:
        with setup.lab() as lab:
            with lab.launching((*SYNC_1_MS, f"OWN_DISK_BYTES_PER_S={DISK_MB_PER_S}e6")):
                cluster = Sharded(lab, shards=shards)
            spread_evenly(cluster)
            load = replace(SET, size=VALUE_BYTES, clients=50 * shards, depth=4)
            return Driver([cluster.live()]).run_for(load, seconds)

    return setup.alternate({"one": 1, "many": SCALING_SHARDS}, one_round, SCALING_S)


def run(setup: Setup) -> dict[str, Any]:
    figures: dict[str, Any] = {}
    for part in (pause, rebalance, cpu):
        with setup.lab() as lab:
            figures[part.__name__] = part(setup, lab)
    sizes = LARGE_MOVED_MB if setup.large else MOVED_MB
    return figures | {"speed": [speed(setup, setup.count(megabytes)) for megabytes in sizes],
                      "scaling": on_slow_disks(setup)}


def render(figures: dict[str, Any], page: Page) -> None:
    pauses, moved = figures["pause"], figures["rebalance"]
    usual = statistics.median(moved["before"] + moved["after"])
    page.heading("Slot moves")
    page.text("""One client writes to a slot that [moves](../operating/sharding.md) back and forth
        between two shards of three nodes, while 50 others send SET as fast as they can. The pause
        of a move is the time of that client's slowest write.""")
    page.table(["Moves", "Pause, ms"], [[len(pauses), pauses]])
    page.text(f"""Fifty clients pipeline SET and GET while half of {moved['megabytes']} MB moves
        between two such shards and is deleted at its source. The move yields to the clients. The
        rounds are the seconds of one move, and the ratio is relative to the median of
        before and after.""")
    page.table(["Requests/s before", "During", "After", "Ratio", "Duration, s"],
               [[moved["before"], moved["during"], moved["after"],
                 [rps / usual for rps in moved["during"]], moved["seconds"]]])
    page.text(f"""All data, in values of {VALUE_BYTES:,} bytes, moves between two idle shards of one
        node. `metaStore import` loads the same data into an unsharded node. Larger moves are
        slower, and `make bench ARGS="shards --large"` measures up to
        {LARGE_MOVED_MB[-1]:,} MB.""")
    page.table(["Data, MB", "Move, MB/s", "Import, MB/s", "Ratio"],
               [[*row, ratios(row[1], row[2])] for row in figures["speed"]])
    page.heading("Scaling with shards")
    page.text(f"""Fifty clients with pipelines of {SET.depth} send the same load to an unsharded
        node and to {CPU_SHARDS} shards of one node. The figures are microseconds of CPU per
        command, on the shards that hold the keys.""")
    page.table(["Command", "Shards with keys", "Unsharded", "Sharded", "Ratio"],
               [[name, shards, *versus(row, "one", "all", "cpu_us")]
                for name, shards, row in figures["cpu"]])
    page.text(f"""Each shard of one node has a simulated disk of {DISK_MB_PER_S} MB/s with syncs of
        1 ms, and 50 clients that write values of {VALUE_BYTES:,} bytes.""")
    page.table(["Requests/s, one shard", f"{SCALING_SHARDS} shards", "Ratio"],
               [versus(figures["scaling"], "one", "many")])
