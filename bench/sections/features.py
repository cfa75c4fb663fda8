"""What ONCE, locks, the change stream, a backup and an import cost."""

import re
import subprocess
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import measure
from driver import Driver, Figures, servers, waiting
from lab import ONE, REDIS, Lab, Row, Setup
from page import Page, ratios, versus
from type_loads import Load, bulk_fill

TITLE = "Cost of features"
SET = Load("SET", "SET k:{key} {value}", keys=100_000, size=64)
ONCE = "ONCE " + "0" * 24 + "{next} " + SET.command  # The token is as long as a UUID.
LOCK = "LOCK ACQUIRE l:{next} owner 30000 , LOCK RELEASE l:{last} owner"
STREAM_LENGTH = 10_000
STREAM_OFF = 'change-stream ""'
# The command, and the settings under which it runs.
VARIANTS = {"SET": (SET.command, STREAM_OFF), "ONCE SET": (ONCE, STREAM_OFF),
            "LOCK ACQUIRE and RELEASE": (LOCK, STREAM_OFF),
            "SET with the change stream":
                (SET.command, "change-stream changes change-stream-values no"),
            "SET with the change stream and values":
                (SET.command, "change-stream changes change-stream-values yes")}
BACKUP_MB = 96
IMPORTED_KEYS = 1_000_000


def writes(setup: Setup, cluster: Driver) -> Row:
    def one_round(variant: tuple[str, str], seconds: float) -> Figures:
        command, settings = variant
        cluster.ask(f"CONFIG SET {settings}")
        figures = cluster.run_for(replace(SET, command=command), seconds)
        # The removal of expired tokens must not slow down the next variant.
        waiting.until(lambda: cluster.info("once_tokens") == "0")
        return figures

    cluster.ask(f"CONFIG SET once-retention 1 change-stream-maxlen {STREAM_LENGTH}")
    cluster.run(bulk_fill("MSET", "k:{next} {value}", SET.keys, SET.size))
    row = setup.alternate(VARIANTS, one_round)
    cluster.ask(f"CONFIG SET {STREAM_OFF}")
    return row


def backup(setup: Setup, lab: Lab, cluster: Driver) -> dict[str, Any]:
    megabytes = setup.count(BACKUP_MB)
    cluster.run(bulk_fill("MSET", "data:{next} {value}", megabytes * 1000, 1000))
    cluster.settle()
    load = replace(SET, depth=1)
    seconds = megabytes * 2**20 / int(cluster.ask("CONFIG GET backup-rate").split()[-1])

    def one_round(with_backup: bool, _: float) -> Figures:
        with cluster.meanwhile(load, seconds) as finish:
            if with_backup:
                subprocess.run([servers.metastore_binary(), "backup", "--output",
                                str(lab.directory / "archive"), "--url",
                                f"redis://{servers.HOST}:{cluster.port}"], check=True,
                               capture_output=True)
            return finish()

    sides = {"Without a backup": False, "During a backup": True}
    return {"megabytes": megabytes, "rows": setup.alternate(sides, one_round)}


def load_into_redis(lab: Lab, path: Path) -> Figures:
    loader = lab.redis("loader", ["--dir", str(path.parent)])
    return {"seconds": float(re.findall(r"DB loaded from disk: ([\d.]+)", loader.log_tail())[0])}


def load_into_node(lab: Lab, path: Path) -> Figures:
    node = lab.cluster("one", 1)
    began = time.monotonic()
    subprocess.run([servers.metastore_binary(), "import", str(path), "--url",
                    f"{servers.HOST}:{node.port}"], check=True, capture_output=True)
    return {"seconds": time.monotonic() - began, "peak_mib": measure.peak_memory_mib(node.pids)}


def rdb_import(setup: Setup, lab: Lab) -> dict[str, Any]:
    def one_round(load: Callable[[Lab, Path], Figures], _: float) -> Figures:
        with setup.lab() as empty:
            return load(empty, lab.directory / "source/dump.rdb")

    keys = setup.count(IMPORTED_KEYS)
    source = Driver([lab.redis("source", ["--enable-debug-command", "yes"])])
    source.ask(f"DEBUG POPULATE {keys}")
    source.ask("SAVE")
    return {"keys": keys,
            "row": setup.alternate({REDIS: load_into_redis, ONE: load_into_node}, one_round)}


def run(setup: Setup) -> dict[str, Any]:
    with setup.lab() as lab:
        cluster = lab.cluster("three", 3)
        figures = {"writes": writes(setup, cluster), "backup": backup(setup, lab, cluster)}
    with setup.lab() as lab:
        return figures | {"import": rdb_import(setup, lab)}


def render(figures: dict[str, Any], page: Page) -> None:
    rows, copied, imported = figures["writes"], figures["backup"], figures["import"]
    page.heading("ONCE, locks and the change stream")
    page.text(f"""Fifty clients write {SET.size}-byte values to the leader of three nodes.
        [ONCE](../using/coordination.md#safe-retries) tokens have 36 bytes; their later removal is
        not included. Each [lock](../using/coordination.md#locks) is uncontended, and is acquired
        and released in one pipeline, which counts as two requests. The
        [change stream](../using/messaging.md#change-stream) is limited to
        {STREAM_LENGTH:,} entries, so that the figures include its trimming.""")
    page.table(["Load", f"Requests/s, pipeline of {SET.depth}", "Relative to SET"],
               [[name, rps, None if name == "SET" else ratios(rps, rows["SET"]["rps"])]
                for name, one in rows.items() for rps in [one["rps"]]])
    page.heading("Backup")
    page.text(f"""Fifty clients without a pipeline send SET to the leader of three nodes, while
        `metaStore backup` [downloads](../operating/backup.md) about {copied['megabytes']} MB from
        it to the same disk, at the default `backup-rate`.""")
    page.table(["", "Requests/s", "p50, ms", "p99, ms"],
               [[name, one["rps"], one["p50"], one["p99"]] for name, one in copied["rows"].items()])
    page.heading("Import")
    page.text("""`metaStore import` [reads](../operating/migration.md#import) an RDB file, made with
        `DEBUG POPULATE`, into one node. Redis loads the same file at its start.""")
    page.table(["Strings", f"{REDIS} loads, s", "Import, s", "Ratio", "Node's peak memory, MiB"],
               [[imported["keys"], *versus(imported["row"], REDIS, ONE, "seconds"),
                 max(imported["row"][ONE]["peak_mib"])]])
