"""The state that version 12 adds to version11.py: expected standbys, the record of a cutover, the
default dialect, and a script whose result depends on this version's hash of long strings."""

import version11
from support.clients import Client
from version10 import TAGS, shard_of
from version11 import create_index  # noqa: F401

TABLE_ORDER = """local seen = {}
    for i = 1, 20 do seen[string.rep('k', 70) .. i .. string.rep('k', 70)] = i end
    for _, i in pairs(seen) do server.call('RPUSH', KEYS[1], i) end"""


def write(client, name):
    first_shard = shard_of(client, TAGS[1]).execute_command
    first_shard("CONFIG", "SET", "search-default-dialect", 2)
    for tag in TAGS:
        call = shard_of(client, tag).execute_command
        call("STANDBY", "REMEMBER", f"{name}:6379", 1, "redis-7.4", "yes", "default")
        call("CUTOVER", name)
        call("EVAL", TABLE_ORDER, 1, f"{tag}{name}:order")
    version11.write(client, name)


def describe(nodes):
    facts = version11.describe(nodes)
    for shard, call in enumerate(map(Client, nodes)):
        for command in ("STANDBY LIST", "CUTOVER", "CONFIG GET search-default-dialect"):
            facts[f"{command} on shard {shard}"] = repr(call(*command.split()))
    return facts
