"""REPLICAOF, MIGRATE and `metaStore compare` against real Redis and Valkey servers."""

import concurrent.futures
import contextlib
import math
import os
import random
import shutil
import threading
import unittest

import redis

from generators.geo import DISTANCES
from generators.mix import Mix
from import_support import LIBRARY, REDIS_8, SEED, VALKEY, Case, compare, progress
from servers import HOST, ask, end_on_signals
from support.certificates import self_signed
from support.clients import address, info, pipeline, run, script
from support.nodes import crash
from support.programs import checked_tool, tool
from support.waiting import leader_of, until
from support.web import page

ROUNDS = int(os.environ.get("ROUNDS", 8))


def renaming(names):
    """Redis propagates a renamed command under its new name, which metaStore does not know."""
    return [word for name in map(bytes.decode, names)
            for word in ("--rename-command", name, "NEW" + name)]


class FailoverTest(Case):
    nodes_wanted = 3
    options = ("--election-timeout", "300", "--heartbeat-interval", "30")

    def kill(self, node):
        self.nodes[self.nodes.index(node)] = crash(self.servers, node)

    def test_every_increment_counts_once_with_the_leader_killed_in_each_phase(self):
        source = self.redis("--repl-backlog-size", "64mb", "--rdbcompression", "no")
        run(source, "DEBUG", "POPULATE", 2000, "key", 1000)
        stop = threading.Event()
        self.stack.callback(stop.set)

        def load():
            rounds = 0
            while not stop.wait(0.01):
                script(source, "INCR a;" * 10 + "SELECT 3; MULTI; INCR b; INCR c; EXEC")
                rounds += 1
            return rounds

        def await_increments():
            wanted = int(run(source, "GET", "a") or 0) + 1
            until(lambda: int(run(self.node, "GET", "a") or 0) >= wanted)
            self.assertEqual(*script(self.node, "SELECT 3; MGET b c")[1])

        loaded = self.pool.submit(load)
        gate = self.gate(source)
        gate.allowance = 0
        self.node = self.nodes[self.nodes.index(leader_of(self.nodes)) - 1]
        self.follow(gate)
        until(lambda: gate.triggered)
        self.assertEqual(progress(self.node)["state"], "connecting")
        self.kill(leader_of(self.nodes))

        gate.cut()
        gate.allowance = 900_000
        until(lambda: progress(self.node).get("snapshot_keys"))
        self.assertIn("has not finished loading", run(self.node, "REPLICAOF", "NO", "ONE"))
        self.kill(leader_of(self.nodes))

        gate.allowance = math.inf
        until(lambda: progress(self.node).get("state") == "streaming")
        await_increments()
        full_syncs = info(source, "stats")["sync_full"]
        self.kill(leader_of(self.nodes))
        await_increments()
        gate.cut()
        await_increments()

        gate.allowance = 0
        stop.set()
        rounds = loaded.result()
        run(source, "INCR", "a")
        leader = leader_of(self.nodes)
        self.node = self.nodes[self.nodes.index(leader) - 1]
        cutover = self.pool.submit(run, self.node, "REPLICAOF", "NO", "ONE")
        self.assertRaises(concurrent.futures.TimeoutError, cutover.result, 0.05)
        self.kill(leader)
        gate.allowance = math.inf
        # A slow election can outlast the command's timeouts.
        if cutover.result() != b"OK":
            self.assertRegex(cutover.result(), "TRYAGAIN|CLUSTERDOWN|UNKNOWNOUTCOME")
            self.await_cutover()

        self.assertEqual(info(source, "stats")["sync_full"], full_syncs)
        self.assert_same(source)
        for i, node in enumerate(self.nodes):
            self.assertEqual(run(node, "INCR", "a"), 10 * rounds + 2 + i)
        self.servers.stop(self.nodes)
        for node in self.nodes:
            checked_tool("check", "--data-dir", node.data)


