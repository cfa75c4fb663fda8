#!/usr/bin/env python3
"""Checks the Spin models in this folder, and that each planted fault breaks its property."""

import argparse
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent


class Search(NamedTuple):
    model: str
    defines: str  # Bounds or a planted fault, separated by spaces.
    holds: str = ""  # The properties that must hold.
    breaks: str = ""  # The properties that must be violated.
    optimize: str = "-O0"  # Compiling takes longer than a small search.


FAULTS = {
    "slot_move": {
        "ABORT_AFTER_RELEASE": "one_owner",
        "DECISION_BEFORE_LOG": "one_owner",
        "NO_MOVE_ID": "exact_writes",
        "NO_STEP_NUMBERS": "exact_writes",
        "PREPARE_WITHOUT_LAST_STEP": "exact_writes",
        "SPOOL_GAP": "exact_writes",
        "WRITE_WHILE_FROZEN": "exact_writes",
        "READ_WHILE_PREPARED": "fresh_reads",
        "ACTIVATE_WITHOUT_EPOCH": "epoch_names_owner",
        "GIVE_UP_AFTER_PREPARE": "epoch_names_owner",
        "RELEASE_AFTER_ABORT": "epoch_names_owner",
        "ANSWER_IGNORES_OUTGOING": "epoch_names_owner",
        "NO_MOVE_FENCE": "one_owner",
        "ANSWER_IGNORES_PARKED": "stays_attached",
        "FORGET_BEFORE_ACK": "stays_attached",
        "PARKED_NOT_REPEATED": "liveness",
        "TARGET_NEVER_ASKS": "liveness",
    },
    "shard_rollback": {
        "ACKNOWLEDGE_UNKNOWN_RELEASE": "safety",
        "NO_TAKE_BACK": "safety",
        "NO_DETACH": "liveness",
        "TARGET_NEVER_ASKS": "liveness",
    },
    "held_writes": {
        "NO_LANE_FENCE": "safety",
        "OVERTAKE_HELD": "safety",
        "RESUME_EARLY": "safety",
        "NO_RESUME": "liveness",
    },
}
QUICK_FAULTS = {"DECISION_BEFORE_LOG", "NO_STEP_NUMBERS", "FORGET_BEFORE_ACK", "NO_LANE_FENCE"}

QUICK = [
    Search("slot_move", "MOVES=2 WRITES=2 FAILURES=1", "safety", "never_returns"),
    Search("slot_move", "MOVES=2 WRITES=1 FAILURES=1", "liveness", optimize="-O1"),
    Search("shard_rollback", "MOVES=3", "safety liveness"),
    Search("held_writes", "WRITES=4 FREEZES=2", "safety liveness"),
]
LARGE = [
    Search("slot_move", "MOVES=2 WRITES=2 FAILURES=2", "safety liveness", optimize="-O2"),
    Search("slot_move", "MOVES=3 WRITES=2 FAILURES=1", "safety", optimize="-O2"),
    Search("shard_rollback", "MOVES=5", "safety liveness"),
    Search("held_writes", "WRITES=8 FREEZES=4", "safety liveness"),
]


def planted_faults(quick: bool) -> list[Search]:
    """Fails if a model has a fault that FAULTS does not list, or the reverse."""
    searches = []
    for model, faults in FAULTS.items():
        planted = set(re.findall(r"def FAULT_(\w+)", (HERE / f"{model}.pml").read_text()))
        if planted != set(faults):
            sys.exit(f"{model}.pml and FAULTS differ in {sorted(planted ^ set(faults))}")
        searches += [Search(model, f"FAULT_{fault}", breaks=claim)
                     for fault, claim in faults.items() if not quick or fault in QUICK_FAULTS]
    return searches


def run(command: list[str], folder: str) -> str:
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit(f"{' '.join(command)} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def verdict(output: str, claim: str) -> str:
    """Only the claim's own violation counts, and only a complete search proves it."""
    violation = r"acceptance cycle" if claim == "liveness" else r"assertion violated +!\("
    if re.search(rf"^pan:1: {violation}", output, re.MULTILINE):
        return "violated"
    cut_short = re.search(r"not completed|depth too small|out of memory|MEMLIM", output)
    return "holds" if "errors: 0" in output and not cut_short else "incomplete"


def check(search: Search, folder: str) -> bool:
    shutil.copy(HERE / f"{search.model}.pml", folder)
    defines = [f"-D{define}" for define in search.defines.split()]
    run(["spin", *defines, "-a", f"{search.model}.pml"], folder)
    # Partial order reduction gains nothing here, because almost every step uses global state.
    run(["gcc", search.optimize, "-w", "-DNOREDUCE", "-DNFAIR=3", "-DMEMLIM=2048",
         "-o", "pan", "pan.c"], folder)
    expectations = [(claim, "holds") for claim in search.holds.split()]
    expectations += [(claim, "violated") for claim in search.breaks.split()]
    passed = True
    for claim, expected in expectations:
        fair_cycles = ["-a", "-f"] if claim == "liveness" else []
        output = run(["./pan", "-n", "-w22", "-m100000", "-N", claim, *fair_cycles], folder)
        result = verdict(output, claim)
        stored = re.search(r"(\S+) states, stored", output)
        states = int(float(stored[1])) if stored else 0
        print(f"{'ok' if result == expected else 'FAILED':6} {search.model:11} "
              f"{search.defines:31} {claim:17} {result:10} {states:10,} states", flush=True)
        if result != expected:
            passed = False
            print(output)
    return passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", action="store_true", help="small bounds and a few faults")
    quick = parser.parse_args().quick
    if not shutil.which("spin"):
        sys.exit("spin is not installed; run `make test-deps`")
    searches = QUICK + planted_faults(quick) + ([] if quick else LARGE)
    with tempfile.TemporaryDirectory() as folder:
        results = [check(search, folder) for search in searches]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
