"""The measurements that the rows of the section `size` take from one running system."""

import json
import subprocess
import time
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import measure
from driver import Driver, Figures, servers, waiting
from lab import Setup, all_found
from page import format_cell, number
from size.systems import System, check_running
from type_loads import Load

KEY_BYTES = 16
MSET_KEYS = 500
LOAD_CLIENTS = 8
ROUND_S = 2.0
ZIPF = 0.99
INTERVAL_S = 60.0
MIN_INTERVALS = 3
PROGRESS_S = 15
STALL_PATIENCE_S = 600
CATCH_UP_PATIENCE_S = 3600
QUIET_S = 2.0
QUIET_BYTES = 1 << 20  # the most that a server without compactions reads and writes in QUIET_S

LABELS = {
    "load": "Load, keys/s", "load_amplification": "Load, write amplification", "GET": "GET/s",
    "SET": "SET/s", "read_kb": "Read per GET, KB", "tables_share": "Table files / keys and values",
    "overwrite": "Overwrite, SET/s", "slowest": "Overwrite, slowest interval / mean",
    "p999": "Overwrite, p99.9 ms", "amplification": "Overwrite, write amplification",
    "disk_gb": "Disk at the end, GB", "rss_mib": "Peak resident size, MiB",
    "restart_s": "Restart after SIGKILL, s", "catch_up_s": "New member catches up, s",
    "replicas_s": "Replicas catch up after the load, s",
    **{f"{tool}{part}": f"`metaStore {tool}`, {label}" for tool in ("import", "migrate")
       for part, label in (("", "keys/s"), ("_pace", "last third / first third"))}}


@dataclass(frozen=True)
class Data:
    keys: int
    value: str  # a placeholder of bench/load.cc
    value_bytes: int

    @property
    def pair_bytes(self) -> int:
        return KEY_BYTES + self.value_bytes

    @property
    def bytes(self) -> int:
        return self.keys * self.pair_bytes

    @property
    def fill(self) -> Load:
        return Load("load", "MSET" + f" key:{{key}} {self.value}" * MSET_KEYS, 0, 1, self.keys,
                    self.value_bytes, LOAD_CLIENTS)


def io_bytes(pid: int, *fields: str) -> int:
    counters = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    return sum(int(counters[field]) for field in fields)