class ImportTest(Case):
    def check_random_commands(self, source, renamed=(), **dialect):
        pick = random.Random(SEED)
        mix = Mix(pick, **dialect)

        def write(count):
            commands = [[b"NEW" * (name.upper() in renamed) + name, *args]
                        for name, *args in mix.batch(count)]
            for _ in range(count // 40 if renamed else 0):
                commands.insert(pick.randrange(count), ("SELECT", pick.randrange(3)))
            # The last digits of stored distances depend on the math library.
            for db in range(16):
                commands += [("SELECT", db), ("DEL", *DISTANCES)]
            # Not pipelined: Valkey 9.1 stops answering in some long pipelines.
            connection = redis.Connection(HOST, source.port, socket_timeout=10)
            for command in commands:
                connection.send_command(*command)
                with contextlib.suppress(redis.ResponseError):
                    connection.read_response()
            connection.disconnect()

        write(500)
        run(source, "FUNCTION", "LOAD", "REPLACE", LIBRARY)
        # The reference is a real replica, because a master does not propagate every change: a
        # BITFIELD whose writes all overflow still grows the string.
        replica = self.servers.redis("replica", ["--replicaof", HOST, str(source.port),
                                                 *renaming(renamed)], source.command[0])

        def assert_same_as_replica():
            end = info(source)["master_repl_offset"]
            until(lambda: info(replica)["master_link_status"] == "up"
                  and info(replica)["slave_repl_offset"] >= end)
            self.assert_same(replica, "--ttl-tolerance", 0)

        self.follow(source)
        for _ in range(ROUNDS):
            self.await_sync(source)
            assert_same_as_replica()
            write(200)
        self.assertEqual(run(self.node, "SLAVEOF", "NO", "ONE"), b"OK")
        assert_same_as_replica()

    def test_random_commands_on_the_installed_redis_with_a_snapshot_on_disk(self):
        self.check_random_commands(self.redis("--repl-diskless-sync", "no"), older=True)

    def test_random_commands_on_redis_8(self):
        source = self.redis(binary=REDIS_8)
        script(source, "SELECT 9; HSETEX h EX 1000 FIELDS 1 f v")
        self.check_random_commands(source, current=True)

    def test_random_commands_in_several_databases_of_which_many_are_copied_again(self):
        # Not those as which Redis propagates others, because its own replica would refuse them.
        renamed = (b"APPEND INCRBY SETRANGE SETBIT PFADD HINCRBY HSETNX LPUSH LSET LTRIM SADD "
                   b"SMOVE SUNIONSTORE ZREM ZINCRBY ZUNIONSTORE XADD RENAME COPY MOVE").split()
        source = self.redis(*renaming(renamed), binary=REDIS_8)
        self.check_random_commands(source, renamed, current=True)
        self.assertRegex(self.node.log_tail(1000), "copying from .* again")

    def test_random_commands_on_valkey(self):
        source = self.redis(binary=VALKEY)
        script(source, "SELECT 9; HSETEX h EX 1000 FIELDS 1 f v")
        self.check_random_commands(source, current=True, valkey=True)

    def test_only_flush_deletes_data_and_clients_cannot_write_until_the_cutover(self):
        source = self.redis()
        run(source, "SET", "k", 1)
        run(self.node, "SET", "mine", 1)
        self.assertIn("add FLUSH", run(self.node, "REPLICAOF", HOST, source.port))
        run(self.node, "REPLICAOF", HOST, self.servers.ports(1)[0], "FLUSH")
        self.await_alarm("import_link_down", "Connection refused")
        self.assertIn("add FLUSH", run(self.node, "REPLICAOF", HOST, source.port))
        self.assertEqual(script(self.node, "REPLICAOF NO ONE; INCR mine"), [b"OK", 2])

        blocked = self.pool.submit(run, self.node, "BLPOP", "list", 0)
        until(lambda: info(self.node, "clients")["blocked_clients"])
        run(self.node, "CONFIG", "SET", "maxmemory", 1, "maxmemory-policy", "allkeys-random")
        run(source, "RPUSH", "list", 1)
        self.follow(source, "FLUSH")
        self.await_sync(source)
        self.assertIn("read only", blocked.result())
        self.assert_same(source)
        run(self.node, "CONFIG", "SET", "maxmemory", 0)
        self.assertIn(b"Already connected", run(self.node, "REPLICAOF", HOST, source.port))
        for write in ("DEL k", "FLUSHALL", "BLPOP l 0", "FUNCTION FLUSH", "ONCE t INCR k",
                      "EVAL \"redis.call('del','k')\" 0", f"MIGRATE {HOST} {source.port} k 1 0"):
            self.assertRegex(ask(self.node.port, write), "^-READONLY")
        self.assertIn("read only", str(script(self.node, "MULTI; DEL k; EXEC")[2]))
        self.assertEqual(run(self.node, "EVAL", "return redis.call('get','k')", 0), b"1")
        self.assertEqual(script(source, "INCR k; WAIT 1 0"), [2, 1])
        self.assertEqual(run(self.node, "MGET", "k", "mine"), [b"2", None])
        self.assertRegex(page(self.node, "/-/status.txt"), rf"{source.port} +streaming")
        self.assertRegex(page(self.node, "/-/metrics"), r"metastore_import_streaming\{.*\} 1")
        self.servers.kill(source)
        self.assertEqual(script(self.node, "REPLICAOF NO ONE; ONCE t INCR k"), [b"OK", 3])

    def test_no_cutover_while_a_running_source_rejects_the_link(self):
        source = self.redis()
        run(source, "ACL", "SETUSER", "copier", "on", ">old", "+psync", "+replconf", "+info")
        self.follow(source, "AUTH2", "copier", "old")
        self.await_sync(source)
        run(source, "ACL", "SETUSER", "copier", "-info")
        self.assertRegex(run(self.node, "REPLICAOF", "NO", "ONE"), "^TRYAGAIN.*NOPERM")
        script(source, "ACL SETUSER copier +info resetpass >new; CLIENT KILL USER copier;"
                       "SET late 1")
        self.await_alarm("import_link_down", "WRONGPASS")
        self.assertRegex(ask(self.node.port, "REPLICAOF NO ONE"), "^-TRYAGAIN.*WRONGPASS")
        self.follow(source, "AUTH2", "copier", "new")
        self.await_sync(source)
        self.assertEqual(script(self.node, "REPLICAOF NO ONE; GET late"), [b"OK", b"1"])

    def test_no_cutover_from_an_unreachable_source_while_its_link_can_deliver_writes(self):
        source = self.redis()
        gate = self.gate(source)
        self.follow(gate)
        self.await_sync(source)
        gate.stop_listening()
        cutover = self.pool.submit(run, self.node, "REPLICAOF", "NO", "ONE")
        self.assertRaises(concurrent.futures.TimeoutError, cutover.result, 0.5)
        self.assertEqual(script(source, "SET late 1; WAIT 1 30000"), [b"OK", 1])
        gate.cut()
        self.assertIn(cutover.result()[:8], (b"OK", "TRYAGAIN"))
        self.await_cutover()
        self.assertEqual(run(self.node, "INCR", "late"), 2)

    def test_a_lost_backlog_reloads_but_a_source_that_lost_its_data_does_not(self):
        source = self.redis("--repl-backlog-size", 16384)
        run(source, "SET", "old", 1)
        self.follow(source)
        self.await_sync(source)
        self.servers.stop([self.node])
        until(lambda: info(source)["connected_slaves"] == 0)
        pipeline(source, [("DEL", "old")] + [("SET", "new", "x" * 20_000)] * 20)
        self.node = self.servers.restart(self.node)
        self.await_sync(source)
        self.assertEqual(progress(self.node)["snapshots"], 2)
        self.assert_same(source)
        crash(self.servers, source)
        self.await_alarm("import_failed", "new replication ID")
        self.assertEqual(run(self.node, "KEYS", "*"), [b"new"])

    def test_a_replica_can_be_the_source_and_be_promoted(self):
        master = self.redis()
        replica = self.redis("--replicaof", HOST, master.port)
        until(lambda: info(replica)["master_link_status"] == "up")
        script(master, "SELECT 5; INCR n; WAIT 1 0")
        self.follow(replica)
        self.await_sync(master)
        script(master, "SELECT 5; INCR n; WAIT 1 0")
        self.await_sync(master)
        script(replica, "REPLICAOF NO ONE; INCR n")
        self.await_sync(replica)
        self.assertEqual(progress(self.node)["snapshots"], 1)
        self.assert_same(replica)

    def test_a_command_that_cannot_be_applied_stops_the_import(self):
        source = self.redis("--databases", 20)
        self.follow(source)
        self.await_sync(source)
        script(source, "INCR n; MULTI; INCR n; SELECT 17; SET far 1; EXEC; SELECT 0; INCR n")
        self.await_alarm("import_failed", "'SET far' in database 17")
        self.assertIn("has stopped", run(self.node, "REPLICAOF", "NO", "ONE"))
        self.assertIn('db 17 key "far": missing', compare(source, self.node)[1])
        self.assertEqual(script(self.node, "REPLICAOF NO ONE FORCE; INCR n"), [b"OK", 2])

    def test_an_unsupported_type_stops_the_import(self):
        source = self.redis(binary=REDIS_8)
        self.follow(source)
        self.await_sync(source)
        run(source, "ARSET", "odd", 0, "x")
        self.await_alarm("import_failed", "'odd' in database 0 again: its type is not supported")
        self.follow(source, "FLUSH")
        self.await_alarm("import_failed", "the key 'odd' in database 0 is not supported: array")

    def test_a_key_with_the_name_of_the_change_stream_stops_the_import(self):
        source = self.redis()
        run(source, "SET", "changes", 1)
        run(self.node, "CONFIG", "SET", "change-stream", "changes")
        self.follow(source)
        self.await_alarm("import_failed", "'changes' has the name of the change stream")

    def test_a_restored_backup_does_not_follow_the_source(self):
        source = self.redis()
        run(source, "SET", "k", 1)
        self.follow(source)
        self.await_sync(source)
        self.servers.stop([self.node])
        run(source, "FLUSHALL")
        self.assertEqual(tool("check", "--data-dir", self.node.data)[0], 0)
        self.assertEqual(tool("new-cluster", "--data-dir", self.node.data)[0], 0)
        self.node = self.servers.restart(self.node)
        self.await_alarm("import_failed", "restored from a copy")
        self.assertEqual(run(self.node, "GET", "k"), b"1")

    @unittest.skipUnless(shutil.which("openssl"), "needs openssl")
    def test_mutual_tls_and_authentication(self):
        cert, key = self_signed(self.servers.directory, name="source")
        (port,) = self.servers.ports(1)
        source = self.redis("--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key,
                            "--tls-ca-cert-file", cert)
        script(source, "SET k 1; ACL SETUSER copier on >hunter2 +psync +replconf +info")
        run(self.node, "CONFIG", "SET", "slowlog-log-slower-than", 0)
        run(self.node, "REPLICAOF", HOST, port, "SNI", "source")
        self.await_alarm("import_link_down", "signed certificate")
        run(self.node, "CONFIG", "SET", "outbound-ca-cert-file", cert, "outbound-cert-file", cert,
            "outbound-key-file", key, "masteruser", "copier", "masterauth", "hunter2")
        run(self.node, "REPLICAOF", HOST, port, "TLS")
        self.await_alarm("import_link_down", "mismatch")
        run(self.node, "REPLICAOF", HOST, port, "SNI", "source", "AUTH2", "copier", "hunter3")
        self.await_alarm("import_link_down", "WRONGPASS")
        run(self.node, "REPLICAOF", HOST, "bad", "AUTH", "hunter4")
        run(self.node, "REPLICAOF", HOST, port, "SNI", "source")
        self.await_sync(source)
        self.assertIn(b"user=copier", run(source, "CLIENT", "LIST", "TYPE", "replica"))
        self.assertEqual(tool("compare", f"rediss://{HOST}:{port}", address(self.node),
                              "--source-cacert", cert, "--source-cert", cert, "--source-key", key,
                              "--source-sni", "source"),
                         (0, "keys: 1, libraries: 0, differences: 0\n"))
        self.assertNotIn("hunter", self.node.output.read_text()
                         + str(script(self.node, "SLOWLOG GET -1; INFO")))

    def test_the_masters_of_a_cluster_are_merged(self):
        buses = self.servers.ports(3)
        masters = [self.redis("--cluster-enabled", "yes", "--cluster-port", bus) for bus in buses]
        for i, master in enumerate(masters):
            script(master, f"CLUSTER SET-CONFIG-EPOCH {i + 1};"
                           f"CLUSTER ADDSLOTSRANGE {i * 5462} {min(i * 5462 + 5461, 16383)};"
                           f"CLUSTER MEET {HOST} {masters[i - 1].port} {buses[i - 1]}")
        until(lambda: all(b"state:ok" in run(master, "CLUSTER", "INFO") for master in masters))

        def on_all(*commands):
            for master in masters:
                pipeline(master, commands)

        increments = [("INCR", i) for i in range(300)]
        on_all(("FUNCTION", "LOAD", LIBRARY), *increments)
        self.follow(masters[1], "CLUSTER")
        self.await_sync(*masters)
        on_all(("FUNCTION", "DELETE", "lib"), ("FUNCTION", "LOAD", LIBRARY), *increments)
        self.await_sync(*masters)
        self.assertEqual(run(self.node, "MGET", *range(300)), [b"2"] * 300)
        run(masters[0], "FLUSHALL")
        self.await_sync(*masters)
        self.assert_same(masters[2], "--source-cluster")
        run(masters[0], "CLUSTER", "SETSLOT", 0, "MIGRATING", run(masters[1], "CLUSTER", "MYID"))
        self.assertIn("resharded", run(self.node, "REPLICAOF", "NO", "ONE"))


class CompareTest(Case):
    def test_each_kind_of_difference_is_found_after_the_first_page(self):
        source = self.redis()
        pairs = [i // 2 for i in range(1200)]
        for server in (source, self.node):
            pipeline(server, [("RPUSH", "list", *pairs), ("SADD", "set", *pairs),
                              ("HSET", "hash", *pairs), ("ZADD", "zset", 0.1, "x", *pairs),
                              ("HSET", "fields", *pairs), ("SETRANGE", "string", 600_000, "x"),
                              *[("XADD", "stream", i + 1, "f", "v") for i in range(300)]])
            script(server, "MSET ttl 1 type 1 gone 1; PFADD hll a; PFCOUNT hll; COPY stream group;"
                           "XGROUP CREATE group g 0; XREADGROUP GROUP g c STREAMS group >")
        self.assert_same(source)
        script(self.node, "LSET list -1 x; SREM set 7; HSET hash 7 x; ZINCRBY zset 0.5 599;"
                          "HEXPIRE fields 1000 FIELDS 1 7; SETRANGE string 600000 y;"
                          "XDEL stream 299; XACK group g 299; EXPIRE ttl 1000; DEL type gone;"
                          "SADD type 1; SELECT 4; SET extra 1")
        run(self.node, "FUNCTION", "LOAD", LIBRARY)
        code, output = compare(source, self.node)
        self.assertEqual(code, 1)
        self.assertCountEqual(output.split('"')[1::2], "list set hash zset fields string stream "
                                                       "group ttl type gone extra lib".split())
        self.assertEqual(compare(source, self.node, "--unknown", 1)[0], 2)
        self.servers.stop([source])
        self.assertEqual(compare(source, self.node)[0], 2)


class MigrateTest(Case):
    def migrate(self, target, *options, db=0, timeout_ms=30_000):
        return run(self.node, "MIGRATE", HOST, target.port, "", db, timeout_ms, *options)

    def test_every_type_reaches_every_server(self):
        script(self.node, "SET a 1 EX 1000; RPUSH b 1; SADD c x; HSET d f v; ZADD e 1 x;"
                          "XADD f 1 f v; XGROUP CREATE f g 0; XREADGROUP GROUP g c STREAMS f >")
        for binary in (None, REDIS_8, VALKEY):
            target = self.redis(binary=binary)
            self.assertEqual(self.migrate(target, "COPY", "KEYS", *"abcdefaz"), b"OK")
            self.assert_same(target, "--ttl-tolerance", 30_000)
            script(self.node, "HEXPIRE d 1000 FIELDS 1 f")

    def test_a_key_is_deleted_only_when_the_target_has_it(self):
        target = self.redis()
        script(target, "SET b old; ACL SETUSER u on >keys ~* +@all")
        script(self.node, "MSET a 1 b 2; ACL SETUSER u on nopass ~a +@all")
        self.assertEqual(self.migrate(target, "KEYS", "none"), b"NOKEY")
        self.assertIn("out of range", self.migrate(target, "KEYS", "a", db=99))
        self.assertIn("WRONGPASS", self.migrate(target, "AUTH2", "u", "bad", "KEYS", "a"))
        self.assertIn("kept changing", self.migrate(self.node, "REPLACE", "KEYS", "a"))
        silent = self.gate(target, b"SELECT")
        silent.allowance = 0
        self.assertRegex(self.migrate(silent, "KEYS", "a", timeout_ms=20), "^IOERR.*timed out")
        migrate_b = f"MIGRATE {HOST} {target.port} b 0 30000 REPLACE"
        self.assertIn("permissions", script(self.node, f"AUTH u x; {migrate_b}")[1])
        self.assertIn("BUSYKEY", self.migrate(target, "AUTH2", "u", "keys", "KEYS", "b", "a"))
        self.assertEqual(script(self.node, f"INCR b; {migrate_b}; DBSIZE"), [3, b"OK", 0])
        self.assertEqual(run(target, "MGET", "a", "b"), [b"1", b"3"])

    def test_writes_during_the_transfer_reach_the_target(self):
        target = self.redis()
        gate = self.gate(target, b"RESTORE")
        gate.allowance = 0
        run(self.node, "MSET", "a", 1, "b", 1)
        moved = self.pool.submit(self.migrate, gate, "KEYS", "a", "b")
        until(lambda: run(target, "DBSIZE") == 2)
        script(self.node, f"INCR a; MIGRATE {HOST} {target.port} b 0 30000 REPLACE")
        gate.allowance = math.inf
        self.assertIn("deleted or moved the key 'b'", moved.result())
        self.assertEqual(run(target, "MGET", "a", "b"), [b"2", b"1"])
        self.assertEqual(run(self.node, "DBSIZE"), 0)

    def test_changes_of_consumer_groups_during_the_transfer_reach_the_target(self):
        changes = ["XREADGROUP GROUP g c STREAMS {} >", "XREADGROUP GROUP g c NOACK STREAMS {} >",
                   "XREADGROUP GROUP g c STREAMS {} 0", "XACK {} g 1", "XCLAIM {} g other 0 1",
                   "XCLAIM {} g c 0 1 RETRYCOUNT 9", "XAUTOCLAIM {} g other 0 0",
                   "XGROUP SETID {} g 0", "XGROUP CREATECONSUMER {} g other",
                   "XGROUP DELCONSUMER {} g c", "XGROUP CREATE {} other 0", "XGROUP DESTROY {} g"]
        keys = [f"s{number}" for number in range(len(changes))]

        def groups(server, key):
            return (run(server, "XINFO", "GROUPS", key), run(server, "XPENDING", key, "g"))

        target = self.redis()
        gate = self.gate(target, b"RESTORE")
        gate.allowance = 0
        for key in keys:
            script(self.node, f"XADD {key} 1 f v; XADD {key} 2 f v; XGROUP CREATE {key} g 0; "
                              f"XREADGROUP GROUP g c COUNT 1 STREAMS {key} >")
        moved = self.pool.submit(self.migrate, gate, "KEYS", *keys)
        until(lambda: run(target, "DBSIZE") == len(keys))
        for key, change in zip(keys, changes):
            script(self.node, change.format(key))
        expected = [groups(self.node, key) for key in keys]
        gate.allowance = math.inf
        self.assertEqual(moved.result(), b"OK")
        self.assertEqual([groups(target, key) for key in keys], expected)
        for key in ("s2", "s5"):
            self.assertGreater(run(target, "XPENDING", key, "g", "-", "+", 1)[0][3], 1)
        self.assertEqual(run(self.node, "DBSIZE"), 0)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
