"""Sends a command to one node after another until one of them answers it."""

import itertools
import time
from typing import Any

import redis

GIVE_UP_S = 60  # must be well below the server's once-retention
TRY_AGAIN = ("CLUSTERDOWN", "UNKNOWNOUTCOME", "ONCEFULL")


class Cluster:
    def __init__(self, addresses: list[str]) -> None:
        self.nodes = itertools.cycle(
            redis.Redis.from_url(f"redis://{address}", socket_timeout=10) for address in addresses)
        self.node = next(self.nodes)
        self.retries = 0

    def call(self, *command: object) -> Any:
        """The command may arrive several times, so it must be idempotent or start with ONCE."""
        deadline = time.monotonic() + GIVE_UP_S
        while time.monotonic() < deadline:
            try:
                return self.node.execute_command(*command)
            except (redis.ConnectionError, redis.TimeoutError, redis.exceptions.ClusterDownError):
                pass
            except redis.ResponseError as error:
                if not str(error).startswith(TRY_AGAIN):
                    raise
            self.retries += 1
            self.node = next(self.nodes)
            time.sleep(0.05)
        raise TimeoutError("no node answered; the command may or may not have run")
