"""Bounds that depend on time, on three servers whose clocks move only when the test says so."""

import concurrent.futures
import os
import random
import select
import signal
import socket
import time
import unittest
from unittest import mock

import servers
from support.clients import Client, connect
from support.nodes import preload_library
from support.resp import encode, read_until
from support.waiting import PATIENCE_S, by_role, leader_of, until

LIBRARY = preload_library("stopped_clock")
QUEUES = [f"queue:background_{i}" for i in range(30)]


class StoppedClockCase(unittest.TestCase):
    def setUp(self):
        group = self.enterContext(servers.Servers())
        self.link = group.directory / "clock"
        with mock.patch.dict(os.environ, LD_PRELOAD=str(LIBRARY.resolve(strict=True)),
                             STOPPED_CLOCK_LINK=str(self.link)):
            self.nodes = group.metastore(3, extra=["--io-threads", "2"])
        self.addCleanup(self.signal_all, signal.SIGKILL)
        self.clients = [self.enterContext(connect(node))
                        for node in self.nodes]
        until(lambda: all(client.info("raft")["raft_state_machine_version"] >= 12
                          for client in self.clients))
        self.leader = leader_of(self.nodes)
        self.client = self.clients[self.nodes.index(self.leader)]
        # No server may see a later time than the one at which the clocks stop.
        self.signal_all(signal.SIGSTOP)
        for node in self.nodes:
            os.waitpid(node.pid, os.WUNTRACED)
        self.times_ns = [time.time_ns(), time.clock_gettime_ns(time.CLOCK_BOOTTIME)]
        self.advance(0)
        self.signal_all(signal.SIGCONT)

    def signal_all(self, number):
        for node in self.nodes:
            node.process.send_signal(number)

    def advance(self, milliseconds):
        self.times_ns = [ns + milliseconds * 1_000_000 for ns in self.times_ns]
        new = self.link.with_suffix(".new")
        new.symlink_to(" ".join(map(str, self.times_ns)))
        new.replace(self.link)


class ExpiryTest(StoppedClockCase):
    def check_lateness(self, job, write):
        """`write` stores something for 50 ms. DBSIZE counts its key until `job` deletes it."""
        for _ in range(10):
            with self.client.pipeline(transaction=False) as batch:
                for name in range(100):
                    write(batch, name)
                batch.execute()
            self.assertGreater(self.client.dbsize(), 0)
            # In two steps, because a server may read one clock before a step and one after it.
            self.advance(100)
            self.client.publish("clock", "moved")
            self.advance(100)
            until(lambda: not any(client.dbsize() for client in self.clients))
            until(lambda: self.client.info("everything")[f"backlog_{job}"] == 0)

    def test_untouched_keys_leave_all_nodes_within_150_ms_of_their_deadline(self):
        self.check_lateness("expired_keys", lambda batch, key: batch.set(key, "v", px=50))

    def test_untouched_fields_leave_all_nodes_within_150_ms_of_their_deadline(self):
        def write(batch, field):
            batch.execute_command("HSETEX", "hash", "PX", 50, "FIELDS", 1, field, "v")

        self.check_lateness("expired_fields", write)


class GroupCommitTest(StoppedClockCase):
    def test_a_batch_that_is_held_for_callers_who_have_left_is_committed(self):
        """The node starts to hold batches at the first step of the clock after many overlapped."""
        callers = [self.enterContext(Client(self.leader, PATIENCE_S)) for _ in range(8)]
        for _ in range(5):
            for caller in callers:
                caller.send("INCR", "count")
            for turn, caller in enumerate(callers * 30):
                if turn == 20 * len(callers):
                    self.advance(20)
                caller.read()
                caller.send("INCR", "count")
            for caller in callers:
                caller.read()
            callers[0]("INCR", "count")
        self.assertEqual(int(self.client.get("count")), 5 * (31 * len(callers) + 1))


