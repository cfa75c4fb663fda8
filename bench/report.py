"""Turns the runs of the benchmark into Markdown tables and plots, and says whether the marks are reached."""

import os
import platform
import re
import shutil
import statistics
import subprocess
import time

import measure
import plot
from loads import BARE, DISK, ETCD, MARKS, SIZES, keys_of

COLUMNS = [  # title, figure, digits
    ("p50 ms", "p50", 2), ("p99 ms", "p99", 2), ("p99.9 ms", "p999", 2), ("server CPU µs/req", "cpu_us", 1),
    ("syncs/s", "fsyncs", 0), ("peak RSS MiB", "rss_mib", 0), ("other CPU %", "other_cpu", 0),
]


def output_of(*command):
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=10).stdout


def versions(binary):
    found = [f"metaStore {re.sub('^metaStore ', '', output_of(binary, '--version').strip())}",
             "redis-server " + re.search(r"v=(\S+)", output_of("redis-server", "--version")).group(1)]
    if shutil.which("etcd"):
        found.append("etcd " + re.search(r"etcd Version: (\S+)", output_of("etcd", "--version")).group(1))
    return ", ".join(found)


def conditions(options, binary):
    memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    filesystem = output_of("findmnt", "-n", "-o", "FSTYPE", "-T", str(options.dir)).strip()
    keys = ", ".join(f"{keys_of(size, options.keys):,} of {name}" for size, name in SIZES.items())
    return (f"{time.strftime('%Y-%m-%d')}; {os.cpu_count()} cores ({measure.cpu_model()}), {memory_gib:.0f} GiB, "
            f"Linux {platform.release()}, data on {filesystem}; {versions(binary)}. Medians of {options.runs} runs of "
            f"{options.seconds:g} s, all on 127.0.0.1. Keys: {keys}.")


def table(head, rows, texts):
    """`texts` columns stand left, the others are numbers."""
    lines = [head, ["---"] * texts + ["---:"] * (len(head) - texts), *rows]
    return "\n".join("| " + " | ".join(line) + " |" for line in lines) + "\n"


class Results:
    def __init__(self, runs, loads):
        self.runs = runs
        self.loads = [load for load in loads if any(key[0] == load for key in runs)]

    def median(self, load, server, figure):
        values = [run[figure] for run in self.runs.get((load, server), []) if run.get(figure) is not None]
        return statistics.median(values) if values else None

    def servers(self, load):
        return [server for server in load.servers if (load, server) in self.runs]

    def ratio(self, load, server):
        base = self.median(load, load.base, "rps")
        return self.median(load, server, "rps") / base if base else None

    def marks(self):
        """The table of the marks, and whether all that were measured are reached."""
        rows, reached = [], True
        by_name = {load.name: load for load in self.loads}
        for mark in MARKS:
            load = by_name.get(mark.load)
            value, other = (load and self.median(load, server, mark.figure) for server in (mark.server, mark.other))
            if not value or not other:
                continue
            ratio, rate = value / other, mark.figure == "rps"
            passed = ratio >= mark.factor if rate else ratio <= mark.factor
            reached &= passed
            rows.append([load.name, mark.server, f"{'throughput' if rate else 'p50'} of {mark.other}", f"{ratio:.2f}",
                         f"{'≥' if rate else '≤'} {mark.factor:g}", "pass" if passed else "**missed**"])
        return table(["load", "server", "compared with", "ratio", "target", "result"], rows, 6), reached

    def all(self):
        rows = []
        for load in self.loads:
            for server in self.servers(load):
                rates, ratio = [run["rps"] for run in self.runs[load, server]], self.ratio(load, server)
                figures = [(self.median(load, server, figure), digits) for _, figure, digits in COLUMNS]
                rows.append([load.name, server, f"{statistics.median(rates):.0f}", f"{min(rates):.0f}–{max(rates):.0f}",
                             "" if ratio is None else f"{ratio:.2f}",
                             *("" if value is None else f"{value:.{digits}f}" for value, digits in figures)])
        return table(["load", "server", "req/s", "min–max", "ratio", *(title for title, _, _ in COLUMNS)], rows, 2)

    def ratio_groups(self):
        groups = [(load.name, [(server, self.ratio(load, server)) for server in self.servers(load)
                               if server not in (load.base, DISK, BARE) and self.ratio(load, server)]) for load in self.loads]
        return [group for group in groups if group[1]]

    def latency_groups(self):
        """Without pipelines, where a latency is that of one request."""
        return [(load.name, [(server, tuple(self.median(load, server, figure) for figure in ("p50", "p99", "p999")))
                             for server in self.servers(load)]) for load in self.loads if load.depth == 1]


def write(bench, loads, binary):
    """Writes the results, prints them, and returns the exit code."""
    options, results = bench.options, Results(bench.runs, loads)
    if not results.loads:
        raise SystemExit("nothing was measured:\n" + "\n".join(bench.failures))
    name = "large" if options.large else "results"
    plots = {"ratios": (plot.ratios, results.ratio_groups()), "latencies": (plot.latencies, results.latency_groups())}
    plots = {f"{name}-{kind}.svg": draw(groups) for kind, (draw, groups) in plots.items() if groups}
    marks, reached = results.marks()
    parts = ["# Results of `make bench`" + (" ARGS=--large" if options.large else ""),
             "Written by `bench/bench.py`; [performance.md](../operating/performance.md) describes the method.",
             conditions(options, binary)]
    if any(ETCD in load.servers for load in loads) and ETCD not in bench.nodes:
        parts.append("etcd is left out: its packages or its load tool are not there.")
    parts += [f"Failed: {failure}." for failure in bench.failures]
    if not options.large:
        parts += ["## Targets", marks.rstrip()]
    parts += ["## Plots", *(f"![{file}]({file})" for file in plots)] if plots else []
    parts += ["## All figures", "*ratio* is throughput relative to redis-server under the same load, with appendfsync always "
              "where that was measured.", results.all().rstrip()]
    options.out.mkdir(parents=True, exist_ok=True)
    for file, drawing in plots.items():
        (options.out / file).write_text(drawing)
    (options.out / f"{name}.md").write_text("\n\n".join(parts) + "\n")
    print("\n\n".join(part for part in parts if not part.startswith(("## Plots", "!["))))
    print(f"\nwritten to {options.out}")
    return 0 if reached and not bench.failures else 1
