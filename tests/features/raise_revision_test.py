"""After RAISEREV, a node accepts no revision, fencing token or stream position from before."""

import concurrent.futures
import unittest
import urllib.error
import urllib.request

import redis

import servers
from backup_support import TIMEOUT_S, BackupCase, url
from support.clients import connect
from support.waiting import until


class RaiseRevisionTest(BackupCase):
    def start(self, name="node", extra=()):
        (node,) = self.servers.metastore(1, name, extra)
        return node, connect(node).execute_command

    def test_a_stale_revision_fails_after_an_import(self):
        old, on_old = self.start("old")
        on_old("SET", "balance", 100)
        on_old("SET", "balance", 0)
        last = on_old("RAISEREV", 0)
        self.tool("export", "--url", url(old), "--output", self.directory / "dump.rdb")
        new, on_new = self.start("new")
        self.tool("import", self.directory / "dump.rdb", "--url", url(new))
        for stale in range(last + 1):
            with self.assertRaisesRegex(redis.ResponseError, "CONFLICT"):
                on_new("IFREV", "balance", stale, "SET", "balance", 90)
        current = on_new("REVISION", "balance")
        on_new("IFREV", "balance", current, "SET", "balance", 90)
        self.assertGreater(on_new("REVISION", "balance"), current)

    def test_any_number_but_zero_ends_revisions_and_watches_in_every_database(self):
        node, run = self.start()
        client = connect(node, db=7)
        client.set("key", 1)
        for number, ends in ((0, False), (1000, True), (5, True)):
            before = client.execute_command("REVISION", "key")
            with client.pipeline() as transaction:
                transaction.watch("key")
                run("RAISEREV", number)
                transaction.multi()
                transaction.set("other", 1)
                if ends:
                    self.assertRaises(redis.WatchError, transaction.execute)
                else:
                    transaction.execute()
            self.assertEqual(client.execute_command("REVISION", "key") > before, ends)
        self.assertEqual(client.transaction(lambda t: (t.multi(), t.incr("key")), "key"), [2])

    def test_restored_locks_lose_their_tokens_and_waiters_go_on(self):
        node, run = self.start()
        token = run("LOCK", "ACQUIRE", "lock", "old", 600_000)
        # Enough for the trees to be detached instead of erased.
        batch = connect(node).pipeline(transaction=False)
        for number in range(1500):
            batch.execute_command("LOCK", "ACQUIRE", number, "old", 600_000)
        batch.execute()
        self.tool("backup", "--url", url(node), "--output", self.directory / "archive")
        client = self.restore("--from", self.directory / "archive")
        run = client.execute_command
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiter = pool.submit(run, "LOCK", "ACQUIRE", "7", "new", 600_000, "WAIT", 0)
            until(lambda: run("LOCK", "INFO", "7")[-1] == 1)
            run("RAISEREV", 10_000)
            self.assertGreater(waiter.result(), 10_000)
        with self.assertRaisesRegex(redis.ResponseError, "NOTHELD"):
            run("IFLOCK", "lock", token, "SET", "key", 1)
        self.assertIsNone(run("LOCK", "RENEW", "lock", "old", 1000))
        self.assertEqual(run("LOCK", "RELEASE", "lock", "old"), 0)
        self.assertGreater(run("LOCK", "ACQUIRE", "lock", "old", 600_000), 10_000)
        self.assertEqual(run("LOCK", "INFO", "7")[1], b"new")
        until(lambda: client.info("stats")["lock_claims"] == 2)
        restored = self.servers.all[-1]
        self.servers.stop([restored])
        self.tool("check", "--data-dir", restored.data)

    def test_a_watch_cannot_resume_from_before_a_restore(self):
        node, run = self.start(extra=["--change-stream", "changes"])
        run("SET", "key", "saved")
        self.tool("backup", "--url", url(node), "--output", self.directory / "archive")
        run("SET", "key", "lost")
        positions = [entry[0].decode() for entry in connect(node).xrevrange("changes", count=2)]
        client = self.restore("--from", self.directory / "archive")
        client.set("key", "new")
        watch = f"http://{servers.HOST}:{self.servers.all[-1].http_port}/-/keys/key?watch&after="
        for position in positions:
            with self.assertRaises(urllib.error.HTTPError) as refused:
                urllib.request.urlopen(watch + position, timeout=TIMEOUT_S)
            self.assertEqual(refused.exception.code, 410)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
