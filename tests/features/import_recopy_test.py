"""A live import copies keys again where a command is unknown or fails.

Redis propagates a renamed command under its new name, which metaStore does not know.
"""

import math
import random
import threading
import unittest

from import_support import REDIS_8, VALKEY, Case, progress
from servers import end_on_signals
from support.clients import address, info, pipeline, run, script
from support.nodes import crash
from support.programs import checked_tool, tool
from support.waiting import leader_of, until

RENAMED = [word for name in ("INCRBY", "LMOVE", "HSET", "UNLINK", "FLUSHDB")
           for word in ("--rename-command", name, "NEW" + name)]


class RecopyCase(Case):
    def source(self, *options, binary=REDIS_8):
        return self.redis("--repl-backlog-size", "64mb", *RENAMED, *options, binary=binary)

    def follow_with_held_copies(self, source):
        """The replies to DUMP wait until the gate's allowance is raised."""
        gate = self.gate(source, b"DUMP")
        gate.allowance = 0
        self.follow(gate)
        self.await_sync(source)
        return gate


class LeaderChangeTest(RecopyCase):
    nodes_wanted = 3
    options = ("--election-timeout", "300", "--heartbeat-interval", "30")

    def kill_leader(self):
        leader = leader_of(self.nodes)
        self.nodes[self.nodes.index(leader)] = crash(self.servers, leader)
        self.node = leader_of(self.nodes)

    def test_no_command_applies_twice_under_load(self):
        source, stop = self.source(), threading.Event()
        self.stack.callback(stop.set)

        def load(seed):
            pick = random.Random(seed)
            while not stop.wait(0.002):
                a, b = pick.sample(range(200), 2)
                script(source, f"SELECT {pick.randrange(2)};" + ";".join(pick.choices((
                    f"NEWINCRBY n{a} 3", f"INCR n{a}", f"INCR n{b}", f"RPUSH l{a} {a} {b}",
                    f"NEWLMOVE l{a} l{b} LEFT RIGHT", f"RPOPLPUSH l{b} l{a}", f"NEWUNLINK n{b}",
                    f"MULTI; INCR n{a}; NEWINCRBY n{b} 1; INCR n{b}; INCR total; EXEC",
                    f"RENAME n{a} n{b}", f"COPY l{a} l{b} DB 1", f"MOVE n{a} 1", f"DEL l{b}",
                    f"PEXPIRE n{a} 900000", f"SORT l{a} BY n* GET n* STORE sorted{a}"), k=6)))

        def await_copies():
            wanted = until(lambda: progress(self.node))["recopied_keys"] + 300
            until(lambda: progress(self.node).get("recopied_keys", 0) > wanted)

        gate = self.follow_with_held_copies(source)
        loads = [self.pool.submit(load, seed) for seed in (1, 2)]
        until(lambda: gate.triggered)
        self.assertGreater(until(lambda: progress(self.node)["stale_keys"]), 0)
        self.kill_leader()
        gate.allowance = math.inf
        for interrupt in (gate.cut, self.kill_leader, gate.cut):
            await_copies()
            interrupt()
        reached = info(source)["master_repl_offset"]
        until(lambda: progress(self.node).get("offset", 0) >= reached)
        stop.set()
        for each in loads:
            each.result()
        self.await_sync(source)
        self.assertEqual(progress(self.node)["snapshots"], 1)
        self.await_cutover()
        for self.node in self.nodes:
            self.assert_same(source)
        self.servers.stop(self.nodes)
        checked_tool("check", "--data-dir", self.node.data)


