"""Runs the steps of release_steps.py that have not yet passed on their present inputs.

A step that passes is recorded with a hash of its command and its input files. The run goes on after
a failure, and fails at its end if any step failed, skipped a check or could not run.
"""

import argparse
import hashlib
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from fnmatch import fnmatch
from pathlib import Path

from skips import find_skips

from .commands import Command, clock, interrupt_on_signals, outside_make, stop, table
from .release_steps import COMMITTED, Step, steps

DIRECTORY = Path("build/release-check")
PASSED = ("passed", "passed earlier")
LOG_TAIL_LINES = 30
STOP_TIMEOUT_S = 60  # a step may have jobs of its own to stop
# With one of these, a step would check less or something else, and still be recorded as passed.
NARROWING = ("CONFIG", "PREBUILT", "METASTORE", "PGO", "STEPS", "LOADS", "GTEST_FILTER", "SEED",
             "SEEDS", "SHARDS", "ROUTE", "FUZZERS", "DEBIAN13_GOALS", "AGEING_ELEMENTS",
             "AGEING_OPERATIONS", "DAMAGES", "TORTURE_FAULT")


def project_files() -> list[str]:
    listed = subprocess.check_output(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], text=True)
    return sorted(name for name in set(listed.split("\0")) if Path(name).is_file())


def inputs_hash(step: Step) -> str:
    digest = hashlib.sha256(step.command.encode())
    for name in project_files():
        # Only a pattern for Markdown matches the manual.
        if any(fnmatch(name, pattern) and name.endswith(".md") == pattern.endswith(".md")
               for pattern in step.inputs):
            digest.update(f"\0{name}\0{os.access(name, os.X_OK)}\0".encode())
            digest.update(hashlib.sha256(Path(name).read_bytes()).digest())
    return digest.hexdigest()


def missing_needs(step: Step) -> list[str]:
    def has(need: str) -> bool:
        if need == COMMITTED:
            return not subprocess.check_output(["git", "status", "--porcelain", "--", *step.inputs])
        return os.geteuid() == 0 if need == "root" else shutil.which(need) is not None

    return [need for need in step.needs if not has(need)]


def run(step: Step) -> tuple[float, str]:
    """Returns the seconds that the step took, and its result."""
    record = DIRECTORY / f"{step.name}.json"
    inputs = inputs_hash(step)
    earlier = json.loads(record.read_text()) if record.exists() else {}
    if earlier.get("inputs") == inputs:
        return earlier["seconds"], "passed earlier"
    if missing := missing_needs(step):
        return 0, f"COULD NOT RUN: it needs {', '.join(missing)}"
    log = record.with_suffix(".log")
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
    if inputs_hash(step) != inputs:
        return command.seconds, "OUTDATED: its inputs changed while it ran"
    draft = record.with_suffix(".new")
    draft.write_text(json.dumps({"inputs": inputs, "seconds": command.seconds}))
    draft.replace(record)
    return command.seconds, "passed"


def check(selected: Sequence[Step]) -> bool:
    results: dict[str, tuple[float, str]] = {step.name: (0, "NOT RUN") for step in selected}
    try:
        for step in selected:
            results[step.name] = run(step)
            if results[step.name][1] == "INTERRUPTED":
                break
    except KeyboardInterrupt:
        pass
    passed = sum(result in PASSED for _, result in results.values())
    print("", table([
        ("Step", "Time", "Result"),
        *((name, clock(seconds), result) for name, (seconds, result) in results.items()),
        ("all", clock(sum(seconds for seconds, _ in results.values())),
         f"{passed} of {len(results)} passed")]), sep="\n")
    return passed == len(results)


def main() -> int:
    parser = argparse.ArgumentParser(prog="make release-check", description=__doc__)
    parser.add_argument("--minutes", required=True, help="MINUTES: the budget of the random runs")
    parser.add_argument("only", nargs="*", help="ONLY: the steps to run; all by default")
    arguments = parser.parse_args()
    if not arguments.minutes.isdecimal() or int(arguments.minutes) == 0:
        parser.error(f"MINUTES must be a whole number above 0, and not {arguments.minutes!r}")
    if not Path(".git").exists():
        parser.error("this needs a git clone, from which it builds the earlier releases")
    known = {step.name: step for step in steps(int(arguments.minutes))}
    if unknown := [name for name in arguments.only if name not in known]:
        parser.error(f"there is no step {unknown[0]}; the steps are {' '.join(known)}")
    interrupt_on_signals()
    passed = check([known[name] for name in arguments.only or known])
    if arguments.only:
        print(f"This was not a whole release check, which has {len(known)} steps.")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
