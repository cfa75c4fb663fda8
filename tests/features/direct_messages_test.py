"""A single node delivers messages without its log, and keeps the promises of the log."""

import concurrent.futures
import os
import threading
import unittest
from unittest import mock

from servers import HOST
from support.cases import ServersCase
from support.clients import Client, info, run, transaction
from support.nodes import flag, launch_and_wait, preload_library
from support.resp import Wire
from support.waiting import until

MESSAGES = 200
PUBLISHES = "return redis.call('PUBLISH', ARGV[1], ARGV[2])"
ANNOUNCES = "return redis.call('PUBLISH', 'room', 'saw ' .. redis.call('GET', KEYS[1]))"


class SingleNode(ServersCase):
    def setUp(self):
        super().setUp()
        self.hangs = self.servers.directory / "hangs"
        library = preload_library("hanging_disk").resolve(strict=True)
        with mock.patch.dict(os.environ, LD_PRELOAD=str(library),
                             DISK_HANGS_WHILE=str(self.hangs)):
            (self.node,) = self.servers.metastore(extra=["--io-threads", "4"])
        self.addCleanup(self.hangs.unlink, missing_ok=True)
        self.client = self.connect()

    def connect(self):
        return self.enterContext(Client(self.node))

    def subscriber(self, command="SUBSCRIBE room"):
        client = self.connect()
        client(command)
        return client


class WithoutTheDiskTest(SingleNode):
    def test_subscribing_and_publishing_work_while_no_sync_returns(self):
        for _ in range(3):  # The node learns that the script writes nothing.
            self.client("EVAL", PUBLISHES, 0, "room", "unheard")
        self.hangs.touch()
        plain, pattern = self.subscriber(), self.subscriber("PSUBSCRIBE r*")
        shard = self.subscriber("SSUBSCRIBE room")
        self.assertEqual(self.client("PUBLISH room alone"), 2)
        self.assertEqual(self.client("SPUBLISH room shard"), 1)
        self.assertEqual(self.client.pipeline("PUBLISH room 1", "GET k", "PING", "PUBLISH room 2"),
                         [2, None, b"PONG", 2])
        self.assertEqual(self.client.pipeline(*transaction("PUBLISH room 3", "GET k"))[-1],
                         [2, None])
        self.assertEqual(self.client("EVAL", PUBLISHES, 0, "room", "script"), 2)
        for subscriber in plain, pattern:
            self.assertEqual([subscriber.read()[-1] for _ in range(5)],
                             [b"alone", b"1", b"2", b"3", b"script"])
        self.assertEqual(shard.read()[-1], b"shard")

    def test_a_message_waits_for_the_writes_of_its_own_connection_alone(self):
        subscriber, writer = self.subscriber(), self.connect()
        self.hangs.touch()
        writer.send_all(["SET k new", "PUBLISH room written"])
        until(lambda: "cmd=publish" in self.client("CLIENT LIST").decode())
        self.client("PUBLISH room other")
        self.assertEqual(subscriber.read()[-1], b"other")
        self.assertFalse(subscriber.can_read())
        self.hangs.unlink()
        self.assertEqual(subscriber.read()[-1], b"written")
        self.assertEqual(self.client("GET k"), b"new")


