#!/usr/bin/env python3
"""Prints a compilation database with one entry for each C++ file.

Usage: compile_commands.py COMPILER FLAG...
"""

import json
import sys
from pathlib import Path

from new_files import FOLDERS

if __name__ == "__main__":
    print(json.dumps([
        {"directory": str(Path.cwd()), "file": str(path),
         "arguments": [*sys.argv[1:], "-c", str(path)]}
        for folder in FOLDERS for path in sorted(Path(folder).rglob("*.cc"))], indent=1))
