"""Writes fixtures/killed_once.* with RELEASED_METASTORE, which must be 0.4.0.

When that release rolls back a transaction, it drops the chunks of ONCE tokens that the transaction
has filled, but goes on counting them. Once that state is flushed, it aborts at every start.
The directory "stopped" holds that state. In "killed", the transaction, its verdict and all later
writes are still in the log, and the release repeats the damage when it replays them.
"""

import json
import tarfile

import redis

import dataset
import servers
from nodes import FIXTURES, Nodes, released_binary, run_servers_in_the_future
from support.clients import Client
from support.waiting import until

# A replay aborts the transaction early. Long tokens have filled a chunk by then.
TOKEN_BYTES = 200
KILLED_TOKENS = 200
VALID_TOKENS = 100  # of each batch
SLOW = ("ZUNIONSTORE", "union", 100_000, *["ballast"] * 100_000)


def payments(name, count):
    return [("ONCE", f"{name}:{n}".ljust(TOKEN_BYTES, "."), "INCRBY", f"{name}:account:{n}", n + 1)
            for n in range(count)]


def write(node, name):
    """Adds keys of every type, and valid tokens."""
    call = Client(node)
    for command in (*dataset.values(name, dataset.SIZES["packed"]), *payments(name, VALID_TOKENS)):
        call(*command)


def kill_a_transaction(node):
    status = redis.Redis(servers.HOST, node.port)
    status.zadd("ballast", {str(n): n for n in range(1000)})
    caller = redis.Connection(servers.HOST, node.port)
    for command in (("MULTI",), *payments("killed", KILLED_TOKENS), SLOW):
        caller.send_command(*command)
        caller.read_response()
    caller.send_command("EXEC")
    until(lambda: status.info("scripts").get("running_script"))
    status.script_kill()
    try:
        caller.read_response()
    except redis.exceptions.ExecAbortError:
        status.delete("ballast")
    else:
        raise AssertionError("the transaction ended too early; run this again")


def describe(node):
    """The keys as a map of strings, without the expiry times, which shift with the clock."""
    call = Client(node)
    keys = sorted(call("KEYS", "*"))
    facts = {key.decode(): repr([*dataset.describe_key(call, key, 0)[:3], call("PTTL", key) > 0])
             for key in keys if b":account:" not in key}
    accounts = [key for key in keys if b":account:" in key]
    return {**facts, "accounts": b" ".join(call("MGET", *accounts)).decode()}


def record(nodes, archive, name):
    """Adds the directory of a node that was "stopped" or "killed", and returns what it holds."""
    node = nodes.single(released_binary(), nodes.directory / name)
    write(node, "before")
    node = nodes.replace(node, released_binary())
    kill_a_transaction(node)
    write(node, "after")
    expected = describe(node)
    if name == "killed":
        nodes.kill(node)
    else:
        nodes.stop([node])
    archive.add(node.data, name)
    return expected


def assert_aborts(directory):
    with Nodes() as nodes:
        try:
            nodes.single(released_binary(), directory)
        except RuntimeError as error:
            assert "the stored ONCE tokens are damaged" in str(error), error
        else:
            raise AssertionError(f"the release starts on {directory}")


def main():
    with Nodes() as nodes:
        with tarfile.open(FIXTURES / "killed_once.tar.xz", "w:xz") as archive:
            expected = {name: record(nodes, archive, name) for name in ("stopped", "killed")}
        assert expected["stopped"] == expected["killed"]
        text = json.dumps(expected["stopped"], indent=1, sort_keys=True)
        (FIXTURES / "killed_once.json").write_text(text + "\n")

        node = nodes.single(released_binary(), nodes.directory / "killed")
        Client(node)("SET", "replayed", 1)
        nodes.stop([node])
        for name in expected:
            assert_aborts(nodes.directory / name)


if __name__ == "__main__":
    servers.end_on_signals()
    run_servers_in_the_future()
    main()
