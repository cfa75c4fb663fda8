"""A write whose client has given up does not run later, wherever it has waited."""

import contextlib
import os
import select
import socket
import threading
import time
import unittest
from unittest import mock

from servers import HOST, end_on_signals
from support.cases import ServersCase
from support.clients import info, run
from support.nodes import crash, preload_library, stopped
from support.relay import Relay
from support.resp import read_until
from support.shards import SLOTS, Sharded, tag_in
from support.slow_reads import SlowDisk
from support.waiting import PATIENCE_S, leader_of, until, until_writable

HANGING_DISK = preload_library("hanging_disk")
# The length of a fault. It is well above the time after which a node counts as away.
AWAY_S = 2.5


def put(key):
    return f"PUT /{key} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\n\r\nlate"


class Case(ServersCase):
    def start(self, *options):
        self.start_three("--io-threads", "4", *options)

    def send(self, port, text, awaiting=None):
        client = self.enterContext(socket.create_connection((HOST, port), timeout=PATIENCE_S))
        client.sendall(text.encode())
        if awaiting:
            self.assertIn(awaiting, read_until(client, awaiting))
        return client

    def lines(self, client, count):
        with client.makefile("r") as replies:
            return [replies.readline().split()[0] for _ in range(count)]

    def await_end(self, *clients):
        for client in clients:
            with contextlib.suppress(ConnectionError):
                read_until(client, b"applied")

    def with_hanging_disk(self, node):
        flag = self.servers.directory / "hangs"
        self.servers.stop([node])
        with mock.patch.dict(os.environ, LD_PRELOAD=str(HANGING_DISK.resolve(strict=True)),
                             DISK_HANGS_WHILE=str(flag)):
            node = self.servers.restart(node)
        until_writable(node)
        return node, flag

    def serve_without_it(self, survivor):
        until_writable(survivor)
        time.sleep(AWAY_S)


