"""Many callers share one connection, so any mix of commands arrives together."""

import concurrent.futures
import hashlib
import os
import random
import unittest
import urllib.error
import urllib.request

import redis

from servers import HOST, Servers, ask, end_on_signals
from support.cases import ServersCase
from support.nodes import launch_behind
from support.relay import Relay
from support.resp import Wire
from support.waiting import PATIENCE_S, leader_of, until
from support.web import http_status

SEED = int(os.environ.get("SEED", 1))
SEQUENCES = int(os.environ.get("SEQUENCES", 6))
READ_SCRIPT = "return {redis.call('get', KEYS[1]), redis.call('llen', KEYS[2])}"
PUBLISH_SCRIPT = "return redis.call('publish', ARGV[1], ARGV[2])"
CONFIRMATIONS = (b"subscribe", b"unsubscribe", b"psubscribe", b"punsubscribe")


def untyped(reply):
    value = reply[1]
    return list(map(untyped, value)) if isinstance(value, tuple) else value or b""


class Connection(Wire):
    """Speaks RESP3, and returns replies and pushes as (type, value) in the order of arrival."""

    def __init__(self, test, node):
        super().__init__(node, PATIENCE_S)
        test.enterContext(self)
        self.run(("HELLO", 3))

    def read(self):
        reply = super().read()
        return reply[0].encode(), untyped(reply)

    def receive(self, count):
        """Everything up to the answer to the last of so many commands."""
        received = []
        while count:
            kind, value = self.read()
            received.append((kind, value))
            count -= kind != b">" or value[0] in CONFIRMATIONS
        return received

    def run(self, *commands):
        self.send(commands)
        return self.receive(len(commands))


class Mix:
    """Random commands whose results do not depend on time or chance."""

    def __init__(self, seed):
        self.random = random.Random(seed)

    def name(self, prefix):
        return f"{prefix}{self.random.randrange(3)}"

    def value(self):
        return self.name("v") * self.random.choice([1, 1, 1, 1, 400, 20_000])

    def members(self):
        return [f"m{self.random.randrange(5000)}" for _ in range(self.random.choice([1, 2, 900]))]

    def write(self):
        name, value = self.name, self.value
        return self.random.choice([
            lambda: ("SET", name("s"), value()),
            lambda: ("APPEND", name("s"), value()),
            lambda: ("DEL", name(self.random.choice("slhzt"))),
            lambda: ("RPUSH", name("l"), value(), *self.members()),
            lambda: ("LPOP", name("l"), 3),
            lambda: ("HSET", name("h"), *(w for m in self.members() for w in (m, name("v")))),
            lambda: ("ZADD", name("z"), *(w for m in self.members() for w in (len(m), m))),
            lambda: ("ZREM", name("z"), *self.members()),
            lambda: ("SADD", name("t"), *self.members()),
            lambda: ("COPY", name("l"), name("l"), "REPLACE"),
            lambda: ("PUBLISH", name("c"), name("v")),
            lambda: ("EVAL", PUBLISH_SCRIPT, 0, name("c"), name("v")),
        ])()

    def read(self):
        name = self.name
        return self.random.choice([
            ("GET", name("s")), ("MGET", name("s"), name("s"), name("l")), ("DBSIZE",),
            ("KEYS", "[hz]1"), ("LRANGE", name("l"), 0, -1), ("HGETALL", name("h")),
            ("HMGET", name("h"), "m1", "m2"), ("ZREVRANGE", name("z"), 0, -1, "WITHSCORES"),
            ("SINTERCARD", 2, name("t"), name("t")), ("SMEMBERS", name("t")), ("GET", name("l"))])

    def step(self, caches):
        name = self.name
        caching = [("CLIENT", "CACHING", "YES")] if caches and self.random.randrange(2) else []
        return self.random.choice([
            lambda: [self.write()], lambda: [self.write()], lambda: [self.write()],
            lambda: [*caching, self.read()], lambda: [*caching, self.read()],
            lambda: [*caching, ("MULTI",), self.read(), self.read(), ("EXEC",)],
            lambda: [("MULTI",), self.write(), self.read(), ("EXEC",)],
            lambda: [*caching, ("EVAL_RO", READ_SCRIPT, 2, name("s"), name("l"))],
            lambda: [(self.random.choice(["SUBSCRIBE", "UNSUBSCRIBE"]), name("c"))],
            lambda: [(self.random.choice(["PSUBSCRIBE", "PUNSUBSCRIBE"]),
                      self.random.choice(["c*", "c[01]", "__keyevent@0__:del"]))],
            lambda: [self.random.choice([("WAIT", 2, 0), ("PING",), ("PUBSUB", "NUMSUB", "c1"),
                                         ("WATCH", name("s")), ("UNWATCH",), ("SELECT", 0)])],
        ])()

    def sequence(self):
        caches, no_touch = self.random.randrange(2), self.random.randrange(3) == 0
        commands = [("FLUSHALL",), ("CLIENT", "NO-TOUCH", "ON" if no_touch else "OFF")]
        commands += [("CLIENT", "TRACKING", "ON", "OPTIN")] if caches else []
        commands += [command for _ in range(150) for command in self.step(caches)]
        commands += [("UNSUBSCRIBE", f"c{i}") for i in range(3)]
        commands += [("PUNSUBSCRIBE", pattern) for pattern in ("c*", "c[01]", "__keyevent@0__:del")]
        return commands + [("DEBUG", "DIGEST"), ("CLIENT", "TRACKING", "OFF")]


