"""Unread replies on disk, local commands in transactions, commands that use files, and data that
is larger than the caches never make an I/O thread wait."""

import os
import select
import socket
import tempfile
import unittest
from pathlib import Path

from servers import HOST, ask
from slow_disk_support import SlowDiskTest, value
from support.certificates import self_signed
from support.waiting import PATIENCE_S, until


class WaitsTest(SlowDiskTest):
    def hang(self, lines):
        self.disk.hang_next = 1
        connection = self.send(lines)
        until(lambda: self.disk.hanging == 1)
        return connection

    def check_others_are_served_and_release(self):
        self.assertEqual(ask(self.node.port, "PING"), "+PONG")
        self.assertEqual(self.open("/-/live").getresponse().status, 200)
        self.assertEqual(self.disk.hanging, 1)
        self.disk.release()
        until(lambda: self.disk.hanging == 0)
        self.assertEqual(self.disk.io_reads, 0)

    @staticmethod
    def rest_of(connection):
        connection.shutdown(socket.SHUT_WR)
        with connection.makefile("rb") as replies:
            return replies.read()


class SpilledRepliesTest(WaitsTest):
    OPTIONS = ("--output-memory", "1mb")

    def test_a_hung_read_of_the_spill_file_blocks_only_its_client(self):
        self.client.get("long")
        self.disk.reset_counters()
        self.disk.delay_us = 1
        reply = b"$1048576\r\n" + value(0, 1 << 20) + b"\r\n"
        slow = self.hang("GETEX long PERSIST\r\nECHO a\r\n" * 8 + "PING")
        self.check_others_are_served_and_release()
        self.assertTrue(self.rest_of(slow) == (reply + b"$1\r\na\r\n") * 8 + b"+PONG\r\n")
        self.assertEqual(self.disk.io_reads, 0)


class HeldRepliesTest(WaitsTest):
    """A write's reply does not wait for a read that apply has deferred."""

    def received_while_hanging(self, read):
        """If a background job meets the hang instead, this may be any part of the replies."""
        self.disk.release()
        until(lambda: self.disk.hanging == 0)
        self.empty_caches()
        self.client.set("written", 1)
        slow = self.hang(f"SET written 2\r\n{read}")
        for _ in range(2):  # the iteration that has taken the read is over after these
            self.assertEqual(ask(self.node.port, "PING"), "+PONG")
        return slow.recv(100) if select.select([slow], [], [], 0)[0] else b""

    def test_a_hung_read_does_not_hold_back_the_write_before_it(self):
        script = """EVAL_RO "return redis.call('hget', 'hash', 'f77')" 0"""
        for read in [script, "MULTI\r\nHGET hash f77\r\nEXEC"]:
            with self.subTest(read):
                queued = b"+OK\r\n+QUEUED\r\n" if "MULTI" in read else b""
                until(lambda: self.received_while_hanging(read) == b"+OK\r\n" + queued)
                self.check_others_are_served_and_release()


class TransactionsTest(WaitsTest):
    def hang_cold(self, lines, warm="k1"):
        """Background jobs may load a report's few records first, so this may take several tries."""
        def attempt():
            self.disk.release()
            self.empty_caches()
            self.client.get(warm)
            self.disk.hang_next = 1
            connection = self.send(lines + "\r\nPING finished")

            def is_answered():
                readable = select.select([connection], [], [], 0)[0]
                return readable and b"finished" in connection.recv(1 << 16, socket.MSG_PEEK)

            until(lambda: self.disk.hanging == 1 or is_answered())
            return connection if self.disk.hanging == 1 else connection.close()

        return until(attempt)

    def test_a_report_blocks_only_its_transaction(self):
        for report, shows in [("INFO keyspace", b"db0:keys="), ("MEMORY STATS", b"keys.count"),
                              ("CONFIG GET maxmemory", b"maxmemory"),
                              ("CONFIG SET maxmemory 0", rb"\+OK")]:
            with self.subTest(report):
                slow = self.hang_cold(f"MULTI\r\nECHO a\r\n{report}\r\nECHO b\r\nEXEC")
                self.check_others_are_served_and_release()
                self.assertRegex(self.rest_of(slow),
                                 rb"(?s)\*3\r\n\$1\r\na\r\n.*%b.*\$1\r\nb\r\n\$8\r\nfin" % shows)

    def test_replies_and_effects_keep_their_order(self):
        for middle in ["STRLEN k1", "SETRANGE padded 199 x"]:
            with self.subTest(middle):
                self.configure("acllog-max-len", 1000, afterwards=128)
                self.empty_caches()
                lines = ["MULTI", middle, "INFO keyspace", "CONFIG GET acllog-max-len", middle,
                         "MEMORY STATS", "CONFIG SET acllog-max-len 2000", middle]
                for line in lines:
                    self.client.execute_command(*line.split())
                replies = self.client.execute_command("EXEC")
                self.assertIn(b"db0:keys=", replies.pop(1))
                self.assertIn(b"keys.count", replies.pop(3))
                self.assertEqual(replies, [200, [b"acllog-max-len", b"1000"], 200, b"OK", 200])
                self.assertEqual(self.disk.io_reads, 0)

    def test_an_invalidation_follows_the_reply_of_a_waiting_transaction(self):
        self.client.set("tracked", "old")
        slow = self.hang_cold("HELLO 3\r\nCLIENT TRACKING ON\r\n"
                              "MULTI\r\nMEMORY STATS\r\nGET tracked\r\nEXEC", warm="tracked")
        self.assertEqual(self.client.set("tracked", "new"), b"OK")
        self.check_others_are_served_and_release()
        self.assertRegex(self.rest_of(slow), rb"(?s)\r\nold\r\n.*invalidate")

    def test_a_client_may_leave_while_its_transaction_waits(self):
        slow = self.hang_cold("MULTI\r\nMEMORY STATS\r\nSUBSCRIBE news\r\nEXEC")
        self.assertEqual(ask(self.node.port, f"CLIENT KILL {HOST}:{slow.getsockname()[1]}"), "+OK")
        self.check_others_are_served_and_release()
        until(lambda: self.pending() == 0)
        until(lambda: self.client.publish("news", "a") == 0)


