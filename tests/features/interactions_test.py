"""What clients notice of each other: blocked clients, subscriber counts, scripts and pauses."""

import pathlib
import subprocess
import sys
import time
import unittest

import redis

import servers
from support.clients import Client, address
from support.nodes import crash, stopped
from support.waiting import by_role, until

DEADLINE_S = 30
COUNT_IN_SCRIPT = "return redis.call('publish', ARGV[1], 'x')"


class NodesTest(unittest.TestCase):
    NODES = 1
    OPTIONS = ()

    @classmethod
    def setUpClass(cls):
        cls.running = cls.enterClassContext(servers.Servers())
        cls.nodes = cls.running.metastore(cls.NODES, extra=("--io-threads", "2", *cls.OPTIONS))

    def setUp(self):
        until(lambda: all(servers.ask(node.port, "FLUSHALL", DEADLINE_S) == "+OK"
                          for node in self.nodes))
        self.nodes[:] = by_role(self.nodes)
        self.client = self.connect()

    def connect(self, node=0):
        client = self.enterContext(Client(self.nodes[node], DEADLINE_S, decode_responses=True))
        client.id = client("CLIENT", "ID")
        return client

    def listing(self, client, node=0):
        return servers.ask(self.nodes[node].port, f"CLIENT LIST ID {client.id}")

    def block(self, line, node=0, client=None):
        client = client or self.connect(node)
        client.send(*line.split())
        until(lambda: " flags=b" in self.listing(client, node))
        return client

    def disconnect(self, client, node=0):
        client.close()
        until(lambda: not self.listing(client, node))

    def subscribe(self, line, node=0):
        client = self.connect(node)
        client(*line.split())
        return client

    def check_expiry_pauses(self, client):
        def set_active_expiry(enabled):
            for node in self.nodes:
                servers.ask(node.port, f"DEBUG SET-ACTIVE-EXPIRE {enabled}")

        set_active_expiry(0)  # until the leader knows of the pause, however long that takes
        self.addCleanup(set_active_expiry, 1)
        client.pipeline("SET k v PX 1")
        client("CLIENT", "PAUSE", 60000, "WRITE")
        self.addCleanup(client, "CLIENT", "UNPAUSE")
        client("SCRIPT", "LOAD", "return 1")  # follows the node's report of the pause in the log
        self.client("DBSIZE")  # waits until the leader has applied both
        set_active_expiry(1)
        until(lambda: client("GET", "k") is None)
        time.sleep(0.3)  # three passes of the expirer
        self.assertEqual(client("DBSIZE"), 1)
        client("CLIENT", "UNPAUSE")
        until(lambda: client("DBSIZE") == 0)


