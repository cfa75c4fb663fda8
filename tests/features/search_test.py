"""Indexes respect key patterns on every route by which a command can run, and follow the writes
that are not commands."""

import itertools
import subprocess
import unittest
import uuid

import redis

from backup_support import BackupCase, url
from module_source import Source, rdb_file
from servers import HOST, metastore_binary
from support.clients import connect
from support.waiting import until

CALL = "return redis.call(unpack(ARGV))"


def direct(client, command):
    return client.execute_command(*command)


def after_write(transaction):
    def route(client, command):
        batch = client.pipeline(transaction=transaction)
        batch.set("mine:string", 1)
        return batch.execute_command(*command).execute()[1]
    return route


def in_transaction(client, command):
    return client.pipeline().execute_command(*command).execute()[0]


def in_script(client, command):
    return client.eval(CALL, 0, *command)


def in_read_only_script(client, command):
    return client.execute_command("EVAL_RO", CALL, 0, *command)


def once(client, command):
    return client.execute_command("ONCE", uuid.uuid4().hex, *command)


def in_transaction_once(client, command):
    batch = client.pipeline().execute_command("ONCE", uuid.uuid4().hex).set("mine:string", 1)
    return batch.execute_command(*command).execute()[2]


def conditional(client, command):
    return client.execute_command("IFREV", "mine:absent", 0, *command)


ROUTES = {"direct": direct, "pipeline": after_write(False), "transaction": in_transaction,
          "writing transaction": after_write(True), "script": in_script,
          "transaction under ONCE": in_transaction_once}
READ_ROUTES = {**ROUTES, "read-only script": in_read_only_script}
WRITE_ROUTES = {**ROUTES, "ONCE": once, "IFREV": conditional}