class SlotStatsTest(WaitsTest):
    OPTIONS = ("--cluster-enabled", "yes")

    def test_they_block_only_their_transaction(self):
        self.empty_caches()
        slow = self.hang("MULTI\r\nCLUSTER SLOT-STATS SLOTSRANGE 0 99\r\nEXEC")
        self.check_others_are_served_and_release()
        self.assertIn(b"*1\r\n*100\r\n", self.rest_of(slow))


class FilesTest(WaitsTest):
    @classmethod
    def setUpClass(cls):
        directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.users, cls.options = directory / "users.acl", directory / "node.conf"
        cls.users.write_text("")
        cls.options.write_text(f"aclfile {cls.users}\n")
        cls.OPTIONS = ("--config", str(cls.options))
        super().setUpClass()

    def setUp(self):
        super().setUp()
        self.disk.reset_counters()
        self.disk.syncs = self.disk.delay_us = 1

    def test_config_rewrite_blocks_only_its_client(self):
        slow = self.hang("CONFIG SET timeout 1000\r\nMULTI\r\nCONFIG REWRITE\r\n"
                         "CONFIG SET timeout 0\r\nEXEC")
        self.assertEqual(self.client.config_get("timeout"), [b"timeout", b"1000"])
        self.check_others_are_served_and_release()
        self.assertTrue(self.rest_of(slow).endswith(b"*2\r\n+OK\r\n+OK\r\n"))
        self.assertIn("timeout 1000", self.options.read_text())

    def test_a_rewrite_that_has_waited_for_another_saves_the_latest_values(self):
        self.configure("lfu-log-factor", 11, afterwards=10)
        first = self.hang("CONFIG REWRITE")
        second = self.send("CONFIG REWRITE")
        until(lambda: self.pending() == 2)
        self.client.config_set("lfu-log-factor", 12)
        self.disk.release()
        self.assertEqual([self.rest_of(first), self.rest_of(second)], [b"+OK\r\n"] * 2)
        self.assertIn("lfu-log-factor 12", self.options.read_text())

    def test_an_acl_save_that_has_waited_for_another_saves_the_latest_users(self):
        self.client.execute_command("ACL", "SETUSER", "leaver", "on", "nopass")
        first = self.hang("ACL SAVE")
        second = self.send("ACL SAVE")
        until(lambda: self.pending() == 2)
        self.assertEqual(self.client.execute_command("ACL", "DELUSER", "leaver"), 1)
        self.disk.release()
        self.assertEqual([self.rest_of(first), self.rest_of(second)], [b"+OK\r\n"] * 2)
        self.assertNotIn("leaver", self.users.read_text())

    def test_acl_save_and_load_block_only_their_client(self):
        self.users.write_text("user loaded on nopass +ping\n")
        for line in ["ACL LOAD", "ACL SAVE"]:
            with self.subTest(line):
                slow = self.hang(line)
                self.client.execute_command("ACL", "SETUSER", "loaded", "+echo")
                self.assertEqual(self.client.execute_command("ACL", "USERS"),
                                 [b"default", b"loaded"])
                self.check_others_are_served_and_release()
                self.assertEqual(self.rest_of(slow), b"+OK\r\n")
        self.assertIn("+echo", self.users.read_text())

    def test_acl_load_reports_a_bad_file_before_the_next_reply(self):
        self.users.write_text("user loaded +nothing\n")
        self.assertRegex(self.rest_of(self.send("ACL LOAD\r\nPING")),
                         rb"^-ERR aclfile: .*no user was changed\r\n\+PONG\r\n$")


