"""Exports, imports and migrations that copy only some of the keys."""

import datetime
import re
import shlex
import unittest

from backup_support import BackupCase, await_archive, url
from import_support import LIBRARY, REDIS_8
from migrate_support import MigrationCase
from servers import ROOT, end_on_signals
from support.clients import connect, info, run, script
from support.shards import Sharded
from support.waiting import until

DATA = "MSET user:1 a job 1; HSET user:2 f v; EXPIRE user:2 1000; SELECT 2; MSET user:3 c job 2"


def keys(server):
    return {(int(name[2:]), key.decode()) for name in info(server, "keyspace")
            for key in connect(server, db=int(name[2:])).keys()}


def fill(server):
    script(server, DATA)
    run(server, "FUNCTION", "LOAD", LIBRARY)
    return server


class FilterTest(BackupCase):
    CHOICES = (
        (["--match", "user:*"], {(0, "user:1"), (0, "user:2"), (2, "user:3")}),
        (["--db", 2], {(2, "user:3"), (2, "job")}),
        (["--db", 0, "--match", "*:2", "--match", "j?b"], {(0, "user:2"), (0, "job")}),
        (["--match", "none"], set()),
    )

    def setUp(self):
        super().setUp()
        self.file = self.directory / "chosen.rdb"

    def imported(self, target, *arguments):
        run(target, "FLUSHALL")
        self.tool("import", *arguments, "--url", url(target))
        self.assertEqual(run(target, "FUNCTION LIST"), [])
        return keys(target)

    def test_an_export_of_a_node_or_a_backup_has_only_the_chosen_keys(self):
        source, target = (self.servers.metastore(name=name)[0] for name in ("source", "target"))
        self.tool("backup", "--url", url(fill(source)), "--output", self.directory / "all.msb")
        for origin in (["--url", url(source)], ["--from", self.directory / "all.msb"]):
            for flags, expected in self.CHOICES:
                self.tool("export", *origin, *flags, "--output", self.file)
                self.assertEqual(self.imported(target, self.file), expected)
                if (0, "user:2") in expected:
                    self.assertGreater(run(target, "TTL user:2"), 900)

    def test_an_import_of_an_rdb_file_or_an_aof_takes_only_the_chosen_keys(self):
        source = fill(self.servers.redis(options=["--appendonly", "yes", "--databases", "20"]))
        (target,) = self.servers.metastore()
        script(source, "RENAME user:1 draft; SELECT 17; SET unsupported 1; BGREWRITEAOF")
        until(lambda: not info(source, "persistence")["aof_rewrite_in_progress"])
        script(source, "RENAME draft user:1; FUNCTION DELETE lib")
        run(source, "FUNCTION", "LOAD", LIBRARY)
        run(source, "SAVE")
        for name in ("dump.rdb", "appendonlydir"):
            path = self.directory / "redis" / name
            for flags, expected in self.CHOICES:
                self.assertEqual(self.imported(target, path, *flags), expected)
            self.tool("import", path, "--match", "unsup*", "--dry-run", code=1)

    def test_an_export_into_redis_leaves_its_other_keys_and_its_functions(self):
        (source,) = self.servers.metastore()
        script(source, DATA)
        script(server := self.servers.redis(), "MSET own 1 user:1 old")
        run(server, "FUNCTION", "LOAD", LIBRARY)
        self.tool("export", "--url", url(source), "--into-url", url(server), "--replace",
                  "--match", "user:[13]")
        self.assertEqual(keys(server), {(0, "own"), (0, "user:1"), (2, "user:3")})
        self.assertEqual(script(server, "GET user:1; FCALL one 0"), [b"a", 1])

    def test_shards_are_filtered_and_pruned(self):
        cluster = Sharded(self.servers)
        cluster.move(0, 8000, 1)
        client, users = cluster.client(), {f"user:{n}" for n in range(20)}
        for key in [*users, "job:1", "job:2"]:
            client.set(key, "old")
        self.tool("backup", "--url", cluster.url(), "--output", self.directory / "all")
        for origin in (["--url", cluster.url()], ["--from", self.directory / "all"]):
            self.tool("export", *origin, "--match", "user:*", "--output", self.file)
            self.assertIn("20 keys can be", self.tool("import", self.file, "--dry-run"))
            for n in range(10, 30):
                client.set(f"user:{n}", "new")
            self.assertIn("deleted 10 keys", self.tool(
                "import", self.file, "--url", cluster.url(), "--match", "user:*", "--replace",
                "--prune"))
            self.assertEqual([client.get(f"user:{n}") for n in range(30)],
                             [b"old"] * 20 + [None] * 10)
            self.assertEqual(client.get("job:1"), b"old")
        self.tool("export", "--from", self.directory / "all", "--shard", 1, "--output", self.file)
        self.assertIn("one of several shards", self.tool(
            "import", self.file, "--url", cluster.url(), "--match", "*", "--prune", code=1))

    def test_prune_spares_the_keys_that_the_export_has_left_out(self):
        (node,) = self.servers.metastore()
        script(node, DATA)
        before = keys(node)
        self.tool("backup", "--url", url(node), "--output", self.directory / "all.msb")
        for origin in (["--url", url(node)], ["--from", self.directory / "all.msb"]):
            for narrower in (["--match", "user:*", "--db", 0], ["--match", "users:*"]):
                self.tool("export", *origin, *narrower, "--output", self.file)
                self.tool("import", self.file, "--url", url(node), "--match", "user:*", "--replace",
                          "--prune")
                self.assertEqual(keys(node), before)

    def test_a_chosen_key_that_has_expired_does_not_delete_its_renewed_successor(self):
        (node,) = self.servers.metastore()
        source = self.servers.redis(options=["--enable-debug-command", "yes"])
        script(source, "DEBUG SET-ACTIVE-EXPIRE 0; SET user:1 old PX 1; SAVE")
        until(lambda: run(source, "GET user:1") is None)
        run(node, "SET user:1 renewed EX 1000")
        self.assertIn("skipped 1 expired", self.tool(
            "import", self.directory / "redis/dump.rdb", "--url", url(node), "--match", "user:*",
            "--replace", "--prune"))
        self.assertEqual(run(node, "GET user:1"), b"renewed")

    def test_bad_choices_are_refused(self):
        for flags in (["--db", 16], ["--db", "x"], ["--prune"], ["--match", ""],
                      ["--match", "*", "--prune", "--dry-run"],
                      ["--match", "*", "--prune", "--skip-unsupported"]):
            self.tool("import", self.file, *flags, code=2)

    def test_the_manual_gets_a_prefix_back_as_it_was(self):
        (node,) = self.start_archiving()
        fill(node)

        def now_ms():
            seconds, microseconds = map(int, run(node, "TIME"))
            return seconds * 1000 + microseconds // 1000

        point_ms = now_ms() + 2
        until(lambda: now_ms() > point_ms)
        script(node, "DEL user:2 job; MSET user:1 wrong user:4 new next 1; FUNCTION FLUSH")
        await_archive(node)
        point = datetime.datetime.fromtimestamp(point_ms / 1000, datetime.timezone.utc)
        values = {"/mnt/backup": self.store, "$NODE": url(node),
                  "2026-01-02T09:41:07Z": point.isoformat("T", "milliseconds")}
        page = (ROOT / "docs/operating/backup.md").read_text()
        lines = re.search(r"### Getting keys back\n.*?```sh\n(.*?)```", page, re.S)[1].splitlines()
        self.assertEqual(len(lines), 2)
        for line in lines:
            words = [values.get(word, word) for word in shlex.split(line)]
            self.tool(*words[1:], cwd=self.directory)
        self.assertEqual(keys(node),
                         {(0, "user:1"), (0, "user:2"), (0, "next"), (2, "user:3"), (2, "job")})
        self.assertEqual(script(node, "GET user:1; HGET user:2 f; FUNCTION LIST"), [b"a", b"v", []])


