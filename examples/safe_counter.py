"""Adds exactly COUNT to a counter, however many connections and nodes fail meanwhile.

Usage: safe_counter.py COUNT HOST:PORT...
"""

import sys
import uuid

from cluster import Cluster


def increment(cluster: Cluster) -> int:
    # All attempts carry the same token. Only the first to arrive runs, and all get its reply.
    return int(cluster.call("ONCE", uuid.uuid4().hex, "INCR", "counter"))


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    nodes = Cluster(sys.argv[2:])
    for _ in range(int(sys.argv[1])):
        print(increment(nodes))
