"""Data beyond the caches, with and without a delay on every file read, next to Kvrocks."""

import contextlib
import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any

import measure
from driver import Driver, Figures  # first: it puts tests/compat on the path
from lab import KVROCKS, ONE, Client, Setup, in_turn, percentiles
from page import Page, number
from plot import Panel, bars
from slow_reads import SlowDisk
from type_loads import Load, bulk_fill

TITLE = "Slow reads"
KEYS = 2_000_000
VALUE_BYTES = 100
CACHE_MB = 48
DELAY_US = 500
RUN_S = 0.75
ROUNDS = 2
PIPELINED = ("GET", "HGET", "ZSCORE")
DEPTH = 8
# Kvrocks binds a connection to one worker, so a single probe would measure only that worker.
PROBES = 8
PROBE_INTERVAL_S = 0.004
PADDING = "x" * (VALUE_BYTES - 12)
# The data is written with large caches and buffers, which is several times faster.
FILL_OPTIONS = {KVROCKS: ["--rocksdb.write_options.disable_wal", "yes"],
                ONE: ["--write-buffer", "256mb", "--log-flush", "1gb"]}
FILLS = {"MSET": "k:{next} {value}", "HSET hash": "f:{next} {value}",
         "ZADD zset": "{next} {last}" + PADDING}
FIELDS = [f"f:{number}" for number in range(100)]  # of each of the many hashes
# The command, and the number of elements that share a value of {key}. Reads come first, so that
# they find the data as it was flushed.
LOADS = {"GET": ("GET k:{key}", 1), "HGET": ("HGET hash f:{key}", 1),
         "ZSCORE": ("ZSCORE zset {key}" + PADDING, 1), "APPEND": ("APPEND k:{key} x", 1),
         "HSET, one hash": ("HSET hash f:{key} {value}", 1),
         "HSET, many hashes": (" , ".join(f"HSET h:{{key}} {field} {{value}}" for field in FIELDS),
                               len(FIELDS))}


