"""Commands of the other groups from within scripts and functions, and what scripts do by themselves."""

import hashlib

from generators.bitmaps import Bitmaps
from generators.generic import Generic
from generators.hashes import Hashes
from generators.lists import TIMEOUT, Lists
from generators.sets import Sets
from generators.sorted_sets import SortedSets
from generators.streams import Streams
from generators.strings import Strings
from generators.words import JUNK, Group

INNER = [Strings, Bitmaps, Hashes, Lists, Sets, SortedSets, Streams, Generic]

# ARGV is one command.
ONE = [b"return redis.call(unpack(ARGV))", b"return redis.pcall(unpack(ARGV))",
       b"redis.setresp(3) return redis.call(unpack(ARGV))",
       b"local r = redis.call(unpack(ARGV)) return {type(r), r, r}",
       b"local ok, r = pcall(redis.call, unpack(ARGV)) return {ok and 1 or 0, r}",
       b"local r = redis.pcall(unpack(ARGV)) return type(r) == 'table' and r.err or r",
       b"redis.call(unpack(ARGV)) error('after')",
       b"#!lua flags=no-writes\nreturn redis.call(unpack(ARGV))",
       b"local c = coroutine.wrap(function(...) return redis.call(...) end) return c(unpack(ARGV))"]

# ARGV is several commands, each with its number of words in front.
MANY = (b"local replies, i = {}, 1 while i <= #ARGV do local n = tonumber(ARGV[i]) "
        b"replies[#replies + 1] = redis.pcall(unpack(ARGV, i + 1, i + n)) i = i + n + 1 end "
        b"return replies")

LIBRARY = (b"#!lua name=differential\n"
           b"redis.register_function('run', function(keys, args) return redis.call(unpack(args)) end)\n"
           b"redis.register_function{function_name = 'look', flags = {'no-writes'}, "
           b"callback = function(keys, args) return redis.call(unpack(args)) end}")

# Without commands. What they return must not depend on the order of pairs().
ALONE = [
    b"return {1, 2.9, -2.9, 'a', true, false, {1, {2}}, nil, 4}", b"return {ok = 'fine'}",
    b"return {err = 'MY error'}", b"return redis.error_reply('MY error')", b"return 1e300",
    b"return redis.status_reply('x y')", b"return {double = 3.25}", b"return {map = {a = 1}}",
    b"return {set = {a = true}}", b"return {big_number = '123456789012345678901234567890'}",
    b"return {verbatim_string = {format = 'txt', string = 'x'}}", b"return tostring(2^53)",
    b"redis.setresp(3) return {true, false, nil}", b"return #ARGV + #KEYS", b"return {KEYS, ARGV}",
    b"return redis.sha1hex(ARGV[1] or 'x')", b"local s = 0 for i = 1, 100 do s = s + i end return s",
    b"math.randomseed(tonumber(#ARGV)) return {math.random(1000), math.random(1000)}",
    b"local t = {5, 3, 9, 1} table.sort(t) return t", b"return table.concat(ARGV, ',')",
    b"return {string.format('%5.2f|%d|%s|%q|%x', 3.14159, 42, 'x', 'a\"b', 255)}",
    b"return {string.find('hello world', 'o w'), string.match('k=v', '(%w+)=(%w+)')}",
    b"return {string.gsub('hello', 'l', {l = 'L'}), string.rep('ab', 3), string.byte('A')}",
    b"return cjson.encode({1, 2, {a = 'b'}, cjson.null, true, 1.5})",
    b"return cjson.decode('[1, 2.5, \"x\", null, {\"a\": [true]}]')[1]",
    b"return cjson.decode(ARGV[1])", b"return cjson.encode(ARGV)",
    b"return {cmsgpack.unpack(cmsgpack.pack(1, -1, 'x', {1, 2}, 1.5, true))}",
    b"return cmsgpack.pack(ARGV)", b"return cmsgpack.unpack(ARGV[1])",
    b"return struct.pack('>I2hbs', 1, -2, 3, 'x')", b"return {struct.unpack('>I2', 'ab')}",
    b"return {bit.band(12, 10), bit.bor(12, 10), bit.bxor(12, 10), bit.lshift(1, 31), bit.bnot(0)}",
    b"return bit.tohex(tonumber(ARGV[1]) or 255)", b"return nosuch", b"x = 1", b"error('boom')",
    b"error({err = 'MY own'})", b"return redis.call('nosuch')", b"return redis.call('get')",
    b"return redis.call()", b"return redis.call({})", b"return redis.call('multi')", b"retur 1", b"",
    b"return redis.call('select', '1')", b"return redis.call('ping')", b"return redis.call('echo', 'x')",
    b"return redis.call('config', 'get', 'port')", b"return tostring(nil) .. tostring(1.5)",
    b"local a <const> = 1", b"return tonumber(ARGV[1] or 'x') or 'none'", b"return {pcall(error, 'x')}",
    b"return select('#', unpack(ARGV))", b"return loadstring('return 7')()",
]


