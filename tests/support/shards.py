"""Sharded clusters for the tests: groups of real servers, joined as an operator would join them."""

import json
import logging

import redis
from redis.crc import key_slot

from servers import HOST
from support.clients import address, connect
from support.programs import cli
from support.waiting import until

SLOTS = 16384
# The cluster client logs a traceback for every redirect that it follows.
logging.getLogger("redis.cluster").disabled = True


def slot_of(key):
    return key_slot(key.encode() if isinstance(key, str) else key)


def tag_in(first, last, skip=0):
    """A hash tag, such as "{7}", whose slot is in the range."""
    tags = (f"{{{n}}}" for n in range(10_000_000) if first <= slot_of(str(n)) <= last)
    return next(tag for i, tag in enumerate(tags) if i == skip)


class Sharded:
    """`groups[i]` are the nodes of shard i. Shard 0 starts with all slots."""

    def __init__(self, servers, shards=2, nodes=1, extra=(), first_group=None):
        self.servers, self.nodes, self.extra = servers, nodes, ["--cluster-enabled", "yes", *extra]
        self.groups = [first_group or self.new_group("shard0")]
        connect(self.groups[0][0]).config_set("cluster-strict", "yes")
        for _ in range(shards - 1):
            self.add()

    def new_group(self, name):
        return self.servers.metastore(self.nodes, name, self.extra)

    def live(self, shard=0):
        return next(node for node in self.groups[shard] if node.process.poll() is None)

    def url(self, shard=0):
        return address(self.live(shard))

    def cli(self, *args, check=True):
        """Runs `metaStore shard ...` against shard 0."""
        done = cli("shard", *args, "--url", self.url())
        if check and done.returncode != 0:
            raise AssertionError(f"shard {args} exited with {done.returncode}: {done.stderr}")
        return done

    def add(self):
        self.groups.append(self.new_group(f"shard{len(self.groups)}"))
        self.cli("add", self.url(len(self.groups) - 1))

    def status(self, shard=0):
        return json.loads(connect(self.live(shard)).execute_command("SHARD", "STATUS"))

    def order(self, first, last, to):
        connect(self.live()).execute_command("SHARD", "MOVE", to, first, last)
        connect(self.live()).dbsize()  # a follower catches up, or it would look settled

    def is_settled(self):
        """Whether no shard has an order or an open move, and all know the same owners."""
        reports = [self.status(shard) for shard in range(len(self.groups))]
        owners = [[shard["slots"] for shard in report["shards"]] for report in reports]
        busy = any(r["pending_slots"] or r["outgoing"] or r["incoming"] for r in reports)
        return not busy and all(each == owners[0] for each in owners)

    def move(self, first, last, to):
        self.order(first, last, to)
        until(self.is_settled, explain=lambda: [self.status(i) for i in range(len(self.groups))])

    def client(self, **options):
        return redis.RedisCluster(HOST, self.live().port, socket_timeout=60, **options)
