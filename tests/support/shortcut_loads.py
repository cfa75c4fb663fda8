"""The loads of tests/features/shortcuts_test.py.

Each starts its MeteredNodes, prepares the data, and calls `begin` before the part that counts.
"""

import contextlib
import random

from support.clients import Client, info
from support.metered_nodes import SMALL_CACHES, chunks
from support.waiting import PATIENCE_S, until

STORED, USED = 30_000, 2000
RANDOM = [random.Random(number).randbytes(100).hex() for number in range(STORED)]
SEQUENTIAL = sorted(RANDOM)
LOADS = {}


def load(function):
    LOADS[function.__name__.replace("_", "-")] = function
    return function


def msets(names, value=lambda name: "v", size=1000):
    return [("MSET", *(word for name in part for word in (name, value(name))))
            for part in chunks(names, size)]


def noise(size):
    return lambda name: random.Random(name).randbytes(size)


def start_cold(nodes, commands, **chill):
    nodes.start(*SMALL_CACHES)
    nodes.run(commands)
    nodes.chill(delay_us=0)
    nodes.run([("SET", "last", 1)])  # At the next write, RocksDB rewrites the new file.
    nodes.chill(**chill)
    nodes.begin()


def cold(fill, commands, depth=1):
    def run(nodes):
        start_cold(nodes, fill())
        nodes.run(commands, depth)
    return run


def keys():
    return msets(RANDOM)


def members():
    return [("SADD", "set", *part) for part in chunks(RANDOM, 1000)]


def chain():
    """Each key names the next, so no read can be foreseen."""
    return msets(RANDOM, dict(zip(RANDOM, RANDOM[1:] + RANDOM[:1])).get)


def lists(count, length):
    return [("RPUSH", number, *(noise(200)(number * length + i) for i in range(length)))
            for number in range(count)]


def appends(names):
    return [("APPEND", name, "x") for name in names]


def gets(names):
    return [("GET", name) for name in names]


FOLLOW = "local key = KEYS[1] for i = 1, 500 do key = redis.call('GET', key) end "
# A key that is not loaded looks absent to a dry run, which then takes the wrong branch.
GUARDED = "if redis.call('EXISTS', KEYS[1]) == 0 then redis.call('DEL', unpack(ARGV)) end"
HOT_THEN_COLD = RANDOM[:10] * 100 + RANDOM[:1000]

LOADS.update({
    "small-writes": cold(keys, appends(RANDOM[:500])),
    "pipelined-writes": cold(keys, appends(RANDOM[:USED]), depth=200),
    "huge-write": cold(keys, [("DEL", *RANDOM[:2 * USED])]),
    "huge-sequential-write": cold(keys, msets(SEQUENTIAL[:20_000], size=20_000)),
    "huge-set-write": cold(members, [("SREM", "set", *RANDOM[:USED])]),
    "cached-writes": cold(keys, appends(RANDOM[:10] * 200), depth=20),
    "writes-turn-cold": cold(keys, appends(HOT_THEN_COLD), depth=20),
    "chained-writes": cold(chain, [("EVAL", FOLLOW + "redis.call('DEL', key)", 1, RANDOM[0])]),
    "guarded-writes": cold(
        keys, [("EVAL", GUARDED, 1, *part) for part in chunks(RANDOM[:6000], 20)], depth=10),
    "wide-reads": cold(keys, [("MGET", *part) for part in chunks(RANDOM[:USED], 100)]),
    "huge-read": cold(keys, [("MGET", *RANDOM[:2 * USED])]),
    "huge-set-read": cold(members, [("SMISMEMBER", "set", *RANDOM[:USED])]),
    "short-ranges": cold(lambda: lists(100, 300), [("LRANGE", n, 100, 130) for n in range(100)]),
    "chained-reads": cold(chain, [("EVAL_RO", FOLLOW + "return key", 1, RANDOM[0])]),
    "reads-turn-cold": cold(keys, gets(HOT_THEN_COLD), depth=20),
    "pipelined-reads": cold(keys, gets(RANDOM[:USED]), depth=200),
    "pipelined-large-values": cold(lambda: msets(RANDOM[:200], noise(100_000), size=20),
                                   gets(RANDOM[:200]), depth=100),
})


