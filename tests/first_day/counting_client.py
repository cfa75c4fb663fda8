"""A cluster client that appends increasing numbers to lists, and notes the acknowledged ones."""

import collections
import itertools
import threading

import redis

KEYS = [f"count:{i}" for i in range(16)]
PAUSE_S = 0.02


class CountingClient:
    """`hosts` maps the names of the running nodes to their addresses, and may change.

    The client reaches the hosts in `hidden` only by redirection.
    """

    def __init__(self, hosts, ca_file, password, hidden=()):
        self.hosts, self.ca_file, self.password, self.hidden = hosts, ca_file, password, hidden
        self.acknowledged = collections.defaultdict(list)
        self.failures = []
        self.lock = threading.Lock()
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self.count)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopped.set()
        self.thread.join()

    def call(self, *command, host="host1"):
        """Reconnects, so that each call also tests the certificate and the password."""
        while True:
            with redis.Redis(self.hosts[host], password=self.password, ssl=True, socket_timeout=30,
                             socket_connect_timeout=1, ssl_ca_certs=str(self.ca_file),
                             decode_responses=True) as node:
                try:
                    return node.execute_command(*command)
                except redis.ResponseError as error:
                    if not str(error).startswith("MOVED"):
                        raise
                    host = str(error).split()[2].split(":")[0]

    def count(self):
        for number in itertools.count():
            if self.stopped.wait(PAUSE_S):
                return
            key = KEYS[number % len(KEYS)]
            hosts = [host for host in list(self.hosts) if host not in self.hidden]
            with self.lock:
                try:
                    self.call("RPUSH", key, number, host=hosts[number // len(KEYS) % len(hosts)])
                    self.acknowledged[key].append(str(number))
                except (redis.RedisError, OSError, KeyError) as error:
                    self.failures.append(repr(error))

    def counts(self):
        return {key: len(self.acknowledged[key]) for key in KEYS}

    def missing(self):
        """Returns the acknowledged numbers that each list lacks, and forgets them."""
        missing = {}
        with self.lock:
            lists = {key: self.call("LRANGE", key, 0, -1) for key in KEYS}
            for key, stored in lists.items():
                assert stored == sorted(set(stored), key=int), f"{key} is out of order: {stored}"
                if lost := set(self.acknowledged[key]) - set(stored):
                    missing[key] = lost
                    self.acknowledged[key] = [n for n in self.acknowledged[key] if n not in lost]
        return missing
