"""No tool harms the server that a user keeps for safety, and a standby that stops is noticed."""

import json
import math
import random
import re
import shutil
import unittest

from import_support import LIBRARY, NAMES, REDIS_8, SEED, VALKEY, StandbyCase, progress
from migrate_support import MigrationCase, refuses_writes, url
from servers import HOST, end_on_signals
from support.clients import info, pipeline, run, script
from support.nodes import crash, stopped
from support.programs import checked_tool, tool
from support.resp import dictionary
from support.waiting import until
from support.web import page

ORDERS = [f"order:{i}" for i in range(50)]
REGISTER = "\nredis.register_function('{0}', function() return 7 end)"


def library(name, top_level):
    return f"#!lua name={name}\n{top_level}" + REGISTER.format(name)


def library_names(server):
    return sorted(dictionary(each)[b"library_name"].decode()
                  for each in run(server, "FUNCTION", "LIST"))


class WayBackCase(MigrationCase, StandbyCase):
    def durable(self, *lines):
        """A Redis that keeps its data and its settings through kill -9."""
        return self.servers.redis_from_file(
            next(NAMES), ["appendonly yes", "appendfsync always", "repl-diskless-sync-delay 0",
                          "hz 100", *lines])

    def bounce_node(self):
        self.node = crash(self.servers, self.node)
        until(lambda: isinstance(run(self.node, "DBSIZE"), int))

    def restore_node(self, backup, *flags):
        self.servers.kill(self.node)
        shutil.rmtree(self.node.data)
        checked_tool("restore", "--from", backup, "--data-dir", self.node.data)
        self.node.command += flags
        self.node = self.servers.restart(self.node)
        until(lambda: isinstance(run(self.node, "DBSIZE"), int))

    def backup(self):
        path = self.servers.directory / f"{next(NAMES)}.msb"
        self.assertEqual(tool("backup", "--url", url(self.node), "--output", path)[0], 0)
        return path

    def has_alarm(self, name, node=None):
        return name in page(node or self.node, "/-/status.txt")


