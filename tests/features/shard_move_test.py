"""A slot move carries every type to another shard, and follows the writes that arrive meanwhile.

SHARD_STREAM_MB sets the size of the busy stream, for example to 2048.
"""

import os
import threading
import time
import unittest

import redis

import servers
from support.clients import connect, unconverted
from support.shards import Sharded, slot_of, tag_in
from support.waiting import leader_of, until

STREAM_MB = int(os.environ.get("SHARD_STREAM_MB", "4"))
ENTRY = "x" * 1000


def commands_for_all_types(tag):
    many = range(300)
    yield "SET", tag + "short", "v", "EX", 10_000
    yield "SET", tag + "long", "s" * 300_000
    yield "SETBIT", tag + "sparse", 80_000_000, 1
    yield "PFADD", tag + "hll", *many
    for name, numbers in ("packed", range(3)), ("paged", many):
        key = tag + name
        yield "RPUSH", key + "list", *numbers
        yield "SADD", key + "set", *numbers
        yield "ZADD", key + "zset", *(part for n in numbers for part in (n, f"m{n}"))
        yield "HSET", key + "hash", *(part for n in numbers for part in (n, "v" * (3 * n)))
        yield "HEXPIRE", key + "hash", 10_000, "FIELDS", 2, 0, 1
        yield "JSON.SET", key + "json", "$", str([[n] * 20 for n in numbers])
        yield "BF.INSERT", key + "bloom", "CAPACITY", 100 * len(numbers), "ITEMS", *numbers
        for n in numbers:
            yield "XADD", key + "stream", "IDMP", "producer", n, "*", "n", n
    yield "SET", tag + "renewed", "r" * 4000, "EX", 10_000
    yield "EXPIRE", tag + "renewed", 20_000
    yield "XGROUP", "CREATE", tag + "pagedstream", "g", 0
    yield "XREADGROUP", "GROUP", "g", "c", "COUNT", 50, "STREAMS", tag + "pagedstream", ">"


def describe(client, keys):
    return {key: [client.execute_command(read, key) for read in ("DUMP", "PEXPIRETIME", "REVISION")]
            for key in keys}


class Worker(threading.Thread):
    """Repeats an action until it is stopped, and keeps its failure."""

    def __init__(self, action):
        super().__init__(daemon=True)
        self.action, self.stopping, self.failure, self.rounds = action, False, None, 0
        self.start()

    def run(self):
        try:
            while not self.stopping:
                self.action()
                self.rounds += 1
        except redis.RedisError as error:
            self.failure = error

    def stop(self):
        self.stopping = True
        self.join()
        if self.failure:
            raise self.failure


class SlotMoveTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(servers.Servers())
        cls.cluster = Sharded(cls.servers)
        cls.source, cls.target = (unconverted(cls.cluster.live(shard)) for shard in (0, 1))

    def setUp(self):
        self.aborted = self.cluster.status()["moves"]["aborted"]
        self.addCleanup(self.limit_rate, 0)

    def limit_rate(self, bytes_per_s):
        self.source.execute_command("CONFIG", "SET", "shard-move-rate", bytes_per_s)

    def await_arrival(self):
        until(lambda: (self.cluster.status(1)["incoming"] or {}).get("keys"))

    def assert_nothing_aborted(self):
        moves = self.cluster.status()["moves"]
        self.assertEqual(moves["aborted"], self.aborted, moves["last_error"])

    def test_all_types_keep_their_values_deadlines_and_revisions_there_and_back(self):
        tag = tag_in(0, 99)
        pipeline = self.source.pipeline(transaction=False)
        for command in commands_for_all_types(tag):
            pipeline.execute_command(*command)
        pipeline.execute()
        keys = self.source.execute_command("KEYS", tag + "*")
        self.assertEqual(len(keys), 19)
        before = describe(self.source, keys)
        for to, owner in (1, self.target), (0, self.source):
            self.cluster.move(0, 99, to)
            self.assertEqual(describe(owner, keys), before)
        until(lambda: connect(self.cluster.live(1)).info("stats")["backlog_slot_drop"] == 0)
        self.assertEqual(self.target.execute_command("KEYS", tag + "*"), [])
        self.assert_nothing_aborted()

    def test_a_busy_stream_with_consumer_groups_loses_and_repeats_nothing(self):
        tag = tag_in(100, 199)
        stream, done = tag + "stream", tag + "done"
        self.source.execute_command("SET", done, 0)
        for _ in range(STREAM_MB):
            self.source.execute_command(
                "EVAL", "for i = 1, 1000 do redis.call('XADD', KEYS[1], '*', 'v', ARGV[1]) end", 1,
                stream, ENTRY)
        client = self.cluster.client()
        client.xgroup_create(stream, "g", "$")
        added, delivered = [], []

        def consume():
            for _, entries in client.xreadgroup("g", "c", {stream: ">"}, count=10, block=20):
                ids = [entry[0] for entry in entries]
                delivered.extend(ids)
                # The last one stays pending.
                client.eval("for _, id in ipairs(ARGV) do redis.call('INCRBY', KEYS[2], "
                            "redis.call('XACK', KEYS[1], 'g', id)) end", 2, stream, done, *ids[:-1])

        def produce():
            added.append(client.xadd(stream, {"v": ENTRY}, maxlen=STREAM_MB * 1000))

        workers = [Worker(produce), Worker(consume)]
        until(lambda: delivered)
        started = time.monotonic()
        self.cluster.order(slot_of(tag), slot_of(tag), 1)
        until(self.cluster.is_settled, patience_s=120 + STREAM_MB)
        took_s, rounds = time.monotonic() - started, workers[0].rounds
        until(lambda: workers[0].rounds > rounds or workers[0].failure)
        workers[0].stop()
        until(lambda: len(delivered) >= len(added) or workers[1].failure)
        workers[1].stop()
        self.assertEqual(delivered, added)
        pending = self.target.execute_command("XPENDING", stream, "g")[0]
        self.assertEqual(int(self.target.execute_command("GET", done)) + pending, len(added))
        self.assert_nothing_aborted()
        print(f"{STREAM_MB} MB and {len(added)} writes in {took_s:.1f} s, with a freeze of "
              f"{self.cluster.status()['moves']['last_freeze_ms']} ms")

    def test_deletions_without_a_named_key_follow_the_copy(self):
        flushed, expiring = tag_in(200, 249), tag_in(250, 299)
        for tag in flushed, expiring:
            pairs = (part for n in range(200) for part in (f"{tag}{n}", ENTRY))
            self.source.execute_command("MSET", *pairs)
        self.source.execute_command("HSET", expiring + "hash", "stays", 1, "goes", 2)
        self.limit_rate(1000)
        self.cluster.order(200, 299, 1)
        self.await_arrival()
        self.source.execute_command("CLUSTER", "FLUSHSLOT", slot_of(flushed))
        self.source.execute_command("PEXPIRE", expiring + "0", 1)
        self.source.execute_command("HPEXPIRE", expiring + "hash", 1, "FIELDS", 1, "goes")
        count = ("CLUSTER", "COUNTKEYSINSLOT", slot_of(expiring))
        until(lambda: self.source.execute_command(*count) == 200
              and self.source.execute_command("HLEN", expiring + "hash") == 1)
        self.limit_rate(0)
        until(self.cluster.is_settled)
        self.assertEqual(self.target.execute_command("KEYS", flushed + "*"), [])
        self.assertEqual(self.target.execute_command(*count), 200)
        self.assertEqual(self.target.execute_command("HKEYS", expiring + "hash"), [b"stays"])
        self.assert_nothing_aborted()

    def test_removals_keep_the_revisions_that_the_change_stream_gave_them(self):
        stream, tag = tag_in(400, 499) + "changes", tag_in(300, 399)
        self.addCleanup(self.source.execute_command, "CONFIG", "SET", "change-stream", "")
        self.source.execute_command("CONFIG", "SET", "change-stream", stream)
        self.source.execute_command("MSET", *(x for n in range(200) for x in (f"{tag}{n}", ENTRY)))
        self.source.execute_command("RPUSH", tag + "waiting", "job")
        self.limit_rate(1000)
        self.cluster.order(300, 399, 1)
        self.await_arrival()
        self.source.execute_command("DEL", tag + "0", tag + "1")
        self.source.execute_command("RPOPLPUSH", tag + "waiting", tag + "active")
        keys = [tag + "0", tag + "waiting", tag + "active"]
        before = describe(self.source, keys)
        self.limit_rate(0)
        until(self.cluster.is_settled)
        self.assertEqual(describe(self.target, keys), before)
        self.assert_nothing_aborted()

    def test_only_the_owner_of_its_slot_keeps_a_former_change_stream(self):
        stream = tag_in(500, 599) + "changes"
        for key, copies in (stream, [1, 1]), ("", [1, 0]):
            self.source.execute_command("CONFIG", "SET", "change-stream", key)
            self.assertEqual([len(shard.execute_command("KEYS", stream))
                              for shard in (self.source, self.target)], copies)


