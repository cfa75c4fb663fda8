"""Counters that a cluster client increments while slots move and leaders change.

A client is an object whose `run(operations)` takes pairs of a name and a key, and returns for each
the counter's value or the text of an error. "get" reads the counter; all others increment it.
"""

import contextlib
import itertools
import subprocess
import threading

import redis

import servers
from support.clients import connect
from support.shards import SLOTS, Sharded, tag_in
from support.waiting import leader_of, until

RANGES = [(first, first + SLOTS // 8 - 1) for first in range(0, SLOTS, SLOTS // 8)]
KEYS = [tag_in(first, last) + ":counter" for first, last in RANGES]
INCREMENT = "return redis.call('INCR', KEYS[1])"


class PythonClient:
    operations = ("incr", "script", "get")

    def __init__(self, ports):
        self.ports = ports
        self.client = None

    def run(self, operations):
        return [self.call(name, key) for name, key in operations]

    def call(self, name, key):
        try:
            self.client = self.client or redis.RedisCluster(
                startup_nodes=[redis.cluster.ClusterNode(servers.HOST, p) for p in self.ports])
            if name == "script":
                return self.client.eval(INCREMENT, 1, key)
            return int(getattr(self.client, name)(key) or 0)
        # Version 4.3 raises TypeError when it has lost the first node, and does not recover.
        except (redis.RedisError, redis.exceptions.RedisClusterException, TypeError) as error:
            self.client = None
            return repr(error)


class RedisCli:
    operations = ("incr", "get")

    def __init__(self, ports):
        self.ports = itertools.cycle(ports)

    def run(self, operations):
        done = subprocess.run(["redis-cli", "-c", "-p", str(next(self.ports))], text=True,
                              input="".join(f"{name} {key}\n" for name, key in operations),
                              capture_output=True, timeout=120, check=False)
        lines = [line for line in done.stdout.splitlines() if not line.startswith("-> Redirected")]
        if done.stderr or len(lines) != len(operations):
            return [done.stdout + done.stderr] * len(operations)
        return [int(line) if line.isdigit() else line for line in lines]


class Workload(threading.Thread):
    """Each counter must count exactly, until `expect_errors` is set. It must never go back."""

    def __init__(self, client):
        super().__init__(daemon=True)
        self.client = client
        self.values = dict.fromkeys(KEYS, 0)
        self.operations = self.errors = self.clean_rounds = 0
        self.expect_errors = self.stopping = False
        self.failure = None

    def __enter__(self):
        self.start()
        self.await_rounds()
        return self

    def __exit__(self, error, *_):
        self.stopping = True
        if not error:
            self.join()
            self.raise_failure()

    def run(self):
        try:
            while not self.stopping:
                errors = self.errors
                for name in self.client.operations:
                    results = self.client.run([(name, key) for key in KEYS])
                    for key, result in zip(KEYS, results, strict=True):
                        self.check(name, key, result)
                self.clean_rounds += errors == self.errors
        except Exception as error:  # the main thread reports it
            self.failure = error

    def check(self, name, key, result):
        wanted = self.values[key] + (name != "get")
        self.operations += 1
        if isinstance(result, str) and self.expect_errors:
            self.errors += 1
        # A client may repeat a command whose connection broke.
        elif result == wanted or (self.expect_errors and result > wanted):
            self.values[key] = result
        else:
            raise AssertionError(f"{name} {key} returned {result!r} instead of {wanted}")

    def raise_failure(self):
        if self.failure:
            raise AssertionError(str(self.failure)) from self.failure

    def await_rounds(self):
        """Returns when a whole round without errors has begun and ended."""
        wanted = self.clean_rounds + 2
        until(lambda: self.failure or self.clean_rounds >= wanted)
        self.raise_failure()


class Disturbed(Sharded):
    """Shards that all have slots, and the events that clients must survive."""

    def __init__(self, running, shards, nodes):
        super().__init__(running, shards, nodes)
        self.owners = [index % shards for index in range(len(RANGES))]
        self.turns = itertools.cycle(range(len(RANGES)))
        for (first, last), owner in zip(RANGES, self.owners):
            if owner != 0:
                self.order(first, last, owner)
        until(self.is_settled)
        self.await_agreement()

    def ports(self):
        return [node.port for group in self.groups for node in group]

    def await_agreement(self):
        """Until every node names the actual leaders as masters, and all others as replicas."""
        def agree():
            leaders = {leader_of(group).port for group in self.groups}
            maps = [connect(node).execute_command("CLUSTER SLOTS")
                    for group in self.groups for node in group]
            return all(each == maps[0] for each in maps) and all(
                master[1] in leaders and len(replicas) == self.nodes - 1
                for _, _, master, *replicas in maps[0])

        until(agree, ignoring=redis.RedisError)

    def move_next(self, with_transfer=False):
        """Moves the next range on to the next shard. One of the two may change its leader."""
        index = next(self.turns)
        source = self.owners[index]
        target = self.owners[index] = (source + 1) % len(self.groups)
        self.order(*RANGES[index], target)
        if with_transfer:
            self.transfer((source, target)[index // 2 % 2])
        until(self.is_settled)

    def transfer(self, shard):
        """Returns the new leader."""
        group = self.groups[shard]
        successor = group[(group.index(leader_of(group)) + 1) % len(group)]
        until(lambda: servers.ask(successor.port, "CLUSTER FAILOVER", 60) == "+OK"
              or leader_of(group) is successor)
        return successor

    @contextlib.contextmanager
    def killed(self, shard, node):
        """The block runs after the election, and the node restarts after it."""
        group = self.groups[shard]
        self.servers.kill(node)
        leader_of([other for other in group if other is not node])
        yield
        group[group.index(node)] = self.servers.restart(node)
        self.await_agreement()

    def check_with_redis_cli(self):
        self.await_agreement()
        done = subprocess.run(["redis-cli", "--cluster", "check", self.url()], text=True,
                              capture_output=True, timeout=120, check=False)
        if done.returncode != 0 or "[WARNING]" in done.stdout or "[ERR]" in done.stdout:
            raise AssertionError(f"redis-cli --cluster check: {done.stdout}{done.stderr}")
        return done.stdout

    def stored_values(self):
        client = self.client()
        return {key: int(client.get(key) or 0) for key in KEYS}

    def reset(self):
        client = self.client()
        for key in KEYS:
            client.delete(key)
