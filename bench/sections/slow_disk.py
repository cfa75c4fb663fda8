"""Data beyond the caches, with and without a delay on every file read, next to Kvrocks."""

import contextlib
import itertools
import os
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from statistics import median
from typing import Any

from driver import Driver, Figures  # first: it puts tests/ on the path
from lab import KVROCKS, ONE, Client, Lab, Row, Setup, all_found, sample
from page import Page, mean_and_worst, ratios, spread, versus
from plot import Panel, bars
from support.slow_reads import SlowDisk
from type_loads import Load, bulk_fill

TITLE = "Slow reads"
SYNCING = "Kvrocks with sync"
KEYS = 1_000_000
VALUE_BYTES = 200
CACHE_MB = 48
DELAY_US = 500
WARM_UP_S = 0.5
DEPTH = 16
# Kvrocks binds a connection to one worker, so a single probe would measure only that worker.
PROBES = 8
PROBE_INTERVAL_S = 0.004
# Keys written in order would give files that do not overlap and pages that have never split. Each
# pass of the fill therefore covers the whole range, with its own number in place of the #.
PASSES = 4
MEMBER_BYTES = 100
PADDING = "x" * (MEMBER_BYTES - 13)
FIELDS = 100  # of each of the many hashes
FILLS = {"MSET": "k:{next}# {value}", "HSET hash": "f:{next}# {value}",
         "ZADD zset": "#{next} {last}#" + PADDING}
# Each command, and how many numbers its # stands for.
READS = {"GET": ("GET k:{key}#", PASSES), "HGET, one hash": ("HGET hash f:{key}#", PASSES),
         "HGET, many hashes": ("HGET h:{key} f:#", FIELDS),
         "ZSCORE": ("ZSCORE zset {key}#" + PADDING, PASSES)}
WRITES = {"APPEND": ("APPEND k:{key}# x", PASSES),
          "HSET, one hash": ("HSET hash f:{key}# {value}", PASSES),
          "HSET, many hashes": ("HSET h:{key} f:# {value}", FIELDS)}
CACHED = ("GET", "HGET, one hash", "ZSCORE", "APPEND")  # These also run without the delay.


def fill(driver: Driver, keys: int) -> None:
    for command, element in FILLS.items():
        for number in range(PASSES):
            driver.run(bulk_fill(command, element.replace("#", str(number)), keys // PASSES,
                                 VALUE_BYTES))
    pairs = " ".join(f"f:{number} {{value}}" for number in range(FIELDS))
    driver.run(Load("fill", "HSET h:{next} " + pairs, keys // FIELDS, 4, keys, VALUE_BYTES, 4))
    driver.ask("SET hot 1")
    driver.settle()


def start(lab: Lab, disk: Any, keys: int, cache_mb: int) -> dict[str, Driver]:
    """Fills the servers with their default caches, which is faster, and restarts them."""
    no_log = ["--rocksdb.write_options.disable_wal", "yes"]
    kvrocks, node = lab.kvrocks(*no_log), lab.cluster("one", 1)
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda driver: fill(driver, keys), (kvrocks, node)))
    cache = ["--rocksdb.block_cache_size", str(cache_mb)]
    caches = [word for name in ("record", "page", "block")
              for word in (f"--{name}-cache", f"{cache_mb // 3}mb")]
    lab.reconfigure(node, (), caches, disk.prefix)
    lab.stop(kvrocks.nodes)
    copy = shutil.copytree(lab.directory / "kvrocks", lab.directory / "syncing")
    os.sync()  # Writing the copy back later would slow down a round.
    syncing = ["--dir", str(copy), "--rocksdb.write_options.sync", "yes"]
    with lab.launching(disk.prefix):
        drivers = {KVROCKS: lab.kvrocks(*cache), ONE: node, SYNCING: lab.kvrocks(*cache, *syncing)}
    for driver in drivers.values():
        driver.settle()
    return drivers


def fill_page_cache(directory: Path) -> None:
    """Reads all servers' tables, because some kernels drop idle pages although memory is free."""
    for path in directory.rglob("*.sst"):
        # A compaction may have deleted the file.
        with contextlib.suppress(FileNotFoundError), path.open("rb", buffering=0) as table:
            while table.read(1 << 20):
                pass


