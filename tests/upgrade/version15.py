"""The state that version 15 adds to version13.py: the balance of `key-index auto`, the revocation
of a password by an edited `user` line, and the reply to a script that came over HTTP."""

import json
import types

import version13
from support.clients import Client, info
from support.waiting import until
from support.web import request
from version10 import TAGS, shard_of
from version13 import create_index  # noqa: F401

# The line of the node's first start, and that of its second.
USER_LINES = ("app on >first ~* +@read", "app on >second ~* +@read")
NAMES = 9000  # The index starts from 4,096 keys in a shard on.
STORE_REFUSAL = "server.call('SET', KEYS[1], server.pcall('CLUSTER', 'FLUSHSLOT', 0).err)"


def write(client, name):
    version13.write(client, name)
    batch = client.pipeline(transaction=False)
    for number in range(NAMES):
        batch.set(f"name:{number}", 1)
    batch.execute()
    for tag in TAGS:
        shard = shard_of(client, tag)
        until(lambda: shard.keys("name:89*")
              and shard.info("stats")["key_index_state"] == "ready", poll_s=0)
        shard.config_set("http-commands", "yes")
        node = types.SimpleNamespace(http_port=shard.config_get("http-port")["http-port"])
        request(node, "/-/commands", "POST",
                json.dumps(["EVAL", STORE_REFUSAL, 1, f"{tag}{name}:refusal"]).encode())
        assert shard.exists(f"{tag}{name}:refusal")


def describe(nodes):
    facts = version13.describe(nodes)
    for shard, node in enumerate(nodes):
        facts[f"key index on shard {shard}"] = info(node, "stats")["key_index_state"]
        facts[f"names on shard {shard}"] = repr(sorted(Client(node)("KEYS", "name:899*")))
    return facts
