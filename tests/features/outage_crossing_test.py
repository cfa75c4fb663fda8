"""Crosses the length of a storage outage with the members that it affects and an event during it.

A cell is named LENGTH/MEMBERS/EVENT/REPLACEMENT/KIND. The kind of outage is no dimension of its
own: it follows from the cell's position. CELLS selects cells by a regular expression, or is `all`;
without it, SEED selects a sample of the short outages. WORKERS cells run at a time, and PATIENCE is
the longest wait in seconds.
"""

import concurrent.futures
import itertools
import os
import random
import re
import statistics
import time
import unittest
from dataclasses import dataclass

from support import outages, waiting
from support.background import repeating
from support.clients import Client
from support.damage import REFUSALS, VALUES
from support.outages import KINDS, NO_ANSWER, OutageServers, Supervisor
from support.web import http_status

SAMPLE = 8
LONGEST_SAMPLED_S = 3
PATIENCE_S = float(os.environ.get("PATIENCE", waiting.PATIENCE_S))
PACE_S = 0.1
LENGTHS_S = (1, 3, 8, 20, 60)
# The size of the cluster, and how many of its members lose their storage.
MEMBERS = {"one": (3, 1), "two": (3, 2), "three": (3, 3), "single": (1, 1)}
EVENTS = ("nothing", "read", "write", "scrub", "restart")
REPLACEMENTS = {"replace": "yes", "keep": "no"}


@dataclass(frozen=True)
class Cell:
    length_s: int
    members: str
    event: str
    replacement: str
    kind: str
    spares_leader: bool  # unless the outage affects all members

    def __str__(self):
        return f"{self.length_s}s/{self.members}/{self.event}/{self.replacement}/{self.kind}"


def all_cells():
    for point in itertools.product(*map(enumerate, (LENGTHS_S, MEMBERS, EVENTS, REPLACEMENTS))):
        position, values = zip(*point)
        yield Cell(*values, KINDS[sum(position) % len(KINDS)], sum(position) % 2 == 1)


CELLS = list(all_cells())


