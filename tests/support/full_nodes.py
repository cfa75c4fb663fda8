"""Clusters whose nodes have a real memory limit, full caches and a snapshot to send or install.

The snapshots go to an added learner, so a test's own nodes keep serving. The learner also applies
every write of the test. FULL_NODES_OPTIONS adds options to all nodes.
"""

import contextlib
import itertools
import os
import shlex
import threading
from random import Random

from servers import HOST, Servers, ask
from support import cgroups, small_nodes
from support.nodes import flag, launch_and_wait, stopped
from support.resp import Wire, info_texts
from support.small_nodes import MB
from support.waiting import until

MEMORY_BYTES = 512 * MB
# Caches below this size do not count as full.
FULL_BYTES = 200 * MB
CACHES = ("record", "page", "block")
# More than the sockets of a paused node can hold for it.
BUFFERED_BYTES = 16 * MB

# The filler is larger than the caches can become, and has a database that no test uses. Each part
# is 70 strings of 100 to 8,000 bytes and a list of 500 elements of 240 bytes, about 400 KB.
# The values compress to a fraction, which keeps a snapshot short.
DATABASE = 9
PARTS, PARTS_PER_STEP = 1000, 50
WRITE = """
local text, elements = string.rep(ARGV[2], 20), {}
for i = 1, 70 do
  redis.call('SET', ARGV[1] .. ':' .. i, text:sub(1, 100 + i * 997 % 7900))
end
for i = 1, 500 do elements[i] = text:sub(1, 240) end
redis.call('RPUSH', ARGV[1], unpack(elements))"""


def number(node, field):
    return int(info_texts(node, "everything")[field])


def cached_bytes(node):
    fields = info_texts(node, "everything")
    return sum(int(fields[f"engine_{cache}_cache_bytes"]) for cache in CACHES)


def write_filler(node):
    random = Random(1)
    with Wire(node) as wire:
        wire.call("SELECT", DATABASE)
        for part in range(PARTS):
            kind, reply = wire.call("EVAL", WRITE, 0, part, random.randbytes(400))
            assert kind != "-", reply


def reads_of(part):
    """These are no script, because a test's SCRIPT KILL would stop that on every node."""
    return [*(("GET", f"{part}:{index}") for index in range(1, 71)),
            *(("LINDEX", part, index) for index in range(0, 500, 20))]


def fill_caches(node):
    """Reads the filler until the caches are large and have stopped growing. Returns their size."""
    parts, errors = itertools.cycle(range(PARTS)), []

    def size_if_full():
        assert_running(node)
        before = cached_bytes(node)
        with Wire(node) as wire:
            # A linearizable read would wait for every endless script of the test.
            wire.pipeline([("SELECT", DATABASE), "CLIENT CONSISTENCY LOCAL"])
            replies = [reply for _ in range(PARTS_PER_STEP)
                       for reply in wire.pipeline(reads_of(next(parts)))]
        errors[:] = {reply for kind, reply in replies if kind == "-"}
        assert ("$", None) not in replies, f"a part of the filler is missing on {node.name}"
        after = cached_bytes(node)
        return not errors and FULL_BYTES <= after < before + 2 * MB and after

    return until(size_if_full, f"full caches on {node.name}", ignoring=ConnectionError,
                 explain=lambda: f"they hold {cached_bytes(node) // MB} MB, errors: {errors}")


def assert_running(*nodes):
    for node in nodes:
        assert node.process.poll() is None, f"{node.name} has exited"


