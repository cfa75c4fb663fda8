"""The state that version 11 adds to version10.py: search checkpoints, renewed strings and listed
Bloom filters. It also has tokens and locks, which follow their slots to another shard."""

import struct

import redis

import version10
from support.clients import Client
from support.resp import dictionary
from support.waiting import until
from version10 import TAGS, shard_of

DAY_S = 24 * 3600
# How many notes each call of `write` adds. A node builds a graph from 2,048 vectors on.
NOTES = {"flushed": 2100, "tail": 20}
# The first two leave their record when their expiry is renewed. The others are in rows already.
STRING_BYTES = {"1k": 1000, "edited": 5000, "20k": 20_000, "200k": 200_000}
# A filter of 256 MB or more lists its first bits. The names end as version10.describe expects.
FILTER_CAPACITIES = {"packed-filter": 100, "filter": 100_000, "listed-filter": 300_000_000}
FILTER_ITEMS = range(20)


def string_of(size):
    return (b"0123456789abcdefghi" * size)[:size]


def create_index(node):
    version10.create_index(node)
    Client(node)(*"FT.CREATE notes PREFIX 1 note: SCHEMA body TEXT "
                 "v VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 M 2".split())


def write_strings(call, prefix):
    for form, size in STRING_BYTES.items():
        key, value = f"{prefix}:renewed:{form}", string_of(size)
        if form == "edited":
            call("SET", key, value[:-1], "EX", DAY_S)
            call("APPEND", key, value[-1:])
        else:
            call("SET", key, value, "EX", DAY_S)
        call("EXPIRE", key, 2 * DAY_S)
    call("SET", f"{prefix}:persisted", string_of(1000), "EX", DAY_S)
    call("PERSIST", f"{prefix}:persisted")


def write_notes(client, name):
    batch = client.pipeline(transaction=False)
    for n in range(NOTES[name]):
        batch.hset(f"note:{name}:{n}",
                   mapping={"body": f"{name} word{n % 7}",
                            "v": struct.pack("<2f", n, list(NOTES).index(name))})
    batch.execute()
    await_search(client)


def await_search(client):
    """Waits until all notes are in memory, and returns how many the node has read for that."""
    def is_complete():
        words = client.execute_command("FT.INFO", "notes")
        index, stats = dictionary(words), client.info("stats")
        return (stats["search_memory_bytes"] and not stats["search_lag"]
                and index[b"memory_lag"] == index[b"graph_lag"] == 0)

    until(is_complete)
    return client.info("stats")["search_added"]


def write_slots(client, name):
    """Like `write`, but without the notes."""
    version10.write(client, name)
    for prefix in (tag + name for tag in TAGS):
        call = shard_of(client, prefix).execute_command
        write_strings(call, prefix)
        for form in ("packed-filter", "listed-filter"):
            call("BF.RESERVE", f"{prefix}:{form}", 0.01, FILTER_CAPACITIES[form])
            call("BF.MADD", f"{prefix}:{form}", *FILTER_ITEMS)
        call("ONCE", prefix, "INCRBY", f"{prefix}:balance", 20)
        call("SET", f"{prefix}:fencing", call("LOCK", "ACQUIRE", prefix, "owner", DAY_S * 1000))


def write(client, name):
    """`client` is a Redis or RedisCluster, and `name` a key of NOTES."""
    write_slots(client, name)
    if not isinstance(client, redis.RedisCluster):
        write_notes(client, name)


def describe(nodes):
    facts = version10.describe(nodes, "*{*")
    if len(nodes) > 1:
        return facts
    call = Client(nodes[0])
    facts["keys"] = call("DBSIZE")
    facts["notes"] = call("EVAL_RO", """local all, keys = {}, redis.call('KEYS', 'note:*')
        table.sort(keys)
        for i, key in ipairs(keys) do all[i] = key .. table.concat(redis.call('HGETALL', key)) end
        return redis.sha1hex(table.concat(all))""", 0).decode()
    for query in ("flushed word3", "tail", "word*"):
        facts[f"count of {query}"] = call("FT.SEARCH", "notes", query, "LIMIT", 0, 0)[0]
    for point in ((10.25, 1), (2000.25, 0)):
        facts[f"near {point}"] = repr(call(
            "FT.SEARCH", "notes", "*=>[KNN 3 @v $p]", "NOCONTENT", "DIALECT", 2,
            "PARAMS", 2, "p", struct.pack("<2f", *point)))
    return facts


def assert_strings_usable(test, call, prefix):
    for form, size in STRING_BYTES.items():
        key, value = f"{prefix}:renewed:{form}", string_of(size)
        test.assertGreater(call("TTL", key), DAY_S)
        test.assertEqual(call("GETRANGE", key, 500, 599), value[500:600])
        test.assertEqual(call("EXPIRE", key, 4 * DAY_S), 1)
        test.assertEqual(call("MGET", key, f"{prefix}:persisted"), [value, string_of(1000)])
        test.assertEqual(call("APPEND", key, "end"), size + 3)
        test.assertEqual(call("GET", key), value + b"end")
        test.assertGreater(call("TTL", key), 3 * DAY_S)
    test.assertEqual(call("APPEND", f"{prefix}:persisted", "end"), 1003)
    test.assertEqual(call("GETEX", f"{prefix}:persisted", "EX", DAY_S), string_of(1000) + b"end")


def assert_usable(test, client, name):
    """Changes the strings and filters of `write_slots`, and uses its tokens and locks."""
    for prefix in (tag + name for tag in TAGS):
        call = shard_of(client, prefix).execute_command
        assert_strings_usable(test, call, prefix)
        for key in (f"{prefix}:{form}" for form in FILTER_CAPACITIES):
            test.assertEqual([call("BF.ADD", key, item) for item in (0, "new", "new")], [0, 1, 0])
            test.assertEqual(call("BF.MEXISTS", key, "absent", "new", *FILTER_ITEMS),
                             [0, 1] + [1] * len(FILTER_ITEMS))

        test.assertEqual(call("ONCE", prefix, "INCRBY", f"{prefix}:balance", 20), 20)
        test.assertEqual(call("ONCE", f"{prefix}:new", "INCRBY", f"{prefix}:balance", 1), 21)
        token = int(call("GET", f"{prefix}:fencing"))
        test.assertIsNone(call("LOCK", "ACQUIRE", prefix, "rival", 1000))
        test.assertEqual(call("IFLOCK", prefix, token, "SET", f"{prefix}:guarded", 1), b"OK")
        test.assertEqual(call("LOCK", "RELEASE", prefix, "owner"), 1)
        test.assertGreater(call("LOCK", "ACQUIRE", prefix, "rival", 1000), token)
