"""Runs the client-facing tests of a release, from its own commit, against the server in METASTORE.

Tests are edited along with the server, so only an earlier copy of them notices that behaviour has
changed. They are changed only by the steps that the changelog asks of users.
"""

import argparse
import re
import shutil
import subprocess
import sys
from collections.abc import Collection, Iterable
from pathlib import Path

from skips import report_skips

from .commands import Command, clock, interrupt_on_signals, outside_make
from .schedule import Job, Schedule
from .suite import COMPAT

EXPECTED = Path("tests/upgrade/expected_differences.txt")
UPGRADE_STEPS = Path("tests/upgrade/upgrade_steps.patch")
UNITTEST_FAILURE = re.compile(r"^(?:FAIL|ERROR): \w+ \((?:__main__\.)?([\w.]+)\)", re.M)
COMPAT_FAILURE = re.compile(r"^FAIL  (.*)", re.M)


def expected_differences(text: str) -> list[str]:
    """The names in the list. Each stands on a line of its own, above its indented reason."""
    entries = re.findall(r"^([^#\s].*)\n?([ \t]+\S)?", text, re.M)
    if unexplained := [name for name, reason in entries if not reason]:
        raise ValueError(f"{EXPECTED} gives no reason for {unexplained[0]}")
    return [name.strip() for name, _ in entries]


def failures(job: Job, command: Command) -> list[str]:
    """A job that fails without naming a test counts as one failure."""
    if command.has_passed():
        return []
    names = UNITTEST_FAILURE.findall(command.output()) + COMPAT_FAILURE.findall(command.output())
    return [f"{job.name}: {name}" for name in dict.fromkeys(names)] or [job.name]


def judge(failed: Collection[str], expected: Collection[str]) -> list[str]:
    def matches(failure: str, name: str) -> bool:
        # The error of a compatibility check follows its name. A job's name alone excuses nothing.
        return ": " in name and (failure == name or failure.startswith(f"{name}: "))

    return [*(f"Unexpected difference: {failure}" for failure in failed
              if not any(matches(failure, name) for name in expected)),
            *(f"Listed, but no longer different: {name}" for name in expected
              if not any(matches(failure, name) for failure in failed))]


def extract(commit: str, tree: Path) -> None:
    if subprocess.call(["git", "cat-file", "-e", commit]) != 0:
        sys.exit(f"Commit {commit} is not in this clone. Run 'git fetch --unshallow'.")
    (tree / "build").mkdir(parents=True)
    subprocess.run(["tar", "-x", "-C", tree], check=True,
                   input=subprocess.check_output(["git", "archive", commit]))
    if UPGRADE_STEPS.exists():
        subprocess.run(["patch", "--quiet", "-p1", "-d", tree], check=True,
                       input=UPGRADE_STEPS.read_bytes())
    # The tests look there for Redis and Valkey, and for the libraries that they preload.
    for folder in ("build/peers", "build/release"):
        (tree / folder).symlink_to(Path(folder).resolve())


def jobs_of(tree: Path) -> Iterable[Job]:
    commands = {"compat": COMPAT, "demanding": f"{sys.executable} tests/demanding/torture.py"}
    for path in sorted(tree.glob("tests/features/*_test.py")):
        commands[path.stem] = f"{sys.executable} {path.relative_to(tree)} -v"
    return (Job("previous release", name, f"cd {tree}; {line}") for name, line in commands.items())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tests-at-once", type=int, required=True)
    parser.add_argument("commit")
    parser.add_argument("only", nargs="*", help="jobs such as compat or late_writes_test")
    options = parser.parse_args()
    expected = expected_differences(EXPECTED.read_text())
    directory = Path("build/previous-release")
    shutil.rmtree(directory, ignore_errors=True)
    extract(options.commit, directory / "tree")
    known = {job.name: job for job in jobs_of(directory / "tree")}
    if unknown := [name for name in options.only if name not in known]:
        parser.error(f"there is no job {unknown[0]}; the jobs are {' '.join(known)}")
    selected = options.only or known
    environment = outside_make()
    environment["METASTORE"] = str(Path(environment["METASTORE"]).resolve())
    schedule = Schedule([known[name] for name in selected], directory / "logs", environment,
                        options.tests_at_once)
    interrupt_on_signals()
    failed = []
    for job, command in schedule.run():
        failed += failures(job, command)
        verdict = "same" if command.has_passed() else f"DIFFERS, see {command.log}"
        print(f"{job.name} ({clock(command.seconds)}): {verdict}", flush=True)
    if problems := judge(failed, [name for name in expected if name.split(": ")[0] in selected]):
        print(*problems, f"Restore the behaviour, or correct {EXPECTED}.", sep="\n")
        return 1
    print(f"Expected differences from {options.commit}: {len(failed)}.")
    return report_skips([command.log for command in schedule.ended.values()])


if __name__ == "__main__":
    sys.exit(main())
