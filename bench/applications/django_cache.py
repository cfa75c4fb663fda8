"""Threads use Django's Redis cache. drive.py describes the arguments, input and output."""

import json
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial

from django.conf import settings
from django.core.cache.backends.redis import RedisCache

VALUES = {f"page:{number}": {"number": number, "text": "v" * 64} for number in range(1000)}
KEYS = list(VALUES)
MANY = 10


@cache
def connect(port: str, threads: int) -> list[RedisCache]:
    """Django gives each thread a backend, and thus a connection, of its own."""
    backends = [RedisCache(f"redis://127.0.0.1:{port}", {}) for _ in range(threads)]
    backends[0].set_many(VALUES)
    for backend in backends:
        call(backend)
    return backends


def call(backend: RedisCache) -> None:
    key, kind = random.choice(KEYS), random.randrange(10)
    if kind == 0:
        backend.set(key, VALUES[key])
    elif kind == 1:
        keys = random.sample(KEYS, MANY)
        if backend.get_many(keys) != {key: VALUES[key] for key in keys}:
            raise ValueError(f"one of {keys} is missing or has a wrong value")
    elif backend.get(key) != VALUES[key]:
        raise ValueError(f"{key} is missing or has a wrong value")


def call_until(end_s: float, backend: RedisCache) -> list[float]:
    latencies_ms: list[float] = []
    while not latencies_ms or time.monotonic() < end_s:
        before_s = time.monotonic()
        call(backend)
        latencies_ms.append(1000 * (time.monotonic() - before_s))
    return latencies_ms


def measure(backends: list[RedisCache], seconds: float) -> dict[str, float]:
    start_s = time.monotonic()
    with ThreadPoolExecutor(len(backends)) as threads:
        by_thread = list(threads.map(partial(call_until, start_s + seconds), backends))
    elapsed_s = time.monotonic() - start_s
    ordered = sorted(latency for latencies in by_thread for latency in latencies)
    return {"seconds": elapsed_s, "replies": len(ordered), "p50_ms": ordered[len(ordered) // 2],
            "p99_ms": ordered[int(0.99 * len(ordered))]}


def main(threads: str) -> None:
    settings.configure()
    for line in sys.stdin:
        seconds, port, *_ = line.split()
        print(json.dumps(measure(connect(port, int(threads)), float(seconds))), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
