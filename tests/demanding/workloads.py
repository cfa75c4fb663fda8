"""Demanding but legitimate clients. Each function is one round on keys that begin with `name`.

A round stays within the limits of the configuration, so it must complete. Only while torture.py
crashes a node may it end with a closed connection or a Failover.
"""

import select

from wire import Error, Wire, call, until

MB = 1 << 20


class Failover(Exception):
    """An error that a client may get only while the cluster has no leader."""


def checked(reply, *allowed):
    """Returns the reply unless it holds an error that contains none of the allowed texts."""
    if isinstance(reply, list):
        for element in reply:
            checked(element, *allowed)
    elif isinstance(reply, Error) and not any(text in reply for text in allowed):
        if reply.startswith(("CLUSTERDOWN", "LOADING", "UNKNOWNOUTCOME")):
            raise Failover(reply)
        raise AssertionError(f"unexpected error: {reply}")
    return reply


def value_of(number, size):
    return (b"%d;" % number * size)[:size] if size < 100 else b"%09d;" % number + b"v" * (size - 10)


def connect(cluster, random, pause_s=0):
    return Wire(random.choice(cluster.nodes), pause_s)


def large_pipeline(cluster, random, name):
    """Requests and replies both exceed what the sockets buffer."""
    keys = [f"{name}:{number}:{'k' * 400}" for number in range(200)]
    reads = random.randrange(15_000, 25_000)
    with connect(cluster, random) as wire:
        checked(wire.pipeline([("SET", key, value_of(n, 500)) for n, key in enumerate(keys)]))
        commands = [("INCR", name) if n % 1000 == 0 else ("GET", keys[n % 200])
                    for n in range(reads)]
        for n, reply in enumerate(checked(wire.pipeline(commands))):
            assert reply == (n // 1000 + 1 if n % 1000 == 0 else value_of(n % 200, 500)), n
        checked(wire.call("DEL", name, *keys))


def pops(cluster, random, name):
    """Each element is delivered once and in order, to a fast or a slow reader."""
    size = random.choice((20_000, 50_000, 500_000))
    count = random.randrange(8 * MB, 16 * MB) // size
    pop = random.choice(([("LPOP", name)], [("BLPOP", name, 1)],
                         [("MULTI",), ("LPOP", name), ("EXEC",)],
                         [("EVAL", "return redis.call('LPOP', KEYS[1])", 1, name)]))
    with connect(cluster, random) as wire:
        checked(wire.pipeline([("RPUSH", name, value_of(n, size)) for n in range(count)]))
    with connect(cluster, random, random.choice((0, 0.005))) as wire:
        replies = checked(wire.pipeline(pop * count))[len(pop) - 1::len(pop)]
        for n, reply in enumerate(replies):
            element = reply[-1] if isinstance(reply, list) else reply
            assert element == value_of(n, size), f"element {n} of {count} is lost by {pop}"
        assert checked(wire.call("LLEN", name)) == 0


def large_replies(cluster, random, name):
    string = random.randbytes(random.randrange(MB, 3 * MB))
    elements = [value_of(n, 10_000) for n in range(300)]
    with connect(cluster, random, random.choice((0, 0.005))) as wire:
        checked(wire.call("SET", name, string))
        checked(wire.call("RPUSH", f"{name}:list", *elements))
        replies = checked(wire.pipeline([("GET", name), ("LRANGE", f"{name}:list", 0, -1),
                                         ("GETDEL", name), ("LPOP", f"{name}:list", 300)]))
        assert replies == [string, elements] * 2, "a large reply differs"


def endless_script(cluster, random, name):
    """SCRIPT KILL on any node or script-timeout ends it, and it has no effect."""
    loop = random.choice(("while true do end",
                          "local cursor = 0 repeat cursor = redis.call('SCAN', cursor)[1] "
                          "until cursor == 0",
                          "while true do pcall(function() while true do end end) end"))
    writes = random.random() < 0.7
    killer = random.choice(cluster.nodes) if writes and random.random() < 0.7 else None
    with connect(cluster, random) as wire:
        wire.send([("EVAL", f"redis.call('SET', KEYS[1], 1) {loop}", 1, name) if writes
                   else ("EVAL_RO", loop, 0)])

        def answered():
            assert call(random.choice(cluster.nodes), "PING") == "PONG"
            if killer:
                # The kill can meet another client's script, which has ended on a faster node.
                checked(call(killer, "SCRIPT", "KILL"), "NOTBUSY", "has already completed")
            return select.select([wire.socket], [], [], 0)[0]

        until(answered, "the end of an endless script")
        reply = checked(wire.read(), "script", "Script")
        assert isinstance(reply, Error) and "script-steps" not in reply, reply
        assert checked(wire.call("EXISTS", name)) == 0, "an aborted script has had an effect"


def hungry_script(cluster, random, name):
    grow = random.choice((
        "local t = {} for i = 1, 1e9 do t[i] = string.rep('x', 1e5) .. i end",
        "local s = 'x' while true do s = s .. s end"))
    command = random.choice((("EVAL", f"redis.call('SET', KEYS[1], 1) {grow}", 1, name),
                             ("EVAL_RO", grow, 0)))
    with connect(cluster, random) as wire:
        reply = checked(wire.call(*command), "script", "Script", "command-memory")
        assert isinstance(reply, Error), reply
        assert checked(wire.call("EXISTS", name)) == 0, "a stopped script has had an effect"


def ttl_storm(cluster, random, name):
    """Keys and fields with short TTLs, or with one shared expiry time."""
    with connect(cluster, random) as wire:
        now_ms = int(checked(wire.call("TIME"))[0]) * 1000
        ttl = random.choice((("PX", 50), ("PXAT", now_ms + 2000)))
        count = random.randrange(1000, 5000)
        checked(wire.pipeline([("SET", f"{name}:{n}", value_of(n, 200), *ttl) if n % 4
                               else ("HSETEX", name, *ttl, "FIELDS", 1, n, n)
                               for n in range(count)]))


def delete_storm(cluster, random, name):
    keys = [f"{name}:{n}" for n in range(random.randrange(1000, 4000))]
    with connect(cluster, random) as wire:
        checked(wire.call("SELECT", 1))
        checked(wire.call("SADD", name, *keys))
        checked(wire.pipeline([("SET", key, 1) for key in keys]))
        if random.random() < 0.3:
            checked(wire.call("FLUSHDB"))
        else:
            deleted = checked(wire.pipeline([("UNLINK", key) for key in [name, *keys]]))
            assert set(deleted) == {1}, "a key was missing"
        assert checked(wire.call("EXISTS", name, *keys)) == 0


# Each group is one client, which takes its workloads in turn.
CLIENTS = ((large_pipeline, large_replies), (pops,), (endless_script, hungry_script),
           (ttl_storm, delete_storm))