class Scripts(Group):
    name = "script"
    weight = 2

    def __init__(self, words):
        super().__init__(words)
        groups = [group(words) for group in INNER]
        self.keys = [key for group in groups for key in group.keys[:2]]
        self.groups = groups
        self.maker = None  # of the command within the last script
        # Replies that may differ are compared by their groups, not from here.
        self.ruled = {name for group in groups for name in group.rules()}

    def commands(self):
        self.maker = None
        return super().commands()

    def junk(self, command):
        if MANY in command:
            return []  # a wrong number could be a loop without end, which Redis does not leave
        # What may not be put into a command may not be put there in a script either.
        junk = self.maker.junk(command[3:]) if self.maker and command[0] != b"FUNCTION" else JUNK
        return [word for word in junk if b"\0" not in word and b"\n" not in word]

    def inner(self):
        """A few commands whose replies must be the same: errors may quote what is no text, HELP is
        refused in scripts, and Redis counts a string whose deadline had passed until it looks."""
        while True:
            self.maker = self.rng.choice(self.groups)
            made = [command for command in self.maker.commands()
                    if command[0].upper() not in self.ruled and
                    b"HELP" not in [word.upper() for word in command] and
                    not (command[0].upper() == b"SET" and len(command) > 3) and
                    not (self.words.older and TIMEOUT in command) and
                    not any(byte < 32 or byte == 127 for word in command for byte in word)]
            if made:
                return made

    def makers(self):
        return [(6, self.one), (3, self.many), (2, self.function), (4, self.alone), (1, self.known)]

    def one(self):
        call = self.rng.choice([b"EVAL", b"EVAL", b"EVAL", b"EVAL_RO"])
        return [[call, self.rng.choice(ONE), b"0", *command] for command in self.inner()]

    def many(self):
        words = [word for command in self.inner() + self.inner()
                 for word in [b"%d" % len(command), *command]]
        return [b"EVAL", MANY, b"0", *words]

    def function(self):
        load = [b"FUNCTION", b"LOAD", b"REPLACE", LIBRARY]
        name = self.rng.choice([b"run", b"run", b"look", b"RUN", b"nosuch"])
        call = self.rng.choice([b"FCALL", b"FCALL", b"FCALL_RO"])
        return [load] + [[call, name, b"0", *command] for command in self.inner()]

    def alone(self):
        rng = self.rng
        keys = [self.words.key() for _ in range(rng.randrange(3))]
        args = [self.words.value() for _ in range(rng.randrange(3))]
        call = rng.choice([b"EVAL", b"EVAL", b"EVAL_RO"])
        return [call, rng.choice(ALONE), b"%d" % len(keys), *keys, *args]

    def known(self):
        """A script by its SHA-1, which some have never seen."""
        source = self.rng.choice(ALONE) + b" -- "  # EVAL_RO makes none known to EVALSHA
        name = hashlib.sha1(source).hexdigest().encode()
        return self.rng.choice([[[b"SCRIPT", b"LOAD", source], [b"EVALSHA", name, b"0"]],
                                [[b"SCRIPT", b"FLUSH"], [b"EVALSHA", name, b"0"]],
                                [[b"SCRIPT", b"LOAD", source], [b"SCRIPT", b"EXISTS", name, b"x"]]])