class SkipUnsupportedTest(MigrationCase):
    def test_a_migration_leaves_unsupported_keys_and_a_rollback_does_not_destroy_them(self):
        source = self.redis("--databases", 20, binary=REDIS_8)
        script(source, "MSET kept 1 replaced 1; ARSET odd 0 x")
        self.assertIn("--skip-unsupported", self.migrate(source, code=1))
        script(source, "SELECT 17; SET high 1")
        self.assertIn("--skip-unsupported", self.migrate(source, code=1))
        self.migrate(source, "--skip-unsupported", "--no-cutover")
        script(source, "ARSET odd 1 y; ARSET later 0 x; RENAME later replaced; INCR kept;"
                       "SELECT 17; INCR high; FLUSHDB; SET high 2")
        load = self.load([source])
        output = self.migrate(source, "--skip-unsupported")
        self.assert_arrived(load)
        for key in ("odd", "replaced", "high"):
            self.assertIn(f'unsupported: key "{key}"', output)
        self.assertEqual(script(self.node, "GET kept; EXISTS odd later replaced high"), [b"2", 0])
        self.assertIn('"odd"', self.migrate(source, "--rollback", code=1))
        self.assertEqual(run(source, "EXISTS odd"), 1)
        self.migrate(source, "--rollback", "--overwrite-source")
        self.assertEqual(script(source, "EXISTS odd; GET after"), [0, b"1"])

    def test_a_flush_from_a_skipped_database_arrives(self):
        script(source := self.redis("--databases", 20), "SET gone 1")
        self.follow(source, "SKIPUNSUPPORTED")
        self.await_sync(source)
        script(source, "SELECT 17; SET high 1; FLUSHALL; SELECT 0; SET new 1")
        self.await_sync(source)
        self.assertEqual(keys(self.node), {(0, "new")})


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
