"""No revision or fencing token is issued twice, and a cutover keeps what clients hold."""

import time
import unittest
import urllib.error
import urllib.request

import redis

import servers
from backup_support import TIMEOUT_S, BackupCase, await_archive, url
from support.clients import connect
from support.nodes import launch_and_wait
from support.waiting import until

HOUR_MS = 3_600_000


def lock(client, *arguments):
    return client.execute_command("LOCK", *arguments)


def new_token(client):
    token = lock(client, "ACQUIRE", "probe", "prober", HOUR_MS)
    lock(client, "RELEASE", "probe", "prober")
    return token


class HistoryCase(BackupCase):
    def start(self, name, *flags, count=1):
        node = self.servers.metastore(count, name, flags)[-1]
        return node, connect(node)

    def assert_refused(self, code, client, *command):
        with self.assertRaisesRegex(redis.ResponseError, code):
            client.execute_command(*command, "SET", "stale", 1)


class RestoreTest(HistoryCase):
    def back_up(self, node):
        self.tool("backup", "--url", url(node), "--output", self.directory / "archive")
        return "--from", self.directory / "archive"

    def test_each_restore_of_one_backup_continues_above_the_one_before(self):
        for name, counter in (("small", 0), ("ahead of the clock", 1 << 52)):
            with self.subTest(counter=name):
                node, client = self.start(f"node{counter}")
                client.execute_command("RAISEREV", counter)
                client.set("key", 1)
                revision = client.execute_command("REVISION", "key")
                held = lock(client, "ACQUIRE", "held", "owner", HOUR_MS)
                (self.directory / "archive").unlink(missing_ok=True)
                source = self.back_up(node)
                for _ in range(2):
                    issued = max(new_token(client) for _ in range(20))
                    client.set("key", "lost")
                    lost = client.execute_command("REVISION", "key")
                    client = self.restore(*source)
                    self.assertIn(new_token(client), range(max(issued, lost) + 1, 1 << 53))
                    self.assert_refused("CONFLICT", client, "IFREV", "key", lost)
                    client.execute_command("IFLOCK", "held", held, "IFREV", "key", revision,
                                           "SET", "key", 2)

    def test_a_backup_of_a_read_only_cluster(self):
        node, client = self.start("node")
        client.config_set("read-only", "yes")
        source = self.back_up(node)
        client.config_set("read-only", "no")
        issued = new_token(client)
        self.tool("restore", *source, "--data-dir", self.directory / "restored",
                  "--peer-url", f"http://{servers.HOST}:{self.servers.ports(1)[0]}")
        client = connect(launch_and_wait(self.servers, "restored"))
        client.dbsize()
        client.config_set("read-only", "no")
        self.assertGreater(new_token(client), issued)

    def test_a_point_in_time(self):
        (node,) = self.start_archiving()
        connect(node).flushall()
        issued = max(new_token(connect(node)) for _ in range(20))
        await_archive(node)
        client = self.restore("--from", self.store, "--until", self.position_of("flush*"))
        self.assertGreater(new_token(client), issued)

    def test_new_cluster_on_a_member_that_missed_writes(self):
        nodes = self.servers.metastore(3)
        client = connect(nodes[0])
        client.execute_command("RAISEREV", 1 << 51)  # After the kill, it is only in the log.
        connect(nodes[2]).dbsize()
        self.servers.kill(nodes[2])
        issued = max(new_token(client) for _ in range(20))
        for node in nodes[:2]:
            self.servers.kill(node)
        self.tool("new-cluster", "--data-dir", nodes[2].data)
        survivor = self.servers.restart(nodes[2])
        self.assertGreater(new_token(connect(survivor)), issued)
        self.servers.stop([survivor])
        self.tool("check", "--data-dir", survivor.data)


class ImportTest(HistoryCase):
    def test_a_file_raises_the_counter_and_leaves_locks_and_other_keys_alone(self):
        old, on_old = self.start("old")
        on_old.set("imported", 1)
        self.tool("export", "--url", url(old), "--output", self.directory / "dump.rdb")
        issued = max(new_token(on_old) for _ in range(20))
        new, client = self.start("new")
        client.set("own", 1)
        revision = client.execute_command("REVISION", "own")
        held = lock(client, "ACQUIRE", "held", "owner", HOUR_MS)
        self.tool("import", self.directory / "dump.rdb", "--url", url(new))
        imported = client.execute_command("REVISION", "imported")
        self.assertGreater(imported, issued)
        client.execute_command("IFLOCK", "held", held, "IFREV", "own", revision, "SET", "own", 2)
        script = ("local revision = redis.call('REVISION', KEYS[1]); "
                  "redis.call('SET', 'copy', revision); "
                  "return {revision, string.format('%d', revision), redis.call('GET', 'copy'), "
                  "revision == tonumber(ARGV[1])}")
        self.assertEqual(client.eval(script, 1, "imported", imported),
                         [imported, b"%d" % imported, b"%d" % imported, 1])


