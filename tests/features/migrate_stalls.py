"""`metaStore migrate` keeps to --max-pause when a node or a standby is lost or hangs."""

import re
import signal
import sys
import threading
import time
import unittest

from migrate_support import RollbackCase, refuses_writes
from servers import end_on_signals
from support.clients import info, run, script
from support.waiting import by_role, until

MAX_PAUSE_S = 2
CLOSE = b"read-only\r\n$3\r\nyes"


def is_closed(node):
    return run(node, "CONFIG", "GET", "read-only")[1] == b"yes"


class StallCase(RollbackCase):
    def stall(self, server):
        server.process.send_signal(signal.SIGSTOP)
        self.stack.callback(self.resume, server)

    def resume(self, server):
        server.process.send_signal(signal.SIGCONT)

    def once(self, tap, condition, action):
        """Runs `action` before the first request that meets the condition. Returns an event."""
        done, first = threading.Event(), threading.Lock()

        def hook(request):
            if condition(request) and first.acquire(blocking=False):
                self.fault_at = time.monotonic()
                action()
                done.set()

        tap.hook = hook
        return done

    def assert_opens_in_time(self, node, fault, bound_s=MAX_PAUSE_S):
        self.assertTrue(fault.wait(60))
        until(lambda: run(node, "SET", "k", "open") == b"OK")
        pause = time.monotonic() - self.fault_at
        print(f"pause {pause:.2f} s ", end="", file=sys.stderr)
        self.assertLess(pause, bound_s)

    def assert_fails(self, process, text):
        output = process.communicate(timeout=120)[0]
        self.assertEqual(process.returncode, 1, output)
        self.assertIn(text, output)


class OldClusterTest(StallCase):
    def setUp(self):
        super().setUp()
        self.old = self.servers.metastore(3, "old")
        self.leader, self.follower, _ = by_role(self.old)
        run(self.leader, "SET", "old", 1)

    def cut_over(self, named, fault):
        """The fault comes as soon as the fence is up, so the cutover cannot end."""
        source = self.tap(named)
        seen = []
        done = self.once(source, lambda request: seen or CLOSE in request and seen.append(1), fault)
        return self.start(source, "--max-pause", MAX_PAUSE_S), done

    def assert_moves(self, source):
        self.migrate(source, "--flush")
        self.assertEqual(script(self.node, "GET old;SET new 1"), [b"1", b"OK"])
        self.assertIn("read only", run(source, "SET", "late", 1))

    def check_loss(self, named, other, bound_s):
        process, fault = self.cut_over(named, lambda: self.servers.kill(named))
        self.assert_opens_in_time(other, fault, bound_s)
        self.assert_fails(process, "the source takes writes")
        self.assert_moves(other)

    def test_another_node_lifts_the_fence_when_the_named_one_dies(self):
        self.check_loss(self.follower, self.leader, MAX_PAUSE_S)

    def test_the_fence_is_lifted_after_the_election_when_the_named_leader_dies(self):
        self.check_loss(self.leader, self.follower, 30)

    def test_a_node_that_hangs_does_not_lift_the_fence_of_a_later_run(self):
        process, fault = self.cut_over(self.follower, lambda: self.stall(self.follower))
        self.assert_opens_in_time(self.leader, fault)
        for line in process.stdout:
            if "the source takes writes" in line:
                break
        self.assert_moves(self.leader)
        self.resume(self.follower)
        self.assert_fails(process, "--max-pause")
        self.assertTrue(is_closed(self.leader))

    def test_a_fence_that_a_node_raises_when_it_resumes_is_lifted(self):
        source = self.tap(self.follower)
        self.once(source, lambda request: CLOSE in request, lambda: self.stall(self.follower))
        process = self.start(source, "--max-pause", MAX_PAUSE_S)
        for line in process.stdout:
            if "the source takes writes" in line:
                break
        self.resume(self.follower)
        self.assert_fails(process, "--max-pause")
        self.assertEqual(run(self.leader, "SET", "k", 1), b"OK")

    def leave_fence(self):
        """Leaves what remains when the command, its guard and the named node die in the cutover."""
        source = self.tap(self.follower)
        self.migrate(source, "--no-cutover")
        requests = []
        source.hook = lambda request: requests.append(request) or CLOSE in request
        self.assertIn("cancelled", self.migrate(source, code=1))
        self.servers.kill(self.follower)
        tag = re.search(rb"migrated-to-\d+", b"".join(requests))[0]
        run(self.leader, "ACL", "SETUSER", tag)
        run(self.leader, "CONFIG", "SET", "read-only", "yes")

    def test_a_run_through_another_node_resolves_a_fence_that_was_left(self):
        self.leave_fence()
        self.assert_moves(self.leader)

    def test_a_rollback_through_another_node_ends_the_import(self):
        self.leave_fence()
        self.assertIn("import has ended", self.migrate(self.leader, "--rollback"))
        self.assertEqual(run(self.leader, "SET", "k", 1), b"OK")


