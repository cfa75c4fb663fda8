"""Large writes on their way through the queues of small nodes."""

import concurrent.futures
import http.client
import unittest

import redis

from servers import HOST, end_on_signals
from support import small_nodes
from support.cases import ServersCase
from support.clients import connect, info, pipeline, run, transaction
from support.small_nodes import MB
from support.waiting import PATIENCE_S, by_role, until, until_writable

MOVE = """for i = 1, redis.call('LLEN', KEYS[1]) do
  redis.call('RPUSH', KEYS[2], redis.call('LPOP', KEYS[1]))
end"""
ENQUEUE = """for i = 1, #ARGV do redis.call('RPUSH', KEYS[1], ARGV[i]) end
return redis.call('LLEN', KEYS[1])"""
# A slow machine must not make a node look absent.
PATIENT = ("--request-timeout", "120000", "--election-timeout", "3000")
NO_DELAY = ("--repl-diskless-sync-delay", "0")


class QueueTest(ServersCase):
    def connect(self, node):
        return self.enterContext(connect(node, timeout_s=PATIENCE_S))

    def assert_within_total(self, node):
        if info(node, "memory")["mem_allocator"] == "jemalloc":
            peak = small_nodes.peak_bytes(node)
            print(f"peak {peak // MB} MB", end=" ", flush=True)
            self.assertLess(peak, small_nodes.total_bytes(node))

    def start_with_standby(self):
        (node,) = small_nodes.start(self.servers)
        standby = self.servers.redis(options=("--replicaof", HOST, str(node.port)))
        until(lambda: info(standby).get("master_link_status") == "up")
        return node, standby

    def test_a_standby_copies_again_after_a_script_that_overflows_its_queue(self):
        node, standby = self.start_with_standby()
        call = self.connect(node)
        for first in range(0, 15_000, 250):
            call.rpush("delayed", *[(b"%d" % n).ljust(8000) for n in range(first, first + 250)])
        call.eval(MOVE, 2, "delayed", "queue")
        until(lambda: run(standby, "LLEN", "queue") == 15_000, ignoring=redis.BusyLoadingError)
        self.assert_within_total(node)

    def test_a_standby_follows_a_value_of_an_eighth_of_the_memory(self):
        node, standby = self.start_with_standby()
        stream = info(node)["standby_replid"]
        self.connect(node).set("report", b"r" * 64_000_000)
        until(lambda: run(standby, "STRLEN", "report") == 64_000_000)
        self.assertEqual(info(node)["standby_replid"], stream)
        self.assert_within_total(node)

    def test_large_writes_through_the_followers_take_turns_at_the_leader(self):
        leader, *followers = by_role(small_nodes.start(self.servers, 3, extra=PATIENT))
        value = b"r" * 64_000_000
        calls = [self.connect(node) for node in followers * 2]
        with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
            self.assertTrue(all(pool.map(lambda call: call.set("report", value), calls)))
        self.assertEqual(run(leader, "STRLEN", "report"), len(value))
        self.assert_within_total(leader)

    def test_large_writes_through_all_nodes_leave_each_within_its_memory(self):
        nodes = small_nodes.start(self.servers, 3, extra=PATIENT)
        value = b"r" * 64_000_000
        calls = [self.connect(node) for node in nodes * 2]
        with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
            self.assertTrue(all(pool.map(lambda call: call.set("report", value), calls * 2)))
        for node in nodes:
            self.assert_within_total(node)

    def test_large_scripts_get_their_verdicts_without_a_timeout(self):
        # The clients give up long before any wait that depends on this timeout ends.
        options = ("--request-timeout", "3600000", "--election-timeout", "3000")
        leader, follower, _ = by_role(small_nodes.start(self.servers, 3, extra=options))
        jobs = [b"j" * 10_000] * 4000

        def load(queue, call):
            return call.eval(ENQUEUE, 1, queue, *jobs)

        calls = [self.connect(node) for node in (leader, leader, follower)]
        with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
            self.assertEqual(list(pool.map(load, "abc", calls)), [len(jobs)] * 3)
        self.assert_within_total(leader)


class SmallMemberTest(ServersCase):
    """One member has 256 MB, and so can receive a request of 102 MB."""

    TOO_LARGE = b"d" * (110 * MB)
    ERROR = "The smallest member cannot hold"

    def setUp(self):
        super().setUp()
        self.start_three(*PATIENT)
        self.servers.stop([self.second])
        with small_nodes.machine(256):
            self.servers.restart(self.second)
        for node in self.leader, self.first:
            until(lambda: info(node, "raft")["raft_command_memory"] < 256 * MB)
            until_writable(node)

    def assert_alarm(self, node, name):
        until(lambda: self.ERROR in str(info(node, "diagnosis").get(f"alarm_{name}")),
              explain=node.log_tail)

    def assert_not_logged(self):
        self.assertLess(info(self.leader, "raft")["raft_log_bytes_written"], 50 * MB)

    def test_commands_and_transactions_are_refused_before_the_log(self):
        before, reply, after = pipeline(
            self.leader, ["SET n 1", ("SET", "dump", self.TOO_LARGE), "INCR n"])
        self.assertEqual((before, after), (b"OK", 2))
        self.assertRegex(reply, "^OOM .*" + self.ERROR)
        self.assert_alarm(self.leader, "command_refused")

        half = self.TOO_LARGE[:55 * MB]
        *_, reply, exists = pipeline(
            self.first, [*transaction(("SET", "a", half), ("SET", "b", half)), "EXISTS a b"])
        self.assertIn(self.ERROR, reply)
        self.assertEqual(exists, 0)
        self.assert_not_logged()

    def test_http_and_a_live_import_are_refused_too(self):
        client = http.client.HTTPConnection(HOST, self.first.http_port, timeout=PATIENCE_S)
        self.addCleanup(client.close)
        client.request("PUT", "/dump", self.TOO_LARGE)
        self.assertIn(self.ERROR, client.getresponse().read().decode())

        source = self.servers.redis(options=NO_DELAY)
        self.assertEqual(run(self.leader, "REPLICAOF", HOST, source.port, "FLUSH"), b"OK")
        until(lambda: info(self.leader).get("master_link_status") == "up")
        run(source, "SET", "dump", self.TOO_LARGE)
        self.assert_alarm(self.leader, "import_failed")
        self.assert_not_logged()

    def test_large_requests_that_store_nothing_succeed(self):
        read = ("SISMEMBER", "s", self.TOO_LARGE)
        self.assertEqual(pipeline(self.leader, ["SADD s m", read]), [1, 0])
        self.assert_not_logged()

        run(self.leader, "CONFIG", "SET", "command-memory", "16mb")
        until(lambda: info(self.leader, "raft")["raft_command_memory"] == 16 * MB)
        self.assertEqual(run(self.leader, "SETNX", "s", b"d" * (20 * MB)), 0)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
