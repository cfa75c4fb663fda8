"""Redis, Valkey and another metaStore cluster follow a node with PSYNC."""

import random
import re
import socket
import subprocess
import unittest

import redis

from generators.mix import Mix
from import_support import LIBRARY, REDIS_8, SEED, VALKEY, StandbyCase, compare
from servers import HOST, end_on_signals
from support.clients import address, info, pipeline, run, script
from support.nodes import stopped
from support.programs import tool
from support.waiting import by_role, until

# Gives some keys and fields a deadline that passes within the next few commands.
BRIEF_DEADLINES = """for _, key in ipairs(redis.call('KEYS', '*')) do
  if math.random(6) == 1 then redis.call('PEXPIRE', key, math.random(20)) end
  if ARGV[1] == 'fields' and redis.call('TYPE', key).ok == 'hash' then
    local field = redis.call('HKEYS', key)[1]
    if field then redis.call('HPEXPIRE', key, math.random(20), 'FIELDS', 1, field) end
  end
end"""


class FormsTest(StandbyCase):
    def check_random_commands(self, target, binary, **dialect):
        run(self.node, "CONFIG", "SET", "standby-target", target)
        mix = Mix(random.Random(SEED), **dialect)
        pipeline(self.node, mix.batch(500))
        run(self.node, "FUNCTION", "LOAD", "REPLACE", LIBRARY)
        standby = self.standby(binary)
        first = self.stream_id()
        for _ in range(8):
            for _ in range(6):
                deadlines = ("EVAL", BRIEF_DEADLINES, 0, "fields" if dialect.get("current") else "")
                # Several round trips, so that time passes.
                pipeline(self.node, [deadlines, *mix.batch(60)])
                pipeline(self.node, mix.batch(60))
            self.assert_follows(standby)
        self.assertEqual(self.stream_id(), first)

    def test_redis_7(self):
        self.check_random_commands("redis-7.0", None)

    def test_redis_8(self):
        self.check_random_commands("redis-8.8", REDIS_8, current=True)

    def test_valkey(self):
        self.check_random_commands("valkey-9", VALKEY, current=True, valkey=True)

    def test_commands_that_redis_would_run_differently(self):
        standby = self.standby(REDIS_8)
        script(self.node, "RPUSH l a b a;LREM l -9223372036854775808 a;XADD x 1 f v;XADD x 2 f v;"
               "XGROUP CREATE x g 0;XREADGROUP GROUP g c STREAMS x >;XDEL x 1;"
               "XREADGROUP GROUP g d CLAIM 100000 STREAMS x >")
        self.assert_follows(standby)

    def test_the_first_copy_has_hashes_whose_fields_have_expired(self):
        for target, binary in (("redis-8.8", REDIS_8), ("valkey-9", VALKEY)):
            script(self.node, f"CONFIG SET standby-target {target};CONFIG SET active-expire no;"
                   "FLUSHALL;HSET all f v;HSET some f v g v;EXPIRE all 900;EXPIRE some 900;"
                   "SET gone v PX 1;HPEXPIRE all 1 FIELDS 1 f;HPEXPIRE some 1 FIELDS 1 f")
            until(lambda: run(self.node, "HGET", "some", "f") is None)
            standby = self.standby(binary)
            script(self.node, "HSET all new v;HDEL some g;HSET some new v;APPEND gone new")
            self.assert_follows(standby)
            self.servers.kill(standby)

    def test_blocked_clients_prefixes_functions_and_messages(self):
        run(self.node, "CONFIG", "SET", "change-stream", "changes")
        standby = self.standby()
        subscriber = redis.Redis(HOST, standby.port).pubsub(ignore_subscribe_messages=True)
        subscriber.subscribe("news")
        until(lambda: run(standby, "PUBSUB", "NUMSUB", "news")[1])
        script(self.node, "XGROUP CREATE x g $ MKSTREAM;XGROUP CREATE changes g 0")
        waits = ["BLPOP a 0", "BLMOVE a b LEFT LEFT 0", "BLMPOP 0 2 no a RIGHT COUNT 2",
                 "BZPOPMAX z 0", "BZMPOP 0 1 z MIN", "XREADGROUP GROUP g c BLOCK 0 STREAMS x >"]
        served = [self.pool.submit(script, self.node, wait) for wait in waits]
        until(lambda: info(self.node, "clients")["blocked_clients"] == len(waits))
        script(self.node, "RPUSH a 1 2 3 4 5 6;ZADD z 1 a 2 b 3 c;XADD x * f v;ONCE t INCR n;"
               "ONCE t INCR n;LOCK ACQUIRE l me 1000;PUBLISH news text;SADD s a b c")
        self.assertTrue(all(each.result(60)[0] for each in served))
        pipeline(self.node, [("FUNCTION", "LOAD", LIBRARY),
                             ("EVAL", "redis.setresp(3) redis.call('SPOP', 's', 2)", 0)])
        rolled_back = "redis.call('SET', 'no', 1) redis.call('SET', 'big', ('x'):rep(1e9))"
        self.assertIn("was stopped", run(self.node, "EVAL", rolled_back, 0))
        self.assertEqual(until(subscriber.get_message)["data"], b"text")
        self.await_standby(standby)
        self.assertEqual(script(standby, "EXISTS changes no;GET n"), [0, b"1"])
        script(self.node, "CONFIG SET change-stream other;DEL changes")
        self.assert_follows(standby)


