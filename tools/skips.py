#!/usr/bin/env python3
"""Names every check that a test run skipped.

Usage: skips.py LOG...

The logs hold the output of GoogleTest binaries, of `unittest -v` and of the checks that print
`skip  NAME: REASON`. With NO_SKIPS=1, a skipped check makes the exit code 1.
"""

import os
import re
import sys
from pathlib import Path

# Each has the groups `name` and `reason`.
SKIPS = (
    re.compile(r"^(?P<name>\S+:\d+): Skipped\n(?P<reason>.*)", re.M),
    re.compile(r"^skip  (?P<name>.*): (?P<reason>.*)", re.M),
    # A test's docstring, or its own output, may stand between its name and its result.
    re.compile(r"^ *\w+ \((?:__main__\.)?(?P<name>[\w.]+)\)(?:(?!^\w+ \([\w.]+\))[\s\S])*?"
               r"\bskipped ['\"](?P<reason>.*)['\"]$", re.M),
)


def find_skips(output: str) -> list[str]:
    return [f"{match['name']}: {match['reason']}"
            for pattern in SKIPS for match in pattern.finditer(output)]


def report_skips(logs: list[Path]) -> int:
    """Returns the exit code."""
    skips = [skip for log in logs for skip in find_skips(log.read_text(errors="replace"))]
    if not skips:
        print("All checks passed, and none was skipped.")
        return 0
    print(f"No check failed, but these were skipped ({len(skips)}):", *skips, sep="\n  ")
    if os.environ.get("NO_SKIPS") == "1":
        print("NO_SKIPS=1 makes this an error: install what they need.")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(report_skips([Path(log) for log in sys.argv[1:]]))
