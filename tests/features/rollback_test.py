"""Going back to Redis loses no acknowledged write."""

import binascii
import re
import shutil
import unittest

from import_support import LIBRARY, REDIS_8, VALKEY, compare
from migrate_support import DATA, RollbackCase, refuses_writes, url
from servers import HOST, end_on_signals
from support.clients import info, run, script
from support.programs import checked_tool, tool
from support.resp import dictionary
from support.waiting import by_role, until


class CopyTest(RollbackCase):
    def test_a_source_that_did_not_follow_gets_a_copy_behind_its_fence(self):
        master, replica = self.replicated(1)
        run(master, "SET", "old", 1)
        load = self.load([master])
        self.migrate(master)
        self.assert_arrived(load)
        run(self.node, "FUNCTION", "LOAD", LIBRARY)
        script(self.node, DATA + ";DEL old;SELECT 3;SET other 1")
        self.assertIn("now read-only", self.migrate(replica, "--rollback"))
        self.assertEqual(compare(master, self.node)[0], 0)
        until(lambda: compare(replica, self.node)[0] == 0)
        self.assertIn("Nothing was copied", self.migrate(master, "--rollback"))

    def test_a_redis_cluster_gets_a_copy_under_load(self):
        self.binary = REDIS_8
        masters, _ = self.redis_cluster(2)
        load = self.load(masters)
        self.migrate(masters[0])
        load.add(self.node)
        self.write_to_cluster()
        self.migrate(masters[1], "--rollback")
        self.assert_back(load, masters)

    def test_a_copy_that_fails_leaves_the_cluster_in_charge(self):
        master = self.redis()
        run(master, "SET", "old", 1)
        self.migrate(master)
        script(self.node, "HSET h f v;HEXPIRE h 900 FIELDS 1 f")
        self.assertIn('"h"', self.migrate(master, "--rollback", code=1))
        self.assertTrue(refuses_writes(master))
        script(self.node, "DEL h;JSON.SET j $ 1")
        self.assertIn("has no module", self.migrate(master, "--rollback", code=1))
        self.assertEqual(run(self.node, "FLUSHALL"), b"OK")
        self.assertIn("the cluster is empty", self.migrate(master, "--rollback", code=1))
        self.assertEqual(run(master, "GET", "old"), b"1")

    def test_the_advice_for_a_key_that_the_source_cannot_hold_works(self):
        master, other = self.redis(), self.redis()
        self.migrate(master)
        script(self.node, "HSET h f v;HEXPIRE h 900 FIELDS 1 f")
        for server, command in (
                (other, ("export", "--url", url(self.node), "--into-url", url(other))),
                (master, ("migrate", url(master), url(self.node), "--rollback"))):
            advice = tool(*command)[1].partition("has field TTLs")[2]
            code, output = tool(*command, *re.findall(r"--[a-z-]+", advice))
            self.assertEqual(code, 0, advice + output)
            self.assertEqual(script(server, "HGET h f;SET k 1"), [b"v", b"OK"])

    def test_a_source_that_has_lost_its_fence_is_not_overwritten(self):
        master = self.redis()
        run(master, "SET", "old", 1)
        self.migrate(master)
        target = self.tap(self.node)

        def open_source(request):
            if b"SYNC" in request:
                script(master, "CONFIG SET min-replicas-to-write 0;SET new 1")

        target.hook = open_source
        self.assertIn("lifted the fence", self.migrate(master, "--rollback", code=1, target=target))
        self.assertEqual(run(master, "GET", "new"), b"1")
        run(self.node, "CONFIG", "SET", "read-only", "no")
        self.assertIn("both sides", self.migrate(master, "--rollback", code=1))

    def test_a_cluster_that_was_founded_again_is_not_copied_over_the_source(self):
        master = self.redis()
        run(master, "SET", "old", 1)
        self.migrate(master)
        name = info(self.node, "raft")["raft_cluster_id"]
        self.servers.kill(self.node)
        shutil.rmtree(self.node.data)
        self.node = self.servers.restart(self.node)
        until(lambda: run(self.node, "SET", "other", 1) == b"OK")
        self.assertEqual(info(self.node, "raft")["raft_cluster_id"], name)
        for flag in ("--rollback", "--standby"):
            self.assertIn("another cluster", self.migrate(master, flag, code=1))
        self.assertEqual(run(master, "KEYS", "*"), [b"old"])
        # Earlier releases made the tag from the name alone.
        tag = binascii.crc_hqx(str(name).encode(), 0)
        run(master, "CONFIG", "SET", "min-replicas-to-write", 10**9 + tag * 10_000)
        self.assertIn('key "old"', self.migrate(master, "--rollback", code=1))
        self.assertIn("now read-only", self.migrate(master, "--rollback", "--overwrite-source"))


