"""`metaStore migrate` against real Redis servers. migrate_failovers.py has the slower cases."""

import os
import re
import shlex
import signal
import unittest

from migrate_support import MigrationCase, refuses_writes, settings, url
from servers import HOST, end_on_signals
from support.clients import info, pipeline, run, script
from support.nodes import crash
from support.waiting import until


class SourceFailoverTest(MigrationCase):
    def test_failover_waits_for_a_real_replica_and_wait_counts_the_import(self):
        master = self.redis()
        self.follow(master)
        self.await_sync(master)
        replica = self.redis("--replicaof", HOST, master.port)
        until(lambda: script(master, "INCR n; WAIT 2 100")[1] == 2)
        os.kill(replica.pid, signal.SIGSTOP)
        self.stack.callback(os.kill, replica.pid, signal.SIGCONT)
        count, _ = script(master, "INCR n; FAILOVER")
        until(lambda: (state := info(master))["role"] != "master"
              or state["slave0"]["offset"] == state["master_repl_offset"] - 1)
        self.assertEqual(info(master)["master_failover_state"], "waiting-for-sync")
        os.kill(replica.pid, signal.SIGCONT)
        until(lambda: run(replica, "INCR", "n") == count + 1)
        until(lambda: run(self.node, "GET", "n") == b"%d" % (count + 1))

    def test_a_source_at_offset_zero_does_not_fail_over_to_the_import(self):
        master = self.redis()
        run(master, "CONFIG", "SET", "repl-diskless-sync", "yes", "repl-diskless-sync-delay", 3600,
            "repl-ping-replica-period", 3600)
        run(self.node, "REPLICAOF", HOST, master.port)
        until(lambda: "slave0" in info(master))
        self.assertEqual(info(master)["master_repl_offset"], 0)
        self.assertEqual(run(master, "FAILOVER"), b"OK")
        self.assertEqual(info(master)["master_failover_state"], "waiting-for-sync")

    def test_the_import_does_not_hold_up_a_shutdown(self):
        master = self.redis("--shutdown-timeout", 3600)
        self.follow(master)
        self.await_sync(master)
        run(master, "SET", "last", 1)
        master.process.terminate()
        master.process.wait(60)
        self.assertEqual(run(self.node, "GET", "last"), b"1")