def random_load(name: str, keys: int) -> Load:
    command, numbers = (READS | WRITES)[name]
    mix = " , ".join(command.replace("#", str(number)) for number in range(numbers))
    return Load(name, mix, depth=1, keys=keys // numbers, size=VALUE_BYTES, writes=name in WRITES)


def compare(setup: Setup, drivers: dict[str, Driver], disk: Any, load: Load, delay_us: int) -> Row:
    def one_round(driver: Driver, seconds: float) -> Figures:
        disk.reset_counters()
        figures = all_found(load, driver.run_for(load, seconds))
        return figures | {"file_reads": disk.reads / figures["replies"]}

    # Writes without the delay would move much of the data into the memtables.
    disk.delay_us = delay_us if load.writes else 0
    for driver in drivers.values():
        driver.run_for(load, setup.seconds(WARM_UP_S))
    disk.delay_us = delay_us
    return setup.alternate(drivers, one_round)


def hot_key(driver: Driver, load: Load, seconds: float) -> Figures:
    def probe_ms() -> float:
        time.sleep(PROBE_INTERVAL_S)
        return next(probes).time_ms("GET", "hot")

    with contextlib.ExitStack() as stack:
        probes = itertools.cycle([stack.enter_context(Client(driver.port)) for _ in range(PROBES)])
        probe_ms()
        finish = stack.enter_context(driver.meanwhile(load, seconds))
        figures = sample(seconds, probe_ms)
        finish()
    return figures


def run(setup: Setup) -> dict[str, Any]:
    keys, cache_mb = setup.count(KEYS), max(3, setup.count(CACHE_MB))
    slow, cached = {}, {}
    with setup.lab() as lab:
        disk = SlowDisk.create(lab.directory / "disk")
        drivers = start(lab, disk, keys, cache_mb)
        readers = {name: drivers[name] for name in (KVROCKS, ONE)}
        # Reads come first, so that they find the data as it was flushed.
        for name in READS:
            load = random_load(name, keys)
            if name in CACHED:
                fill_page_cache(lab.directory)
                cached[f"pipelined {name}"] = compare(setup, readers, disk,
                                                      replace(load, depth=DEPTH), 0)
            slow[name] = compare(setup, readers, disk, load, DELAY_US)
        hot = setup.alternate(
            readers, lambda driver, seconds: hot_key(driver, random_load("GET", keys), seconds))
        for name in WRITES:
            slow[name] = compare(setup, drivers, disk, random_load(name, keys), DELAY_US)
            if name in CACHED:
                fill_page_cache(lab.directory)
                cached[name] = compare(setup, drivers, disk, random_load(name, keys), 0)
        workers = int(drivers[KVROCKS].ask("CONFIG GET workers").split()[-1])
    return {"slow": slow, "cached": cached, "hot": hot, "keys": keys, "cache_mb": cache_mb,
            "workers": workers}


def summary(rows: dict[str, Row]) -> str:
    return mean_and_worst({name: median(versus(row, KVROCKS, ONE)[-1])
                           for name, row in rows.items()})


def cells(name: str, row: Row) -> list[Any]:
    syncing = row.get(SYNCING, {}).get("rps")
    return [name, *versus(row, KVROCKS, ONE), syncing, syncing and ratios(row[ONE]["rps"], syncing)]


def render(figures: dict[str, Any], page: Page) -> None:
    slow, cached, hot = figures["slow"], figures["cached"], figures["hot"]
    page.text(f"""One node and Kvrocks each hold {figures['keys']:,} strings, and as many elements
        in one hash, in hashes of {FIELDS} fields, and in one sorted set. Values have {VALUE_BYTES}
        bytes and members {MEMBER_BYTES}. Each server has {figures['cache_mb']} MB of caches; ours
        are divided equally among records, pages and blocks. Otherwise Kvrocks has its defaults. Its
        {figures['workers']} workers limit the reads that it has in flight, and it does not sync, so
        writes also go to a second Kvrocks that syncs each one as we do. Fifty clients choose
        elements at random.""")
    page.text(f"""In the first table, every read of a data file takes {DELAY_US / 1000} ms, as on a
        cloud volume, and the kernel caches nothing. The clients have no pipeline.""")
    header = ["Requests per second", KVROCKS, ONE, "Ratio", SYNCING, "Ratio"]
    page.table([*header, "File reads per request, Kvrocks", ONE],
               [[*cells(name, row), *(median(row[side]["file_reads"]) for side in (KVROCKS, ONE))]
                for name, row in slow.items()])
    page.plot("slow-reads", "Throughput beyond the caches, next to Kvrocks", bars(
        Panel(f"{DELAY_US / 1000} ms per read: thousand requests/s",
              {name: {side: median(row[side]["rps"]) / 1000 for side in (KVROCKS, ONE)}
               for name, row in slow.items()})))
    page.text(f"""During the GET load, a client that reads one cached key has a p99 of
        {spread(hot[ONE]['p99'])} ms on one node and {spread(hot[KVROCKS]['p99'])} ms on Kvrocks.
        In the second table, there is no delay and the kernel caches the files. Pipelines have
        {DEPTH} commands.""")
    page.table(header, [cells(name, row) for name, row in cached.items()])
    page.headline("Beyond the caches, one node / Kvrocks without sync; geometric mean",
                  f"at {DELAY_US / 1000} ms per read {summary(slow)}; "
                  f"without delay {summary(cached)}")
