"""Runs x86-64 and arm64 nodes in one cluster. Run it through `make arm64-test`."""

import os
import random
import re
import subprocess
import sys
import time
import unittest
from unittest import mock

import dataset
from nodes import Nodes, check, info, lead, released_binary
from servers import HOST, ROOT, end_on_signals, metastore_binary
from support.clients import Client, address
from support.versions import newest_machine_version
from support.waiting import until

NUMBERS = (ROOT / "tests/server/known_numbers.lua").read_text()
SCRATCH_DB = 3  # not among dataset.DATABASES
X86, ARM = 0, 2  # indexes of nodes
# Emulation is slow, and a short log forces snapshots.
ELECTION_TIMEOUT_S = 3
OPTIONS = ("--election-timeout", str(1000 * ELECTION_TIMEOUT_S), "--request-timeout", "60000",
           "--log-retain", "0", "--log-flush", "1mb")


class MixedClusterTest(unittest.TestCase):
    maxDiff = None

    def start(self, x86_binary):
        """Starts three x86-64 nodes, then moves one to arm64 with its data directory."""
        self.running = self.enterContext(Nodes())
        self.arm_binary = self.running.directory / "metaStore-arm64"
        self.arm_binary.write_text(f'#!/bin/sh\nexec {os.environ["ARM64_METASTORE"]} "$@"\n')
        self.arm_binary.chmod(0o755)
        with mock.patch.dict(os.environ, METASTORE=x86_binary):
            self.nodes = self.running.metastore(3, extra=OPTIONS)
        dataset.write(self.nodes[X86], "before")
        self.nodes[ARM] = self.running.replace(self.nodes[ARM], self.arm_binary)

    def tearDown(self):
        for node in self.running.all:
            self.assertIsNone(node.process.poll(), f"{node.name} exited:\n{node.log_tail()}")

    def version(self):
        return int(info(self.nodes[ARM], "raft_state_machine_version"))

    def assert_numbers_agree(self):
        """Each node replies with the results that it computed itself."""
        x86, arm = (Client(self.nodes[index], db=SCRATCH_DB) for index in (X86, ARM))
        for workload in re.findall(r"function workloads\.(\w+)", NUMBERS):
            command = ("EVAL", NUMBERS, 1, workload, "results")
            for actual, expected in zip(arm(*command), x86(*command), strict=True):
                self.assertEqual(actual, expected, workload)

    def assert_digests_agree(self):
        call = Client(self.nodes[ARM], db=SCRATCH_DB)
        applied = max(int(info(node, "raft_applied_index")) for node in self.nodes)
        until(lambda: call("INCR", "progress")
              and all(int(info(node, "raft_state_compared_index")) >= applied
                      for node in self.nodes), "comparison of the state digests")
        for node in self.nodes:
            self.assertIn(info(node, "raft_state_differs"), ("", "0"))

    def assert_replicas_agree(self):
        self.assertEqual(dataset.describe(self.nodes[ARM]), dataset.describe(self.nodes[X86]))
        self.assert_digests_agree()

    def test_results_agree_before_and_after_an_upgrade(self):
        self.start(released_binary())
        self.assert_numbers_agree()
        self.assert_replicas_agree()
        (alone,) = self.running.released(1, "alone")
        self.assertEqual(self.version(), int(info(alone, "raft_state_machine_version")))
        for index in range(ARM):
            self.nodes[index] = self.running.replace(self.nodes[index], metastore_binary())
        lead(self.nodes, ARM)
        dataset.write(self.nodes[X86], "after")
        self.assertEqual(self.version(), newest_machine_version())
        self.assert_numbers_agree()
        self.assert_replicas_agree()

    def test_snapshots_pass_in_both_directions(self):
        self.start(metastore_binary())
        filler = random.Random(1).randbytes(1 << 20)
        for sender, receiver in ((X86, ARM), (ARM, X86)):
            lead(self.nodes, sender)
            self.running.kill(self.nodes[receiver])
            leader = self.nodes[sender]
            dataset.write(leader, f"from{sender}")
            missed = int(info(leader, "raft_applied_index"))
            call = Client(leader, db=SCRATCH_DB)
            until(lambda: call("SET", "filler", filler)
                  and int(info(leader, "raft_log_first")) > missed, "log compaction")
            node = self.nodes[receiver] = self.running.restart(self.nodes[receiver])
            until(lambda: int(info(node, "raft_snapshots_installed")) > 0, "a snapshot")
            self.assert_replicas_agree()
        self.running.stop(self.nodes)
        check(self.arm_binary, self.nodes[X86].data)
        check(metastore_binary(), self.nodes[ARM].data)

    def test_random_commands_give_equal_replies_and_digests(self):
        self.start(metastore_binary())
        (reference,) = self.running.metastore(name="reference")
        # Under load the emulated node always lags, and a node that has lagged since its start
        # refuses writes in slow pipelines. That ends after two election timeouts without a lag.
        self.assert_digests_agree()
        time.sleep(4 * ELECTION_TIMEOUT_S)
        subprocess.run([sys.executable, ROOT / "tests/compat/differential.py",
                        address(reference), f"{HOST}:{self.nodes[ARM].port}",
                        "--commands", "10000", "--seed", "1", "--tolerance-ms", "30000"],
                       check=True)
        self.assert_digests_agree()


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
