"""Write commands that change nothing are answered as linearizable reads, without a log entry."""

import random
import re
import socket
import threading
import unittest

import redis

import servers
from support.cases import ServersCase
from support.clients import Client, unconverted
from support.nodes import stopped
from support.waiting import leader_of, until

POLLS = 200
CLOCKS_MS = 200  # by which a follower's estimate of the leader's time may be wrong
POLL_SCRIPT = """
local job = redis.call('RPOPLPUSH', KEYS[1], KEYS[2])
if not job then redis.call('ZPOPMIN', KEYS[3]) end
return job"""


class IdleWrites(ServersCase):
    NODES = 1

    def setUp(self):
        super().setUp()
        self.nodes = self.servers.metastore(self.NODES)
        self.leader = leader_of(self.nodes)
        self.node = next((node for node in self.nodes if node is not self.leader), self.leader)
        self.client = self.connect(self.node)

    def connect(self, node, **options):
        return self.enterContext(unconverted(node, decode_responses=True, **options))

    def commit_index(self):
        info = self.client.execute_command("INFO", "raft")
        return int(info.split("commit_index:")[1].split()[0])

    def make_idle(self, *command, reply=None, client=None):
        """Repeats the command until a long series of it has stayed out of the log."""
        def is_idle():
            before = self.commit_index()
            for _ in range(POLLS):
                self.assertEqual((client or self.client).execute_command(*command), reply)
            return self.commit_index() - before <= POLLS // 20

        until(is_idle)

    def pipeline(self, *lines):
        pipeline = self.client.pipeline(transaction=False)
        for line in lines:
            pipeline.execute_command(*line.split())
        return pipeline.execute()


