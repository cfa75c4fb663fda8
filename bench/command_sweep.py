#!/usr/bin/python3
"""Compares the CPU time of each load in sweep/loads.txt on one node and on Redis.

It prints a row for each load, and then all rows again, sorted by their ratio. It publishes nothing.
METASTORE names the binary that is measured (./metaStore).
"""

import argparse
import os
import re
import sys
import time
from pathlib import Path

import measure
from driver import ROOT, servers
from lab import PEERS, REDIS, Setup
from sweep import costs, table
from sweep.session import MAX_DEPTH, Session

LOOP_STEP_S = 0.1


def compare(loads: list[table.Load], options: argparse.Namespace) -> int:
    if not os.access(PEERS[REDIS], os.X_OK):
        raise SystemExit(f"{PEERS[REDIS]} is missing. Run `make references`.")
    setup = Setup(options.quick, options.dir.resolve())
    every = table.read()
    if not options.pattern:
        costs.unmeasured_commands(setup, every)
    rows, failures = costs.sweep(setup, every, loads, options.round)
    if rows:
        print("\nSorted by ratio:")
        for name in sorted(rows, key=lambda name: costs.ratio(rows[name])):
            print(costs.describe(name, rows[name]))
        print(costs.summary(rows))
    for failure in failures:
        print(failure, file=sys.stderr)
    return 1 if failures else 0


def loop(load: table.Load, port: int, seconds: float) -> None:
    session = Session(port)
    if b"keys=" in session.ask("INFO keyspace"):
        raise SystemExit(f"the server on port {port} has keys, which a load could overwrite or "
                         "delete. Use an empty server.")
    try:
        session.fill(table.read().data[load.group])
        print(f"{load.name}: the data is written, and the loop starts", flush=True)
        with session.calling(load) as caller:
            began, calls, step = time.monotonic(), 0, 1
            while (step_began := time.monotonic()) < began + seconds:
                depth = min(step, MAX_DEPTH)
                caller.run(depth, step // depth)
                calls += step // depth * depth
                if time.monotonic() - step_began < LOOP_STEP_S / 2:
                    step *= 2
        print(f"{calls:,} calls in {time.monotonic() - began:.1f} s")
    finally:
        session.ask("FLUSHALL")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pattern", nargs="?", default="",
                        help="a regular expression that selects loads by name, in any case")
    parser.add_argument("--list", action="store_true", help="only print the selected loads")
    parser.add_argument("--round", type=float, default=costs.ROUND_S, metavar="SECONDS",
                        help="the length of a round; longer ones vary less (%(default)s)")
    parser.add_argument("--quick", action="store_true", help="little data and short rounds")
    parser.add_argument("--dir", type=Path, default=ROOT / "build", help="where data is stored")
    parser.add_argument("--port", type=int, help="instead, run one load in a loop against this "
                        "local server, which must be empty and is flushed afterwards")
    parser.add_argument("--seconds", type=float, default=10, help="of that loop (%(default)s)")
    options = parser.parse_args()
    every = table.read().loads
    try:
        loads = ([load for load in every if load.name == options.pattern] or
                 [load for load in every if re.search(options.pattern, load.name, re.I)])
    except re.error as error:
        parser.error(f"the pattern is not a regular expression: {error}")
    if not loads:
        parser.error("no load matches the pattern; --list prints their names")
    if options.list:
        print("\n".join(f"{load.name:<58} {load.call[:100]}" for load in loads))
        return 0
    if options.port and len(loads) > 1:
        parser.error(f"--port needs one load, but {len(loads)} match; --list prints their names")
    servers.end_on_signals()
    try:
        if not options.port:
            return compare(loads, options)
        loop(loads[0], options.port, options.seconds)
        return 0
    except (measure.Failed, OSError) as error:
        raise SystemExit(str(error)) from error


if __name__ == "__main__":
    sys.exit(main())
