"""What the tests of storage outages share. PATIENCE is the longest wait in seconds."""

import concurrent.futures
import os
import unittest

from support import outages, waiting
from support.clients import run
from support.damage import has_all_values
from support.outages import NO_ANSWER, OutageServers, log_of
from support.web import readiness

PATIENCE_S = float(os.environ.get("PATIENCE", waiting.PATIENCE_S))


def until(node, condition, what):
    """Fails at once if the node exits."""
    def check():
        assert node.process.poll() is None, (
            f"{node.name} has exited with {node.process.poll()}:\n{node.log_tail()}")
        return condition()

    return waiting.until(check, what, ignoring=NO_ANSWER, explain=node.log_tail,
                         patience_s=PATIENCE_S, poll_s=0.05)


def await_service(node):
    until(node, lambda: readiness(node) == 200 and run(node, "SET after 1") == b"OK"
          and has_all_values(node), f"{node.name} to serve")


def filled(servers, count=1):
    nodes = servers.metastore(count, extra=["--scrub-rate", "0", "--replace-empty-member", "yes"])
    outages.fill_and_settle(nodes)
    return nodes


class OutageTestCase(unittest.TestCase):
    def for_each(self, variants, check):
        """Calls `check` with new servers for each variant. They mostly wait, so all run at once."""
        def call(variant):
            with OutageServers() as servers:
                check(servers, variant)

        with concurrent.futures.ThreadPoolExecutor(len(variants)) as pool:
            for variant, future in [(variant, pool.submit(call, variant)) for variant in variants]:
                with self.subTest(variant):
                    future.result()

    def assert_unharmed(self, node):
        outages.check_nothing_was_repaired(node)
        outages.check_no_destructive_advice(node)
        self.assertNotIn("restarting", log_of(node))
