"""Real Redis and Valkey standbys hold what the cluster holds, however a client spells a command.

STANDBY_COMMANDS sets the number of random commands for each standby, and SEED chooses them.
"""

import os
import random
import re
import unittest

from generators.current import CurrentStreams, current_groups
from generators.mix import Mix
from generators.words import DATABASES
from import_support import REDIS_8, SEED, VALKEY, StandbyCase
from servers import end_on_signals
from support.clients import Client, info, pipeline, run

COMMANDS = int(os.environ.get("STANDBY_COMMANDS", 2500))
BATCH = 100
READS = {b"string": ["GET"], b"hash": ["HGETALL"], b"set": ["SMEMBERS"],
         b"list": ["LRANGE", 0, -1], b"zset": ["ZRANGE", 0, -1, "WITHSCORES"],
         b"stream": ["XINFO STREAM", "FULL", "COUNT", 0]}
# Each server has its own tree, and no command sets these counters or a consumer's times.
OWN_FIELDS = {b"radix-tree-keys", b"radix-tree-nodes", b"seen-time", b"active-time",
              b"iids-added", b"iids-duplicates"}
# The other servers lack these, and estimate the lag in another way from fields that are compared.
FIELDS_OF_REDIS_8 = {b"idmp-duration", b"idmp-maxsize", b"pids-tracked", b"iids-tracked",
                     b"nacked-count", b"lag"}
# These would end the link to a standby that cannot store their result.
NEEDS_REDIS_8 = {b"XNACK", b"XCFGSET", b"XIDMPRECORD", b"IDMP", b"IDMPAUTO"}
NEEDS_FIELD_TTLS = re.compile(rb"HP?EXPIRE(AT)?|H[GS]ETEX")


def respell(rng, word):
    """Other text for the same number or stream ID, which some commands accept."""
    if found := re.fullmatch(rb"(\d+)-(\d+)", word):
        return rng.choice([b"+%s-%s", b"0%s-0%s", b" %s- %s", b"%s-+%s", b"%s-%s\0x"]) % (
            found.groups())
    if not (found := re.fullmatch(rb"(\(?)([-+]?(?:inf|\d+\.?\d*(?:e-?\d+)?))", word)):
        return word
    bracket, text = found.groups()
    number = float(text)
    return bracket + rng.choice([
        number.hex().encode(), number.hex().upper().encode(), b"%+.17g" % number,
        b"%.20E" % number, b"%.400f" % number, b"%030.17g" % number, b" " + text, text + b"\0x",
        text + b".", text.replace(b"inf", b"InFiNiTy"), text.lstrip(b"0")])


class Trims(CurrentStreams):
    """Few streams and recent IDs, so that trims meet entries that are pending."""

    def commands(self):
        rng, key, group = self.rng, self.rng.choice(self.keys[:2]), self.group()
        return [[b"XGROUP", b"CREATE", key, group, b"0", b"MKSTREAM"],
                *(self.add(key) for _ in range(rng.randrange(8))),
                [b"XREADGROUP", b"GROUP", group, self.consumer(), *self.count(), b"STREAMS", key,
                 b">"], [b"XACK", key, group, *self.ids(12)],
                [b"XTRIM", key, b"MAXLEN", b"%d" % rng.randrange(4), *self.policy()],
                *self.maybe([[b"DEL", key]], 6)]


def unusual_commands(rng):
    """Yields batches, with the commands that only Redis or only Valkey has."""
    mix = Mix(rng, current=True)
    mix.groups += [group(mix.words) for group in [*current_groups(valkey=True), Trims]]
    mix.weights = [group.weight for group in mix.groups]
    while True:
        yield [[mix.words.word(name), *(respell(rng, word) if rng.randrange(8) == 0 else word
                                        for word in rest)] for name, *rest in mix.batch(BATCH)]


def as_map(reply, omitted):
    """A reply of XINFO, with those of its groups and consumers."""
    return {name: [as_map(each, omitted) for each in value]
            if name in (b"groups", b"consumers") else value
            for name, value in zip(reply[::2], reply[1::2]) if name not in omitted}


def comparable(kind, reply, omitted):
    if kind == b"stream":
        return as_map(reply, omitted)
    if kind == b"hash":
        return dict(zip(reply[::2], reply[1::2]))
    if kind == b"zset":
        return [(member, float(score)) for member, score in zip(reply[::2], reply[1::2])]
    return set(reply) if kind == b"set" else reply


def contents(server, words, omitted, has_field_ttls):
    """The value and expiry times of each key that is among the words, by database and name."""
    found = {}
    with Client(server) as client:
        for db in range(DATABASES):
            keys = [key for key in client.pipeline(("SELECT", db), "KEYS *")[1] if key in words]
            kinds = client.pipeline(*(("TYPE", key) for key in keys))
            values = client.pipeline(*((READS[kind][0], key, *READS[kind][1:])
                                       for key, kind in zip(keys, kinds)))
            times = client.pipeline(*(("PEXPIRETIME", key) for key in keys))
            for key, kind, value, time in zip(keys, kinds, values, times):
                value = comparable(kind, value, omitted)
                field_times = kind == b"hash" and has_field_ttls and client(
                    "HPEXPIRETIME", key, "FIELDS", len(value), *sorted(value))
                found[db, key] = [kind, time, value, field_times]
    return found


