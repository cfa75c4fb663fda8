"""A node with little memory and default options, next to Redis and a node without a limit.

Each row has servers of its own. The peak resident size covers a node's whole life, including the
fill, so this section avoids `Driver.run`, which resets it.
"""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from statistics import median
from typing import Any

import measure
from driver import Driver, Figures  # first: it puts tests/ on the path
from lab import REDIS, Lab, Setup, all_found
from page import Cell, Page, ratios
from support import cgroups
from type_loads import Load, bulk_fill

TITLE = "Limited memory"
SIZES = {"memory-keys": 1_800_000}  # of the row `strings`; the other rows scale with it
LIMITED, UNLIMITED = "Limited node", "Node without a limit"
CGROUP, OPTION = "cgroup", "option"
MB = 1 << 20
ROUND_S = 2.0
STALL_PATIENCE_S = 300
FILL_STEP = 400  # the elements in one pipeline of `bulk_fill`
SETS = 6
ZIPF = 0.99

# 243 bytes with values of 24 letters.
JSON = ('{"id":"{last}","name":"{value}","email":"{value}@example.com","city":"{value}",'
        '"token":"{value}","plan":"standard","active":true,"visits":17,"tags":["new"]}')
HASH = " ".join(f"{field} {{value}}" for field in ("name", "email", "city", "token", "cart"))


@dataclass(frozen=True)
class Case:
    label: str
    memory_mb: int
    baseline: str
    share: float  # of memory-keys, for each of `fills`
    value_bytes: int
    fills: tuple[Load, ...]
    loads: dict[str, str]  # The first one reads, and also warms the caches.
    warm_up_s: float = 5
    zipf: float = 0


def bulk(command: str, element: str) -> Load:
    return bulk_fill(command, element, FILL_STEP)


def on_each_set(command: str) -> str:
    return " , ".join(command.replace("#", str(number)) for number in range(SETS))


ROWS = {
    "strings": Case("JSON strings", 1024, REDIS, 1, 24, (bulk("MSET", "user:{next} " + JSON),),
                    {"GET": "GET user:{key}", "SET": "SET user:{key} " + JSON}),
    "hashes": Case("Small hashes", 1024, UNLIMITED, 1, 36,
                   (Load("fill", "HSET user:{next} " + HASH, depth=100, clients=8),),
                   {"HGETALL": "HGETALL user:{key}", "HSET": "HSET user:{key} cart {value}"}),
    "sorted-sets": Case("Large sorted sets", 1024, UNLIMITED, 0.5, 0,
                        tuple(bulk(f"ZADD board{number}", "{key} player:{next}")
                              for number in range(SETS)),
                        {"ZSCORE": on_each_set("ZSCORE board# player:{key}"),
                         "ZADD": on_each_set("ZADD board# {key} player:{key}")}),
    "zipf": Case(f"Strings of 1 KB, Zipf {ZIPF}", 512, REDIS, 1.1, 1000,
                 (bulk("MSET", "page:{next} {value}"),),
                 {"GET": "GET page:{key}", "SET": "SET page:{key} {value}"}, 15, ZIPF)}


def run_load(driver: Driver, load: Load, *options: object) -> Figures:
    driver.sent += 1  # a new seed, or a round would find its keys in the caches
    command = driver.command(load, "--silence", STALL_PATIENCE_S, *options)
    return all_found(load, measure.figures(measure.run(command, 2 * STALL_PATIENCE_S)))


def fill(driver: Driver, case: Case, keys: int) -> None:
    for load in case.fills:
        run_load(driver, replace(load, requests=keys // load.command.count("{next}"), keys=keys,
                                 size=case.value_bytes))
    driver.settle()


def limit(cleanup: contextlib.ExitStack, memory_mb: int) -> Any:
    """A cgroup, or None if the host offers none."""
    try:
        return cleanup.enter_context(cgroups.MemoryGroup(memory_mb * MB))
    except cgroups.Unavailable as error:
        print(f"memory: using node-memory, because this process {error}", flush=True)
        return None


def start(lab: Lab, case: Case, group: Any) -> dict[str, Driver]:
    drivers = {REDIS: lab.peer(REDIS)}
    if case.baseline == UNLIMITED:
        drivers[UNLIMITED] = lab.cluster("unlimited", 1)
    drivers[LIMITED] = (lab.cluster("limited", 1, wrapper=group.prefix) if group else
                        lab.cluster("limited", 1, "--node-memory", f"{case.memory_mb}mb"))
    return drivers