class FailureTest(StandbyCase):
    def test_a_cut_link_continues_and_one_that_is_too_far_behind_starts_again(self):
        run(self.node, "CONFIG", "SET", "standby-backlog", "1mb")
        gate = self.gate(self.node)
        standby = self.standby(of=gate)
        gate.cut()
        script(self.node, "INCR n;INCR n")
        self.assert_follows(standby)
        self.assertEqual(standby.log_tail(1000).count("Full resync"), 1)
        gate.allowance = 0
        pipeline(self.node, [("SET", "big", "x" * 1_000_000)] * 30)
        # The node drops old writes when it pings, which moves the offset.
        offset = info(self.node)["standby_offset"]
        until(lambda: info(self.node)["standby_offset"] > offset)
        gate.cut()
        gate.allowance = float("inf")
        self.assert_follows(standby)
        self.assertGreater(standby.log_tail(1000).count("Full resync"), 1)

    def test_a_stalled_standby_is_dropped_and_reported_when_it_falls_out_of_the_backlog(self):
        script(self.node, "CONFIG SET standby-backlog 1mb;CONFIG SET repl-timeout 3600")
        standby = self.standby()
        with stopped(standby):
            pipeline(self.node, [("SET", "big", "x" * 1_000_000)] * 50)
            until(lambda: info(self.node)["standbys"] == 0)
            self.assertIn("standby-backlog", tool("doctor", address(self.node))[1])
        until(lambda: standby.log_tail(1000).count("Full resync") > 1)
        self.assert_follows(standby)

    def test_a_write_that_the_target_cannot_hold_ends_the_link_and_spares_its_data(self):
        run(self.node, "HSET", "h", "f", "v")
        standby = self.standby()
        run(self.node, "HEXPIRE", "h", 1000, "FIELDS", 1, "f")
        self.await_alarm("standby_failed", '"h"')
        until(lambda: "NOMASTERLINK" in standby.log_tail(100))
        self.assertEqual(run(standby, "HGET", "h", "f"), b"v")
        run(self.node, "HPERSIST", "h", "FIELDS", 1, "f")
        self.assert_follows(standby)
        run(self.node, "JSON.SET", "j", "$", "1")
        until(lambda: re.search("NOMASTERLINK.*needs a module", standby.log_tail(100)))

    def test_a_standby_needs_all_keys_and_ends_with_its_user(self):
        script(self.node, "ACL SETUSER part on >p ~a* +@all;"
               "ACL SETUSER all on >p %R~* +psync +replconf +ping")
        self.assertIn("permission", script(self.node, "AUTH part p;PSYNC ? -1")[1])
        standby = self.redis("--masteruser", "all", "--masterauth", "p",
                             "--replicaof", HOST, self.node.port)
        self.await_standby(standby)
        self.assertNotIn("slave0", info(self.node))
        run(self.node, "ACL", "DELUSER", "all")
        until(lambda: info(self.node)["standbys"] == 0)

    def test_tools_without_psync_or_an_end_mark(self):
        tool = self.stack.enter_context(subprocess.Popen(
            ["stdbuf", "-oL", "redis-cli", "-p", str(self.node.port), "--replica"], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.stack.callback(tool.kill)
        raw = self.stack.enter_context(socket.create_connection((HOST, self.node.port), 60))
        raw.sendall(b"PSYNC ? -1\r\n")
        reader = raw.makefile("rb")
        lines = (line for line in reader if line != b"\n")
        self.assertRegex(next(lines), rb"^\+FULLRESYNC [0-9a-f]{40} [1-9]")
        self.assertTrue(reader.read(int(next(lines)[1:])).startswith(b"REDIS0010"))
        until(lambda: str(info(self.node)).count("streaming") == 2)
        run(self.node, "SETNX", "k", "v")
        self.assertIn('"SET","k","v"\n', tool.stdout)
        self.assertIn(b"k\r\n", lines)


class ClusterTest(StandbyCase):
    nodes_wanted = 3

    def test_a_standby_keeps_its_stream_when_the_leader_dies(self):
        leader, self.node, other = by_role(self.nodes)
        standby = self.standby()
        first = self.stream_id()
        counting = self.pool.submit(lambda: [run(other, "INCR", "n") for _ in range(300)])
        until(lambda: run(standby, "GET", "n"))
        self.servers.kill(leader)
        self.assertEqual(counting.result(120)[-1], 300)
        self.assert_follows(standby)
        self.assertEqual(self.stream_id(), first)

    def test_another_cluster_follows_through_a_restart_and_takes_over(self):
        (second,) = self.servers.metastore(1, "second")
        run(self.node, "CONFIG", "SET", "standby-target", "redis-8.8", "standby-modules", "yes")
        script(self.node, 'JSON.SET j $ {"a":[1]};BF.ADD b x')
        self.assertEqual(run(second, "REPLICAOF", HOST, self.node.port), b"OK")
        self.await_standby(second)
        self.servers.kill(self.node)
        self.node.command += ["--standby-target", "redis-8.8", "--standby-modules", "yes"]
        self.node = self.servers.restart(self.node)
        self.await_standby(second)
        pipeline(self.nodes[1], Mix(random.Random(SEED), current=True).batch(2000))
        script(self.nodes[1], 'JSON.SET k $ [1];JSON.ARRAPPEND k $ 2;BF.ADD b y')
        script(self.nodes[1], "CONFIG SET read-only yes")
        for node in self.nodes[1:]:
            self.assertIn("read only", run(node, "SET", "late", 1))
            self.assertIn("read only", run(node, "EVAL", "return redis.call('DEL', 'k')", 0))
        until(lambda: run(second, "REPLICAOF", "NO", "ONE") == b"OK",
              explain=lambda: info(second))
        code, output = compare(self.node, second)
        self.assertEqual(code, 0, output)
        run(self.node, "CONFIG", "SET", "read-only", "no")
        self.assertEqual(run(self.nodes[2], "SET", "late", 1), b"OK")


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
