"""Crosses operations with sizes, numbers of clients, their manners and the state of the caches.

Each cell runs on a node of 512 MB with full caches, beside one well-behaved client. The node must
stay within its budget, give every client its reply, and return to normal. The node has a real
cgroup where the test may create one.

CELLS is a regular expression for the cells to run instead of the sample, which SEED chooses.
MOST_MB limits the bytes of a cell by lowering its number of clients. OPTIONS are for the node.
"""

import collections
import contextlib
import itertools
import os
import pathlib
import re
import resource
import subprocess
import threading
import time
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from random import Random

from servers import HOST, Servers
from support import cgroups, small_nodes
from support.crowd import Crowd
from support.crowd_loads import OPERATIONS, Get, Publish, call
from support.full_nodes import CACHES, FULL_BYTES, MEMORY_BYTES, cached_bytes, number
from support.nodes import launch_and_wait
from support.resp import Wire, info_texts
from support.slow_reads import SlowDisk
from support.small_nodes import MB
from support.waiting import until, until_writable

SIZES = (1 << 10, 64 << 10, MB, 8 * MB)
CLIENTS = (1, 30, 1000)
MANNERS = ("prompt", "slow", "paused")
MOST_BYTES = int(os.environ.get("MOST_MB", 1024)) * MB
# Less than the time after which a stalled reply frees its place by itself.
PATIENCE_S = 25
PAUSED_ROUNDS = 5

SPILL_FILE = r"/(#|spill-)\w+ \(deleted"
MAX_RECORD_BYTES = 16 << 10
FILLER_PARTS = 30
WRITE_FILLER = "for i = 1, 1000 do redis.call('SET', ARGV[1] .. ':' .. i, ARGV[2]) end"
READ_FILLER = "for i = 1, 1000 do redis.call('STRLEN', ARGV[1] .. ':' .. i) end"


class Cell(collections.namedtuple("Cell", "operation size clients manner is_cached")):
    def __str__(self):
        return (f"{self.operation.__name__}/{self.size >> 10}KB/{self.clients}/{self.manner}/"
                + ("cached" if self.is_cached else "uncached"))