class AbsenceTest(Case):
    def check_pause(self, node, survivor):
        writer = self.send(node.port, "SET a 1\r\n", b"+OK")
        pipeline, retransmitter = (self.send(node.port, "PING\r\n", b"+PONG") for _ in range(2))
        transaction = self.send(node.port, "MULTI\r\nSET late:multi 1\r\n", b"+QUEUED")
        http = self.send(node.http_port, "GET /-/live HTTP/1.1\r\nHost: h\r\n\r\n", b"\nlive")
        subscriber = self.send(node.port, "SUBSCRIBE news\r\n", b":1\r\n")
        worker = self.send(node.port, "BLPOP jobs 0\r\n")
        until(lambda: info(node, "clients")["blocked_clients"] == 1)
        with stopped(node):
            os.waitpid(node.pid, os.WUNTRACED)
            writer.sendall(b"SET late:socket 1\r\n")
            pipeline.sendall(b"GET a\r\nSET late:postponed 1\r\n")
            transaction.sendall(b"EXEC\r\n")
            http.sendall(put("late:http").encode())
            queued = [self.send(node.port, "SET late:queue 1\r\n"),
                      self.send(node.port, "CONFIG SET notify-keyspace-events KEA\r\n"),
                      self.send(node.http_port, put("late:http-queue"))]
            self.serve_without_it(survivor)
            run(survivor, "PUBLISH", "news", "missed")
        self.await_end(writer, pipeline, transaction, http, worker, *queued)
        retransmitter.sendall(b"SET late:retransmitted 1\r\n")
        self.await_end(retransmitter)
        until_writable(node)
        run(node, "RPUSH", "jobs", "job")
        self.assertEqual(run(node, "KEYS", "late:*"), [])
        self.assertEqual(run(node, "LLEN", "jobs"), 1)
        self.assertEqual(run(node, "CONFIG", "GET", "notify-keyspace-events")[1], b"")
        self.assertIn(b"missed", read_until(subscriber, b"missed"))
        self.assertGreater(info(node, "raft")["raft_absences"], 0)

    def test_a_paused_leader_runs_nothing_that_waited(self):
        self.start()
        self.check_pause(self.leader, self.first)

    def test_a_paused_follower_runs_nothing_that_waited(self):
        self.start()
        self.check_pause(self.first, self.leader)

    def test_the_next_leader_knows_of_the_absence(self):
        self.start()
        with stopped(self.first):
            os.waitpid(self.first.pid, os.WUNTRACED)
            client = self.send(self.first.port, "SET late 1\r\n")
            self.serve_without_it(self.leader)
            self.servers.kill(self.leader)
        self.await_end(client)
        until_writable(self.first)
        self.assertIsNone(run(self.first, "GET", "late"))

    def test_an_absence_counts_after_the_others_have_forgotten_earlier_ones(self):
        self.start()
        with stopped(self.first):
            time.sleep(2 * AWAY_S)
        until_writable(self.first)
        others = [self.leader, self.second]
        with stopped(self.first):
            for node in others:
                self.servers.kill(node)
            client = self.send(self.first.port, "SET late 1\r\n")
            self.serve_without_it([self.servers.restart(node) for node in others][0])
        self.await_end(client)
        until_writable(self.first)
        self.assertIsNone(run(self.first, "GET", "late"))

    def test_an_absence_counts_even_if_the_quorum_is_lost_soon_after_it_begins(self):
        self.start()
        with stopped(self.first):
            os.waitpid(self.first.pid, os.WUNTRACED)
            client = self.send(self.first.port, "SET order paid\r\n")
            time.sleep(0.6)  # the client's timeout
            run(self.leader, "SET", "order", "shipped")
            with stopped(self.second):
                time.sleep(AWAY_S)
        self.await_end(client)
        until_writable(self.first)
        self.assertEqual(run(self.first, "GET", "order"), b"shipped")

    def test_a_write_that_waited_for_a_hung_disk_does_not_run(self):
        self.start("--request-timeout", "60000")
        node, flag = self.with_hanging_disk(self.first)
        worker = self.send(node.port, "BLMOVE jobs taken LEFT LEFT 0\r\n")
        until(lambda: info(node, "clients")["blocked_clients"] == 1)
        flag.touch()
        run(self.leader, "RPUSH", "jobs", "job")
        client = self.send(node.port, "GET a\r\nSET late 1\r\n")
        self.serve_without_it(self.leader)
        flag.unlink()
        self.await_end(client, worker)
        until_writable(node)
        self.assertEqual(run(node, "EXISTS", "late", "taken"), 0)

    def test_a_write_that_waited_for_a_hung_read_does_not_run(self):
        self.start()
        disk = SlowDisk.create(self.servers.directory / "disk")
        self.servers.stop([self.first])
        self.first.command[:0] = disk.prefix
        node = self.servers.restart(self.first)
        run(node, "SET", "cold", 1)
        run(node, "DEBUG", "RELOAD")
        disk.hang_next, disk.delay_us = 1000, 1
        client = self.send(node.port, "GET cold\r\nSET late 1\r\n")
        until(lambda: disk.hanging)
        self.serve_without_it(self.leader)
        disk.release()
        self.await_end(client)
        until_writable(node)
        self.assertIsNone(run(node, "GET", "late"))

    def test_a_write_does_not_wait_out_the_backlog_of_a_node_that_was_away(self):
        self.check_backlog(loses_a_member=False)

    def test_a_write_does_not_wait_out_the_backlog_while_a_member_is_down(self):
        self.check_backlog(loses_a_member=True)

    def check_backlog(self, loses_a_member):
        self.start()
        with stopped(self.first):
            end = time.monotonic() + 4 * AWAY_S
            while time.monotonic() < end:
                run(self.leader, "EVAL", "for i = 1, 3e6 do end redis.call('INCR', KEYS[1])",
                    1, "n")
        until(lambda: info(self.first, "raft")["raft_absences"] > 0)
        if loses_a_member:
            self.servers.kill(self.second)
        # The node may hear of several absences, and closes this connection at each of them.
        time.sleep(0.3)
        client = self.send(self.first.port, "GET n\r\nSET order paid\r\nQUIT\r\n")
        time.sleep(AWAY_S)
        until(lambda: run(self.leader, "SET", "order", "shipped") == b"OK")
        self.await_end(client)
        until_writable(self.first)
        self.assertEqual(run(self.first, "GET", "order"), b"shipped")

    def test_a_single_node_runs_its_input_after_a_pause(self):
        (node,) = self.servers.metastore()
        with stopped(node):
            self.send(node.port, "INCR n\r\nGET n\r\nINCR n\r\n").close()
            time.sleep(AWAY_S)
        until(lambda: run(node, "GET", "n") == b"2")

    def test_a_client_of_a_healthy_cluster_may_send_and_close(self):
        self.start()
        for node in self.nodes:
            self.send(node.port, "INCR n\r\n").close()
            client = self.send(node.port, "GET missing\r\nINCR n\r\n")
            client.shutdown(socket.SHUT_WR)
            self.assertRegex(read_until(client, None), rb"^\$-1\r\n:\d\r\n$")
        until(lambda: run(self.leader, "GET", "n") == b"6")


