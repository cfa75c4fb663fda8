"""Nodes whose storage can fail with EIO, each by its own switch, and a stand-in for systemd."""

import contextlib
import os
import re
import threading
import time
from pathlib import Path

import redis

from servers import ROOT, Servers
from support import damage
from support.nodes import preload_library
from support.waiting import until

# The kinds of tests/preload/storage_outage.cc that stand for a whole volume.
KINDS = ("syncs", "reads", "all")
NO_ANSWER = (*damage.AWAY, redis.TimeoutError)
UNIT = (ROOT / "packaging/metastore.service").read_text()
# Restart=on-failure does not restart after exit code 0 either.
FINAL_CODES = {0, *map(int, re.search(r"^RestartPreventExitStatus=(.*)", UNIT, re.M)[1].split())}
# Shorter than the unit's RestartSec, so that nodes also start during short outages.
RESTART_DELAY_S = 1
# A flush is followed by compactions, and by a sync of the log at the worker's next maintenance.
# INFO shows neither. They are over when the files have stayed the same, and their threads have
# slept, for twice kMaintenanceIntervalNs (src/replica/roles/worker.h).
QUIET_S = 1
BUSY_WRITER = re.compile(r"\d+ \((rocksdb:\w+|worker|log)\) [RD]")
DESTRUCTIVE_ADVICE = re.compile(r"new-cluster|\brestore\b(?!:)|replace (its disk|the machine)")


def log_of(node):
    return node.output.read_text(errors="replace")


def has_busy_writer(node):
    """Whether a thread that writes files runs, or waits for a CPU or for the disk."""
    for thread in Path(f"/proc/{node.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if BUSY_WRITER.match((thread / "stat").read_text()):
                return True
    return False


def fill_and_settle(nodes):
    """Stores damage.VALUES, and waits for the writes that follow, which an outage would fail."""
    damage.fill(nodes)
    files, changed = None, 0

    def is_quiet():
        nonlocal files, changed
        current = [damage.state_files(node) for node in nodes]
        if current != files or any(map(has_busy_writer, nodes)):
            files, changed = current, time.monotonic()
        return time.monotonic() - changed >= QUIET_S

    until(is_quiet, "the end of the writes", poll_s=0.05)


def drop_cached_pages(node):
    for folder, _, names in os.walk(node.data):
        for name in names:
            with contextlib.suppress(FileNotFoundError), open(f"{folder}/{name}", "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def check_nothing_was_repaired(node):
    assert not list(node.data.glob("damaged-*")), f"{node.name} has set its files aside"
    assert not damage.repairs(node), f"{node.name} has counted a repair"


def check_no_destructive_advice(node):
    advice = list(filter(DESTRUCTIVE_ADVICE.search, log_of(node).splitlines()))
    assert not advice, f"{node.name} has given destructive advice: {advice[0]}"


class OutageServers(Servers):
    """All nodes run with tests/preload/storage_outage.cc. Leaving the block kills them."""

    def __exit__(self, failure, *_):
        for server in list(self.all):
            if failure and (code := server.process.poll()) is not None:
                print(f"{server.name} has exited with {code}:", server.log_tail(), sep="\n")
            self.kill(server)
        super().__exit__()

    def begin_outage(self, node, kind, pattern=None):
        """Affects the data directory, or else the paths that match. Replaces an earlier outage."""
        draft = self.directory / f"{node.name}.next-outage"
        draft.symlink_to(f"{kind} {pattern or node.data}")
        draft.replace(self._switch(node.name))
        drop_cached_pages(node)

    def end_outage(self, node):
        self._switch(node.name).unlink()

    def arm(self, name, fault, step, pattern):
        """The process of that name meets the fault at its step-th call on the matching paths."""
        (self.directory / f"{name}.step").symlink_to(f"{fault} {step} {pattern}")

    def disarm(self, name):
        """Returns the number of calls since `arm`."""
        (self.directory / f"{name}.step").unlink()
        counter = self.directory / f"{name}.step.count"
        return counter.stat().st_size if counter.exists() else 0

    def end_outage_after(self, name, length_s):
        with contextlib.suppress(FileNotFoundError):
            if time.time() > self._switch(name).lstat().st_mtime + length_s:
                self._switch(name).unlink()

    def has_outage(self, name):
        return self._switch(name).is_symlink()

    def fault_prefix(self, name):
        """What to put before a command, so that the faults for that name affect it."""
        return ["env", f"LD_PRELOAD={preload_library('storage_outage')}",
                f"STORAGE_OUTAGE={self._switch(name)}",
                f"STORAGE_STEP={self.directory / name}.step"]

    def relaunch(self, node):
        """Kills the node if it runs, and starts it in the same `Server` without waiting for it."""
        if node in self.all:
            self.kill(node)
        node.process = self._start(node.name, node.command, node.port, node.http_port).process

    def _switch(self, name):
        return self.directory / f"{name}.outage"

    def _start(self, name, command, port, http_port):
        # The library compares paths with those of /proc/self/fd, which contain no links.
        at = command.index("--data-dir") + 1
        command[at] = os.path.realpath(command[at])
        server = super()._start(name, self.fault_prefix(name) + command, port, http_port)
        server.command = command
        return server


class Supervisor:
    """Restarts nodes as systemd does with the packaged unit, while a thread repeats `step`."""

    def __init__(self, servers, nodes):
        self.servers, self.nodes = servers, nodes
        self.lock, self.due = threading.Lock(), {}
        self.given_up = {}  # the exit codes of the nodes that it does not restart, by name

    def step(self):
        time.sleep(0.05)
        with self.lock:
            for node in self.nodes:
                if (code := node.process.poll()) in FINAL_CODES:
                    self.given_up[node.name] = code
                elif code is not None:
                    now = time.monotonic()
                    if now >= self.due.setdefault(node.name, now + RESTART_DELAY_S):
                        self._restart(node)

    def restart(self, node):
        """Kills the node and starts it at once, unless it has exited for good."""
        with self.lock:
            if node.process.poll() not in FINAL_CODES:
                self._restart(node)

    def _restart(self, node):
        self.due.pop(node.name, None)
        self.servers.relaunch(node)
