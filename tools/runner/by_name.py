"""Builds what the tests with a given name need, and runs them.

Usage: python3 -m runner.by_name BUILD_DIRECTORY NAME

NAME is any part of `Suite.Test` in C++ or of `Class.test` in Python, or the name of a Python
file or of a golden scenario.
"""

import ast
import os
import re
import subprocess
import sys
from pathlib import Path

GOOGLE_TEST = re.compile(r"^TEST(?:_[FP])?\(\s*(\w+),\s*(\w+)\)", re.M)
# The other Python tests need tools or privileges, and have targets of their own.
PYTHON_FOLDERS = ("tests/features", "tests/project", "tests/upgrade")
SCENARIOS = Path("tests/server/scenarios")


def find_binaries(name: str) -> list[str]:
    """Each folder of tests/ or tests/features is one binary (mk/test_build.mk)."""
    name = name.partition("/")[0]  # a parameter may follow
    binaries = {"server_test"} if (SCENARIOS / f"{name}.txt").exists() else set()
    for path in Path("tests").rglob("*_test.cc"):
        text = path.read_text()
        if name.rpartition(".")[2] in text and any(
                name in f"{suite}.{test}" for suite, test in GOOGLE_TEST.findall(text)):
            binaries.add(path.parts[2 if path.parts[1] == "features" else 1] + "_test")
    return sorted(binaries)


def python_tests(text: str) -> list[str]:
    return [f"{case.name}.{test.name}" for case in ast.parse(text).body
            if isinstance(case, ast.ClassDef) for test in case.body
            if isinstance(test, ast.FunctionDef) and test.name.startswith("test")]


def find_python(name: str) -> list[list[str]]:
    """The arguments of the interpreter for each file that has such a test."""
    found = []
    paths = [path for folder in PYTHON_FOLDERS for path in Path(folder).glob("*_test.py")]
    for path in sorted(paths):
        text = path.read_text()
        if name in (path.stem, path.name, str(path)):
            found.append([str(path), "-v"])
        elif name.rpartition(".")[2] in text:
            if tests := [test for test in python_tests(text) if name in test]:
                # -k also finds a test in the classes that inherit it, but only among the defaults.
                selection = tests if "defaultTest=" in text else ["-k", name]
                found.append([str(path), "-v", *selection])
    return found


def main() -> int:
    build, name = sys.argv[1:]
    binaries = [f"{build}/tests/{binary}" for binary in find_binaries(name)]
    scripts = find_python(name)
    if not binaries and not scripts:
        sys.exit(f"No test has {name!r} in its name. Give a part of Suite.Test or Class.test, or "
                 "the name of a Python file, such as late_writes_test.")
    needs_server = bool(scripts) or f"{build}/tests/cluster_test" in binaries
    goals = binaries + ([f"{build}/metaStore", "preloads"] if needs_server else [])
    # The descriptors are those of the calling make's job server.
    if subprocess.call([os.environ.get("MAKE", "make"), "--no-print-directory", "-s", *goals],
                       close_fds=False) != 0:
        return 1
    codes = [subprocess.call([binary, f"--gtest_filter=*{name}*"]) for binary in binaries]
    codes += [subprocess.call([sys.executable, *arguments]) for arguments in scripts]
    return 1 if any(codes) else 0


if __name__ == "__main__":
    sys.exit(main())