def scan(nodes, fill, commands):
    start_cold(nodes, fill)
    nodes.disks[nodes.node.name].reads_ahead = 1
    nodes.run(commands)


@load
def long_scan(nodes):
    scan(nodes, keys(), [("KEYS", "*absent")])


@load
def short_scans(nodes):
    """The keys are far apart, so what is read ahead for one scan is of no use to the next."""
    scan(nodes, lists(30, 3000), [("LRANGE", n, 1000, 1060) for n in range(30)])


@load
def long_range(nodes):
    scan(nodes, lists(1, 30_000), [("LRANGE", 0, 0, -1)])


def add_keys(nodes, names):
    nodes.start()
    nodes.run(msets(RANDOM[-USED:]))
    nodes.begin()
    nodes.run(msets(["new:" + name for name in names], size=200))


@load
def new_random_keys(nodes):
    add_keys(nodes, RANDOM[:5 * USED])


@load
def misses_after_a_restart(nodes):
    """There are just enough misses to start the scan that fills the filter, and no new keys."""
    nodes.start()
    nodes.run(keys())
    nodes.chill(delay_us=1)
    nodes.begin()
    nodes.run([("EXISTS", *part) for part in chunks(SEQUENTIAL[:15_000], 100)])
    absent = (f"absent:{number}" for number in range(1 << 60))

    def is_known_absent():
        misses = nodes.stat("engine_record_cache_misses")
        with Client(nodes.node, PATIENCE_S) as client:
            client("EXISTS", next(absent))
        return nodes.stat("engine_record_cache_misses") == misses

    if not nodes.without:
        until(is_known_absent, "the scan", poll_s=0.05)


def poll(nodes, commands):
    nodes.start()
    nodes.run(msets(RANDOM[:100]))
    nodes.begin()
    nodes.run(commands)


@load
def empty_polls(nodes):
    poll(nodes, [("LPOP", "queue")] * 500)


@load
def polls_turn_busy(nodes):
    poll(nodes, [("LPOP", "queue")] * 200 + [("RPUSH", "queue", 1), ("LPOP", "queue")] * 200)


@load
def trials_fail(nodes):
    """Each call that gets a trial writes, and only after all of its other work."""
    script = ("for i = 2, #ARGV do redis.call('GET', ARGV[i]) end "
              "if ARGV[1] == '2' then redis.call('INCR', KEYS[1]) end")
    poll(nodes, [("EVAL", script, 1, "count", i % 3, *RANDOM[:100]) for i in range(150)])


def start_warming(nodes):
    nodes.start(count=3)
    nodes.run(keys())
    nodes.chill()


def read_until_warm(nodes, names):
    """Reads on the leader, until the followers have had time to repeat that."""
    def misses():
        return [info(node, "memory")["engine_record_cache_misses"] for node in nodes.nodes[1:]]

    def is_warm():
        with Client(nodes.node, PATIENCE_S) as client:
            for name in random.sample(names, len(names)):
                client("GET", name)
        return nodes.without or all(now - then >= len(names) for now, then in zip(misses(), before))

    before = misses()
    until(is_warm, "warm followers", poll_s=0.05)


@load
def reads_move_to_a_follower(nodes):
    start_warming(nodes)
    read_until_warm(nodes, RANDOM[:200])
    nodes.begin()
    nodes.run(gets(RANDOM[:200]), node=nodes.nodes[1])


@load
def hot_keys_change(nodes):
    start_warming(nodes)
    nodes.begin()
    for names in chunks(RANDOM[:400], 200):
        read_until_warm(nodes, names)


def library(body, version=0):
    functions = (f"redis.register_function('f{n}', function(keys) {body} end)" for n in range(300))
    return "FUNCTION LOAD REPLACE", "\n".join(["#!lua name=large", f"-- {version}", *functions])


def call(nodes, commands):
    nodes.start()
    nodes.begin()
    nodes.run(commands, depth=50)


@load
def large_library(nodes):
    call(nodes, [library("return 1"), *[("FCALL", "f1", 0)] * 3000])


