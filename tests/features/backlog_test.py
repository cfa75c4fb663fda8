"""Large backlogs on nodes that size themselves for 512 MB. Each test also checks their memory.

`make full-caches-test` sets FULL_NODES, which gives the nodes a real limit and full caches.
"""

import concurrent.futures
import contextlib
import json
import os
import socket
import threading
import unittest
import uuid

import redis
import servers
from support import small_nodes
from support.cases import ServersCase
from support.clients import connect
from support.full_nodes import FullServers
from support.nodes import stopped
from support.programs import checked_tool
from support.small_nodes import MB
from support.waiting import until

FULL_NODES = "FULL_NODES" in os.environ
BACKLOG_BYTES = 64 * MB  # an eighth of the memory
# How Laravel's queue moves the jobs that are due.
PROMOTE = """
local due = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', '+inf')
redis.call('ZREMRANGEBYRANK', KEYS[1], 0, #due - 1)
for first = 1, #due, 100 do
  redis.call('RPUSH', KEYS[2], unpack(due, first, math.min(first + 99, #due)))
end
return #due"""
REENCODE = """
local jobs = redis.call('LRANGE', KEYS[1], 0, -1)
redis.call('DEL', KEYS[1])
for i, text in ipairs(jobs) do
  local job = cjson.decode(text)
  job.attempts = 1
  redis.call('RPUSH', KEYS[2], cjson.encode(job))
end
return #jobs"""


