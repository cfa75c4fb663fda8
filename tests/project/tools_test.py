"""The scripts that decide what CI checks and whether it passes."""

import os
import subprocess
import unittest
from pathlib import Path

from new_files import new_files
from servers import ROOT


class ToolsTest(unittest.TestCase):
    def test_moved_files_stay_exempt_but_namesakes_do_not(self):
        exempt = {Path("src/a/kept.h"), Path("src/a/moved.h")}
        new = [Path("src/a/added.h"), Path("src/b/kept.h"), Path("tests/a/moved.h")]
        present = {Path("src/a/kept.h"), Path("src/b/c/moved.h"), *new}
        self.assertEqual(new_files(present, exempt), new)

    def test_overlap_fails_if_either_command_fails(self):
        for overlap in ("yes", "no"):
            for first, second, expected in ((0, 0, 0), (3, 0, 3), (0, 4, 4)):
                command = [ROOT / "tools/overlap.sh", f"exit {first}", f"exit {second}"]
                code = subprocess.call(command, env={**os.environ, "OVERLAP": overlap})
                self.assertEqual(code, expected, command)


if __name__ == "__main__":
    unittest.main()
