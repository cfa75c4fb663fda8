"""The commands of each feature, with data of any size. All inputs come from a seed.

" ; " separates the commands of one call, which must leave the size of the data as it was.

{i}  the number of the element that is being filled in     {x}  a number below ten million
{e}  that of any element, the same within a call            {w}  one of {n} / 4 words
{f}  {e} + 9                                                {t}  one of 50 tags, or {n} / 10
{u}  a number that never repeats                            {v}  a value of 10 to 200 letters
{n}  the size                                               {p}  a longitude and a latitude
"""

import itertools
import random
import re
import string
from dataclasses import dataclass, field

Words = list[str]


@dataclass(frozen=True)
class Feature:
    name: str
    fill: str  # for each element
    calls: list[str]
    setup: str = "PING"
    is_in_redis: bool = True  # in the build of `make references`, which has no modules
    # Interfaces that cannot run these calls.
    without: list[str] = field(default_factory=list)
    large: int = 50_000


SEARCH = "FT.CREATE i PREFIX 1 d: SCHEMA text TEXT tag TAG number NUMERIC SORTABLE"
DOCUMENT = "HSET d:{i} text {w}-{w}-{w} tag {t} number {i}"
FEATURES = [
    Feature("strings", "SET k:{i} {v}", ["GET k:{e}", "SET k:{e} {v}", "MGET k:{e} k:{f} k:0"]),
    Feature("keys", "SET k:{i} {v} EX 9000",
            ["EXPIRE k:{e} 9{x}", "RENAME k:{e} r ; RENAME r k:{e}", "SCAN 0 COUNT 20"]),
    Feature("hashes", "HSET h f{i} {v}", ["HGET h f{e}", "HSET h f{e} {v}", "HRANDFIELD h 5"]),
    Feature("lists", "RPUSH l {v}", ["RPUSH l {v} ; LPOP l", "LRANGE l {e} {f}", "LSET l {e} {v}"]),
    Feature("sets", "SADD s m{i} ; SADD t m{x}",
            ["SISMEMBER s m{e}", "SADD s n{u} ; SREM s n{u}", "SINTERCARD 2 s s LIMIT 10"]),
    Feature("sorted sets", "ZADD z {x} m{i} ; ZADD q {i} m{i}",
            ["ZADD z {x} m{e}", "ZRANK z m{e}", "ZRANGE z {e} {f}", "ZADD q {u} n{u} ; ZPOPMIN q"]),
    Feature("streams", "XADD s {i}-1 f {v}",
            ["XRANGE s {e} + COUNT 10", "XADD s MAXLEN {n} * f {v}",
             "XADD q MAXLEN 100 * f {v} ; XREADGROUP GROUP g c NOACK STREAMS q >"],
            setup="XGROUP CREATE q g $ MKSTREAM"),
    Feature("bitmaps", "SETBIT b 1{i}0 1", ["GETBIT b 1{e}0", "BITFIELD b INCRBY u8 1{e}0 1"]),
    Feature("HyperLogLogs", "PFADD p {x}", ["PFADD p {u}", "PFCOUNT p"]),
    Feature("geo", "GEOADD g {p} m{i}",
            ["GEOADD g {p} m{e}", "GEOSEARCH g FROMMEMBER m{e} BYRADIUS 1 km COUNT 10"]),
    Feature("messages", "SET k:{i} {v}", ["PUBLISH c{e} {v}"]),
    Feature("JSON", 'JSON.ARRAPPEND j $.a ["{w}",{x}] ; JSON.SET d:{i} $ ["{v}",{x}]',
            ["JSON.GET d:{e}", "JSON.NUMINCRBY d:{e} $[1] 1", "JSON.GET j $.a[{e}]",
             "JSON.SET j $.a[{e}][1] {x}"],
            setup='JSON.SET j $ {"a":[]}', is_in_redis=False, large=10_000),
    Feature("Bloom filters", "BF.ADD b m{i}", ["BF.EXISTS b m{e}", "BF.ADD b n{u}"],
            setup="BF.RESERVE b 0.01 {n}0", is_in_redis=False),
    Feature("search", DOCUMENT,
            [DOCUMENT.replace("{i}", "{e}"), "FT.SEARCH i {w}", "FT.SEARCH i @number:[{e},{f}]",
             "FT.SEARCH i @tag:{{t}} SORTBY number WITHOUTCOUNT",
             "FT.AGGREGATE i @number:[{e},{f}] GROUPBY 1 @tag REDUCE COUNT 0"],
            setup=SEARCH, is_in_redis=False, without=["script"], large=20_000),
    Feature("locks", "LOCK ACQUIRE l{i} me 900000 ; SET k:{i} {v}",
            ["LOCK ACQUIRE n{u} me 9000 ; LOCK RELEASE n{u} me", "LOCK INFO l{e}",
             "ONCE t{u} SET k:{e} {v}"], is_in_redis=False, without=["script", "transaction"]),
    Feature("change stream", "SET k:{i} {v}", ["SET k:{e} {v}", "XREAD COUNT 10 STREAMS changes 0"],
            setup="CONFIG SET change-stream changes change-stream-values yes "
                  "change-stream-maxlen {n}", is_in_redis=False),
]


class Inputs:
    def __init__(self, seed: int, size: int) -> None:
        self._random, self._size = random.Random(seed), size
        self._letters = "".join(self._random.choices(string.ascii_lowercase, k=10_000))
        self._unique = itertools.count(10_000_000)

    def call(self, text: str, element: int = 0) -> list[Words]:
        chosen = self._random.randrange(self._size)
        fixed = {"i": element, "e": chosen, "f": chosen + 9, "u": next(self._unique),
                 "n": self._size}
        text = re.sub(r"\{([a-z])\}",
                      lambda name: str(fixed[name[1]]) if name[1] in fixed else self._draw(name[1]),
                      text)
        return [command.split() for command in text.split(" ; ")]

    def _draw(self, name: str) -> str:
        below = self._random.randrange
        if name == "v":
            start = below(9000)
            return self._letters[start:start + below(10, 201)]
        if name == "p":
            return f"{13 + self._random.random():.6f} {52 + self._random.random():.6f}"
        # A query returns a full page at either size.
        counts = {"x": 10**7, "w": self._size // 4, "t": min(50, self._size // 10)}
        return {"x": "", "w": "word", "t": "tag"}[name] + str(below(counts[name]))
