"""Data of ten times a node's memory, and a tenth of that data, next to Kvrocks.

Unlike in other sections, the servers do not alternate. Each runs alone, and its data is deleted
before the next one starts, so the disk holds only one server and its new member.
"""

import io
import json
import shutil
import subprocess
import time
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import median
from typing import Any

import matplotlib
import measure
from driver import ROOT, Driver, Figures, servers, waiting
from lab import KVROCKS, ONE, PEERS, Lab, Rounds, Setup, all_found
from matplotlib.figure import Figure
from page import Cell, Page, format_cell, number
from plot import COLORS
from type_loads import Load

TITLE = "Large data"
LONG = True
SIZES = {"size-keys": 50_000_000, "size-seconds": 1800}
KEY_BYTES, VALUE_BYTES = 16, 384
PAIR_BYTES = KEY_BYTES + VALUE_BYTES
MEMORY_MB = 2048
SMALL_MACHINE = ROOT / "build/release/tests/small_machine.so"
SIZED = ("env", f"LD_PRELOAD={SMALL_MACHINE}", f"MACHINE_MEMORY_MB={MEMORY_MB}")
SPACE_FACTOR = 3  # two copies, each with overwritten values that await compaction
ZIPF = 0.99
MSET_KEYS = 500
PROBE_S = 3.0
INTERVAL_S = 60.0
MIN_INTERVALS = 3
FILL_INTERVAL_S = 15
STALL_PATIENCE_S = 600
CATCH_UP_PATIENCE_S = 3600
CATCH_UP_POLL_S = 0.05

FILL = Load("load", "MSET" + " key:{key} {random}" * MSET_KEYS, 0, 1, size=VALUE_BYTES, clients=8)
GET = Load("GET", "GET key:{key}", 10_000)
SET = Load("SET", "SET key:{key} {random}", 0, size=VALUE_BYTES)
# Kvrocks syncs each command of a pipeline separately, so a pipeline would only measure that.
OVERWRITE = replace(SET, name="overwrite", depth=1)

LABELS = {
    "load_rps": "Load, keys/s", "load_amplification": "Load, write amplification",
    "loaded_gb": "Disk after the load, GB", "GET": "GET/s after the load",
    "SET": "SET/s after the load", "rps": "Overwrite, SET/s", "slowest": "Slowest interval / mean",
    "p999": "Overwrite, p99.9 ms", "amplification": "Overwrite, write amplification",
    "disk_gb": "Disk after the overwrite, GB", "rss_mib": "Peak resident size, MiB",
    "restart_s": "Restart after SIGKILL, s", "catch_up_s": "New member catches up, s"}


class MetaStore:
    name = ONE

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.driver = lab.cluster("one", 1, "--snapshot-rate", "0", wrapper=SIZED)
        self.cache_mb = sum(int(self.driver.ask(f"CONFIG GET {cache}-cache").split()[-1])
                            for cache in ("record", "page", "block")) >> 20

    def add_member(self) -> Driver:
        first = self.driver.leader
        peer_port, port, http_port = self.lab.ports(3)
        url = f"http://{servers.HOST}:{peer_port}"
        self.driver.ask(f"RAFT ADD 2 {url}")
        command = [*SIZED, servers.metastore_binary(), "--id", "2", "--join", "--cluster",
                   f"{first.command[first.command.index('--cluster') + 1]},{url}",
                   "--port", str(http_port), "--redis-port", str(port),
                   "--data-dir", str(self.lab.directory / "member")]
        return Driver([self.lab.relaunch(
            replace(first, name="member", command=command, port=port, http_port=http_port))])

    @staticmethod
    def applied(driver: Driver) -> int:
        return int(driver.info("raft_applied_index") or 0)


class Kvrocks:
    name = KVROCKS

    def __init__(self, lab: Lab, cache_mb: int) -> None:
        self.lab = lab
        # By default it would keep up to 16 GB of old logs for its replicas.
        self.options = ("--rocksdb.block_cache_size", str(cache_mb), "--rocksdb.compression", "lz4",
                        "--rocksdb.write_options.sync", "yes", "--rocksdb.wal_ttl_seconds", "0",
                        "--rocksdb.wal_size_limit_mb", "0")
        self.driver = lab.kvrocks(*self.options)

    def add_member(self) -> Driver:
        member = self.lab.kvrocks(*self.options, "--dir", str(self.lab.directory / "member"))
        member.ask(f"SLAVEOF {servers.HOST} {self.driver.port}")
        return member

    @staticmethod
    def applied(driver: Driver) -> int:
        return int(driver.info("master_repl_offset") or 0)