class SearchTest(BackupCase):
    def test_a_user_reaches_only_the_indexes_that_its_patterns_cover(self):
        (node,) = self.servers.metastore(1)
        admin = connect(node)
        for name in ("mine", "shared", "theirs"):
            admin.execute_command("FT.CREATE", name, "PREFIX", 1, name + ":", "SCHEMA", "t", "TAG")
            admin.hset(name + ":1", "t", "x")
        admin.execute_command("ACL", "SETUSER", "u", "on", ">p", "+@all", "~mine:*", "%R~shared:*")
        user = connect(node, username="u", password="p")
        admin.execute_command("FT.ALIASADD", "alias", "theirs")

        reads = (("FT.SEARCH", "theirs", "*"), ("FT.INFO", "theirs"),
                 ("FT.AGGREGATE", "theirs", "*"), ("FT.SEARCH", "alias", "*"))
        writes = (("FT.DROPINDEX", "theirs"), ("FT.DROPINDEX", "shared", "DD"),
                  ("FT.DROP", "shared"), ("FT.CREATE", "all", "SCHEMA", "t", "TAG"),
                  ("FT.ALTER", "theirs", "SCHEMA", "ADD", "u", "TAG"), ("FT.ALIASDEL", "alias"),
                  ("FT.ALIASADD", "other", "theirs"), ("FT.ALIASUPDATE", "alias", "mine"))
        for routes, commands in ((READ_ROUTES, reads), (WRITE_ROUTES, writes)):
            for (name, route), command in itertools.product(routes.items(), commands):
                with self.subTest(route=name, command=command):
                    with self.assertRaisesRegex(redis.ResponseError, "index's prefixes"):
                        route(user, command)
        for name, route in READ_ROUTES.items():
            with self.subTest(route=name):
                self.assertEqual(route(user, ("FT.SEARCH", "shared", "*"))[0], 1)
                self.assertEqual(len(route(user, ("FT._LIST",))), 2)
        user.execute_command("FT.DROPINDEX", "mine", "DD")
        self.assertEqual(admin.exists("mine:1", "shared:1", "theirs:1"), 2)

    def test_a_long_reply_is_streamed_while_the_index_is_built(self):
        (node,) = self.servers.metastore(1)
        client = connect(node)
        batch = client.pipeline(transaction=False)
        for number in range(5000):
            batch.hset(f"k{number}", "n", number)
        batch.execute_command("FT.CREATE", "i", "SCHEMA", "n", "NUMERIC")
        batch.execute_command("FT.SEARCH", "i", "*", "SORTBY", "n", "LIMIT", 0, 10_000)
        reply = batch.execute()[-1]
        self.assertEqual(reply[0], 5000)
        self.assertEqual([int(fields[1]) for fields in reply[2::2]], list(range(5000)))

    def test_imported_and_evicted_keys_are_followed(self):
        (source,) = self.servers.metastore(1, "source")
        (target,) = self.servers.metastore(1, "target")
        batch = connect(source).pipeline(transaction=False)
        for number in range(200):
            batch.hset(f"k{number}", mapping={"n": number, "filler": "x" * 10_000})
        # So large that it is staged over several chunks.
        batch.hset("k0", mapping={field: "x" * 10_000 for field in range(600)}).execute()
        self.tool("export", "--url", url(source), "--output", self.directory / "dump.rdb")
        client = connect(target)
        client.execute_command("FT.CREATE", "i", "SCHEMA", "n", "NUMERIC")

        def found():
            query = ("FT.SEARCH", "i", "@n:[0 +inf]", "NOCONTENT", "LIMIT", 0, 1000)
            reply, keys = client.pipeline().execute_command(*query).keys().execute()
            self.assertCountEqual(reply[1:], keys)
            return reply[0]

        self.tool("import", self.directory / "dump.rdb", "--url", url(target))
        self.assertEqual(found(), 200)
        client.config_set("maxmemory-policy", "allkeys-random")
        client.config_set("maxmemory", "1mb")
        until(lambda: found() < 110)

    def test_the_log_an_alarm_and_doctor_report_a_key_that_is_not_indexed(self):
        (node,) = self.servers.metastore(1)
        client = connect(node)
        client.execute_command("FT.CREATE", "orders", "SCHEMA", "n", "NUMERIC")
        client.hset("secret", "n", "one")
        warning = "queries of the index 'orders' can miss 1 keys (field 'n': the value is not"
        until(lambda: warning in node.log_tail())
        doctor = [metastore_binary(), "doctor", url(node)]
        report = subprocess.run(doctor, capture_output=True, text=True).stdout
        self.assertIn(warning, report)
        self.assertNotIn("secret", report + node.log_tail())
        client.hset("secret", "n", 1)
        client.dbsize()  # INFO waits only briefly for answered writes to become visible
        self.assertNotIn("orders", subprocess.run(doctor, capture_output=True, text=True).stdout)

    def test_an_export_names_the_indexes_that_it_leaves_out(self):
        (node,) = self.servers.metastore(1)
        connect(node).execute_command("FT.CREATE", "orders", "SCHEMA", "n", "NUMERIC")
        warning = 'the search index "orders" is not exported'
        self.assertIn(warning, self.tool("export", "--url", url(node),
                                         "--output", self.directory / "live.rdb"))
        self.tool("backup", "--url", url(node), "--output", self.directory / "backup")
        self.assertIn(warning, self.tool("export", "--from", self.directory / "backup",
                                         "--output", self.directory / "saved.rdb"))

    def test_a_live_import_that_flushes_keeps_the_indexes(self):
        (node,) = self.servers.metastore(1)
        client = connect(node)
        client.execute_command("FT.CREATE", "i", "SCHEMA", "n", "NUMERIC")
        client.hset("old", "n", 1)
        with Source(rdb_file({}), "HSET flushed n 2", "FLUSHALL", "HSET new n 3") as source:
            client.execute_command("REPLICAOF", HOST, source.port, "FLUSH")
            until(lambda: client.exists("new"))
            self.assertEqual(client.execute_command("FT.SEARCH", "i", "*", "NOCONTENT"),
                             [1, b"new"])


if __name__ == "__main__":
    unittest.main()
