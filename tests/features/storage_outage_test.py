"""A node outlasts an outage of its storage, and stays with the directory that it has locked.

outage_crossing_test.py crosses outages with the events during them. PATIENCE is the longest wait in
seconds.
"""

import shutil
import unittest

from backup_support import has_alarm
from outage_support import PATIENCE_S, OutageTestCase, await_service, filled, until
from support import outages, waiting
from support.background import repeating
from support.clients import Client, run
from support.damage import REFUSALS, VALUES
from support.nodes import stopped
from support.outages import KINDS, NO_ANSWER, OutageServers, log_of
from support.web import http_status, readiness, request

UNAVAILABLE = "the storage is unavailable"
AWAITS_SNAPSHOT = "serves no clients until it has a snapshot"
AWAITS_REPLACEMENT = "asks the leader to replace it"
READABLE_AGAIN = "can be read again"
# What takes the place of a data directory that has been renamed.
SUBSTITUTES = {
    "an empty directory": lambda moved, path: path.mkdir(),
    "a copy": shutil.copytree,
    "nothing": lambda moved, path: None,
}


def await_message(node, text):
    until(node, lambda: text in log_of(node), f"the message {text!r}")


def exit_code(node):
    waiting.until(lambda: node.process.poll() is not None, "the exit", explain=node.log_tail,
                  patience_s=PATIENCE_S)
    return node.process.returncode


def start_during_outage(servers, node, kind, pattern=None):
    servers.kill(node)
    servers.begin_outage(node, kind, pattern)
    servers.relaunch(node)


def send_uncached_read(node):
    """Returns the client when the node has met the outage."""
    client = Client(node, timeout_s=PATIENCE_S)
    client.send("GET blob:3")
    await_message(node, UNAVAILABLE)
    return client


def snapshot_of(path):
    """A directory's modification time also shows a file that was created and deleted again."""
    paths = [path, *path.rglob("*")] if path.exists() else []
    return {str(each): (each.stat().st_size, each.stat().st_mtime_ns) for each in paths}


class UnavailableStorageTest(OutageTestCase):
    def test_an_idle_node_raises_the_alarm_and_clears_it(self):
        def check(servers, kind):
            (node,) = filled(servers)
            servers.begin_outage(node, kind)
            until(node, lambda: has_alarm(node, "storage_unavailable"), "the alarm")
            await_message(node, UNAVAILABLE)
            self.assertEqual((readiness(node), http_status(node, "/-/live")), (503, 200))
            servers.end_outage(node)
            until(node, lambda: not has_alarm(node, "storage_unavailable"), "the alarm's end")
            await_service(node)
            self.assert_unharmed(node)

        self.for_each(KINDS, check)

    def test_a_starting_node_waits_and_then_serves(self):
        def check(servers, kind):
            (node,) = filled(servers)
            start_during_outage(servers, node, kind)
            await_message(node, UNAVAILABLE)
            until(node, lambda: UNAVAILABLE in request(node, "/-/ready")[1], "the probe's reason")
            status, text, _ = request(node, "/-/ready")
            self.assertEqual((status, text.strip()), (503, f"not ready: {UNAVAILABLE}"))
            self.assertEqual(http_status(node, "/-/live"), 200)
            servers.end_outage(node)
            await_service(node)
            self.assert_unharmed(node)

        self.for_each(KINDS, check)

    def test_a_read_waits_and_then_succeeds(self):
        def check(servers, kind):
            (node,) = filled(servers)
            servers.begin_outage(node, kind)
            with send_uncached_read(node) as client:
                until(node, lambda: readiness(node) == 503, "the failure of the probe")
                self.assertEqual(http_status(node, "/-/live"), 200)
                self.assertFalse(client.can_read(), "the read has not waited")
                servers.end_outage(node)
                self.assertEqual(client.read(), VALUES["blob:3"])
            await_service(node)
            self.assert_unharmed(node)

        self.for_each(KINDS, check)

    def test_sigterm_ends_a_node_that_waits_at_its_start(self):
        def check(servers, kind):
            (node,) = filled(servers)
            start_during_outage(servers, node, kind)
            await_message(node, UNAVAILABLE)
            self.assert_stops_and_starts_again(servers, node)

        self.for_each(KINDS, check)

    def test_sigterm_ends_a_node_while_a_read_waits(self):
        def check(servers, kind):
            (node,) = filled(servers)
            servers.begin_outage(node, kind)
            with send_uncached_read(node):
                self.assert_stops_and_starts_again(servers, node)

        self.for_each(KINDS, check)

    def assert_stops_and_starts_again(self, servers, node):
        node.process.terminate()
        self.assertEqual(exit_code(node), 0, node.log_tail())
        servers.end_outage(node)
        servers.relaunch(node)
        await_service(node)
        self.assert_unharmed(node)