class HandOverTest(StoppedClockCase):
    def within(self, milliseconds, call):
        """Moves the clocks by no more than that while `call` waits, and returns its result."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            result = pool.submit(call)
            for _ in range(4):
                if not concurrent.futures.wait([result], timeout=1).done:
                    self.advance(milliseconds // 4)
            return result.result()

    def test_sigterm_hands_leadership_over_before_an_election_is_due(self):
        self.client.set("key", 1)
        self.assertEqual([client.incr("key") for client in self.clients], [2, 3, 4])
        self.leader.process.terminate()
        others = [node for node in self.nodes if node is not self.leader]
        successor = self.within(120, lambda: leader_of(others))
        self.assertEqual(servers.ask(successor.port, "INCR key"), ":5")

    def test_a_transfer_waits_only_for_the_old_leaders_clients(self):
        self.assertEqual([client.incr("key") for client in self.clients], [1, 2, 3])
        target = (self.nodes.index(self.leader) + 1) % 3
        transfer = f"RAFT TRANSFER {target + 1}"
        self.assertEqual(self.within(120, lambda: servers.ask(self.leader.port, transfer)), "+OK")
        self.assertIs(leader_of(self.nodes), self.nodes[target])
        self.assertEqual([each.incr("key") for each in self.clients if each is not self.client],
                         [4, 5])
        self.assertEqual(self.client.get("key"), b"5")
        self.assertEqual(self.within(600, lambda: self.client.incr("key")), 6)


class SentinelClientsTest(StoppedClockCase):
    # The large read makes the second write wait for the first one's commit.
    PIPELINE = b"INCR n\r\nHGETALL missing\r\nINCR n\r\n"

    def open(self, node, request, reply):
        client = self.enterContext(socket.create_connection((servers.HOST, node.port), PATIENCE_S))
        client.sendall(request)
        self.assertIn(reply, read_until(client, reply))
        return client

    def write_until_switch(self, leader, others, event):
        """As go-redis does, it drops its connections at the message. Returns the calls done."""
        events = self.open(others[0], b"SUBSCRIBE +switch-master\r\n", b":1\r\n")
        # Without a handshake, a connection whose first write is held would look like a client that
        # sends and closes on purpose, and such a write must run.
        pool = {self.open(leader, b"PING\r\n", b"+PONG\r\n"): b"" for _ in range(8)}
        for client in pool:
            client.sendall(self.PIPELINE)
        calls, ready = 0, []
        while events not in ready:
            ready = select.select([events, *pool], [], [], 0.05)[0]
            # Time passes only until there is a successor, so the client is never too slow to leave.
            if not ready and calls >= 50 and not any(
                    "raft_role:leader" in servers.ask(node.port, "INFO raft") for node in others):
                self.advance(10)
            for client in pool.keys() & ready:
                pool[client] += client.recv(4096)
                if pool[client].count(b"\n") == 3:
                    calls, pool[client] = calls + 1, b""
                    client.sendall(self.PIPELINE)
                    if calls == 50:
                        event()
        for client in pool:
            client.close()
        return calls

    def let_time_pass_until(self, condition):
        until(lambda: self.advance(10) or condition())

    def test_transfers_and_sigterm_run_no_write_that_they_do_not_answer(self):
        calls = 0
        for stops in (False, False, False, True):
            leader, *others = by_role(self.nodes)
            calls += self.write_until_switch(
                leader, others, leader.process.terminate if stops
                else lambda: self.open(others[0], b"SENTINEL FAILOVER mymaster\r\n", b""))
            if stops:
                self.let_time_pass_until(lambda: leader.process.poll() is not None)
            else:
                probe = self.open(leader, b"SET probe 1\r\n", b"")
                self.let_time_pass_until(lambda: select.select([probe], [], [], 0)[0])
                self.assertEqual(probe.recv(100), b"+OK\r\n")
            self.assertEqual(int(self.clients[self.nodes.index(others[0])].get("n")), 2 * calls)


class IdlePollsTest(StoppedClockCase):
    """In the log, a poll takes hundreds of bytes in full, and about 40 as a known shape."""

    def cost_per_poll(self, nodes):
        """Log entries and bytes in all rounds but the first, with a worker on each of `nodes`."""
        workers = [self.enterContext(socket.create_connection((servers.HOST, node.port), 60))
                   for node in nodes]
        order, infos = random.Random(1), []
        for _ in range(10):
            for worker in workers:
                worker.sendall(encode(["BRPOP", *order.sample(QUEUES, len(QUEUES)), 0.04]))
            until(lambda: sum(client.info("clients")["blocked_clients"]
                              for client in self.clients) == len(workers))
            self.advance(50)
            for worker in workers:
                self.assertEqual(worker.recv(100), b"*-1\r\n")
            infos.append(self.client.info("everything"))
        return [(infos[-1][field] - infos[0][field]) / (len(infos) - 1) / len(workers)
                for field in ("raft_commit_index", "raft_log_bytes_written")]

    def check_polls_stay_out_of_the_log(self, node):
        _, size = self.cost_per_poll([node] * 20)
        self.assertLess(size, 8)  # A new cluster may still write a few entries of its own.

    def test_polls_on_the_leader_stay_out_of_the_log(self):
        self.check_polls_stay_out_of_the_log(self.leader)

    def test_polls_on_a_follower_stay_out_of_the_log(self):
        self.check_polls_stay_out_of_the_log(self.nodes[self.nodes.index(self.leader) - 1])

    def test_many_workers_write_a_few_bytes_for_each_poll(self):
        entries, size = self.cost_per_poll([self.leader] * 300)
        self.assertLess(entries, 0.1)
        self.assertLess(size, 60)

    def test_workers_that_share_queues_across_nodes_write_a_small_item(self):
        _, size = self.cost_per_poll(self.nodes * 30)
        self.assertLess(size, len(encode(["BRPOP", *QUEUES, 0.04])) / 3)


if __name__ == "__main__":
    unittest.main()