class MigrateTest(MigrationCase):
    def test_a_migration_under_load_can_be_staged_repeated_and_rolled_back(self):
        master, replica = self.replicated(1, "--min-replicas-to-write", 2,
                                          "--min-replicas-max-lag", 0)
        run(master, "DEBUG", "POPULATE", 300)
        run(self.node, "CONFIG", "SET", "change-stream", "changes", "outbound-tls", "yes")
        load = self.load([master, replica])
        self.assertIn("still takes writes", self.migrate(replica, "--no-cutover", "--no-compare"))
        self.assertFalse(refuses_writes(master))
        output = self.migrate(master)
        self.assertIn("Resuming the import", output)
        self.assertIn(f"metaStore migrate {url(master)} {url(self.node)} --rollback", output)
        self.assertEqual(info(master, "stats")["sync_full"], 2)
        self.assert_arrived(load)

        self.assertIn("is complete", self.migrate(master, "--flush"))
        self.assertEqual(run(self.node, "GET", "after"), b"1")
        other = self.servers.metastore(name="other")[0]
        self.assertIn("another cluster", self.migrate(master, code=1, target=other))
        run(replica, "REPLICAOF", "NO", "ONE")
        self.assertTrue(refuses_writes(master) and refuses_writes(replica))

        run(replica, "REPLICAOF", HOST, master.port)
        until(lambda: info(replica)["master_link_status"] == "up")
        self.servers.kill(self.node)
        self.assertIn("--accept-loss", self.migrate(master, "--rollback", code=1))
        self.migrate(master, "--rollback", "--accept-loss")
        self.assertEqual([settings(master), settings(replica)], [[b"2", b"0"]] * 2)

    def test_a_killed_cutover_lifts_its_fence_and_resumes(self):
        master, replica = self.replicated(1)
        load = self.load([master])
        target = self.tap(self.node)
        for is_due in (lambda request: refuses_writes(master), lambda request: b"ONE" in request):
            def kill(request):
                if not is_due(request):
                    return False
                target.hook = lambda request: False
                os.killpg(process.pid, signal.SIGKILL)
                return True
            target.hook = kill
            process = self.start(master, target=target)
            self.assertIn("cancelled, and the source takes writes", process.communicate()[0])
            self.assertEqual([settings(master), settings(replica)], [[b"0", b"10"]] * 2)
        self.migrate(master)
        self.assert_arrived(load)

    def test_a_copy_that_differs_is_not_cut_over(self):
        master = self.redis()
        self.migrate(master, "--no-cutover")
        run(master, "DEBUG", "POPULATE", 1)  # is not replicated
        self.assertIn('"key:0": missing on the target', self.migrate(master, code=1))
        self.assertFalse(refuses_writes(master))
        self.assertIn("import has ended", self.migrate(master, "--rollback"))
        self.assertEqual(run(self.node, "SET", "mine", 1), b"OK")
        self.assertIn("run FLUSHALL", self.migrate(master, code=1))
        script(self.node, "FLUSHALL; FUNCTION FLUSH")
        self.migrate(master)
        self.assertEqual(run(self.node, "KEYS", "*"), [b"key:0"])

    def test_flush_keeps_a_target_that_was_cut_over_although_the_source_lost_its_fence(self):
        master = self.redis()
        run(master, "SET", "before", 1)
        self.migrate(master, "--flush")
        run(self.node, "SET", "after", 1)
        master = crash(self.servers, master)
        self.assertFalse(refuses_writes(master))
        self.assertIn("run FLUSHALL", self.migrate(master, "--flush", code=1))
        self.assertEqual(run(self.node, "MGET", "before", "after"), [b"1", b"1"])
        self.assertEqual(run(self.node, "SET", "later", 1), b"OK")

    def test_flush_replaces_a_running_import(self):
        wrong, right = self.redis(), self.redis()
        run(wrong, "SET", "wrong", 1)
        run(right, "SET", "right", 1)
        self.migrate(wrong, "--no-cutover")
        self.assertIn("--flush replaces", self.migrate(right, code=1))
        self.migrate(right, "--flush")
        self.assertEqual(run(self.node, "KEYS", "*"), [b"right"])

    def test_the_checks_change_nothing(self):
        master = self.redis("--databases", 32)
        self.assertIn("not a metaStore node", self.migrate(self.node, code=1, target=master))
        self.assertIn("are the same cluster", self.migrate(self.node, code=1))
        self.assertIn("refused", self.migrate(f"{HOST}:{self.servers.ports(1)[0]}", code=1))
        self.assertIn("--max-pause needs", self.migrate(master, "--max-pause", 0, code=2))
        script(master, "SELECT 20; SET k 1")
        self.assertIn("database 20", self.migrate(master, code=1))
        script(master, "FLUSHALL; ACL SETUSER mover on >s3cret +@all -config ~* &*")
        source = f"redis://mover:s3cret@{url(master)}"
        self.assertIn("cannot be fenced", self.migrate(source, code=1))
        self.assertEqual(info(master, "stats")["sync_full"], 0)
        output = self.migrate(source, "--no-cutover")
        self.assertIn('lacks the ACL user "mover"', output)
        self.assertIn("cannot be compared", output)
        self.assertNotIn("s3cret", output)
        self.assertIn("is importing from", self.migrate(self.redis(), code=1))

    def test_settings_that_differ_are_named_with_the_command_that_sets_them(self):
        master = self.redis("--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru",
                            "--notify-keyspace-events", "xE", "--timeout", 500)
        advice = re.findall(r"run (CONFIG SET .*) there", self.migrate(master, "--no-cutover"))
        self.assertEqual([command.split()[2] for command in advice],
                         ["maxmemory", "maxmemory-policy", "notify-keyspace-events", "timeout"])
        self.assertEqual(pipeline(self.node, list(map(shlex.split, advice))), [b"OK"] * 4)
        self.assertNotIn("is not copied", self.migrate(master))

    def test_a_password_without_a_colon_is_not_printed(self):
        master = self.redis()
        run(master, "CONFIG", "SET", "requirepass", "s3cret")
        output = self.migrate(f"redis://s3cret@{url(master)}", "--no-cutover")
        self.assertIn(f"migrate redis://PASSWORD@{url(master)} ", output)
        self.assertNotIn("s3cret", output)

    def test_a_replica_that_only_sentinel_knows_is_fenced(self):
        master, replica = self.replicated(1)
        (sentinel,) = self.sentinels(1, master, replicas=1, down_after_ms=60_000)
        self.servers.kill(replica)
        self.assertIn("--skip-unreachable", self.migrate(sentinel, code=1))
        replica = self.servers.restart(replica)
        run(replica, "REPLICAOF", HOST, self.servers.ports(1)[0])
        load = self.load([master])
        self.assertIn("monitored by Sentinel as 'app'", self.migrate(sentinel))
        self.assert_arrived(load)
        self.assertIsInstance(run(master, "PUBLISH", "channel", "hello"), int)
        run(replica, "REPLICAOF", "NO", "ONE")
        self.assertTrue(refuses_writes(replica))


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