def jobs(size, total_bytes=BACKLOG_BYTES):
    """JSON texts that differ only in a UUID."""
    padding = "d" * (size - len(json.dumps({"id": str(uuid.uuid4()), "data": ""})))
    return [f'{{"id": "{uuid.uuid4()}", "data": "{padding}"}}' for _ in range(total_bytes // size)]


def in_parts(items, size=1000):
    return (items[first:first + size] for first in range(0, len(items), size))


def at_once(count, function):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(function, range(count)))


class SmallNodeTest(ServersCase):
    def setUp(self):
        super().setUp()
        self.nodes = []

    def tearDown(self):
        for node in self.nodes:
            if self.connect(node).info("memory")["mem_allocator"] == "jemalloc":
                peak = small_nodes.peak_bytes(node)
                print(f"peak {peak // MB} MB", end=" ", flush=True)
                self.assertLess(peak, small_nodes.total_bytes(node))

    def start(self, *extra, count=1):
        if FULL_NODES:
            self.servers = self.enterContext(FullServers())
            self.nodes = self.servers.metastore(count, extra=extra)
        else:
            self.nodes = small_nodes.start(self.servers, count, extra=extra)
        return self.connect(self.nodes[-1])

    def connect(self, node, **options):
        return self.enterContext(connect(node, timeout_s=120, **options))

    def check_data(self):
        nodes, self.nodes = self.nodes, []
        self.servers.stop(nodes)
        checked_tool("check", "--data-dir", nodes[0].data)


class LargeCommandTest(SmallNodeTest):
    def test_scripts_and_commands_rewrite_an_eighth_of_the_memory(self):
        call = self.start()
        texts = jobs(1000)
        for part in in_parts(texts):
            call.zadd("delayed", dict.fromkeys(part, 1))
        self.assertEqual(call.zrangestore("copy", "delayed", 0, -1), len(texts))
        self.assertEqual(call.eval(PROMOTE, 2, "delayed", "ready"), len(texts))
        self.assertEqual(call.eval(REENCODE, 2, "ready", "again"), len(texts))
        self.assertTrue(call.copy("again", "twice"))
        self.assertEqual(call.eval_ro("return #redis.call('LRANGE', KEYS[1], 0, -1)", 1, "twice"),
                         len(texts))
        self.tearDown()
        self.check_data()

    def test_a_backlog_of_small_jobs_moves_too(self):
        call = self.start()
        texts = jobs(200)
        for part in in_parts(texts):
            call.zadd("delayed", dict.fromkeys(part, 1))
        self.assertEqual(call.eval(PROMOTE, 2, "delayed", "ready"), len(texts))

    def test_a_client_replaces_a_large_hash_in_one_transaction(self):
        call = self.start(count=3)
        fields = dict(enumerate(jobs(1000)))
        call.hset("totals", "old", 1)
        replace = call.pipeline().delete("totals").hset("totals", mapping=fields)
        self.assertEqual(replace.execute(), [1, len(fields)])

    def test_a_large_read_only_script_gives_way_to_a_large_write(self):
        call = self.start()
        fill = "local t, text = {}, string.rep('x', 60000) for i = 1, 4400 do t[i] = text .. i end "
        with concurrent.futures.ThreadPoolExecutor() as pool:
            endless = fill + "redis.log(redis.LOG_WARNING, 'filled') while true do end"
            call.config_set("script-steps", 10 ** 12)
            read = pool.submit(self.connect(self.nodes[0]).eval_ro, endless, 0)
            until(lambda: "filled" in self.nodes[0].log_tail())
            self.assertEqual(call.eval(fill + "return redis.call('INCRBY', 'n', #t)", 0), 4400)
            self.assertRaisesRegex(redis.ResponseError, "command-memory", read.result)

    def test_what_is_refused_has_no_effect_and_names_its_remedy(self):
        call = self.start("--command-memory", "8mb", count=3)
        texts = jobs(1000, 6 * MB)
        for part in in_parts(texts):
            call.zadd("delayed", dict.fromkeys(part, 1))
        sha = call.script_load(PROMOTE)
        with self.assertRaisesRegex(redis.ResponseError, "discarded.*command-memory"):
            call.pipeline().incr("polls").evalsha(sha, 2, "delayed", "ready").execute()
        self.assertEqual((call.zcard("delayed"), call.exists("ready", "polls")), (len(texts), 0))
        self.assertRegex(call.info("diagnosis")["alarm_command_refused"],
                         rf"evalsha {sha}' needs at least \d+ bytes.*CONFIG SET command-memory")
        for node in self.nodes:
            self.connect(node).config_set("command-memory", "64mb")
        until(lambda: all(self.connect(node).info("raft")["raft_command_memory"] == 64 * MB
                          for node in self.nodes))
        self.assertEqual(call.evalsha(sha, 2, "delayed", "ready"), len(texts))
        with self.assertRaisesRegex(redis.ResponseError, "give the node more memory"):
            call.config_set("command-memory", "1gb")

    def test_a_heap_that_exceeds_command_memory_names_that_option(self):
        call = self.start("--command-memory", "8mb")
        hungry = "return #string.rep('x', 1e7)"
        endless_chunk = "local s = (' '):rep(2^16) return {load(function() return s end)}"
        for run in call.eval, call.eval_ro:
            self.assertRaisesRegex(redis.ResponseError, "command-memory", run, hungry, 0)
        self.assertIn("command-memory", call.info("diagnosis")["alarm_command_refused"])
        self.assertRaisesRegex(redis.ResponseError, "command-memory", call.eval, endless_chunk, 0)
        call.config_set("command-memory", "64mb")
        until(lambda: call.info("raft")["raft_command_memory"] == 64 * MB)
        self.assertEqual([call.eval(hungry, 0), call.eval_ro(hungry, 0)], [10**7] * 2)


class TransactionTest(SmallNodeTest):
    def test_reads_deliver_more_than_the_budget_through_the_disk(self):
        call = self.start("--command-memory", "8mb", count=3)
        texts = [text.encode() for text in jobs(1000, 70 * MB)]
        for part in in_parts(texts):
            call.rpush("events", *part)
        self.assertTrue(call.pipeline().lrange("events", 0, -1).ping().execute() == [texts, True])
        drain = call.pipeline().lrange("events", 0, -1).delete("events")
        self.assertTrue(drain.execute() == [texts, 1])

    def test_a_read_that_fails_keeps_the_data(self):
        call = self.start("--command-memory", "8mb", count=3)
        for part in in_parts(jobs(1000, 10 * MB)):
            call.sadd("events", *part)
        for read in (["DUMP", "events"], ["SORT_RO", "events", "ALPHA"],
                     ["EVAL_RO", "return redis.call('SMEMBERS', KEYS[1])", 1, "events"],
                     ["EVAL_RO", "local t = {} while true do t[#t + 1] = {} end", 0]):
            with self.subTest(read[0]), self.assertRaisesRegex(redis.ResponseError, "discarded"):
                call.pipeline().execute_command(*read).delete("events").execute()
            self.assertEqual([self.connect(node).exists("events") for node in self.nodes], [1] * 3)

    def test_reads_of_pipelined_transactions_draw_different_random_numbers(self):
        call = self.start()
        call.sadd("set", *range(10_000))
        pipeline = call.pipeline(transaction=False)
        for _ in range(100):
            for line in ("MULTI", "SRANDMEMBER set", "INCR n", "EXEC"):
                pipeline.execute_command(*line.split())
        self.assertGreater(len({reply[0] for reply in pipeline.execute()[3::4]}), 80)

    def test_killing_its_script_undoes_a_transaction(self):
        call = self.start()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            endless = call.pipeline().set("a", 1).eval("while true do end", 0).set("b", 1)
            result = pool.submit(endless.execute)
            until(self.connect(self.nodes[0]).script_kill, ignoring=redis.ResponseError)
            self.assertRaisesRegex(redis.ResponseError, "discarded", result.result)
        self.assertEqual(call.exists("a", "b"), 0)


class CleaningTest(SmallNodeTest):
    ENTRIES = 100_000

    def fill(self, call, body):
        for first in range(0, self.ENTRIES, 2000):
            call.eval(f"for i = ARGV[1] + 1, ARGV[1] + 2000 do {body} end", 0, first)

    def test_commands_that_remove_data_need_little_memory(self):
        call = self.start("--command-memory", "8mb")
        for group in ("alone", "shared", "all"):
            call.xgroup_create("s", group, 0, mkstream=True)
        self.fill(call, "redis.call('XADD', 's', i, 'n', i) redis.call('ZADD', 'z', i, i) "
                        "redis.call('RPUSH', 'l', i % 2) redis.call('HSET', 'h', i, i) "
                        "redis.call('XREADGROUP', 'GROUP', 'shared', i % 2, 'STREAMS', 's', '>')")
        for group in ("alone", "all"):
            pages = iter(lambda: call.xreadgroup(group, "gone", {"s": ">"}), [])
            self.assertEqual(sum(len(page[0][1]) for page in pages), self.ENTRIES)
        half = self.ENTRIES // 2
        for line, removed in (("XGROUP DELCONSUMER s alone gone", self.ENTRIES),
                              ("XGROUP DELCONSUMER s shared 1", half),
                              ("XGROUP DESTROY s shared", 1),
                              (f"XTRIM s MAXLEN {half} DELREF", half),
                              ("XTRIM s MAXLEN 1", half - 1),
                              (f"ZREMRANGEBYSCORE z 2 {half + 1}", half), ("LREM l 0 1", half),
                              ("ZREMRANGEBYRANK z 1 -2", half - 2), ("LTRIM l 5 6", True),
                              ("UNLINK h", 1)):
            self.assertEqual(call.execute_command(*line.split()), removed, line)
        self.assertEqual(call.xpending("s", "alone")["pending"], 0)
        self.check_data()

    def test_a_large_count_gives_a_shorter_page(self):
        call = self.start("--command-memory", "4mb")
        call.xgroup_create("s", "g", 0, mkstream=True)
        self.fill(call, "redis.call('SET', 'k' .. i, 1) redis.call('HSET', 'h', i, i) "
                        "redis.call('SADD', 'set', i) redis.call('ZADD', 'z', i, i) "
                        "redis.call('XADD', 's', i, 'n', i)")
        count = 10 * self.ENTRIES
        for items in (call.scan_iter("k*", count), call.hscan_iter("h", count=count),
                      call.sscan_iter("set", count=count), call.zscan_iter("z", count=count)):
            self.assertEqual(len(set(items)), self.ENTRIES)
        while call.xreadgroup("g", "a", {"s": ">"}, count):
            pass
        self.assertLess(0, len(call.xreadgroup("g", "a", {"s": 0}, count)[0][1]))
        cursor, claimed = 0, 0
        while cursor != b"0-0":
            cursor, entries, _ = call.xautoclaim("s", "g", "b", 0, cursor, count)
            claimed += len(entries)
        self.assertEqual(claimed, self.ENTRIES)


class ClientMemoryTest(SmallNodeTest):
    def test_large_requests_wait_for_their_turn(self):
        self.start("--io-threads", "4")
        value, together = os.urandom(2_500_000), threading.Barrier(150)

        def store(number):
            call = self.connect(self.nodes[0])
            together.wait()
            if number % 2:
                return call.set("page", value)
            return call.pipeline().set("a", value[:MB]).set("b", value[MB:]).execute() == [True] * 2

        self.assertEqual(at_once(together.parties, store), [True] * together.parties)

    def test_a_client_that_stops_sending_loses_its_turn(self):
        call = self.start("--maxmemory-clients", "16mb")
        with socket.create_connection((servers.HOST, self.nodes[0].port)) as silent:
            silent.sendall(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$10000000\r\n" + b"v" * 9_000_000)
            until(lambda: any(int(client["qbuf"]) >= 9_000_000 for client in call.client_list()))
            self.assertTrue(call.set("other", b"v" * 100_000))
            silent.sendall(b"v" * 1_000_000 + b"\r\n")
            self.assertEqual(silent.recv(5), b"+OK\r\n")

    def send_from_many(self, count, request):
        address = (servers.HOST, self.nodes[0].port)
        clients = [self.enterContext(socket.create_connection(address)) for _ in range(count)]
        for client in clients:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            with contextlib.suppress(ConnectionError):
                client.sendall(request)
        return clients

    def test_names_count_as_client_memory(self):
        call = self.start()
        self.send_from_many(800, b"CLIENT SETNAME %b\r\n" % (b"n" * 60_000))
        until(lambda: call.info("stats")["evicted_clients"] > 0)

    def test_replies_to_many_clients_at_once_move_to_disk(self):
        call = self.start("--io-threads", "1")
        call.set("page", os.urandom(200_000))
        clients = self.send_from_many(900, b"PING\r\n")
        for client in clients:
            client.recv(7)
        with stopped(self.nodes[0]):  # so that all requests arrive in one turn
            for client in clients:
                client.sendall(b"GET page\r\n" * 2)
        until(lambda: call.info("commandstats").get("cmdstat_get", {}).get("calls") == 1800)
        if not FULL_NODES:
            self.assertLess(small_nodes.peak_bytes(self.nodes[0]), 200 * MB)

    def test_tracked_keys_count_as_client_memory(self):
        call = self.start()
        tracker = self.connect(self.nodes[0], single_connection_client=True)
        tracker.client_tracking_on()
        for part in in_parts(range(500_000)):
            tracker.mget(f"{number:0500}" for number in part)
        self.assertLess(call.info("stats")["tracking_total_keys"], 50_000)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
