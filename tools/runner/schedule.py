"""Runs jobs side by side: tests that mostly wait, and beside them one job that computes."""

import os
import re
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from shlex import quote

from .commands import Command, stop

POLL_S = 0.1
STOP_TIMEOUT_S = 30


class Load(Enum):
    WAITS = 1  # several such jobs run at once
    COMPUTES = 2  # it keeps every core busy, so these jobs run one after the other
    FILLS = 3  # the same, but it has no timeouts and gets only the CPU time that others leave


@dataclass(frozen=True)
class Job:
    stage: str
    name: str
    command: str
    load: Load = Load.WAITS
    after: tuple[str, ...] = ()  # the names of the jobs that must pass first


def can_overlap() -> bool:
    """Under a CPU quota, work at idle priority would use up the share of the tests."""
    limits = map(Path, ("/sys/fs/cgroup/cpu.max", "/sys/fs/cgroup/cpu/cpu.cfs_quota_us"))
    return (os.environ.get("OVERLAP") != "no"
            and not any(path.exists() and path.read_text()[:1].isdigit() for path in limits)
            and subprocess.call("chrt --idle 0 true 2>/dev/null", shell=True) == 0)


class Schedule:
    def __init__(self, jobs: Sequence[Job], directory: Path, environment: Mapping[str, str],
                 tests_at_once: int) -> None:
        self.pending = list(jobs)
        self.running: dict[Job, Command] = {}
        self.ended: dict[Job, Command] = {}
        self.directory = directory
        self.environment = environment
        self.tests_at_once = tests_at_once
        self.overlaps = can_overlap()

    def run(self) -> Iterator[tuple[Job, Command]]:
        """Yields each job as it ends. Those that wait for a failed job stay in `pending`."""
        try:
            while True:
                for job in list(self.pending):
                    if self.may_start(job):
                        self.start(job)
                if not self.running:
                    return
                time.sleep(POLL_S)
                for job in [job for job, command in self.running.items() if command.has_ended()]:
                    self.ended[job] = self.running.pop(job)
                    yield job, self.ended[job]
        finally:
            stop(self.running.values(), STOP_TIMEOUT_S)

    def may_start(self, job: Job) -> bool:
        passed = {other.name for other, command in self.ended.items() if command.has_passed()}
        tests = sum(other.load is Load.WAITS for other in self.running)
        computes = len(self.running) > tests
        if not passed.issuperset(job.after):
            return False
        if job.load is Load.WAITS:
            return tests < self.tests_at_once and (self.overlaps or not computes)
        return not computes and (self.overlaps or tests == 0)

    def start(self, job: Job) -> None:
        line = job.command
        if job.load is Load.FILLS and self.overlaps:
            # With autogroups, Linux shares the CPU among sessions before it considers priorities.
            line = "echo 19 2>/dev/null >/proc/self/autogroup || true; chrt --idle 0 bash -ec " \
                   f"{quote(line)}"
        directory = self.directory / re.sub(r"\W+", "-", job.name)
        if job.load is not Load.WAITS:
            print(f"        {job.command} > {directory}/log", flush=True)
        self.pending.remove(job)
        self.running[job] = Command(line, directory / "log", {
            **self.environment, "GTEST_OUTPUT": f"json:{directory.resolve()}/",
            "TEST_TIMES": str(directory.resolve() / "times")})
