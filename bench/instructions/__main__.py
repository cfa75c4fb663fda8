"""Counts instructions, allocations, wake-ups and system calls of the server in METASTORE."""

import argparse
import dataclasses
import os
import shutil
import sys
from collections.abc import Mapping
from pathlib import Path

from . import budgets, report, rises
from .budgets import Figures
from .client import Failed
from .count import count
from .loads import LOADS
from .server import Program

ROOT = Path(__file__).resolve().parents[2]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m bench.instructions", description=__doc__)
    parser.add_argument("loads", nargs="*", metavar="LOAD",
                        help=f"any of {', '.join(LOADS)}; all by default")
    parser.add_argument("--no-caches", action="store_true", help="skip the cache simulation")
    parser.add_argument("--profile", type=int, default=0, metavar="N",
                        help="print the N functions with the most instructions of their own")
    parser.add_argument("--redis", type=Path, metavar="PATH", help="also count this redis-server")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--record", action="store_true", help="store the counts as the budgets")
    mode.add_argument("--check", action="store_true", help="fail if a count exceeds its budget")
    mode.add_argument("--against", type=Path, metavar="PATH",
                      help="fail if a load takes more instructions than with this metaStore")
    arguments = parser.parse_args()
    if unknown := [name for name in arguments.loads if name not in LOADS]:
        parser.error(f"unknown load {unknown[0]}; the loads are {', '.join(LOADS)}")
    arguments.loads = arguments.loads or list(LOADS)
    return arguments


def existing(path: str | Path, remedy: str) -> Path:
    if not Path(path).is_file():
        raise Failed(f"{path} does not exist; {remedy}")
    return Path(path).resolve()


def find_server(simulates_caches: bool) -> Program:
    if not shutil.which("valgrind"):
        raise Failed("valgrind is not installed; run make test-deps")
    binary = os.environ.get("METASTORE", ROOT / "metaStore")
    fixed_clock = os.environ.get("FIXED_CLOCK", ROOT / "build/release/tests/fixed_clock.so")
    return Program(binary=existing(binary, "run make, or set METASTORE"), is_redis=False,
                   fixed_clock=existing(fixed_clock, "run make instructions, or set FIXED_CLOCK"),
                   simulates_caches=simulates_caches)


def count_and_print(server: Program, arguments: argparse.Namespace) -> dict[str, Figures]:
    redis = None
    if arguments.redis:
        redis = dataclasses.replace(server, binary=existing(arguments.redis, "run make references"),
                                    is_redis=True, simulates_caches=False)
    print(report.heading(server.simulates_caches, redis is not None), flush=True)
    figures: dict[str, Figures] = {}
    for name in arguments.loads:
        ours = count(server, LOADS[name])
        theirs = count(redis, LOADS[name]) if redis and LOADS[name].node is None else None
        print(report.row(name, ours, server.simulates_caches, theirs), flush=True)
        if arguments.profile > 0:
            print(report.profile(ours, arguments.profile), flush=True)
        figures[name] = ours.figures
    return figures


def check(server: Program, figures: Mapping[str, Figures], allowed: Mapping[str, Figures]) -> None:
    """The order in which threads run can change a count, so a load fails only if two are over."""
    failures = []
    for name, first in figures.items():
        if not (units := budgets.exceeded(first, allowed[name])):
            continue
        second = count(server, LOADS[name]).figures
        for unit in units:
            result = (f"{name} takes {first[unit]:,} {unit} per command, and {second[unit]:,} in a "
                      f"second count; its budget is {allowed[name].get(unit, 0):,}")
            if unit in budgets.exceeded(second, allowed[name]):
                failures.append(result)
            else:
                print(result)
    if failures:
        raise Failed("\n".join([
            "over budget:", *failures,
            f"Find the cause with --profile. If the rise is intended, run {budgets.RECORD}."]))
    print("All counts are within their budgets.")


def compare(server: Program, released: Program, figures: Mapping[str, Figures]) -> None:
    """As with the budgets, a load fails only if two counts are over."""
    failures = []
    for name in figures:
        now, before = (each["instructions"]
                       for each in (figures[name], count(released, LOADS[name]).figures))
        if not rises.is_allowed(name, now, before):
            now = min(now, count(server, LOADS[name]).figures["instructions"])
        print(f"{name}: {now:,} instructions, {now / before - 1:+.1%} against {before:,}",
              flush=True)
        if not rises.is_allowed(name, now, before):
            failures.append(name)
    if failures:
        raise Failed(f"{', '.join(failures)} rose against {released.binary}. Find the cause with "
                     "--profile, or state the gain for users in bench/instructions/rises.py.")


def main() -> None:
    arguments = parse_arguments()
    server = find_server(simulates_caches=not arguments.no_caches)
    if arguments.check or arguments.record:
        if reason := budgets.why_not_applicable(server.binary):
            if arguments.record:
                raise Failed(f"cannot record: {reason}")
            print(f"skip  instruction budgets: {reason}")
            return
    allowed = budgets.read(arguments.loads) if arguments.check else {}
    figures = count_and_print(server, arguments)
    if arguments.record:
        budgets.record(figures)
    if arguments.check:
        check(server, figures, allowed)
    if arguments.against:
        released = existing(arguments.against, "run make instructions-release-test")
        compare(server, dataclasses.replace(server, binary=released), figures)


if __name__ == "__main__":
    try:
        main()
    except Failed as error:
        sys.exit(f"instructions: {error}")
