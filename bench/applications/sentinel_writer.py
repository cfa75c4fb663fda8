"""Measures the pause of redis-py's writes in a failover, with the options of the manual.

For each input line "SECONDS PID SIGNAL PORT...", a new client writes for that long, signals the
leader, and goes on until another process has acknowledged a write. It then prints the longest time
between two acknowledgements, in milliseconds.
"""

import contextlib
import os
import sys
import time

import redis
from redis.backoff import ConstantBackoff, NoBackoff
from redis.retry import Retry

WRITE_INTERVAL_S = 0.002


def connect(ports: list[int]) -> "redis.Redis":
    once = {"socket_timeout": 1, "retry": Retry(NoBackoff(), 0)}
    sentinel = redis.Sentinel([("127.0.0.1", port) for port in ports], sentinel_kwargs=once)
    retry = Retry(ConstantBackoff(0.2), 5, (redis.ConnectionError,))
    client: redis.Redis = sentinel.master_for("mymaster", socket_timeout=3, retry=retry)
    return client


def write(client: "redis.Redis") -> int:
    """Retries until a write is acknowledged, and returns the process ID of its node."""
    while True:
        time.sleep(WRITE_INTERVAL_S)
        with contextlib.suppress(redis.RedisError):
            _, info = client.pipeline(transaction=False).set("key", 1).info("server").execute()
            return int(info["process_id"])


def pause_ms(seconds: float, pid: int, signal: int, ports: list[int]) -> float:
    with connect(ports) as client:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            answered_by = write(client)
        last, longest = time.monotonic(), 0.0
        os.kill(pid, signal)
        while answered_by == pid:
            answered_by = write(client)
            now = time.monotonic()
            longest, last = max(longest, now - last), now
    return 1000 * longest


if __name__ == "__main__":
    for line in sys.stdin:
        seconds, *numbers = line.split()
        pid, signal, *ports = map(int, numbers)
        print(pause_ms(float(seconds), pid, signal, ports), flush=True)
