"""What `cluster-strict` refuses, and what clients of real shards see while slots move.

ROUTING_MOVES sets how often the slots change hands under load.
"""

import concurrent.futures
import contextlib
import os
import re
import threading
import time
import unittest

import servers
from support.cases import ServersCase
from support.clients import connect
from support.resp import Wire
from support.shards import Sharded, slot_of
from support.waiting import until

REDIS = servers.ROOT / "build/peers/redis/bin/redis-server"
MOVES = int(os.environ.get("ROUTING_MOVES", "4"))
CLUSTER = ("--cluster-enabled", "yes")

CROSSSLOT = "-CROSSSLOT Keys in request don't hash to the same slot"
PATTERN = ("-ERR %s option of SORT denied in Cluster mode when keys formed by the pattern may be "
           "in different slots.")
OTHER_SLOT = "-ERR Script attempted to access keys that do not hash to the same slot"
NO_CLUSTER = "-ERR Can not run script on cluster, 'no-cluster' flag is set."
TWO_SLOTS = "redis.call('get', 'a') return redis.call('exists', 'b')"
LIBRARY = f"""#!lua name=lib
redis.register_function('two', function() {TWO_SLOTS} end)
redis.register_function{{function_name='alone', callback=function() return 1 end,
                        flags={{'no-cluster', 'no-writes'}}}}
redis.register_function{{function_name='free', callback=function() {TWO_SLOTS} end,
                        flags={{'allow-cross-slot-keys'}}}}"""

# Commands in one connection's order, with the first line of each reply.
RULES = [
    ("SWAPDB 0 1", "-ERR SWAPDB is not allowed in cluster mode"),
    ("MOVE a 1", "-ERR MOVE is not allowed in cluster mode"),
    ("SELECT 1", "-ERR SELECT is not allowed in cluster mode"),
    ("SELECT 0", "+OK"),
    ("COPY {a}1 {a}2 DB 1", "-ERR DB index is out of range"),
    ("COPY {a}1 {a}2 DB 0", ":0"),
    ("COPY a b", CROSSSLOT),
    ("MGET a b", CROSSSLOT),
    ("MSET {a}1 b {a}2 c", "+OK"),
    ("BLPOP a b 1", CROSSSLOT),
    ("XREAD STREAMS a b 0 0", CROSSSLOT),
    ("ZUNIONSTORE a 1 b", CROSSSLOT),
    ("WATCH a b", CROSSSLOT),
    ("SSUBSCRIBE a b", CROSSSLOT),
    ("SORT a STORE b", CROSSSLOT),
    ("SORT a BY nosort GET # GET {a}*->f", "*0"),
    ("SORT a BY {a}* GET a", "*0"),
    ("SORT a BY x*", PATTERN % "BY"),
    ("SORT_RO a BY {b}*", PATTERN % "BY"),
    ("SORT a GET *{a}", PATTERN % "GET"),
    ("SORT a GET {}a*", PATTERN % "GET"),
    ("MULTI", "+OK"), ("SET a 1", "+QUEUED"), ("SPUBLISH b 1", "+QUEUED"), ("EXEC", CROSSSLOT),
    ("MULTI", "+OK"), ("GET a", "+QUEUED"), ("GET b", "+QUEUED"), ("EXEC", CROSSSLOT),
    ("MULTI", "+OK"), ("MGET a b", CROSSSLOT),
    ("EXEC", "-EXECABORT Transaction discarded because of previous errors."),
    ("WATCH a", "+OK"), ("MULTI", "+OK"), ("DEL b", "+QUEUED"), ("EXEC", "*1"),
    (["EVAL", "return 1", 2, "a", "b"], CROSSSLOT),
    (["EVAL", TWO_SLOTS, 0], ":0"),
    (["EVAL", "#!lua\n" + TWO_SLOTS, 0], OTHER_SLOT),
    (["EVAL", "#!lua\nreturn redis.call('get', 'b')", 1, "a"], OTHER_SLOT),
    (["EVAL_RO", "#!lua flags=no-writes\n" + TWO_SLOTS, 0], OTHER_SLOT),
    (["EVAL", "#!lua flags=allow-cross-slot-keys\n" + TWO_SLOTS, 0], ":0"),
    (["EVAL", "#!lua flags=no-cluster\nreturn 1", 0], NO_CLUSTER),
    (["EVAL", "return redis.call('mget', 'a', 'b')", 0],
     "-ERR Command 'mget' in script attempted to access keys that don't hash to the same slot"),
    (["EVAL", "return redis.call('select', 1)", 0], "-ERR SELECT is not allowed in cluster mode"),
    (["EVAL", "return redis.call('sort', 'a', 'by', 'x*')", 0], PATTERN % "BY"),
    (["FUNCTION", "LOAD", LIBRARY], "$3"),
    ("FCALL two 0", OTHER_SLOT),
    ("FCALL free 0", ":0"),
    ("FCALL alone 0", NO_CLUSTER),
    ("FCALL_RO alone 0", NO_CLUSTER),
]


class Raw(Wire):
    """A connection that shows the first line of each reply."""

    def __init__(self, node):
        super().__init__(node, timeout_s=120)

    def read(self):
        kind, value = super().read()
        if kind in "$*":
            return f"{kind}{-1 if value is None else len(value)}"
        return re.sub(r" script: .*", "", kind + value.decode())

    def __call__(self, command):
        return self.pipeline([command])[0]


