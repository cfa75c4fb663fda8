"""Shared by the Python programs of module_programs.py, which sets REDIS_URL and LEADER_PID."""

import hashlib
import math
import os
import re
import signal
import sys
import time
import urllib.parse

import redis

from checks import equal

URL = os.environ["REDIS_URL"]
DIMENSIONS = 32
OUTAGE = re.compile("Connection (closed|reset)|Broken pipe|CLUSTERDOWN|LOADING|UNKNOWNOUTCOME")
COLORS = ["red", "green", "blue", "grey", "white"]
ANIMALS = ["fox", "owl", "bear", "wolf", "hare", "crow", "seal"]
NOTES = [{"n": n, "text": f"{COLORS[n % 5]} {ANIMALS[n % 7]} running past marker{n}",
          "user": ["ann-1", "bob-2", "cat-3"][n % 3]} for n in range(300)]
# These are written and queried before the leader is killed.
EARLY_NOTES = NOTES[:60]


def refuse_outside_calls(event, arguments):
    """Exits instead of raising, because a library could catch the exception."""
    server = urllib.parse.urlsplit(URL)
    if event in ("socket.connect", "socket.getaddrinfo"):
        address = arguments[1] if event == "socket.connect" else arguments
        if address[:2] != (server.hostname, server.port):
            print(f"the program tried to reach {address} instead of {URL}", file=sys.stderr,
                  flush=True)
            os._exit(1)


sys.addaudithook(refuse_outside_calls)


def write_through_kill(client, write):
    """Calls write(note) for each note, kills the leader halfway, and repeats interrupted calls."""
    before = client.info("server")["run_id"]
    for note in NOTES:
        if note["n"] == len(NOTES) // 2:
            os.kill(int(os.environ["LEADER_PID"]), signal.SIGKILL)
        while not attempt(write, note):
            time.sleep(0.02)
    equal(client.info("server")["run_id"] != before, True, "the client has moved to another node")


def attempt(write, note):
    try:
        write(note)
    except Exception as error:  # RedisVL wraps the errors of redis-py in its own.
        if not isinstance(error, redis.ConnectionError) and not OUTAGE.search(str(error)):
            raise
        return False
    return True


def embed(text, **_options):
    """Stands in for a model. Each word adds a pseudorandom vector, so similar texts are close."""
    digests = [hashlib.sha256(word.encode()).digest() for word in re.findall(r"\w+", text.lower())]
    return [sum(digest[i] / 128 - 1 for digest in digests) for i in range(DIMENSIONS)]


def distance(one_text, other_text):
    a, b = embed(one_text), embed(other_text)
    return 1 - sum(x * y for x, y in zip(a, b)) / (math.hypot(*a) * math.hypot(*b))


def nearest(question, notes):
    """The text and cosine distance of each note, nearest first."""
    return sorted(((note["text"], distance(question, note["text"])) for note in notes),
                  key=lambda pair: pair[1])


def equal_ranking(found, expected, what):
    """Both are pairs of a name and a number. The numbers may differ by the rounding of FLOAT32."""
    equal(bool(expected), True, f"{what} has results")
    equal([name for name, _ in found], [name for name, _ in expected], what)
    equal([(name, number) for (name, number), (_, exact) in zip(found, expected)
           if abs(float(number) - exact) > 1e-5], [], f"the wrong numbers of {what}")