class RollbackTest(StallCase):
    nodes_wanted = 3

    def setUp(self):
        super().setUp()
        self.leader, self.node, _ = by_role(self.nodes)
        self.master = self.redis()
        run(self.master, "SET", "old", 1)
        self.migrate(self.master, "--standby")
        self.target = self.tap(self.node)

    def roll_back(self, source=None):
        return self.start(source or self.master, "--rollback", "--max-pause", MAX_PAUSE_S,
                          target=self.target)

    def after_closing(self, action):
        seen = []
        return self.once(self.target, lambda request: seen or CLOSE in request and seen.append(1),
                         action)

    def test_a_standby_that_hangs_does_not_prolong_the_pause(self):
        fault = self.after_closing(lambda: self.stall(self.master))
        process = self.roll_back()
        self.assert_opens_in_time(self.leader, fault)
        self.assert_fails(process, "the cluster takes writes")
        self.resume(self.master)
        self.migrate(self.master, "--rollback")
        self.assertEqual(run(self.master, "GET", "k"), b"open")

    def test_a_standby_that_hangs_at_its_promotion_does_not_prolong_the_pause(self):
        source = self.tap(self.master)
        fault = self.once(source, lambda request: b"REPLICAOF" in request,
                          lambda: self.stall(self.master))
        process = self.roll_back(source)
        self.assert_opens_in_time(self.leader, fault)
        self.assert_fails(process, "the cluster takes writes")
        self.resume(self.master)
        until(lambda: info(self.master)["role"] == "master")
        self.assertTrue(refuses_writes(self.master))
        self.migrate(self.master, "--rollback")
        self.assertEqual(run(self.master, "GET", "k"), b"open")

    def test_another_node_opens_the_cluster_when_the_named_one_hangs(self):
        fault = self.after_closing(lambda: self.stall(self.node))
        process = self.roll_back()
        self.assert_opens_in_time(self.leader, fault)
        self.assert_fails(process, "the cluster takes writes")

    def test_a_slow_source_that_another_run_has_opened_keeps_the_cluster_read_only(self):
        source = self.tap(self.master)

        def overtake():
            self.migrate(self.master, "--rollback")
            source.hook = lambda request: time.sleep(0.6)
            time.sleep(MAX_PAUSE_S)

        fault = self.after_closing(overtake)
        self.assert_fails(self.roll_back(source), "--max-pause")
        self.assertTrue(fault.wait(60))
        self.assertFalse(refuses_writes(self.master))
        self.assertTrue(is_closed(self.leader))

    def test_the_source_stays_closed_if_another_client_has_opened_the_cluster(self):
        self.after_closing(lambda: run(self.leader, "CONFIG", "SET", "read-only", "no"))
        self.assert_fails(self.roll_back(), "another client has let the cluster take writes")
        self.assertIsInstance(run(self.master, "SET", "k", 1), str)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