class ProvisionalVerdictTest(OutageTestCase):
    """Reads of some files fail while the rest of the storage works, as with a bad sector."""

    def test_members_that_wait_for_a_repair_return_when_their_files_verify(self):
        verdicts = {"db/*/*.sst": AWAITS_SNAPSHOT, "raft/*.log": AWAITS_REPLACEMENT,
                    "IDENTITY": AWAITS_REPLACEMENT}

        def check(servers, files):
            nodes = filled(servers, 3)
            self.assertEqual(run(nodes[0], "SET unflushed 1"), b"OK")
            for node in nodes:
                node.process.kill()
            for node in nodes:
                start_during_outage(servers, node, "sectors", node.data / files)
            for node in nodes:
                await_message(node, verdicts[files])
            # Each verifies while the others are suspended. Otherwise the first ones could elect a
            # leader, which would rightly repair a member that has not looked at its files again.
            for node in nodes:
                with stopped(*(other for other in nodes if other is not node), wait=True):
                    servers.end_outage(node)
                    await_message(node, READABLE_AGAIN)
            for node in nodes:
                await_service(node)
                self.assertEqual(run(node, "GET unflushed"), b"1")
            for node in nodes:
                outages.check_nothing_was_repaired(node)

        self.for_each(verdicts, check)

    def test_a_single_node_clears_the_alarm_when_its_state_verifies(self):
        with OutageServers() as servers:
            (node,) = filled(servers)
            servers.begin_outage(node, "sectors", node.data / "db/*/*.blob")
            self.assertEqual(run(node, "SCRUB START"), b"OK")
            until(node, lambda: has_alarm(node, "state_damaged"), "the alarm")
            self.assertEqual(readiness(node), 503)
            self.assertFalse(has_alarm(node, "storage_unavailable"))
            servers.end_outage(node)
            await_service(node)
            self.assertFalse(has_alarm(node, "state_damaged"))
            self.assertFalse((node.data / "DAMAGED").exists())
            outages.check_nothing_was_repaired(node)


class MovedDirectoryTest(OutageTestCase):
    """Renaming the data directory stands for a lazy unmount of its volume."""

    def move(self, node, substitute):
        """Returns a snapshot of what the path names now."""
        with stopped(node, wait=True):
            node.data.rename(self.moved(node))
            SUBSTITUTES[substitute](self.moved(node), node.data)
            return snapshot_of(node.data)

    def moved(self, node):
        return node.data.with_name("moved")

    def assert_exits_and_leaves_the_path_alone(self, node, snapshot):
        self.assertEqual(exit_code(node), 4, node.log_tail())
        self.assertEqual(snapshot_of(node.data), snapshot)

    def move_back_and_start(self, servers, node):
        shutil.rmtree(node.data, ignore_errors=True)
        self.moved(node).rename(node.data)
        servers.relaunch(node)
        await_service(node)
        outages.check_nothing_was_repaired(node)

    def test_a_node_exits_under_a_writing_client_and_loses_no_write(self):
        def check(servers, substitute):
            (node,) = filled(servers)
            counts = [0]

            def write():
                # The padding soon fills a log file, so that the node must create the next one.
                try:
                    _, reply = client.pipeline(("SET padding", bytes(64 << 10)), "INCR count")
                except NO_ANSWER:
                    return exit_code(node)
                if not str(reply).startswith(REFUSALS):
                    self.assertGreater(reply, counts[-1])
                    counts.append(reply)

            with Client(node, errors_as_text=True) as client, repeating(write):
                until(node, lambda: counts[-1], "the first write")
                self.assert_exits_and_leaves_the_path_alone(node, self.move(node, substitute))
            self.move_back_and_start(servers, node)
            self.assertGreaterEqual(int(run(node, "GET count")), counts[-1])

        self.for_each(SUBSTITUTES, check)

    def test_a_node_exits_while_it_waits_at_its_start(self):
        def wait(servers, node, pattern):
            start_during_outage(servers, node, "syncs", pattern)
            await_message(node, UNAVAILABLE)

        self.check_move_during(wait)

    def test_a_node_exits_while_a_read_waits(self):
        def wait(servers, node, pattern):
            servers.begin_outage(node, "syncs", pattern)
            servers.reservations.enter_context(send_uncached_read(node))

        self.check_move_during(wait)

    def check_move_during(self, wait):
        def check(servers, substitute):
            (node,) = filled(servers)
            wait(servers, node, node.data.parent / f"@({node.data.name}|{self.moved(node).name})")
            snapshot = self.move(node, substitute)
            # The volume stays unavailable, and its substitute works.
            servers.begin_outage(node, "syncs", self.moved(node))
            self.assert_exits_and_leaves_the_path_alone(node, snapshot)
            servers.end_outage(node)
            self.move_back_and_start(servers, node)

        self.for_each(SUBSTITUTES, check)


if __name__ == "__main__":
    unittest.main()
