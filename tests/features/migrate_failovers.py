"""`metaStore migrate` from Sentinel and Redis Cluster under load, with failovers and kills."""

import itertools
import os
import signal
import threading
import time
import unittest

from import_support import REDIS_8, VALKEY, progress
from migrate_support import COUNTERS, MigrationCase, refuses_writes, settings
from servers import HOST, end_on_signals
from support.certificates import self_signed
from support.clients import info, run
from support.nodes import crash
from support.relay import Relay
from support.waiting import until


class RedisTest(MigrationCase):
    binary = REDIS_8
    nodes_wanted = 3

    def master_of(self, sentinel, servers):
        port = int(run(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "app")[1])
        return next(server for server in servers if server.port == port)

    def test_sentinel_stays_calm_and_its_next_master_refuses_writes(self):
        servers = self.replicated(2)
        sentinels = self.sentinels(3, servers[0], replicas=2, down_after_ms=3000)
        load = self.load(servers)
        self.assertIn("2 replicas, monitored by Sentinel", self.migrate(servers[0]))
        hellos = info(servers[0], "commandstats")["cmdstat_publish"]["calls"]
        # Three rounds of announcements take longer than down-after-milliseconds.
        until(lambda: info(servers[0], "commandstats")["cmdstat_publish"]["calls"] >= hellos + 9)
        self.assertIs(self.master_of(sentinels[0], servers), servers[0])
        self.servers.kill(servers[0])
        until(lambda: self.master_of(sentinels[0], servers) is not servers[0])
        promoted = self.master_of(sentinels[0], servers)
        self.assertTrue(refuses_writes(promoted))
        self.assert_arrived(load)
        until(lambda: self.start(sentinels[0], "--rollback", "--skip-unreachable").wait() == 0)
        self.assertEqual(run(promoted, "SET", "back", 1), b"OK")

    def test_sentinel_never_promotes_the_import_and_the_migration_follows_its_choice(self):
        master, replica = self.replicated(1)
        run(replica, "CONFIG", "SET", "replica-priority", 0)
        self.migrate(master, "--no-cutover")
        (sentinel,) = self.sentinels(1, master, replicas=1, down_after_ms=3000)
        self.assertIn("NOGOODSLAVE", run(sentinel, "SENTINEL", "FAILOVER", "app"))
        run(replica, "CONFIG", "SET", "replica-priority", 100)
        self.servers.kill(master)
        until(lambda: self.master_of(sentinel, [master, replica]) is replica)
        load = self.load([replica])
        self.migrate(sentinel, "--skip-unreachable", "--flush")
        self.assert_arrived(load)

    def test_a_cluster_fails_over_before_and_after_the_cutover(self):
        masters, replicas = self.redis_cluster()
        load = self.load(masters + replicas)
        self.assertIn("3 masters and 3 replicas", self.migrate(replicas[1], "--no-cutover"))
        run(replicas[0], "CLUSTER", "FAILOVER")
        until(lambda: info(masters[0])["role"] == "slave")
        self.migrate(masters[2])
        run(replicas[1], "CLUSTER", "FAILOVER", "TAKEOVER")
        until(lambda: info(masters[1])["role"] == "slave")
        until(lambda: any(refuses_writes(replicas[1], key) for key in COUNTERS))
        self.assert_arrived(load)
        self.migrate(masters[0], "--rollback")
        self.assertEqual([settings(server) for server in masters + replicas], [[b"0", b"10"]] * 6)

    def test_a_planned_failover_promotes_the_real_replica(self):
        (master,) = self.replicated(0)
        self.migrate(master, "--no-cutover")
        (replica,) = self.replicated(0)
        run(replica, "REPLICAOF", HOST, master.port)
        load = self.load([master, replica])
        until(lambda: info(replica)["master_link_status"] == "up")
        self.assertEqual(run(master, "FAILOVER"), b"OK")
        until(lambda: info(replica)["role"] == "master")
        self.migrate(master)
        self.assert_arrived(load)


class ValkeyTest(RedisTest):
    binary = VALKEY


class CredentialsTest(MigrationCase):
    def test_a_source_with_tls_and_a_password(self):
        cert, key = self_signed(self.servers.directory, name="source")
        (port,) = self.servers.ports(1)
        master = self.redis("--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key,
                            "--tls-auth-clients", "no")
        run(master, "ACL", "SETUSER", "mover", "on", ">s3cret", "+@all", "~*", "&*")
        load = self.load([master])
        command = (f"rediss://mover:s3cret@{HOST}:{port}", "--source-cacert", cert,
                   "--source-sni", "source", "--source-timeout", 3)
        self.assertIn("signed certificate", self.migrate(*command, code=1))
        run(self.node, "CONFIG", "SET", "outbound-ca-cert-file", cert)
        self.migrate(*command)
        self.assert_arrived(load)

    def test_a_sentinel_with_its_own_password(self):
        (master,) = self.replicated(0)
        (sentinel,) = self.sentinels(1, master, replicas=0)
        until(lambda: run(master, "PUBSUB", "NUMSUB", "__sentinel__:hello")[1])
        run(sentinel, "ACL", "SETUSER", "default", ">watch")
        self.assertIn("--sentinel-password-file", self.migrate(master, code=1))
        password = self.servers.directory / "password"
        password.write_text("watch\n")
        self.migrate(sentinel, "--sentinel-password-file", password)
        self.assertTrue(refuses_writes(master))