class OtherClusterTest(RollbackCase):
    def test_data_moves_to_another_cluster_and_back_under_load(self):
        old = self.servers.metastore(3, "old")
        leader, source, *_ = by_role(old)
        script(leader, 'CONFIG SET change-stream changes;SET old 1;JSON.SET j $ {"a":[1]};'
               "BF.ADD b x;HSET t f v;HEXPIRE t 900 FIELDS 1 f;FT.CREATE early SCHEMA f TAG")
        load = self.load([leader])
        run(leader, "CONFIG", "SET", "change-stream-keys", "it's\"*")
        advice = self.migrate(leader, "--no-cutover")
        self.assertIn('CONFIG SET change-stream "changes"', advice)
        self.assertIn(r'''CONFIG SET change-stream-keys "it's\"*" there''', advice)
        run(leader, "FT.CREATE", "late", "SCHEMA", "f", "TAG")
        self.assertNotIn("search index", self.migrate(leader, "--no-cutover"))
        self.assertEqual(sorted(run(self.node, "FT._LIST")), [b"early", b"late"])
        self.migrate(source, "--flush")
        for node in old:
            self.assertIn("read only", run(node, "SET", "late", 1))
        self.assertIn("is complete", self.migrate(leader))
        (third,) = self.servers.metastore(1, "third")
        run(third, "SET", "other", 1)
        self.assertIn("another cluster", self.migrate(source, "--rollback", code=1, target=third))
        load.add(self.node)
        self.write_to_cluster()
        run(self.node, "JSON.ARRAPPEND", "j", "$.a", 2)
        self.migrate(source, "--rollback")
        self.assert_back(load, [leader])
        self.assertEqual(script(leader, "EXISTS old;JSON.GET j;BF.EXISTS b x;ACL USERS"),
                         [0, b'{"a":[1,2]}', 1, [b"default"]])

    def test_a_killed_cutover_opens_the_old_cluster_and_its_standbys_are_spared(self):
        (old,) = self.servers.metastore(1, "old")
        standby = self.redis("--replicaof", HOST, old.port)
        until(lambda: info(old)["standbys"])
        self.assertIn("name another node", self.migrate(old, code=1))
        self.servers.kill(standby)
        until(lambda: not info(old)["standbys"])
        target = self.tap(self.node)
        target.hook = lambda request: b"ONE" in request and not process.kill()
        process = self.start(old, target=target)
        self.assertIn("cancelled, and the source takes writes", process.communicate()[0])
        self.assertEqual(run(old, "SET", "k", 1), b"OK")
        self.assertIn("import has ended", self.migrate(old, "--rollback"))


class StandbyTest(RollbackCase):
    nodes_wanted = 3

    def test_a_source_under_sentinel_follows_through_a_failover_and_takes_over_again(self):
        master, replica = self.replicated(1)
        sentinels = self.sentinels(2, master, replicas=1)
        leader, self.node, *_ = by_role(self.nodes)
        load = self.load([master])
        self.migrate(sentinels[0], "--standby")
        load.add(self.node)
        self.write_to_cluster()
        self.servers.kill(leader)
        script(self.node, "SET after failover")
        self.assertNotIn("copying", self.migrate(sentinels[1], "--rollback"))
        self.assert_back(load, [master])
        until(lambda: run(replica, "GET", "after") == b"failover")
        for sentinel in sentinels:
            state = dictionary(run(sentinel, "SENTINEL", "MASTER", "app"))
            self.assertEqual([state[name] for name in (b"down-after-milliseconds", b"port")],
                             [b"5000", b"%d" % master.port])


class ExportTest(RollbackCase):
    def test_export_writes_into_a_running_server(self):
        script(self.node, DATA + ";SELECT 3;SET other 1")
        run(self.node, "FUNCTION", "LOAD", LIBRARY)
        for binary in (None, VALKEY):
            server = self.redis("--appendonly", "yes", binary=binary)
            run(server, "SET", "old", 1)
            export = ("export", "--url", url(self.node), "--into-url", url(server))
            self.assertIn("--replace", tool(*export)[1])
            checked_tool(*export, "--replace")
            self.servers.stop([server])
            self.assertEqual(compare(self.servers.restart(server), self.node)[0], 0)

    def test_the_recipe_for_a_file_outlasts_restarts_and_an_old_aof(self):
        script(self.node, DATA)
        server = self.redis("--appendonly", "yes", "--save", "3600 1")
        run(server, "SET", "old", 1)
        self.servers.stop([server])
        directory = self.servers.directory / server.name
        shutil.rmtree(directory / "appendonlydir")
        tool("export", "--url", url(self.node), "--output", directory / "dump.rdb")
        server.command += ["--appendonly", "no"]
        server = self.servers.restart(server)
        run(server, "CONFIG", "SET", "appendonly", "yes")
        until(lambda: info(server, "persistence")["aof_rewrite_in_progress"] == 0)
        self.servers.stop([server])
        server.command += ["--appendonly", "yes"]
        self.assertEqual(compare(self.servers.restart(server), self.node)[0], 0)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