class SharedConnection:
    """Pipelines of calls that have been idle, some of which now find work."""

    KEYS = "abc"
    CALLS = ["LPOP {}", "RPOPLPUSH {} {}", "LMOVE {} {} LEFT RIGHT", "LREM {} 0 1", "LLEN {}",
             "LRANGE {} 0 -1", "MULTI;LPOP {};LLEN {};EXEC", "MULTI;RPOPLPUSH {} {};EXEC",
             "PUBLISH {} message", "GET large"]

    def test_pipelines_get_the_replies_of_redis(self):
        draw = random.Random(1)
        ours = self.enterContext(Client(self.node))
        real = self.enterContext(Client(self.servers.redis()))

        def check(lines):
            self.assertTrue(ours.pipeline(*lines) == real.pipeline(*lines), lines)

        check([("SET large", "x" * 3_000_000)])  # Its reply parks the commands behind it.
        for _ in range(60):
            calls = [draw.choice(self.CALLS).format(*draw.choices(self.KEYS, k=2))
                     for _ in range(draw.randint(2, 10))]
            lines = ";".join(calls).split(";")
            check([f"DEL {key}" for key in self.KEYS])
            for _ in range(70):  # enough to make up for a failed trial
                check([line for line in lines if line != "GET large"] or ["PING"])
            check([f"RPUSH {draw.choice(self.KEYS)} 1 2 3"])
            check(lines + draw.choice([[], ["RPUSH a 4", "LPOP a"], ["SELECT 1", "SELECT 0"]]))

    def test_an_idle_consumer_is_seen_once_a_second(self):
        self.pipeline("XGROUP CREATE s g $ MKSTREAM")
        polls = ["XREADGROUP GROUP g c STREAMS s >", "XAUTOCLAIM s g c 1000 0"]
        for _ in range(3):
            self.pipeline(*polls)

        def seen_ms():
            text = str(self.pipeline("XINFO STREAM s FULL"))
            return int(re.search(r"seen-time'[,:] (\d+)", text)[1])

        times = [seen_ms()]
        while len(times) < 3:
            seconds, microseconds = map(int, self.pipeline("TIME")[0])
            self.pipeline(*polls)
            if (seen := seen_ms()) != times[-1]:
                self.assertGreaterEqual(seen - times[-1], 1000 - CLOCKS_MS)
                times.append(seen)
            self.assertLess(seconds * 1000 + microseconds // 1000 - seen, 1000 + CLOCKS_MS)


class OneNodeTest(SharedConnection, IdleWrites):
    def test_commands_that_change_nothing_stay_out_of_the_log(self):
        self.pipeline("SET lock owner", "SADD set member")
        sha = self.client.execute_command("SCRIPT", "LOAD", POLL_SCRIPT)
        self.client.execute_command("FUNCTION", "LOAD", "#!lua name=queue\n"
                                    "redis.register_function('poll', function(keys) "
                                    "return redis.call('LPOP', keys[1]) end)")
        for line, reply in [("LPOP jobs", None), ("ZPOPMIN jobs", []), ("DEL jobs", 0),
                            ("LMPOP 2 jobs more LEFT", None), ("SET lock other NX", None),
                            ("SADD set member", 0), (f"EVALSHA {sha} 3 a b c", None),
                            ("FCALL poll 1 jobs", None)]:
            with self.subTest(line):
                self.make_idle(*line.split(), reply=reply)
        self.make_idle("EVAL", POLL_SCRIPT, 3, "jobs", "active", "urgent")

    def test_a_pipeline_with_idle_writes_keeps_its_order(self):
        for key in "abc":
            self.make_idle("LPOP", key)
        self.make_idle("RPOPLPUSH", "b", "c")
        self.pipeline("RPUSH b 1 2")
        self.assertEqual(
            self.pipeline("LPOP a", "RPOPLPUSH b c", "LPOP c", "LLEN b", "LPOP b", "SELECT 1",
                          "RPUSH a 3", "SELECT 0", "LPOP a"),
            [None, "2", "2", 1, "1", "OK", 1, "OK", None])

    def test_a_script_that_fails_its_trial_runs_once(self):
        script = ("if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end "
                  "redis.pcall('INCR', 'runs') return 1")
        self.make_idle("EVAL", script, 1, "flag", reply=0)
        self.pipeline("SET flag 1")
        self.assertEqual(self.client.execute_command("EVAL", script, 1, "flag"), 1)
        self.assertEqual(self.pipeline("GET runs"), ["1"])

    def test_each_message_of_a_script_is_published_once(self):
        subscriber = self.connect(self.node).pubsub()
        self.addCleanup(subscriber.close)
        subscriber.subscribe("news")
        for number in range(POLLS):
            self.client.execute_command("EVAL", "redis.call('PUBLISH', 'news', ARGV[2])", 0, "a",
                                        number)
        received = [subscriber.parse_response()[2] for _ in range(POLLS + 1)]
        self.assertEqual(received[1:], [str(number) for number in range(POLLS)])

    def test_the_write_of_a_client_that_has_left_is_applied(self):
        for _ in range(20):
            self.pipeline("DEL doomed", "DEL doomed", "DEL doomed", "DEL doomed")
            self.client.execute_command("MSET", "other", 1, "doomed", 1)
            with socket.create_connection((servers.HOST, self.node.port)) as connection:
                connection.sendall(b"DEL doomed\r\n")
            until(lambda: self.pipeline("EXISTS doomed") == [0])

    def test_writes_after_an_idle_one_survive_a_reset(self):
        self.make_idle("DEL", "nothing", reply=0)
        with socket.create_connection((servers.HOST, self.node.port)) as connection:
            connection.sendall(b"PING\r\n")
            connection.recv(1, socket.MSG_PEEK)  # an unread reply turns the close into a reset
            connection.sendall(b"DEL nothing\r\nINCR count\r\n")
        until(lambda: self.pipeline("GET count") == ["1"])

    def test_a_script_writes_each_line_to_the_log_once(self):
        for _ in range(10):
            self.client.execute_command("EVAL", "redis.log(redis.LOG_WARNING, 'idle line')", 0)
        self.client.execute_command("EVAL", "redis.log(redis.LOG_WARNING, 'last line')", 0)
        until(lambda: "last line" in self.node.log_tail(100))
        self.assertEqual(self.node.log_tail(100).count("idle line"), 10)

    def test_a_key_that_expires_is_seen_to_expire(self):
        self.pipeline("SET lock owner")
        self.make_idle("SET", "lock", "other", "NX")
        self.pipeline("PEXPIRE lock 50")
        until(lambda: self.pipeline("SET lock other NX") == ["OK"])
        self.assertEqual(self.pipeline("GET lock"), ["other"])

    def test_refusals_still_apply(self):
        self.make_idle("LPOP", "jobs")
        self.pipeline("CONFIG SET read-only yes")
        with self.assertRaises(redis.ReadOnlyError):
            self.client.execute_command("LPOP", "jobs")
        self.pipeline("CONFIG SET read-only no", "SET lock owner")
        self.make_idle("SET", "lock", "other", "NX")
        self.client.execute_command("CONFIG", "SET", "maxmemory", 1)
        with self.assertRaisesRegex(redis.ResponseError, "maxmemory"):
            until(lambda: self.client.execute_command("SET", "lock", "other", "NX"))

    def test_a_flushed_script_is_unknown(self):
        sha = self.client.execute_command("SCRIPT", "LOAD", "return redis.call('GET', 'key')")
        self.make_idle("EVALSHA", sha, 0)
        self.pipeline("SCRIPT FLUSH")
        for command in ["EVALSHA", "EVALSHA_RO"]:
            with self.subTest(command), self.assertRaises(redis.exceptions.NoScriptError):
                self.client.execute_command(command, sha, 0)

    def test_a_slow_script_moves_to_the_log(self):
        script = "for i = 1, tonumber(redis.call('GET', KEYS[1]) or 0) do end return 7"
        self.make_idle("EVAL", script, 1, "turns", reply=7)
        self.pipeline("SET turns 20000000")
        before = self.commit_index()
        self.assertEqual(self.client.execute_command("EVAL", script, 1, "turns"), 7)
        until(lambda: self.commit_index() > before)


class ClusterTest(SharedConnection, IdleWrites):
    NODES = 3

    def test_a_subscriber_of_another_node_gets_every_event(self):
        self.pipeline("CONFIG SET notify-keyspace-events EA", "XGROUP CREATE s g 0 MKSTREAM")
        with Client(self.leader) as listener:
            listener.send("SUBSCRIBE __keyevent@0__:xgroup-setid end")
            listener.read(), listener.read()
            for _ in range(POLLS):
                self.client.execute_command("XGROUP", "SETID", "s", "g", 0)
            self.client.execute_command("PUBLISH", "end", "")
            self.assertEqual(sum(1 for _ in iter(lambda: listener.read()[1], b"end")), POLLS)

    def test_a_poll_sees_each_push_that_another_node_has_acknowledged(self):
        producer = self.connect(self.leader)
        self.make_idle("LPOP", "jobs")
        for number in range(100):
            producer.execute_command("RPUSH", "jobs", number)
            self.assertEqual(self.pipeline("LPOP jobs"), [str(number)])
            for _ in range(3):
                self.assertEqual(self.pipeline("LPOP jobs"), [None])

    def test_workers_on_all_nodes_get_each_job_once(self):
        taken = []
        done = threading.Event()

        def work(client):
            while not done.is_set():
                if (job := client.execute_command("LPOP", "jobs")) is not None:
                    taken.append(int(job))

        workers = [threading.Thread(target=work, args=[self.connect(node)]) for node in self.nodes]
        for worker in workers:
            worker.start()
        try:
            for number in range(200):
                self.client.execute_command("RPUSH", "jobs", number)
                until(lambda: len(taken) > number)
        finally:
            done.set()
            for worker in workers:
                worker.join()
        self.assertEqual(taken, list(range(200)))

    def test_a_script_loses_a_right_that_was_revoked_before_it_was_sent(self):
        admin = self.connect(self.leader)
        admin.execute_command(*"ACL SETUSER worker on >secret ~* +@all -flushall".split())
        self.pipeline("SET barrier 1")
        worker = self.connect(self.node, username="worker", password="secret")
        poll = ("EVAL", "return redis.call('GET', 'private')", 0)
        self.make_idle(*poll, client=worker)
        connection = worker.connection_pool.get_connection("EVAL")
        with stopped(self.node):
            admin.execute_command(*"ACL SETUSER worker resetkeys ~public*".split())
            admin.execute_command("SET", "private", "new")
            connection.send_command(*poll)
        with self.assertRaisesRegex(redis.ResponseError, "ACL failure"):
            connection.read_response()

    def test_a_poll_needs_a_quorum_even_with_local_reads(self):
        client = self.connect(self.node, single_connection_client=True)
        client.execute_command("CLIENT", "CONSISTENCY", "LOCAL")
        self.make_idle("LPOP", "jobs", client=client)
        for node in self.nodes:
            if node is not self.node:
                self.enterContext(stopped(node, wait=True))
        with self.assertRaisesRegex(redis.ResponseError, "CLUSTERDOWN|UNKNOWNOUTCOME"):
            client.execute_command("LPOP", "jobs")


if __name__ == "__main__":
    unittest.main()
