"""Runs the steps of release_steps.py, for `make release-check` and `make nightly`.

The run goes on after a failure, and fails at its end if any step failed, skipped a check or could
not run. The time of a step's last pass only decides its turn in a nightly run.
"""

import argparse
import json
import math
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from skips import find_skips

from .commands import Command, clock, interrupt_on_signals, outside_make, stop, table
from .release_steps import COMMITTED, Step, nightly_steps, release_steps

DIRECTORY = Path("build/release-check")
LEFT = "left for the next run"
RELEASE_MINUTES = 20  # each random run gets a tenth
NIGHTLY_RANDOM_SECONDS = 600
LOG_TAIL_LINES = 30
STOP_TIMEOUT_S = 60  # a step may have jobs of its own to stop
# With one of these, a step would check less or something else, and still be recorded as passed.
NARROWING = ("CONFIG", "PREBUILT", "METASTORE", "PGO", "STEPS", "LOADS", "GTEST_FILTER", "SEED",
             "SEEDS", "SHARDS", "ROUTE", "FUZZERS", "DEBIAN13_GOALS", "AGEING_ELEMENTS",
             "AGEING_OPERATIONS", "DAMAGES", "TORTURE_FAULT", "CELLS", "MOST_MB", "OPTIONS")


def missing_needs(step: Step) -> list[str]:
    def has(need: str) -> bool:
        if need == COMMITTED:
            return not subprocess.check_output(["git", "status", "--porcelain", "--", ":!*.md"])
        return os.geteuid() == 0 if need == "root" else shutil.which(need) is not None

    return [need for need in step.needs if not has(need)]


def run(step: Step) -> tuple[float, str]:
    """Returns the seconds that the step took, and its result."""
    if missing := missing_needs(step):
        return 0, f"COULD NOT RUN: it needs {', '.join(missing)}"
    log = DIRECTORY / f"{step.name}.log"
    print(f"{step.name}: {step.command} > {log}", flush=True)
    command = Command(step.command, log, {name: value for name, value in outside_make().items()
                                          if name not in NARROWING})
    try:
        command.has_ended(wait=True)
    except KeyboardInterrupt:
        stop([command], STOP_TIMEOUT_S)
        return command.seconds, "INTERRUPTED"
    if not command.has_passed():
        print(*command.output().splitlines()[-LOG_TAIL_LINES:], sep="\n", flush=True)
        return command.seconds, f"FAILED: see {log}"
    if not step.may_skip and (skips := find_skips(command.output())):
        return command.seconds, f"COULD NOT RUN {skips[0]}"
    return command.seconds, "passed"


def longest_without_a_pass_first(steps: Sequence[Step], passes: Path) -> list[Step]:
    def last_pass_ns(step: Step) -> int:
        return (passes / step.name).stat().st_mtime_ns if (passes / step.name).exists() else 0

    return sorted(steps, key=last_pass_ns)


def check(selected: Sequence[Step], passes: Path, budget_s: float = math.inf) -> bool:
    """Begins no step after the budget is spent. Touches a file in `passes` for each pass."""
    results: dict[str, tuple[float, str]] = {step.name: (0, "NOT RUN") for step in selected}
    passes.mkdir(parents=True, exist_ok=True)
    try:
        for step in selected:
            is_spent = sum(seconds for seconds, _ in results.values()) >= budget_s
            results[step.name] = (0, LEFT) if is_spent else run(step)
            if results[step.name][1] == "passed":
                (passes / step.name).touch()
            elif results[step.name][1] == "INTERRUPTED":
                break
    except KeyboardInterrupt:
        pass
    rest = [name for name, (_, result) in results.items() if result not in ("passed", LEFT)]
    passed = sum(result == "passed" for _, result in results.values())
    print("", table([
        ("Step", "Time", "Result"),
        *((name, clock(seconds), result) for name, (seconds, result) in results.items()),
        ("all", clock(sum(seconds for seconds, _ in results.values())),
         f"{passed} of {len(results)} passed")]), sep="\n")
    if rest:
        print(f"To run the steps that did not pass, add ONLY='{' '.join(rest)}'.")
    return not rest


def whole_minutes(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"MINUTES must be a whole number above 0, not {text!r}")
    return int(text)


def main() -> int:
    parser = argparse.ArgumentParser(prog="make release-check, make nightly", description=__doc__)
    parser.add_argument("--nightly", action="store_true")
    parser.add_argument("--list", action="store_true", help="print every step's name, as JSON")
    parser.add_argument("--passes", type=Path, default=DIRECTORY / "passes")
    parser.add_argument("--minutes", type=whole_minutes,
                        help="MINUTES: the budget of a nightly run, or of a release's random runs")
    parser.add_argument("only", nargs="*", help="ONLY: the steps to run, from either list")
    options = parser.parse_args()
    minutes = options.minutes
    seconds = NIGHTLY_RANDOM_SECONDS if options.nightly else 6 * (minutes or RELEASE_MINUTES)
    release, nightly = release_steps(seconds), nightly_steps(seconds)
    known = {step.name: step for step in release + nightly}
    if options.list:
        print(json.dumps(list(known)))
        return 0
    if not Path(".git").exists():
        parser.error("this needs a git clone, from which it builds the earlier releases")
    if unknown := [name for name in options.only if name not in known]:
        parser.error(f"there is no step {unknown[0]}; the steps are {' '.join(known)}")
    named = [known[name] for name in options.only]
    interrupt_on_signals()
    if options.nightly:
        passed = check(longest_without_a_pass_first(named or nightly, options.passes),
                       options.passes, 60 * minutes if minutes else math.inf)
    else:
        passed = check(named or release, options.passes)
        if named:
            print(f"This was not a whole release check, which has {len(release)} steps.")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
