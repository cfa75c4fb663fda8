"""Import, export, compare, REPLICAOF and `metaStore migrate` with several shards."""

import contextlib
import os
import pathlib
import shutil
import signal
import unittest

import redis_fixtures
from import_support import LIBRARY, REDIS_8, compare
from migrate_support import COUNTERS, MigrationCase, refuses_writes, url
from servers import HOST, Servers, end_on_signals
from support.clients import info, pipeline, run, script
from support.programs import tool
from support.shards import SLOTS, Sharded, slot_of, tag_in
from support.waiting import until

# Where it is installed, the newest Redis has every type and encoding.
BINARY = REDIS_8 if REDIS_8.exists() else None
KEYS = [f"key{i}" for i in range(300)]


def set_keys(server):
    pipeline(server, [("SET", key, key) for key in KEYS])


def chunk_of(*keys, db=0):
    """An import chunk of short strings without a TTL."""
    return b"".join(b"\x01%c%c%s\x00\x01v" % (db, len(key), key.encode()) for key in keys)


def kill_with_guard(process):
    """Kills `metaStore migrate` and its second process, as the failure of their machine would."""
    for status in pathlib.Path("/proc").glob("[0-9]*/status"):
        with contextlib.suppress(OSError):
            if f"\nPPid:\t{process.pid}\n" in status.read_text():
                os.kill(int(status.parent.name), signal.SIGKILL)
    process.kill()


class ShardCase(MigrationCase):
    """The tests of a class share a cluster, whose shards have equal ranges of slots."""

    binary = BINARY
    shard_count = 2

    @classmethod
    def setUpClass(cls):
        servers = cls.enterClassContext(Servers())
        cls.cluster = Sharded(servers, cls.shard_count)
        cls.nodes = [group[0] for group in cls.cluster.groups]
        cls.node = cls.nodes[-1]
        for shard in range(1, cls.shard_count):
            cls.cluster.move(*cls.range_of(shard), shard)

    @classmethod
    def range_of(cls, shard):
        return shard * SLOTS // cls.shard_count, (shard + 1) * SLOTS // cls.shard_count - 1

    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.servers = self.stack.enter_context(Servers())
        for node in self.nodes:
            script(node, "REPLICAOF NO ONE FORCE; FLUSHALL; FUNCTION FLUSH")

    def source(self, *options):
        return self.redis("--repl-backlog-size", "32mb", *options, binary=BINARY)

    def owner(self, key):
        return next(node for shard, node in enumerate(self.nodes)
                    if slot_of(key) <= self.range_of(shard)[1])

    def tag(self, shard):
        return tag_in(*self.range_of(shard))

    def sizes(self):
        return [run(node, "DBSIZE") for node in self.nodes]

    def assert_tool(self, code, text, *args):
        actual, output = tool(*args)
        self.assertEqual(actual, code, output)
        self.assertIn(text, output)

    def assert_move_refused(self, cause):
        self.cluster.order(0, 9, 1)
        until(lambda: cause in self.cluster.status()["moves"]["last_error"])
        run(self.nodes[0], "SHARD", "CANCEL")
        until(self.cluster.is_settled)
        self.assertTrue(self.cluster.status()["shards"][0]["slots"].startswith("0-"))


