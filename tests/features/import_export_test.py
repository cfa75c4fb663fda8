"""`metaStore import`, `metaStore export` and SYNC, with files of real servers and with the servers.

Tests that need Redis 8.8 or Valkey 9.1 are skipped unless they are in build/peers.
"""

import base64
import json
import math
import os
import pty
import random
import select
import signal
import socket
import struct
import subprocess
import unittest

import redis

import servers
from file_support import Case, url
from redis_fixtures import BINARIES, FIXTURES, YEAR_2100_MS, describe, fill, start_aof
from support.clients import Client
from support.programs import command_line
from support.relay import Relay
from support.resp import encode
from support.waiting import by_role, until

DUMP = FIXTURES / "redis-7.0/dump.rdb"


def expected(name):
    return json.loads((FIXTURES / name / "expected.json").read_text())


def list_file(elements):
    """An RDB file, without a checksum, of the list `big`."""
    def length(number):
        return struct.pack(">BI", 0x80, number)
    body = b"".join(length(len(element)) + element for element in elements)
    return b"REDIS0010\x01\x03big" + length(len(elements)) + body + b"\xff" + bytes(8)


class ImportTest(Case):
    def test_files_of_each_server_give_what_that_server_held(self):
        for name in BINARIES:
            for file in ("dump.rdb", "appendonlydir"):
                with self.subTest(name=name, file=file):
                    self.clear()
                    self.load(FIXTURES / name / file)
                    self.assertEqual(describe(self.call), expected(name)[file])
                    self.assertEqual(self.call("FCALL answer 0"), 42)

    def test_restore_accepts_the_payloads_of_each_server(self):
        for name in BINARIES:
            with self.subTest(name):
                self.clear()
                for words, *args in expected(name)["restore"]:
                    self.call(words, *map(base64.b64decode, args))
                self.assertEqual(describe(self.call), expected(name)["dump.rdb"])

    def test_producers_and_the_order_of_released_entries_survive_import_and_dump(self):
        self.load(FIXTURES / "redis-8.8/dump.rdb")
        for key in ("produced", "stream"):
            self.call(f"RESTORE {key} 0", self.call("DUMP", key), "REPLACE")
        self.assertEqual(self.call("XADD produced IDMP p two * f v"), b"%d-2" % YEAR_2100_MS)
        claimed = self.call("XREADGROUP GROUP group c COUNT 2 CLAIM 0 STREAMS stream >")
        self.assertEqual([entry[0] for entry in claimed[0][1]], [b"9-0", b"4-1"])

    def test_an_aof_rewritten_as_commands_loads(self):
        for name in BINARIES:
            with self.subTest(name):
                source = Client(self.real(name, "--aof-use-rdb-preamble", "no",
                                          "--appenddirname", name))
                fill(source)
                start_aof(source)
                self.clear()
                self.load(self.directory / name)
                self.assertEqual(describe(self.call), describe(source))

    def test_commands_after_a_preamble_do_not_touch_the_keys_of_the_target(self):
        self.call("SET mine 1")
        self.load(DUMP.read_bytes() + encode("DEL mine", "FLUSHALL", "SET theirs 1"))
        self.assertCountEqual(self.call("KEYS *"), [b"mine", b"theirs"])

    def test_a_short_command_after_a_preamble_is_not_taken_for_a_truncated_one(self):
        for flags in ((), ("--allow-truncated",)):
            self.call("FLUSHALL")
            self.load(DUMP.read_bytes() + encode("SET last 1"), *flags)
            self.assertEqual(self.call("GET last"), b"1")

    def test_damage_is_located_and_nothing_is_imported(self):
        whole = DUMP.read_bytes()
        in_key = whole.index(b"\x06intset") + 10
        for data, message in (
                (whole[:in_key], r'offset \d+, in key "intset" of database 0: the data ends early'),
                (whole.replace(b"no name", b"no game"), f"offset {len(whole)}: the checksum"),
                (b"REDIS00x9", "offset 0: not the header of an RDB file"),
                (b"", "offset 0: the file is empty"),
                (encode("SET a 1") + b"garbage\r\n", "offset 27: neither RDB data nor a command"),
                (encode("SET a 1", "LPUSH a 1"),
                 'offset 27: the command "LPUSH" failed .WRONGTYPE')):
            self.assertRegex(self.load(data, code=1), message)
        self.assertEqual(describe(self.call), {"libraries": []})

    def test_a_truncated_aof_loads_only_on_request_and_without_its_last_transaction(self):
        data = encode("SET a 1", "MULTI", "INCR a", "SET b 1", "EXEC")[:-3]
        self.assertIn("offset 27: the file ends within this transaction", self.load(data, code=1))
        self.load(data, "--allow-truncated")
        self.assertEqual(self.call("MGET a b"), [b"1", None])

    def test_unsupported_keys_are_named_and_skipped_only_on_request(self):
        path = FIXTURES / "redis-8.8/unsupported.rdb"
        array = base64.b64decode(expected("redis-8.8")["array"])
        with self.assertRaisesRegex(redis.ResponseError, '"k" has an unsupported type: array'):
            self.call("RESTORE k 0", array)
        output = self.load(path, code=1)
        self.assertIn('key "array" of database 0: array', output)
        self.assertIn('key "vectors" of database 0: module type vectorset', output)
        self.assertEqual(self.call("DBSIZE"), 0)
        commands = encode("TS.ADD j 1 1", "SET k 1", "RENAME j k")
        commands += encode(("RESTORE", "r", 0, array))
        commands += encode("SELECT 1", "SET c 1", "SELECT 0", "COPY array c DB 1 REPLACE")
        commands += encode("SELECT 16", "SET far 1")
        output = self.load(path.read_bytes() + commands, "--skip-unsupported")
        self.assertIn('key "c" of database 1: copied from "array"', output)
        self.assertIn("imported 1 key; skipped 0 expired, 0 existing, 7 unsupported", output)
        self.assertEqual(self.call("KEYS *"), [b"plain"])

    def test_an_unknown_command_that_changes_supported_keys_is_never_skipped(self):
        for unknown in ("TRIMSLOTS RANGES 1 0 16383", "RENAMED-DEL k", "RENAMED-FLUSHALL"):
            output = self.load(encode("SET k 1", unknown), "--skip-unsupported", code=1)
            self.assertIn(f'offset 27: the command "{unknown.split()[0]}" is not supported', output)
        self.assertEqual(self.call("DBSIZE"), 0)

    def test_existing_keys_are_replaced_only_on_request(self):
        self.call("SET list mine")
        self.assertIn('such as "list"', self.load(DUMP, code=1))
        self.load(DUMP, "--keep-existing")
        self.assertEqual(self.call("GET list"), b"mine")
        self.load(DUMP, "--replace")
        self.assertEqual(describe(self.call), expected("redis-7.0")["dump.rdb"])

    def test_a_dry_run_counts_and_shows_a_bar_on_a_terminal(self):
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, terminal)
        summary = subprocess.check_output(
            command_line("import", "--dry-run", DUMP, *url(self.node.port)), stderr=terminal)
        self.assertIn(b"database 15: 1 key (string 1)", summary)
        shown = b""
        while b"####] 100%" not in shown:
            self.assertTrue(select.select([screen], [], [], 60)[0], shown)
            shown += os.read(screen, 4096)
        self.assertEqual(self.call("DBSIZE"), 0)

    def test_import_and_export_need_access_to_all_keys(self):
        self.call("ACL SETUSER mover on nopass alldbs +@all ~app:* (alldbs +get)")
        self.assertIn("NOPERM", self.load(DUMP, "--user", "mover", code=1))
        self.assertIn("NOPERM", self.export("--user", "mover", code=1))
        self.call("ACL SETUSER mover -@all +import +select +replconf +sync allkeys")
        self.load(DUMP, "--user", "mover")
        self.export("--user", "mover")

    def test_cluster_mode_refuses_other_databases(self):
        (self.node,) = self.running.metastore(name="clustered", extra=["--cluster-enabled", "yes"])
        self.assertIn("not allowed in cluster mode", self.load(DUMP, code=1))


