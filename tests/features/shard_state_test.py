"""Locks, ONCE tokens, revisions, TTLs and the change stream of a slot that moves away and back."""

import concurrent.futures
import itertools
import os
import unittest
from unittest import mock

import redis

import servers
from support.clients import connect, unconverted
from support.nodes import preload_library
from support.resp import dictionary
from support.shards import Sharded, slot_of, tag_in
from support.waiting import until

SHIFTED_CLOCK = preload_library("shifted_clock")
HOUR_MS = 3_600_000


class Slot:
    """One slot of a cluster of two shards, and a client of whichever owns it."""

    def __init__(self, cluster, number):
        self.cluster, self.owner = cluster, 0
        self.tag = tag_in(number * 100, number * 100 + 99)
        self.number = slot_of(self.tag)

    def client(self, shard=None):
        node = self.cluster.live(self.owner if shard is None else shard)
        return unconverted(node, decode_responses=True)

    def __call__(self, line):
        return self.client().execute_command(*line.replace("@", self.tag).split())

    def move(self):
        self.owner = 1 - self.owner
        self.cluster.move(self.number, self.number, self.owner)

    def lock_info(self):
        return dictionary(self("LOCK INFO @lock"))


class MovingStateTest(unittest.TestCase):
    """The expiry clock of shard 0 is an hour ahead of shard 1's, because its wall clock was too."""

    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(servers.Servers())
        shift = cls.servers.directory / "shift"
        shift.symlink_to("3600")
        with mock.patch.dict(os.environ, LD_PRELOAD=str(SHIFTED_CLOCK),
                             CLOCK_SHIFT_LINK=str(shift)):
            cls.cluster = Sharded(cls.servers, shards=1)
        shift.unlink()
        cls.first = connect(cls.cluster.live())
        cls.first.config_set("change-stream", "changes")
        cls.cluster.add()
        cls.slots = (Slot(cls.cluster, number) for number in range(1, 100))

    def setUp(self):
        self.slot = next(self.slots)

    def during_a_move(self, work):
        """Runs `work` after the copy has begun, so that the target gets its writes by replay."""
        slot, source = self.slot, self.slot.owner
        slot.client().set(slot.tag + "ballast", os.urandom(300_000))
        self.first.config_set("shard-move-rate", "300kb")
        self.addCleanup(self.first.config_set, "shard-move-rate", "0")
        aborted = self.cluster.status(source)["moves"]["aborted"]
        self.cluster.order(slot.number, slot.number, 1 - source)
        until(lambda: self.cluster.status(1 - source)["incoming"] or self.cluster.is_settled())
        work(self.follow)
        until(self.cluster.is_settled)
        slot.owner = 1 - source
        self.assertEqual(self.cluster.status(source)["moves"]["aborted"], aborted)

    def follow(self, line):
        words = line.replace("@", self.slot.tag).split()
        for shard in 0, 1, 0, 1:
            try:
                return self.slot.client(shard).execute_command(*words)
            except redis.ResponseError as error:
                if f"{self.slot.number} {servers.HOST}:" not in str(error):
                    raise
        self.fail(f"no shard serves {line}")

    def test_a_lock_keeps_its_holder_and_its_waiters_are_served_in_order(self):
        slot = self.slot
        token = slot(f"LOCK ACQUIRE @lock holder {HOUR_MS}")

        def hold(owner):
            acquire = f"LOCK ACQUIRE @lock {owner} {HOUR_MS} WAIT 60000"
            granted = self.follow(acquire)
            self.follow(f"LOCK RELEASE @lock {owner}")
            return granted

        with concurrent.futures.ThreadPoolExecutor() as threads:
            waiters = []
            for count in 1, 2, 3:
                waiters.append(threads.submit(hold, f"waiter{count}"))
                until(lambda: slot.lock_info()["waiters"] == count)
                if count < 3:
                    slot.move()
                info = slot.lock_info()
                self.assertEqual((info["owner"], info["token"]), ("holder", token))
                self.assertTrue(HOUR_MS / 2 < info["ttl"] <= HOUR_MS + 1000, info)
                self.assertEqual(slot(f"IFLOCK @lock {token} INCR @guarded"), count)
            self.assertEqual(slot("LOCK RELEASE @lock holder"), 1)
            tokens = [token] + [waiter.result() for waiter in waiters]
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_a_retry_gets_the_first_reply_wherever_the_slot_is(self):
        slot = self.slot
        self.assertEqual(slot("ONCE copied INCR @counter"), 1)
        self.assertEqual(slot("ONCE @keyless PUBLISH channel hello"), 0)
        tokens = []
        self.during_a_move(lambda run: tokens.extend(
            [run("ONCE replayed INCR @counter"), run(f"LOCK ACQUIRE @lock owner {HOUR_MS}")]))
        for expected in 3, 4:
            self.assertEqual(slot.lock_info()["token"], tokens[1])
            self.assertEqual(slot("ONCE copied INCR @counter"), 1)
            self.assertEqual(slot("ONCE replayed INCR @counter"), 2)
            with self.assertRaisesRegex(redis.ResponseError, "ONCEMISMATCH"):
                slot("ONCE @keyless PUBLISH channel other")
            self.assertEqual(slot(f"ONCE new{expected} INCR @counter"), expected)
            slot.move()
        self.assertEqual(slot("ONCE new3 INCR @counter"), 3)

    def test_revisions_and_expiry_times_stay(self):
        slot = self.slot
        slot(f"SET @string value PX {HOUR_MS}")
        slot("HSET @hash lasting 1 expiring 2")
        slot(f"HPEXPIRE @hash {HOUR_MS} FIELDS 1 expiring")
        for _ in range(2):
            reads = ["REVISION @string", "PEXPIRETIME @string",
                     "HPEXPIRETIME @hash FIELDS 1 expiring"]
            before = [slot(read) for read in reads]
            slot.move()
            self.assertEqual([slot(read) for read in reads], before)
            self.assertEqual(slot(f"IFREV @string {before[0]} SET @string new KEEPTTL"), "OK")
            self.assertGreater(slot("REVISION @string"), before[0])

    def test_keys_and_fields_that_arrive_expired_are_deleted_by_the_target(self):
        slot = self.slot
        source, target = (connect(self.cluster.live(shard)) for shard in (0, 1))
        source.execute_command("DEBUG", "SET-ACTIVE-EXPIRE", "0")
        self.addCleanup(source.execute_command, "DEBUG", "SET-ACTIVE-EXPIRE", "1")
        slot("SET @string value PX 1")
        slot("HSET @hash lasting 1 expiring 2")
        slot("HPEXPIRE @hash 1 FIELDS 1 expiring")
        expired = target.info("stats")
        slot.move()
        for count in "expired_keys", "expired_subkeys":
            until(lambda: target.info("stats")[count] == expired[count] + 1, patience_s=30)
        self.assertEqual(slot(f"CLUSTER GETKEYSINSLOT {slot.number} 10"), [slot.tag + "hash"])

    def test_keys_that_arrive_can_be_evicted(self):
        arriving, filler = self.slot, next(self.slots)
        filler.move()
        self.addCleanup(self.first.config_set, "maxmemory", "0")
        self.first.config_set("maxmemory", "100kb", "maxmemory-policy", "allkeys-lru")
        names = (f"{filler.tag}{number}" for number in itertools.count())

        def fill():
            filler.client().mset({name: "x" * 2000 for name in itertools.islice(names, 10)})

        # The target lists its keys at its first eviction, so the others arrive after that.
        until(lambda: fill() or connect(self.cluster.live(1)).info("stats")["evicted_keys"])
        filler(f"CLUSTER FLUSHSLOT {filler.number}")
        arriving.client().mset({f"{arriving.tag}{number}": "x" for number in range(20)})
        arriving.move()
        until(lambda: fill() or arriving(f"CLUSTER COUNTKEYSINSLOT {arriving.number}") == 0)

    def test_the_streams_show_each_change_once_between_the_markers(self):
        slot = self.slot
        revisions = []

        def write(run):
            run("INCR @counter")
            revisions.append(run("REVISION @counter"))

        write(slot)
        self.during_a_move(write)
        write(slot)
        slot.move()
        write(slot)

        def entries(shard):
            for _, words in slot.client(shard).xrange("changes"):
                entry = dictionary(words)
                if entry["key"] == slot.tag + "counter" or entry.get("slots") == str(slot.number):
                    yield entry

        streams = [entries(0), entries(1)]
        seen, shard = [], 0
        while entry := next(streams[shard], None):
            if entry["event"] == "slots-out":
                self.assertEqual((entry["from"], entry["to"]), (str(shard), str(1 - shard)))
                shard = 1 - shard
                arrival = next(streams[shard])
                self.assertEqual((arrival["event"], arrival["move"]), ("slots-in", entry["move"]))
            else:
                seen.append((entry["event"], int(entry["revision"])))
        self.assertEqual(seen, [("set", revision) for revision in revisions])
        self.assertEqual(revisions, sorted(set(revisions)))

    def test_no_index_can_be_created(self):
        for shard in 0, 1:
            with self.assertRaisesRegex(redis.ResponseError, "one shard only"):
                self.slot.client(shard).execute_command(*"FT.CREATE index SCHEMA f TAG".split())


class FirstMoveTest(unittest.TestCase):
    def test_an_index_refuses_a_second_shard_and_old_tokens_delay_no_move(self):
        started = self.enterContext(servers.Servers())
        cluster = Sharded(started, shards=1)
        first = connect(cluster.live())
        first.execute_command(*"FT.CREATE index SCHEMA f TAG".split())
        first.config_set("cluster-strict", "no")
        first.execute_command("ONCE", "old", "INCR", "counter")
        first.config_set("cluster-strict", "yes")
        cluster.groups.append(cluster.new_group("shard1"))
        self.assertIn("FT.DROPINDEX", cluster.cli("add", cluster.url(1), check=False).stderr)
        first.execute_command("FT.DROPINDEX", "index")
        cluster.cli("add", cluster.url(1))

        cluster.move(0, 16383, 1)
        self.assertEqual(cluster.status()["moves"]["aborted"], 0)
        self.assertEqual(connect(cluster.live(1)).execute_command("ONCE old INCR counter"), 1)


if __name__ == "__main__":
    unittest.main()
