"""The state that version 14 adds to version13.py: the index of key names, a script with the flag
allow-key-locking, and a long string whose bits were changed in place."""

import hashlib

import version13
from support.clients import Client, info
from support.waiting import until
from version10 import TAGS, shard_of
from version13 import create_index  # noqa: F401

# Enough for an index of several pages.
CREATE_NAMES = """#!lua flags=allow-key-locking
    for i = 1, 400 do server.call('SET', KEYS[1] .. i, i) end"""


def write(client, name):
    shard_of(client, TAGS[1]).execute_command("CONFIG", "SET", "key-index", "yes")
    for tag in TAGS:
        shard = shard_of(client, tag)
        until(lambda: shard.info("stats")["key_index_state"] == "ready")
        shard.execute_command("EVAL", CREATE_NAMES, 1, f"{tag}{name}:name:")
        shard.execute_command("BITFIELD", f"{tag}{name}:bits", "SET", "u8", 400_000, 1,
                              "INCRBY", "u8", 400_000, 2, "SET", "u8", 8, 3)
    version13.write(client, name)


def describe(nodes):
    facts = version13.describe(nodes)
    names = repr([(key, facts.pop(key)) for key in sorted(facts) if ":name:" in key])
    facts["names"] = hashlib.sha256(names.encode()).hexdigest()
    for shard, node in enumerate(nodes):
        stats = info(node, "stats")
        facts[f"key index on shard {shard}"] = [stats["key_index_state"], stats["key_index_names"]]
        facts[f"names on shard {shard}"] = repr(sorted(Client(node)("KEYS", "{a}flushed:name:39*")))
    return facts
