"""JSON documents and Bloom filters work wherever a key can appear, and indexes follow them.

Each test runs on a packed and a paged value of both types. After it, every node's index must agree
with the documents, and the nodes must have equal digests.
"""

import json
import unittest
from dataclasses import dataclass

import redis

import backup_support
import servers
from support.clients import Client
from support.resp import dictionary
from support.waiting import by_role, until

INDEX = "FT.CREATE docs ON JSON PREFIX 1 k: SCHEMA $.n AS n NUMERIC $.tags[*] AS tag TAG".split()
CALL = "return redis.call(unpack(ARGV))"
OPTIONS = "--script-steps 1000000000000000 --log-retain 0 --log-flush 1mb".split()


@dataclass
class Document:
    key: str
    rows: int
    type = b"ReJSON-RL"

    def create(self, client):
        rows = [{"id": row, "text": f"{row:0100}"} for row in range(self.rows)]
        client("JSON.SET", self.key, "$", json.dumps({"n": 0, "tags": ["a"], "rows": rows}))

    def change(self, key=None):
        return "JSON.NUMINCRBY", key or self.key, "$.n", 1

    def contents(self, client, key=None):
        return client("JSON.GET", key or self.key)

    def read(self):
        return "JSON.GET", self.key, "$.n"


@dataclass
class Filter:
    key: str
    capacity: int
    changes: int = 0
    type = b"MBbloom--"

    def create(self, client):
        """The items need a second layer."""
        client("BF.RESERVE", self.key, 0.000001, self.capacity)
        client("BF.MADD", self.key, *range(self.capacity + 1))

    def change(self, key=None):
        self.changes += 1
        return "BF.ADD", key or self.key, f"item {self.changes}"

    def contents(self, client, key=None):
        key, cursor, chunks = key or self.key, 0, []
        while client("EXISTS", key) and (cursor or not chunks):
            cursor, chunk = client("BF.SCANDUMP", key, cursor)
            chunks.append(chunk)
        return b"".join(chunks) or None

    def read(self):
        return "BF.EXISTS", self.key, 0


PACKED = [Document("k:small-document", 1), Filter("k:small-filter", 10)]
PAGED = [Document("k:large-document", 600), Filter("k:large-filter", 2000)]
VALUES = PACKED + PAGED
KEYS = [value.key for value in VALUES]


def snapshot(client):
    return [value.contents(client) for value in VALUES]


