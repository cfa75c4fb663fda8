"""The commands with which tools/pgo_train.py trains the server: those of an imagined web shop.

The compiler favours what runs here, so a new command that must be fast needs a line here. The mix
is independent of bench/, so that the benchmark does not measure its own training.
"""

import random
from typing import Callable

READ_THROUGH = """local value = redis.call('GET', KEYS[1])
if value then return value end
redis.call('SET', KEYS[1], ARGV[1], 'PX', 4000)
return false"""
RATE_LIMIT = """local now = tonumber(ARGV[1])
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - 20000)
if redis.call('ZCARD', KEYS[1]) >= 20 then return 0 end
redis.call('ZADD', KEYS[1], now, 'request-' .. now)
return redis.call('PEXPIRE', KEYS[1], 60000)"""
CHECK_OUT = """local cart, order = redis.call('HGETALL', KEYS[1]), {}
for i = 1, #cart, 2 do order[#order + 1] = string.format('%s=%d', cart[i], cart[i + 1]) end
redis.call('DEL', KEYS[1])
redis.call('HINCRBY', KEYS[2], 'items', #order)
return {#order, cjson.encode(order), table.concat(order, ',')}"""
SCRIPTS = {"read_through": READ_THROUGH, "rate_limit": RATE_LIMIT, "check_out": CHECK_OUT}

# Each action has a weight and commands, which are separated by ";". A name in braces has one random
# value throughout an action (see Mix), or is the SHA-1 of a script.
ACTIONS = [
    # Cached pages, sessions, counters and locks.
    (130, "GET page:{item}"),
    (70, "SET page:{item} {text}"),
    (20, "SET session:{user} {text} EX {seconds}"),
    (20, "GET session:{user}; EXPIRE session:{user} {seconds}"),
    (6, "SETEX session:{user} {seconds} {word}; TTL session:{user}; GETEX session:{user} PX 900"),
    (14, "MGET page:{item} page:{other} session:{user} views:{item} page:{user}"),
    (10, "MSET page:{item} {word} page:{other} {text} page:{user} {word} note:{user} {word}"),
    (30, "INCR views:{item}"),
    (5, "INCRBY stock:{item} {count}; DECR stock:{other}; INCRBYFLOAT total:{group} {price}"),
    (8, "SET lock:{item} {word} NX PX 300; EXISTS lock:{other}; DEL lock:{item}"),
    (4, "APPEND note:{user} {word}; STRLEN note:{user}; GETRANGE note:{user} 0 20"),
    (3, "SET draft:{user} {text}; RENAME draft:{user} note:{user}; TYPE note:{user}"),
    (3, "UNLINK page:{item}; GETDEL note:{user}; PERSIST session:{user}; PTTL session:{user}"),
    (1, "SET image:{count} {blob}"),
    (3, "GET image:{count}"),
    (3, "SETBIT seen:{group} {user} 1; GETBIT seen:{group} {item}"),
    (3, "PFADD visitors:{group} {user} {word}"),
    # Small hashes for users and carts, and large ones for the catalogue.
    (14, "HSET user:{user} name {word} city {group} visits {count} about {word}"),
    (14, "HGET user:{user} name; HMGET user:{user} city visits phone"),
    (12, "HGETALL user:{user}"),
    (12, "HINCRBY cart:{user} {item} {count}; HLEN cart:{user}"),
    (40, "HSET catalogue:{group} sku-{item} {text}"),
    (45, "HGET catalogue:{group} sku-{item}"),
    (4, "HEXISTS catalogue:{group} sku-{item}; HDEL catalogue:{group} sku-{other}"),
    (2, "HSETNX user:{user} code {word}; HEXPIRE user:{user} {seconds} FIELDS 1 code"),
    # Timelines and job queues.
    (14, "LPUSH recent:{user} {item}; LTRIM recent:{user} 0 19; LRANGE recent:{user} 0 9"),
    (24, "RPUSH jobs:{group} {text}"),
    (20, "LPUSH jobs:{group} {word}"),
    (16, "LPOP jobs:{group}"),
    (16, "RPOP jobs:{group}"),
    (8, "LRANGE jobs:{group} 0 {count}; LLEN jobs:{group}; LINDEX jobs:{group} -1"),
    (4, "LMOVE jobs:{group} active:{user} LEFT RIGHT; LREM active:{user} 1 {word}; LPOP idle"),
    # Tags and followers.
    (28, "SADD followers:{group} user-{user}"),
    (20, "SISMEMBER followers:{group} user-{user}"),
    (8, "SADD likes:{user} {item} {other}; SMEMBERS likes:{user}; SCARD likes:{user}"),
    (5, "SREM followers:{group} user-{other}; SPOP followers:{group}"),
    (2, "SINTER likes:{user} likes:{other}; SRANDMEMBER followers:{group}"),
    # Rankings and delayed jobs.
    (32, "ZADD ranking:{group} {price} sku-{item}"),
    (8, "ZINCRBY ranking:{group} {count} sku-{item}"),
    (26, "ZSCORE ranking:{group} sku-{item}"),
    (8, "ZRANK ranking:{group} sku-{item}; ZCARD ranking:{group}"),
    (8, "ZRANGE ranking:{group} 0 {count}; ZREVRANGE ranking:{group} 0 9 WITHSCORES"),
    (5, "ZRANGEBYSCORE ranking:{group} {price} +inf LIMIT 0 10; ZCOUNT ranking:{group} 0 {price}"),
    (6, "ZADD delayed {now} job-{now}; ZREM ranking:{group} sku-{other}"),
    (5, "ZPOPMIN delayed"),
    (2, "GEOADD stores 13.{user} 52.{item} store-{item}"),
    # Events.
    (12, "XADD events:{group} * user {user} body {text}"),
    (8, "XADD orders MAXLEN ~ 2000 * user {user} item {item}"),
    (4, "XREADGROUP GROUP billing worker-{group} COUNT 3 STREAMS orders >; XLEN orders"),
    (3, "XREVRANGE events:{group} + - COUNT 5; XRANGE events:{group} - + COUNT 5"),
    (22, "PUBLISH news.{group} {text}"),
    # Transactions and scripts.
    (10, "MULTI; INCR views:{item}; HSET user:{user} last {item}; EXPIRE user:{user} 600; EXEC"),
    (2, "WATCH stock:{item}; GET stock:{item}; MULTI; DECRBY stock:{item} 2; EXEC"),
    (12, "EVALSHA {read_through} 1 fragment:{item} {text}"),
    (8, "EVALSHA {rate_limit} 1 requests:{user} {now}"),
    (4, "EVALSHA {check_out} 2 cart:{user} sales"),
    # Documents and filters.
    (8, 'JSON.SET product:{item} $ {{"name":"{word}","price":{price},"tags":["a","{word}"],'
        '"stock":{{"count":{count},"open":true}}}}; JSON.NUMINCRBY product:{item} $.stock.count 1'),
    (6, "JSON.GET product:{item}; JSON.GET product:{other} $.price"),
    (8, "BF.ADD crawled url-{now}; BF.EXISTS crawled url-{item}"),
    # Housekeeping.
    (6, "PING"),
    (1, "SCAN 0 MATCH user:* COUNT 20; HSCAN catalogue:{group} 0; SSCAN followers:{group} 0"),
]