class FileTest(ShardCase):
    shard_count = 3

    def saved(self, source):
        self.assertEqual(run(source, "SAVE"), b"OK")
        return self.servers.directory / source.name / "dump.rdb"

    def export(self):
        path = self.servers.directory / "export.rdb"
        self.assert_tool(0, "exported", "export", "--output", path, "--url", url(self.node))
        return path

    def export_of_backup(self):
        backup, path = (self.servers.directory / name for name in ("backup", "stored.rdb"))
        self.assert_tool(0, "3 shards", "backup", "--output", backup, "--url", url(self.node))
        self.assert_tool(0, "exported", "export", "--output", path, "--from", backup)
        return path

    def loaded(self, path):
        """Redis refuses a file that has a key or a library twice."""
        directory = path.with_suffix("")
        directory.mkdir()
        shutil.copy(path, directory / "dump.rdb")
        return self.source("--dir", directory)

    def test_all_types_make_a_round_trip(self):
        source = self.source()
        call = redis_fixtures.Client(source)
        redis_fixtures.fill(call)
        self.assert_tool(1, "the input has keys in database 15. Nothing was imported",
                         "import", self.saved(source), "--url", url(self.node))
        self.assertEqual(self.sizes(), [0, 0, 0])

        script(source, "SELECT 15; FLUSHDB")
        call("RPUSH large", *(f"{i:0500}" for i in range(1500)))
        self.assert_tool(0, f"imported {call('DBSIZE')} keys",
                         "import", self.saved(source), "--url", url(self.node))
        self.assertNotIn(0, self.sizes())
        self.assertEqual(sum(self.sizes()), call("DBSIZE"))
        self.assertEqual([run(node, "FCALL", "answer", 0) for node in self.nodes], [42] * 3)
        summary = f"keys: {call('DBSIZE')}, libraries: 1, differences: 0"
        self.assert_tool(0, summary, "compare", url(source), url(self.node))
        for path in self.export(), self.export_of_backup():
            copy = self.loaded(path)
            self.assertEqual(redis_fixtures.describe(redis_fixtures.Client(copy)),
                             redis_fixtures.describe(call))

        run(self.nodes[0], "SET", self.tag(0), "extra")
        self.assert_tool(1, "missing on the target", "compare", url(self.node), url(source))

    def test_an_export_during_moves_has_each_key_once(self):
        for key in KEYS:
            run(self.owner(key), "SET", key, key)
        for to in (2, 0):
            self.cluster.order(*self.range_of(0), to)
            is_settled = False
            while not is_settled:
                is_settled = self.cluster.is_settled()
                self.assert_tool(0, f"run: {len(KEYS)} keys", "import", self.export(), "--dry-run")

    def test_a_move_between_the_snapshots_repeats_or_loses_no_key(self):
        keys = [f"{tag_in(0, 99)}{i}" for i in range(10)]
        pipeline(self.nodes[0], [("SET", key, key) for key in keys])
        # The tap stands in for shard 2, whose snapshot is requested last.
        tap = self.tap(self.node)
        for to in (2, 0):
            moves = [to]
            tap.hook = lambda request: b"SYNC" in request and moves and self.cluster.move(
                0, 99, moves.pop())
            path = self.servers.directory / "export.rdb"
            self.assert_tool(0, "exported", "export", "--output", path, "--url", url(tap))
            self.assertEqual(moves, [])
            self.assert_tool(0, "dry run: 10 keys", "import", path, "--dry-run")

    def test_compare_fails_if_slots_move(self):
        source = self.source()
        tap = self.tap(source)
        moves = [0, 2]

        def move_away_and_back(request):
            while b"SCAN" in request and moves:
                self.cluster.move(0, 99, moves.pop())
        tap.hook = move_away_and_back
        self.assert_tool(2, "slots have moved", "compare", url(tap), url(self.node))

    def test_a_chunk_with_a_foreign_key_is_refused_whole(self):
        node, own = self.nodes[0], self.tag(0)
        self.assertEqual(run(node, "IMPORT", "BEGIN", "id"), b"OK")
        self.stack.callback(run, node, "IMPORT", "END", "id")
        send = ("IMPORT", "CHUNK", "id", 0, "KEEP")
        self.assertIn("does not own", run(node, *send, chunk_of(own, self.tag(1))))
        self.assertIn("in database 3", run(node, *send, chunk_of(own, db=3)))
        self.assertEqual(self.sizes(), [0, 0, 0])
        self.assertEqual(run(node, *send, chunk_of(own))[0], 1)
        self.assert_move_refused("metaStore import is running")

    def test_a_user_who_cannot_see_the_map_gets_no_partial_file(self):
        self.stack.callback(run, self.nodes[0], "ACL", "DELUSER", "old")
        run(self.nodes[0], *"ACL SETUSER old on >secret +replconf +sync ~*".split())
        path = self.servers.directory / "export.rdb"
        address = f"redis://old:secret@{url(self.nodes[0])}"
        self.assert_tool(1, "+shard|map", "export", "--output", path, "--url", address)
        self.assertFalse(path.exists())
        run(self.nodes[0], "ACL", "SETUSER", "old", "+@read", "+info")
        self.assert_tool(2, "refused SHARD MAP", "compare", address, address)

    def test_the_change_streams_are_left_out(self):
        self.stack.callback(lambda: [run(node, "DEL", "changes") for node in self.nodes])
        self.stack.callback(run, self.nodes[0], "CONFIG", "SET", "change-stream", "")
        run(self.nodes[0], "CONFIG", "SET", "change-stream", "changes")
        for shard, node in enumerate(self.nodes):
            run(node, "SET", self.tag(shard), 1)
            self.assertGreater(run(node, "XLEN", "changes"), 0)
        copy = self.loaded(self.export())
        self.assertEqual(run(copy, "DBSIZE"), 3)
        self.assertEqual(run(self.loaded(self.export_of_backup()), "DBSIZE"), 3)
        self.assert_tool(0, "keys: 3,", "compare", url(self.node), url(copy))


