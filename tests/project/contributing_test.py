"""The commands that the contributor's pages show must name tests, files and functions that exist.

They are not run, because most of them need a debug build.
"""

import os
import pathlib
import re
import subprocess
import unittest

from runner.by_name import find_binaries, find_python

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGES = ("CONTRIBUTING.md", "docs/internals/extending.md", "docs/internals/testing.md",
         "tests/README.md", "tests/server/scenarios/README.md")
TEXT = "".join((ROOT / page).read_text() for page in PAGES)


def source(folder):
    return "".join(path.read_text() for path in (ROOT / folder).rglob("*.cc"))


class ContributingTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        os.chdir(ROOT)  # The runner's paths are relative.

    def found(self, pattern):
        matches = set(re.findall(pattern, TEXT))
        self.assertTrue(matches, pattern)
        return sorted(matches)

    def test_each_name_selects_a_test(self):
        names = self.found(r"make test ONLY=(?!name\b)([\w.]+)")
        self.assertEqual([name for name in names
                          if not find_binaries(name) and not find_python(name)], [])

    def test_the_name_of_a_scenario_selects_the_golden_logs(self):
        self.assertEqual(find_binaries("all_charges"), ["server_test"])

    def test_the_binary_in_gdb_contains_the_test(self):
        for binary, name in self.found(r"build/debug/tests/(\w+) --gtest_filter='\*(\w+)'"):
            self.assertEqual(find_binaries(name), [binary])

    def test_each_breakpoint_is_a_function(self):
        code = source("src")
        self.assertEqual([name for name in self.found(r"'break ([\w:]+)'")
                          if not re.search(rf"^\w.* {name}\(", code, re.M)], [])

    def test_the_search_for_a_command_finds_one_row(self):
        for pattern in self.found(r"git grep '([^']+)' src"):
            rows = subprocess.check_output(["grep", "-r", pattern, "src"], text=True)
            self.assertEqual(len(rows.splitlines()), 1, rows)

    def test_each_variable_is_read_by_the_tests_that_it_precedes(self):
        for variables, name in self.found(r"(?m)^((?:\w+=\w+ )+)make test ONLY=([\w.]+)"):
            code = "".join(source("tests/" + binary.removesuffix("_test"))
                           for binary in find_binaries(name))
            self.assertEqual([variable for variable in re.findall(r"(\w+)=", variables)
                              if f'"{variable}"' not in code], [], name)


if __name__ == "__main__":
    unittest.main()
