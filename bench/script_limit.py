#!/usr/bin/env python3
"""How much of a script the default limits allow, beside what Redis runs in its 5 s threshold.

Each loop runs briefly. Its steps are read from os.clock, and the figures are extrapolated.
"""

import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/compat"))
import servers  # noqa: E402

THRESHOLD_S = 5
STEPS_PER_CLOCK_SECOND = 200_000_000  # script/vm.h
LOOPS = {
    "empty": (10_000_000, ""),
    "arithmetic": (3_000_000, "x = (x + i * 3) % 1000"),
    "strings": (200_000, "x = ('k' .. i):upper():find('99')"),
    "tables": (500_000, "x = {i, i}"),
    "cjson": (50_000, "x = cjson.decode(cjson.encode({a = i, b = 'text'}))"),
    "SADD": (300_000, "redis.call('sadd', 'set', i)"),
    "SISMEMBER": (100_000, "redis.call('sismember', 'set', i)"),
    "SET": (100_000, "redis.call('set', i, 'v')"),
    "GET": (100_000, "redis.call('get', '1')"),
    "INCR": (100_000, "redis.call('incr', 'n')"),
    "HSET": (100_000, "redis.call('hset', 'hash', i, 'v')"),
    "ZADD": (100_000, "redis.call('zadd', 'zset', i, i)"),
    "RPUSH": (100_000, "redis.call('rpush', 'list', 'v')"),
    "XADD": (100_000, "redis.call('xadd', 'stream', '*', 'f', 'v')"),
    "ZSCORE": (100_000, "redis.call('zscore', 'zset', 1)"),
    "EXISTS of 10 keys": (50_000, "redis.call('exists', 1, 2, 3, 4, 5, 6, 7, 8, 9, 10)"),
    "MGET of 10 keys": (50_000, "redis.call('mget', 1, 2, 3, 4, 5, 6, 7, 8, 9, 10)"),
    "DEL of 5 missing keys": (50_000, "redis.call('del', 'a', 'b', 'c', 'd', 'e')"),
    "RANDOMKEY": (20_000, "redis.call('randomkey')"),
    "SCAN": (20_000, "redis.call('scan', 0)"),
    "KEYS": (20, "redis.call('keys', 'none*')"),
    "APPEND": (100_000, "redis.call('append', 'text', 'v')"),
    "SETBIT": (100_000, "redis.call('setbit', 'bits', i, 1)"),
    "BITCOUNT": (50_000, "redis.call('bitcount', 'text')"),
    "PFADD": (100_000, "redis.call('pfadd', 'visitors', i)"),
    "PFCOUNT": (20_000, "redis.call('pfcount', 'visitors')"),
}


def run(port: int, script: str) -> tuple[float, str]:
    began = time.monotonic()
    reply = servers.ask(port, f'EVAL "{script}" 0', 120)
    if reply.startswith("-"):
        sys.exit(f"{script}: {reply}")
    return time.monotonic() - began, reply


def main() -> None:
    with servers.Servers() as running:
        reference, (node,) = running.redis(), running.metastore()
        limit = int(servers.ask(node.port, "CONFIG GET script-steps").split()[-1])
        print("| Loop | Redis in 5 s, millions | Allowed, times that | Seconds until the limit |")
        print("|---|--:|--:|--:|")
        for name, (count, body) in LOOPS.items():
            loop = f"local x = 0 for i = 1, {count} do {body} end"
            redis_s, _ = run(reference.port, loop)
            own_s, clock = run(node.port, loop + " return tostring(os.clock())")
            runs = limit / (float(clock) * STEPS_PER_CLOCK_SECOND)
            print(f"| {name} | {count * THRESHOLD_S / redis_s / 1e6:.3g} "
                  f"| {runs * redis_s / THRESHOLD_S:.1f} | {own_s * runs:.1f} |")


if __name__ == "__main__":
    main()
