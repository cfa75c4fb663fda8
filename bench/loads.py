"""What the benchmark measures, as data: the servers, the loads, and the marks that must be reached."""

import re
from dataclasses import dataclass

REDIS = "redis, no persistence"
ALWAYS = "redis, appendfsync always"
ONE = "metaStore, one node"
SMALL = "metaStore, one node, small caches"
LEADER = "metaStore, three nodes, leader"
FOLLOWER = "metaStore, three nodes, follower"
OWN_DISKS = "metaStore, three nodes, a disk each (simulated)"
ETCD = "etcd, three nodes"
DISK = "write + fdatasync"
BARE = "the same in three bare processes"

# What bench/load sends; a lone comma separates commands that follow each other.
TESTS = {
    "GET": ["GET", "key:{key}"],
    "SET": ["SET", "key:{key}", "{value}"],
    "80 % GET, 20 % SET": [*["GET", "key:{key}", ","] * 4, "SET", "key:{key}", "{value}"],
    "INCR": ["INCR", "count:{key}"],
    "LPUSH, LPOP": ["LPUSH", "list:{group}", "{value}", ",", "LPOP", "list:{group}"],
    "HSET": ["HSET", "hash:{group}", "field:{key}", "{value}"],
    "ZADD": ["ZADD", "zset:{group}", "{key}", "member:{key}"],
    "XADD": ["XADD", "stream:{group}", "*", "field", "{value}"],
    "MSET of 10": ["MSET", *["key:{key}", "{value}"] * 10],
    "EVAL": ["EVAL", "local n = redis.call('INCR', KEYS[1]) return n % tonumber(ARGV[1])", "1", "count:{key}", "10"],
}
SIZES = {64: "64 B", 1000: "1 KB", 100_000: "100 KB"}
KEY_BYTES = 16


@dataclass(frozen=True)
class Load:
    test: str
    clients: int
    depth: int
    servers: tuple
    size: int = 64
    zipf: float = 0

    @property
    def name(self):
        size = f" {SIZES[self.size]}" if self.test in ("GET", "SET") else ""
        return f"{self.test}{size} -c {self.clients} -P {self.depth}{' Zipf' if self.zipf else ''}"

    @property
    def base(self):
        """The server that the others are compared with."""
        return ALWAYS if ALWAYS in self.servers else REDIS

    @property
    def reads(self):
        return self.test.startswith(("GET", "80 % GET"))

    @property
    def needs_keys(self):
        return any(word.startswith("key:") for word in TESTS[self.test])

    def arguments(self, keys):
        """For bench/load. Each size has keys of its own, so that a GET meets what it is to measure."""
        words = [re.sub("^key:", f"{self.size:03}:", word) for word in TESTS[self.test]]
        return ["--clients", self.clients, "--depth", self.depth, "--size", self.size, "--zipf", self.zipf,
                "--keys", keys_of(self.size, keys), *words]


def keys_of(size, keys):
    """Larger values have fewer keys, so that every server has room for them."""
    return {64: keys, 1000: keys // 10, 100_000: keys // 500}[size]


# From SET and GET of 64 bytes with 50 clients on, one thing changes at a time.
LOADS = [
    Load("SET", 50, 1, (REDIS, ALWAYS, ONE, LEADER, FOLLOWER, OWN_DISKS, ETCD)),
    Load("SET", 50, 16, (REDIS, ALWAYS, ONE, SMALL, LEADER, FOLLOWER)),
    Load("SET", 50, 100, (ALWAYS, ONE, LEADER)),
    Load("SET", 500, 1, (ALWAYS, ONE, LEADER, FOLLOWER, ETCD)),
    Load("SET", 1, 1, (DISK, BARE, ALWAYS, ONE, LEADER, OWN_DISKS)),
    Load("GET", 50, 1, (REDIS, ONE, LEADER, FOLLOWER, ETCD)),
    Load("GET", 50, 16, (REDIS, ONE, SMALL, LEADER, FOLLOWER)),
    Load("GET", 50, 100, (REDIS, ONE, LEADER)),
    Load("GET", 500, 1, (ALWAYS, ONE, LEADER, ETCD)),
    Load("GET", 1, 1, (REDIS, ONE, FOLLOWER)),
    Load("GET", 50, 16, (REDIS, ONE, SMALL), zipf=0.99),
    Load("SET", 50, 16, (ALWAYS, ONE, SMALL), zipf=0.99),
    *[Load(test, 50, 16, (ALWAYS, ONE, LEADER)) for test in TESTS if test not in ("GET", "SET")],
    *[Load("SET", 50, 1, (ALWAYS, ONE, LEADER), size) for size in SIZES if size != 64],
    *[Load("GET", 50, 1, (REDIS, ONE), size) for size in SIZES if size != 64],
]
LARGE_KEYS = 20_000_000
LARGE_LOADS = [Load(test, 50, 16, (ALWAYS, ONE), zipf=zipf) for test in ("GET", "SET", "80 % GET, 20 % SET")
               for zipf in (0, 0.99)]


@dataclass(frozen=True)
class Mark:
    """`server` reaches `factor` times the rate of `other`, or stays within so many times its median latency."""

    load: str
    server: str
    factor: float
    other: str
    figure: str = "rps"


MARKS = [
    Mark("SET 64 B -c 50 -P 1", ONE, 1.0, ALWAYS),
    Mark("SET 64 B -c 50 -P 16", ONE, 0.8, ALWAYS),
    Mark("SET 64 B -c 500 -P 1", ONE, 1.0, ALWAYS),
    Mark("GET 64 B -c 50 -P 1", ONE, 1.0, REDIS),
    Mark("GET 64 B -c 50 -P 16", ONE, 0.8, REDIS),
    Mark("GET 64 B -c 500 -P 1", ONE, 1.0, ALWAYS),
    Mark("SET 64 B -c 50 -P 1", LEADER, 0.8, ALWAYS),
    Mark("SET 64 B -c 500 -P 1", LEADER, 0.7, ALWAYS),
    Mark("SET 64 B -c 50 -P 16", LEADER, 0.35, ALWAYS),
    Mark("SET 64 B -c 50 -P 1", FOLLOWER, 0.6, ALWAYS),
    Mark("SET 64 B -c 500 -P 1", FOLLOWER, 0.5, ALWAYS),
    Mark("SET 64 B -c 50 -P 16", FOLLOWER, 0.3, ALWAYS),
    Mark("GET 64 B -c 50 -P 1", LEADER, 0.9, REDIS),
    Mark("GET 64 B -c 50 -P 16", LEADER, 0.6, REDIS),
    Mark("GET 64 B -c 50 -P 16", FOLLOWER, 0.4, REDIS),
    Mark("SET 64 B -c 50 -P 1", LEADER, 5, ETCD),
    Mark("SET 64 B -c 500 -P 1", LEADER, 4, ETCD),
    Mark("GET 64 B -c 50 -P 1", LEADER, 5, ETCD),
    Mark("GET 64 B -c 500 -P 1", LEADER, 3, ETCD),
    Mark("SET 64 B -c 1 -P 1", ONE, 1.5, DISK, "p50"),
]