class Trial:
    """Stores each figure in `figures` at once, so that it remains if the server fails later.

    It avoids `Driver.run`, which has a time limit and resets the peak resident size.
    """

    def __init__(self, name: str, system: System, setup: Setup, data: Data,
                 figures: dict[str, Any]) -> None:
        self.name, self.system, self.setup, self.data = name, system, setup, data
        self.figures = figures
        self.driver = system.driver
        self.loaded_keys = 0

    def record(self, figures: dict[str, Any], into: dict[str, Any] | None = None) -> None:
        check_running(self.system.lab)
        (self.figures if into is None else into).update(figures)
        self._print("; ".join(f"{label}: {format_cell(figures[key])}"
                              for key, label in LABELS.items() if key in figures))

    def load(self, keys: int) -> Figures:
        """Adds keys in random order, over the whole key range, until there are `keys`."""
        first, self.loaded_keys = self.loaded_keys, keys
        figures, _ = self._write(self.data.fill, PROGRESS_S, "--shuffled", 1, "--start", first)
        return {"load": (keys - first) / figures["seconds"], "load_s": figures["seconds"],
                "load_amplification": figures["amplification"]}

    def gets(self) -> dict[str, Any]:
        pid = self.driver.leader.pid
        before = io_bytes(pid, "rchar")
        rounds = self._rounds(Load("GET", "GET key:{key}"))
        read_bytes = io_bytes(pid, "rchar") - before
        return {"GET": [figures["rps"] for figures in rounds],
                "read_kb": read_bytes / 1000 / sum(figures["replies"] for figures in rounds)}

    def sets(self) -> dict[str, Any]:
        return {"SET": [figures["rps"] for figures in self._rounds(self._set())]}

    def overwrite(self, seconds: float) -> dict[str, Any]:
        # Kvrocks syncs each command of a pipeline separately, which a pipeline would measure.
        load = replace(self._set(), name="overwrite", depth=1)
        interval_s = min(INTERVAL_S, seconds / MIN_INTERVALS)
        figures, series = self._write(load, interval_s, "--seconds", seconds, "--zipf", ZIPF)
        return {"overwrite": figures["rps"], "p999": figures["p999"], "series": series,
                "amplification": figures["amplification"], "interval_s": interval_s,
                "slowest": min(series) / figures["rps"]}

    def compact(self) -> Figures:
        """Flushes the memtables, and waits until the server has stopped reading and writing."""
        pid = self.driver.leader.pid

        def quiet() -> bool:
            before = io_bytes(pid, "rchar", "wchar")
            time.sleep(self.setup.seconds(QUIET_S))
            return io_bytes(pid, "rchar", "wchar") - before < QUIET_BYTES

        self.driver.settle()
        waiting.until(quiet, "the end of compactions", patience_s=STALL_PATIENCE_S)
        tables = sum(path.stat().st_size for path in self.system.database().rglob("*")
                     if path.suffix in (".sst", ".blob"))
        return {"tables_share": tables / self.data.bytes}

    def peak_memory(self) -> Figures:
        return {"rss_mib": max(measure.peak_memory_mib([pid]) for pid in self.driver.pids)}

    def disk(self) -> Figures:
        # du complains about files that a compaction removes meanwhile, but prints the total.
        du = subprocess.run(["du", "-sB1", self.system.lab.directory], capture_output=True)
        return {"disk_gb": int(du.stdout.split()[0]) / 1e9}

    def restart(self) -> Figures:
        lab, server = self.system.lab, self.driver.leader
        lab.kill(server)
        began = time.monotonic()
        self.driver.replace(server, lab.relaunch(server))

        def writable() -> bool:
            check_running(lab)
            return bool(servers.ask(server.port, "SET restarted 1") == "+OK")

        waiting.until(writable, "the restart", ignoring=OSError, patience_s=STALL_PATIENCE_S)
        seconds = time.monotonic() - began
        self.check_keys(self.driver)
        return {"restart_s": seconds}

    def catch_up(self) -> Figures:
        self.driver.ask("SET last 1")
        target = self.system.applied(self.driver)
        began = time.monotonic()
        member = self.system.add_member()

        def caught_up() -> bool:
            check_running(self.system.lab)
            return bool(self.system.applied(member) >= target
                        and servers.ask(member.port, "GET last") == "1")

        waiting.until(caught_up, "the new member", ignoring=OSError,
                      patience_s=CATCH_UP_PATIENCE_S, poll_s=0.05)
        seconds = time.monotonic() - began
        self.check_keys(member)
        return {"catch_up_s": seconds}

    def check_keys(self, driver: Driver) -> None:
        self._run(driver, Load("GET", "GET key:{key}"), "--requests", 2000)

    def _set(self) -> Load:
        return Load("SET", f"SET key:{{key}} {self.data.value}", size=self.data.value_bytes)

    def _rounds(self, load: Load) -> list[Figures]:
        return [self._run(self.driver, load, "--seconds", self.setup.seconds(ROUND_S))
                for _ in range(self.setup.round_count)]

    def _run(self, driver: Driver, load: Load, *options: object) -> Figures:
        result = measure.run(self._command(driver, load, *options), 2 * STALL_PATIENCE_S)
        return all_found(load, measure.figures(result))

    def _command(self, driver: Driver, load: Load, *options: object) -> list[str]:
        driver.sent += 1  # a new seed, or a round would find its keys in the caches
        return driver.command(replace(load, keys=self.loaded_keys, requests=0), "--spread",
                              self.data.keys, "--silence", STALL_PATIENCE_S, *options)

    def _write(self, load: Load, interval_s: float,
               *options: object) -> tuple[Figures, list[float]]:
        """Returns the figures of the whole load, and the keys per second of each interval."""
        command = self._command(self.driver, load, "--interval", interval_s, *options)
        keys_per_reply = load.command.count("{key}")
        pid = self.driver.leader.pid
        before, series = io_bytes(pid, "write_bytes"), []
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            assert process.stdout and process.stderr
            try:
                for line in map(json.loads, process.stdout):
                    if "interval_replies" not in line:
                        break
                    series.append(keys_per_reply * line["interval_replies"] / interval_s)
                    self._print(f"{load.name} at {len(series) * interval_s:.0f} s: "
                                f"{number(series[-1])} keys/s, p99.9 {number(line['p999_ms'])} ms, "
                                f"disk {number(self.disk()['disk_gb'])} GB, "
                                f"peak resident {self.peak_memory()['rss_mib']:.0f} MiB")
                else:
                    raise measure.Failed(process.stderr.read().decode().strip())
            finally:
                process.kill()
        user_bytes = line["replies"] * keys_per_reply * self.data.pair_bytes
        amplification = (io_bytes(pid, "write_bytes") - before) / user_bytes
        return measure.figures(line) | {"amplification": amplification}, series

    def _print(self, text: str) -> None:
        print(f"size: {self.name}, {self.loaded_keys:,} keys: {text}", flush=True)
