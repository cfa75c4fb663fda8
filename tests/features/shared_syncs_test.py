"""Callers share one sync, however their calls reach the node (src/server/node/group_commit.h)."""

import collections
import itertools
import os
import socket
import time
import unittest
from unittest import mock

from servers import HOST, end_on_signals
from support.cases import ServersCase
from support.certificates import self_signed
from support.clients import Client, info
from support.nodes import preload_library
from support.resp import read_until
from support.waiting import PATIENCE_S, until

CALLERS, ROUNDS = 12, 10
SYNC_S = 0.015


class SharedSyncsTest(ServersCase):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.dict(
            os.environ, LD_PRELOAD=str(preload_library("hanging_disk").resolve(strict=True)),
            SYNC_TAKES_US=str(int(SYNC_S * 1e6))))

    def check_one_group(self, node, connections=1, leader=None, **options):
        """Each call takes the next connection. Two groups would need two syncs for each round."""
        pool = itertools.cycle([self.enterContext(Client(node, PATIENCE_S, **options))
                                for _ in range(connections)])
        waiting = collections.deque()

        def call():
            waiting.append(next(pool).send_all([("INCR", "count")]))

        def calls_per_sync():
            before = info(leader or node, "raft")["raft_log_syncs"]
            for _ in range(CALLERS * ROUNDS):
                waiting.popleft().read()
                call()
            return CALLERS * ROUNDS / (info(leader or node, "raft")["raft_log_syncs"] - before)

        for _ in range(CALLERS):
            call()
            time.sleep(SYNC_S / CALLERS)
        until(lambda: calls_per_sync() > 0.8 * CALLERS, "one group", poll_s=0)

    def test_on_one_connection(self):
        self.check_one_group(*self.servers.metastore())

    def test_in_a_pool_on_several_io_threads(self):
        self.check_one_group(*self.servers.metastore(extra=["--io-threads", "4"]), connections=8)

    def test_on_a_leader(self):
        self.start_three()
        self.check_one_group(self.leader, connections=2)

    def test_on_a_follower_with_several_io_threads(self):
        self.start_three("--io-threads", "4")
        self.check_one_group(self.first, connections=4, leader=self.leader)

    def test_over_tls(self):
        certificate, key = self_signed(self.servers.directory)
        (port,) = self.servers.ports(1)
        (node,) = self.servers.metastore(extra=[
            "--tls-port", str(port), "--tls-cert-file", certificate, "--tls-key-file", key,
            "--tls-auth-clients", "no"])
        self.check_one_group(mock.Mock(port=port), leader=node, ssl_cert_reqs="none")

    def test_reads_are_answered_together_with_the_write_behind_them(self):
        (node,) = self.servers.metastore()
        with socket.create_connection((HOST, node.port), timeout=PATIENCE_S) as client:
            client.sendall(b"GET a\r\nGET b\r\nSET a 1\r\n")
            self.assertEqual(client.recv(100), b"$-1\r\n$-1\r\n+OK\r\n")

    def test_reads_do_not_wait_long_for_a_write_that_hangs(self):
        flag = self.servers.directory / "hangs"
        with mock.patch.dict(os.environ, DISK_HANGS_WHILE=str(flag)):
            (node,) = self.servers.metastore(extra=["--request-timeout", "600000"])
        with socket.create_connection((HOST, node.port), timeout=PATIENCE_S) as client:
            client.sendall(b"SET b 1\r\nGET b\r\n")
            read_until(client, b"1\r\n")
            flag.touch()
            client.sendall(b"GET a\r\nSET a 1\r\n")
            self.assertEqual(client.recv(100), b"$-1\r\n")
            flag.unlink()
            self.assertEqual(client.recv(100), b"+OK\r\n")

    def test_reads_do_not_wait_for_a_command_that_blocks(self):
        (node,) = self.servers.metastore()
        with socket.create_connection((HOST, node.port), timeout=PATIENCE_S) as client:
            client.sendall(b"WATCH a\r\nUNWATCH\r\nBLPOP jobs 0\r\n")
            self.assertEqual(read_until(client, b"+OK\r\n+OK\r\n"), b"+OK\r\n+OK\r\n")


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