class OverwriteTest(WayBackCase):
    def revive_fence(self, *flags, before=(), after=()):
        """Returns a fenced master with newer data: a replica that has missed the rollback."""
        master = self.durable()
        replica = self.durable(f"replicaof {HOST} {master.port}")
        run(master, "SET", "balance", 100)
        until(lambda: run(replica, "GET", "balance") == b"100")
        self.migrate(master)
        self.early_backup = self.backup()
        pipeline(self.node, before)
        self.servers.kill(replica)
        until(lambda: info(master)["connected_slaves"] == 0)
        self.assertIn(f"{url(replica)} was not found", self.migrate(master, "--rollback", *flags))
        pipeline(master, [("SET", key, "paid") for key in ORDERS])
        replica = self.servers.restart(replica)
        until(lambda: run(replica, "EXISTS", *ORDERS) == len(ORDERS))
        pipeline(master, after)
        until(lambda: run(replica, "DBSIZE") == run(master, "DBSIZE"))
        self.servers.kill(master)
        run(replica, "REPLICAOF", "NO", "ONE")
        self.assertTrue(refuses_writes(replica))
        return replica

    def test_a_second_rollback_only_lifts_the_fence(self):
        live = self.revive_fence()
        self.assertIn("Nothing was copied", self.migrate(live, "--rollback"))
        self.assertEqual(script(live, f"EXISTS {' '.join(ORDERS)};SET k 1"), [len(ORDERS), b"OK"])

    def test_a_drained_queue_does_not_pass_for_the_data_of_the_cutover(self):
        live = self.revive_fence(before=[("RPUSH", "jobs", "pay")],
                                 after=[("DEL", "jobs", *ORDERS)])
        self.assertIn("Nothing was copied", self.migrate(live, "--rollback"))
        self.assertEqual(run(live, "KEYS", "*"), [b"balance"])

    def test_a_source_that_was_opened_and_closed_by_hand_is_not_overwritten(self):
        (source,) = self.servers.metastore(1, "source")
        run(source, "SET", "a", 1)
        self.migrate(source, "--standby")
        script(source, "REPLICAOF NO ONE;CONFIG SET read-only no;SET order 1;"
               "CONFIG SET read-only yes")
        self.assert_spared(source)

    def write_by_hand(self, master):
        fence = run(master, "CONFIG", "GET", "min-replicas-to-write")[1].decode()
        self.assertEqual(script(master, "CONFIG SET min-replicas-to-write 0;SET order 1;"
                                        f"CONFIG SET min-replicas-to-write {fence}"), [b"OK"] * 3)

    def assert_spared(self, source):
        for flag in ("--rollback", "--standby"):
            self.assertIn('key "order"', self.migrate(source, flag, code=1))

    def migrate_without_checksum(self, server):
        """Returns the relay through which the tool reaches the server."""
        run(server, "SET", "k", "old")
        source = self.tap(server)
        source.hook = lambda request: b"SCAN" in request
        # On a busy machine, only the second run has the time to count the writes.
        for _ in range(2):
            self.assertIn("once more", self.migrate(source, "--no-compare"))
        source.hook = lambda request: False
        run(self.node, "SET", "k", "new")
        return source

    def test_a_standby_that_was_promoted_and_written_by_hand_is_not_overwritten(self):
        master = self.redis()
        run(master, "SET", "k", "old")
        self.migrate(master, "--standby")
        target = self.tap(self.node)
        # A failed rollback stores a new record, which must not vouch for later writes.
        target.hook = lambda request: b"read-only\r\n$3\r\nyes" in request
        self.assertIn("Stopping", self.migrate(master, "--rollback", code=1, target=target))
        run(master, "REPLICAOF", "NO", "ONE")
        self.write_by_hand(master)
        self.assert_spared(master)
        self.migrate(master, "--rollback", "--overwrite-source")
        self.assertEqual(run(master, "KEYS", "*"), [b"k"])

    def test_a_standby_that_was_written_without_a_backlog_is_not_overwritten(self):
        master = self.servers.redis_from_file(next(NAMES), ["repl-diskless-sync-delay 0", "hz 100"])
        self.migrate(master, "--standby")
        run(master, "SAVE")
        self.servers.stop([self.node, master])
        master = self.servers.restart(master)
        run(master, "REPLICAOF", "NO", "ONE")
        self.write_by_hand(master)
        self.assertEqual(info(master)["repl_backlog_active"], 0)
        self.node = self.servers.restart(self.node)
        until(lambda: run(self.node, "SET", "k", "new") == b"OK")
        self.assert_spared(master)
        # A replica makes it create a backlog, which does not cover the earlier write.
        self.redis("--replicaof", HOST, master.port)
        until(lambda: info(master)["repl_backlog_active"] == 1)
        self.assert_spared(master)

    def test_a_standby_that_was_written_before_its_promotion_is_not_overwritten(self):
        master = self.redis()
        run(master, "SET", "k", "old")
        self.migrate(master, "--standby")
        script(master, "CONFIG SET replica-read-only no;SET order 1;REPLICAOF NO ONE")
        self.assert_spared(master)

    def test_a_rollback_that_fails_before_the_copy_keeps_the_checksum(self):
        master = self.redis()
        run(master, "SET", "k", "old")
        for _ in range(2):
            self.migrate(master)
        fence = run(master, "CONFIG", "GET", "min-replicas-to-write")[1]
        target = self.tap(self.node)
        target.hook = lambda request: b"read-only\r\n$3\r\nyes" in request
        self.assertIn("Stopping", self.migrate(master, "--rollback", code=1, target=target))

        def open_source(request):
            if b"SYNC" in request:
                run(master, "CONFIG", "SET", "min-replicas-to-write", 0)

        target.hook = open_source
        self.assertIn("lifted the fence", self.migrate(master, "--rollback", code=1, target=target))
        self.assertEqual(run(master, "RESTORE", "order", 0, run(master, "DUMP", "k")), b"OK")
        run(master, "CONFIG", "SET", "min-replicas-to-write", fence)
        run(self.node, "CONFIG", "SET", "read-only", "no")
        self.assert_spared(master)

    def test_a_standby_that_was_only_promoted_gets_a_copy(self):
        master = self.redis()
        run(master, "SET", "k", "old")
        self.migrate(master, "--standby")
        run(master, "REPLICAOF", "NO", "ONE")
        run(self.node, "SET", "k", "new")
        self.migrate(master, "--rollback")
        self.assertEqual(run(master, "GET", "k"), b"new")

    def test_a_source_without_a_checksum_is_not_overwritten_after_a_write(self):
        master = self.redis()
        source = self.migrate_without_checksum(master)
        self.write_by_hand(master)
        self.migrate(source)
        self.assert_spared(source)

    def test_refused_writes_timeouts_and_an_interrupted_copy_do_not_count_as_writes(self):
        master = self.redis(binary=REDIS_8)
        waiter = self.pool.submit(run, master, "BLPOP", "jobs", 0)
        blocked = until(lambda: re.search(rb"id=(\d+).*cmd=blpop", run(master, "CLIENT", "LIST")))
        source = self.migrate_without_checksum(master)
        run(master, "CLIENT", "UNBLOCK", blocked[1])
        self.assertIsNone(waiter.result(60))
        pipeline(master, [("SET", "k", 1), ("EVAL", "redis.call('SET', 'k', 1)", 0)])
        source.hook = lambda request: b"WITHCODE" in request
        for value in (b"first", b"second"):
            run(self.node, "SET", "k", value)
            self.migrate(source, "--rollback", code=1)
            self.assertEqual(run(master, "GET", "k"), value)
        source.hook = lambda request: False
        self.write_by_hand(master)
        self.assert_spared(source)

    def test_another_cluster_without_a_checksum_is_not_overwritten_after_a_write(self):
        (old,) = self.servers.metastore(1, "old")
        source = self.migrate_without_checksum(old)
        script(old, "CONFIG SET read-only no;SET order 1;CONFIG SET read-only yes")
        self.assert_spared(source)

    def test_another_cluster_that_a_failed_rollback_left_as_a_standby_is_spared_too(self):
        (old,) = self.servers.metastore(1, "old")
        source = self.migrate_without_checksum(old)
        self.assertIn("read only", run(old, "SET", "k", 1))
        target = self.tap(self.node)
        target.hook = lambda request: b"read-only\r\n$3\r\nyes" in request
        self.assertIn("Stopping", self.migrate(source, "--rollback", code=1, target=target))
        script(old, "REPLICAOF NO ONE FORCE;CONFIG SET read-only no;"
               "EVAL redis.call('SET','order',1) 0;CONFIG SET read-only yes")
        self.assert_spared(source)

    def test_no_other_step_replaces_the_live_data_either(self):
        live = self.revive_fence("--accept-loss")
        self.assertIn("was rolled back", self.migrate(live, "--standby", code=1))
        self.assertIn('key "order:', self.migrate(live, "--rollback", code=1))
        self.restore_node(self.early_backup)
        for flag in ("--standby", "--rollback"):
            self.assertIn('key "order:', self.migrate(live, flag, code=1))
        self.assertEqual(run(live, "EXISTS", *ORDERS), len(ORDERS))
        self.migrate(live, "--rollback", "--overwrite-source")
        self.assertEqual(run(live, "KEYS", "*"), [b"balance"])

    def test_a_source_that_has_restarted_and_expired_keys_is_still_provably_unwritten(self):
        master = self.servers.redis_from_file(next(NAMES), ["appendonly yes"], REDIS_8)
        pipeline(master, [("SET", f"brief{i}", 1, "PX", 1500 + i) for i in range(200)])
        script(master, "SET old 1;SET long 1 EX 9000;HSET h a 1 b 2 c 3;SELECT 2;SADD s a;"
               "SELECT 0;HPEXPIRE h 1500 FIELDS 1 a;HEXPIRE h 9000 FIELDS 1 b")
        self.migrate(master)
        self.migrate(master)
        script(self.node, "SET old 2;DEL long h")
        until(lambda: run(master, "KEYS", "brief*") == [])
        fence = run(master, "CONFIG", "GET", "min-replicas-to-write")[1]
        for write, undo in (("HSET h c 4", "HSET h c 3"), ("SET new 1 EX 8000", "DEL new"),
                            ("SELECT 2;DEL s", "SELECT 2;SADD s a")):
            for commands, code in ((write, 1), (undo, None)):
                script(master, f"CONFIG SET min-replicas-to-write 0;{commands}")
                run(master, "CONFIG", "SET", "min-replicas-to-write", fence)
                if code:
                    self.assertIn("--overwrite-source", self.migrate(master, "--rollback", code=1))
        master = crash(self.servers, master)
        self.migrate(master, "--rollback")
        self.assertEqual(script(master, "GET old;EXISTS long h"), [b"2", 0])

    def test_a_restored_cluster_is_copied_back_but_not_over_a_newer_standby(self):
        master = self.durable()
        run(master, "SET", "k", "old")
        self.migrate(master)
        run(self.node, "SET", "k", "in backup")
        backup = self.backup()
        self.restore_node(backup)
        self.migrate(master, "--standby")
        run(self.node, "SET", "k", "newest")
        self.await_standby(master)
        self.restore_node(backup)
        self.await_alarm("standby_failed", "may have newer data")
        self.assertIn('key "k"', self.migrate(master, "--rollback", code=1))
        self.assertEqual(run(master, "GET", "k"), b"newest")
        self.migrate(master, "--standby", "--overwrite-source")
        self.migrate(master, "--rollback")
        self.assertEqual(script(master, "GET k;SET k 1"), [b"in backup", b"OK"])
        self.assertEqual(run(self.node, "STANDBY", "LIST"), [])

    def test_a_rollback_succeeds_while_fields_expire_and_outlasts_a_crash(self):
        master = self.servers.redis_from_file(next(NAMES), ["save 3600 1"], REDIS_8)
        self.migrate(master)
        pipeline(self.node, [("HSETEX", key, "PX", 1 + 3 * i, "FIELDS", 1, i, "x")
                             for i in range(3000) for key in (f"session{i}", "shared")])
        run(self.node, "SET", "stays", 1)
        self.migrate(master, "--rollback")
        self.assertEqual(run(crash(self.servers, master), "GET", "stays"), b"1")

    def test_sentinel_restarts_while_the_source_is_a_standby(self):
        master = self.durable()
        (sentinel,) = self.sentinels(1, master, replicas=0)
        # As 0.4.0 has left it.
        run(sentinel, "SENTINEL", "SET", "app", "down-after-milliseconds", 10**12 + 5000)
        self.migrate(sentinel, "--standby")
        sentinel = crash(self.servers, sentinel)
        self.assertIn("NOQUORUM", run(sentinel, "SENTINEL", "CKQUORUM", "app"))
        run(sentinel, "SENTINEL", "DEBUG", "info-period", 100)
        self.migrate(sentinel, "--rollback")
        state = dictionary(run(crash(self.servers, sentinel), "SENTINEL", "MASTER", "app"))
        self.assertEqual((state[b"down-after-milliseconds"], state[b"quorum"]), (b"5000", b"1"))

    def test_an_export_fails_if_the_server_evicts_or_lacks_a_database(self):
        pipeline(self.node, [("SET", i, random.Random(i).randbytes(10_000)) for i in range(800)])
        small = self.redis("--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru",
                           "--databases", 2)
        export = ("export", "--url", url(self.node), "--into-url", url(small))
        run(small, "FUNCTION", "LOAD", LIBRARY)
        self.assertIn("--replace", tool(*export)[1])
        for flags, expected in (((), 1), (("--allow-loss",), 0)):
            code, output = tool(*export, "--replace", *flags)
            self.assertEqual(code, expected, output)
            self.assertRegex(output, r"evicted \d+ of 800 keys")
        script(self.node, "SELECT 2;SET k 1")
        self.assertIn("no database 2", tool(*export, "--replace")[1])
        self.assertGreater(run(small, "DBSIZE"), 0)