class FullServers(Servers):
    """Runs one cluster. Leaving the block fails if a node was killed or exceeded its budget."""

    def __enter__(self):
        self.groups = {}  # by the name of the node, so that a restart uses the same group
        self.cleanup, self.ending = contextlib.ExitStack(), threading.Event()
        self.snapshots = threading.Thread(target=self._install_snapshots, daemon=True)
        self.problems, self.report = [], []
        self.installed = 0
        return super().__enter__()

    def __exit__(self, kind=KeyboardInterrupt, *_):
        """After an interrupt, atexit calls this without arguments."""
        with self.cleanup:
            try:
                for node in list(self.all) if kind is KeyboardInterrupt else ():
                    self.kill(node)
                self.stop(self.all)
            finally:
                super().__exit__()
            for name, group in self.groups.items():
                if kills := group.oom_kills():
                    self.problems.append(f"the cgroup of {name} counts {kills} OOM kills")
        print(f"\n  {self.installed} snapshots; {'; '.join(self.report)}", flush=True)
        assert not self.problems, "\n".join(self.problems)

    def metastore(self, count=1, name="one", extra=()):
        """Returns when all caches are full and the first snapshot is about to be sent."""
        options = shlex.split(os.environ.get("FULL_NODES_OPTIONS", ""))
        nodes = super().metastore(count, name, [*options, *extra])
        self.learner = self._add_learner(nodes, options)
        for node in () if options else self.all:  # Fixed sizes can raise the budget.
            assert small_nodes.total_bytes(node) <= MEMORY_BYTES, f"{node.name} ignores its cgroup"
        write_filler(nodes[0])
        for node in self.all:
            self._wait_for(node, "EXISTS probe:write", ":0")  # until it has applied the filler
        self.report.append(f"caches of {[fill_caches(node) // MB for node in self.all]} MB")
        self.voters = list(nodes)
        for node in nodes:
            ask(node.port, "CONFIG RESETSTAT")  # Tests count their own commands.
        self._leave_learner_behind()
        self.snapshots.start()
        return nodes

    def end_snapshots(self):
        """Waits for the snapshot in progress."""
        self.ending.set()
        if self.snapshots.is_alive():
            self.snapshots.join()

    def stop(self, servers):
        """Also checks that the caches have grown again after the test."""
        servers = list(servers)
        try:
            self.end_snapshots()
            if servers and self.installed and not self.problems:
                with self._recording():
                    sizes = [fill_caches(node) // MB for node in servers if node in self.voters]
                    if sizes:
                        self.report.append(f"afterwards {sizes} MB")
            for node in servers:
                with self._recording():
                    self._check_peak(node)
        finally:
            super().stop(servers)
        self.problems += [f"{node.name} has exited with {node.process.returncode}:\n"
                          f"{node.log_tail()}" for node in servers if node.process.returncode]

    @contextlib.contextmanager
    def _recording(self):
        """A failure often follows from a killed node, so the other checks must still run."""
        try:
            yield
        except Exception as error:
            self.problems.append(f"{type(error).__name__}: {error}")

    def _check_peak(self, node):
        assert_running(node)
        peak, total = small_nodes.peak_bytes(node), small_nodes.total_bytes(node)
        text = f"{node.name} peak {peak // MB} of {total // MB} MB"
        self.report.append(f"{text}, term {number(node, 'raft_term')}")
        assert peak <= total, text

    def _start(self, name, command, port, http_port):
        if name not in self.groups:
            self.groups[name] = self.cleanup.enter_context(cgroups.MemoryGroup(MEMORY_BYTES))
        server = super()._start(name, [*self.groups[name].prefix, *command], port, http_port)
        server.command = command
        return server

    def _add_learner(self, nodes, options):
        member, url = len(nodes) + 1, f"http://{HOST}:{self.ports(1)[0]}"
        reply = ask(nodes[0].port, f"RAFT ADD {member} {url} LEARNER")
        assert not reply.startswith("-"), reply
        return launch_and_wait(self, "learner", "--id", member, "--join", "--cluster",
                               f"{flag(nodes[0], '--cluster')},{url}", *options)

    def _append_to_log(self, size_bytes):
        """Messages take space in the log, but none in the caches or in a command's budget."""
        with Wire(self.voters[0]) as wire:
            for _ in range(size_bytes // (4 * MB)):
                wire.pipeline([("PUBLISH", "filler", bytes(MB // 16))] * 64)
        return number(self.voters[0], "raft_log_last")

    def _leave_learner_behind(self):
        """Pauses the learner until the others have truncated the entries that it needs next."""
        def is_truncated():
            assert_running(*self.voters)
            self._append_to_log(2 * BUFFERED_BYTES)
            for node in self.voters:
                ask(node.port, "SAVE")  # flushes, and keeps the caches
            return all(number(node, "raft_log_first") > missed for node in self.voters)

        self.installed_at_pause = number(self.learner, "raft_snapshots_installed")
        with stopped(self.learner):
            # Some tests make a node close its clients.
            missed = until(lambda: assert_running(*self.voters)
                           or self._append_to_log(BUFFERED_BYTES), ignoring=ConnectionError)
            until(is_truncated, "a truncated log", ignoring=ConnectionError)

    def _install_snapshots(self):
        with self._recording():
            self._await_installation()
            while not self.ending.is_set():
                fill_caches(self.learner)
                if self.ending.is_set():
                    break
                self._leave_learner_behind()
                self._await_installation()

    def _await_installation(self):
        def is_installed():
            assert_running(self.learner, *self.voters)
            return (number(self.learner, "raft_snapshots_installed") > self.installed_at_pause
                    and ask(self.learner.port, "EXISTS probe:write") == ":0")

        until(is_installed, "the learner to install a snapshot and catch up",
              ignoring=ConnectionError, explain=self.learner.log_tail, poll_s=0.1)
        self.installed += 1
