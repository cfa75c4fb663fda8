#!/usr/bin/env python3
"""Runs clang-tidy on a file, or repeats what it reported for exactly the same input.

Usage: cached_tidy.py CACHE_DIRECTORY TARGET FILE TIDY_OPTION... -- COMPILER_OPTION...

The input is clang-tidy's version, its configuration, the options, and the text of the file and of
every header. Comments count, because NOLINT is one. TARGET.d gets the project's headers for make.
"""

import hashlib
import json
import os
import subprocess
import sys
import time
from pathlib import Path

TIDY = "clang-tidy-14"
COMPILER = "clang++-14"
FINDINGS = 1  # clang-tidy's exit code; any other but 0 is a crash or a signal
KEPT_S = 30 * 24 * 3600  # since the last use


def files_read(source: str, compiler_options: list[str]) -> list[str]:
    """Empty if the preprocessor fails."""
    result = subprocess.run([COMPILER, *compiler_options, "-w", "-M", "-MT", "", "-xc++", source],
                            capture_output=True, text=True, check=False)
    return result.stdout.replace("\\\n", " ").split()[1:] if result.returncode == 0 else []


def input_hash(command: list[str], files: list[str]) -> str:
    # The line that names the host's processor does not affect the findings.
    version = subprocess.check_output([TIDY, "--version"], text=True).partition("Host CPU")[0]
    digest = hashlib.sha256(json.dumps([version, command, files]).encode())
    digest.update(subprocess.check_output([TIDY, "--dump-config", files[0], "--"],
                                          env={"PATH": os.environ["PATH"]}))
    for name in files:
        digest.update(hashlib.sha256(Path(name).read_bytes()).digest())
    return digest.hexdigest()


def store(entry: Path, code: int, output: str) -> None:
    entry.parent.mkdir(parents=True, exist_ok=True)
    draft = entry.with_suffix(f".{os.getpid()}")
    draft.write_text(json.dumps([code, output]))
    draft.replace(entry)
    for other in entry.parent.glob("*.json"):
        try:
            if other.stat().st_mtime < time.time() - KEPT_S:
                other.unlink()
        except FileNotFoundError:
            pass  # another run has removed it


def check(cache: Path, command: list[str], files: list[str]) -> tuple[int, str]:
    entry = cache / f"{input_hash(command, files)}.json"
    try:
        code, output = json.loads(entry.read_text())
        entry.touch()
        return code, output
    except (OSError, ValueError):
        pass
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            errors="replace", check=False)
    # A file may have been edited meanwhile.
    if result.returncode in (0, FINDINGS) and input_hash(command, files) == entry.stem:
        store(entry, result.returncode, result.stdout)
    return result.returncode, result.stdout


def main() -> int:
    cache, target, source, *options = sys.argv[1:]
    command = [TIDY, source, *options]
    files = files_read(source, options[options.index("--") + 1:])
    if not files:
        return subprocess.call(command)
    own = " ".join(name for name in files if not os.path.isabs(name))
    Path(f"{target}.d").write_text(f"{target}: {own}\n{own}:\n")
    code, output = check(Path(cache), command, files)
    print(output, end="")
    return code


if __name__ == "__main__":
    sys.exit(main())
