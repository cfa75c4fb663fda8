#!/usr/bin/python3
"""Churns every collection type on one node, and plots throughput, p99, memory and disk space."""

import argparse
import contextlib
import statistics
import time
from pathlib import Path

from matplotlib import rcParams
from matplotlib.figure import Figure

from driver import ROOT, Driver, servers
from type_loads import (CAPPED_STREAM, HASH_CHURN, LEADERBOARD, LIMITER, QUEUE, WORKLOADS, Load)

SAMPLE_S = 10
MIX = " , ".join([LEADERBOARD, LIMITER, QUEUE, HASH_CHURN, CAPPED_STREAM,
                  "SADD set m:{last} , SPOP set , HGET hash f:{key}"])
CACHES = ["--page-cache", "256mb", "--block-cache", "64mb", "--record-cache", "32mb"]
PLOTS = {"rps": "requests/s", "p99": "p99, ms", "cpu_us": "CPU per request, µs",
         "rss_mib": "peak RSS, MB", "disk_mib": "disk, MB"}


def disk_mib(directory: Path) -> float:
    total = 0
    for path in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total / (1 << 20)


def plot(samples: list[dict[str, float]], path: Path) -> None:
    rcParams["svg.fonttype"] = "none"
    figure = Figure(figsize=(8, 9), layout="constrained")
    for axes, (name, label) in zip(figure.subplots(len(PLOTS), sharex=True), PLOTS.items()):
        values = [sample[name] for sample in samples]
        axes.plot([sample["minutes"] for sample in samples], values)
        axes.set(ylabel=label, ylim=(0, 1.1 * max(values)))
        axes.grid(alpha=0.3)
    figure.supxlabel("minutes")
    figure.savefig(path, metadata={"Date": None})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=20)
    parser.add_argument("--out", type=Path, default=ROOT / "build/soak.svg")
    options = parser.parse_args()
    servers.end_on_signals()
    samples: list[dict[str, float]] = []
    with servers.Servers("soak-", ROOT / "build") as running:
        driver = Driver(running.metastore(1, extra=CACHES))
        for workload in WORKLOADS:
            if workload.name in ("list", "hash", "set", "sorted set", "stream"):
                driver.run(workload.fill[0])
        began = time.monotonic()
        while not samples or samples[-1]["minutes"] < options.minutes:
            sample = driver.run(Load("mix", MIX, requests=0), "--seconds", SAMPLE_S)
            sample["minutes"] = (time.monotonic() - began) / 60
            sample["disk_mib"] = disk_mib(driver.nodes[0].data)
            samples.append(sample)
            print(*(f"{name} {sample[name]:.1f}" for name in ("minutes", *PLOTS)), flush=True)
    plot(samples, options.out)
    quarter = max(1, len(samples) // 4)
    for name, label in PLOTS.items():
        first, last = (statistics.median(sample[name] for sample in part)
                       for part in (samples[:quarter], samples[-quarter:]))
        print(f"{label}: median {first:.1f} in the first quarter, {last:.1f} in the last")


if __name__ == "__main__":
    main()
