"""Unusual files that Redis or Valkey load, and newer RDB versions, in import and RESTORE.

A real server first loads each hand-made file, which shows that the test has its format right.
"""

import struct
import unittest

import redis

import servers
from file_support import Case
from redis_fixtures import YEAR_2100_MS
from support.clients import Client
from support.resp import encode
from support.waiting import until

REDIS, VALKEY = "redis-8.8", "valkey-9.1"
UNKNOWN_TYPE = b"\x63"


def text(value):
    return bytes([len(value)]) + value


def string(key, value=b"value"):
    return b"\x00" + text(key) + text(value)


def keyed(key, value):
    return value[:1] + text(key) + value[1:]


def rdb(header, *items, checksum=0):
    return header + b"\xfe\x00" + b"".join(items) + b"\xff" + struct.pack("<Q", checksum)


def listpack(*elements):
    """Of short strings and 64-bit integers."""
    body = b""
    for element in elements:
        is_number = isinstance(element, int)
        encoded = struct.pack("<Bq", 0xf4, element) if is_number else (
            bytes([0x80 | len(element)]) + element)
        body += encoded + bytes([len(encoded)])
    packed = struct.pack("<IH", len(body) + 7, len(elements)) + body + b"\xff"
    return struct.pack(">H", 0x4000 | len(packed)) + packed


def payload(value, version):
    covered = value + struct.pack("<H", version)
    crc = 0
    for byte in covered:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95ac9329ac4bc9b5 if crc & 1 else 0)
    return covered + struct.pack("<Q", crc)


def stream(length, last_ms):
    """With the one entry 7-0, and these counters."""
    node = listpack(1, 0, 1, b"f", 0, 2, 0, 0, b"v", 4)
    return b"\x0f\x01" + text(struct.pack(">QQ", 7, 0)) + node + bytes([length, last_ms, 0, 0])


# In each of these hashes, `f` expires in the year 2100 and `g` never does.
EARLY_REDIS_HASH = (b"\x16\x02\x81" + struct.pack(">Q", YEAR_2100_MS) + b"\x01f\x01v"
                    + b"\x00\x01g\x01w")
EARLY_REDIS_LISTPACK = b"\x17" + listpack(b"f", b"v", YEAR_2100_MS, b"g", b"w", 0)
VALKEY_HASH = (b"\x16\x02\x01f\x01v" + struct.pack("<q", YEAR_2100_MS)
               + b"\x01g\x01w" + struct.pack("<q", -1))


class FormatsCase(Case):
    def loaded_by(self, name, content, *options, file="dump.rdb"):
        (self.directory / file).write_bytes(content)
        return Client(self.real(name, "--sanitize-dump-payload", "no", *options))

    def follow(self, name):
        source = self.real(name, "--sanitize-dump-payload", "no", "--repl-diskless-sync", "no")
        self.call(f"REPLICAOF {servers.HOST} {source.port}")
        self.addCleanup(self.call, "REPLICAOF NO ONE FORCE")
        return Client(source)

    def assert_hash(self, call, key):
        self.assertEqual(call(f"HMGET {key} f g"), [b"v", b"w"])
        self.assertEqual(call(f"HPEXPIRETIME {key} FIELDS 2 f g"), [YEAR_2100_MS, -1])

    def assert_needs(self, option, content, message, keys):
        """The file is refused whole, with the option's name, and gives `keys` with the option."""
        self.clear()
        self.assertRegex(self.load(content, code=1), f"(?s){message}.*{option}")
        self.assertEqual(self.call("DBSIZE"), 0)
        output = self.load(content, option)
        self.assertCountEqual(self.call("KEYS *"), keys)
        return output


