#!/usr/bin/env python3
"""Keeps a copy of all databases in memory: one scan, then the change stream.

    redis-cli CONFIG SET change-stream changes change-stream-values yes
    examples/mirror.py changes 127.0.0.1:6379 [HOST:PORT ...]
"""

import itertools
import sys
import time
from typing import Any

import redis  # type: ignore[import]


def sequence(entry_id: bytes) -> int:
    return int(entry_id.split(b"-")[1])


class Mirror:
    def __init__(self, stream: bytes, addresses: list[str]) -> None:
        self.stream = stream
        self.addresses = itertools.cycle(addresses)
        self.data: list[dict[bytes, bytes]] = []  # per database: strings, or DUMP payloads
        self.position = b""  # empty: a scan is due
        self.connect()

    def connect(self) -> None:
        address = next(self.addresses)
        self.databases: list[Any] = [
            redis.Redis.from_url(f"redis://{address}/{db}", socket_timeout=2) for db in range(16)]

    def last_id(self) -> bytes:
        return bytes(self.databases[0].xinfo_stream(self.stream)["last-generated-id"])

    def fetch(self, db: int, key: bytes) -> None:
        """May read a later state than the current entry's. The entries in between will follow."""
        value, dump = self.databases[db].pipeline().get(key).dump(key).execute(raise_on_error=False)
        if isinstance(dump, Exception):
            raise dump
        if dump is not None:
            self.data[db][key] = value if isinstance(value, bytes) else dump

    def scan(self) -> None:
        start = self.last_id()  # before the scan, so that changes during it are replayed
        self.data = [{} for _ in self.databases]
        for db, client in enumerate(self.databases):
            for key in client.scan_iter(count=1000):
                if (db, key) != (0, self.stream):
                    self.fetch(db, key)
        self.position = start

    def apply(self, change: dict[bytes, bytes]) -> None:
        db, key = int(change[b"db"]), change[b"key"]
        if change[b"event"] == b"flushdb":
            self.data[db].clear()
        elif change[b"event"] != b"set":
            self.data[db].pop(key, None)
        elif b"value" in change:
            self.data[db][key] = change[b"value"]
        else:
            self.fetch(db, key)

    def follow(self) -> None:
        last = self.last_id()
        reply = self.databases[0].xread({self.stream: self.position}, count=1000, block=200)
        if not reply and last != self.position:
            self.position = b""  # the newest changes are missing
        for entry_id, change in reply[0][1] if reply else []:
            # After SWAPDB, earlier fetches may have read the wrong database.
            if sequence(entry_id) != sequence(self.position) + 1 or change[b"event"] == b"swapdb":
                self.position = b""
                return
            self.apply(change)
            self.position = entry_id

    def step(self) -> None:
        try:
            if self.position:
                self.follow()
            else:
                self.scan()
        except redis.RedisError as error:
            print(f"trying the next node: {error}", file=sys.stderr)
            time.sleep(0.1)
            self.connect()


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    mirror = Mirror(sys.argv[1].encode(), sys.argv[2:])
    while True:
        before = mirror.position
        mirror.step()
        if mirror.position not in (before, b""):
            print(sum(map(len, mirror.data)), "keys at", mirror.position.decode(), flush=True)