def probe(node):
    return http_status(node, "/-/leader", timeout_s=None)


class SharedConnectionTest(ServersCase):
    def test_a_pipeline_gets_the_replies_pushes_and_state_of_one_command_at_a_time(self):
        self.start_three("--enable-debug-command", "yes", "--notify-keyspace-events", "Eg")
        sender = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))
        for seed in range(SEED, SEED + SEQUENCES):
            node = self.leader if seed % 2 else self.first
            commands = Mix(seed).sequence()
            alone = Connection(self, node)
            expected = [each for command in commands for each in alone.run(command)]
            together = Connection(self, node)
            sender.submit(together.send, commands)
            received = together.receive(len(commands))
            for number, (one, other) in enumerate(zip(expected, received)):
                self.assertTrue(one == other, f"SEED={seed}, at {number}: {one!r:.200} one at a "
                                              f"time, and {other!r:.200} in a pipeline")
            self.assertEqual(len(received), len(expected))

    def test_an_endless_read_only_script_holds_up_only_its_own_connection(self):
        self.start_three()
        client = Connection(self, self.leader)
        client.send([("SET", "k", 1), ("EVAL_RO", "while true do end", 0), ("SET", "k", 2),
                     ("EVAL_RO", "return redis.call('get', 'k')", 0), ("SET", "k", 3)])
        self.assertEqual(client.receive(1), [(b"+", b"OK")])
        self.assertEqual(ask(self.leader.port, "SET other 1"), "+OK")
        until(lambda: ask(self.leader.port, "SCRIPT KILL") == "+OK")
        killed, _, second, _ = client.receive(4)
        self.assertEqual((killed[0], second), (b"-", (b"$", b"2")))

    def test_a_transaction_between_writes_streams_replies_beyond_command_memory(self):
        self.start_three("--command-memory", "16mb")
        client, value = Connection(self, self.first), b"v" * 1_000_000
        client.run(("SET", "k", value))
        replies = client.run(("SET", "n", 1), ("MULTI",), *[("GET", "k")] * 20, ("GET", "n"),
                             ("EXEC",), ("DEL", "k", "n"))
        self.assertTrue(replies[-2:] == [(b"*", [value] * 20 + [b"1"]), (b":", b"2")])

    def test_reads_between_writes_that_copy_much_stay_within_command_memory(self):
        (node,) = self.servers.metastore(extra=["--command-memory", "256mb"])
        client = Connection(self, node)
        client.run(("SET", "big", b"v" * 1_000_000))
        call = [("COPY", "big", "copy", "REPLACE"), ("MULTI",), ("STRLEN", "copy"), ("EXEC",)]
        self.assertEqual(client.run(*call * 400)[3::4], [(b"*", [b"1000000"])] * 400)

    def test_a_client_that_never_reads_does_not_stop_others_from_sharing_commits(self):
        (node,) = self.servers.metastore(extra=["--command-memory", "256mb"])
        client, stuck = Connection(self, node), Connection(self, node)
        value = b"v" * 1_000_000
        client.run(("SET", "big", value), ("RPUSH", "list", *[value] * 30))
        call = [("COPY", "big", "copy", "REPLACE"), ("MULTI",), ("STRLEN", "copy"), ("EXEC",)]
        stuck.send([("SET", "k", 1), ("LRANGE", "list", 0, -1), *call * 50, ("SET", "done", 1)])
        until(lambda: ask(node.port, "GET done") == "1")
        offset = redis.Redis(HOST, node.port).info("replication")["master_repl_offset"]
        client.run(*[("SET", "k", 1), ("GET", "k")] * 200)
        client.run(("GET", "k"))
        self.assertLess(redis.Redis(HOST, node.port).info("replication")["master_repl_offset"],
                        offset + 10)

    def test_script_flush_takes_effect_between_the_read_only_scripts_around_it(self):
        (node,) = self.servers.metastore()
        client, write, flush = Connection(self, node), ("SET", "k", 1), ("SCRIPT", "FLUSH")
        by_source = ("EVAL_RO", "return 7", 0)
        by_sha = ("EVALSHA_RO", hashlib.sha1(b"return 7").hexdigest(), 0)
        client.run(by_source)
        self.assertEqual(client.run(write, by_sha, flush)[1], (b":", b"7"))
        self.assertIn(b"NOSCRIPT", client.run(write, by_source, flush, by_sha)[3][1])

    def test_a_script_on_a_new_single_node_counts_each_confirmed_subscriber(self):
        (node,) = self.servers.metastore()
        listener, client = Connection(self, node), Connection(self, node)
        for channel in range(100):
            listener.run(("SUBSCRIBE", channel))
            self.assertEqual(client.run(("EVAL", PUBLISH_SCRIPT, 0, channel, "x")), [(b":", b"1")])


