"""Elects one of several processes, and lets only that one write.

Usage: leader_election.py NAME HOST:PORT...
"""

import sys
import time
import uuid

import redis

from cluster import Cluster

TTL_MS = 2000


def lead(cluster: Cluster, name: str, owner: str, token: int) -> None:
    """Returns when the lock is lost."""
    while True:
        time.sleep(TTL_MS / 10 / 1000)
        # The process can be paused past its TTL at any point, so the server checks each write.
        try:
            cluster.call("IFLOCK", "election", token, "SET", "report", f"written by {name}")
        except redis.ResponseError as error:
            if str(error).startswith("NOTHELD"):
                return
            raise
        cluster.call("LOCK", "RENEW", "election", owner, TTL_MS)


def campaign(cluster: Cluster, name: str) -> None:
    owner = f"{name}:{uuid.uuid4().hex}"
    token = None
    while token is None:
        token = cluster.call("LOCK", "ACQUIRE", "election", owner, TTL_MS, "WAIT", 5000)
    print(f"{name} leads with token {token}", flush=True)
    try:
        lead(cluster, name, owner, token)
        print(f"{name} was deposed; its write was refused", flush=True)
    finally:
        cluster.call("LOCK", "RELEASE", "election", owner)


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    nodes = Cluster(sys.argv[2:])
    while True:
        campaign(nodes, sys.argv[1])
