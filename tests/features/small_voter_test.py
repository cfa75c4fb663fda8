"""Two ordinary nodes and a third of 512 MB with priority 0, as docs/operating/hardware.md has it.

The third runs in a memory cgroup, or without one sizes itself for the same memory. SMALL_VOTER_MB
sets the amount of data in the long test.
"""

import os
import unittest
from random import Random

import redis

from servers import Servers, ask, end_on_signals
from support import cgroups, small_nodes
from support.clients import connect
from support.resp import info_texts
from support.small_nodes import MB
from support.waiting import leader_of, until, until_writable

SMALL_BYTES = 512 * MB
DATA_MB = int(os.environ.get("SMALL_VOTER_MB", 1024))
KEYS_PER_MB = 1024
TIMEOUT_S = 300


class TwoAndASmallOne(Servers):
    group = None

    def _start(self, name, command, port, http_port):
        if not name.endswith("-3"):
            options, prefix = ["--node-memory", "4gb"], ()
        elif self.group:
            options, prefix = ["--replica-priority", "0"], self.group.prefix
        else:
            options, prefix = ["--replica-priority", "0", "--node-memory", str(SMALL_BYTES)], ()
        server = super()._start(name, [*prefix, *command, *options], port, http_port)
        server.command = command
        return server


def megabyte(number):
    """Keys of 1 KB that do not compress."""
    random = Random(number)
    return {f"{number}:{key}": random.randbytes(MB // KEYS_PER_MB) for key in range(KEYS_PER_MB)}


class SmallVoterTest(unittest.TestCase):
    def setUp(self):
        try:
            self.group = self.enterContext(cgroups.MemoryGroup(SMALL_BYTES))
        except cgroups.Unavailable:
            self.group = None
        self.servers = self.enterContext(TwoAndASmallOne())
        self.servers.group = self.group
        *ordinary, self.small = self.servers.metastore(3)
        self.leader = leader_of(ordinary)
        (self.other,) = (node for node in ordinary if node is not self.leader)

    def assert_within_its_memory(self):
        peak, total = small_nodes.peak_bytes(self.small), small_nodes.total_bytes(self.small)
        print(f"\n  the small node's peak is {peak // MB} MB", "in" if self.group else "without",
              "a cgroup", flush=True)
        self.assertLessEqual(peak, total)
        self.assertLessEqual(total, SMALL_BYTES)
        self.assertFalse(self.group and self.group.oom_kills())

    def write(self, node, numbers):
        client = connect(node, TIMEOUT_S)
        for number in numbers:
            until(lambda: client.mset(megabyte(number)), ignoring=redis.RedisError)

    def assert_has(self, node, numbers):
        client = connect(node, TIMEOUT_S)
        for number in numbers:
            expected = megabyte(number)
            found = until(lambda: client.mget(expected), ignoring=redis.RedisError)
            self.assertTrue(found == list(expected.values()), f"{node.name} lacks part {number}")

    def test_the_other_ordinary_node_takes_over(self):
        self.write(self.leader, range(4))
        self.servers.kill(self.leader)
        leader_of([self.other])
        self.write(self.other, range(4, 8))
        self.assert_has(self.other, range(8))

    def test_the_small_node_passes_on_the_writes_that_only_it_has(self):
        self.servers.kill(self.other)
        self.write(self.leader, range(4))
        self.servers.kill(self.leader)
        returned = self.servers.restart(self.other)
        leader_of([returned])
        self.assert_has(returned, range(4))

    def test_its_memory_limits_the_commands_of_all_nodes_even_while_it_is_down(self):
        def budget_mb():
            return int(info_texts(self.leader, "raft")["raft_command_memory"]) // MB

        until(lambda: budget_mb() == 320, explain=budget_mb)
        client = connect(self.leader, TIMEOUT_S)
        client.set("large", Random(1).randbytes(64 * MB))
        until(lambda: ask(self.small.port, "STRLEN large") == f":{64 * MB}")
        self.assert_within_its_memory()
        self.servers.kill(self.small)
        until_writable(self.leader)
        with self.assertRaisesRegex(redis.ResponseError, "command-memory"):
            connect(self.leader, TIMEOUT_S).set("too-large", bytes(206 * MB))
        self.assertEqual(budget_mb(), 320)

    def test_it_stores_more_than_its_memory_and_is_half_of_the_majority(self):
        self.write(self.leader, range(DATA_MB // 2))
        self.servers.kill(self.leader)
        leader_of([self.other])
        self.write(self.other, range(DATA_MB // 2, DATA_MB))
        self.assert_has(self.small, range(DATA_MB))
        self.assert_within_its_memory()


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
