"""Restoring onto several machines, and next to a cluster that is still running."""

import itertools
import socket
import subprocess
import time
import unittest

import servers
from backup_support import await_archive, await_backup, contents, fill, url
from starting_support import StartingCase
from support.clients import connect
from support.nodes import flag

FAST = ("--election-timeout", "400")


class RestoreClusterTest(StartingCase):
    def start_restoring(self, name, *flags):
        cluster = ",".join(self.peer_urls(3))
        return [self.launch(f"{name}-{number}", "--id", number, "--cluster", cluster, *FAST, *flags)
                for number in (1, 2, 3)]

    def assert_restored(self, nodes, expected):
        for node in nodes:
            self.await_voter(node)
            self.assertEqual(contents(connect(node)), expected)

    def test_a_backup_of_another_id_becomes_three_voters(self):
        old = self.servers.metastore(2, extra=FAST)
        fill(connect(old[1]), 1)
        expected = contents(connect(old[1]))
        archive = self.directory / "archive"
        self.tool("backup", "--url", url(old[1]), "--output", archive)
        nodes = self.start_restoring("new", "--restore-from", archive)
        self.assert_restored(nodes, expected)
        for node in old:
            self.assertNotIn("another cluster", node.output.read_text())

        # The same command restarts a node, and does not restore again.
        connect(nodes[0]).set("later", 1)
        self.servers.stop(nodes[:1])
        self.assertEqual(connect(nodes[1]).incr("later"), 2)
        self.assertEqual(connect(self.servers.restart(nodes[0])).get("later"), b"2")

        self.servers.stop(old)
        stale = self.launch(old[0].name, "--restore-from", archive)
        self.assert_refused(stale, 1, "holds other data")

    def test_an_interrupted_tool_never_calls_a_clean_backup_damaged(self):
        (node,) = self.start_archiving(extra=FAST)
        for _ in range(4):
            connect(node).eval("for i = 1, 10000000 do end return redis.call('INCR', 'n')", 0)
            await_archive(node)
        self.servers.stop([node])
        commands = [("restore", "--data-dir", self.directory / "restored"), ("check",),
                    ("export", "--output", self.directory / "dump.rdb")]
        outputs = []
        for command in commands:
            # Later and later, until the signal comes too late.
            for step in itertools.count():
                process = subprocess.Popen(
                    [servers.metastore_binary(), *command, "--from", self.store], text=True,
                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
                time.sleep(0.01 * 1.4**step)
                process.terminate()
                outputs.append(process.communicate()[0])
                self.assertNotRegex(outputs[-1], "intact|damage|unknown|finding")
                if process.returncode == 0:
                    break
        self.assertIn("metaStore restore: interrupted\n", outputs)

    def test_a_point_in_time_and_a_second_restore_from_the_same_directory(self):
        (old,) = self.start_archiving(extra=FAST)
        connect(old).set("k", "first")
        connect(old).flushall()
        self.servers.stop([old])
        position, stamp, *_ = self.tool("log", "--from", self.store, "--match", "flushall").split()
        nodes = self.start_restoring("new", "--restore-from", self.store, "--restore-until",
                                     position, "--backup-dir", self.store, "--log-archive", "yes")
        for node in nodes:
            self.await_voter(node)
            self.assertEqual(connect(node).get("k"), b"first")
        await_backup(nodes[0])
        connect(nodes[0]).set("k", "second")
        for node in nodes:
            self.servers.stop([node])
        self.assertEqual(len(list(self.store.iterdir())), 2)
        self.assertIn("Using ", self.tool("restore", "--from", self.store, "--list"))
        self.assertEqual(self.restore("--from", self.store).get("k"), b"second")
        self.assertIn("FLUSHALL", self.tool("log", "--from", self.store, "--since", stamp))

    def test_clusters_that_ran_at_the_same_time_need_a_choice(self):
        (old,) = self.start_archiving(extra=FAST)
        self.tool("restore", "--from", self.store, "--data-dir", self.directory / "copy",
                  "--id", 7, "--peer-url", self.peer_urls(1)[0])
        copy = self.launch("copy", "--backup-dir", self.store, *FAST)
        self.await_voter(copy)
        self.await_log(copy, "node 7 of cluster")
        await_backup(copy)
        connect(old).set("later", time.time())
        await_archive(old)
        self.assertIn("several clusters", self.refused_restore("--from", self.store))

    def test_a_failed_restore_founds_no_cluster(self):
        first, *others = self.start_restoring("new", "--restore-from", self.directory / "absent")
        self.assert_refused(first, 1, "the restore failed")
        for node in (first, *others):
            self.assertFalse((node.data / "IDENTITY").exists())
        self.assertIn("needs restore-from", self.tool("check-config", "--restore-until", 5, code=2))

    def test_a_restored_node_does_not_call_its_former_cluster(self):
        old = self.servers.metastore(2, extra=FAST)
        archive = self.directory / "archive"
        self.tool("backup", "--url", url(old[0]), "--output", archive)
        for node in old:
            self.servers.kill(node)
        port = int(flag(old[1], "--cluster").rsplit(":", 1)[1])
        with socket.create_server((servers.HOST, port)) as former_member:
            self.restore("--from", archive)
            former_member.setblocking(False)
            self.assertRaises(BlockingIOError, former_member.accept)

    def test_the_log_listing_says_when_entries_are_not_archived_yet(self):
        (node,) = self.servers.metastore(extra=[
            "--backup-dir", str(self.store), "--log-archive", "yes",
            "--log-archive-interval", "100", *FAST])
        await_backup(node)
        await_archive(node)
        self.assertIn("not archived yet", self.tool("log", "--from", self.store))
        self.servers.kill(node)
        self.assertIn("not archived yet", self.tool("log", "--from", self.store))
        node = self.servers.restart(node)
        connect(node).flushall()
        self.servers.stop([node])
        self.assertTrue(self.tool("log", "--from", self.store).endswith(" FLUSHALL\n"))
        self.assertIn("The archive ends at", self.tool("log", "--from", self.store, "--match", "x"))


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
