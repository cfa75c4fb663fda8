"""The loads: what each one stores first, and the commands that are counted.

A change here changes the counts, so the budgets must be recorded again.
"""

import random
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from .client import Command
from .cluster import FOLLOWER, LEADER

# Collections of this size are trees in metaStore, and hash tables or skip lists in Redis.
ELEMENTS = 5000
PIPELINE = 64
FILL_BATCH = 100
VALUE = "v" * 32
JOB = "j" * 160  # about the size of a Sidekiq job without arguments
CHANNEL = "channel"
SCRIPT = "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('GET', KEYS[1])"

Batch = Sequence[Command]


def key(number: int) -> str:
    return f"key:{number:012}"


def member(number: int) -> str:
    return f"member:{number:09}"


@dataclass(frozen=True)
class Fill:
    """Stores `count` elements with `command`, to which `element` adds the arguments of each."""

    command: Command
    element: Callable[[int], Command]
    count: int = ELEMENTS

    def batches(self) -> Iterator[Batch]:
        for first in range(0, self.count, FILL_BATCH):
            numbers = range(first, first + FILL_BATCH)
            yield [[*self.command, *(word for n in numbers for word in self.element(n))]]


@dataclass(frozen=True)
class Load:
    name: str
    fill: Fill | None
    command: Callable[[int], Command]  # of a random number below `numbers`
    numbers: int = ELEMENTS
    pipeline: int = PIPELINE
    batch_count: int = 64
    writes: bool = True  # so the count includes a flush of the memtables
    has_subscriber: bool = False
    # The cost of these three is part of the cost of `command`.
    blocked: Batch = ()  # sent first by a second client, which `command` wakes
    before: Batch = ()
    after: Batch = ()
    node: int | None = None  # the one of three nodes that is counted; None runs a single node

    @property
    def is_lone_write(self) -> bool:
        return self.writes and self.pipeline == 1

    @property
    def command_count(self) -> int:
        return self.pipeline * self.batch_count

    def warm_up(self) -> Iterator[Batch]:
        return self._batches(seed=1, count=self.batch_count // 4)

    def counted(self) -> Iterator[Batch]:
        return self._batches(seed=2, count=self.batch_count)

    def _batches(self, seed: int, count: int) -> Iterator[Batch]:
        # Only random() promises the same sequence in every version of Python.
        sample = random.Random(seed).random
        for _ in range(count):
            commands = [self.command(int(sample() * self.numbers)) for _ in range(self.pipeline)]
            yield [*self.before, *commands, *self.after]


STRINGS = Fill(["MSET"], lambda n: [key(n), VALUE])
COUNTERS = Fill(["MSET"], lambda n: [key(n), str(n)])
HASH = Fill(["HSET", "hash"], lambda n: [member(n), VALUE])
SET = Fill(["SADD", "set"], lambda n: [member(2 * n)])
SORTED_SET = Fill(["ZADD", "zset"], lambda n: [str(n), member(n)])
NOW_MS = 1_800_000_000_000
TIMELINE = Fill(["ZADD", "zset"], lambda n: [str(NOW_MS + n), member(n)])
SHUFFLED = Fill(["ZADD", "zset"], lambda n: [str(n * 7919 % 10007), member(n)], count=2 * ELEMENTS)
LIST = Fill(["RPUSH", "list"], lambda n: [VALUE], count=2 * ELEMENTS)


def get(number: int) -> Command:
    return ["GET", key(number)]


def set_(number: int) -> Command:
    return ["SET", key(number), f"{number:032}"]


LOADS = {load.name: load for load in (
    Load("GET", STRINGS, get, writes=False),
    Load("HGET", HASH, lambda n: ["HGET", "hash", member(n)], writes=False),
    Load("SISMEMBER", SET, lambda n: ["SISMEMBER", "set", member(n)], numbers=2 * ELEMENTS,
         writes=False),
    Load("ZSCORE", SORTED_SET, lambda n: ["ZSCORE", "zset", member(n)], writes=False),
    Load("LRANGE", LIST, lambda n: ["LRANGE", "list", str(n), str(n + 9)], writes=False),
    Load("SET", STRINGS, set_),
    Load("INCR", COUNTERS, lambda n: ["INCR", key(n)]),
    Load("HSET", HASH, lambda n: ["HSET", "hash", member(n % ELEMENTS), f"{n:032}"], numbers=10**9),
    Load("SADD", SET, lambda n: ["SADD", "set", f"{member(n % ELEMENTS * 2)}:{n // ELEMENTS}"],
         numbers=ELEMENTS**2),
    Load("ZADD", SORTED_SET, lambda n: ["ZADD", "zset", str(n // ELEMENTS), member(n % ELEMENTS)],
         numbers=ELEMENTS**2),
    Load("ZADD-time", TIMELINE,
         lambda n: ["ZADD", "zset", str(NOW_MS + n // ELEMENTS), member(n % ELEMENTS)],
         numbers=ELEMENTS**2),
    Load("ZPOPMIN", SHUFFLED, lambda n: ["ZPOPMIN", "zset"]),
    Load("LPUSH", LIST, lambda n: ["LPUSH", "list", VALUE]),
    Load("RPOP", LIST, lambda n: ["RPOP", "list"]),
    Load("XADD", None, lambda n: ["XADD", "stream", "*", "field", VALUE]),
    Load("EVAL", STRINGS, lambda n: ["EVAL", SCRIPT, "1", key(n), f"{n:032}"]),
    Load("EXPIRE", STRINGS, lambda n: ["EXPIRE", key(n % ELEMENTS), str(1000 + n // ELEMENTS)],
         numbers=ELEMENTS**2),
    Load("GET-single", STRINGS, get, pipeline=1, batch_count=1000, writes=False),
    Load("SET-single", STRINGS, set_, pipeline=1, batch_count=1000),
    Load("PUBLISH-single", None, lambda n: ["PUBLISH", CHANNEL, VALUE], pipeline=1,
         batch_count=1000, has_subscriber=True),
    Load("BLPOP-single", None, lambda n: ["RPUSH", "queue", VALUE], pipeline=1, batch_count=200,
         blocked=[["BLPOP", "queue", "0"]]),
    Load("MULTI-single", None, lambda n: ["LPUSH", "queue:default", JOB], pipeline=1,
         batch_count=200, before=[["MULTI"], ["SADD", "queues", "default"]], after=[["EXEC"]]),
    Load("SET-leader", STRINGS, set_, pipeline=1, batch_count=200, node=LEADER),
    Load("SET-follower", STRINGS, set_, pipeline=1, batch_count=200, node=FOLLOWER),
)}