class ExportTest(Case):
    def redis_cli(self, *args):
        return subprocess.run(["redis-cli", "-p", str(self.node.port), *args], check=True,
                              capture_output=True, timeout=60).stdout

    def test_each_server_loads_its_data_again(self):
        for name in BINARIES:
            with self.subTest(name):
                self.clear()
                self.load(FIXTURES / name / "dump.rdb")
                self.export("--target", name)
                self.assertEqual(describe(Client(self.real(name))), expected(name)["dump.rdb"])

    def test_keys_of_many_chunks_go_in_and_come_out_through_redis_cli(self):
        source = Client(self.real("redis-7.0"))
        source("SET random", random.Random(1).randbytes(700_000), "PXAT", YEAR_2100_MS)
        source("SET compressed", "".join(f"line {i % 900} " for i in range(90_000)))
        source("EVAL", """for i = 1, 2500 do
            redis.call('RPUSH', 'list', i) redis.call('SADD', 'set', i)
            redis.call('HSET', 'hash', i, i) redis.call('ZADD', 'zset', -i, i)
            redis.call('XADD', 'stream', i, 'f', i) end""", 0)
        source("XGROUP CREATE stream g 0")
        for consumer in "bab":
            source(f"XREADGROUP GROUP g {consumer} COUNT 400 STREAMS stream >")
        source("SAVE")
        self.load(self.directory / "dump.rdb")
        os.remove(self.directory / "dump.rdb")
        self.redis_cli("--rdb", self.directory / "dump.rdb")
        self.assertEqual(describe(Client(self.real("redis-7.0"))), describe(source))

    def test_functions_rdb_has_only_the_libraries(self):
        self.load(DUMP)
        piped = self.redis_cli("--functions-rdb", "-")
        self.assertIn("function libraries: 1\ndry run: 0 keys", self.load(piped, "--dry-run"))

    def test_sync_announces_the_size_to_a_client_without_end_marks(self):
        self.call("SET k v")
        with socket.create_connection((servers.HOST, self.node.port), 60) as connection:
            connection.sendall(encode("REPLCONF rdb-only 1", "SYNC"))
            with connection.makefile("rb") as replies:
                self.assertEqual(replies.readline(), b"+OK\r\n")
                data = replies.read(int(replies.readline()[1:]))
        self.assertIn("dry run: 1 key", self.load(data, "--dry-run"))

    def test_an_older_target_loses_state_only_on_request(self):
        self.load(FIXTURES / "redis-8.8/dump.rdb")
        self.assertRegex(self.export("--target", "redis-7.0", code=1), 'key ".*--allow-loss')
        self.assertEqual(os.listdir(self.directory), [])
        self.assertIn("RDB version 14", self.export())
        self.export("--target", "redis-7.0", "--allow-loss")
        old = Client(self.real("redis-7.0"))
        self.assertEqual(old("HLEN fields"), 3)
        self.assertIn([b"released", b"2"], old("XPENDING stream group")[3])

    def test_a_backup_exports_the_data_of_its_time(self):
        self.load(DUMP)
        archive = self.directory / "archive"
        self.tool("backup", "--output", archive, *url(self.node.port))
        self.clear()
        self.tool("export", "--from", archive, "--output", self.directory / "dump.rdb")
        loaded = describe(Client(self.real("redis-7.0")))
        self.assertEqual(loaded, expected("redis-7.0")["dump.rdb"])


