"""Runs metaStore or Redis under callgrind, with the clock of tests/preload/fixed_clock.cc."""

import contextlib
import os
import random
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from .client import HOST, TIMEOUT_S, Client, Failed

POLL_S = 0.0002
# A node needs a few of its timers to expire before it accepts writes.
START_TICKS = 3

# Their defaults depend on the cores and the memory of the host.
METASTORE_OPTIONS = {
    "io-threads": "1", "record-cache": "256mb", "page-cache": "256mb", "block-cache": "256mb",
    "write-buffer": "64mb", "log-cache": "64mb", "command-memory": "512mb", "usage-table": "16mb",
    "maxmemory-clients": "1gb", "output-memory": "128mb", "max-inflight-bytes": "64mb",
    "search-memory": "64mb"}
REDIS_OPTIONS = {"save": "", "appendonly": "yes", "appendfsync": "always",
                 "auto-aof-rewrite-percentage": "0"}
SIMULATED_CACHES = ["--cache-sim=yes", "--I1=32768,8,64", "--D1=32768,8,64", "--LL=2097152,16,64"]
# The cost of a compaction depends on the size of the database, and not on the command.
WITHOUT_COMPACTIONS = ["--toggle-collect=rocksdb::DBImpl::BackgroundCallCompaction(*",
                       "--collect-atstart=yes"]
# Callgrind counts `rep movsb` once per byte, which would overstate the cost of large copies.
GLIBC_TUNABLES = "glibc.cpu.hwcaps=-ERMS"


@dataclass(frozen=True)
class Program:
    binary: Path
    is_redis: bool
    fixed_clock: Path
    simulates_caches: bool

    def command(self, directory: Path, ports: list[int], extra: Mapping[str, str]) -> list[str]:
        if self.is_redis:
            options = {**REDIS_OPTIONS, "port": str(ports[0]), "dir": str(directory)}
        else:
            options = {**METASTORE_OPTIONS, "redis-port": str(ports[0]), "port": str(ports[1]),
                       "cluster": f"http://{HOST}:{ports[2]}", "data-dir": "data", **extra}
        return [str(self.binary), "--bind", HOST,
                *(word for name, value in options.items() for word in (f"--{name}", value))]

    def callgrind(self) -> list[str]:
        return ["valgrind", "--tool=callgrind", "--quiet", "--vgdb=no", "--read-inline-info=no",
                "--callgrind-out-file=dump", "--dump-before=DumpCounters", "--compress-strings=no",
                "--collect-systime=yes", *WITHOUT_COMPACTIONS,
                *(SIMULATED_CACHES if self.simulates_caches else [])]


class Server:
    def __init__(self, process: subprocess.Popen[bytes], control: socket.socket, directory: Path,
                 port: int) -> None:
        self.process = process
        self.control = control
        self.directory = directory
        self.port = port
        self.dumps = 0
        self.last_statuses: list[bytes] | None = None

    def await_start(self) -> None:
        for _ in self._polls("listen", interval_s=0.05):
            with contextlib.suppress(ConnectionRefusedError):
                Client(self.port).close()
                break
        for _ in range(START_TICKS):
            self.await_idle()
            self.tick()
        self.await_idle()

    def await_idle(self) -> None:
        """Returns when all threads sleep, so that the next request races with no earlier work."""
        for _ in self._polls("become idle", POLL_S):
            current = self._sleeping_threads()
            if current is not None and current == self.last_statuses:
                return
            self.last_statuses = current

    def serialize_threads(self) -> None:
        """Keeps a woken thread from overtaking its waker, which changes how much work it finds."""
        core = random.choice(list(os.sched_getaffinity(0)))
        for thread in map(int, os.listdir(f"/proc/{self.process.pid}/task")):
            os.sched_setaffinity(thread, [core])
            os.sched_setscheduler(thread, os.SCHED_BATCH, os.sched_param(0))

    def dump(self) -> Path:
        """Returns a file with the counts since the previous dump."""
        self._request(b"d")
        self.dumps += 1
        return self.directory / f"dump.{self.dumps}"

    def tick(self) -> None:
        self._request(b"t")
        # Stopping a process interrupts its epoll_wait, so each event loop checks its timers.
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        self.process.send_signal(signal.SIGCONT)

    def _request(self, request: bytes) -> None:
        self.control.sendall(request)
        if self.control.recv(1) != request:
            raise Failed("the server has exited")

    def _sleeping_threads(self) -> list[bytes] | None:
        """The status of each thread, which counts its context switches. None if one is awake."""
        statuses = []
        for thread in os.scandir(f"/proc/{self.process.pid}/task"):
            try:
                with open(f"{thread.path}/status", "rb", buffering=0) as file:
                    status = file.read()
            except (FileNotFoundError, ProcessLookupError):
                return None
            if b"State:\tS" not in status:
                return None
            statuses.append(status.partition(b"voluntary_ctxt_switches")[2])
        return statuses

    def _polls(self, goal: str, interval_s: float) -> Iterator[None]:
        deadline = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            if self.process.poll() is not None:
                raise Failed("the server has exited")
            yield
            time.sleep(interval_s)
        raise Failed(f"the server did not {goal} within {TIMEOUT_S} s")


def reserve_port(stack: contextlib.ExitStack) -> int:
    """The kernel gives the port to no other socket, but the server may listen on it."""
    reservation = stack.enter_context(socket.socket())
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind((HOST, 0))
    return int(reservation.getsockname()[1])


@contextlib.contextmanager
def running(program: Program, options: Mapping[str, str] | None = None,
            is_counted: bool = True) -> Iterator[Server]:
    """Starts a server without data. A failure within the block gains the end of its log."""
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="instructions-")))
        ports = [reserve_port(stack) for _ in range(3)]
        ours, theirs = socket.socketpair()
        stack.enter_context(ours)
        ours.settimeout(TIMEOUT_S)
        environment = {"PATH": os.environ["PATH"], "LD_PRELOAD": str(program.fixed_clock),
                       "FIXED_CLOCK_FD": str(theirs.fileno()), "GLIBC_TUNABLES": GLIBC_TUNABLES}
        command = [*(program.callgrind() if is_counted else []),
                   *program.command(directory, ports, options or {})]
        log = directory / "log"
        with log.open("wb") as output, theirs:
            process = subprocess.Popen(command, cwd=directory,
                                       env=environment, pass_fds=[theirs.fileno()],
                                       stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        try:
            server = Server(process, ours, directory, ports[0])
            server.await_start()
            yield server
        except (Failed, OSError) as error:
            tail = log.read_text(errors="replace").splitlines()[-15:]
            raise Failed("\n".join([f"{error}; the log ends with:", *tail])) from error
        finally:
            process.kill()
            process.wait()