@dataclass
class Trial:
    """One server at one size. Each phase starts at once, while compactions may still run."""

    server: MetaStore | Kvrocks
    setup: Setup
    keys: int
    seconds: float

    def run(self) -> dict[str, Any]:
        figures: dict[str, Any] = {}
        self._print("loading")
        for phase in (self._fill, self._probe, self._overwrite, self._restart, self._catch_up):
            new = phase()
            figures.update(new)
            self._print("; ".join(f"{label}: {format_cell(new[key])}"
                                  for key, label in LABELS.items() if key in new))
        return figures

    def _fill(self) -> dict[str, Any]:
        figures, _ = self._write(FILL, FILL_INTERVAL_S, "--in-order", 1)
        return {"load_rps": self.keys / figures["seconds"], "loaded_gb": self._disk_gb(),
                "load_amplification": figures["amplification"]}

    def _probe(self) -> dict[str, Any]:
        rounds: Rounds = {GET.name: [], SET.name: []}
        for _ in range(self.setup.round_count):
            for load in (GET, SET):
                command = self._command(load, "--seconds", self.setup.seconds(PROBE_S))
                figures = measure.figures(measure.run(command, STALL_PATIENCE_S))
                rounds[load.name].append(all_found(load, figures)["rps"])
        return rounds

    def _overwrite(self) -> dict[str, Any]:
        interval_s = min(INTERVAL_S, self.seconds / MIN_INTERVALS)
        figures, series = self._write(OVERWRITE, interval_s, "--seconds", self.seconds,
                                      "--zipf", ZIPF)
        return {**figures, "series": series, "interval_s": interval_s,
                "slowest": min(series) / figures["rps"], "disk_gb": self._disk_gb(),
                "rss_mib": measure.peak_memory_mib(self.server.driver.pids)}

    def _restart(self) -> dict[str, Any]:
        lab, driver = self.server.lab, self.server.driver
        lab.kill(driver.leader)
        began = time.monotonic()
        driver.replace(driver.leader, lab.relaunch(driver.leader))
        waiting.until(lambda: servers.ask(running(driver).port, "SET restarted 1") == "+OK",
                      ignoring=OSError, patience_s=STALL_PATIENCE_S)
        seconds = time.monotonic() - began
        self._check_keys(driver)
        return {"restart_s": seconds}

    def _catch_up(self) -> dict[str, Any]:
        target = self.server.applied(self.server.driver)
        began = time.monotonic()
        member = self.server.add_member()

        def caught_up() -> bool:
            time.sleep(CATCH_UP_POLL_S)
            running(self.server.driver)
            return (self.server.applied(running(member)) >= target
                    and servers.ask(member.port, "GET restarted") == "1")

        waiting.until(caught_up, ignoring=OSError, patience_s=CATCH_UP_PATIENCE_S)
        seconds = time.monotonic() - began
        self._check_keys(member)
        return {"catch_up_s": seconds}

    def _check_keys(self, driver: Driver) -> None:
        all_found(GET, driver.run(replace(GET, keys=self.keys)))

    def _command(self, load: Load, *options: object) -> list[str]:
        """Replaces `Driver.run`, which has a time limit and resets the peak resident size."""
        self.server.driver.sent += 1  # a new seed, or a round would find its keys in the caches
        return self.server.driver.command(replace(load, keys=self.keys, requests=0),
                                          "--silence", STALL_PATIENCE_S, *options)

    def _write(self, load: Load, interval_s: float,
               *options: object) -> tuple[Figures, list[float]]:
        """Returns the figures of the whole load, and the keys per second of each interval."""
        command = self._command(load, "--interval", interval_s, *options)
        keys_per_reply = load.command.count("{key}")
        pids = self.server.driver.pids
        before, series = written_bytes(pids[0]), []
        with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
            assert process.stdout
            try:
                for line in map(json.loads, process.stdout):
                    if "interval_replies" not in line:
                        break
                    series.append(keys_per_reply * line["interval_replies"] / interval_s)
                    self._print(f"{load.name} at {len(series) * interval_s:.0f} s: "
                                f"{number(series[-1])} keys/s, p99.9 {number(line['p999_ms'])} ms, "
                                f"disk {number(self._disk_gb())} GB, "
                                f"peak resident {measure.peak_memory_mib(pids):.0f} MiB")
                else:
                    raise measure.Failed(f"bench/load has failed during the {load.name}")
            finally:
                process.kill()
        user_bytes = line["replies"] * keys_per_reply * PAIR_BYTES
        amplification = (written_bytes(pids[0]) - before) / user_bytes
        return measure.figures(line) | {"amplification": amplification}, series

    def _disk_gb(self) -> float:
        # du complains about files that a compaction removes meanwhile, but prints the total.
        du = subprocess.run(["du", "-sB1", self.server.lab.directory], capture_output=True)
        return int(du.stdout.split()[0]) / 1e9

    def _print(self, text: str) -> None:
        print(f"size: {self.server.name}, {self.keys:,} keys: {text}", flush=True)


def running(driver: Driver) -> Driver:
    if driver.leader.process.poll() is not None:
        raise measure.Failed("a server has exited")
    return driver


def written_bytes(pid: int) -> int:
    fields = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    return int(fields["write_bytes"])


