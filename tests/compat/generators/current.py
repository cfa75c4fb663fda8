"""Commands and options that came after Redis 7.2, for a current Redis or Valkey as the reference.

Each class extends the group of the same name.
"""

import math

from generators.bitmaps import Bitmaps
from generators.geo import Geo
from generators.hashes import Hashes
from generators.sorted_sets import SortedSets
from generators.streams import Streams
from generators.strings import Strings
from generators.words import JUNK, times_agree

# With the digest of the value "v".
COMPARISONS = [[b"IFEQ", b"v"], [b"IFNE", b"v"], [b"IFEQ", b"7"], [b"IFNE", b""],
               [b"IFDEQ", b"f7042be43fb80714"], [b"IFDNE", b"F7042BE43FB80714"],
               [b"IFDEQ", b"z" * 16], [b"IFDNE", b"short"]]
FUTURE_MS = 9 * 10**12


def some(rng, *options):
    """Each option with a chance of one in three."""
    return [option for option in options if rng.randrange(3) == 0]


def joined(words, options, shuffle=True):
    if shuffle:
        words.rng.shuffle(options)
    return [word for option in options for word in [words.word(option[0]), *option[1:]]]


def counted(keyword, items, width=1):
    return [keyword, b"%d" % (len(items) // width), *items]


def future_time(words):
    """Redis stores a key whose expiry time has passed, and deletes it later."""
    unit, time = words.rng.choice([(b"EX", 10**5), (b"PX", 10**8), (b"EXAT", 4 * 10**9),
                                   (b"PXAT", 4 * 10**12)])
    return [unit, b"%d" % (time + words.rng.randrange(time))]


class CurrentStrings(Strings):
    weight = 2

    def junk(self, command):
        # Redis sends two replies to a SET with GET and a digest of the wrong length.
        if command[0] == b"SET" or self.words.valkey:
            return []
        return [word for word in JUNK if command[0] != b"MSETEX" or not 8 < len(word) < 11]

    def value(self):
        return self.rng.choice([b"v", b"v", b"7", b"", self.words.value()])

    def set_if(self):
        rng, words = self.rng, self.words
        options = [[b"IFEQ", self.value()] if words.valkey else rng.choice(COMPARISONS)]
        if not words.valkey and rng.randrange(8) == 0:
            options.append(rng.choice(COMPARISONS + [[b"NX"], [b"XX"]]))
        if COMPARISONS[-1] not in options:
            options += some(rng, [b"GET"])
        options += some(rng, rng.choice([words.time_options(), [b"KEEPTTL"]]))
        return [b"SET", words.key(), self.value()] + joined(words, options)

    def set_many(self):
        rng, words = self.rng, self.words
        pairs = [word for key in words.keys() for word in (key, self.value())]
        options = some(rng, [b"NX"], [b"XX"], [b"KEEPTTL"], future_time(words))
        return counted(b"MSETEX", pairs, 2) + joined(words, options)

    def real(self):
        return self.rng.choice([b"%.3f" % self.rng.uniform(-99, 99)] * 8
                               + [b"1e20", b"1e4932", b"-1e4932", b"inf", b"-inf"])

    def increment(self):
        rng, words = self.rng, self.words
        by, number = rng.choice([(b"BYINT", words.integer)] * 2 + [(b"BYFLOAT", self.real)])
        expiry = rng.choice([[b"PERSIST"], [b"ENX"], words.time_options(),
                             words.time_options() + [b"ENX"]])
        options = some(rng, [b"LBOUND", number()], [b"UBOUND", number()], [b"SATURATE"], expiry)
        if rng.randrange(6):
            options.append([by, number()])
        key = words.key()
        return some(rng, [b"SET", key, number(), b"KEEPTTL"]) + [
            [b"INCREX", key] + joined(words, options), [b"GET", key]]

    def makers(self):
        rng, words = self.rng, self.words
        both = [(6, self.set_if), (4, self.set_many)]
        if words.valkey:
            return both + [(3, lambda: [b"DELIFEQ", words.key(), self.value()])]
        return both + [(8, self.increment), (2, lambda: [b"DIGEST", words.key()]),
                       (4, lambda: [b"DELEX", words.key()] + rng.choice(COMPARISONS + [[]]))]


class CurrentBitmaps(Bitmaps):
    weight = 0.3

    def commands(self):
        operation = self.words.word(self.rng.choice([b"DIFF", b"DIFF1", b"ANDOR", b"ONE"]))
        keys = self.words.keys(2, 6)
        return [[b"BITOP", operation] + keys, [b"GET", keys[0]]]


def field_times_agree(command, a, b, tolerance_ms):
    if a[0] != "*" or b[0] != "*" or len(a[1]) != len(b[1]):
        return a == b
    unit_ms = 1 if command[0].startswith(b"HP") else 1000
    return all(times_agree(x, y, tolerance_ms, unit_ms) for x, y in zip(a[1], b[1]))


class CurrentHashes(Hashes):
    scan = None
    TIMES = [b"HTTL", b"HPTTL", b"HEXPIRETIME", b"HPEXPIRETIME"]
    ORDERED = b"ordered hash"

    def rules(self):
        return dict.fromkeys(self.TIMES, field_times_agree)

    def junk(self, command):
        # Valkey parses these commands in another way. NX and XX are its options of HSETEX.
        if self.words.valkey or self.ORDERED in command:
            return []
        return [word for word in super().junk(command) if word not in (b"NX", b"XX", b"EX", b"")]

    def commands(self):
        """On keys of their own, because Redis's DEBUG DIGEST-VALUE covers the expiry of fields."""
        if self.rng.randrange(60) == 0:
            return self.in_order()
        return [[name, b"expiring " + key, *rest] for name, key, *rest in super().commands()]

    def time(self):
        return [b"PXAT", b"1"] if self.rng.randrange(6) == 0 else future_time(self.words)

    def on_fields(self, name, *head, options=(), values=False):
        words, items = self.words, self.fields(most=3)
        if values:
            items = [word for field in items for word in (field, words.value())]
        options = [*options, counted(b"FIELDS", items, 1 + values)]
        return [name, words.key(), *head] + joined(words, options, shuffle=not words.valkey)

    def expire(self):
        unit, time = self.time()
        name = {b"EX": b"HEXPIRE", b"PX": b"HPEXPIRE", b"EXAT": b"HEXPIREAT",
                b"PXAT": b"HPEXPIREAT"}[unit]
        condition = [self.rng.choice([b"NX", b"XX", b"GT", b"LT"])]
        return self.on_fields(name, time, options=some(self.rng, condition))

    def set_fields(self):
        rng = self.rng
        options = some(rng, [rng.choice([b"FNX", b"FXX"])], [b"KEEPTTL"], self.time())
        if self.words.valkey:
            options += some(rng, [rng.choice([b"NX", b"XX"])])
        return self.on_fields(b"HSETEX", options=options, values=True)

    def in_order(self):
        """A hash within the listpack limits. No rule relaxes the order of a script's reply."""
        rng = self.rng
        fields = [b"f%d" % rng.randrange(300) for _ in range(rng.randrange(1, 80))]
        pairs = [word for field in fields for word in (field, b"v" * rng.randrange(65))]
        read = rng.choice([[b"HGETALL", self.ORDERED], [b"HSCAN", self.ORDERED, b"0"]])
        return [[b"HSET", self.ORDERED] + pairs, [b"HDEL", self.ORDERED] + fields[::3],
                [b"EVAL", b"return redis.call(unpack(ARGV))", b"0"] + read]

    def makers(self):
        rng = self.rng
        return [
            (6, self.expire),
            (8, self.set_fields),
            (5, lambda: self.on_fields(b"HGETEX", options=some(rng, [b"PERSIST"], self.time()))),
            (8, lambda: self.on_fields(rng.choice(self.TIMES + [b"HPERSIST", b"HGETDEL"]))),
            (15, lambda: self.words.pick(Hashes.makers(self))),
        ]


class CurrentSortedSets(SortedSets):
    weight = 0.3
    scan = None

    def commands(self):
        if self.words.valkey:
            return [self.scan_whole() + [self.words.word(b"NOSCORES")]]
        return [self.combine() + [b"AGGREGATE", self.words.word(b"COUNT")]]


class CurrentStreams(Streams):
    weight = 2
    # Its IDs are ahead of the clocks, so generated ones are equal and no message expires.
    PRODUCED = b"produced stream"
    # XCLAIM never touches it: Redis's order of claims depends on whether a millisecond has passed.
    CLAIMED = b"claimed stream"

    def rules(self):
        others = super().rules()[b"XADD"]
        return {b"XADD": lambda command, a, b, tolerance_ms: (
            a == b if self.PRODUCED in command else others(command, a, b, tolerance_ms))}

    def junk(self, command):
        return [] if self.PRODUCED in command or self.CLAIMED in command else super().junk(command)

    def policy(self):
        return [self.rng.choice([b"KEEPREF", b"DELREF", b"ACKED", b"ACKED"])]

    def trim(self):
        return joined(self.words, [super().trim(), self.policy()])

    def delete(self, key, group):
        options = [counted(b"IDS", self.ids())] + self.maybe([self.policy()], 2)
        head = self.rng.choice([[b"XDELEX", key], [b"XACKDEL", key, group]])
        return head + joined(self.words, options)

    def release(self, key, group):
        rng = self.rng
        options = [counted(b"IDS", self.ids())]
        options += some(rng, [b"FORCE"], [b"RETRYCOUNT", b"%d" % rng.randrange(-1, 5)])
        mode = self.words.word(rng.choice([b"SILENT", b"FAIL", b"FATAL"]))
        return [b"XNACK", key, group, mode] + joined(self.words, options)

    def consume(self):
        rng, key, group = self.rng, self.CLAIMED, self.group()
        options = [[b"GROUP", group, self.consumer()], [b"CLAIM", self.idle()]]
        options += some(rng, self.count(), self.count(), [b"NOACK"])
        steps = [self.add(key), self.add(key), self.release(key, group), self.delete(key, group),
                 [b"XREADGROUP", *joined(self.words, options), b"STREAMS", key, b">"],
                 [b"XPENDING", key, group, b"-", b"+", b"100"]]
        rng.shuffle(steps)
        return [[b"XGROUP", b"CREATE", key, group, b"0", b"MKSTREAM"]] + steps + self.maybe(
            [[b"XTRIM", key] + self.trim(), [b"XINFO", b"STREAM", key, b"FULL"]]
        ) + self.maybe([[b"DEL", key]], 30)

    def produce(self):
        rng, key = self.rng, self.PRODUCED
        producer = rng.choice([b"p", b"p", b"p", b"pp", b"\xff", b""])
        commands = [[b"XADD", key, b"%d-0" % FUTURE_MS, b"f", b"v"]]
        for _ in range(rng.randrange(1, 8)):
            name = b"i" * rng.randrange(6)
            option = rng.choice([[b"IDMP", producer, name], [b"IDMPAUTO", producer]])
            fields = [rng.choice([b"a", b"aa"]) for _ in range(rng.choice([2, 4]))]
            commands.append([b"XADD", key] + joined(self.words, [option] + some(rng, self.trim()))
                            + [rng.choice([b"*"] * 20 + [b"1-*"])] + fields)
        limits = some(rng, [b"IDMP-MAXSIZE", b"%d" % rng.randrange(5)],
                      [b"IDMP-DURATION", rng.choice([b"100", b"86400", b"86401", b"x"])])
        record = [b"XIDMPRECORD", key, b"recorder", rng.choice([b"i", b"i", b""]),
                  b"%d-%d" % (FUTURE_MS, rng.randrange(4))]
        return commands + some(rng, [b"XCFGSET", key] + joined(self.words, limits), record,
                               [b"XINFO", b"STREAM", key]) + self.maybe([[b"DEL", key]], 20)

    def makers(self):
        words = self.words
        return [
            (4, self.add),
            (4, lambda: [b"XTRIM", words.key()] + self.trim()),
            (6, lambda: self.delete(words.key(), self.group())),
            (6, lambda: self.release(words.key(), self.group())),
            (4, self.consume),
            (2, self.produce),
        ]


class Polygons(Geo):
    weight = 0.5

    def junk(self, command):
        return []

    def commands(self):
        """Concave and self-intersecting polygons. The order of unsorted results is unspecified."""
        rng, key = self.rng, b"polygon places"
        x, y, reach = rng.uniform(-150, 150), rng.uniform(-60, 60), math.exp(rng.uniform(-8, 2.5))

        def point():
            return [repr(centre + rng.uniform(-reach, reach)).encode() for centre in (x, y)]

        places = [word for i in range(30) for word in point() + [b"m%d" % i]]
        vertices = [word for _ in range(rng.randrange(2, 9)) for word in point()]
        options = [counted(b"BYPOLYGON", vertices, 2), [rng.choice([b"ASC", b"DESC"])]]
        options += some(rng, [b"COUNT", b"3"], rng.choice(
            [[b"WITHDIST"], [b"WITHDIST"], [b"WITHHASH"], [b"FROMMEMBER", b"m1"]]))
        search = joined(self.words, options)
        return [[b"GEOADD", key] + places, [b"GEOSEARCH", key] + search,
                [b"GEOSEARCHSTORE", key, key] + search, [b"ZRANGE", key, b"0", b"-1"]]


def current_groups(valkey):
    only = [Polygons] if valkey else [CurrentBitmaps, CurrentStreams]
    return [CurrentStrings, CurrentHashes, CurrentSortedSets] + only


def valkey_differs(command):
    """Whether metaStore follows Redis where Valkey does something else."""
    if command[0] in (b"OBJECT", b"DEBUG"):
        return True
    if b"BITCOUNT" in command and (command[0] != b"BITCOUNT" or len(command) == 3):
        return True
    if any(a.upper() == b"LIMIT" and b.startswith(b"-") for a, b in zip(command, command[1:])):
        return True
    if command[0] == b"SCAN" and command[-1] == b"nosuch":  # it refuses an unknown type
        return True
    # Valkey checks the time before the key, and takes fewer spellings of a number.
    if b"GETEX" in command and any(word in JUNK for word in command):
        return True
    return any(word.lstrip(b"(").startswith((b"0x", b" ")) or word == b"1\x00x" for word in command)