class PipelineTest(Case):
    """tests/crossing has every combination, in simulated time. These use real processes."""

    def test_a_pipeline_that_has_begun_is_answered_after_an_absence(self):
        self.start()
        node, flag = self.with_hanging_disk(self.first)
        client = self.send(node.port, "PING\r\n", b"+PONG")
        flag.touch()
        # This is more than the sockets hold, so the client is still sending when the node returns.
        pairs = 300_000
        sender = threading.Thread(target=client.sendall, args=[b"INCR n\r\nWATCH k\r\n" * pairs])
        sender.start()
        until(lambda: run(self.leader, "GET", "n"))
        self.serve_without_it(self.leader)
        flag.unlink()
        sender.join()
        with client.makefile("rb") as stream:
            replies = stream.readlines()
        self.assertEqual(len(replies), 2 * pairs)
        # The first write reached the others, but its node may have stopped waiting for the result.
        self.assertRegex(replies[0], b"^(:1\r|-UNKNOWNOUTCOME no answer)")
        applied = sum(reply.startswith(b":") for reply in replies[1:])
        self.assertEqual(int(run(self.leader, "GET", "n")), 1 + applied)
        self.assertRegex(replies[-1], b"^-UNKNOWNOUTCOME this node was away .* was not applied")

    def test_a_waiter_that_has_moved_keeps_its_place_when_its_old_node_returns(self):
        self.start()
        run(self.leader, "LOCK", "ACQUIRE", "job", "holder", 60_000)

        def wait(node, owner):
            blocked = info(node, "clients")["blocked_clients"]
            client = self.send(node.port, f"LOCK ACQUIRE job {owner} 60000 WAIT 0\r\n")
            until(lambda: info(node, "clients")["blocked_clients"] > blocked)
            return client

        abandoned = wait(self.first, "first")
        wait(self.leader, "second")
        with stopped(self.first):
            wait(self.leader, "first")
            self.serve_without_it(self.leader)
        self.await_end(abandoned)
        until_writable(self.first)
        run(self.leader, "LOCK", "RELEASE", "job", "holder")
        until(lambda: {b"first", b"second"} & set(run(self.leader, "LOCK", "INFO", "job") or ()))
        self.assertIn(b"first", run(self.leader, "LOCK", "INFO", "job"))


class LostQuorumTest(Case):
    @contextlib.contextmanager
    def without_quorum(self):
        with stopped(self.first, self.second):
            until(lambda: info(self.leader, "raft")["raft_role"] != "leader")
            yield

    def test_only_the_attempt_whose_client_stays_runs(self):
        self.start("--request-timeout", "60000")
        with stopped(self.first, self.second, wait=True):
            # Only a node that has not served since its start waits longer than 2 s for a quorum.
            self.leader = crash(self.servers, self.leader)
            for text in ("INCR n\r\n", "GET n\r\nINCR n\r\n", "MULTI\r\nINCR n\r\nEXEC\r\n"):
                self.send(self.leader.port, text).shutdown(socket.SHUT_WR)
            patient = self.send(self.leader.port, "INCR n\r\n")
            time.sleep(AWAY_S)
        self.assertEqual(self.lines(patient, 1), [":1"])
        until_writable(self.leader)
        self.assertEqual(run(self.leader, "GET", "n"), b"1")

    def test_a_former_leader_withdraws_the_writes_of_clients_that_leave(self):
        self.start()
        with self.without_quorum():
            clients = [self.send(self.leader.port, "INCR n\r\n"),
                       self.send(self.leader.http_port, put("late"))]
            for client in clients:
                client.shutdown(socket.SHUT_WR)
            for client in clients:
                self.assertIn(b"the client closed its connection", read_until(client, b"applied"))
        until_writable(self.leader)
        self.assertEqual(run(self.leader, "EXISTS", "n", "late"), 0)

    def test_an_error_covers_the_rest_of_its_pipeline_and_no_more(self):
        self.start()
        with self.without_quorum():
            client = self.send(self.leader.port, "GET n\r\n")
            client.sendall(b"INCR n\r\n" * 5000 + b"MULTI\r\nINCR n\r\nEXEC\r\n")
            select.select([client], [], [], PATIENCE_S)
        self.assertEqual(self.lines(client, 5004),
                         ["-CLUSTERDOWN"] * 5001 + ["+OK", "+QUEUED", "-CLUSTERDOWN"])
        until_writable(self.leader)
        client.sendall(b"INCR n\r\n")
        self.assertEqual(self.lines(client, 1), [":1"])

    def test_a_client_that_never_pauses_is_served_again(self):
        self.start()
        # Every part ends inside a command, so the node never finds the input empty.
        part = b"\r\nSET k " + b"v" * 30_000
        with self.without_quorum():
            client = self.send(self.leader.port, "SET k 1\r\nSET k ", b"applied\r\n")
        until_writable(self.leader)
        client.sendall(b"1" + part * 200)
        self.assertEqual(self.lines(client, 200)[-1], "+OK")

    def test_client_pause_withdraws_the_write_of_a_client_that_leaves(self):
        (node,) = self.servers.metastore()
        run(node, "CLIENT", "PAUSE", 600_000, "WRITE")
        leaving, staying = (self.send(node.port, "INCR n\r\n") for _ in range(2))
        until(lambda: info(node, "clients")["blocked_clients"] == 2)
        leaving.shutdown(socket.SHUT_WR)
        run(node, "CLIENT", "UNPAUSE")
        self.assertEqual(self.lines(leaving, 1) + self.lines(staying, 1), ["-CLUSTERDOWN", ":1"])