class RecopyTest(RecopyCase):
    def test_the_offset_and_the_cutover_wait_for_a_pending_copy(self):
        source = self.source()
        script(source, "SET gone 1; SET moved 1")
        gate = self.follow_with_held_copies(source)
        before = info(source)["master_repl_offset"]
        script(source, "MULTI; NEWINCRBY n 5; INCR n; NEWINCRBY gone 1; NEWINCRBY moved 1;"
                       "SET other 1; SWAPDB 0 2; SELECT 2; DEL gone; EXEC")
        until(lambda: gate.triggered)
        self.assertEqual(script(self.node, "SELECT 2; MGET other n gone")[1], [b"1", None, b"1"])
        self.assertLess(progress(self.node)["offset"], before + 100)
        self.assertIn("'NEWINCRBY moved'", info(self.node)["import_recopy_cause0"])
        self.assertEqual(script(source, "SELECT 2; INCR n; WAIT 1 200"), [b"OK", 7, 0])
        self.assertIn("TRYAGAIN", run(self.node, "REPLICAOF", "NO", "ONE"))
        self.servers.stop([self.node])
        checked_tool("check", "--data-dir", self.node.data)
        gate.allowance = math.inf
        self.node = self.servers.restart(self.node)
        self.await_cutover()
        self.assertEqual(script(self.node, "SELECT 2; MGET n gone moved")[1], [b"7", None, b"2"])
        self.assert_same(source)

    def test_a_failing_command_and_a_large_value_with_expiry_times(self):
        for binary in (None, REDIS_8, VALKEY):
            source = self.source(binary=binary)
            run(source, "SET", "text", "a")
            self.follow(source, "FLUSH")
            until(lambda: progress(self.node)["port"] == source.port)
            self.await_sync(source)
            run(source, "DEBUG", "REPLICATE", "LPUSH", "text", "x")
            run(source, "APPEND", "text", "b")
            run(source, "NEWHSET", "big", *(f"{i:040}" for i in range(20_000)))
            script(source, f"PEXPIRE big 900000; HPEXPIRE big 800000 FIELDS 1 {0:040}")
            self.await_sync(source)
            self.assertEqual(run(self.node, "GET", "text"), b"ab")
            self.assert_same(source)

    def test_a_refused_copy_or_a_command_without_keys_stops_the_import(self):
        source = self.source()
        run(source, "ACL", "SETUSER", "default", "-dump")
        self.follow(source)
        self.await_sync(source)
        run(source, "NEWINCRBY", "n", 1)
        self.await_alarm("import_failed", "cannot copy the key 'n' in database 0 again: NOPERM")
        script(source, "ACL SETUSER default +dump; INCR n")
        self.follow(source)
        self.await_sync(source)
        self.assertEqual(run(self.node, "GET", "n"), b"2")
        run(source, "NEWFLUSHDB")
        self.await_alarm("import_failed", "'NEWFLUSHDB' is not supported, and its keys are not")

    def test_too_many_stale_keys_cause_a_new_snapshot(self):
        source = self.source()
        self.follow(source)
        self.await_sync(source)
        keys = [f"{i:01000}" for i in range(1100)]
        pipeline(source, [("SET", key, 1) for key in keys] + [("NEWUNLINK", *keys[1:])])
        self.await_sync(source)
        self.assertEqual(progress(self.node)["snapshots"], 2)
        self.assert_same(source)

    def test_a_redis_cluster_is_asked_slot_by_slot(self):
        source = self.source("--cluster-enabled", "yes", "--cluster-port", *self.servers.ports(1))
        run(source, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        until(lambda: b"state:ok" in run(source, "CLUSTER", "INFO"))
        self.follow(source, "CLUSTER")
        self.await_sync(source)
        pipeline(source, [command for i in range(1500)
                          for command in (("NEWINCRBY", i, 2), ("INCR", i // 2))])
        self.await_sync(source)
        self.assert_same(source, "--source-cluster")

    def test_migrate_moves_a_source_with_unknown_commands(self):
        source, stop = self.source(), threading.Event()
        self.stack.callback(stop.set)

        def load():
            total = 0
            while not stop.wait(0.001):
                replies = script(source, "NEWINCRBY n 2; INCR n")
                total = max([total] + [each for each in replies if isinstance(each, int)])
            return total

        loaded = self.pool.submit(load)
        code, output = tool("migrate", address(source), address(self.node))
        stop.set()
        self.assertEqual(code, 0, output)
        self.assertEqual(int(run(self.node, "GET", "n")), loaded.result())


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
