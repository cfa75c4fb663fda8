"""A filled node whose disk a test can slow down or hang."""

import http.client
import json
import random
import socket
import unittest

from servers import HOST, Servers, ask
from support.clients import connect
from support.slow_reads import SlowDisk
from support.waiting import PATIENCE_S, leader_of, until

KEYS = 2000
ELEMENTS = 4000
SCRIPT = "local ok, v = pcall(redis.call, 'get', KEYS[1]) return {v, redis.call('zcard', KEYS[2])}"
LIBRARY = """#!lua name=reads
redis.register_function{function_name='peek', flags={'no-writes'},
                        callback=function(keys) return redis.call('get', keys[1]) end}"""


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
    pipe.xgroup_create("stream", "group", 0)
    pipe.pfadd("counter", *range(100))
    pipe.geoadd("places", (1, 1, "a", 2, 2, "b"))
    pipe.execute_command("FT.CREATE", "index", "PREFIX", 1, "indexed", "SCHEMA", "n", "NUMERIC")
    pipe.execute_command(*"FT.CREATE texts PREFIX 1 text: SCHEMA t TEXT v VECTOR FLAT 6 TYPE UINT8 "
                          "DIM 1 DISTANCE_METRIC L2".split())
    pipe.hset("text:1", mapping={"t": "word", "v": 1})
    pipe.hset("indexed", "n", 77)
    pipe.execute_command("JSON.SET", "document", "$",
                         json.dumps({f"m{i}": [i] for i in range(ELEMENTS)}))
    pipe.execute_command("BF.INSERT", "filter", "CAPACITY", 100_000, "ITEMS", *range(ELEMENTS))
    pipe.set("expiring", 1, ex=100_000)
    pipe.execute_command("SCRIPT", "LOAD", SCRIPT)
    pipe.execute_command("FUNCTION", "LOAD", LIBRARY)
    pipe.execute_command("ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@read")
    pipe.execute()


class SlowDiskTest(unittest.TestCase):
    NODES = 1
    IO_THREADS = 1
    OPTIONS = ()

    @classmethod
    def setUpClass(cls):
        servers = cls.enterClassContext(Servers())
        nodes = servers.metastore(cls.NODES,
                                  extra=("--io-threads", str(cls.IO_THREADS), *cls.OPTIONS))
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
        client = connect(cls.node, PATIENCE_S, single_connection_client=True)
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

    def run_cold(self, *words):
        with self.connect() as client:
            self.empty_caches()
            try:
                if words[0] in ("sync", "psync"):  # the reply is not RESP
                    return self.send(" ".join(words)).recv(1)
                return client.execute_command(*words)
            finally:
                self.assertEqual(self.disk.io_reads, 0)

    def open(self, path):
        connection = http.client.HTTPConnection(HOST, self.node.http_port, timeout=PATIENCE_S)
        self.addCleanup(connection.close)
        connection.request("GET", path)
        return connection

    def configure(self, option, setting, afterwards):
        self.client.config_set(option, setting)
        self.addCleanup(self.client.config_set, option, afterwards)

    def pending(self):
        return self.client.info("stats")["pending_disk_reads"]