class HandoverTest(Case):
    def test_a_client_may_send_and_close_during_a_transfer(self):
        self.start()
        run(self.leader, "RAFT", "TRANSFER")
        self.send(self.leader.port, "SELECT 0\r\nINCR n\r\n").shutdown(socket.SHUT_WR)
        until(lambda: run(self.first, "GET", "n") == b"1")

    def test_a_node_that_catches_up_announces_only_the_current_leader(self):
        self.start()
        self.servers.kill(self.second)
        # This backlog keeps the node from applying the transfers before the client subscribes.
        for _ in range(30):
            run(self.leader, "EVAL", "for i = 1, 3e6 do end return redis.call('INCR', 'n')", 0)
        for node in (self.first, self.leader):
            run(node, "RAFT", "TRANSFER", self.nodes.index(node) + 1)
            until(lambda: leader_of([self.first, self.leader]) is node)
            until_writable(node)
        node = self.servers.restart(self.second)
        events = self.send(node.port, "SUBSCRIBE +switch-master end\r\n")
        heard = read_until(events, b":2\r\n")
        run(self.leader, "PUBLISH", "end", "done")
        self.assertNotIn(f" {self.first.port}\r\n".encode(), heard + read_until(events, b"done"))


class ShardTest(Case):
    def setUp(self):
        super().setUp()
        self.distance = self.enterContext(Relay(eager=True))
        cluster = Sharded(self.servers, shards=1)
        (outer,) = self.servers.ports(1)
        cluster.extra += ["--cluster-announce-port", str(outer)]
        cluster.groups.append(cluster.new_group("far"))
        self.near, self.far = cluster.live(0), cluster.live(1)
        self.distance.forward(outer, self.far.port)
        cluster.cli("add", cluster.url(1))
        cluster.move(SLOTS // 2, SLOTS - 1, 1)
        self.key = tag_in(SLOTS // 2, SLOTS - 1).strip("{}")
        self.send(self.near.http_port, put(self.key), b" 204 ")
        run(self.far, "SET", self.key, "newer")

    def check_refused(self, client):
        self.assertRegex(read_until(client, b"\r\n"), rb"^HTTP/1.1 50[34]")
        self.assertEqual(run(self.far, "GET", self.key), b"newer")

    def test_a_write_that_is_delayed_between_shards_expires(self):
        def is_forwarded():
            return b" 204 " in read_until(self.send(self.near.http_port, put(self.key)), b"\r\n")

        # A link's deadlines also allow three times what its greeting took, which is at most this.
        began = time.monotonic()
        self.distance.cut()
        until(is_forwarded)
        greeting_s = min(time.monotonic() - began, 0.7)
        run(self.far, "SET", self.key, "newer")
        self.distance.round_trip_s = 2 * (AWAY_S + 3 * greeting_s)
        self.check_refused(self.send(self.near.http_port, put(self.key)))

    def test_a_paused_node_forwards_no_write_that_waited(self):
        with stopped(self.near):
            os.waitpid(self.near.pid, os.WUNTRACED)
            client = self.send(self.near.http_port, put(self.key))
            time.sleep(AWAY_S)
        self.check_refused(client)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