class Trial:
    """One run of a cell."""

    def __init__(self, servers, cell):
        self.servers, self.cell = servers, cell
        size, affected = MEMBERS[cell.members]
        self.nodes = waiting.by_role(servers.metastore(size, extra=[
            "--scrub-rate", "0", "--replace-empty-member", REPLACEMENTS[cell.replacement]]))
        self.affected = self.nodes[-affected:] if cell.spares_leader else self.nodes[:affected]
        self.supervisor = Supervisor(servers, self.nodes)
        self.acknowledged, self.numbers = {}, itertools.count()

    def until_all(self, condition, what):
        def check():
            assert not self.supervisor.given_up, f"exited for good: {self.supervisor.given_up}"
            return all(map(condition, self.nodes))

        waiting.until(check, what, ignoring=NO_ANSWER, patience_s=PATIENCE_S, poll_s=PACE_S)

    def answers(self, node, command, right):
        """A node may refuse to answer, but an answer must be right."""
        try:
            with Client(node, timeout_s=PATIENCE_S, errors_as_text=True) as client:
                reply = client(*command)
        except NO_ANSWER:
            return False
        if isinstance(reply, str) and reply.startswith((*REFUSALS, "LOADING")):
            return False
        assert reply == right, f"a wrong reply of {node.name} to {command[0]}: {str(reply)[:200]}"
        return True

    def has(self, node, values):
        return self.answers(node, ["MGET", *values], list(values.values()))

    def write(self, node):
        number = next(self.numbers)
        if is_acknowledged := self.answers(node, ["SET", f"written:{number}", number], b"OK"):
            self.acknowledged[f"written:{number}"] = b"%d" % number
        return is_acknowledged

    def is_ready(self, node):
        return http_status(node, "/-/ready", timeout_s=PATIENCE_S) == 200

    def serves(self, node):
        return self.is_ready(node) and self.write(node) and self.has(node, VALUES)

    def is_settled(self, node):
        with Client(node, timeout_s=PATIENCE_S, errors_as_text=True) as client:
            report = client("INFO persistence")
        return isinstance(report, bytes) and b"scrub_in_progress:0" in report and self.serves(node)

    def act(self, node, is_over):
        """Causes the event on one node. Reads and writes go on until the outage is over."""
        if self.cell.event == "restart":
            self.supervisor.restart(node)
        elif self.cell.event == "scrub":
            self.answers(node, ["SCRUB START"], b"OK")
        elif self.cell.event != "nothing":
            while not is_over():
                if self.cell.event == "read":
                    self.has(node, VALUES)
                else:
                    self.write(node)
                time.sleep(PACE_S)

    def run(self):
        """Returns the seconds from the end of the outage until all members serve."""
        outages.fill_and_settle(self.nodes)
        self.until_all(self.write, "the writes that are only in the log")
        # The unaffected members take writes too, so that the others must catch up.
        targets = self.nodes if self.cell.event == "write" else self.affected
        with repeating(self.supervisor.step):
            with concurrent.futures.ThreadPoolExecutor(len(targets)) as pool:
                for node in self.affected:
                    self.servers.begin_outage(node, self.cell.kind)
                end = time.monotonic() + self.cell.length_s
                acts = [pool.submit(self.act, node, lambda: time.monotonic() >= end)
                        for node in targets]
                time.sleep(self.cell.length_s)
                for node in self.affected:
                    self.servers.end_outage(node)
                ended = time.monotonic()
                self.until_all(self.serves, "all members to serve")
                recovery_s = time.monotonic() - ended
                for act in acts:
                    act.result()
            self.until_all(self.is_settled, "the end of the scrubs")
            self.until_all(lambda node: self.has(node, self.acknowledged), "the written values")
        for node in self.nodes:
            outages.check_nothing_was_repaired(node)
            outages.check_no_destructive_advice(node)
        return recovery_s


def outcome_of(cell):
    """The recovery time, which is None for a failure, and a text to print."""
    with OutageServers() as servers:
        try:
            recovery_s = Trial(servers, cell).run()
            return recovery_s, f"ok, serves after {recovery_s:.1f} s"
        except (AssertionError, RuntimeError, *NO_ANSWER) as failure:
            tails = (f"  {node.name}:\n{node.log_tail(6)}" for node in servers.all)
            return None, "\n".join([f"FAILED: {failure!r}", *tails])


def selected_cells():
    if pattern := os.environ.get("CELLS"):
        return [cell for cell in CELLS if pattern == "all" or re.search(pattern, str(cell))]
    print(f"SEED={(seed := int(os.environ.get('SEED', 1)))}")
    short = [cell for cell in CELLS if cell.length_s <= LONGEST_SAMPLED_S]
    return random.Random(seed).sample(short, SAMPLE)


class OutageCrossingTest(unittest.TestCase):
    def test_all_members_serve_again_without_an_operator_or_a_repair(self):
        cells = selected_cells()
        self.assertTrue(cells)
        failed, times_s = [], []
        with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("WORKERS", 4))) as pool:
            for cell, (recovery_s, text) in zip(cells, pool.map(outcome_of, cells)):
                print(cell, text, flush=True)
                if recovery_s is None:
                    failed.append(str(cell))
                else:
                    times_s.append(recovery_s)
        print(f"{len(failed)} of {len(cells)} cells failed")
        if times_s:
            print(f"from the end of the outage until all members serve: "
                  f"median {statistics.median(times_s):.1f} s, worst {max(times_s):.1f} s")
        self.assertEqual(failed, [])

    def test_each_kind_meets_each_event_on_each_set_of_members(self):
        self.assertEqual({(cell.kind, cell.event, cell.members) for cell in CELLS},
                         set(itertools.product(KINDS, EVENTS, MEMBERS)))


if __name__ == "__main__":
    unittest.main()
