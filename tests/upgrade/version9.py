"""The state that version 9 has beyond dataset.py: tokens, locks, changes, options and trees."""

import hashlib

import redis

from support.clients import Client

DB = 4  # not among dataset.DATABASES
YEAR_S = 365 * 24 * 3600
OPTIONS = {"change-stream": "changes", "change-stream-values": "yes", "change-stream-keys": "app:*",
           "change-stream-maxlen": "5000", "maxmemory": "1073741824",
           "maxmemory-policy": "volatile-lfu", "once-retention": "86400"}
# Enough elements for trees of several pages.
FILL = """for i = 1, 1500 do
  local element = string.rep('e', 40) .. i
  redis.call('RPUSH', KEYS[1], element) redis.call('HSET', KEYS[2], element, i)
  redis.call('SADD', KEYS[3], element) redis.call('ZADD', KEYS[4], i % 97, element)
  redis.call('XADD', KEYS[5], i, 'f', element)
end"""
READS = {"list": ("LRANGE", 0, -1), "hash": ("HGETALL",), "set": ("SMEMBERS",),
         "zset": ("ZRANGE", 0, -1, "WITHSCORES"), "stream": ("XRANGE", "-", "+")}


def configure(node):
    call = Client(node)
    call("CONFIG", "SET", *(word for option in OPTIONS.items() for word in option))
    call("XGROUP", "CREATE", "changes", "group", 0, "MKSTREAM")


def write(node, name):
    call = Client(node, db=DB)
    call("EVAL", FILL, len(READS), *(f"{name}:{kind}" for kind in READS))
    call("LTRIM", f"{name}:list", 700, -1)
    call("ZREMRANGEBYSCORE", f"{name}:zset", 10, 20)
    call("ONCE", name, "INCR", f"app:{name}")
    call("HSET", f"{name}:issued", "revision", call("REVISION", f"app:{name}"),
         "token", call("LOCK", "ACQUIRE", name, "owner", YEAR_S * 1000))
    call("RPUSH", "names", name)


def describe(node):
    """What does not depend on the time at which it is read, as a map of strings."""
    call = Client(node, db=DB)
    facts = {"changes": Client(node)("XRANGE", "changes", "-", "+")}
    for name in map(bytes.decode, call("LRANGE", "names", 0, -1)):
        facts[f"{name} revision"] = call("REVISION", f"app:{name}")
        for kind, (command, *arguments) in READS.items():
            content = repr(call(command, f"{name}:{kind}", *arguments))
            facts[f"{name}:{kind}"] = hashlib.sha256(content.encode()).hexdigest()[:16]
    return {name: repr(fact) for name, fact in facts.items()}


def assert_usable(test, node, name, age_s=0):
    """Options, revisions, and the tokens and locks that are younger than their lifetimes."""
    call = Client(node, db=DB)
    for option, value in OPTIONS.items():
        test.assertEqual(call("CONFIG", "GET", option)[1].decode(), value, option)
    revision, token = map(int, call("HMGET", f"{name}:issued", "revision", "token"))
    test.assertEqual(call("IFREV", f"app:{name}", revision, "SET", "guarded", 1), b"OK")
    with test.assertRaisesRegex(redis.ResponseError, "CONFLICT"):
        call("IFREV", f"app:{name}", revision - 1, "SET", "guarded", 2)
    if age_s < int(OPTIONS["once-retention"]) / 2:
        test.assertEqual(call("ONCE", name, "INCR", f"app:{name}"), 1)
    if age_s < YEAR_S / 2:
        test.assertIsNone(call("LOCK", "ACQUIRE", name, "rival", 1000))
        test.assertEqual(call("IFLOCK", name, token, "SET", "guarded", 3), b"OK")
    test.assertGreater(call("LOCK", "ACQUIRE", "another", "owner", 1), token)