class RdbTest(FormatsCase):
    def test_the_counters_of_a_stream_follow_its_entries(self):
        content = rdb(b"REDIS0009", keyed(b"long", stream(2, 7)), keyed(b"short", stream(0, 7)),
                      keyed(b"early", stream(1, 3)), keyed(b"right", stream(1, 7)))
        self.assertEqual(self.loaded_by(VALKEY, content)("DBSIZE"), 4)
        output = self.load(content)
        self.assertIn('key "long" of database 0: corrected counters', output)
        self.assertEqual(output.count("corrected"), 3)
        self.call("RESTORE restored 0", payload(stream(2, 3), 9))
        for key in ("long", "short", "early", "right", "restored"):
            self.assertEqual(self.call("DUMP", key), self.call("DUMP right"), key)
            self.assertEqual(self.call("XLEN", key), 1)

    def test_field_ttls_of_the_candidates_of_redis_7_4(self):
        content = rdb(b"REDIS0012", keyed(b"a", EARLY_REDIS_HASH),
                      keyed(b"b", EARLY_REDIS_LISTPACK))
        self.load(content)
        for call in (self.loaded_by(REDIS, content), self.call):
            self.assert_hash(call, "a")
            self.assert_hash(call, "b")

    def test_field_ttls_are_restored_under_any_label(self):
        self.assert_hash(self.loaded_by(VALKEY, rdb(b"VALKEY080", keyed(b"h", VALKEY_HASH))), "h")
        cases = [(value, version) for version in (6, 11, 12, 14)
                 for value in (VALKEY_HASH, EARLY_REDIS_HASH, EARLY_REDIS_LISTPACK)]
        for value, version in [*cases, (VALKEY_HASH, 80), (VALKEY_HASH, 81)]:
            with self.subTest(value=value, version=version):
                self.call("RESTORE h 0", payload(value, version), "REPLACE")
                self.assert_hash(self.call, "h")
                with self.assertRaisesRegex(redis.ResponseError, "Bad data format"):
                    self.call("RESTORE h 0", payload(value[:-1], version), "REPLACE")

    def test_field_ttls_of_valkey_in_files_with_older_labels(self):
        restore = encode(("RESTORE", "h", 0, payload(VALKEY_HASH, 11)))
        for content in (rdb(b"REDIS0011", keyed(b"h", VALKEY_HASH)), restore,
                        rdb(b"REDIS0012", b"\xfa" + text(b"valkey-ver") + text(b"9.0.0"),
                            keyed(b"h", VALKEY_HASH))):
            self.clear()
            self.load(content)
            self.assert_hash(self.call, "h")

    def test_a_newer_version_is_read_as_far_as_its_types_are_known(self):
        for header, value in ((b"REDIS0015", EARLY_REDIS_HASH), (b"REDIS0080", EARLY_REDIS_HASH),
                              (b"VALKEY081", VALKEY_HASH)):
            self.clear()
            self.assertIn("is newer than", self.load(rdb(header, keyed(b"h", value))))
            self.assert_hash(self.call, "h")
        for item, place in ((keyed(b"new", UNKNOWN_TYPE), 'key "new" of database 0'),
                            (b"\xe0\xff", r"offset \d+")):
            content = rdb(b"REDIS0015", string(b"before"), item, string(b"after"))
            output = self.assert_needs("--drop-unreadable-tail", content,
                                       place + r": the unknown type \d+ of RDB version 15",
                                       [b"before"])
            self.assertIn("only the 1 key before it", output)

    def test_no_command_is_replayed_on_half_of_a_base_file(self):
        (self.directory / "base").write_bytes(rdb(b"REDIS0015", keyed(b"new", UNKNOWN_TYPE)))
        (self.directory / "more").write_bytes(encode("INCR counter"))
        (self.directory / "a.manifest").write_text("file base seq 1 type b\n"
                                                   "file more seq 1 type i\n")
        self.assertIn("Nothing was imported",
                      self.load(self.directory, "--drop-unreadable-tail", code=1))

    def test_restore_reads_the_known_types_of_a_newer_version(self):
        self.call("RESTORE k 0", payload(b"\x00\x01v", 15))
        self.assertEqual(self.call("GET k"), b"v")
        with self.assertRaisesRegex(redis.ResponseError, "type 99 of RDB version 15"):
            self.call("RESTORE new 0", payload(UNKNOWN_TYPE, 15))

    def test_a_wrong_checksum(self):
        content = rdb(b"REDIS0011", string(b"k"), checksum=1)
        self.assertEqual(self.loaded_by(REDIS, content, "--rdbchecksum", "no")("DBSIZE"), 1)
        self.assert_needs("--ignore-checksum", content, "the checksum does not match", [b"k"])

    def test_bytes_after_the_end(self):
        content = rdb(b"REDIS0011", string(b"k")) + b"left over"
        self.assertEqual(self.loaded_by(REDIS, content)("DBSIZE"), 1)
        self.assert_needs("--drop-unreadable-tail", content, "neither RDB data", [b"k"])

    def test_key_metadata_of_modules_is_ignored(self):
        may_be_ignored = struct.pack("<I", 0x01020301)
        metadata = b"\xf3\x01" + may_be_ignored + b"\x02\x07\x05" + text(b"note") + b"\x00"
        content = rdb(b"REDIS0013", b"\xfc" + struct.pack("<q", YEAR_2100_MS), metadata,
                      string(b"a"), metadata, string(b"b"))
        self.assertEqual(self.load(content).count("ignoring the metadata"), 1)
        for call in (self.loaded_by(REDIS, content), self.call):
            self.assertEqual([call("PEXPIRETIME", key) for key in "ab"], [YEAR_2100_MS, -1])

    def test_keys_of_an_unfinished_slot_migration_stay_with_their_owner(self):
        slot_of_a = struct.pack(">H", 0x4000 | 15495)
        job = b"\xf3" + text(b"1" * 40) + b"\x01" + slot_of_a + slot_of_a
        content = rdb(b"VALKEY080", job, string(b"a"), string(b"b"))
        (bus_port,) = self.running.ports(1)
        peer = self.loaded_by(VALKEY, content, "--cluster-enabled", "yes",
                              "--cluster-port", str(bus_port))
        self.assertIn(b"b", peer("KEYS *"))
        self.assert_needs("--skip-unsupported", content,
                          '"a" of database 0: string of an unfinished slot migration', [b"b"])

    def test_a_library_that_does_not_load(self):
        content = rdb(b"REDIS0011", b"\xf5" + text(b"#!js name=other\n"), string(b"k"))
        output = self.assert_needs("--skip-unsupported", content, "does not load", [b"k"])
        self.assertIn('"#!js name=other"', output)

    def test_a_live_import_corrects_a_stream(self):
        (self.directory / "dump.rdb").write_bytes(rdb(b"REDIS0009", keyed(b"s", stream(2, 7))))
        self.follow(VALKEY)
        until(lambda: self.call("XLEN s") == 1)


