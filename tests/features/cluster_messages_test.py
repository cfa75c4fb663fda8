"""A healthy cluster delivers messages before they are synced, and keeps the promises of the log."""

import concurrent.futures
import contextlib
import itertools
import os
import signal
import threading
import time
import unittest
from unittest import mock

import redis

from servers import HOST, ask
from support.cases import ServersCase
from support.clients import Client, info, transaction
from support.nodes import launch, preload_library
from support.relay import Relay
from support.waiting import POLL_S, by_role, leader_of, until, until_writable

MESSAGES = 60
PUBLISHES = "return {ARGV[1], redis.call('PUBLISH', 'room', ARGV[1])}"
ANNOUNCES = "return redis.call('PUBLISH', 'room', redis.call('GET', KEYS[1]))"


def slow_syncs(milliseconds):
    return mock.patch.dict(os.environ, SYNC_TAKES_US=str(1000 * milliseconds),
                           LD_PRELOAD=str(preload_library("hanging_disk").resolve(strict=True)))


class SlowDisksTest(ServersCase):
    def setUp(self):
        super().setUp()
        with slow_syncs(50):
            self.start_three()
        self.subscribers = [self.enterContext(Client(node)) for node in self.nodes]
        for subscriber in self.subscribers:
            subscriber("SUBSCRIBE room")

    def assert_heard(self, *texts):
        for subscriber in self.subscribers:
            self.assertEqual([subscriber.read()[-1].decode() for _ in texts], list(texts))

    def test_messages_that_are_sent_one_by_one_share_syncs(self):
        def syncs():
            return info(self.leader, "raft")["raft_log_syncs"]

        for node in self.leader, self.first:
            with Client(node) as client, Client(node) as worker:
                worker.send("BLPOP jobs 0")
                until(lambda: info(node, "clients")["blocked_clients"] == 1)
                before = syncs()
                for number in range(MESSAGES // 2):
                    self.assertEqual(client("PUBLISH room", number), 3)
                    self.assertEqual(client.transaction("PUBLISH room a", "SPUBLISH s b"), [3, 0])
                    self.assert_heard(str(number), "a")
                self.assertLess(syncs() - before, MESSAGES / 2)

    def test_waitaof_covers_a_message(self):
        with Client(self.leader) as client:
            for number in range(5):
                began = time.monotonic()
                self.assertEqual(client("PUBLISH room", number), 3)
                self.assertEqual(client("WAITAOF 1 2 0"), [1, 2])
                self.assertGreater(time.monotonic() - began, 0.045, "no sync was awaited")

    def test_a_message_that_is_slow_to_match_does_not_stop_the_heartbeats(self):
        with Client(self.first) as listener, Client(self.leader) as client:
            listener.send("PSUBSCRIBE", *(f"*:user:{n}:*" for n in range(20000)))
            self.assertEqual([listener.read()[-1] for _ in range(20000)][-1], 20000)
            term = info(self.leader, "raft")["raft_term"]
            self.assertEqual(client("PUBLISH room quick"), 3)
            client.send_all([("PUBLISH", "c" * 3500, "slow")] * 2)
            self.assertEqual([client.read(), client.read()], [0, 0])
            self.assertEqual(info(self.leader, "raft")["raft_term"], term)

    def test_a_message_follows_the_writes_of_its_connection_and_a_script_keeps_its_reply(self):
        with Client(self.first) as client, Client(self.second) as reader:
            for number in map(str, range(6)):
                client.send_all([("SET k", number), ("PUBLISH room", number)])
                self.assert_heard(number)
                self.assertEqual(reader("GET k").decode(), number)
                self.assertEqual([client.read(), client.read()], [b"OK", 3])
                self.assertEqual(client("EVAL", PUBLISHES, 0, "text"), [b"text", 3])
                self.assertEqual(client("EVAL", ANNOUNCES, 1, "k"), 3)
                self.assertEqual(client.pipeline(*transaction(("EVAL", PUBLISHES, 0, "in")))[-1],
                                 [[b"in", 3]])
                self.assert_heard("text", number, "in")


class FaultsTest(ServersCase):
    """Each node has a publisher of numbered messages and a subscriber, and both reconnect."""

    def setUp(self):
        super().setUp()
        ports = [self.servers.ports(2) for _ in range(3)]
        relays = [self.enterContext(Relay()).forward(outer, inner) for inner, outer in ports]
        cluster = ",".join(f"http://{HOST}:{outer}" for _, outer in ports)
        with slow_syncs(10):
            self.nodes = [launch(self.servers, f"node{number}", "--id", number, "--cluster",
                                 cluster, "--peer-listen", f"{HOST}:{inner}")
                          for number, (inner, _) in enumerate(ports, 1)]
        for node in self.nodes:
            until(lambda: ask(node.port, "SET k v") == "+OK", ignoring=OSError)
        self.relays = {node.port: relay for node, relay in zip(self.nodes, relays)}
        self.acknowledged = {node.port: [] for node in self.nodes}
        self.connections = {node.port: [] for node in self.nodes}  # what each subscriber has heard
        self.done = threading.Event()
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(6))
        self.addCleanup(self.done.set)
        self.workers = [pool.submit(self.listen, node) for node in self.nodes]
        until(lambda: all(self.connections.values()), "the subscribers")
        self.workers += [pool.submit(self.publish, node) for node in self.nodes]
        self.await_messages(self.nodes)

    def listen(self, node):
        while not self.done.wait(POLL_S):
            with contextlib.suppress(redis.RedisError), Client(node) as client:
                client("SUBSCRIBE room")
                self.connections[node.port].append(heard := [])
                while not self.done.is_set():
                    if client.connection.can_read(0.1):
                        heard.append(tuple(map(int, client.read()[-1].split())))

    def publish(self, node):
        numbers = itertools.count()
        while not self.done.wait(POLL_S):
            with contextlib.suppress(redis.RedisError), Client(node) as client:
                while not self.done.is_set():
                    client("PUBLISH room", f"{node.port} {(number := next(numbers))}")
                    self.acknowledged[node.port].append(number)
                    time.sleep(0.001)

    def await_messages(self, nodes):
        """Until the subscribers of these nodes have heard new messages from all of them."""
        for port in (node.port for node in nodes):
            count = len(self.acknowledged[port]) + MESSAGES
            until(lambda: len(self.acknowledged[port]) > count, "acknowledgements")
            for node in nodes:
                until(lambda: any(publisher == port and number >= self.acknowledged[port][count]
                                  for publisher, number in self.connections[node.port][-1]),
                      "a new message")

    def assert_once_and_in_one_order(self):
        self.done.set()
        for worker in self.workers:
            worker.result()
        streams = [heard for each in self.connections.values() for heard in each]
        for heard, (port, acknowledged) in itertools.product(streams, self.acknowledged.items()):
            numbers = [number for publisher, number in heard if publisher == port]
            self.assertEqual(numbers, sorted(set(numbers)))
            due = {n for n in acknowledged if numbers and numbers[0] <= n <= numbers[-1]}
            self.assertEqual(due - set(numbers), set())
        for one, other in itertools.combinations(streams, 2):
            both = set(one) & set(other)
            self.assertEqual([m for m in one if m in both], [m for m in other if m in both])

    def test_the_survivors_of_a_leader_lose_no_message_and_no_subscriber(self):
        leader, *survivors = by_role(self.nodes)
        self.servers.kill(leader)
        self.await_messages(survivors)
        self.servers.restart(leader)
        self.await_messages(self.nodes)
        self.assert_once_and_in_one_order()
        self.assertEqual([len(self.connections[node.port]) for node in survivors], [1, 1])

    def test_partitions_and_pauses_leave_no_gap_in_a_subscription(self):
        for role in 1, 0:
            away = by_role(self.nodes)[role]
            others = [node for node in self.nodes if node is not away]
            relay = self.relays[away.port]
            relay.limit_bytes = 0
            relay.cut()
            self.await_messages(others)
            relay.limit_bytes = float("inf")
            self.await_messages(self.nodes)
        leader = leader_of(self.nodes)
        leader.process.send_signal(signal.SIGSTOP)
        try:
            self.await_messages([node for node in self.nodes if node is not leader])
        finally:
            leader.process.send_signal(signal.SIGCONT)
        until_writable(leader)
        self.await_messages(self.nodes)
        self.assert_once_and_in_one_order()


if __name__ == "__main__":
    unittest.main()
