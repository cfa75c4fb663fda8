"""No write command of the command table uses the log for a call that changes nothing.

The calls are made from the arguments that COMMAND DOCS gives, for a missing key and for one of each
type. A call changes nothing if Redis, or for other commands metaStore, counts no change for it.
"""

import itertools
import unittest

from support.cases import ServersCase
from support.clients import Client, transaction
from support.references import current_redis

FUTURE = 10**14  # as the ID of a stream entry
FILL = ["SET string 1", "RPUSH list 1", "SADD set 1", "ZADD zset 1 1", "HSET hash 1 1",
        "PFADD hyperloglog 1", "XADD stream 1 1 1", f"XADD stream {FUTURE} 1 1",
        "XGROUP CREATE stream 1 $"]
KEYS = ["missing", *(line.split()[1] for line in FILL[:-2])]
# These need arguments that fit each other.
CALLS = ["XREADGROUP GROUP 1 1 STREAMS stream >", "XREADGROUP GROUP 1 1 STREAMS stream 0",
         "XREADGROUP GROUP 1 1 CLAIM 1000 STREAMS stream >", "SCRIPT LOAD return(1)",
         "EVAL return(redis.call('LPOP',KEYS[1])) 1 missing", "SET string 2 NX",
         "BITFIELD string GET u8 0", "SORT list", "EXPIRE string 100 XX", "ZADD zset GT 0 1",
         f"XIDMPRECORD stream 1 1 {FUTURE}"]
# The record for so old an entry expires at once, and is then made again.
CHANGES_HERE = "xidmprecord stream 1 1 1"
LEARNING, POLLS = 4, 20


def fields(flat):
    return {name.decode(): value for name, value in zip(flat[::2], flat[1::2])}


def words(argument, key):
    """The shortest valid form of an argument. All values are 1."""
    argument = fields(argument)
    if b"optional" in argument.get("flags", []):
        return []
    token = [argument["token"].decode()] if "token" in argument else []
    parts = [words(part, key) for part in argument.get("arguments", [])]
    return token + {b"key": [key], b"pure-token": [], b"oneof": parts and parts[0],
                    b"block": list(itertools.chain(*parts))}.get(argument["type"], ["1"])


def calls_of(client):
    """Leaves out commands that block, empty a database or contact another server."""
    for name, _, flags, _, _, _, categories, *_ in client("COMMAND"):
        if b"write" not in flags or {b"@dangerous", b"@blocking"} & set(categories):
            continue
        arguments = fields(client("COMMAND DOCS", name)[1]).get("arguments", [])
        # Whether a TTL of 1 ms has passed would depend on the scheduler.
        keys = KEYS[:1] if name in (b"pexpire", b"hpexpire") else KEYS
        lines = (" ".join([name.decode(), *itertools.chain(*(words(a, key) for a in arguments))])
                 for key in keys)
        yield from dict.fromkeys(lines)


def counter(client, section, name):
    return int(client("INFO", section).split(name + b":")[1].split()[0])


def is_idle(client, line):
    """Whether the call changes nothing once it is repeated. None: it gives an error."""
    client.pipeline("FLUSHALL", *FILL, line, line)
    before = counter(client, "persistence", b"rdb_changes_since_last_save")
    if isinstance(client(line), str):
        return None
    return counter(client, "persistence", b"rdb_changes_since_last_save") == before


class IdleCommandsTest(ServersCase):
    maxDiff = None

    def batches(self, client, commands):
        """How many batches some polls send to the log, once the node knows that they are idle."""
        for _ in range(LEARNING):
            client.pipeline(*commands)
        before = counter(client, "stats", b"total_batches")
        for _ in range(POLLS):
            client.pipeline(*commands)
        return counter(client, "stats", b"total_batches") - before

    def test_alone_in_a_transaction_and_in_a_pipeline(self):
        (node,) = self.servers.metastore()
        ours = self.enterContext(Client(node, errors_as_text=True))
        real = self.enterContext(Client(self.servers.redis(binary=current_redis()),
                                        errors_as_text=True))
        idle, logged = set(), set()
        for line in [*calls_of(ours), *CALLS]:
            here, there = is_idle(ours, line), is_idle(real, line)
            if here is None or not (here or there) or line == CHANGES_HERE:
                self.assertNotIn(line, CALLS)
                continue
            idle.add(line.split()[0])
            for way, commands in {"alone": [line], "MULTI": transaction(line, "EXISTS string"),
                                  "pipeline": [line, "GET string", line, line]}.items():
                # A consumer's time is written once a second.
                if self.batches(ours, commands) > (POLLS // 4 if "stream" in line else 0):
                    logged.add(f"{way}: {line}")
        self.assertEqual(sorted(logged), [])
        self.assertGreater(len(idle), 60)


if __name__ == "__main__":
    unittest.main()
