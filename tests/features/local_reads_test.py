"""Reads from a node's own state: on a learner, without a quorum, and after a restart.

A node is cut off by suspending the others, so that its connections stay open and silent.
"""

import base64
import functools
import json
import os
import re
import signal
import time
import unittest
from unittest import mock

import redis

import servers
from support import web
from support.cases import ServersCase
from support.clients import Client
from support.nodes import flag, launch, preload_library, stopped
from support.waiting import by_role, until

SHORT_TIMEOUT = ("--request-timeout", "1000")
WITH_READONLY = ("--cluster-enabled", "yes")
HOUR_MS = 3_600_000
SHIFTED_CLOCK = preload_library("shifted_clock")
LOCAL = "CLIENT CONSISTENCY LOCAL"
request = functools.partial(web.request, timeout_s=30)


class Session(Client):
    def __call__(self, *lines):
        """Pipelines the commands, and returns the last reply."""
        return self.pipeline(*lines)[-1]

    def staleness_ms(self):
        return self("CLIENT CONSISTENCY")[5]


def exported_staleness_ms(node):
    text = request(node, "/-/metrics")[1]
    return round(1000 * float(re.search(r"^metastore_raft_staleness_seconds (.*)", text, re.M)[1]))


class LocalReads(ServersCase):
    def connect(self, node, *lines):
        client = self.enterContext(Session(node, timeout_s=30, decode_responses=True))
        for line in lines:
            client(line)
        return client

    def resume(self, *nodes):
        for node in nodes:
            node.process.send_signal(signal.SIGCONT)

    def write(self, node, *lines):
        client = self.connect(node)
        for line in lines:
            until(lambda: client(line) is not None, ignoring=redis.RedisError)

    def voter_and_learner(self, *learner_flags, of_cluster=()):
        (voter,) = self.servers.metastore(extra=of_cluster)
        (peer,) = self.servers.ports(1)
        url = f"http://{servers.HOST}:{peer}"
        self.write(voter, f"RAFT ADD 2 {url} LEARNER")
        cluster = flag(voter, "--cluster") + "," + url
        learner = launch(self.servers, "learner", "--id", 2, "--join", "--cluster", cluster,
                         *learner_flags)
        self.servers._wait_for(learner, "EXISTS absent", ":0")
        return voter, learner

    def assert_refused(self, client, *lines, why="CLUSTERDOWN"):
        with self.assertRaisesRegex(redis.ResponseError, why):
            client(*lines)

    def test_choices_and_bad_input(self):
        (node,) = self.servers.metastore(extra=WITH_READONLY)
        client = self.connect(node, "SET key value")

        def choice():
            return client("CLIENT CONSISTENCY")[1:4:2]

        client("READONLY")
        self.assertEqual(choice(), ["linearizable", 0])
        client("client consistency local maxstaleness 250")
        for words in ("SOON", "LOCAL 5", "LOCAL MAXSTALENESS", "LOCAL MAXSTALENESS -1",
                      "LOCAL MAXSTALENESS x", "LOCAL MAXSTALENESS 2147483648",
                      "LINEARIZABLE MAXSTALENESS 5", "DEFAULT LOCAL"):
            self.assert_refused(client, "CLIENT CONSISTENCY " + words, why="MAXSTALENESS")
        client("READWRITE", "CONFIG SET read-consistency local")
        self.assertEqual(choice(), ["local", 250])
        client("RESET")
        self.assertEqual(choice(), ["local", None])
        client("CONFIG SET read-max-staleness 70", "CLIENT CONSISTENCY LINEARIZABLE")
        self.assertEqual(choice(), ["linearizable", 0])
        client("CLIENT CONSISTENCY DEFAULT")
        self.assertEqual(choice(), ["local", 70])
        for query in ("consistency=soon", "max_staleness_ms=-1", "max_staleness_ms=4294967295",
                      "consistency=linearizable&max_staleness_ms=5", "watch&consistency=local"):
            self.assertEqual(request(node, "/-/keys/key?" + query)[0], 400, query)
        self.assertEqual(request(node, "/-/keys/key?consistency=local", "PUT", "x")[0], 400)
        status, _, headers = request(node, "/-/keys/key?consistency=linearizable")
        self.assertEqual((status, headers["MetaStore-Staleness-Ms"]), (200, None))

    def test_a_learner_shows_own_writes_and_follows_the_cluster(self):
        voter, learner = self.voter_and_learner()
        writer, reader = self.connect(learner, LOCAL), self.connect(learner, LOCAL)
        for number in map(str, range(50)):
            writer(f"SET own {number}")
            self.assertEqual(reader("GET own"), number)
            self.assertEqual(writer(f"SET piped {number}", "GET piped"), number)

        remote = self.connect(voter)
        bounded = self.connect(learner, f"{LOCAL} MAXSTALENESS 1")
        for number in map(str, range(20)):
            remote(f"SET far {number}")
            acknowledged = time.monotonic()
            until(lambda: time.monotonic() - acknowledged > 0.002)
            self.assertEqual(bounded("GET far"), number)

        listener = self.connect(learner)
        reader(f"CLIENT TRACKING ON REDIRECT {listener('CLIENT ID')}", "GET far")
        listener("SUBSCRIBE __redis__:invalidate")
        remote("SET far changed")
        self.assertEqual(listener.read()[2], ["far"])
        self.assertEqual(reader("GET far"), "changed")

        writer.send("XREAD BLOCK 0 STREAMS events 0")
        until(lambda: "blocked_clients:1" in reader("INFO clients"))
        remote("XADD events 1-1 field value")
        self.assertEqual(writer.read(), [["events", [["1-1", ["field", "value"]]]]])

    def test_a_learner_without_its_voter(self):
        voter, learner = self.voter_and_learner(*SHORT_TIMEOUT, of_cluster=WITH_READONLY)
        large = [f"{number:0100}" for number in range(5000)]
        self.write(voter, "SET key value", ["RPUSH", "large", *large], "XADD events 1-1 a b",
                   "CONFIG SET active-expire no")
        self.write(learner, "SET brief value PX 500", "HSETEX hash PX 500 FIELDS 1 field value")
        until(lambda: self.connect(learner).staleness_ms() is not None)
        self.enterContext(stopped(voter, wait=True))
        cut = time.monotonic()

        local = self.connect(learner, "HELLO 2", LOCAL)
        self.assertEqual(local("GET key"), "value")
        self.assertEqual(local("LRANGE large 0 -1"), large)
        self.assertEqual(local("MULTI", "GET key", "LLEN large", "EXEC"), ["value", 5000])
        slow = "for i = 1, 3e6 do end return redis.call('GET', KEYS[1])"
        self.assertEqual(local(["EVAL_RO", slow, 1, "key"]), "value")
        self.assertEqual(len(local("XREAD BLOCK 0 STREAMS events 0")), 1)
        self.assertIsNone(local("XREAD BLOCK 10 STREAMS events $"))
        self.assertEqual(self.connect(learner, f"{LOCAL} MAXSTALENESS {HOUR_MS}")("GET key"),
                         "value")

        # All of these wait for the same request timeout.
        waiting = [(self.connect(learner, *before), line) for before, line in (
            ((), "GET key"), (("READONLY",), "GET key"), ((LOCAL,), "WATCH key"),
            ((LOCAL, "RESET"), "GET key"), ((f"{LOCAL} MAXSTALENESS 0",), "GET key"))]
        for client, line in waiting:
            client.send_all([line])
        mixed = self.connect(learner)
        mixed.send_all(["GET key", LOCAL, "GET key"])
        self.assertEqual(local("GET key"), "value")
        for client in [client for client, _ in waiting] + [mixed]:
            self.assertRaisesRegex(redis.ResponseError, "CLUSTERDOWN", client.read)
        self.assertEqual([mixed.read(), mixed.read()], ["OK", "value"])

        until(lambda: local("GET brief") is None and local("HGET hash field") is None)
        self.assertIsNone(local(["EVAL_RO", slow, 1, "brief"]))
        elapsed_ms = int((time.monotonic() - cut) * 1000)
        self.assertGreaterEqual(local.staleness_ms(), elapsed_ms)
        self.assertTrue(elapsed_ms <= exported_staleness_ms(learner) <= local.staleness_ms())
        bounded = self.connect(learner, f"{LOCAL} MAXSTALENESS {elapsed_ms}")
        self.assert_refused(bounded, "GET key")
        until(lambda: "staleness bound" in request(learner, "/-/keys/key?max_staleness_ms=1")[1])

        status, body, headers = request(learner, "/-/keys/key?consistency=local")
        self.assertEqual((status, body), (200, "value"))
        self.assertGreaterEqual(int(headers["MetaStore-Staleness-Ms"]), elapsed_ms)
        self.assertEqual(request(learner, "/-/keys/brief?consistency=local")[0], 404)
        self.assertEqual(request(learner, f"/-/keys/key?max_staleness_ms={elapsed_ms}")[0], 503)
        page = json.loads(request(learner, f"/-/keys?max_staleness_ms={HOUR_MS}")[1])
        self.assertLessEqual({"key", "large"}, {entry["key"] for entry in page["keys"]})
        self.assertNotIn("brief", [entry["key"] for entry in page["keys"]])

        self.resume(voter)
        self.write(learner, "CONFIG SET read-consistency local")
        self.enterContext(stopped(voter, wait=True))
        self.assertEqual(self.connect(learner)("GET key"), "value")
        self.assertEqual(request(learner, "/key")[:2], (200, "value"))
        self.assertEqual(request(learner, "/-/health")[0], 503)
        strict = self.connect(learner, "CLIENT CONSISTENCY LINEARIZABLE")
        strict.send("GET key")
        self.assertEqual(request(learner, "/-/keys/key?consistency=linearizable")[0], 503)
        self.assertRaisesRegex(redis.ResponseError, "CLUSTERDOWN", strict.read)

        self.resume(voter)
        self.assertEqual(until(lambda: bounded("GET key"), ignoring=redis.RedisError), "value")

    def test_a_deposed_leader_with_a_wrong_clock_does_not_understate(self):
        shift = self.servers.directory / "shift"
        self.assertTrue(SHIFTED_CLOCK.exists(), SHIFTED_CLOCK)
        with mock.patch.dict(os.environ, LD_PRELOAD=str(SHIFTED_CLOCK),
                             CLOCK_SHIFT_LINK=str(shift)):
            nodes = self.servers.metastore(3, extra=SHORT_TIMEOUT)
        leader, *others = by_role(nodes)
        self.write(leader, "SET key old")
        client = self.connect(leader, LOCAL)
        self.enterContext(stopped(leader, wait=True))
        self.write(others[0], "SET key new")
        acknowledged = time.monotonic()
        self.enterContext(stopped(*others, wait=True))
        shift.symlink_to("-3600")
        self.resume(leader)

        until(lambda: time.monotonic() - acknowledged > 0.1)
        self.assertIn(client("GET key"), ("old", "new"))
        missed_ms = int((time.monotonic() - acknowledged) * 1000)
        staleness_ms = client.staleness_ms()
        self.assertTrue(staleness_ms is None or staleness_ms >= missed_ms, staleness_ms)
        self.assert_refused(self.connect(leader, f"{LOCAL} MAXSTALENESS 100"), "GET key")

    def test_a_node_that_restarts_alone(self):
        voter, learner = self.voter_and_learner(*SHORT_TIMEOUT)
        self.write(learner, "SET key old", "SET hidden value",
                   "ACL SETUSER alice on >secret ~key +@read +@connection",
                   "ACL SETUSER default >admin")
        self.servers.stop([learner])
        self.connect(voter, "AUTH admin", "SET key new")
        self.enterContext(stopped(voter, wait=True))
        learner = self.servers._start("learner", learner.command, learner.port, learner.http_port)

        client = until(lambda: self.connect(learner, "HELLO 2 AUTH alice secret", LOCAL),
                       ignoring=redis.RedisError)
        self.assertEqual(client("GET key"), "old")
        self.assertIsNone(client.staleness_ms())
        self.assertRaises(redis.exceptions.NoPermissionError, client, "GET hidden")
        self.assertRaises(redis.AuthenticationError, self.connect(learner), LOCAL)
        self.assert_refused(client, f"{LOCAL} MAXSTALENESS {HOUR_MS}", "GET key")

        alice = "Basic " + base64.b64encode(b"alice:secret").decode()
        status, body, headers = request(learner, "/-/keys/key?consistency=local",
                                        Authorization=alice)
        self.assertEqual((status, body, headers["MetaStore-Staleness-Ms"]), (200, "old", "unknown"))
        self.assertEqual(request(learner, "/-/keys/hidden?consistency=local",
                                 Authorization=alice)[0], 403)
        self.assertEqual(request(learner, "/-/keys/key?consistency=local")[0], 401)
        # An edit is in force on its node without a quorum.
        self.servers.stop([learner])
        learner.command += ["--read-consistency", "local"]
        learner = self.servers._start("learner", learner.command, learner.port, learner.http_port)
        self.assertEqual(until(lambda: self.connect(learner, "AUTH alice secret")("GET key"),
                               ignoring=redis.RedisError), "old")
        self.assertRaises(redis.AuthenticationError, self.connect(learner), "GET key")

        self.resume(voter)
        until(lambda: self.connect(learner, "AUTH alice secret")("GET key") == "new",
              ignoring=redis.RedisError)


if __name__ == "__main__":
    unittest.main()