def first_difference(ours, theirs):
    if isinstance(ours, dict) and isinstance(theirs, dict) and ours.keys() == theirs.keys():
        return next(f"{name}: {first_difference(ours[name], theirs[name])}"
                    for name in ours if ours[name] != theirs[name])
    if isinstance(ours, list) and isinstance(theirs, list) and len(ours) == len(theirs):
        return next(first_difference(a, b) for a, b in zip(ours, theirs) if a != b)
    return f"{ours!r:.200} here, {theirs!r:.200} on the standby"


class EffectsTest(StandbyCase):
    def start(self, target, binary):
        run(self.node, "CONFIG", "SET", "standby-target", target)
        self.target, self.follower, self.errors = target, self.standby(binary), 0

    def differences(self, words):
        """Deletes the keys that differ, so that each difference is reported once."""
        self.await_standby(self.follower)
        omitted = OWN_FIELDS | (set() if self.target == "redis-8.8" else FIELDS_OF_REDIS_8)
        ours, theirs = (contents(server, words, omitted, self.target != "redis-7.0")
                        for server in (self.node, self.follower))
        found = []
        for db, key in sorted(ours.keys() | theirs.keys()):
            if (a := ours.get((db, key))) != (b := theirs.get((db, key))):
                found.append(f"{key!r}: {first_difference(a, b)}")
                pipeline(self.node, [("SELECT", db), ("SET", key, ""), ("DEL", key)])
        errors = info(self.follower, "stats")["unexpected_error_replies"]
        if errors > self.errors:
            logged = re.findall("sending an error.*", self.follower.log_tail(1000))
            found.append(f"the standby refused a command: {logged[-1:]}")
        self.errors = errors
        return found

    def check_random_commands(self, target, binary):
        self.start(target, binary)
        stream, sent, found = self.stream_id(), 0, []
        for batch in unusual_commands(random.Random(SEED)):
            if target != "redis-8.8":
                batch = [each for each in batch if NEEDS_REDIS_8.isdisjoint(map(bytes.upper, each))]
            if target == "redis-7.0":
                batch = [each for each in batch if not NEEDS_FIELD_TTLS.fullmatch(each[0].upper())]
            pipeline(self.node, batch)
            sent += len(batch)
            words = {word for command in batch for word in command}
            found += [f"after {sent}: {each}" for each in self.differences(words)]
            if sent >= COMMANDS:
                break
        self.assertFalse(len(found), f"SEED={SEED}\n" + "\n".join(found))
        self.assertEqual(self.stream_id(), stream, "the standby was copied again")

    def test_valkey_gets_numbers_in_a_spelling_that_it_accepts(self):
        self.start("valkey-9", VALKEY)
        pipeline(self.node, [
            "ZADD z 1 a 0x10 b 3 c 4 d", "ZINCRBY z 0x1p-1 a", "GEOADD g 0x10 0x20 a",
            ("ZREMRANGEBYSCORE", "z", "(0x2", " 3"), "ZADD mixed 3 a 2 b 1 c 4 d",
            "ZREMRANGEBYLEX mixed [b +", "XADD x 1 f v", "XGROUP CREATE x g 0 ENTRIESREAD 7"])
        self.assertEqual(self.differences({b"z", b"g", b"mixed", b"x"}), [])
        self.assertEqual(run(self.follower, "ZRANGE z 0 -1 WITHSCORES"),
                         [b"a", b"1.5", b"d", b"4", b"b", b"16"])

    def test_a_trim_around_a_pending_entry_keeps_the_lag(self):
        for target, binary in (("redis-8.8", REDIS_8), ("valkey-9", VALKEY)):
            self.start(target, binary)
            for length, value in ((10, "v"), (10, "v" * 20000), (1000, "v")):
                pipeline(self.node, [
                    "DEL x", *(("XADD", "x", i + 1, "f", value) for i in range(length)),
                    "XGROUP CREATE x g 0", "XREADGROUP GROUP g c COUNT 5 STREAMS x >",
                    "XACK x g 1 3 4 5", "XTRIM x MAXLEN 2 ACKED"])
                self.await_standby(self.follower)
                [group] = run(self.follower, "XINFO GROUPS x")
                self.assertEqual(group[group.index(b"lag") + 1], length - 5)
                is_exact = target == "redis-8.8" or length * len(value) == 10
                self.assertEqual(self.differences({b"x"}), [] if is_exact else [
                    "b'x': b'max-deleted-entry-id': b'0-0' here, b'0-1' on the standby"])
            self.servers.kill(self.follower)

    def test_a_trim_passes_many_pending_entries(self):
        self.start("redis-8.8", REDIS_8)
        highest = f"{2**64 - 1}-{2**64 - 1}"
        pipeline(self.node, [*(f"XADD x {i} f v" for i in [*range(1, 400), highest]),
                             "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >"])
        for acknowledged, length in (("150 250 350", 398), (highest, 396)):
            pipeline(self.node, [f"XACK x g {acknowledged}", f"XTRIM x MAXLEN {length} ACKED"])
            self.assertEqual(self.differences({b"x"}), [])
            self.assertEqual(run(self.follower, "XLEN x"), length)

    def test_random_commands_on_redis_7(self):
        self.check_random_commands("redis-7.0", None)

    def test_random_commands_on_redis_8(self):
        self.check_random_commands("redis-8.8", REDIS_8)

    def test_random_commands_on_valkey(self):
        self.check_random_commands("valkey-9", VALKEY)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