class OneNodeTest(NodesTest):
    def test_a_blocked_client_is_served_before_the_next_command_of_a_pipeline(self):
        mover = self.block("BLMOVE s d LEFT LEFT 0")
        self.assertEqual(self.client.pipeline("RPUSH s x", "LPOP s", "LLEN d"), [1, None, 1])
        self.assertEqual(mover.read(), "x")

    def test_a_wait_that_has_ended_takes_nothing(self):
        self.assertIsNone(self.client("BLPOP", "k", 0.01))
        unblocked = self.block("BLPOP k 0")
        self.client("CLIENT", "UNBLOCK", unblocked.id, "ERROR")
        self.assertRaisesRegex(redis.ResponseError, "UNBLOCKED", unblocked.read)
        self.disconnect(self.block("BLPOP k 0"))
        self.assertEqual(self.client.pipeline("RPUSH k x", "LLEN k"), [1, 1])

    def test_a_write_right_after_a_kill_or_an_unblock_keeps_its_element(self):
        for command in ("KILL ID", "UNBLOCK") * 3:
            waiting = self.block("BLPOP k 0")
            replies = self.client.pipeline(f"CLIENT {command} {waiting.id}", "RPUSH k x", "LPOP k")
            self.assertEqual(replies, [1, 1, "x"], command)
            if command == "UNBLOCK":
                self.assertIsNone(waiting.read())

    def test_a_permission_that_is_revoked_during_the_wait_is_enforced(self):
        self.client(*"ACL SETUSER worker on nopass ~* +@all".split())
        worker = self.connect()
        worker("AUTH", "worker", "any")
        self.block("BLPOP k 0", client=worker)
        self.client.pipeline("MULTI", "ACL SETUSER worker resetkeys", "RPUSH k x", "EXEC")
        self.assertRaises(redis.exceptions.NoPermissionError, worker.read)
        self.assertEqual(self.client("LLEN", "k"), 1)

    def test_waits_and_replies_too_large_for_the_queues_are_still_served(self):
        many = self.block("BLPOP " + " ".join(f"k{i}" for i in range(1000)) + " 0")
        self.client("RPUSH", "k999", "x")
        self.assertEqual(many.read(), ["k999", "x"])
        one = self.block("BLPOP k 0")
        self.client("RPUSH", "k", "x" * (17 << 20))
        self.assertEqual(len(one.read()[1]), 17 << 20)

    def test_a_blocked_consumer_claims_an_entry_when_it_has_been_idle_long_enough(self):
        self.client.pipeline("XADD s 1-1 f v", "XGROUP CREATE s g 0",
                             "XREADGROUP GROUP g first STREAMS s >")
        claimed = self.client(*"XREADGROUP GROUP g second BLOCK 0 CLAIM 100 STREAMS s >".split())
        self.assertEqual(claimed[0][1][0][0], "1-1")

    def test_the_clients_of_an_earlier_run_are_gone(self):
        self.block("BLPOP k 0")
        self.subscribe("SUBSCRIBE old")
        self.assertEqual(self.client("EVAL", COUNT_IN_SCRIPT, 0, "old"), 1)
        self.nodes[0] = crash(self.running, self.nodes[0])
        client = self.connect()
        self.assertEqual(client.pipeline("RPUSH k x", "LLEN k"), [1, 1])
        self.assertEqual(client("EVAL", COUNT_IN_SCRIPT, 0, "old"), 0)

    def test_a_script_that_stops_when_nobody_listens_sends_every_event(self):
        listener = self.subscribe("SUBSCRIBE events")
        announce = "for n = 1, 100 do if redis.call('publish', 'events', n) < 1 then break end end"
        self.client("EVAL", announce, 0)
        self.assertEqual([int(listener.read()[2]) for _ in range(100)], list(range(1, 101)))

    def test_a_script_is_charged_for_the_patterns_as_far_as_they_are_compared(self):
        self.addCleanup(self.client, "CONFIG", "SET", *self.client("CONFIG", "GET", "script-steps"))
        self.client("CONFIG", "SET", "script-steps", 10_000_000)
        listener = self.subscribe("PSUBSCRIBE " + " ".join(f"room:{i}:*" for i in range(1000)))
        self.addCleanup(self.disconnect, listener)
        self.subscribe("SUBSCRIBE " + " ".join(f"room:{i}" for i in range(1000)))
        for call in ("'publish', string.rep('a', 40), 'x'", "'pubsub', 'channels', 'a*'"):
            self.client("EVAL", f"for i = 1, 1000 do redis.call({call}) end", 0)
        self.addCleanup(self.disconnect, self.subscribe("PSUBSCRIBE *" + "a" * 1000 + "b"))
        with self.assertRaisesRegex(redis.ResponseError, "script-steps"):
            self.client("EVAL", "for i = 1, 1000 do redis.call('publish', ARGV[1], 'x') end", 0,
                        "a" * 2000)

    def test_scripts_may_call_info_wait_xread_debug_protocol_and_the_clock(self):
        self.client("SET", "k", "v")
        version = self.client("INFO", "server").partition("redis_version:")[2].split()[0]
        for body, expected in [
            ("return redis.call('info', 'server'):match('redis_version:(%S+)')", version),
            ("return redis.REDIS_VERSION", version),
            ("return redis.call('info'):match('db0:keys=(%d+)')", "1"),
            ("return redis.call('wait', 1, 0)", 0),
            ("return redis.call('xread', 'block', 0, 'streams', 's', '$')", None),
            ("redis.setresp(3) return redis.call('debug', 'protocol', 'true')", 1),
            ("return redis.pcall('debug', 'sleep', 0).err:match('not allowed')", "not allowed"),
            ("local t = os.clock() while os.clock() - t < 0.001 do end return 1", 1),
            ("return os.execute", None),
        ]:
            for command in ("EVAL", "EVAL_RO"):
                self.assertEqual(self.client(command, body, 0), expected, body)

    def test_the_default_limit_admits_a_long_loop_of_commands(self):
        loop = "for i = 1, 300000 do redis.call('sadd', 's', 'member:' .. i) end"
        self.client("EVAL", loop, 0)
        self.assertEqual(self.client("SCARD", "s"), 300000)

    def test_monitor_and_commandstats_show_the_calls_of_a_script(self):
        self.client("CONFIG", "RESETSTAT")
        monitor = self.connect()
        monitor("MONITOR")
        for command in ("EVAL", "EVAL_RO"):
            self.client(command, "redis.pcall('strlen') redis.call('strlen', 'a b')", 0)
            while f'"{command}"' not in monitor.read():
                pass
            self.assertRegex(monitor.read(), r'\[0 lua\] "strlen" "a b"$')
        self.assertRegex(self.client("INFO", "commandstats"),
                         r"cmdstat_strlen:calls=2,\S*rejected_calls=2,")

    def track(self):
        inbox = self.subscribe("SUBSCRIBE __redis__:invalidate")
        tracker = self.connect()
        tracker("CLIENT", "TRACKING", "ON", "REDIRECT", inbox.id)
        return tracker, inbox

    def test_tracking_follows_the_keys_that_a_script_reads(self):
        tracker, inbox = self.track()
        for command in ("EVAL", "EVAL_RO"):
            tracker(command, "return redis.call('get', 'undeclared')", 1, "declared")
            self.client.pipeline("INCR declared", "INCR undeclared")
            self.assertEqual(inbox.read()[2], ["undeclared"])

    def test_a_key_that_a_transaction_writes_and_then_reads_stays_tracked(self):
        tracker, inbox = self.track()
        tracker.pipeline("GET x", "MULTI", "SET y 1", "GET y", "EXEC")
        self.client.pipeline("INCR x", "INCR y")
        self.assertEqual([inbox.read()[2], inbox.read()[2]], [["x"], ["y"]])

    def test_a_write_pause_admits_scripts_that_do_not_write(self):
        client, source = self.client, "#!lua flags=allow-stale,no-writes\nreturn 7"
        client("FUNCTION", "LOAD", "#!lua name=paused\nredis.register_function{function_name='f', "
               "callback=function() return 7 end, flags={'no-writes'}}")
        client("CLIENT", "PAUSE", 60000, "WRITE")
        self.addCleanup(client, "CLIENT", "UNPAUSE")
        writer = self.connect()
        writer.send("EVAL", "return redis.call('incr', 'k')", 0)
        sha = client("SCRIPT", "LOAD", source)
        self.assertEqual(client("EVAL", source, 0), 7)
        self.assertEqual(client.pipeline(f"EVALSHA {sha} 0", "MULTI", "FCALL f 0", "EXEC", "GET k"),
                         [7, "OK", "QUEUED", [7], None])
        client("CLIENT", "UNPAUSE")
        self.assertEqual(writer.read(), 1)

    def test_a_write_pause_suspends_expiry(self):
        self.check_expiry_pauses(self.client)