def gigabytes(keys: int) -> str:
    return f"{round(keys * PAIR_BYTES / 1e9, 3):g} GB"


def check_requirements(directory: Path, keys: int) -> None:
    for path in (SMALL_MACHINE, PEERS[KVROCKS]):
        if not path.exists():
            raise measure.Failed(f"{path} is missing. Run `make bench-size`.")
    if (free := shutil.disk_usage(directory).free) < SPACE_FACTOR * keys * PAIR_BYTES:
        raise measure.Failed(
            f"{keys:,} keys need {gigabytes(SPACE_FACTOR * keys)}, but {directory} has "
            f"{free / 1e9:.1f} GB free. Pass another --dir, or --size size-keys=N.")


def run(setup: Setup) -> dict[str, Any]:
    sizes = setup.sized(SIZES)
    check_requirements(setup.directory, sizes["size-keys"])
    figures: dict[str, Any] = {}
    for scale, divisor in (("tenth", 10), ("full", 1)):
        keys, seconds = sizes["size-keys"] // divisor, sizes["size-seconds"] / divisor
        figures[scale] = {"keys": keys, "seconds": seconds}
        with setup.lab() as lab:
            ours = MetaStore(lab)
            figures[scale][ONE] = Trial(ours, setup, keys, seconds).run()
        with setup.lab() as lab:
            figures[scale][KVROCKS] = Trial(Kvrocks(lab, ours.cache_mb), setup, keys, seconds).run()
    return figures | {"cache_mb": ours.cache_mb}


def plot_throughput(scales: list[dict[str, Any]]) -> str:
    figure = Figure(figsize=(9, 3), layout="constrained")
    panels = figure.subplots(1, len(scales), sharey=True)
    for axes, scale in zip(panels, scales):
        for name, color in ((ONE, COLORS["One"]), (KVROCKS, COLORS["Kvrocks"])):
            series, interval_s = scale[name]["series"], scale[name]["interval_s"]
            axes.stairs(series, [i * interval_s / 60 for i in range(len(series) + 1)],
                        baseline=None, label=name, color=color, linewidth=1.5)
        axes.set_title(f"SET per second at {gigabytes(scale['keys'])}", fontsize=10)
        axes.set_xlabel("Minutes", fontsize=8)
        axes.tick_params(labelsize=8)
        axes.spines[["top", "right"]].set_visible(False)
    panels[0].set_ylim(bottom=0)
    panels[0].legend(fontsize=8, frameon=False)
    out = io.StringIO()
    with matplotlib.rc_context({"svg.fonttype": "none", "svg.hashsalt": "metaStore"}):
        figure.savefig(out, format="svg", metadata={"Date": None})
    return out.getvalue()


def with_growth(tenth: float | list[float], full: float | list[float]) -> list[Cell]:
    small, large = (median(cell) if isinstance(cell, list) else cell for cell in (tenth, full))
    return [tenth, full, large / small if small else None]


def render(figures: dict[str, Any], page: Page) -> None:
    tenth, full = figures["tenth"], figures["full"]
    small, large = gigabytes(tenth["keys"]), gigabytes(full["keys"])
    page.text(f"""`make bench-size` loads {full['keys']:,} keys with values of {VALUE_BYTES} random
        bytes ({large}) in key order with MSET. GET and SET of uniformly chosen keys follow at once,
        in pipelines of {GET.depth}. Then {OVERWRITE.clients} clients without pipelines overwrite
        keys for {full['seconds']:,g} s, in a Zipf distribution with exponent {ZIPF}. The smaller
        run has {tenth['keys']:,} keys and {tenth['seconds']:,g} s. Each server runs alone and once,
        and syncs every write; Kvrocks does so separately for each command of a pipeline. The node
        sizes itself for {MEMORY_MB / 1024:g} GB, and Kvrocks gets the same {figures['cache_mb']} MB
        of caches. The kernel's page cache is not limited, so reads may not reach the disk.""")
    page.table(["Figure", f"{ONE}, {small}", large, "Growth", f"{KVROCKS}, {small}", large,
                "Growth"],
               [[label, *with_growth(tenth[ONE][key], full[ONE][key]),
                 *with_growth(tenth[KVROCKS][key], full[KVROCKS][key])]
                for key, label in LABELS.items()])
    page.text(f"""An interval lasts {full[ONE]['interval_s']:.3g} s at {large} and
        {tenth[ONE]['interval_s']:.3g} s at {small}. Write amplification is the bytes written to
        disk during a phase, including the log, per byte of keys and values. A restart is timed
        until the first acknowledged write. The new member, a replica for Kvrocks, copies from a
        server without clients and without a bandwidth limit (`snapshot-rate 0`).""")
    page.plot("size", "Throughput during the overwrite", plot_throughput([tenth, full]))
    page.headline(f"Overwriting {large}, one node / Kvrocks, both syncing",
                  f"{full[ONE]['rps'] / full[KVROCKS]['rps']:.2f}")