class StrictTest(ServersCase):
    def assert_rules(self, node):
        with Raw(node) as client:
            self.assertEqual([(command, client(command)) for command, _ in RULES], RULES)

    def test_a_running_node_counts_violations_and_becomes_strict(self):
        (node,) = self.servers.metastore(extra=CLUSTER)
        client = self.enterContext(Raw(node))
        for command, error in RULES[:5]:
            self.assertEqual(client(command), error)
        client("CONFIG RESETSTAT")
        client.pipeline(["MGET a b", "MGET {a}1 {a}2", "SORT a BY x*", "SENTINEL MASTERS",
                         "MULTI", "GET a", "GET b", "EXEC", ["EVAL", TWO_SLOTS, 0],
                         ["EVAL", "#!lua\n" + TWO_SLOTS, 0]])
        self.assertEqual(connect(node).info("cluster")["cluster_strict_violations"], 5)

        client(["EVAL", "redis.call('select', 3) redis.call('set', 'k', 1)", 0])
        self.assertIn("database 3 has keys", client("CONFIG SET cluster-strict yes"))
        client("FLUSHALL")
        self.assertEqual(client("CONFIG SET cluster-strict yes"), "+OK")
        self.assert_rules(node)
        self.assertEqual(client("SENTINEL MASTERS"), "-ERR SENTINEL is not allowed in cluster mode")
        self.assertEqual(client("IFREV a 0 SET b 1"), CROSSSLOT)
        self.assertEqual(client("CONFIG SET cluster-strict no"), "+OK")
        self.assertEqual(client("MGET a b"), "*2")

    def test_it_needs_cluster_enabled(self):
        with Raw(self.servers.metastore()[0]) as client:
            self.assertIn("needs cluster-enabled", client("CONFIG SET cluster-strict yes"))

    @unittest.skipUnless(REDIS.exists(), "needs build/peers")
    def test_redis_has_the_same_rules(self):
        (bus,) = self.servers.ports(1)
        node = self.servers.redis(options=[*CLUSTER, "--cluster-port", str(bus)], binary=str(REDIS))
        servers.ask(node.port, "CLUSTER ADDSLOTSRANGE 0 16383")
        until(lambda: "cluster_state:ok" in servers.ask(node.port, "CLUSTER INFO"))
        self.assert_rules(node)


class MovingTest(unittest.TestCase):
    """All keys have the tag {a}, whose slot is on shard 0 between the tests."""

    SLOT = slot_of("a")

    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(servers.Servers())
        cls.cluster = Sharded(cls.servers, nodes=3, extra=("--io-threads", "8"))

    def move(self, to):
        self.cluster.move(self.SLOT, self.SLOT, to)

    def assert_redirects(self, reply, shard):
        self.assertIn(reply, [f"-MOVED {self.SLOT} {servers.HOST}:{node.port}"
                              for node in self.cluster.groups[shard]])

    def test_no_node_of_the_old_owner_answers_and_a_watch_fails(self):
        clients = [self.enterContext(Raw(node)) for node in self.cluster.groups[0]]
        watcher, popper = (self.enterContext(Raw(self.cluster.groups[0][i])) for i in (1, 2))
        watcher.pipeline(["SET {a}watched 1", "WATCH {a}watched", "MULTI", "INCR {a}watched"])
        popper.socket.sendall(b"BLPOP {a}list 0\r\n")
        until(lambda: connect(self.cluster.groups[0][2]).info("clients")["blocked_clients"] == 1)
        self.move(1)
        self.assert_redirects(popper.read(), 1)
        connect(self.cluster.live(1)).rpush("{a}list", "x")
        for client in clients:
            for reply in client.pipeline(["LLEN {a}list", "INCR {a}n", "LRANGE {a}list 0 -1"]):
                self.assert_redirects(reply, 1)
        self.move(0)
        self.assertEqual(watcher("EXEC"), "*-1")
        self.assertEqual(popper("LLEN {a}list"), ":1")

    def append_until(self, stop, writer):
        """Returns the numbers that were acknowledged, each with the length of the list after it."""
        acknowledged, number = [], 0
        with contextlib.ExitStack() as stack:
            links = [stack.enter_context(Raw(group[writer % 3])) for group in self.cluster.groups]
            while not stop.is_set():
                numbers = range(number, number := number + 100)
                began = time.monotonic()
                replies = links[0].pipeline([f"RPUSH {{a}}{writer} {n}" for n in numbers])
                for n, reply in zip(numbers, replies):
                    self.assertRegex(reply, r"^(:|-MOVED)")
                    if reply[0] == ":":
                        acknowledged.append((n, int(reply[1:])))
                if replies[-1][0] == "-":
                    links.reverse()
                stop.wait(5 * (time.monotonic() - began))  # a slow machine must still catch up
        return acknowledged

    def test_deep_pipelines_keep_their_order(self):
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            writers = [pool.submit(self.append_until, stop, writer) for writer in range(6)]
            try:
                for move in range(MOVES // 2 * 2):
                    self.move((move + 1) % 2)
            finally:
                stop.set()
        for writer, result in enumerate(writers):
            stored = connect(self.cluster.live()).lrange(f"{{a}}{writer}", 0, -1)
            self.assertTrue(stored)
            self.assertEqual([(int(n), i + 1) for i, n in enumerate(stored)], result.result())


if __name__ == "__main__":
    unittest.main()