class TargetFailoverTest(unittest.TestCase):
    def test_the_copy_continues_with_the_next_leader_of_the_target(self):
        with servers.Servers() as pool:
            cluster = Sharded(pool, shards=1)
            cluster.nodes = 3
            cluster.add()
            source, key = unconverted(cluster.live()), tag_in(0, 99) + "list"
            elements = [f"{n}{ENTRY}".encode() for n in range(1000)]
            source.execute_command("RPUSH", key, *elements)
            source.execute_command("CONFIG", "SET", "shard-move-rate", 1000)
            cluster.order(0, 99, 1)
            until(lambda: cluster.status(1)["incoming"])
            leader = leader_of(cluster.groups[1])
            pool.kill(leader)
            cluster.groups[1].remove(leader)
            self.assertEqual(source.execute_command("LPOP", key), elements[0])
            source.execute_command("CONFIG", "SET", "shard-move-rate", 0)
            until(lambda: cluster.status()["moves"]["released"])
            self.assertEqual(cluster.status()["moves"]["aborted"], 0)
            target = unconverted(leader_of(cluster.groups[1]))
            self.assertEqual(target.execute_command("LRANGE", key, 0, -1), elements[1:])


class FullDiskTest(unittest.TestCase):
    def test_a_full_shard_receives_nothing_delays_no_other_order_and_can_give_slots_away(self):
        with servers.Servers() as pool:
            cluster = Sharded(pool, shards=3)
            keys = [tag_in(first, first + 99) for first in (0, 100, 200)]
            for key in keys:
                connect(cluster.live()).set(key, key)
            cluster.move(0, 99, 1)
            full = cluster.live(1)
            pool.kill(full)
            full.command += ["--disk-reserve", "1000000gb"]
            cluster.groups[1] = [pool.restart(full)]
            until(lambda: connect(full).info("persistence")["disk_nearly_full"])
            cluster.order(100, 199, 1)
            until(lambda: "disk is nearly full" in cluster.status()["moves"]["last_error"])
            cluster.order(200, 299, 2)
            cluster.order(0, 99, 2)
            until(lambda: connect(cluster.live(2)).dbsize() == 2)
            self.assertEqual([connect(cluster.live(shard)).keys() for shard in (0, 1)],
                             [[keys[1].encode()], []])

    def test_a_batch_that_cannot_fit_is_not_copied(self):
        with servers.Servers() as pool:
            cluster = Sharded(pool)
            small, large = tag_in(0, 99), tag_in(100, 199)
            connect(cluster.live()).set(small, "v")
            connect(cluster.live()).mset({f"{large}{i}": "x" * 10**5 for i in range(50)})
            connect(cluster.live()).config_set("maxmemory", "2mb")
            until(lambda: connect(cluster.live(1)).config_get("maxmemory")["maxmemory"] != "0")
            cluster.order(0, 199, 1)
            until(lambda: "maxmemory: the next slot has" in cluster.status()["moves"]["last_error"])
            self.assertEqual(connect(cluster.live(1)).keys(), [small.encode()])
            connect(cluster.live()).config_set("maxmemory", "0")
            until(cluster.is_settled)
            self.assertEqual(connect(cluster.live(1)).dbsize(), 51)


if __name__ == "__main__":
    unittest.main()