class AofTest(FormatsCase):
    def loaded_by_redis(self, content):
        return self.loaded_by(REDIS, content, "--appendonly", "yes",
                              "--aof-load-corrupt-tail-max-size", "4096", file="appendonly.aof")

    def test_zeros_at_the_end_count_as_truncation(self):
        whole, last = encode("SET a 1"), encode("SET b 12345")
        self.assertEqual(self.loaded_by_redis(whole + bytes(600))("KEYS *"), [b"a"])
        for tail in (bytes(1), bytes(600_000), last[:2] + bytes(2000), last[:-5] + bytes(5),
                     encode("MULTI") + last + bytes(9)):
            output = self.assert_needs("--allow-truncated", whole + tail,
                                       "offset 27: the file ends within", [b"a"])
            self.assertIn(f"the last {len(tail)} bytes", output)

    def test_zeros_after_an_rdb_file_are_padding_unless_it_begins_an_aof(self):
        file = rdb(b"REDIS0011", string(b"a"))
        self.assertEqual(self.loaded_by(REDIS, file + bytes(400))("KEYS *"), [b"a"])
        self.clear()
        self.assertIn("400 bytes follow the RDB file; they are zeros", self.load(file + bytes(400)))
        self.assertEqual(self.call("KEYS *"), [b"a"])
        self.assert_needs("--drop-unreadable-tail", file + bytes(400) + encode("SET b 1"),
                          "are not commands", [b"a"])
        base = rdb(b"REDIS0011", b"\xfa" + text(b"aof-base") + text(b"1"), string(b"a"))
        self.assert_needs("--allow-truncated", base + bytes(400), "the file ends within", [b"a"])

    def test_commands_after_damage_are_dropped_only_by_their_own_option(self):
        tail = encode("MULTI", "SET b 1") + bytes(100) + encode("EXEC", "SET c 1")
        content = encode("SET a 1") + tail
        self.assertEqual(self.loaded_by_redis(content)("KEYS *"), [b"a"])
        self.assertIn(f"drops the last {len(tail)} bytes",
                      self.load(content, "--allow-truncated", code=1))
        self.assert_needs("--drop-unreadable-tail", content, "neither RDB data", [b"a"])

    def test_failed_commands(self):
        content = encode("SET a 1", *["LPUSH a 1"] * 101, "SET b 1")
        self.assertEqual(self.loaded_by_redis(content)("DBSIZE"), 2)
        output = self.assert_needs("--skip-failed-commands", content, "WRONGTYPE", [b"a", b"b"])
        self.assertEqual(output.count('the command "LPUSH" failed'), 100)
        self.assertIn("commands skipped: 101", output)


class ChangeStreamTest(FormatsCase):
    def setUp(self):
        super().setUp()
        self.call("CONFIG SET change-stream changes")
        self.addCleanup(self.call, "CONFIG SET change-stream", "")

    def test_an_export_loads_into_a_cluster_that_has_its_own_stream(self):
        self.call("MSET", *(word for i in range(1500) for word in (f"key{i}", "v")))
        self.export()
        for flags in ((), ("--replace",)):
            self.clear()
            before = self.call("XLEN changes")
            output = self.load(self.directory / "dump.rdb", *flags)
            self.assertIn("imported 1500 keys", output)
            self.assertIn("left out the change stream", output)
            self.assertEqual(self.call("XLEN changes"), before + 1500)

    def test_an_export_with_an_empty_stream(self):
        self.call("XTRIM changes MAXLEN 0")
        self.export()
        self.assertIn("left out the change stream", self.load(self.directory / "dump.rdb"))

    def test_a_redis_that_has_loaded_an_export_can_be_followed(self):
        self.call("SET old 1")
        self.export()
        self.clear()
        source = self.follow(REDIS)
        until(lambda: self.call("GET old"))
        source("SET new 1")
        until(lambda: self.call("GET new"))

    def test_another_stream_of_that_name_is_a_conflict(self):
        output = self.load(rdb(b"REDIS0009", keyed(b"changes", stream(1, 7))), "--replace", code=1)
        self.assertIn('"changes" is the change stream, and was not replaced', output)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
