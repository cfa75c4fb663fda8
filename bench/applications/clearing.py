"""Real libraries that delete the keys of one cache by their prefix, for the section `prefixes`.

Each library has a program that stays alive between calls. For each input line "PORT NAME", it
clears the cache of that name, and prints the milliseconds until the server had deleted the keys.
Connecting is not timed.
"""

import contextlib
import itertools
from collections.abc import Sequence
from dataclasses import dataclass

import redis

import measure
from applications.drive import HERE, INSTALLED, JAVA, Ask, NoAnswer, program
from driver import Driver, servers

CLEARED = 100
VALUE_BYTES = 32
CUT_OFF_S = 60
# Numbers of equal length keep one name from being the prefix of another.
NAMES = (f"cache{number:07}" for number in itertools.count())


@dataclass(frozen=True)
class Library:
    folder: str  # in INSTALLED
    command: Sequence[object]
    key: str  # the format in which the library names an entry of a cache
    warm_up_calls: int

    @property
    def installed(self) -> bool:
        return (INSTALLED / self.folder / "installed").exists()


DJANGO, SPRING = "delete_pattern", "RedisCache.clear"
LIBRARIES = {
    DJANGO: Library("python", [INSTALLED / "python/bin/python", HERE / "django_delete_pattern.py"],
                    ":1:{name}:{entry}", warm_up_calls=10),
    SPRING: Library("java", [*JAVA, "SpringCacheClear"], "{name}::{entry}", warm_up_calls=1000),
}


def connect(server: Driver) -> redis.Redis:
    return redis.Redis(servers.HOST, server.port, socket_timeout=measure.LOAD_TIMEOUT_S)


def key_balance(client: redis.Redis) -> int:
    """Returns a number that falls by one with each deleted key.

    Kvrocks counts its keys only by a scan, but each deletion advances its sequence number.
    """
    keyspace = client.info("keyspace")
    return -int(keyspace["sequence"]) if "sequence" in keyspace else int(client.dbsize())


class Clearer(contextlib.ExitStack):
    """Runs a library's program, which warms up on the empty server `scratch` when it starts."""

    def __init__(self, library: Library, scratch: Driver) -> None:
        super().__init__()
        self.library, self.scratch = library, scratch
        self.ask: Ask | None = None

    def time_ms(self, server: Driver) -> float:
        """Fills a new cache and clears it. After CUT_OFF_S, raises NoAnswer and removes it."""
        ask, name = self.ask or self._start(), next(NAMES)
        keys = [self.library.key.format(name=name, entry=entry) for entry in range(CLEARED)]
        with connect(server) as client:
            client.mset(dict.fromkeys(keys, "v" * VALUE_BYTES))
            before = key_balance(client)
            try:
                elapsed_ms = float(ask(f"{server.port} {name}", CUT_OFF_S))
            except NoAnswer:
                self.close()
                self.ask = None
                client.delete(*keys)
                raise
            left, deleted = client.exists(*keys), before - key_balance(client)
        if left or deleted != CLEARED:
            raise measure.Failed(f"clearing {name} on {server.leader.name} deleted {deleted} keys, "
                                 f"and left {left} of its {CLEARED}")
        return elapsed_ms

    def _start(self) -> Ask:
        self.ask = self.enter_context(program(str(self.library.command[-1]), self.library.command))
        for _ in range(self.library.warm_up_calls):
            self.time_ms(self.scratch)
        return self.ask