class OrderTest(SingleNode):
    def in_parallel(self, *works):
        with concurrent.futures.ThreadPoolExecutor(len(works)) as pool:
            for future in [pool.submit(work, self.connect()) for work in works]:
                future.result()

    def test_subscribers_on_all_threads_get_logged_and_direct_messages_in_one_order(self):
        subscribers = [self.subscriber() for _ in range(8)]

        def publisher(name, writes_every):
            def publish(client):
                for first in range(0, MESSAGES, 4):
                    commands = [f"PUBLISH room {name}:{first + i}" for i in range(4)]
                    if first % writes_every == 0:
                        commands.insert(first % 5, "INCR count")
                    client.pipeline(*commands)
            return publish

        self.in_parallel(*map(publisher, "abcd", (4, 12, 40, MESSAGES)))
        first, *others = [[each.read()[-1] for _ in range(4 * MESSAGES)] for each in subscribers]
        self.assertEqual(others, [first] * len(others))
        for name in b"abcd":
            self.assertEqual([int(text[2:]) for text in first if text[0] == name],
                             list(range(MESSAGES)))

    def test_the_message_of_a_script_stands_where_its_reads_do(self):
        self.client("SET version 0")
        subscriber = self.subscriber()

        def write(client):
            for number in range(1, MESSAGES + 1):
                client.pipeline(*transaction(("SET version", number), ("PUBLISH room", number)))

        def announce(client):
            for _ in range(4 * MESSAGES):
                client("EVAL", ANNOUNCES, 1, "version")

        self.in_parallel(write, announce, announce)
        version = b"0"
        for _ in range(9 * MESSAGES):
            text = subscriber.read()[-1]
            if text.startswith(b"saw "):
                self.assertEqual(text[4:], version)
            else:
                version = text

    def test_a_subscriber_gets_its_own_message_before_it_unsubscribes(self):
        with Wire(self.node) as wire:
            wire.call("HELLO", 3)
            for _ in range(20):
                wire.call("SUBSCRIBE", "room")
                wire.send(["PUBLISH room own"])
                wire.send(["UNSUBSCRIBE room"])
                self.assertEqual(wire.read(), (":", b"1"))
                self.assertEqual([wire.read()[1][0][1] for _ in range(2)],
                                 [b"message", b"unsubscribe"])


class BusyClientsTest(SingleNode):
    def test_a_counted_message_arrives_before_a_later_unsubscribe(self):
        def keep_busy(wire):
            while not done.is_set():
                wire.pipeline(["GET k"] * 600)

        done, subscribers = threading.Event(), [self.connect() for _ in range(4)]
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            for _ in range(4):
                pool.submit(keep_busy, self.enterContext(Wire(self.node)))
            try:
                for subscriber in subscribers * 25:
                    subscriber("SUBSCRIBE room")
                    self.assertEqual(self.client("PUBLISH room last"), 1)
                    self.assertEqual(subscriber("UNSUBSCRIBE room")[0], b"message")
                    subscriber.read()
            finally:
                done.set()

    def test_writes_behind_messages_run_although_their_client_has_closed(self):
        """Each pipeline fits in one TCP segment, because a reset discards what is still unsent."""
        for first in (["PUBLISH c m", "GET x", "SELECT 0"] * 6, ["PUBLISH c m"] * 2000):
            self.client("DEL count")
            for _ in range(10):
                with Wire(self.node) as wire:
                    wire.socket.sendall("\r\n".join([*first, "INCR count", ""]).encode())
            until(lambda: self.client("GET count") == b"10")

    def test_a_message_behind_unread_replies_neither_delays_a_pause_nor_passes_it(self):
        subscriber, slow = self.subscriber(), self.connect()
        self.client("SET large", "x" * 100_000)
        slow.send_all([*["GET large"] * 200, "PUBLISH room late"])
        until(lambda: "cmd=publish" in self.client("CLIENT LIST").decode())
        self.assertEqual(self.client("CLIENT PAUSE 600000 WRITE"), b"OK")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            replies = pool.submit(lambda: [slow.read() for _ in range(201)])
            concurrent.futures.wait([replies], timeout=0.3)
            has_passed = subscriber.can_read()
            self.client("CLIENT UNPAUSE")
            self.assertEqual((has_passed, replies.result()[-1]), (False, 1))
        self.assertEqual(subscriber.read()[-1], b"late")


class OtherListenersTest(SingleNode):
    def test_a_learner_gets_messages(self):
        url = f"http://{HOST}:{self.servers.ports(1)[0]}"
        self.client("RAFT ADD 2", url, "LEARNER")
        learner = launch_and_wait(self.servers, "learner", "--id", 2, "--join", "yes",
                                  "--cluster", f"{flag(self.node, '--cluster')},{url}")
        until(lambda: run(learner, "GET k") is None)
        with Client(learner) as subscriber:
            subscriber("SUBSCRIBE room")
            self.assertEqual(self.client("PUBLISH room hello"), 1)
            self.assertEqual(subscriber.read()[-1], b"hello")

    def test_a_standby_gets_messages(self):
        standby = self.servers.redis(options=["--replicaof", HOST, str(self.node.port)])
        until(lambda: info(standby)["master_link_status"] == "up")
        with Client(standby) as subscriber:
            subscriber("SUBSCRIBE room")
            self.client("PUBLISH room hello")
            self.assertEqual(subscriber.read()[-1], b"hello")


if __name__ == "__main__":
    unittest.main()
