"""The scripts that decide what CI checks and whether it passes."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from new_files import new_files
from servers import ROOT
from skips import find_skips

SKIPPING_SUITE = """
import unittest
class T(unittest.TestCase):
    def test_a(self): print("output")
    def test_b(self):
        "A docstring."
        self.skipTest("no server")
    @unittest.skip("no openssl")
    def test_c(self): pass
unittest.main()
"""


class ToolsTest(unittest.TestCase):
    def test_moved_files_stay_exempt_but_namesakes_do_not(self):
        exempt = {Path("src/a/kept.h"), Path("src/a/moved.h")}
        new = [Path("src/a/added.h"), Path("src/b/kept.h"), Path("tests/a/moved.h")]
        present = {Path("src/a/kept.h"), Path("src/b/c/moved.h"), *new}
        self.assertEqual(new_files(present, exempt), new)

    def test_the_skips_of_every_kind_of_test_are_named(self):
        run = subprocess.run(["python3", "-c", SKIPPING_SUITE, "-v"], text=True, check=True,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        others = "tests/a_test.cc:20: Skipped\nno strace\nskip  one node: ioredis: no npm\n"
        self.assertEqual(find_skips(run.stdout + others),
                         ["tests/a_test.cc:20: no strace", "one node: ioredis: no npm",
                          "T.test_b: no server", "T.test_c: no openssl"])

    def test_a_skip_is_an_error_only_on_request(self):
        for output, strict, expected in (("ok", "1", 0), ("skip  a: b", "", 0),
                                         ("skip  a: b", "1", 1)):
            with tempfile.NamedTemporaryFile("w") as log:
                print(output, file=log, flush=True)
                run = subprocess.run([ROOT / "tools/skips.py", log.name], capture_output=True,
                                     env={**os.environ, "NO_SKIPS": strict})
            self.assertEqual(run.returncode, expected, (output, strict))


if __name__ == "__main__":
    unittest.main()