def memory_of(node: Driver) -> Figures:
    cached = sum(int(node.info(f"engine_{cache}_cache_bytes"))
                 for cache in ("record", "page", "block"))
    return {"peak_mb": measure.peak_memory_mib(node.pids), "caches_mb": cached / MB,
            "budget_mb": int(node.info("total_memory_budget")) / MB}


def measure_case(setup: Setup, case: Case, keys: int) -> dict[str, Any]:
    loads = [Load(name, command, 0, keys=keys, size=case.value_bytes)
             for name, command in case.loads.items()]

    def run_for(driver: Driver, load: Load, seconds: float) -> Figures:
        return run_load(driver, load, "--seconds", seconds, "--zipf", case.zipf)

    with contextlib.ExitStack() as cleanup:
        group = limit(cleanup, case.memory_mb)
        drivers = start(cleanup.enter_context(setup.lab()), case, group)
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda driver: fill(driver, case, keys), drivers.values()))
        redis_mb = int(drivers[REDIS].info("used_memory")) / MB
        for name in drivers.keys() - {REDIS}:
            run_for(drivers[name], loads[0], setup.seconds(case.warm_up_s))
        rows = {load.name: setup.alternate(
            drivers, lambda driver, seconds: run_for(driver, load, seconds), ROUND_S)
            for load in loads}
        memory = memory_of(drivers[LIMITED])
    return {"loads": rows, "elements": keys * len(case.fills), "redis_mb": redis_mb,
            "limited_by": CGROUP if group else OPTION, **memory}


def shares(name: str, figures: dict[str, Any]) -> dict[str, list[float]]:
    """The limited node's throughput as a share of its baseline's, for each load and round."""
    return {load: ratios(row[LIMITED]["rps"], row[ROWS[name].baseline]["rps"])
            for load, row in figures["loads"].items()}


def summary(name: str, figures: dict[str, Any]) -> str:
    return ", ".join(f"{load} {median(rounds):.2f}"
                     for load, rounds in shares(name, figures).items())


def run(setup: Setup) -> dict[str, Any]:
    figures = {}
    for name, case in ROWS.items():
        if not setup.rows or name in setup.rows:
            steps = round(case.share * setup.sized(SIZES)["memory-keys"] / FILL_STEP)
            figures[name] = row = measure_case(setup, case, max(1, steps) * FILL_STEP)
            print(f"memory: {name}: {summary(name, row)}; peak {row['peak_mb']:.0f} MB", flush=True)
    return figures


def throughput_rows(name: str, figures: dict[str, Any]) -> list[list[Cell]]:
    return [[ROWS[name].label, load,
             *(row[side]["rps"] if side in row else None for side in (REDIS, UNLIMITED, LIMITED)),
             *(ratios(row[LIMITED]["rps"], row[side]["rps"]) if side in row else None
               for side in (REDIS, UNLIMITED))]
            for load, row in figures["loads"].items()]


def render(figures: dict[str, Any], page: Page) -> None:
    how = ("starts in a memory cgroup without swap, which also counts the kernel's page cache"
           if all(row["limited_by"] == CGROUP for row in figures.values()) else
           "is limited by `node-memory`, because the host offered no cgroup. The kernel's page "
           "cache is therefore not limited, and reads may not reach the disk")
    page.text(f"""The limited node {how}. All other options have their defaults. Redis has
        `appendfsync always` and no memory limit. After the fill, each node serves reads for a few
        seconds to warm its caches. {Load.clients} clients then send pipelines of {Load.depth} in
        rounds of {ROUND_S:g} s. Keys are chosen uniformly, except in the row that names Zipf's
        distribution. A small hash has five fields, and there are {SETS} sorted sets.""")
    page.table(["Data", "Requests/s", REDIS, UNLIMITED, LIMITED, "Limited / Redis",
                "Limited / without a limit"],
               [row for name in figures for row in throughput_rows(name, figures[name])])
    page.table(["Data", "Keys or members", "In Redis, MB", "Limit, MB", "Budget, MB",
                "Peak resident size, MB", "Caches at the end, MB"],
               [[ROWS[name].label, row["elements"], round(row["redis_mb"]), ROWS[name].memory_mb,
                 *(round(row[figure]) for figure in ("budget_mb", "peak_mb", "caches_mb"))]
                for name, row in figures.items()])
    page.text("The budget is `total_memory_budget` in INFO. The peak includes the fill.")