class KillTest(MigrationCase):
    def test_a_kill_at_any_request_leaves_one_writable_side_with_all_writes(self):
        master, replica = self.replicated(1)
        run(master, "DEBUG", "POPULATE", 20)
        source, target = self.tap(master), self.tap(self.node)
        load = self.load([master])
        is_cut_over = False
        for fatal in itertools.count():
            requests = itertools.count()

            def kill(request):
                # The request still arrives. Those of the import's link are not the command's.
                if b"REPLCONF" not in request and next(requests) == fatal:
                    process.kill()
                return False
            process = self.start(source, "--flush", target=target)
            source.hook = target.hook = kill
            output = process.communicate()[0]
            if refuses_writes(master):
                self.assertEqual(progress(self.node), {}, output)
                self.assertNotEqual(settings(replica)[0], b"0", output)
                self.assert_arrived(load)
                is_cut_over = True
                break
            self.assertEqual([settings(master), settings(replica)], [[b"0", b"10"]] * 2, output)
        self.assertTrue(is_cut_over and fatal > 20)
        self.assertIn("is complete", self.migrate(master))

    def test_the_guard_lifts_the_fence_of_a_stopped_command(self):
        (master,) = self.replicated(0)
        load = self.load([master])
        target = self.tap(self.node)

        def stop(request):
            if refuses_writes(master):
                target.hook = lambda request: False
                os.kill(process.pid, signal.SIGSTOP)
                stopped.append(True)
        stopped = []
        target.hook = stop
        process = self.start(master, "--max-pause", 1, target=target)
        until(lambda: stopped and not refuses_writes(master))
        os.kill(process.pid, signal.SIGCONT)
        output = process.communicate()[0]
        self.assertRegex(output, "(?s)cancelled.*metaStore migrate: .*--max-pause")
        self.migrate(master)
        self.assert_arrived(load)

    def test_the_fence_and_its_removal_survive_a_restart(self):
        master = self.redis()
        config = self.servers.directory / "redis.conf"
        config.write_text("")
        self.servers.kill(master)
        master.command.insert(1, str(config))
        for flags, is_fenced in (((), True), (("--rollback",), False)):
            master = self.servers.restart(master)
            self.migrate(master, *flags)
            master = crash(self.servers, master)
            self.assertEqual(refuses_writes(master), is_fenced)
            self.servers.kill(master)


class PauseTest(MigrationCase):
    """Whatever is slow, the source refuses writes for less than --max-pause."""

    def check(self, master, source, target=None):
        self.process = self.start(source, "--max-pause", 1, target=target)
        ended = self.pool.submit(self.process.communicate)
        refused_at, longest = None, 0
        while not ended.done() or refused_at:
            now = time.monotonic()
            if "NOREPLICAS" in str(run(master, "ZINCRBY", "board", 1, "player1")):
                refused_at = refused_at or now
                longest = max(longest, now - refused_at)
                self.assertLess(longest, 1)
            else:
                refused_at = None
            time.sleep(0.002)
        self.assertIn("cancelled, and the source takes writes", ended.result()[0])
        print(f"refused writes for {longest:.2f} s", end=" ", flush=True)
        return ended.result()[0]

    def hang(self, server, is_due, action=lambda: None):
        """A proxy that holds requests for some seconds, from the first one that is due."""
        tap, until_s = self.tap(server), []

        def hook(request):
            if not until_s and is_due(request):
                until_s.append(time.monotonic() + 4)
                action()
            time.sleep(max(0, until_s[0] - time.monotonic()) if until_s else 0)
        tap.hook = hook
        return tap

    def test_a_large_busy_key_far_away(self):
        master = self.redis()
        run(master, "EVAL", "for i = 1, 15000 do redis.call('zadd', 'board', i, 'p' .. i) end", 0)
        far = self.stack.enter_context(Relay(round_trip_s=0.03)).forward(0, master.port)
        self.assertIn("comparing the busy keys", self.check(master, far))

    def test_a_target_that_hangs_behind_the_fence(self):
        master = self.redis()
        self.check(master, master, self.hang(self.node, lambda _: refuses_writes(master)))

    def test_a_target_that_hangs_at_the_last_step(self):
        master = self.redis()
        self.check(master, master, self.hang(self.node, lambda request: b"ONE" in request))

    def test_a_command_that_is_killed_while_the_target_hangs(self):
        master = self.redis()
        self.check(master, master, self.hang(self.node, lambda request: b"ONE" in request,
                                             lambda: self.process.kill()))

    def test_a_replica_and_the_command_that_stop_behind_the_fence(self):
        master, replica = self.replicated(1)

        def stop():
            for pid in (replica.pid, self.process.pid):
                os.kill(pid, signal.SIGSTOP)
                threading.Timer(4, os.kill, (pid, signal.SIGCONT)).start()
        self.check(master, master, self.hang(self.node, lambda _: refuses_writes(master), stop))
        self.assertEqual(settings(replica), [b"0", b"10"])


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
