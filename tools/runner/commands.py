"""Runs shell commands with their output in log files, and prints tables of the results."""

import contextlib
import os
import signal
import subprocess
import time
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from types import FrameType
from typing import Optional


class Command:
    """A running command, in a process group of its own."""

    def __init__(self, line: str, log: Path, environment: Mapping[str, str]) -> None:
        log.parent.mkdir(parents=True, exist_ok=True)
        self.log = log
        self.began = time.monotonic()
        self.seconds = 0.0
        self.cpu_seconds = 0.0
        with log.open("wb") as output:
            self.process = subprocess.Popen(
                ["bash", "-ec", line], stdin=subprocess.DEVNULL, stdout=output,
                stderr=subprocess.STDOUT, env=environment, start_new_session=True)

    def has_ended(self, wait: bool = False) -> bool:
        if self.process.returncode is None:
            pid, status, usage = os.wait4(self.process.pid, 0 if wait else os.WNOHANG)
            if pid == 0:
                return False
            self.process.returncode = os.waitstatus_to_exitcode(status)
            self.seconds = time.monotonic() - self.began
            self.cpu_seconds = usage.ru_utime + usage.ru_stime
        return True

    def has_passed(self) -> bool:
        return self.process.returncode == 0

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def send(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)


def stop(commands: Collection[Command], timeout_s: float) -> None:
    """Does what Ctrl-C would, so that the tests stop their servers, and kills what remains."""
    for command in commands:
        command.send(signal.SIGINT)
    deadline = time.monotonic() + timeout_s
    while not all(command.has_ended() for command in commands) and time.monotonic() < deadline:
        time.sleep(0.05)
    for command in commands:
        if not command.has_ended():
            command.send(signal.SIGKILL)
            command.has_ended(wait=True)


def interrupt_on_signals() -> None:
    def interrupt(_number: int, _frame: Optional[FrameType]) -> None:
        for number in signals:
            signal.signal(number, signal.SIG_IGN)
        raise KeyboardInterrupt

    signals = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    for number in signals:
        signal.signal(number, interrupt)


def outside_make() -> dict[str, str]:
    """The environment in which another make starts as if a user had typed it.

    Variables of the outer command line stay, because make exports them.
    """
    dropped = ("MAKEFLAGS", "MFLAGS", "MAKELEVEL", "MAKEOVERRIDES", "ONLY", "MINUTES", "ARGS",
               "ALSO", "LAST")
    return {name: value for name, value in os.environ.items() if name not in dropped}


def clock(seconds: float) -> str:
    return "{}:{:02}".format(*divmod(round(seconds), 60))


def table(rows: Sequence[Sequence[str]]) -> str:
    """The first column is aligned to the left, the last not at all, and the others to the right."""
    widths = [max(map(len, column)) for column in zip(*rows)]
    return "\n".join(
        "  ".join([row[0].ljust(widths[0]), *map(str.rjust, row[1:-1], widths[1:]), row[-1]])
        for row in rows)
