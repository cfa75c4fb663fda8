"""Uses upstash-redis with its defaults. Its arguments and output are as in upstash.mjs."""

import itertools
import json
import select
import sys

from upstash_redis import Redis

import support  # noqa: F401 (It stops connections to anything but the URL.)
from checks import equal

MODE, KEY = sys.argv[1:]


def report(call, *arguments):
    try:
        outcome = {"done": call(*arguments)}
    except Exception as error:
        outcome = {"error": f"{type(error).__name__}: {error}"}
    print(json.dumps(outcome), flush=True)


def push(client, number):
    if batch := (None, client.pipeline, client.multi)[number % 3]:
        batch().rpush(KEY, number).llen(KEY).exec()
    else:
        client.rpush(KEY, number)
    return number


def main():
    client = Redis.from_env()
    if MODE == "once":
        return report(client.incr, KEY)
    if MODE == "transaction":
        return report(push, client, 2)
    equal([client.ping(), client.set(f"{KEY}:text", "Zoë", ex=600),
           client.mget(f"{KEY}:text", "missing"), client.hset(f"{KEY}:hash", values={"a": 1}),
           client.hgetall(f"{KEY}:hash"), client.zadd(f"{KEY}:scores", {"a": 1.5}),
           client.zrange(f"{KEY}:scores", 0, -1, withscores=True)],
          ["PONG", True, ["Zoë", None], 1, {"a": "1"}, 1, [("a", 1.5)]], "the replies")
    for number in itertools.count():
        if select.select([sys.stdin], [], [], 0.002)[0]:
            break
        report(push, client, number)


if __name__ == "__main__":
    main()