class OneGroupTest(MigrationCase):
    nodes_wanted = 3
    options = ("--cluster-enabled", "yes")

    def test_compare_counts_keys_once_although_all_nodes_claim_slots(self):
        set_keys(self.node)
        code, output = compare(self.node, self.node, "--source-cluster", "--target-cluster")
        self.assertEqual((code, output), (0, f"keys: {len(KEYS)}, libraries: 0, differences: 0\n"))


class LiveTest(ShardCase):
    def follow_all(self, source):
        for node in self.nodes:
            self.assertEqual(run(node, "REPLICAOF", HOST, source.port), b"OK")

    def await_all(self, source):
        offset = info(source)["master_repl_offset"]

        def has_reached(state):
            self.assertNotIn("'failed'", str(state))
            return state["master_link_status"] == "up" and state["slave_repl_offset"] >= offset
        until(lambda: all(has_reached(info(node)) for node in self.nodes))

    def error_of(self, node):
        return until(lambda: info(node).get("import_error0"))

    def assert_counted(self, load):
        load.close()
        self.assertEqual({key: int(run(self.owner(key), "GET", key)) for key in COUNTERS},
                         dict(load.acknowledged))
        for shard, node in enumerate(self.nodes):
            self.assertEqual(run(node, "SET", self.tag(shard), 1), b"OK")

    def test_each_shard_keeps_its_keys_of_a_standalone_source(self):
        source, (a, b) = self.source(), map(self.tag, (0, 1))
        set_keys(source)
        self.follow_all(source)
        self.await_all(source)
        self.assertEqual(sum(self.sizes()), len(KEYS))
        self.assert_move_refused("a live import is running")
        run(source, "FUNCTION", "LOAD", LIBRARY)
        script(source, f"FLUSHALL; MULTI; RPUSH {a}1 x; RPUSH {b}1 y; EXEC; RENAME {a}1 {a}2;"
                       f"SORT {b}1 BY {b}w* GET # STORE {b}2")
        self.await_all(source)
        self.assertEqual(self.sizes(), [1, 2])
        self.assertEqual([run(node, "FCALL", "one", 0) for node in self.nodes], [1, 1])
        self.assertEqual(compare(source, self.node)[0], 0)

    def test_each_shard_copies_its_keys_of_an_unknown_command(self):
        source, (a, b) = self.source("--rename-command", "MSET", "NEWMSET"), map(self.tag, (0, 1))
        self.follow_all(source)
        self.await_all(source)
        script(source, f"NEWMSET {a} 1 {b} 2; INCR {a}")
        self.await_all(source)
        self.assertEqual(self.sizes(), [1, 1])
        self.assertEqual(compare(source, self.node)[0], 0)

    def test_what_shards_cannot_follow_stops_the_import(self):
        source, (a, b) = self.source(), map(self.tag, (0, 1))
        for commands, cause in [(f"MULTI; SET {a}2 1; RENAME {a} {b}; EXEC", "several shards"),
                                (f"SORT {a} BY w* STORE {a}2", "several shards"),
                                (f"SELECT 1; SET {a} 1", "database 1"),
                                (f"MOVE {a} 1", "cluster-strict"),
                                (f"COPY {a} {a} DB 1", "cluster-strict"),
                                ("SWAPDB 0 1", "cluster-strict")]:
            with self.subTest(commands):
                script(source, f"FLUSHALL; RPUSH {a} 1")
                run(self.nodes[0], "REPLICAOF", HOST, source.port, "FLUSH")
                until(lambda: info(self.nodes[0])["master_link_status"] == "up")
                script(source, commands)
                self.assertIn(cause, self.error_of(self.nodes[0]))
                self.assertEqual(run(self.nodes[0], "KEYS", "*"), [a.encode()])

    def test_migrate_moves_a_redis_cluster_under_writes(self):
        masters, _ = self.redis_cluster()
        for master in masters:
            set_keys(master)
            run(master, "FUNCTION", "LOAD", LIBRARY)
        self.assertIn("The target has 2 shards", self.migrate(masters[0], "--no-cutover"))
        self.assertEqual([info(node)["import_sources"] for node in self.nodes], [2, 2])
        # A flush of the master that both shards follow replaces only its keys.
        run(masters[1], "FLUSHALL")
        load = self.load(masters)
        self.assertIn("The migration is complete", self.migrate(masters[0]))
        self.assertEqual(sum(self.sizes()), sum(run(master, "DBSIZE") for master in masters))
        self.assert_counted(load)

    def test_migrate_starts_no_shard_unless_all_are_empty(self):
        source = self.source()
        script(source, "SELECT 1; SET a 1")
        self.assertIn("allows only database 0", self.migrate(source, code=1))
        run(source, "FLUSHALL")
        run(self.nodes[1], "SET", self.tag(1), 1)
        self.assertIn("holds keys", self.migrate(source, "--flush", code=1))
        self.assertEqual([info(node)["role"] for node in self.nodes], ["master"] * 2)

    def test_migrate_resumes_a_start_and_a_cutover_that_reached_one_shard(self):
        source = self.source()
        load = self.load([source])
        run(self.nodes[0], "REPLICAOF", HOST, source.port, "NOTLS")
        # The tap stands in for shard 1, which is cut over last.
        tap = self.tap(self.node)
        process = None

        def kill_at_cutover(request):
            if b"ONE" not in request:
                return False
            kill_with_guard(process)
            return True
        tap.hook = kill_at_cutover
        process = self.start(source, target=tap)
        process.communicate(timeout=120)
        self.assertEqual([info(node)["role"] for node in self.nodes], ["master", "slave"])
        self.assertTrue(refuses_writes(source))
        self.assertIn("Cutting over the shards", self.migrate(source))
        self.assertTrue(refuses_writes(source))
        self.assert_counted(load)

    def test_the_migrate_command_is_routed(self):
        target, (a, b) = self.source(), map(self.tag, (0, 1))
        run(self.nodes[0], "SET", a, 1)
        command = ("MIGRATE", HOST, target.port, "", 0, 60000, "KEYS", a)
        self.assertIn(f"{slot_of(a)} {url(self.nodes[0])}", run(self.nodes[1], *command))
        self.assertIn("same slot", run(self.nodes[0], *command, b))
        self.assertEqual(run(self.nodes[0], *command), b"OK")
        self.assertEqual((run(target, "GET", a), self.sizes()), (b"1", [0, 0]))

    def test_rollback_ends_the_import_of_all_shards(self):
        source = self.source()
        self.follow_all(source)
        self.assertIn("The import has ended", self.migrate(source, "--rollback"))
        self.assertEqual([info(node)["role"] for node in self.nodes], ["master"] * 2)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
