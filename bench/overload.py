"""Overloads all three nodes of a cluster, and fails if leadership moves or a member is blamed."""

import argparse
import contextlib
import itertools
import subprocess
import sys
import time

from driver import servers, waiting

SCRIPT = "local n = 0 for i = 1, 2000 do n = n + i end return redis.call('INCR', KEYS[1])"
LOADS = (["SET", "key:__rand_int__", "v" * 200], ["ZADD", "set", "__rand_int__", "__rand_int__"],
         ["EVAL", SCRIPT, "1", "count"], ["GET", "key:__rand_int__"])


def raft_fields(port: int) -> dict[str, str]:
    lines = servers.ask(port, "INFO raft").splitlines()
    return {name: value for name, _, value in (line.partition(":") for line in lines)}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=30)
    end = time.monotonic() + 60 * parser.parse_args().minutes
    servers.end_on_signals()
    with servers.Servers() as running, contextlib.ExitStack() as stack:
        nodes = running.metastore(3, "overload")
        first = raft_fields(waiting.leader_of(nodes).port)
        for node, load in itertools.product(nodes, LOADS):
            stack.callback(stack.enter_context(subprocess.Popen(
                ["redis-benchmark", "-h", servers.HOST, "-p", str(node.port), "-l", "-q",
                 "-c", "25", "-P", "32", "-r", "100000", *load], stdout=subprocess.DEVNULL)).kill)
        alarms = set()
        while time.monotonic() < end:
            time.sleep(1)
            for node in nodes:
                last = raft_fields(node.port)
                alarms |= {"raft_alarm_member_slow", "raft_alarm_link_stalled"} & last.keys()
        terms = int(last["raft_term"]) - int(first["raft_term"])
        print(f"{terms} new terms, {last['raft_commit_index']} entries, alarms: {sorted(alarms)}")
        for node in nodes if terms or alarms else ():
            print(node.log_tail())
    return 1 if terms or alarms else 0


if __name__ == "__main__":
    sys.exit(main())
