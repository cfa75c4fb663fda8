"""The state that version 13 adds to version12.py: a temporary index, classes of subkey events and a
script that stores a short cursor. Its tables also have partitioned filters."""

import version12
from support.clients import Client
from support.resp import dictionary
from version10 import TAGS, shard_of

IDLE_S = 1_000_000
STORE_CURSOR = """for i = 1, 600 do server.call('HSET', KEYS[1], 'field' .. i, i) end
    server.call('SET', KEYS[2], server.call('HSCAN', KEYS[1], 0)[1])"""


def create_index(node):
    version12.create_index(node)
    Client(node)(*f"FT.CREATE drafts PREFIX 1 draft: TEMPORARY {IDLE_S} SCHEMA t TAG".split())


def write(client, name):
    shard_of(client, TAGS[1]).execute_command("CONFIG", "SET", "notify-keyspace-events", "hST")
    for tag in TAGS:
        shard_of(client, tag).execute_command("EVAL", STORE_CURSOR, 2, f"{tag}{name}:scanned",
                                              f"{tag}{name}:cursor")
    version12.write(client, name)


def describe(nodes):
    facts = version12.describe(nodes)
    for shard, call in enumerate(map(Client, nodes)):
        facts[f"events on shard {shard}"] = repr(call("CONFIG", "GET", "notify-keyspace-events"))
    if len(nodes) == 1:
        facts["idle time"] = repr(dictionary(Client(nodes[0])("FT.INFO", "drafts"))[b"temporary"])
    return facts
