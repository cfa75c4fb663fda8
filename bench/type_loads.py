"""The loads of each data type. bench/load.cc explains the placeholders; {keys} is `Load.keys`."""

from collections.abc import Iterable
from dataclasses import dataclass

MEMBERS = 400_000
AGEING_REQUESTS = 1_000_000


@dataclass(frozen=True)
class Load:
    name: str
    command: str
    requests: int = 160_000  # unless it runs for a time
    depth: int = 16
    keys: int = MEMBERS
    size: int = 16
    clients: int = 50
    writes: bool = True
    consumes: bool = False  # It removes as many elements as the load before it adds.


@dataclass(frozen=True)
class Workload:
    name: str
    fill: tuple[Load, ...]
    loads: tuple[Load, ...]
    churn: str = ""  # ages the data before the measurement
    churn_keys: int = MEMBERS


def fill(command: str, requests: int = MEMBERS, size: int = 16) -> Load:
    return Load("fill", command, requests, min(20, requests), size=size)


def bulk_fill(command: str, element: str, count: int = MEMBERS, size: int = 16) -> Load:
    """Adds a hundred elements with each command, which is several times faster."""
    return Load("fill", command + f" {element}" * 100, count // 100, 4, count, size, clients=4)


def read(name: str, command: str, depth: int = 16) -> Load:
    return Load(name, command, depth=depth, writes=False)


def paired(loads: Iterable[Load]) -> list[list[Load]]:
    """Groups a load that consumes elements with the one before it. Every other load is alone."""
    groups: list[list[Load]] = []
    for load in loads:
        groups.append([*groups.pop(), load] if load.consumes else [load])
    return groups


LEADERBOARD = ("ZINCRBY board 1000 m:{key} , ZREVRANK board m:{key} , ZSCORE board m:{key} , "
               "ZREVRANGE board 0 9 WITHSCORES")
SESSIONS = ("HSET session:{key} seen {value} , EXPIRE session:{key} 3600 , "
            "HGETALL session:{key} , HGET session:{key} user")
LIMITER = ("ZREMRANGEBYSCORE window 0 {past} , ZADD window {next} {last} , ZCARD window , "
           "EXPIRE window 3600")
QUEUE = "LPUSH list {value} , RPOP list"
CAPPED_STREAM = "XADD stream MAXLEN {keys} * f {value}"
HASH_CHURN = "HDEL hash f:{key} , HSET hash f:{key} {value}"

WORKLOADS = (
    Workload("string", (bulk_fill("MSET", "k:{next} {value}"),), (
        Load("SET", "SET k:{key} {value}"),
        Load("unpipelined SET", "SET k:{key} {value}", depth=1),
        read("GET", "GET k:{key}"),
        Load("EVAL", "EVAL return(redis.call('incr',KEYS[1])) 1 n:{group}"),
        Load("PFADD", "PFADD visitors {key}"),
        Load("PUBLISH", "PUBLISH channel {value}", depth=1))),
    Workload("large", (fill("SET k:{next} {value}", 2000, 65536),), (
        Load("SET 64 KB", "SET k:{key} {value}", depth=1, keys=2000, size=65536),
        Load("GET 64 KB", "GET k:{key}", depth=1, keys=2000, writes=False))),
    Workload("list", (bulk_fill("RPUSH list", "{value}"),), (
        Load("LPUSH", "LPUSH list {value}"),
        Load("RPOP", "RPOP list", consumes=True),
        read("LINDEX", "LINDEX list 1000"),
        read("LRANGE of 100", "LRANGE list 0 99", depth=1)), QUEUE),
    Workload("hash", (bulk_fill("HSET hash", "f:{next} {value}"),
                      fill("HSET profile f:{next} {value}", 300)), (
        Load("HSET", "HSET hash f:{key} {value}"),
        read("HGET", "HGET hash f:{key}"),
        read("HGETALL of 300", "HGETALL profile", depth=1)), HASH_CHURN),
    Workload("set", (bulk_fill("SADD set", "m:{next}"),), (
        read("SISMEMBER", "SISMEMBER set m:{key}"),
        Load("SADD", "SADD set m:{next}"),
        Load("SPOP", "SPOP set", consumes=True)), "SADD set m:{next} , SPOP set"),
    Workload("sorted set", (bulk_fill("ZADD board", "{key} m:{next}"),
                            bulk_fill("ZADD jobs", "{key} m:{next}")), (
        Load("ZADD", "ZADD jobs {key} m:{next}"),
        Load("ZPOPMIN", "ZPOPMIN jobs", consumes=True),
        read("ZSCORE", "ZSCORE board m:{key}"),
        read("ZREVRANGE of 10", "ZREVRANGE board 0 9 WITHSCORES"),
        Load("leaderboard", LEADERBOARD, depth=4)),
        "ZADD jobs {key} m:{next} , ZPOPMIN jobs , "
        "ZADD board {key} m:{key} , ZINCRBY board 1 m:{key}"),
    Workload("stream", (fill(CAPPED_STREAM), fill("XGROUP CREATE stream g $", 1)), (
        Load("XADD MAXLEN", CAPPED_STREAM, 80_000),
        Load("XREADGROUP", "XREADGROUP GROUP g c COUNT 1 STREAMS stream >", 80_000, consumes=True),
        read("XRANGE of 10", "XRANGE stream - + COUNT 10")), CAPPED_STREAM),
    Workload("sessions", (fill("HSET session:{next} user {value} cart {value} seen {value}"),),
             (Load("session store", SESSIONS, depth=4),), SESSIONS),
    Workload("limiter", (), (Load("sliding-window limiter", LIMITER, depth=4, keys=20_000),),
             LIMITER, 20_000),
)
