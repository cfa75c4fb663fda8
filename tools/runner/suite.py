"""Runs the stages of `make test-all`, and prints where the time went.

The server is built first. Then the tests with real processes, which mostly wait, run several at a
time, and everything else is compiled, linted and run in the CPU time that they leave.
"""

import argparse
import json
import re
import shutil
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from skips import report_skips

from .commands import Command, clock, interrupt_on_signals, outside_make, table
from .schedule import Job, Load, Schedule

SLOWEST_TESTS = 20
CLUSTER_SHARDS = 12
# These need more than `make test-all` installs, or builds of their own. `make test` has the last.
OTHER_PROJECT_TESTS = ("pgo", "status_page", "key_browser", "without", "smoke")
UPGRADE_TESTS = ("*fixtures", "wedged", "killed_once", "sharding", "hold_version")
# Without these two, the reference is Debian's redis-server.
COMPAT = ("REDIS_SERVER=${REDIS_SERVER:-$(ls build/peers/redis/bin/redis-server 2>/dev/null || :)} "
          "VALKEY_SERVER=${VALKEY_SERVER:-$(ls build/peers/valkey/bin/valkey-server 2>/dev/null"
          f" || :)}} {sys.executable} tests/compat/run.py")
TIMED_LINE = re.compile(r"^ok    (.*) \(([\d.]+) s\)$", re.M)


def python_files() -> Iterator[tuple[str, Path]]:
    """Each with its stage."""
    for path in sorted(Path("tests/features").glob("*_test.py")):
        yield "features", path
    for name in UPGRADE_TESTS:
        for path in sorted(Path("tests/upgrade").glob(f"{name}_test.py")):
            yield "fixtures", path
    for path in sorted(Path("tests/project").glob("*_test.py")):
        if path.stem.removesuffix("_test") not in OTHER_PROJECT_TESTS:
            yield "project", path


def python_job(stage: str, path: Path) -> Job:
    return Job(stage, str(path), f"{sys.executable} tools/runner/timed.py {path} -v",
               after=("server", "references") if stage == "features" else ("server",))


def all_jobs(build: str, also: Sequence[str]) -> list[Job]:
    def make(stage: str, goals: str, load: Load, *after: str) -> Job:
        return Job(stage, stage, f"make {goals}", load, after)

    cluster = f"GTEST_TOTAL_SHARDS={CLUSTER_SHARDS} {build}/tests/cluster_test --gtest_brief=1"
    return [
        make("server", "all preloads", Load.COMPUTES),
        make("references", "references", Load.WAITS),
        Job("compat", "compat", COMPAT, after=("server", "references")),
        Job("demanding", "demanding", f"{sys.executable} tests/demanding/torture.py",
            after=("server",)),
        *(python_job(stage, path) for stage, path in python_files()),
        make("cluster binary", f"{build}/tests/cluster_test", Load.FILLS, "server"),
        *(Job("cluster", f"cluster {index}", f"GTEST_SHARD_INDEX={index} {cluster}",
              after=("server", "cluster binary")) for index in range(CLUSTER_SHARDS)),
        make("unit binaries", "unit-binaries", Load.FILLS, "server"),
        make("corpora", "docs-test replay-corpus quick-model", Load.FILLS, "server"),
        *(make(goal, goal, Load.FILLS, "server") for goal in also),
        make("make test", "test", Load.COMPUTES, "unit binaries"),
    ]


def manual_jobs() -> list[Job]:
    """The checks of `make test-all` that read a page of the manual."""
    return [
        Job("manual", "generated pages", "make docs-test", Load.COMPUTES, ("server",)),
        Job("manual", "migration page", f"{COMPAT} --nodes 1 --only 'as the manual says'",
            after=("server", "references")),
        *(python_job("manual", path) for _, path in python_files() if '.md"' in path.read_text()),
    ]


def select(jobs: Sequence[Job], stages: Sequence[str]) -> list[Job]:
    """The jobs of these stages and those that they need, in their order."""
    wanted = {job.name for job in jobs if job.stage in stages}
    for job in reversed(jobs):
        if job.name in wanted:
            wanted.update(job.after)
    return [job for job in jobs if job.name in wanted]


def test_times(command: Command) -> Iterator[tuple[float, str]]:
    for path in command.log.parent.iterdir():
        if path.suffix != ".json":
            for name, seconds in TIMED_LINE.findall(path.read_text(errors="replace")):
                yield float(seconds), name
        elif command.has_passed():
            for suite in json.loads(path.read_text())["testsuites"]:
                for test in suite["testsuite"]:
                    yield float(test["time"].rstrip("s")), f"{suite['name']}.{test['name']}"


def tables(jobs: Sequence[Job], ended: Mapping[Job, Command], began: float) -> str:
    def row(name: str, members: Sequence[Job]) -> tuple[str, ...]:
        ran = [ended[job] for job in members if job in ended]
        passed = sum(command.has_passed() for command in ran)
        return (name, clock(min((command.began - began for command in ran), default=0)),
                clock(max((each.began + each.seconds - began for each in ran), default=0)),
                clock(sum(command.seconds for command in ran)),
                clock(sum(command.cpu_seconds for command in ran)),
                "passed" if passed == len(members) else f"{len(members) - passed} DID NOT PASS")

    stages = [row(stage, [job for job in jobs if job.stage == stage])
              for stage in dict.fromkeys(job.stage for job in jobs)]
    times = sorted((each for command in ended.values() for each in test_times(command)),
                   reverse=True)[:SLOWEST_TESTS]
    return "\n\n".join([
        table([("Stage", "From", "To", "Sum of jobs", "CPU", "Result"), *stages, row("all", jobs)]),
        table([("Time", "Slowest tests"), *((clock(seconds), name) for seconds, name in times)])])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", required=True, help="the directory of the configuration")
    parser.add_argument("--tests-at-once", type=int, required=True)
    parser.add_argument("--also", nargs="*", default=[], help="make goals that only compute")
    parser.add_argument("--last", nargs="*", default=[], help="make goals that must run alone")
    parser.add_argument("--stages", nargs="*", help="all but `manual` by default")
    options = parser.parse_args()
    jobs = all_jobs(options.build, options.also)
    jobs += [Job(goal, goal, f"make {goal}", Load.COMPUTES, tuple(job.name for job in jobs))
             for goal in options.last]
    if options.stages == ["manual"]:
        jobs = select(jobs, ["server", "references"]) + manual_jobs()
    elif options.stages:
        jobs = select(jobs, options.stages)
    directory = Path(options.build, "checks", "-".join(options.stages or ["all"]))
    shutil.rmtree(directory, ignore_errors=True)
    schedule = Schedule(jobs, directory, outside_make(), options.tests_at_once)
    print(f"Running {len(jobs)} jobs, with their logs in {directory}.", flush=True)
    began = time.monotonic()
    interrupt_on_signals()
    try:
        for job, command in schedule.run():
            if not command.has_passed():
                print(command.output())
            print(clock(time.monotonic() - began).rjust(6),
                  " ok" if command.has_passed() else " FAIL",
                  f"{job.name} ({clock(command.seconds)})", flush=True)
    except KeyboardInterrupt:
        print("Interrupted.")
    print("", tables(jobs, schedule.ended, began), "", sep="\n")
    if failed := [job for job in jobs if job not in schedule.ended
                  or not schedule.ended[job].has_passed()]:
        print("These did not pass:", ", ".join(job.name for job in failed))
        return 1
    return report_skips([command.log for command in schedule.ended.values()])


if __name__ == "__main__":
    sys.exit(main())
