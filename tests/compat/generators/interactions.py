"""Conversation topics on what one client's command does to the others, and how soon."""

from generators.conversations import Caches, Messages, Topic

# Calls the commands in ARGV, each preceded by its length. It declares no keys.
CALL_ALL = b"""
local replies, at = {}, 1
while ARGV[at] do
  local length = tonumber(ARGV[at])
  local reply = redis.pcall(unpack(ARGV, at + 1, at + length))
  replies[#replies + 1] = type(reply) == 'number' and reply or 0
  at = at + length + 1
end
return table.concat(replies, ' ')"""


def script(commands, name=b"EVAL"):
    words = [word for command in commands for word in [b"%d" % len(command)] + command]
    return [name, CALL_ALL, b"0"] + words


class Handoffs(Topic):
    """Writers that inspect or change a key right after they have woken its blocked clients."""

    clients = {name: 0 for name in "abcdefvw"}
    LISTS = [b"l1", b"l2", b"l3"]

    def __init__(self, talk):
        super().__init__(talk)
        self.number = 0
        self.first = [("w", [[b"XGROUP", b"CREATE", b"s", group, b"$", b"MKSTREAM"]])
                      for group in (b"g", b"h")]

    def element(self):
        self.number += 1
        return b"%d" % self.number

    def wait(self):
        rng = self.rng
        at = rng.randrange(2)
        # Clients of other nodes are served key by key, so a client of two keys could get either.
        keys = rng.sample(self.LISTS, 1 if self.talk.spread or self.talk.older else 2)
        return rng.choice([
            [b"BLPOP", *keys, b"0"],
            [b"BLMPOP", b"0", b"1", keys[0], b"RIGHT", b"COUNT", b"1"],
            [b"BLMOVE", *self.LISTS[at:at + 2], b"LEFT", b"RIGHT", b"0"],
            [b"BZPOPMIN", b"z", b"0"],
            [b"XREAD", b"BLOCK", b"0", b"STREAMS", b"x", b"$"],
            [b"XREADGROUP", b"GROUP", rng.choice([b"g", b"h"]), b"me", b"BLOCK", b"0",
             b"STREAMS", b"s", b">"],
        ])

    def wake_and_look(self):
        rng = self.rng
        key = rng.choice(self.LISTS)
        lists = [[b"LRANGE", each, b"0", b"-1"] for each in reversed(self.LISTS)]
        wake, looks = self.pick([
            (4, lambda: ([b"RPUSH", key] + [self.element() for _ in range(rng.randrange(1, 3))],
                         rng.choice([lists, [[b"LPOP", key]], [[b"DEL", *self.LISTS]]]))),
            (1, lambda: ([b"ZADD", b"z", b"1", self.element()], [[b"ZCARD", b"z"]])),
            (1, lambda: ([b"XADD", b"x", self.element(), b"f", b"v"], [[b"DEL", b"x"]])),
            (1, lambda: ([b"XADD", b"s", self.element(), b"f", b"v"],
                         [[b"XPENDING", b"s", b"g"], [b"XPENDING", b"s", b"h"]])),
        ])
        return rng.choice([
            [wake] + looks,
            [script([wake])] + looks,
            [[b"MULTI"], wake, looks[-1], [b"EXEC"]] + looks,
            [[b"WATCH", rng.choice(self.LISTS)], wake, [b"MULTI"], [b"EXEC"]],
        ])

    def step(self):
        rng, talk = self.rng, self.talk
        if self.first:
            return self.first.pop(0)
        free, waiting = talk.free("abcdef"), talk.waiting()
        if free and rng.randrange(5) < 3:
            return rng.choice(free), [self.wait()]
        if waiting and rng.randrange(15) == 0:
            return rng.choice(waiting), [], "close"
        pipelined = not talk.spread and not talk.older and rng.randrange(2)
        return rng.choice("vw"), self.wake_and_look(), "answered" if pipelined else "in turn"


class ScriptMessages(Messages):
    """Subscribers, and publishers that count them, also from scripts."""

    def step(self):
        rng = self.rng
        if rng.randrange(2):
            return rng.choice("abcd"), [rng.choice([self.subscribe, self.unsubscribe])()]
        numpat = [b"PUBSUB", b"NUMPAT"]
        return "w", [rng.choice([self.publish(), self.ask(), script([self.publish(), numpat])])]


class ScriptCaches(Caches):
    """Tracking clients whose scripts and transactions read and write in any order."""

    clients = {"a": 3, "b": 3, "c": 3}
    KEYS = [b"k1", b"k2", b"k3"]

    def __init__(self, talk):
        super().__init__(talk)
        on = [b"CLIENT", b"TRACKING", b"ON"]
        self.first = [("a", [on]), ("b", [on + [b"NOLOOP"]])]

    def write(self):
        return self.rng.choice([[b"INCR", self.key()], [b"DEL", self.key()]])

    def step(self):
        rng = self.rng
        if self.first:
            return self.first.pop(0)
        commands = [rng.choice([self.read, self.write])() for _ in range(rng.randrange(1, 4))]
        steps = [commands[:1], [[b"MULTI"], *commands, [b"EXEC"]]]
        if not self.talk.older:
            steps += [[script(commands)], [script(commands, b"EVAL_RO")]]
        return rng.choice("abc"), rng.choice(steps)


TOPICS = {"handoffs": Handoffs, "script-messages": ScriptMessages, "script-caches": ScriptCaches}
