"""Reads that miss the caches wait on threads of their own, many at a time, and give the same
replies as reads from memory."""

import random
import socket
import unittest

import redis

from servers import HOST, Servers, ask
from slow_reads import SlowDisk
from waiting import PATIENCE_S, leader_of, until

KEYS = 2000
ELEMENTS = 4000
SCRIPT = "local ok, v = pcall(redis.call, 'get', KEYS[1]) return {v, redis.call('zcard', KEYS[2])}"


def value(number, size=200):
    return random.Random(number).randbytes(size)


def fill(client):
    pipe = client.pipeline(transaction=False)
    pipe.mset({f"k{i}": value(i) for i in range(KEYS)})
    pipe.hset("hash", mapping={f"f{i}": value(i) for i in range(ELEMENTS)})
    pipe.zadd("zset", {f"m{i}": i for i in range(ELEMENTS)})
    pipe.sadd("set", *(f"m{i}" for i in range(ELEMENTS)))
    pipe.rpush("list", *(value(i) for i in range(ELEMENTS)))
    pipe.set("long", value(0, 1 << 20))
    for i in range(1, 300):
        pipe.xadd("stream", {"f": value(i)}, id=f"{i}-0")
    pipe.execute()


class SlowDiskTest(unittest.TestCase):
    NODES = 1
    IO_THREADS = 1

    @classmethod
    def setUpClass(cls):
        servers = cls.enterClassContext(Servers())
        nodes = servers.metastore(cls.NODES, extra=("--io-threads", str(cls.IO_THREADS)))
        cls.disk = SlowDisk.create(servers.directory / "disk")
        slow = next((node for node in nodes if node is not leader_of(nodes)), nodes[0])
        servers.stop([slow])
        slow.command[:0] = cls.disk.prefix
        cls.node = servers.restart(slow)
        until(lambda: ask(cls.node.port, "SET ready 1") == "+OK")
        with cls.connect() as client:
            fill(client)

    @classmethod
    def connect(cls):
        client = redis.Redis(HOST, cls.node.port, socket_timeout=PATIENCE_S,
                             single_connection_client=True)
        client.response_callbacks = {"INFO": client.response_callbacks["INFO"]}
        return client

    def setUp(self):
        self.client = self.enterContext(self.connect())
        self.addCleanup(self.disk.release)

    def empty_caches(self, delay_us=1):
        self.disk.delay_us = 0
        self.client.execute_command("DEBUG", "RELOAD")
        self.disk.reset_counters()
        self.disk.delay_us = delay_us

    def send(self, line):
        connection = self.enterContext(socket.create_connection((HOST, self.node.port), PATIENCE_S))
        connection.sendall(line.encode() + b"\r\n")
        return connection

    def pending(self):
        return self.client.info("stats")["pending_disk_reads"]


class RepliesTest(SlowDiskTest):
    def check(self, run):
        expected = run()
        self.empty_caches()
        self.assertEqual(run(), expected)
        self.assertGreater(self.disk.reads, 0)
        self.assertEqual(self.disk.io_reads, 0)

    def test_each_kind_of_read_leaves_the_io_thread_and_gives_the_same_reply(self):
        lines = ["GET k7", "GET long", "GETRANGE long 500000 500010", "TTL k9",
                 "MGET k1 k2 absent k3", "HGET hash f77", "HGETALL hash", "HSCAN hash 0",
                 "ZSCORE zset m5", "ZREVRANGE zset 0 -1", "SINTERCARD 2 set set", "LINDEX list 999",
                 "LRANGE list 0 -1", "XREVRANGE stream + -", "SCAN 0 COUNT 500", "KEYS k1*",
                 "XREAD BLOCK 0 STREAMS stream 297", "DUMP zset", "SORT_RO set ALPHA LIMIT 0 3"]
        scripts = [["EVAL_RO", SCRIPT, 2, "k11", "zset"]]
        for words in [line.split() for line in lines] + scripts:
            with self.subTest(words):
                self.check(lambda: self.client.execute_command(*words))

    def test_a_transaction_with_a_watch_reads_on_another_thread(self):
        def run():
            lines = ["WATCH k1 hash", "MULTI", "GET k500", "HGET hash f9", "PING", "EXEC"]
            return [self.client.execute_command(*line.split()) for line in lines]

        self.check(run)

    def test_an_error_that_is_found_on_the_disk_is_reported(self):
        self.empty_caches()
        with self.assertRaisesRegex(redis.ResponseError, "WRONGTYPE"):
            self.client.execute_command("GET", "hash")
        self.assertEqual(self.disk.io_reads, 0)

    def test_a_pipeline_keeps_its_order_and_many_reads_in_flight(self):
        self.empty_caches(delay_us=20_000)
        pipe = self.client.pipeline(transaction=False)
        for i in range(0, ELEMENTS, 10):
            pipe.hget("hash", f"f{i}")
        pipe.hset("hash", "f0", value(0))
        self.assertEqual(pipe.execute(), [value(i) for i in range(0, ELEMENTS, 10)] + [0])
        self.assertGreaterEqual(self.disk.max_in_flight, 8)


class RepliesOfAFollowerTest(RepliesTest):
    NODES = 3
    IO_THREADS = 8


class HungReadTest(SlowDiskTest):
    def hang(self, *lines):
        connections = []
        for count, line in enumerate(lines, 1):
            self.disk.hang_next = 1
            connections.append(self.send(line))
            until(lambda: self.disk.hanging == count)
        return connections

    def test_it_blocks_only_the_commands_that_need_it(self):
        self.empty_caches()
        self.client.execute_command("MGET", "hash", "k1")
        hung = self.hang(*(f"HSTRLEN hash f{i}" for i in range(0, ELEMENTS, 200)))
        self.assertEqual(self.pending(), len(hung))
        self.assertEqual(self.client.get("k1"), value(1))
        self.assertEqual(self.client.lindex("list", 5), value(5))
        self.assertEqual(self.client.set("other", 1), b"OK")
        self.disk.release()
        self.assertEqual({connection.recv(100) for connection in hung}, {b":200\r\n"})

    def test_clients_may_leave_while_their_reads_hang(self):
        self.empty_caches()
        self.client.lrange("list", 0, ELEMENTS // 2)  # so that the next reply hangs midway
        for connection in self.hang("LRANGE list 0 -1", "HGET hash f1"):
            ask(self.node.port, f"CLIENT KILL {HOST}:{connection.getsockname()[1]}")
            connection.close()
        self.assertEqual(self.pending(), 2)
        self.disk.release()
        until(lambda: self.pending() == 0)
        self.assertEqual(len(self.client.lrange("list", 0, -1)), ELEMENTS)

    def test_a_tracked_read_is_not_older_than_an_invalidation(self):
        self.client.set("tracked", "old")
        self.empty_caches()
        (reader,) = self.hang("HELLO 3\r\nCLIENT TRACKING ON\r\nGET tracked")
        self.client.set("tracked", "new")
        self.assertEqual(self.client.get("tracked"), b"new")
        self.disk.release()
        with reader.makefile("rb") as lines:
            self.assertEqual(next(line for line in lines if line in (b"old\r\n", b"new\r\n")),
                             b"new\r\n")


if __name__ == "__main__":
    unittest.main()