class LibraryTest(WayBackCase):
    TOP_LEVELS = [
        "", "local format = string.format", "local t = ('x'):upper()", "local v = _VERSION",
        "local api = server", "local call = redis.call", "local n = redis.REDIS_VERSION_NUM",
        "local n = redis.SERVER_NAME", "local n = redis.nothing", "redis.log = nil",
        "for _ in pairs({}) do end", "pcall(function() end)", "redis = redis",
        "local function later() return string.format('%d', 1) end", "local n = redis.LOG_NOTICE"]

    def load_all(self, server):
        for i, top_level in enumerate(self.TOP_LEVELS):
            run(server, "FUNCTION", "LOAD", library(f"lib{i}", top_level))
        return library_names(server)

    def test_each_server_gets_exactly_the_libraries_that_it_loads(self):
        ours = self.load_all(self.node)
        self.assertEqual(len(ours), len(self.TOP_LEVELS))
        for binary, target in ((VALKEY, "valkey-8"), (REDIS_8, "redis-8.8"), (None, "redis-7.0")):
            server = self.redis(binary=binary)
            expected = self.load_all(server)
            for options in (("--into-url", url(server), "--replace"),
                            ("--output", self.servers.directory / server.name / "dump.rdb",
                             "--target", target)):
                code, output = tool("export", "--url", url(self.node), *options)
                self.assertEqual(code, 0, output)
                self.assertEqual([name for name in ours if f'"{name}"' not in output], expected)
                server = crash(self.servers, server) if "--output" in options else server
                self.assertEqual(library_names(server), expected)
            run(server, "REPLICAOF", HOST, self.node.port)
            self.await_standby(server)
            self.assertEqual(library_names(server), expected)
            script(self.node, "FUNCTION FLUSH")
            self.load_all(self.node)
            self.await_standby(server)
            self.assertEqual(library_names(server), expected)
            self.await_alarm("standby_lacks_library", '"lib1"')
            self.servers.kill(server)
        self.assertIn('"lib1"', self.node.log_tail(200))
        self.assertIn('"lib1"', tool("doctor", url(self.node))[1])

    def test_libraries_that_only_some_versions_load_spare_the_others(self):
        for name, top_level in (("logs", "redis.log(redis.LOG_DEBUG, 'x')"), ("zero", "--\0"),
                                ("old", "if redis.REDIS_VERSION_NUM < 0x070200 then x() end")):
            run(self.node, "FUNCTION", "LOAD", library(name, top_level))
        for binary, expected in ((VALKEY, ["old"]), (None, [])):
            server = self.standby(binary)
            self.assertEqual(library_names(server), expected)
        self.assertIn('"logs"', tool("doctor", url(self.node))[1])

    def test_another_cluster_gets_them_all_and_a_rollback_names_them(self):
        master = self.redis()
        self.migrate(master)
        ours = self.load_all(self.node)
        self.assertIn('"lib1"', self.migrate(master, "--rollback", code=1))
        file = self.servers.directory / "dump.rdb"
        tool("export", "--url", url(self.node), "--output", file)
        (other,) = self.servers.metastore(1, "other")
        self.assertEqual(tool("import", file, "--url", url(other))[0], 0)
        self.assertEqual(library_names(other), ours)
        run(other, "REPLICAOF", HOST, self.node.port, "FLUSH")
        self.await_standby(other)
        run(self.node, "FUNCTION", "LOAD", library("late", "local f = math.floor"))
        self.assert_follows(other)
        self.migrate(master, "--rollback", "--allow-loss", "--no-compare")
        self.assertEqual(run(master, "FCALL", "lib0", 0), 7)


