"""The Python programs of the client matrix. programs.py describes the arguments and the output."""

import itertools
import os
import sys
import threading
import time

import redis
from redis.backoff import ConstantBackoff, NoBackoff
from redis.cluster import ClusterNode
from redis.exceptions import RedisClusterException
from redis.retry import Retry

import stand_in

CHANNEL = "{b}news"
PAUSE_S = 0.1
ERRORS = (redis.RedisError, RedisClusterException, OSError)


def connect(mode):
    # begin redis-py
    hosts = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
    if mode == "address":
        return redis.Redis("10.0.0.9", 6379)
    if mode == "sentinel":
        once = {"socket_timeout": 1, "retry": Retry(NoBackoff(), 0)}
        sentinel = redis.Sentinel([(host, 26379) for host in hosts], sentinel_kwargs=once)
        # A retry goes to the same node, so a timeout must not be retried.
        retry = Retry(ConstantBackoff(0.2), 5, (redis.ConnectionError,))
        return sentinel.master_for("mymaster", socket_timeout=3, retry=retry)
    login = {"ssl": True, "username": "app", "password": "secret"} if mode == "tls" else {}
    return redis.RedisCluster(startup_nodes=[ClusterNode(host, 6379) for host in hosts],
                              socket_timeout=3, **login)
    # end redis-py


def report(*words):
    # One system call, so that the lines of different threads do not mix.
    os.write(sys.stdout.fileno(), (" ".join(map(str, words)) + "\n").encode())


def write(library, client):
    for number in itertools.count(1):
        try:
            client.rpush(("{a}", "{b}")[number % 2] + library, number)
            report(library, "ok", number)
        except ERRORS as error:
            report(library, "error", number, repr(error))
        time.sleep(PAUSE_S)


def run_redis_py(mode):
    client = connect(mode)
    stand_in.spawn(write, "redis-py", client)
    while True:
        try:
            with client.pubsub(ignore_subscribe_messages=True) as subscriber:
                subscriber.subscribe(CHANNEL)
                for message in subscriber.listen():
                    report("redis-py", "message", message["data"].decode())
        except ERRORS:
            time.sleep(PAUSE_S)


def run_stand_in(mode):
    name = "StackExchange.Redis"
    write(name, stand_in.Multiplexer(mode, CHANNEL, lambda text: report(name, "message", text)))


def main():
    mode, *libraries = sys.argv[1:]
    runners = {"redis-py": run_redis_py, "StackExchange.Redis": run_stand_in}
    for library in libraries:
        threading.Thread(target=runners[library], args=(mode,), daemon=True).start()
    sys.stdin.read()
    os._exit(0)


if __name__ == "__main__":
    main()