class ReplicasTest(ServersCase):
    def test_info_counts_only_the_replicas_that_wait_can_reach(self):
        self.start_three()
        client = redis.Redis(HOST, self.leader.port)
        until(lambda: client.info("replication")["connected_slaves"] == 2)
        self.servers.kill(self.second)
        until(lambda: client.info("replication")["connected_slaves"] == 1)
        self.assertNotIn("slave1", client.info("replication"))
        self.assertEqual(len(client.role()[2]), 1)
        self.second = self.servers.restart(self.second)
        until(lambda: client.info("replication")["connected_slaves"] == 2)
        for node in (self.leader, self.first):
            replies = Connection(self, node).run(("SET", "k", 1), ("WAIT", 2, 0))
            self.assertEqual(replies[1], (b":", b"2"))

    def test_only_the_leader_passes_the_leader_probe(self):
        self.start_three()
        until(lambda: [probe(node) for node in (self.leader, self.first)] == [200, 503])
        self.servers.kill(self.leader)
        new_leader = leader_of([self.first, self.second])
        until(lambda: probe(new_leader) == 200)
        self.servers.kill(self.first if new_leader is self.second else self.second)
        until(lambda: probe(new_leader) == 503)


class RaceTest(unittest.TestCase):
    """Three clients on three nodes, which are 4 ms of round trip apart, update one key."""

    UPDATES = 150

    def setUp(self):
        distance = self.enterContext(Relay(0.004, eager=True))
        self.nodes = launch_behind(distance, self.enterContext(Servers()))
        for node in self.nodes:
            until(lambda: ask(node.port, "SET n 0") == "+OK", ignoring=OSError)

    def race(self, updater):
        """Each function that `updater` returns makes one attempt, and tells whether it has won."""
        wins = [0] * len(self.nodes)

        def compete(number, attempt):
            while sum(wins) < self.UPDATES:
                wins[number] += attempt()

        with concurrent.futures.ThreadPoolExecutor(len(wins)) as pool:
            list(pool.map(compete, range(len(wins)), map(updater, self.nodes)))
        self.assertEqual(ask(self.nodes[0].port, "GET n"), str(sum(wins)))
        self.assertGreaterEqual(10 * min(wins), max(wins), wins)

    def test_with_watch_the_clients_of_followers_get_their_share(self):
        def updater(node):
            client = Connection(self, node)

            def attempt():
                client.run(("WATCH", "n"))
                number = int(client.run(("GET", "n"))[0][1])
                return client.run(("MULTI",), ("SET", "n", number + 1), ("EXEC",))[2][0] == b"*"
            return attempt

        self.race(updater)

    def test_with_if_match_the_clients_of_followers_get_their_share(self):
        def updater(node):
            url = f"http://{HOST}:{node.http_port}/n"

            def attempt():
                with urllib.request.urlopen(url) as old:
                    put = urllib.request.Request(url, b"%d" % (int(old.read()) + 1), method="PUT",
                                                 headers={"If-Match": old.headers["ETag"]})
                try:
                    return urllib.request.urlopen(put).status == 204
                except urllib.error.HTTPError as error:
                    with error:
                        self.assertEqual(error.code, 412)
                    return False
            return attempt

        self.race(updater)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
