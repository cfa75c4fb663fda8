#!/usr/bin/python3
"""Runs empty jobs of BullMQ, Sidekiq or Celery against a local port, and prints figures as JSON.

    bench/queues/drive.py bullmq 6379 --busy 10 --light 0

Each library has a program that takes PORT QUEUE CONCURRENCY and starts a producer and a worker.
For each input line "FIRST COUNT" it enqueues COUNT jobs, numbered from FIRST. For each job that has
run it prints "NUMBER WAIT_MS", with the time from enqueue to start.

Each run uses a new queue and leaves its keys on the server.
"""

import argparse
import contextlib
import ctypes
import json
import os
import secrets
import select
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import IO

HERE = Path(__file__).resolve().parent
NODE_MODULES = HERE.parents[1] / "build/bullmq/node_modules"
SILENCE_S = 30
BACKLOG_BATCHES = 2
WARM_UP_BATCHES = 2
READ_PAUSE_S = 0.003  # Waking up for every job would take CPU from the servers.
LIGHT_PAUSE_S = 0.005
PR_SET_CHILD_SUBREAPER = 36


@dataclass(frozen=True)
class Library:
    name: str
    interpreter: str
    program: str
    concurrency: int
    batch: int  # jobs that are enqueued together

    @property
    def installed(self) -> bool:
        """The others are Debian's packages, which the tests need too."""
        return self.interpreter != "node" or (NODE_MODULES / "bullmq").exists()


LIBRARIES = {"bullmq": Library("BullMQ", "node", "bullmq_jobs.js", 400, 1000),
             "sidekiq": Library("Sidekiq", "ruby", "sidekiq_jobs.rb", 25, 500),
             "celery": Library("Celery", sys.executable, "celery_jobs.py", 4, 50)}


class JobsFailed(Exception):
    """A job was lost or ran twice, or the library's program has exited."""


class Jobs:
    """Talks to a library's program, and checks that each job runs exactly once."""

    def __init__(self, requests: IO[bytes], reports: IO[bytes], batch: int) -> None:
        self._requests, self._reports, self._batch = requests, reports, batch
        self._enqueued = 0
        self._pending: set[int] = set()
        self._partial_line = b""
        self._last_wait_ms = 0.0

    def busy(self, seconds: float, cpu_seconds: Callable[[], float] | None) -> dict[str, float]:
        """Keeps the queue filled. Measures whole batches, so enqueueing has its true share."""
        for _ in range(WARM_UP_BATCHES):
            self._run_batch()
        began, first = time.monotonic(), self._finished()
        cpu_before = cpu_seconds() if cpu_seconds else 0
        while time.monotonic() < began + seconds:
            self._run_batch()
        count = self._finished() - first
        figures = {"jobs": count, "rps": count / (time.monotonic() - began)}
        if cpu_seconds:
            figures["cpu_us"] = 1e6 * (cpu_seconds() - cpu_before) / count
        self._drain()
        return figures

    def light(self, seconds: float) -> dict[str, float]:
        """Runs one job at a time, with a pause in which the worker blocks again."""
        self._run_one()
        end = time.monotonic() + seconds
        waits_ms = [self._run_one()]
        while time.monotonic() < end:
            waits_ms.append(self._run_one())
        return {"light_jobs": len(waits_ms), "p50": statistics.median(waits_ms),
                "p99": sorted(waits_ms)[int(0.99 * len(waits_ms))]}

    def _finished(self) -> int:
        return self._enqueued - len(self._pending)

    def _run_batch(self) -> None:
        refill_at = (BACKLOG_BATCHES - 1) * self._batch
        while len(self._pending) <= refill_at:
            self._enqueue(self._batch)
        while len(self._pending) > refill_at:
            time.sleep(READ_PAUSE_S)
            self._read_reports()

    def _run_one(self) -> float:
        time.sleep(LIGHT_PAUSE_S)
        self._enqueue(1)
        self._drain()
        return self._last_wait_ms

    def _enqueue(self, count: int) -> None:
        self._requests.write(f"{self._enqueued} {count}\n".encode())
        self._pending.update(range(self._enqueued, self._enqueued + count))
        self._enqueued += count

    def _drain(self) -> None:
        while self._pending:
            self._read_reports()

    def _read_reports(self) -> None:
        ready, _, _ = select.select([self._reports], [], [], SILENCE_S)
        if not ready or not (data := self._reports.read(65536)):
            cause = "the program has exited" if ready else f"none has for {SILENCE_S} s"
            raise JobsFailed(f"{len(self._pending)} jobs have not run, and {cause}")
        *lines, self._partial_line = (self._partial_line + data).split(b"\n")
        for number, wait_ms in map(bytes.split, lines):
            if int(number) not in self._pending:
                raise JobsFailed(f"job {int(number)} has run twice")
            self._pending.remove(int(number))
            self._last_wait_ms = float(wait_ms)


def kill_group(group: int) -> None:
    """Adopts and reaps the workers too, or bench/run.py would count their CPU as other work."""
    prctl = ctypes.CDLL(None).prctl
    prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    os.killpg(group, signal.SIGKILL)
    with contextlib.suppress(ChildProcessError):
        while True:
            os.waitpid(-group, 0)
    prctl(PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)


@contextlib.contextmanager
def started(library: Library, port: int) -> Iterator[Jobs]:
    command = [library.interpreter, str(HERE / library.program), str(port),
               f"bench-{secrets.token_hex(3)}", str(library.concurrency)]
    with tempfile.TemporaryFile("w+") as log, subprocess.Popen(
            command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
            env=dict(os.environ, NODE_PATH=str(NODE_MODULES)), start_new_session=True) as process:
        assert process.stdin and process.stdout
        try:
            yield Jobs(process.stdin, process.stdout, library.batch)
        except (JobsFailed, BrokenPipeError) as error:
            log.seek(0)
            raise JobsFailed(f"{library.name}: {error}\n{log.read(4000)}") from error
        finally:
            kill_group(process.pid)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("library", choices=LIBRARIES)
    parser.add_argument("port", type=int)
    parser.add_argument("--busy", type=float, default=3, help="seconds with a full queue, or 0")
    parser.add_argument("--light", type=float, default=3, help="seconds with single jobs, or 0")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the workers are stopped
    try:
        with started(LIBRARIES[options.library], options.port) as jobs:
            busy = jobs.busy(options.busy, None) if options.busy > 0 else {}
            print(json.dumps(busy | (jobs.light(options.light) if options.light > 0 else {})))
    except JobsFailed as error:
        raise SystemExit(str(error)) from error


if __name__ == "__main__":
    main()
