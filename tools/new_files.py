#!/usr/bin/env python3
"""Prints the source files that `make lint` checks: those not listed in lint_exempt.txt.

A listed file stays exempt when it moves within its top-level folder and keeps its name. The list
is used instead of git history so that shallow clones and source archives give the same answer.
"""

from pathlib import Path

FOLDERS = ("src", "tests", "bench", "tools", "examples")
SUFFIXES = (".cc", ".h", ".py")


def new_files(present: set[Path], exempt: set[Path]) -> list[Path]:
    moved = {(path.parts[0], path.name) for path in exempt - present}
    return sorted(path for path in present - exempt if (path.parts[0], path.name) not in moved)


def main() -> None:
    lines = Path(__file__).with_name("lint_exempt.txt").read_text().splitlines()
    exempt = {Path(line) for line in lines if not line.startswith("#")}
    present = {path for folder in FOLDERS for path in Path(folder).rglob("*")
               if path.suffix in SUFFIXES}
    print(*new_files(present, exempt), sep="\n")


if __name__ == "__main__":
    main()
