"""Crosses the type and size of the data with how it is removed, and with the share removed.

In every cell the space must come back, writes must work again, the log must never wait, and the
other keys must be intact. CELLS is the size of the sample, `all`, or a pattern for the cells'
names.
"""

import collections
import concurrent.futures
import contextlib
import itertools
import os
import random
import re
import time
import unittest

from servers import Servers
from support import waiting
from support.clients import Client
from support.small_disks import MB, SmallDisk, require_mounts

CELLS = os.environ.get("CELLS", "6")
SEED = int(os.environ.get("SEED", 1))
AT_ONCE = int(os.environ.get("AT_ONCE", 8))
PATIENCE_S = int(os.environ.get("PATIENCE_S", waiting.PATIENCE_S))
DATA_MB = int(os.environ.get("DATA_MB", 48))
RESERVE_MB = int(os.environ.get("RESERVE_MB", 40))

Data = collections.namedtuple("Data", "type elements element_bytes")
DATA = [Data("string", 1, size) for size in (1000, 12_000, 100_000, 1_500_000)] + [
    Data("hash", 4, 400), Data("hash", 2000, 400), Data("list", 20, 20_000),
    Data("set", 100, 400), Data("zset", 1000, 400), Data("stream", 200, 2000)]
REMOVALS = ["del", "expiry", "eviction", "flushdb", "shrink"]
# Of each 30 keys. A node with free space need not act until half of its data is gone. A full
# disk had plenty of space while the data was written, and a tight one did not.
SHARES = [("full", 10), ("full", 27), ("tight", 10), ("roomy", 27)]


class Cell(collections.namedtuple("Cell", "data removal disk share")):
    def __str__(self):
        return "{}-{}x{}-{}-{}-{:.0%}".format(*self.data, self.removal, self.disk, self.share / 30)

    def is_doomed(self, key):
        return key * self.share % 30 < self.share

    def keys(self):
        return range(DATA_MB * MB // (self.data.elements * self.data.element_bytes))

    def writes(self, key, seeded):
        values = [seeded.randbytes(self.data.element_bytes) for _ in range(self.data.elements)]
        if self.removal == "flushdb":
            yield "SELECT", int(self.is_doomed(key))
        if self.data.type == "stream":
            yield from (("XADD", key, "*", "field", value) for value in values)
        elif self.data.type in ("hash", "zset"):
            name = "HSET" if self.data.type == "hash" else "ZADD"
            yield name, key, *itertools.chain(*enumerate(values))
        else:
            yield {"string": "SET", "list": "RPUSH", "set": "SADD"}[self.data.type], key, *values
        if self.is_doomed(key) and self.removal in ("expiry", "eviction"):
            yield "EXPIRE", key, 1 if self.removal == "expiry" else 86400

    def shrink(self, key):
        return {"string": ("SET", key, "short"),
                "hash": ("HDEL", key, *range(1, self.data.elements)),
                "list": ("LTRIM", key, 0, 0),
                "set": ("SPOP", key, self.data.elements - 1),
                "zset": ("ZREMRANGEBYRANK", key, 1, -1),
                "stream": ("XTRIM", key, "MAXLEN", 1)}[self.data.type]

    def removals(self):
        doomed = filter(self.is_doomed, self.keys())
        return {"del": (("DEL", key) for key in doomed),
                "expiry": ["CONFIG SET active-expire yes"],
                "eviction": ["CONFIG SET maxmemory-policy volatile-random maxmemory 1"],
                "flushdb": ["SELECT 1", "FLUSHDB", "SELECT 0"],
                "shrink": map(self.shrink, doomed)}[self.removal]


def all_cells():
    cells = [Cell(data, removal, *share)
             for data, removal, share in itertools.product(DATA, REMOVALS, SHARES)]
    # A full disk refuses SET.
    return [cell for cell in cells
            if cell.disk == "roomy" or (cell.data.type, cell.removal) != ("string", "shrink")]


def send(client, commands):
    commands = iter(commands)
    while batch := list(itertools.islice(commands, 200)):
        client.pipeline(*batch)


def check(cell, disk, client):
    def until(condition, what):
        waiting.until(condition, what, patience_s=PATIENCE_S, poll_s=0.25, explain=lambda: (
            f"{disk.state_mb():.0f} of {before_mb:.0f} MB remain, {disk.free_mb():.0f} MB free"))

    seeded = random.Random(SEED)
    send(client, (write for key in cell.keys() for write in cell.writes(key, seeded)))
    client.pipeline("SELECT 0", "ACL SETUSER flush")  # which flushes the memtables
    kept = [key for key in cell.keys() if not cell.is_doomed(key)]
    reads = [("DUMP", key) for key in kept[::len(kept) // 8 + 1]]
    values = client.pipeline(*reads)
    if cell.disk != "roomy":
        # A quiet node splits the files that are too large for its reserve.
        with contextlib.suppress(AssertionError):
            waiting.until(lambda: max(disk.files_mb()) <= RESERVE_MB / 4,
                          patience_s=PATIENCE_S / 4, poll_s=0.25)
        disk.leave_free(RESERVE_MB * 4 // 5)
    before_mb = disk.state_mb()
    began = time.monotonic()
    send(client, cell.removals())
    removed = cell.share / 30
    if cell.removal != "shrink":
        until(lambda: client("DBSIZE") <= len(kept) + 1, "the removal")
        client("CONFIG SET maxmemory 0")
    elif cell.data.elements > 1:
        removed *= 1 - 1 / cell.data.elements
    until(disk.takes_writes, "a write")
    writes_s = time.monotonic() - began
    until(lambda: disk.state_mb() <= before_mb * min(2 * (1 - removed), 1 - removed / 3), "space")
    assert client.pipeline(*reads) == values, "other keys have changed"
    assert "the log waits" not in disk.node.output.read_text(), "the log has waited for space"
    return f"ok: writes after {writes_s:.1f} s, space after {time.monotonic() - began:.1f} s"


def outcome_of(cell):
    with Servers() as servers:
        size_mb = DATA_MB * (6 if cell.disk == "tight" else 100)
        disk = SmallDisk(servers, size_mb, "--disk-reserve", f"{RESERVE_MB}mb",
                         "--active-expire", "no")
        try:
            with Client(disk.node) as client:
                outcome = check(cell, disk, client)
        except Exception as error:
            outcome = f"FAILED: {error!r}"
            if disk.node.process.poll() is not None:
                outcome += disk.node.log_tail()
    print(f"{cell} {outcome}\n", end="", flush=True)
    return outcome


class DiskCrossingTest(unittest.TestCase):
    def test_the_space_of_removed_data_comes_back(self):
        require_mounts()
        cells = all_cells()
        if CELLS.isdigit():
            cells = random.Random(SEED).sample(cells, int(CELLS))
        elif CELLS != "all":
            cells = [cell for cell in cells if re.search(CELLS, str(cell))]
        with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
            failed = [f"{cell} {outcome}" for cell, outcome
                      in zip(cells, pool.map(outcome_of, cells)) if not outcome.startswith("ok")]
        self.assertTrue(cells)
        self.assertFalse(failed, f"{len(failed)} of {len(cells)} cells failed with SEED={SEED}")


if __name__ == "__main__":
    unittest.main()
