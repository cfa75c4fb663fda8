"""`metaStore log --key` lists what changed a key, and nothing else."""

import os
import re
import threading
import unittest
from contextlib import suppress

import redis

import servers
from backup_support import BackupCase, await_archive, url
from support.clients import connect
from support.waiting import until

CHANGE = re.compile(r"^(\d+\.\d+) \S+ node=\d+ db=\d+ (\S+).* \[(.+) in db (\d+)\]$", re.M)


class LogSearchTest(BackupCase):
    def setUp(self):
        super().setUp()
        (self.node,) = self.start_archiving()
        self.client = connect(self.node)
        self.scratch = self.directory / "scratch"
        self.scratch.mkdir()

    def listing(self, key, *flags, **options):
        text = self.tool("log", "--from", self.store, "--key", key, *flags,
                         env={**os.environ, "TMPDIR": str(self.scratch)}, **options)
        self.assertEqual(list(self.scratch.iterdir()), [])
        return text

    def changes(self, key, *flags):
        await_archive(self.node)
        return [f"{name} {effect}" + (f" {db}" if db != "0" else "")
                for _, name, effect, db in CHANGE.findall(self.listing(key, *flags))]

    def run_all(self, *commands):
        """Sends them together, so that they share a log entry."""
        batch = self.client.pipeline(transaction=False)
        for command in commands:
            batch.execute_command(*(command.split() if isinstance(command, str) else command))
        batch.execute(raise_on_error=False)

    def test_changes_that_do_not_name_the_key_are_listed(self):
        delete = "redis.call('DEL', 'user:' .. 42)"
        self.client.function_load(
            f"#!lua name=lib\nredis.register_function('drop', function() {delete} end)")
        many = ["MSET", *(f"other:{n // 2}" for n in range(400))]
        expected = []
        for deletion in (["DELPREFIX", "user:"], ["EVAL", delete, 0], ["FCALL", "drop", 0],
                         ["FLUSHDB"], ["FLUSHALL"], ["SWAPDB", 0, 5]):
            self.run_all("SET user:42 precious", many if deletion == ["FLUSHALL"] else "PING",
                         deletion)
            expected += ["SET created", f"{deletion[0]} deleted"]
        self.assertEqual(self.changes("user:42", "--db", 0), expected)
        self.assertEqual(self.changes("user:42"), expected + ["SWAPDB created 5"])
        self.assertEqual(self.changes("user:42", "--db", 5), ["SWAPDB created 5"])

    def test_commands_that_only_name_the_key_are_not_listed(self):
        self.run_all("DEL k", "SADD k a", "SADD k a", "SET k v NX", "INCR k", "SET other k",
                     "SUNIONSTORE copy k", "COPY k K", "PERSIST k", "SREM k b", "SWAPDB 1 2",
                     ["EVAL", "return redis.call('SCARD', KEYS[1])", 1, "k"], "SADD copy b",
                     "SUNIONSTORE k copy", "EXPIRE k 1000", "RENAME copy k", "MOVE k 1")
        self.assertEqual(self.changes("k"), [
            "SADD created", "SUNIONSTORE changed", "EXPIRE changed", "RENAME changed",
            "MOVE deleted", "MOVE created 1"])

    def test_each_position_restores_the_state_before_its_change(self):
        self.run_all("SET k 1", "SET other 1", "INCR k", "SET other 2")
        self.client.pipeline().set("other", 3).flushdb().execute()
        await_archive(self.node)
        listing = self.listing("k")
        self.assertRegex(listing, r"MULTI \[deleted in db 0\]\n.*\n.* FLUSHDB \(in MULTI\)")
        self.assertRegex(listing, r"Searched entries \d+ to \d+, from \S+Z to \S+Z")
        positions = [found[0] for found in CHANGE.findall(listing)]
        states = [self.restore("--from", self.store, "--until", position).mget("k", "other")
                  for position in positions]
        self.assertEqual(states, [[None, None], [b"1", b"1"], [b"2", b"2"]])
        self.assertEqual(self.changes("k", "--since", positions[1], "--until", positions[2]),
                         ["INCR changed"])

    def test_expiry_and_eviction_are_listed(self):
        self.run_all("SET k v PX 50", "HSET h a 1 b 2", "HPEXPIRE h 50 FIELDS 1 a")
        until(lambda: self.client.dbsize() == 1 and self.client.info()["expired_subkeys"])
        self.client.set("k", "v")
        self.client.config_set("maxmemory-policy", "allkeys-random", "maxmemory", 1)
        with suppress(redis.ResponseError):
            self.client.set("other", "v")
        until(lambda: not self.client.exists("k"))
        self.assertEqual(self.changes("k"),
                         ["SET created", "(expiry) expired", "SET created", "(eviction) evicted"])
        self.assertEqual(self.changes("h")[:3],
                         ["HSET created", "HPEXPIRE changed", "(expiry) changed"])

    def test_a_served_blocking_command_belongs_to_the_command_that_woke_it(self):
        waiter = threading.Thread(target=connect(self.node).blmove, args=("jobs", "taken", 30))
        waiter.start()
        until(lambda: self.client.info("clients")["blocked_clients"])
        self.client.rpush("jobs", "job")
        waiter.join()
        self.client.blpop("taken", 1)
        self.assertEqual(self.changes("jobs"), ["RPUSH created and deleted"])
        self.assertEqual(self.changes("taken"), ["RPUSH created", "BLPOP deleted"])

    def test_consumer_groups_are_part_of_their_stream(self):
        self.run_all("XADD s 1-1 a b", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >",
                     "XACK s g 9-9", "XACK s g 1-1", "SET other s", "XGROUP DESTROY s g")
        self.assertEqual(self.changes("s"), ["XADD created", "XGROUP changed", "XREADGROUP changed",
                                             "XACK changed", "XGROUP changed"])

    def test_an_import_is_listed(self):
        dump = self.directory / "dump.rdb"
        self.client.set("k", "v")
        self.tool("export", "--url", url(self.node), "--output", dump)
        self.client.delete("k")
        self.tool("import", dump, "--url", url(self.node))
        self.assertEqual(self.changes("k"), ["SET created", "DEL deleted", "IMPORT created"])

    def test_the_search_continues_after_a_gap_and_reports_it(self):
        for value in ("first", "second", "third"):
            self.client.set("k", value)
            await_archive(self.node)
        self.servers.stop([self.node])
        self.node.command += ["--backup-interval", "1"]
        self.node = self.servers.restart(self.node)
        until(lambda: len(list(self.store.rglob("*.manifest"))) > 1)
        connect(self.node).set("k", "fourth")
        self.servers.stop([self.node])
        next(p for p in self.store.glob("*/*/log/*") if b"second" in p.read_bytes()).unlink()
        listing = self.listing("k", code=1)
        self.assertEqual(re.findall(r"SET k (\w+)", listing), ["first", "fourth"])
        self.assertRegex(listing, "(?s)Searched entries.*has a gap.*Searched entries.*incomplete")

    def test_bad_flags_and_a_missing_backup_are_refused(self):
        self.assertIn("0 to 15", self.listing("k", "--db", 16, code=2))
        self.assertIn("--key", self.tool("log", "--from", self.store, "--db", 1, code=2))
        self.client.set("k", "v")
        self.servers.stop([self.node])
        for manifest in self.store.rglob("*.manifest"):
            manifest.unlink()
        self.assertIn("on a backup", self.listing("k", code=1))


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