def all_cells():
    return [Cell(operation, size, min(clients, MOST_BYTES // size), manner, is_cached)
            for operation, size, clients, manner, is_cached
            in itertools.product(OPERATIONS, SIZES, CLIENTS, MANNERS, (True, False))
            if is_cached or operation.can_be_uncached]


def sample(seed):
    """A crowd for each operation, and the cells that each need a different part of the node."""
    random = Random(seed)
    crowds = [cell for cell in all_cells() if 16 * MB < cell.size * cell.clients < 256 * MB]
    fixed = ("Fields/8192KB/30/prompt/uncached", "Range/1024KB/1000/paused/cached",
             "Publish/1024KB/1000/prompt/cached", "HttpGet/1024KB/30/paused/cached",
             "Set/8192KB/30/paused/cached", "HttpPut/8192KB/30/paused/cached",
             "Range/64KB/1000/paused/uncached")
    return [*(cell for cell in all_cells() if str(cell) in fixed),
            *(random.choice([cell for cell in crowds if cell.operation is operation])
              for operation in OPERATIONS)]


def drop_from_page_cache(node):
    for directory, _, names in os.walk(node.data / "db"):
        for name in names:
            with contextlib.suppress(FileNotFoundError), open(f"{directory}/{name}") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class Neighbour:
    """The well-behaved client. It makes small and large requests, one at a time."""
    ELEMENTS, VALUE = [b"e" * 3000] * 100, b"v" * 20_000

    def __init__(self, node):
        self.node, self.ending, self.rounds, self.worst = node, threading.Event(), 0, (0, "")

    def run(self):
        def timed(name, function, *arguments):
            began = time.monotonic()
            try:
                return function(*arguments)
            except OSError as error:
                raise AssertionError(f"the well-behaved client's {name}: {error!r}") from error
            finally:
                self.worst = max(self.worst, (time.monotonic() - began, name))

        with Wire(self.node, PATIENCE_S) as wire:
            call(wire, "SELECT", 1)
            while not self.ending.wait(0.02):
                count = timed("INCR", call, wire, "INCR", "count")
                assert timed("GET", call, wire, "GET", "count") == count
                timed("SET", call, wire, "SET", "value", self.VALUE)
                reply = timed("LRANGE", call, wire, "LRANGE", "list", 0, -1)
                assert [element for _, element in reply] == self.ELEMENTS
                timed("probe", urllib.request.urlopen,
                      f"http://{HOST}:{self.node.http_port}/-/live", None, PATIENCE_S).close()
                self.rounds += 1


class SmallNode(contextlib.ExitStack):
    def start(self, *options):
        try:
            prefix = self.enter_context(cgroups.MemoryGroup(MEMORY_BYTES)).prefix
        except cgroups.Unavailable:
            prefix = ()
        servers = self.enter_context(Servers())
        self.node = launch_and_wait(
            servers, "node", "--cluster", f"http://{HOST}:{servers.ports(1)[0]}",
            "--node-memory", MEMORY_BYTES, *(options or os.environ.get("OPTIONS", "").split()),
            prefix=prefix)
        self.callback(servers.kill, self.node)
        until_writable(self.node)
        self.wire, self.filler = (self.enter_context(Wire(self.node)) for _ in range(2))
        call(self.filler, "SELECT", 1)
        call(self.filler, "RPUSH", "list", *Neighbour.ELEMENTS)
        for part in range(FILLER_PARTS):
            call(self.filler, "EVAL", WRITE_FILLER, 0, part, b"f" * 12_000)

    def fill_caches(self):
        def is_full():
            for part in range(FILLER_PARTS):
                call(self.filler, "EVAL_RO", READ_FILLER, 0, part)
            return cached_bytes(self.node) >= FULL_BYTES

        if cached_bytes(self.node) < FULL_BYTES:
            until(is_full, "full caches", poll_s=0.2, patience_s=2 * PATIENCE_S,
                  explain=lambda: info_texts(self.node, "memory"))

    def empty_caches(self, value_bytes):
        call(self.wire, "ACL", "SETUSER", "flush")  # A change of users flushes the memtables.
        call(self.wire, "ACL", "DELUSER", "flush")
        caches = CACHES if value_bytes < MAX_RECORD_BYTES else set(CACHES) - {"record"}
        for size, cache in itertools.product(("1mb", "auto"), caches):
            call(self.wire, "CONFIG", "SET", f"{cache}-cache", size)
        drop_from_page_cache(self.node)

    def run(self, cell):
        call(self.wire, "FLUSHDB")
        pathlib.Path(f"/proc/{self.node.pid}/clear_refs").write_text("5")  # resets the peak
        load = cell.operation(self.node, cell.size, cell.clients, cell.is_cached)
        load.prepare(self.wire)
        if not cell.is_cached:
            self.empty_caches(cell.size)
        self.fill_caches()
        neighbour = Neighbour(self.node)
        with ThreadPoolExecutor() as threads, Crowd() as crowd:
            for client in range(cell.clients):
                crowd.add(load.client(client))
            served = threads.submit(neighbour.run)
            triggered = threads.submit(load.trigger, self.wire)
            try:
                if cell.manner == "paused":
                    crowd.pause(lambda: served.done()
                                or triggered.done() and neighbour.rounds >= PAUSED_ROUNDS)
                crowd.finish(slowly=cell.manner == "slow")
            finally:
                neighbour.ending.set()
            served.result()
            triggered.result()
        load.check(self.wire)
        until(self.is_normal, "the clients' memory and files to be freed", patience_s=PATIENCE_S)
        self.fill_caches()
        peak, budget = small_nodes.peak_bytes(self.node), small_nodes.total_bytes(self.node)
        assert peak <= budget, f"a peak of {peak // MB} MB exceeds the budget of {budget // MB} MB"
        return f"peak {peak // MB} MB, longest wait %.2f s (%s)" % neighbour.worst

    def is_normal(self):
        if number(self.node, "connected_clients") > 3:
            return False
        for link in pathlib.Path(f"/proc/{self.node.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                if re.search(SPILL_FILE, os.readlink(link)) and link.stat().st_size:
                    return False
        return number(self.node, "mem_clients_normal") < 100_000


class CrowdsTest(unittest.TestCase):
    def setUp(self):
        _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))

    def test_reads_from_the_disk_wait_for_memory_on_the_smallest_node(self):
        servers = self.enterContext(Servers())
        disk = SlowDisk.create(servers.directory / "control")
        node = launch_and_wait(servers, "node", "--node-memory", "256mb", prefix=disk.prefix)
        until_writable(node)
        load = Get(node, 2 * MB, 200, is_cached=False)
        with Wire(node) as wire, Crowd() as crowd:
            load.prepare(wire)
            call(wire, "DEBUG", "RELOAD")
            disk.delay_us = 2000
            for client in range(load.clients):
                crowd.add(load.client(client))
            crowd.finish()
        self.assertLess(small_nodes.peak_bytes(node), small_nodes.total_bytes(node))

    def test_every_client_is_served_within_the_budget(self):
        cells = sample(seed := int(os.environ.get("SEED", 1)))
        if pattern := os.environ.get("CELLS"):
            cells = [cell for cell in all_cells() if re.search(pattern, str(cell))]
        self.assertTrue(cells, "CELLS matches no cell")
        small, failed = self.enterContext(SmallNode()), []
        small.start()
        for cell in cells:
            began = time.monotonic()
            try:
                print(f"{cell}: {small.run(cell)}, {time.monotonic() - began:.1f} s", flush=True)
            except (AssertionError, OSError) as error:
                failed.append(str(cell))
                # A killed node's connections close before its exit code is known.
                with contextlib.suppress(subprocess.TimeoutExpired):
                    small.node.process.wait(2)
                print(f"{cell}: FAILED {error!r}; exit code {small.node.process.poll()}\n"
                      f"  {small.node.log_tail(1)}", flush=True)
                small.close()
                small.start()
        self.assertFalse(failed, f"{len(failed)} of {len(cells)} cells, with SEED={seed}")

    def test_the_messages_of_one_io_thread_close_no_client_of_another(self):
        small = self.enterContext(SmallNode())
        small.start("--io-threads", 8)
        for manner in MANNERS:
            small.run(Cell(Publish, 8 * MB, 32, manner, is_cached=True))
        self.assertEqual(number(small.node, "evicted_clients"), 0)


if __name__ == "__main__":
    unittest.main()