@load
def library_rewrites_its_state(nodes):
    call(nodes, [library("collectgarbage() return 1"), *[("FCALL", "f1", 0)] * 400])


@load
def libraries_are_replaced(nodes):
    """Each version is called a little more often than pinning needs."""
    call(nodes, [command for version in range(4)
                 for command in [library("return 1", version), *[("FCALL", "f1", 0)] * 200]])


def delete(nodes, steps, flushes=True):
    nodes.start()
    nodes.begin()  # A compaction rewrites what was written, so the writes count too.
    nodes.run(msets(RANDOM, noise(300)))
    nodes.chill(delay_us=0)
    for names in steps:
        before = nodes.stat("engine_sst_bytes")
        nodes.run([("DEL", *part) for part in chunks(names, 1000)])
        if flushes:
            nodes.chill(delay_us=0)
        until(lambda: nodes.without or nodes.stat("engine_sst_bytes") < before, "a compaction")


@load
def delete_most(nodes):
    """Without a flush, RocksDB has no reason of its own to compact."""
    delete(nodes, [RANDOM[USED:]], flushes=False)


@load
def delete_in_steps(nodes):
    """Each step deletes little more than a compaction needs to start."""
    delete(nodes, chunks(RANDOM[:15_000], 5000))


def write_in_turns(nodes, crowds):
    """Each client sends its next write as soon as it has a reply."""
    nodes.start()
    nodes.begin()
    for crowd in crowds:
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(Client(nodes.node, PATIENCE_S)) for _ in range(crowd)]
            for client in clients:
                client.send("INCR", "count")
            for client in clients * 200:
                client.read()
                client.send("INCR", "count")
            for client in clients:
                client.read()
    nodes.run(gets(["count"]))


@load
def many_writers(nodes):
    write_in_turns(nodes, [8, 8])


@load
def writers_leave(nodes):
    write_in_turns(nodes, [16, 1])


def share_a_connection(nodes, calls):
    """Each reply makes a caller send one of `calls`, or leave if that is None."""
    nodes.start()
    nodes.begin()
    with Client(nodes.node, PATIENCE_S) as client:
        for _ in range(waiting := 20):
            client.send("INCR", "count")
        for call in calls:
            client.read()
            if call:
                client.send(*call)
            waiting -= not call
        for _ in range(waiting):
            client.read()
    nodes.run(gets(["count"]))


@load
def callers_on_one_connection(nodes):
    nodes.sync_us = 1000
    share_a_connection(nodes, [("INCR", "count")] * 5000)


@load
def callers_stop_writing(nodes):
    share_a_connection(
        nodes, [("INCR", "count")] * 2000 + ([None] + [("GET", "count")] * 100) * 19)


@load
def uneven_pipelines(nodes):
    """After a deep pipeline, the node expects many more calls than the next one brings."""
    nodes.start()
    nodes.begin()
    with Client(nodes.node, PATIENCE_S) as client:
        for depth in [500, 1, 1, 20, 1] * 40:
            client.pipeline(*[("INCR", "count")] * depth)
    nodes.run(gets(["count"]))


def list_prefix(nodes, count):
    """Lists just often enough to start the index, and `count` times more once it is ready."""
    nodes.start(*SMALL_CACHES, "--key-index", "no" if nodes.without else "auto")
    nodes.run(msets(f"{number % 1000}:{name[:20]}{copy}" for number, name in enumerate(RANDOM)
                    for copy in range(4)))
    nodes.chill(delay_us=1)
    nodes.begin()
    nodes.run([("KEYS", "7:absent*")] * 16)
    until(lambda: nodes.without or nodes.stat("key_index_state") == "ready", "the key index")
    nodes.run([("KEYS", "7:absent*")] * count)


@load
def repeated_listings(nodes):
    list_prefix(nodes, 100)


@load
def listings_then_random_keys(nodes):
    list_prefix(nodes, 0)
    nodes.run(msets((f"{n % 997}:{name[20:40]}" for n, name in enumerate(RANDOM)), size=100))


@load
def listings_then_sequential_keys(nodes):
    list_prefix(nodes, 0)
    nodes.run(msets((f"new:{number:08}" for number in range(STORED)), size=100))