class RosterTest(WayBackCase):
    def test_a_hung_or_locked_out_standby_is_named_until_it_is_forgotten(self):
        script(self.node, "CONFIG SET repl-timeout 2;ACL SETUSER admin on >old ~* &* +@all")
        standby = self.redis("--replicaof", HOST, self.node.port, "--masteruser", "admin",
                             "--masterauth", "old")
        self.await_standby(standby)
        self.assertEqual(run(self.node, "STANDBY", "LIST"), [url(standby).encode(), 1])
        until(lambda: info(self.node)["standby0"]["offset"] > 1)
        with stopped(standby):
            self.await_alarm("standby_missing", url(standby))
        until(lambda: not self.has_alarm("standby_missing"))
        output = tool("rotate", "password", self.servers.directory / "new", "--for", "admin",
                      "--overlap", 0, "--url", url(self.node))[1]
        self.assertIn(f"the standby {url(standby)}", output)
        self.bounce_node()
        self.assertIn(url(standby), tool("doctor", url(self.node))[1])
        self.assertEqual(run(self.node, "STANDBY", "FORGET", url(standby)), 1)
        self.assertFalse(self.has_alarm("standby_missing"))

    def test_a_standby_that_stays_connected_but_lacks_writes_is_named(self):
        gate = self.gate(self.node)
        standby = self.standby(of=gate)
        gate.allowance = 0
        self.await_alarm("standby_behind", url(standby))
        gate.allowance = math.inf
        until(lambda: not self.has_alarm("standby_behind"))

    def test_the_other_nodes_speak_for_one_that_is_down(self):
        *others, self.node = self.servers.metastore(3, "three")
        standby = self.standby()
        self.assertFalse(self.has_alarm("standby_missing", others[0]))
        self.servers.kill(self.node)
        self.node = others[0]
        self.await_alarm("standby_missing", url(standby))
        run(standby, "REPLICAOF", HOST, self.node.port)
        until(lambda: not any(self.has_alarm("standby_missing", node) for node in others))

    def test_a_standby_keeps_its_format_through_a_restart_of_the_node(self):
        master = self.redis(binary=REDIS_8)
        run(master, "HSETEX", "session", "EX", 9000, "FIELDS", 1, "token", "x")
        self.migrate(master, "--standby")
        self.bounce_node()
        script(self.node, "CONFIG SET change-stream changes;SET later 1")
        self.assert_follows(master)

    def test_the_idle_timeout_spares_a_standby_that_is_loading(self):
        pipeline(self.node, [("SET", i, "x") for i in range(3000)])
        run(self.node, "CONFIG", "SET", "timeout", 1)
        standby = self.redis("--key-load-delay", 1000, "--replicaof", HOST, self.node.port)
        self.await_standby(standby)
        run(self.node, "SET", "later", 1)
        self.assert_follows(standby)
        self.assertEqual(standby.log_tail(1000).count("Loading DB in memory"), 1)