class FailureTest(Case):
    NODES = 3
    ELEMENTS = [b"%08d" % i * 1000 for i in range(400)]

    def start_import(self):
        """Returns an import that has sent half of its key, through a relay that then waits."""
        path = self.directory / "list.rdb"
        path.write_bytes(list_file(self.ELEMENTS))
        self.relay = self.enterContext(Relay()).forward(0, self.node.port)
        self.relay.limit_bytes = half = path.stat().st_size // 2
        process = subprocess.Popen(command_line("import", path, *url(self.relay.port)),
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(process.kill)
        until(lambda: self.relay.carried_bytes >= half or process.poll() is not None)
        self.assertIsNone(process.poll())
        self.assertEqual(self.call("DBSIZE"), 0)
        return process

    def resume_relay(self):
        self.relay.targets[self.relay.port] = [self.node.port]
        self.relay.limit_bytes = math.inf

    def test_an_interrupted_import_leaves_no_part_of_a_key(self):
        process = self.start_import()
        process.send_signal(signal.SIGTERM)
        self.resume_relay()
        self.assertIn("interrupted. Imported at least 0 of 1 key", process.communicate()[0])
        self.assertEqual(process.returncode, 1)
        self.assertEqual(self.call("KEYS *"), [])

    def test_the_import_resumes_within_a_key_after_the_leader_is_killed(self):
        process = self.start_import()
        leader, self.node, stopped = by_role(self.nodes)
        self.running.stop([stopped])
        self.running.kill(leader)
        self.assertIn(" 0 keys", self.tool("check", "--data-dir", stopped.data))
        self.nodes[:] = [self.node, self.running.restart(stopped), self.running.restart(leader)]
        self.resume_relay()
        self.assertIn("imported 1 key;", process.communicate()[0])
        for node in self.nodes:
            self.assertTrue(Client(node)("LRANGE big 0 -1") == self.ELEMENTS)


if __name__ == "__main__":
    unittest.main()