class Values(dict[str, object]):
    """Generates each value of an action when it is first used."""

    def __init__(self, generators: dict[str, Callable[[], object]]) -> None:
        self.generators = generators

    def __missing__(self, name: str) -> object:
        return self.setdefault(name, self.generators[name]())


class Mix:
    """An endless sequence of actions, which depends only on the seed."""

    def __init__(self, seed: int, script_hashes: dict[str, str]) -> None:
        self.random = random.Random(seed)
        self.noise = self.random.randbytes(200_000).hex()
        self.actions = [text for weight, text in ACTIONS for _ in range(weight)]
        self.count = 0
        self.generators: dict[str, Callable[[], object]] = {
            "user": lambda: self.skewed(8_000),
            "item": lambda: self.skewed(20_000),
            "other": lambda: self.skewed(20_000),
            "group": lambda: self.skewed(6),
            "count": lambda: 1 + self.skewed(60),
            "seconds": lambda: 1 + self.skewed(300),
            "price": lambda: self.skewed(100_000) / self.random.choice((1, 100)),
            "now": lambda: self.count,
            "word": lambda: self.text(3 + self.skewed(24)),
            "text": lambda: self.text(8 + self.skewed(self.random.choice((60, 200, 200, 1500)))),
            "blob": lambda: self.text(4_000 + self.skewed(150_000)),
            **{name: sha.__str__ for name, sha in script_hashes.items()},
        }

    def skewed(self, limit: int) -> int:
        """Half of the results are in the lowest eighth of the range."""
        return int(limit * self.random.random() ** 3)

    def text(self, length: int) -> str:
        start = self.random.randrange(len(self.noise) - length)
        return self.noise[start:start + length]

    def commands(self, actions: int) -> list[list[str]]:
        """The next actions. Some pipelines repeat one action, as batch jobs do."""
        texts = self.random.choices(self.actions, k=actions)
        if self.random.random() < 0.4:
            texts = texts[:1] * actions
        result = []
        for text in texts:
            self.count += 1
            result += [line.split() for line in text.format_map(Values(self.generators)).split(";")]
        return result