class SecondClusterTest(WayBackCase):
    options = ("--standby-target", "redis-7.4", "--standby-modules", "yes")

    def setUp(self):
        super().setUp()
        (self.second,) = self.servers.metastore(1, "second")

    def search(self, server, index):
        return run(server, "FT.SEARCH", index, "@f:{v}", "NOCONTENT")

    def test_the_old_copy_stays_until_the_new_one_is_complete(self):
        keys = [("SET", f"k{i}", random.Random(i).randbytes(1000)) for i in range(3000)]
        pipeline(self.node, keys + [("RPUSH", "list", *range(5000)), ("FUNCTION", "LOAD", LIBRARY)])
        script(self.node, "FT.CREATE i SCHEMA f TAG;FT.ALIASADD a i;HSET old f v;SELECT 3;SET x 1")
        gate = self.gate(self.node)
        run(self.second, "REPLICAOF", HOST, gate.port)
        self.await_standby(self.second)
        for ends_well in (True, False):
            before = pipeline(self.second, [("DBSIZE",), ("GET", "round"), ("FCALL_RO", "one", 0)])
            snapshots = progress(self.second)["snapshots"]
            gate.allowance = 0
            self.bounce_node()
            script(self.node, "INCR round;DEL old;HSET new f v;SELECT 3;FLUSHDB")
            # The second attempt must discard what the first has loaded.
            for attempt in (1, 2):
                gate.cut()
                gate.allowance = 1_500_000
                until(lambda: progress(self.second)["snapshots"] >= snapshots + attempt
                      and progress(self.second)["snapshot_keys"] > 500)
            self.assertIn("last complete copy", run(self.second, "REPLICAOF", "NO", "ONE"))
            self.servers.stop([self.second])
            self.assertIn("clean", tool("check", "--data-dir", self.second.data)[1])
            self.second = self.servers.restart(self.second)
            if not ends_well:
                self.servers.kill(self.node)
                self.assertEqual(run(self.second, "REPLICAOF", "NO", "ONE", "FORCE"), b"OK")
            self.assertEqual(
                pipeline(self.second, [("DBSIZE",), ("GET", "round"), ("FCALL_RO", "one", 0)]),
                before)
            if ends_well:
                gate.allowance = math.inf
                self.assert_follows(self.second)
            until(lambda: self.search(self.second, "a") == [1, b"new"])
        self.servers.stop([self.second])
        self.assertIn("clean", tool("check", "--data-dir", self.second.data)[1])

    def test_its_loss_is_noticed(self):
        run(self.second, "REPLICAOF", HOST, self.node.port)
        until(lambda: run(self.node, "STANDBY", "LIST"))
        self.servers.kill(self.second)
        self.await_alarm("standby_missing", f"cluster-{HOST}:")

    def test_indexes_and_aliases_make_the_round_trip(self):
        script(self.second, "HSET h f v;FT.CREATE i SCHEMA f TAG;FT.ALIASADD early i;"
               "FT.CREATE gone SCHEMA f TAG")
        self.migrate(self.second, "--standby")
        script(self.node, "FT.CREATE j SCHEMA f TAG;FT.ALIASADD late j;FT.DROPINDEX gone")
        self.migrate(self.second, "--rollback")
        for alias in ("early", "late"):
            until(lambda: self.search(self.second, alias) == [1, b"h"])
        self.assertEqual(sorted(run(self.second, "FT._LIST")), [b"i", b"j"])
        for cluster in (self.node, self.second):
            self.assertEqual(run(cluster, "STANDBY", "LIST"), [])

    def test_a_document_travels_as_its_changes(self):
        pick = random.Random(SEED)
        items = [{"n": i, "s": "x" * 40, "a": [1, 2, 3], "t": True} for i in range(2000)]
        run(self.node, "JSON.SET", "d", "$", json.dumps({"items": items, "o": {"é ]": 1}}))
        run(self.second, "REPLICAOF", HOST, self.node.port)
        self.await_standby(self.second)
        start = info(self.node)["standby_offset"]

        def edit():
            at = f"$.items[{pick.choice([pick.randrange(-9, 1500), '3:6', '?(@.n==7)'])}]"
            return pick.choice([
                ("NUMINCRBY", at + ".n", 2), ("STRAPPEND", at + ".s", '"\\n"'), ("DEL", at),
                ("TOGGLE", at + ".t"), ("ARRAPPEND", at + ".a", "[1,2]", '","'), ("CLEAR", at),
                ("ARRINSERT", at + ".a", 0, "{}"), ("ARRPOP", at + ".a", -2), ("SET", at + ".z", 1),
                ("ARRTRIM", at + ".a", 1, -2), ("MERGE", at, '{"s":null,"m":{"k":1}}'),
                ("ARRINSERT", "$.items", 5, 0), ("ARRAPPEND", "$.items", 1),
                ("NUMINCRBY", '$.o["é ]"]', 1)])

        edits = [(f"JSON.{name}", "d", *rest) for name, *rest in (edit() for _ in range(1000))]
        pipeline(self.node, edits)
        self.assertLess(info(self.node)["standby_offset"] - start, 300 * len(edits))
        pipeline(self.node, [("JSON.SET", "e", "$", json.dumps({"only": "x" * 9000})),
                             ("JSON.MERGE", "e", "$", '{"only":null,"b":1}'),
                             ("JSON.SET", "d", '$.o["a\\"b"]', 1)])
        self.assert_follows(self.second)
        self.assertEqual(run(self.second, "JSON.GET", "d"), run(self.node, "JSON.GET", "d"))
        self.assertEqual((progress(self.second)["snapshots"],
                          progress(self.second)["recopied_keys"]), (1, 0))


class RestoredUsersTest(WayBackCase):
    def may_write(self, user, password="secret"):
        return script(self.node, f"AUTH {user} {password};SET k 1") == [b"OK", b"OK"]

    def test_a_restore_keeps_the_users_of_the_backup_unless_told_otherwise(self):
        users = self.servers.directory / "users.acl"
        lines = ["leaked on >secret", "reports on >secret", "gone on nopass", "rotated on >secret"]
        users.write_text("".join(f"user {line} ~* +@all\n" for line in lines))
        self.node.command += ["--aclfile", str(users)]
        self.bounce_node()
        script(self.node, "ACL SETUSER leaked off;ACL SETUSER reports -@write;ACL DELUSER gone;"
               "ACL SETUSER rotated -@write")
        backup = self.backup()
        users.write_text(users.read_text().replace("rotated on >secret", "rotated on >newer"))
        logins = [("leaked",), ("reports",), ("gone",), ("rotated", "newer")]
        self.restore_node(backup)
        for _ in range(2):
            self.assertEqual([self.may_write(*login) for login in logins], [False] * 4)
            self.bounce_node()
        self.restore_node(backup, "--restore-users", "file")
        self.assertEqual([self.may_write(*login) for login in logins], [True] * 4)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