class ModuleTypesTest(backup_support.BackupCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(servers.Servers())
        cls.nodes = cls.cluster.metastore(3, extra=OPTIONS)

    def setUp(self):
        super().setUp()
        self.nodes[:] = by_role(self.nodes)
        self.client, self.other = self.connect(self.nodes[0]), self.connect(self.nodes[1])
        self.client("FLUSHALL")
        if not self.client("FT._LIST"):
            self.client(*INDEX)
        for value in VALUES:
            value.create(self.client)

    def tearDown(self):
        clients = [self.connect(node) for node in self.nodes]
        for client in clients:
            self.assert_index_agrees(client)
        self.assertEqual(len({client("DEBUG", "DIGEST") for client in clients}), 1)

    def connect(self, node):
        return self.enterContext(Client(node))

    def configure(self, option, value):
        self.addCleanup(self.client, "CONFIG", "SET", *self.client("CONFIG", "GET", option))
        self.client("CONFIG", "SET", option, value)

    def search(self, client, query):
        total, *keys = client("FT.SEARCH", "docs", query, "NOCONTENT", "LIMIT", 0, 100)
        self.assertEqual(total, len(keys))
        return sorted(keys)

    def assert_index_agrees(self, client):
        numbers = {key: int(client("JSON.GET", key, ".n")) for key in client("KEYS", "k:*")
                   if client("TYPE", key) == Document.type}
        for query in ("*", "@tag:{a}", "@n:[-inf +inf]"):
            self.assertEqual(self.search(client, query), sorted(numbers))
        for number in {0, *numbers.values()}:
            self.assertEqual(self.search(client, f"@n:[{number} {number}]"),
                             sorted(key for key in numbers if numbers[key] == number))

    def assert_checks_clean(self, node):
        archive = self.directory / "checked"
        self.tool("backup", "--url", backup_support.url(node), "--output", archive)
        self.assertIn("clean", self.tool("check", "--from", archive))

    def test_keys_describe_themselves(self):
        for value in VALUES:
            self.assertEqual(self.other("TYPE", value.key), value.type)
            _, keys = self.other("SCAN", 0, "COUNT", 1000, "TYPE", value.type)
            self.assertCountEqual(keys, [v.key.encode() for v in VALUES if v.type == value.type])
            self.assertEqual(self.other("OBJECT", "ENCODING", value.key), b"raw")
            self.assertEqual(self.other("OBJECT", "REFCOUNT", value.key), 1)
            self.assertGreater(self.other("MEMORY", "USAGE", value.key),
                               len(value.contents(self.other)) / 2)
            for command in ("GET", "HLEN", "LLEN"):
                self.assertRaisesRegex(redis.ResponseError, "WRONGTYPE", self.other, command,
                                       value.key)

    def test_a_ttl_outlasts_changes_and_then_removes_the_key(self):
        for value in VALUES:
            self.client("EXPIRE", value.key, 1000)
            deadline = self.client("PEXPIRETIME", value.key)
            self.client(*value.change())
            self.assertEqual(self.other("PEXPIRETIME", value.key), deadline)
        self.assert_index_agrees(self.other)
        self.client("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        self.addCleanup(self.client, "DEBUG", "SET-ACTIVE-EXPIRE", 1)
        for key in KEYS:
            self.client("PEXPIRE", key, 1)
        until(lambda: self.other("EXISTS", *KEYS) == 0)
        self.assertEqual(snapshot(self.other), [None] * len(VALUES))
        self.assert_index_agrees(self.other)
        for value in PAGED:
            value.create(self.client)
            self.assertEqual(self.other("TTL", value.key), -1)
        self.client("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        until(lambda: self.other("DBSIZE") == len(PAGED))

    def test_copies_are_equal_and_independent(self):
        for value in VALUES:
            original = value.contents(self.client)
            self.assertEqual(self.client("COPY", value.key, "k:copy", "REPLACE"), 1)
            self.client("RESTORE", "k:restored", 0, self.other("DUMP", value.key), "REPLACE")
            for key in ("k:copy", "k:restored"):
                self.assertEqual(value.contents(self.other, key), original)
                self.assertEqual(self.other("DEBUG", "DIGEST-VALUE", key),
                                 self.other("DEBUG", "DIGEST-VALUE", value.key))
                self.client(*value.change(key))
                self.assertNotEqual(value.contents(self.other, key), original)
            self.assertEqual(value.contents(self.other), original)
            self.assert_index_agrees(self.other)

    def test_values_move_between_names_and_databases(self):
        elsewhere = self.connect(self.nodes[2])
        elsewhere("SELECT", 1)
        for value in VALUES:
            original = value.contents(self.client)
            for old, new in ((value.key, "unindexed"), ("unindexed", "k:moved")):
                self.client("RENAME", old, new)
                self.assertEqual(value.contents(self.other, new), original)
                self.assertIsNone(value.contents(self.other, old))
                self.assert_index_agrees(self.other)
            self.assertEqual(self.client("MOVE", "k:moved", 1), 1)
            self.assertEqual(value.contents(elsewhere, "k:moved"), original)
            self.assert_index_agrees(self.other)
            elsewhere(*value.change("k:moved"))
            self.assertEqual(elsewhere("MOVE", "k:moved", 0), 1)
            self.assert_index_agrees(self.other)

    def test_transactions_see_their_own_writes_and_watch_sees_those_of_others(self):
        for value in VALUES:
            self.client("WATCH", value.key)
            self.other(*value.change())
            changed = value.contents(self.other)
            self.assertIsNone(self.client.transaction(value.change()))
            self.assertEqual(value.contents(self.other), changed)
            self.client("WATCH", value.key)
            self.other(*value.read())
            *_, found = self.client.transaction(
                value.change(), ["FT.SEARCH", "docs", "@n:[2 2]", "NOCONTENT"])
            self.assertNotEqual(value.contents(self.other), changed)
            self.assertEqual(value.key.encode() in found, isinstance(value, Document))

    def test_a_script_changes_values_unless_it_is_killed(self):
        for value in VALUES:
            original = value.contents(self.client)
            self.client("EVAL", CALL, 0, *value.change())
            self.assertNotEqual(value.contents(self.other), original)
            self.assertEqual(self.other("EVAL_RO", CALL, 0, *value.read()),
                             self.other(*value.read()))
        before = snapshot(self.client)
        calls = " ".join(f"redis.call({json.dumps(value.change())[1:-1]})" for value in VALUES)
        self.client.send("EVAL", f"""{calls} redis.call('COPY', KEYS[1], 'k:copy')
            redis.call('DEL', KEYS[1]) redis.call('FT.DROPINDEX', 'docs')
            while true do redis.call('EXISTS', 'k:copy') end""", 1, PAGED[0].key)
        until(lambda: b"running_script:" in self.other("INFO", "scripts"))
        self.assert_index_agrees(self.other)
        self.other("SCRIPT", "KILL")
        self.assertRaisesRegex(redis.ResponseError, "killed", self.client.read)
        self.assertEqual(snapshot(self.other), before)
        self.assertEqual(self.other("EXISTS", "k:copy"), 0)

    def test_once_and_revisions_guard_writes(self):
        for value in VALUES:
            first = self.client("REVISION", value.key)
            once = "ONCE", value.key, *value.change()
            reply = self.client(*once)
            second, changed = self.other("REVISION", value.key), value.contents(self.other)
            self.assertGreater(second, first)
            self.assertEqual(self.other(*once), reply)
            self.assertRaisesRegex(redis.ResponseError, "revision", self.other,
                                   "IFREV", value.key, first, *value.change())
            self.assertEqual(value.contents(self.other), changed)
            self.other("IFREV", value.key, second, *value.change())
            self.assertNotEqual(value.contents(self.other), changed)

    def test_events_invalidations_and_the_change_stream_report_changes(self):
        self.configure("notify-keyspace-events", "Egd")
        self.configure("change-stream", "changes")
        events, invalidations = self.connect(self.nodes[0]), self.connect(self.nodes[1])
        events("PSUBSCRIBE", "__keyevent@0__:*")
        self.other("DBSIZE")  # A follower that is behind would invalidate all keys.
        self.other("CLIENT", "TRACKING", "ON", "REDIRECT", invalidations("CLIENT", "ID"))
        invalidations("SUBSCRIBE", "__redis__:invalidate")
        for value in VALUES:
            key = value.key.encode()
            self.other(*value.read())
            self.client(*value.change())
            self.assertEqual(invalidations.read()[2], [key])
            ((_, entry),) = self.client("XREVRANGE", "changes", "+", "-", "COUNT", 1)
            self.assertEqual(dictionary(entry), {
                b"db": b"0", b"key": key, b"event": b"set", b"type": value.type,
                b"revision": b"%d" % self.client("REVISION", key)})
            self.client("DEL", key)
            for name in [b"json.numincrby"] * isinstance(value, Document) + [b"del"]:
                self.assertEqual(events.read()[2:], [b"__keyevent@0__:" + name, key])

    def test_eviction_removes_values_and_their_index_rows(self):
        PACKED[0].create(self.client)
        for key in KEYS[1:]:
            self.client("EXPIRE", key, 1000)
        self.configure("maxmemory-policy", "volatile-random")
        self.configure("maxmemory", 1)
        until(lambda: self.other("DBSIZE") == 1)
        self.assertEqual(self.search(self.other, "*"), [KEYS[0].encode()])
        for value in PAGED:
            self.assertRaisesRegex(redis.ResponseError, "OOM|maxmemory", value.create, self.client)

    def test_a_restored_backup_has_the_values_and_a_working_index(self):
        archive = self.directory / "archive"
        self.tool("backup", "--url", backup_support.url(self.nodes[0]), "--output", archive)
        self.restore("--from", archive)
        restored = self.connect(self.servers.all[-1])
        self.assertEqual(snapshot(restored), snapshot(self.client))
        restored(*PAGED[0].change())
        self.assert_index_agrees(restored)

    def test_a_follower_gets_values_and_indexes_from_a_snapshot(self):
        def raft(client, name):
            return int(client("INFO", "raft").split(b"raft_%s:" % name)[1].split()[0])

        def truncated():
            self.client("SET", "filler", bytes(1 << 20))
            for client in (self.client, self.other):
                client("DEBUG", "RELOAD")
            return all(raft(client, b"log_first") > last + 1
                       for client in (self.client, self.other))

        self.cluster.kill(self.nodes[2])
        last = raft(self.client, b"log_last")
        self.client("FT.CREATE", "later", "ON", "JSON", "SCHEMA", "$.n", "AS", "n", "NUMERIC")
        self.addCleanup(self.client, "FT.DROPINDEX", "later")
        for value in VALUES:
            self.client(*value.change())
        until(truncated)
        self.nodes[2] = self.cluster.restart(self.nodes[2])
        late = self.connect(self.nodes[2])
        until(lambda: late("DBSIZE"), ignoring=redis.ResponseError)
        self.assertEqual(snapshot(late), snapshot(self.client))
        late(*PAGED[0].change())
        self.assertEqual(late("FT.SEARCH", "later", "@n:[2 2]", "NOCONTENT"),
                         [1, PAGED[0].key.encode()])

    def test_deletions_and_flushes_leave_no_rows_behind(self):
        def reclaimed():
            backlogs = redis.Redis(servers.HOST, self.nodes[0].port).info("stats")
            return not any(count for name, count in backlogs.items()
                           if name.startswith("backlog_") and name != "backlog_tombstones")

        self.assert_checks_clean(self.nodes[1])
        for removal in (["DEL", *KEYS], ["MSET", *(word for key in KEYS for word in (key, "v"))],
                        ["FLUSHDB"]):
            self.client(*removal)
            self.assertEqual(self.client("SCAN", 0, "COUNT", 1000, "TYPE", Document.type)[1], [])
            until(reclaimed)
            self.assert_checks_clean(self.nodes[1])
            self.client("UNLINK", *KEYS)
            for value in VALUES:
                value.create(self.client)
        if not self.client("FT._LIST"):
            self.client(*INDEX)


if __name__ == "__main__":
    unittest.main()