class ClusterTest(NodesTest):
    NODES = 3

    def test_a_chain_of_blocked_clients_on_any_nodes_is_served_before_the_write_returns(self):
        for i in range(27):
            writer, watcher = self.connect(i % 3), self.connect(i % 2)
            movers = [self.block("BLMOVE s m LEFT LEFT 0", i // 3 % 3),
                      self.block("BLMOVE m d LEFT LEFT 0", i // 9)]
            watcher.pipeline("WATCH d", "MULTI")
            writer("RPUSH", "s", "x")
            self.assertIsNone(watcher("EXEC"))
            self.assertEqual(writer.pipeline("EXISTS s m", "LLEN d"), [0, i + 1])
            self.assertEqual([mover.read() for mover in movers], ["x", "x"])

    def test_clients_of_all_nodes_are_served_in_order_of_arrival(self):
        waiting = [self.block("BLPOP k 0", node) for node in (2, 0, 1, 0, 2)]
        self.client("RPUSH", "k", *"abcde")
        self.assertEqual([client.read()[1] for client in waiting], list("abcde"))

    def test_xread_gets_an_entry_that_the_next_command_removes(self):
        readers = [self.block("XREAD BLOCK 0 STREAMS s $", node) for node in range(3)]
        self.client.pipeline("XADD s 1-1 f v", "DEL s")
        for reader in readers:
            self.assertEqual(reader.read(), [["s", [["1-1", ["f", "v"]]]]])

    def test_nothing_is_popped_for_a_client_that_has_left_another_node(self):
        for i in range(10):
            self.disconnect(self.block("BLPOP k 0", 1), 1)
            self.client("RPUSH", "k", i)
            self.assertEqual(self.client("LPOP", "k"), str(i))

    def test_the_clients_of_a_silent_node_are_left_out_until_it_returns(self):
        silent, next_in_line = self.block("BLPOP k 0", 2), self.block("BLPOP k 0", 1)
        self.subscribe("SUBSCRIBE away", 2)
        with stopped(self.nodes[2], wait=True):
            self.client("RPUSH", "k", "a", "b")
            self.assertEqual(next_in_line.read(), ["k", "a"])
            until(lambda: self.client("PUBSUB", "NUMSUB", "away")[1] == 0)
            self.assertEqual(self.client("LLEN", "k"), 1)
        # Its worker may have given up long ago, so it takes nothing.
        self.assertRaises(redis.ConnectionError, silent.read)
        self.assertEqual(self.client("LLEN", "k"), 1)
        until(lambda: self.client("PUBSUB", "NUMSUB", "away")[1] == 1)

    def test_timeouts_and_subscriptions_need_no_quorum(self):
        timed = self.connect(2)
        timed.send("BLPOP", "k", 1)
        until(lambda: " flags=b" in self.listing(timed, 2) or timed.can_read())
        with stopped(*self.nodes[:2], wait=True):
            self.subscribe("SUBSCRIBE alone", 2)
            self.assertIsNone(timed.read())
            self.assertEqual(self.connect(2)("PUBSUB", "NUMSUB", "alone")[1], 1)
        until(lambda: self.client("PUBSUB", "NUMSUB", "alone")[1] == 1)
        self.assertEqual(self.connect(2).pipeline("RPUSH k x", "LLEN k"), [1, 1])

    def test_a_confirmed_subscription_counts_on_every_node(self):
        clients = [self.connect(node) for node in range(3)]
        pattern = self.subscribe("PSUBSCRIBE ro*", 1)
        for count in range(1, 7):
            self.subscribe("SUBSCRIBE room", count % 3)
            for client in reversed(clients):
                self.assertEqual(client("PUBSUB", "NUMSUB", "room")[1], count)
                self.assertEqual(client("PUBLISH", "room", "x"), count + 1)
                self.assertEqual(client("EVAL", COUNT_IN_SCRIPT, 0, "room"), count + 1)
                self.assertEqual(client("PUBSUB", "CHANNELS", "ro*"), ["room"])
        pattern.close()
        until(lambda: self.client("PUBSUB", "NUMPAT") == 0)

    def test_a_write_pause_on_a_follower_suspends_expiry(self):
        self.check_expiry_pauses(self.connect(1))

    def test_random_conversations_across_nodes_match_redis(self):
        reference = self.running.redis("reference", ["--enable-debug-command", "yes"])
        program = pathlib.Path(servers.__file__).with_name("conversations.py")
        nodes = ",".join(address(node) for node in self.nodes)
        result = subprocess.run([sys.executable, program, address(reference), nodes,
                                 "--steps", "300", "--seed", "1"], capture_output=True, text=True)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)


class ClusterModeTest(NodesTest):
    NODES = 2
    OPTIONS = ("--cluster-enabled", "yes")

    def test_clients_get_the_counts_of_one_node_and_scripts_those_of_all(self):
        for node in (0, 1, 1):
            self.subscribe("SUBSCRIBE room", node)
        self.assertEqual(self.client("PUBLISH", "room", "x"), 1)
        self.assertEqual(self.connect(1)("PUBSUB", "NUMSUB", "room")[1], 2)
        self.assertEqual(self.client("EVAL", COUNT_IN_SCRIPT, 0, "room"), 3)


if __name__ == "__main__":
    unittest.main()
