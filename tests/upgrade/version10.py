"""The state that version 10 adds: documents, filters, indexes and the verdicts of long scripts."""

import hashlib
from concurrent.futures import ThreadPoolExecutor

import redis

import dataset
from servers import ask
from support.clients import Client
from support.waiting import until

TAGS = ("{b}", "{a}")  # the slots 3300 and 15495
LONG = "redis.call('INCR', KEYS[1]) for i = 1, tonumber(ARGV[1]) do end"


def shard_of(client, key):
    """A plain client of the node that serves the key."""
    if isinstance(client, redis.RedisCluster):
        return client.get_node_from_key(key).redis_connection
    return client


def write(client, name):
    """`client` is a Redis or RedisCluster. Each of TAGS gets keys of every type."""
    for prefix in (tag + name for tag in TAGS):
        call = shard_of(client, prefix).execute_command
        for command in dataset.values(prefix, dataset.SIZES["packed"]):
            call(*command)
        for n in range(3):
            call("JSON.SET", f"doc:{prefix}:{n}", "$", f'{{"n":{n},"tags":["t{n}","all"]}}')
        call("JSON.SET", f"{prefix}:paged", "$", str(list(range(5000))))
        call("BF.RESERVE", f"{prefix}:filter", 0.01, 100_000)
        call("BF.MADD", f"{prefix}:filter", *range(20))
        call("EVAL", LONG, 1, f"{prefix}:committed", 3_000_000)


def create_index(node):
    Client(node)(*"FT.CREATE docs ON JSON PREFIX 1 doc: SCHEMA $.n AS n NUMERIC".split(),
                 "$.tags[*]", "AS", "tag", "TAG")


def kill_a_script(node):
    """Leaves a script and the verdict that aborts it in the log."""
    with ThreadPoolExecutor(1) as pool:
        script = pool.submit(Client(node), "EVAL", LONG, 1, TAGS[1] + "aborted", 10**9)
        until(lambda: ask(node.port, "SCRIPT KILL", 60) == "+OK")
        assert isinstance(script.exception(), redis.ResponseError)


def describe(nodes, pattern="*"):
    """The keys that these shards serve, as a map of strings. None may be served twice."""
    facts = {}
    for call in map(Client, nodes):
        keys = call("KEYS", pattern)
        for key in keys:
            assert key.decode() not in facts, key
            if call("TYPE", key) in dataset.READS:
                # The expiry times shift if the clock is behind the one that wrote them.
                fact = [*dataset.describe_key(call, key, 0)[:3], call("PTTL", key) > 0]
            elif key.endswith(b"filter"):
                fact = [call("BF.INFO", key), call("BF.MEXISTS", key, *range(15, 25))]
            else:
                fact = hashlib.sha256(call("JSON.GET", key)).hexdigest()[:16]
            facts[key.decode()] = repr(fact)
    if len(nodes) > 1:  # indexes need a single shard
        return facts
    found = Client(nodes[0])("FT.SEARCH", "docs", "@tag:{all} @n:[1 2]", "NOCONTENT",
                             "LIMIT", 0, 100)
    return {**facts, "found": repr(sorted(found[1:]))}