class CutoverTest(HistoryCase):
    def migrate(self, old, new, *flags, code=0):
        return self.tool("migrate", url(old), url(new), "--yes", *flags, code=code)

    def follow(self, standby, node):
        standby.execute_command("REPLICAOF", servers.HOST, node.port, "FLUSH")
        until(lambda: standby.info("replication")["master_link_status"] == "up")

    def assert_held(self, client, name, owner, token, end):
        self.assertIsNone(lock(client, "ACQUIRE", name, "rival", 1000))
        _, holder, _, number, _, ttl_ms, _, _ = lock(client, "INFO", name)
        self.assertEqual((holder, number), (owner, token))
        self.assertGreaterEqual(time.monotonic() + (ttl_ms + 2) / 1000, end)
        self.assertLessEqual(ttl_ms, HOUR_MS)
        self.assertEqual(lock(client, "RENEW", name, owner, 1000), token)

    def test_locks_and_once_tokens_go_there_and_back(self):
        old, on_old = self.start("old")
        new, on_new = self.start("new", count=3)
        on_old.execute_command("RAISEREV", 1 << 52)
        end = time.monotonic() + HOUR_MS / 1000
        held = lock(connect(old, db=3), "ACQUIRE", "held", "owner", HOUR_MS)
        # Enough for several pages of each kind.
        batch = on_old.pipeline(transaction=False)
        for number in range(1500):
            lock(batch, "ACQUIRE", number, "o" * 250, HOUR_MS)
            batch.execute_command("ONCE", f"{number:250}", "INCR", "count")
        issued = max(batch.execute())
        revision = on_old.execute_command("REVISION", "count")

        self.migrate(old, new)
        self.assert_held(connect(new, db=3), "held", b"owner", held, end)
        self.assertEqual(on_new.info("stats")["lock_claims"], 1501)
        batch = on_new.pipeline(transaction=False)
        for number in range(1500):
            batch.execute_command("ONCE", f"{number:250}", "INCR", "count")
        self.assertEqual(batch.execute(), list(range(1, 1501)))
        self.assert_refused("CONFLICT", on_new, "IFREV", "count", revision)
        self.assertEqual(lock(on_new, "RELEASE", 7, "o" * 250), 1)
        later = lock(on_new, "ACQUIRE", "later", "second", HOUR_MS)
        self.assertGreater(later, issued)
        self.assertEqual(on_new.execute_command("ONCE", "later", "INCR", "count"), 1501)

        self.migrate(old, new, "--rollback")
        self.assert_held(connect(old, db=3), "held", b"owner", held, end)
        self.assert_held(on_old, "later", b"second", later, end)
        self.assertGreater(lock(on_old, "ACQUIRE", 7, "third", 1000), later)
        self.assertEqual(on_old.execute_command("ONCE", "later", "INCR", "count"), 1501)
        self.servers.stop([old, new])
        for node in old, new:
            self.tool("check", "--data-dir", node.data)

    def test_a_rollback_that_accepts_the_loss_issues_higher_tokens(self):
        old, on_old = self.start("old")
        new, on_new = self.start("new")
        on_old.set("key", 1)
        self.migrate(old, new)
        issued = new_token(on_new)
        self.servers.kill(new)
        self.migrate(old, new, "--rollback", "--accept-loss")
        self.assertGreater(new_token(on_old), issued)

    def test_tokens_that_do_not_fit_cancel_the_cutover(self):
        old, on_old = self.start("old")
        new, on_new = self.start("new", "--once-max-bytes", "1mb")
        for number in range(4):
            on_old.execute_command("ONCE", number, "EVAL", "return string.rep('x', 600000)", 0)
        end = time.monotonic() + HOUR_MS / 1000
        held = lock(on_old, "ACQUIRE", "held", "owner", HOUR_MS)
        self.assertIn("once-max-bytes", self.migrate(old, new, code=1))
        self.assertEqual(lock(on_old, "RELEASE", "held", "owner"), 1)
        later = lock(on_old, "ACQUIRE", "later", "owner", HOUR_MS)
        on_new.config_set("once-max-bytes", "16mb")
        self.migrate(old, new)
        self.assert_refused("NOTHELD", on_new, "IFLOCK", "held", held)
        self.assert_held(on_new, "later", b"owner", later, end)

    def test_a_switch_by_hand_keeps_waiters_and_ends_watches(self):
        old, on_old = self.start("old", "--change-stream", "changes")
        new, on_new = self.start("new", "--change-stream", "changes")
        on_old.execute_command("ACL", "SETUSER", "standby", "on", ">secret", "%R~*", "+psync",
                               "+replconf", "+ping", "+info", "+dbsize")
        on_new.config_set("masteruser", "standby", "masterauth", "secret")
        self.follow(on_new, old)
        on_old.set("key", 1)
        position = on_old.xrevrange("changes", count=1)[0][0].decode()
        lock(on_old, "ACQUIRE", "held", "owner", HOUR_MS)
        lock(on_old, "ACQUIRE", "held", "waiter", HOUR_MS, "QUEUE")
        on_old.config_set("read-only", "yes")
        on_new.execute_command("REPLICAOF", "NO", "ONE")
        self.assertEqual(lock(on_new, "RELEASE", "held", "owner"), 1)
        self.assertIsNone(lock(on_new, "ACQUIRE", "held", "rival", 1000))
        self.assertIsNotNone(lock(on_new, "ACQUIRE", "held", "waiter", 1000))
        on_new.set("key", 2)
        watch = f"http://{servers.HOST}:{new.http_port}/-/keys/key?watch&after={position}"
        try:
            with urllib.request.urlopen(watch, timeout=TIMEOUT_S) as response:
                self.assertIn(b'"gone"', response.read())
        except urllib.error.HTTPError as refused:
            self.assertEqual(refused.code, 410)

    def test_a_standby_whose_source_is_lost_drops_its_own_older_locks(self):
        old, on_old = self.start("old")
        _, on_new = self.start("new")
        stale = lock(on_new, "ACQUIRE", "held", "owner", HOUR_MS)
        self.follow(on_new, old)
        issued = max(new_token(on_old) for _ in range(20))
        self.servers.kill(old)
        on_new.execute_command("REPLICAOF", "NO", "ONE", "FORCE")
        self.assert_refused("NOTHELD", on_new, "IFLOCK", "held", stale)
        self.assertGreater(new_token(on_new), issued)
        self.assertLess(on_new.info("persistence")["rdb_changes_since_last_save"], 1000)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