class TlsFilesTest(WaitsTest):
    @classmethod
    def setUpClass(cls):
        directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        certificate, key = self_signed(directory)
        cls.key, cls.pipe = Path(key), directory / "pipe"
        os.mkfifo(cls.pipe)
        cls.OPTIONS = ("--tls-http", "yes", "--tls-auth-clients", "no",
                       "--tls-key-file", key, "--tls-cert-file", certificate)
        super().setUpClass()

    def test_a_hung_key_file_blocks_only_its_client(self):
        slow = self.send(f"CONFIG SET timeout 1000 tls-key-file {self.pipe}\r\nCONFIG GET timeout")
        with self.pipe.open("wb") as pipe:  # this returns when the node has opened it too
            self.assertEqual(self.client.config_get("timeout"), [b"timeout", b"0"])
            pipe.write(self.key.read_bytes())
        self.assertEqual(self.rest_of(slow), b"+OK\r\n*2\r\n$7\r\ntimeout\r\n$4\r\n1000\r\n")
        self.assertEqual(self.client.config_get("tls-key-file")[1], bytes(self.pipe))
        self.client.config_set("tls-key-file", str(self.key), "timeout", 0)

    def test_a_refused_command_changes_nothing(self):
        before = self.client.config_get("tls-*", "timeout")
        for pairs, error in [("timeout 5 tls-key-file /absent", "Unable to update TLS"),
                             ("tls-protocols TLSv1.3 timeout x", "'timeout'"),
                             ("tls-protocols TLSv1.3 block-cache 900000gb", "'block-cache'"),
                             ("tls-protocols TLSv1.3 tls-protocols TLSv1.2", "duplicate")]:
            with self.subTest(pairs):
                self.assertIn(error, ask(self.node.port, f"CONFIG SET {pairs}"))
                self.assertEqual(self.client.config_get("tls-*", "timeout"), before)

    def test_it_keeps_its_place_in_a_transaction(self):
        lines = "MULTI\r\nCONFIG SET tls-ciphers HIGH\r\nCONFIG GET tls-ciphers\r\nEXEC"
        self.assertRegex(self.rest_of(self.send(lines)), rb"(?s)\*2\r\n\+OK\r\n.*HIGH\r\n$")


class LargerThanTheCachesTest(WaitsTest):
    OPTIONS = ("--block-cache", "1mb", "--record-cache", "0", "--page-cache", "0")
    NAMES = [f"big{i}" for i in range(100)]
    READ_ALL = "".join(["MULTI\r\n", *(f"BITCOUNT {name}\r\n" for name in NAMES),
                        "GET absent\r\nEXEC"])

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        with cls.connect() as client:
            client.mset({name: value(name, 30_000) for name in cls.NAMES})
            for i in range(1, 4):
                client.xadd("wide", {"f": value(i, 1 << 20)}, id=f"{i}-0")

    def test_a_tracked_read_is_answered_and_invalidated(self):
        self.empty_caches()
        reader = self.send("HELLO 3\r\nCLIENT TRACKING ON\r\n" + self.READ_ALL)
        with reader.makefile("rb") as lines:
            self.assertIn(b"*101\r\n", lines)
            self.assertEqual(self.disk.io_reads, 0)
            self.client.set("big0", value(1, 30_000))
            self.assertIn(b"invalidate\r\n", lines)

    def test_a_watch_notices_a_later_change_and_no_other(self):
        for changes in (False, True):
            self.empty_caches()
            self.client.execute_command("WATCH", *self.NAMES)
            if changes:
                self.assertEqual(ask(self.node.port, "APPEND big7 x"), ":30001")
            replies = [self.client.execute_command(word) for word in ("MULTI", "PING", "EXEC")]
            self.assertEqual(replies[-1], None if changes else [b"PONG"])
            self.assertEqual(self.disk.io_reads, 0)

    def test_a_miss_is_notified_once(self):
        self.configure("notify-keyspace-events", "Em", afterwards="")
        with self.client.pubsub() as listener:
            listener.subscribe("__keyevent@0__:keymiss")
            listener.get_message(timeout=PATIENCE_S)
            self.empty_caches()
            self.assertIn(b"*101\r\n", self.rest_of(self.send(self.READ_ALL)))
            self.assertEqual(self.disk.io_reads, 0)
            self.client.get("last")
            missed = [listener.get_message(timeout=PATIENCE_S)["data"] for _ in range(2)]
            self.assertEqual(missed, [b"absent", b"last"])

    def test_a_blocking_read_gets_its_entries(self):
        ((_, entries),) = self.run_cold("XREAD", "BLOCK", 0, "STREAMS", "wide", 0)
        self.assertEqual([name for name, _ in entries], [b"1-0", b"2-0", b"3-0"])


class HttpTest(WaitsTest):
    def test_hung_gets_do_not_hold_up_one_of_a_hot_key(self):
        self.client.mset({f"cold{i}": value(i, 20_000) for i in range(41)})
        self.empty_caches()
        self.assertEqual(self.open("/k1").getresponse().read(), value(1))
        self.client.get("cold40")  # opens the file, during which RocksDB would hold up other reads
        self.pending()
        self.disk.hang_next = 40
        hung = [self.open(f"/cold{i}") for i in range(40)]
        until(lambda: self.pending() == 40)
        self.assertEqual(self.open("/k1").getresponse().read(), value(1))
        self.disk.release()
        for i, connection in enumerate(hung):
            self.assertEqual(connection.getresponse().read(), value(i, 20_000))


if __name__ == "__main__":
    unittest.main()
