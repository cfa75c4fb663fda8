"""The redis-py side of default_retries.py, which describes the arguments and the output."""

import itertools
import os
import sys
import threading
import time

import redis
from redis.cluster import ClusterNode
from redis.exceptions import RedisClusterException

PAUSE_AFTER_ERROR_S = 0.02


def connect(configuration, addresses):
    nodes = [(host, int(port)) for host, port in (address.split(":") for address in addresses)]
    if configuration == "sentinel":
        return redis.Sentinel(nodes).master_for("mymaster")
    if configuration == "cluster":
        return redis.RedisCluster(startup_nodes=[ClusterNode(*node) for node in nodes])
    return redis.Redis(*nodes[0])


def call(client, style, key, number):
    """Returns the number that it wrote or popped, or 0 if the queue stayed empty."""
    if style == "pop":
        job = client.blpop([key], 1)
        return int(job[1]) if job else 0
    if style == "set":
        client.mset({f"{key}:{number}": "paid", f"{key}:{number - 1}": "shipped"})
    elif style in ("pipeline", "multi"):
        with client.pipeline(transaction=style == "multi") as batch:
            batch.llen(key).rpush(key, number).rpush(f"{key}:second", number).execute()
    else:
        client.rpush(key, number)
    return number


def write_until(done, index, configuration, style, key, *addresses):
    client = connect(configuration, addresses)
    for number in itertools.count(1):
        if done.is_set():
            return
        try:
            outcome = f"ok {call(client, style, key, number)}"
        except (redis.RedisError, RedisClusterException) as error:
            outcome = f"error {type(error).__name__} {str(error)!r}"
            time.sleep(PAUSE_AFTER_ERROR_S)
        # One system call, so that the lines of different threads do not mix.
        os.write(sys.stdout.fileno(), f"{index} {outcome}\n".encode())


def main():
    assert redis.VERSION[0] >= 8, f"redis-py {redis.__version__} has other defaults"
    done = threading.Event()
    for index, argument in enumerate(sys.argv[1:]):
        threading.Thread(target=write_until, args=(done, index, *argument.split())).start()
    sys.stdin.read()
    done.set()


if __name__ == "__main__":
    main()
