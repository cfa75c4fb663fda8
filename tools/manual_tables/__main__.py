"""Rewrites the manual's tables of errors, limits, routes, alarms and files from the source."""

import argparse
import difflib
import sys
from pathlib import Path

from manual_tables.pages import outdated_pages
from manual_tables.source import Source, TableError


def main() -> int:
    parser = argparse.ArgumentParser(prog="manual_tables", description=__doc__)
    parser.add_argument("--check", action="store_true",
                        help="change nothing, and fail if a table is out of date")
    check = parser.parse_args().check
    source = Source(Path(__file__).resolve().parents[2])
    try:
        pages = outdated_pages(source)
    except TableError as error:
        print(error, file=sys.stderr)
        return 1
    for page, text in pages.items():
        if check:
            sys.stdout.writelines(difflib.unified_diff(
                source.read(page).splitlines(True), text.splitlines(True), page, "generated", n=0))
            print(f"{page} is out of date: run make docs")
        else:
            (source.root / page).write_text(text, encoding="utf-8")
    return 1 if check and pages else 0


if __name__ == "__main__":
    sys.exit(main())
