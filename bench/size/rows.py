"""The rows of the section `size`: their data, their limits and the order of their measurements."""

import re
import subprocess
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

import measure
from driver import Driver, Figures, servers
from lab import PEERS, REDIS
from size.systems import wait_for_replicas
from size.trial import MSET_KEYS, Trial

METASTORE, KVROCKS = "metastore", "kvrocks"
SIDES = {METASTORE: "metaStore", KVROCKS: "Kvrocks"}
SIZES = {"size-keys": 50_000_000, "size-memory-mb": 2048, "size-seconds": 300,
         "size-small-keys": 30_000_000, "size-json-keys": 2_500_000,
         "size-import-keys": 3_000_000, "size-three-keys": 2_500_000,
         "size-catch-up-keys": 25_000_000}
SMALL_MEMORY_MB = 512
STAGES = (0.05, 0.1, 0.2, 0.5, 1)  # shares of the keys, which are ten times the memory
IMPORT_PATIENCE_S = 3600
IMPORT_POLL_S = 0.1


def whole_commands(keys: float) -> int:
    return max(1, round(keys / MSET_KEYS)) * MSET_KEYS


def growth(trial: Trial) -> None:
    """Each measurement starts at once, while compactions may still run."""
    stages = trial.figures["stages"] = []
    for keys in sorted({whole_commands(share * trial.data.keys) for share in STAGES}):
        stage: dict[str, float] = {"keys": keys, "added": keys - trial.loaded_keys}
        stages.append(stage)
        trial.record(trial.load(keys), stage)
        trial.record(trial.gets(), stage)
        trial.record(trial.sets(), stage)
    written = sum(stage["load_amplification"] * stage["added"] for stage in stages)
    trial.record({"load": trial.data.keys / sum(stage["load_s"] for stage in stages),
                  "load_amplification": written / trial.data.keys,
                  **{figure: stages[-1][figure] for figure in ("GET", "SET", "read_kb")}})
    trial.record(trial.overwrite(trial.setup.sized(SIZES)["size-seconds"]))
    trial.record(trial.disk() | trial.peak_memory())
    trial.record(trial.restart())


def compacted(trial: Trial) -> None:
    trial.record(trial.load(trial.data.keys))
    trial.record(trial.compact())
    trial.record(trial.gets() | trial.peak_memory())


def replicated(trial: Trial) -> None:
    trial.record(trial.load(trial.data.keys))
    began = time.monotonic()
    wait_for_replicas(trial.system)
    trial.record({"replicas_s": time.monotonic() - began})
    trial.record(trial.gets())
    trial.record(trial.sets() | trial.peak_memory())


def catch_up(trial: Trial) -> None:
    trial.record(trial.load(trial.data.keys))
    trial.record(trial.catch_up())


def key_count(port: int) -> int:
    """Uses INFO, because a node answers DBSIZE with an error while it loads a live import."""
    found = re.search(r"^db0:keys=(\d+)", servers.ask(port, "INFO keyspace"), re.M)
    return int(found[1]) if found else 0


def pace(samples: list[tuple[float, int]]) -> float | None:
    """The throughput in the last third of the keys, divided by that in the first third.

    A sample is a time and a key count. The result is None if the samples are too coarse.
    """
    keys = samples[-1][1]
    start = max(sample for sample in samples if sample[1] == 0)
    first, second, end = (next(sample for sample in samples if 3 * sample[1] >= thirds * keys)
                          for thirds in (1, 2, 3))
    if second == end:
        return None
    return (end[1] - second[1]) / (end[0] - second[0]) / (first[1] / (first[0] - start[0]))


def run_tool(trial: Trial, tool: str, *arguments: str) -> Figures:
    samples = [(began := time.monotonic(), 0)]
    output = trial.system.lab.directory / f"{tool}.log"
    with output.open("w") as log, subprocess.Popen(
            [servers.metastore_binary(), tool, *arguments], stdin=subprocess.DEVNULL, stdout=log,
            stderr=log) as process:
        try:
            while process.poll() is None and time.monotonic() < began + IMPORT_PATIENCE_S:
                time.sleep(IMPORT_POLL_S)
                count = key_count(trial.driver.port)
                samples.append((time.monotonic(), count))
        finally:
            process.kill()
    samples.append((ended := time.monotonic(), key_count(trial.driver.port)))
    if process.returncode or samples[-1][1] != trial.data.keys:
        raise measure.Failed(f"{tool} copied {samples[-1][1]:,} keys: {output.read_text()[-300:]}")
    trial.loaded_keys = trial.data.keys
    trial.check_keys(trial.driver)
    ratio = pace(samples)
    return {tool: trial.data.keys / (ended - began)} | ({f"{tool}_pace": ratio} if ratio else {})


def filled_redis(trial: Trial) -> Driver:
    options = ["--repl-diskless-sync-delay", "0", "--client-output-buffer-limit", "replica 0 0 0"]
    redis = Driver([trial.system.lab.redis("source", options, str(PEERS[REDIS]))])
    measure.run(redis.command(trial.data.fill, "--in-order", 1), IMPORT_PATIENCE_S)
    return redis


def rdb_import(trial: Trial) -> None:
    filled_redis(trial).ask("SAVE")
    trial.record(run_tool(trial, "import", str(trial.system.lab.directory / "source/dump.rdb"),
                          "--url", f"{servers.HOST}:{trial.driver.port}",
                          "--temp-dir", str(trial.system.lab.directory)) | trial.peak_memory())


def migrate(trial: Trial) -> None:
    urls = (f"{servers.HOST}:{driver.port}" for driver in (filled_redis(trial), trial.driver))
    trial.record(run_tool(trial, "migrate", *urls, "--no-compare", "--yes") | trial.peak_memory())


@dataclass(frozen=True)
class Row:
    label: str
    measure: Callable[[Trial], None]
    keys: str  # the name in SIZES
    value: str = "{random}"
    value_bytes: int = 384
    memory: str = ""  # the name in SIZES, unless the limit is SMALL_MEMORY_MB
    nodes: int = 1
    sides: tuple[str, ...] = tuple(SIDES)
    options: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # by side
    copies: int = 1  # of the data on the disk
    optional: bool = False  # It runs only when --rows names it.


ROWS = {
    "growth": Row("Growing data", growth, "size-keys", memory="size-memory-mb"),
    "small-keys": Row("Small keys", compacted, "size-small-keys", value_bytes=16),
    # By default Kvrocks leaves two levels uncompressed, which hold much of so little data.
    "json": Row("JSON strings", compacted, "size-json-keys", "{json}",
                options={KVROCKS: ("--rocksdb.compression_start_level", "0")}),
    "import": Row("RDB import", rdb_import, "size-import-keys", "{json}", 200, sides=(METASTORE,),
                  copies=3),
    "migrate": Row("Migration", migrate, "size-import-keys", "{json}", 200, sides=(METASTORE,),
                   copies=2),
    "three-nodes": Row("Three nodes", replicated, "size-three-keys", nodes=3, copies=6),
    "catch-up": Row("New member", catch_up, "size-catch-up-keys", memory="size-memory-mb",
                    options={METASTORE: ("--snapshot-rate", "0")}, copies=2, optional=True)}