def fill(driver: Driver, keys: int) -> None:
    for command, element in FILLS.items():
        driver.run(bulk_fill(command, element, keys, VALUE_BYTES))
    pairs = " ".join(f"{field} {{value}}" for field in FIELDS)
    driver.run(Load("fill", "HSET h:{next} " + pairs, keys // len(FIELDS), 4, keys, VALUE_BYTES, 4))
    driver.ask("SET hot 1")
    driver.settle()


def beside_hot_key(driver: Driver, disk: Any, load: Load, seconds: float) -> Figures:
    with contextlib.ExitStack() as stack:
        probes = itertools.cycle([stack.enter_context(Client(driver.port)) for _ in range(PROBES)])
        next(probes).time_ms("GET", "hot")
        disk.reset_counters()
        finish = stack.enter_context(driver.meanwhile(load, seconds))
        end = time.monotonic() + seconds
        samples = []
        while time.monotonic() < end:
            time.sleep(PROBE_INTERVAL_S)
            samples.append(next(probes).time_ms("GET", "hot"))
        figures = finish()
    if figures["nulls"]:
        raise measure.Failed(f"{load.name} did not find {figures['nulls']} elements")
    hot = percentiles(samples)
    return figures | {"hot_p50": hot["p50"], "hot_p99": hot["p99"],
                      "file_reads": disk.reads / figures["replies"]}


def pipelined(driver: Driver, load: Load, seconds: float) -> Figures:
    figures = driver.run_for(replace(load, depth=DEPTH), seconds)
    if figures["nulls"]:
        raise measure.Failed(f"{load.name} did not find {figures['nulls']} elements")
    return figures


def run(setup: Setup) -> dict[str, Any]:
    keys, cache_mb = setup.count(KEYS), max(3, setup.count(CACHE_MB))
    rows: dict[str, dict[str, Any]] = {"slow": {}, "cached": {}}
    pipelines: dict[str, dict[str, Any]] = {kind: {} for kind in rows}
    with setup.lab() as lab:
        disk = SlowDisk.create(lab.directory / "disk")
        drivers = {KVROCKS: lab.kvrocks(*FILL_OPTIONS[KVROCKS]),
                   ONE: lab.cluster("one", 1, *FILL_OPTIONS[ONE])}
        with ThreadPoolExecutor(len(drivers)) as pool:
            list(pool.map(lambda driver: fill(driver, keys), drivers.values()))
        options = {KVROCKS: ["--rocksdb.block_cache_size", str(cache_mb),
                             "--rocksdb.write_options.sync", "yes"],
                   ONE: [word for name in ("record", "page", "block")
                         for word in (f"--{name}-cache", f"{cache_mb // 3}mb")]}
        for name, driver in drivers.items():
            lab.reconfigure(driver, FILL_OPTIONS[name], options[name], disk.prefix)
            driver.settle()
        for name, (command, sharing) in LOADS.items():
            load = Load(name, command, depth=1, keys=keys // sharing, size=VALUE_BYTES)
            in_turn(drivers, 1, lambda driver: driver.run_for(load, setup.seconds(0.4)))
            for kind, delay_us in (("slow", DELAY_US), ("cached", 0)):
                disk.delay_us = delay_us
                rows[kind][name] = in_turn(
                    drivers, setup.rounds(ROUNDS),
                    lambda driver: beside_hot_key(driver, disk, load, setup.seconds(RUN_S)))
                if name in PIPELINED:
                    pipelines[kind][name] = in_turn(
                        drivers, setup.rounds(ROUNDS),
                        lambda driver: pipelined(driver, load, setup.seconds(RUN_S)))
        workers = int(drivers[KVROCKS].ask("CONFIG GET workers").split()[-1])
    return rows | {"pipelines": pipelines, "keys": keys, "cache_mb": cache_mb, "workers": workers}


def ratio(row: dict[str, Figures]) -> float:
    return row[ONE]["rps"] / row[KVROCKS]["rps"]


def span(rows: dict[str, Any]) -> str:
    ranked = sorted(rows, key=lambda name: ratio(rows[name]))
    return " to ".join(f"{ratio(rows[name]):.2f} ({name})" for name in (ranked[0], ranked[-1]))


def render(figures: dict[str, Any], page: Page) -> None:
    slow, cached = figures["slow"], figures["cached"]
    page.text(f"""One node and Kvrocks each hold {figures['keys']:,} strings, and as many elements
        in one hash, in one sorted set, and in hashes of {len(FIELDS)} fields. All have
        {VALUE_BYTES} bytes. Each server has {figures['cache_mb']} MB of caches; ours are divided
        equally among records, pages and blocks. Kvrocks has its default of {figures['workers']}
        workers, which limits the reads that it has in flight. It syncs every write as we do, and
        runs the writes to one key one at a time. Fifty clients without a pipeline choose elements
        at random, while another client reads one hot key every few milliseconds.""")
    page.plot("slow-reads", "Throughput beyond the caches, next to Kvrocks", bars(*(
        Panel(f"{title}: thousand requests/s",
              {name: {server: one["rps"] / 1000 for server, one in row.items()}
               for name, row in rows.items()})
        for title, rows in ((f"{DELAY_US / 1000} ms per read", slow), ("No delay", cached))),
        same_scale=False))
    header = ["Load", "Kvrocks, requests/s", "One node", "Ratio",
              "Hot GET on Kvrocks, p50 / p99 in ms", "On one node"]

    def cells(name: str, row: dict[str, Figures]) -> list[Any]:
        return [name, row[KVROCKS]["rps"], row[ONE]["rps"], ratio(row),
                *(f"{number(one['hot_p50'])} / {number(one['hot_p99'])}" for one in row.values())]

    page.text(f"""In the first table, every read of a data file takes {DELAY_US / 1000} ms, as on a
        cloud volume, and the kernel caches nothing. The ratios range from {span(slow)}.""")
    page.table([*header, "File reads per request, Kvrocks", "One node"],
               [[*cells(name, row), *(one["file_reads"] for one in row.values())]
                for name, row in slow.items()])
    page.text(f"""In the second, there is no delay and the kernel caches the files. The ratios range
        from {span(cached)}.""")
    page.table(header, [cells(name, row) for name, row in cached.items()])
    pipelines = figures["pipelines"]
    page.heading("Pipelined reads")
    page.text(f"""The same 50 clients send pipelines of {DEPTH}, and no client reads the hot key.
        The ratios range from {span(pipelines['slow'])} with the delay, and from
        {span(pipelines['cached'])} without it.""")
    page.table(["Load", "Delay per file read, ms", "Kvrocks, requests/s", ONE, "Ratio"],
               [[name, delay_us / 1000, row[KVROCKS]["rps"], row[ONE]["rps"], ratio(row)]
                for kind, delay_us in (("slow", DELAY_US), ("cached", 0))
                for name, row in pipelines[kind].items()])
    slow, cached = (figures[kind] | {f"pipelined {name}": row for name, row in rows.items()}
                    for kind, rows in pipelines.items())
    page.headline("Data beyond the caches, against Kvrocks",
                  f"{span(slow)} times its throughput at {DELAY_US / 1000} ms per file read, and "
                  f"{span(cached)} with the files in the kernel's cache.")
