"""Runs a file of unittest tests as a program, and appends each test's time to $TEST_TIMES.

Usage: timed.py FILE ARGUMENT...

As in GoogleTest, GTEST_FILTER=-PATTERN:PATTERN leaves out the tests whose `Class.test` matches.
"""

import os
import runpy
import sys
import time
import unittest
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any


def main() -> None:
    times, run = Path(os.environ["TEST_TIMES"]), unittest.TestCase.run
    del sys.argv[0]
    script = Path(sys.argv[0]).resolve()

    def run_timed(test: unittest.TestCase, *arguments: Any, **options: Any) -> Any:
        began = time.monotonic()
        result = run(test, *arguments, **options)
        with times.open("a") as file:
            name = test.id().replace("__main__", script.stem)
            print(f"ok    {name} ({time.monotonic() - began:.1f} s)", file=file)
        return result

    def names_to_run(loader: unittest.TestLoader, case: type[unittest.TestCase]) -> list[str]:
        patterns = os.environ.get("GTEST_FILTER", "").partition("-")[2].split(":")
        return [name for name in all_names(loader, case)
                if not any(fnmatchcase(f"{case.__name__}.{name}", each) for each in patterns)]

    all_names = unittest.TestLoader.getTestCaseNames
    setattr(unittest.TestLoader, "getTestCaseNames", names_to_run)
    setattr(unittest.TestCase, "run", run_timed)
    sys.path[0] = str(script.parent)
    # A test may start its own file again.
    sys.argv[0] = str(script)
    runpy.run_path(str(script), run_name="__main__")


if __name__ == "__main__":
    main()
