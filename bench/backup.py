#!/usr/bin/python3
"""Write p99 on the leader while it is backed up, next to the p99 just before and after.

All nodes, the load, the download and the backup's destination share this machine and its disk.
"""

import argparse
import json
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import measure
from driver import ROOT, Driver, servers

VALUE_BYTES = 1000


def load(port: int, *arguments: object) -> Any:
    command = [ROOT / "build/release/bench/load", "--port", port, *arguments]
    return json.loads(subprocess.check_output(list(map(str, command))))


def wait_for(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit("the scheduled backup did not start or finish")
        time.sleep(0.005)


class Trial:
    def __init__(self, running: Any, options: argparse.Namespace, scheduled: bool) -> None:
        self.store: Path = running.directory / "store"
        self.seconds = options.megabytes / options.rate
        extra = ["--backup-dir", str(self.store), "--log-archive", "yes",
                 "--log-archive-interval", "1000"] if scheduled else []
        extra += ["--backup-rate", f"{options.rate}mb"]
        self.driver = Driver(running.metastore(options.nodes, extra=extra))
        load(self.driver.port, "--in-order", 1, "--keys", (options.megabytes << 20) // VALUE_BYTES,
             "--size", VALUE_BYTES, "--depth", 256, "--clients", 2, "SET", "data:{key}", "{value}")
        measure.wait_until_idle(self.driver.pids)

    def p99_ms(self, clients: int) -> float:
        return float(load(self.driver.port, "--clients", clients, "--seconds", self.seconds,
                          "SET", "key:{key}", "{value}")["p99_ms"])

    def during_download(self, clients: int) -> float:
        command = [servers.metastore_binary(), "backup", "--output", str(self.store),
                   "--url", f"redis://{servers.HOST}:{self.driver.port}"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as backup:
            p99_ms = self.p99_ms(clients)
            _, message = backup.communicate()
        if backup.returncode:
            raise SystemExit(message)
        return p99_ms

    def during_scheduled(self, clients: int) -> float:
        """A node whose backups have disappeared takes a full one."""
        (backups,) = self.store.glob(f"*/node-{self.driver.info('raft_id')}-*/backups")
        shutil.rmtree(backups)
        wait_for(lambda: self.driver.info("scheduled_backup_last_time") == "0")
        p99_ms = self.p99_ms(clients)
        wait_for(lambda: self.driver.info("scheduled_backup_last_time") != "0")
        return p99_ms


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    kinds = ["download", "scheduled"]
    parser.add_argument("--kinds", nargs="+", choices=kinds, default=kinds)
    parser.add_argument("--clients", nargs="+", type=int, default=[1, 50])
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--megabytes", type=int, default=128)
    parser.add_argument("--rate", type=int, default=64, help="backup-rate in MB/s")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    servers.end_on_signals()
    for kind in options.kinds:
        with servers.Servers("backup-", ROOT / "build") as running:
            trial = Trial(running, options, scheduled=kind == "scheduled")
            back_up = trial.during_scheduled if kind == "scheduled" else trial.during_download
            for clients in options.clients:
                usual, during = [trial.p99_ms(clients)], []
                for _ in range(options.rounds):
                    during.append(back_up(clients))
                    usual.append(trial.p99_ms(clients))
                ratio = statistics.median(during) / statistics.median(usual)
                print(f"{kind}, {clients} clients: p99 {usual} ms usually, {during} ms during; "
                      f"ratio of medians {ratio:.2f}", flush=True)


if __name__ == "__main__":
    main()
