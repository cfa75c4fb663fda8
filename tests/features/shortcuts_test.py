"""Runs each shortcut of src/base/shortcuts.h on and off, on loads that suit it badly and well.

A shortcut must give the same replies, and may at most double each count of work, the peak memory
and the disk space. On the load that GAINS names, it must also save at least 20% of one count.

A cell is named SHORTCUT/LOAD, and ends in /instructions if it counts those under callgrind instead.
CELLS selects cells by a regular expression, or is `all` or `gains`; without it, SEED selects a
sample of those without callgrind. WORKERS cells run at a time.
"""

import concurrent.futures
import os
import random
import re
import unittest
from dataclasses import dataclass
from pathlib import Path

from support.metered_nodes import MeteredNodes
from support.shortcut_loads import LOADS

SAMPLE = 8
MAX_RATIO = 2
MIN_GAIN = 0.2
HEADER = Path(__file__).resolve().parents[2] / "src/base/shortcuts.h"
# The key index is replicated, so an option turns it off.
SHORTCUTS = ["key-index", *re.findall(r'IsOn\("(.+)"\)', HEADER.read_text())]
# A smaller count is rounded up to this, because background work and scheduling can cause as much.
NOISE = {"reads": 50, "waits": 50, "bytes read": 512 << 10, "bytes written": 2 << 20, "syncs": 20,
         "lookups": 500, "instructions": 5_000_000, "peak memory": 1 << 20, "disk space": 1 << 20}

COLD_WRITES = ["small-writes", "huge-write", "huge-sequential-write", "huge-set-write",
               "cached-writes", "writes-turn-cold", "chained-writes", "guarded-writes"]
CROSSED = {
    "key-index": ["repeated-listings", "listings-then-random-keys",
                  "listings-then-sequential-keys", "listings-then-random-keys/instructions"],
    "dry-runs": [*COLD_WRITES, "pipelined-writes"],
    "dry-runs-of-reads": ["wide-reads", "huge-read", "huge-set-read", "short-ranges",
                          "chained-reads", "reads-turn-cold"],
    "loading-ahead": ["pipelined-reads", "pipelined-large-values", "reads-turn-cold"],
    "file-read-ahead": ["long-scan", "long-range", "short-scans"],
    "key-filter": ["new-random-keys", "misses-after-a-restart"],
    "trials": ["empty-polls", "polls-turn-busy", "trials-fail", "trials-fail/instructions"],
    "warming": ["reads-move-to-a-follower", "hot-keys-change"],
    "pinned-scripts": ["large-library", "large-library/instructions",
                       "library-rewrites-its-state/instructions", "libraries-are-replaced",
                       "libraries-are-replaced/instructions"],
    "tombstone-compaction": ["delete-most", "delete-in-steps"],
    "group-commit": ["many-writers", "writers-leave", "empty-polls", "callers-on-one-connection",
                     "callers-stop-writing", "uneven-pipelines"],
}
# The load that justifies each shortcut, and the count that it lowers there.
GAINS = {
    "key-index": ("repeated-listings", "bytes read"),
    "dry-runs": ("pipelined-writes", "waits"),
    "dry-runs-of-reads": ("wide-reads", "waits"),
    "loading-ahead": ("pipelined-reads", "waits"),
    "file-read-ahead": ("long-range", "waits"),
    "key-filter": ("new-random-keys", "lookups"),
    "trials": ("empty-polls", "syncs"),
    "warming": ("reads-move-to-a-follower", "reads"),
    "pinned-scripts": ("large-library/instructions", "instructions"),
    "tombstone-compaction": ("delete-most", "disk space"),
    "group-commit": ("callers-on-one-connection", "syncs"),
}


@dataclass(frozen=True)
class Cell:
    shortcut: str
    load: str

    def __str__(self):
        return f"{self.shortcut}/{self.load}"

    @property
    def counts_instructions(self):
        return self.load.endswith("/instructions")

    def run(self, is_on):
        with MeteredNodes("" if is_on else self.shortcut, self.counts_instructions) as nodes:
            LOADS[self.load.removesuffix("/instructions")](nodes)
            return nodes.end(), nodes.replies.digest()

    def ratios(self):
        """Each count with the shortcut, divided by that without it."""
        (plain, plain_replies), (short, short_replies) = self.run(False), self.run(True)
        assert short_replies == plain_replies, "the replies differ"
        if self.shortcut == "key-index" and "bytes read" in plain:
            # Its build writes even if the load only reads, so the two directions count together.
            for counts in plain, short:
                counts["bytes written"] += counts["bytes read"]
        # Other shortcuts repeat lookups in memory on purpose, to save a read or a sync.
        return {name: max(short[name], NOISE[name]) / max(plain[name], NOISE[name])
                for name in plain if name != "lookups" or self.shortcut == "key-filter"}


CELLS = [Cell(shortcut, load) for shortcut in SHORTCUTS for load in CROSSED[shortcut]]
GAINED_COUNTS = {Cell(shortcut, load): count for shortcut, (load, count) in GAINS.items()}


def selected_cells():
    if (pattern := os.environ.get("CELLS")) == "gains":
        return list(GAINED_COUNTS)
    if pattern:
        return [cell for cell in CELLS if pattern == "all" or re.search(pattern, str(cell))]
    print(f"SEED={(seed := int(os.environ.get('SEED', 1)))}")
    quick = [cell for cell in CELLS if not cell.counts_instructions]
    return random.Random(seed).sample(quick, SAMPLE)


def print_table(ratios_by_cell):
    print("\n| Shortcut | Best load | Worst load |\n|---|---|---|")
    for shortcut in SHORTCUTS:
        rows = [(ratio, f"{cell.load.removesuffix('/instructions')}: {ratio:.2f} x {name}")
                for cell, ratios in ratios_by_cell.items() if cell.shortcut == shortcut
                for name, ratio in ratios.items()]
        if rows:
            print(f"| {shortcut} | {min(rows)[1]} | {max(rows)[1]} |")


class ShortcutsTest(unittest.TestCase):
    def test_each_shortcut_gains_on_its_load_and_at_most_doubles_any_cost(self):
        cells = selected_cells()
        self.assertTrue(cells)
        measured = {}
        with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("WORKERS", 2))) as pool:
            for cell, future in [(cell, pool.submit(cell.ratios)) for cell in cells]:
                with self.subTest(str(cell)):
                    ratios = measured[cell] = future.result()
                    print(cell, *(f"{name} {ratio:.2f}" for name, ratio in ratios.items()
                                  if abs(ratio - 1) > 0.05), sep=", ", flush=True)
                    self.assertEqual({name: ratio for name, ratio in ratios.items()
                                      if ratio > MAX_RATIO}, {})
                    if count := GAINED_COUNTS.get(cell):
                        self.assertGreaterEqual(1 - ratios[count], MIN_GAIN, f"the gain in {count}")
        print_table(measured)

    def test_each_shortcut_and_each_load_is_crossed(self):
        self.assertCountEqual(CROSSED, SHORTCUTS)
        self.assertEqual({cell.load.removesuffix("/instructions") for cell in CELLS}, set(LOADS))

    def test_each_shortcut_names_a_crossed_load_on_which_it_gains(self):
        self.assertCountEqual(GAINS, SHORTCUTS)
        self.assertLessEqual(set(GAINED_COUNTS), set(CELLS))


if __name__ == "__main__":
    unittest.main()
