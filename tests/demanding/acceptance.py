"""Large pipelines and BullMQ on three nodes, through an endless script and a crash of the leader.

Run it through `make acceptance-test`.
"""

import argparse
import os
import pathlib
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import redis

from node_checks import MODULES, why_not_installed
from servers import HOST, Servers, end_on_signals
from support.waiting import by_role, leader_of
from wire import STALL_S, Error, Wire, call, until

ENDLESS = "redis.call('SET', KEYS[1], 1) while true do end"
# What a client may get while the cluster has no leader.
FAILOVER_ERRORS = ("CLUSTERDOWN", "LOADING", "UNKNOWNOUTCOME")


def value_of(number):
    return b"%0100d" % number


def run_pipeline(node, keys, add, faults_over):
    """Sends one command per key in a single pipeline, and again if a fault has broken it."""
    while True:
        undisturbed = faults_over.is_set()
        with redis.Redis(HOST, node.port, socket_timeout=10 * STALL_S) as client:
            pipeline = client.pipeline(transaction=False)
            for number in range(keys):
                add(pipeline, number)
            replies = pipeline.execute(raise_on_error=False)
        errors = [str(reply) for reply in replies if isinstance(reply, Exception)]
        if not errors:
            return replies
        unexpected = [e for e in errors if undisturbed or not e.startswith(FAILOVER_ERRORS)]
        assert not unexpected, f"{len(unexpected)} errors, such as {unexpected[0]}"
        print(f"{len(errors)} commands met the failover; sending the pipeline again", flush=True)
        faults_over.wait()


def read_back(node, keys, faults_over):
    replies = run_pipeline(node, keys, lambda p, n: p.get(f"key:{n}"), faults_over)
    wrong = sum(reply != value_of(number) for number, reply in enumerate(replies))
    assert len(replies) == keys and not wrong, f"{wrong} wrong values on {node.name}"
    print(f"read {keys} keys from {node.name} in one pipeline", flush=True)


def load_and_read_back(node, keys, faults_over):
    assert all(run_pipeline(node, keys, lambda p, n: p.set(f"key:{n}", value_of(n)), faults_over))
    print(f"wrote {keys} keys to {node.name} in one pipeline", flush=True)
    read_back(node, keys, faults_over)


def start_and_kill_a_script(node, killer):
    with Wire(node) as wire:
        wire.send([("EVAL", ENDLESS, 1, "written-by-the-endless-script")])
        until(lambda: call(killer, "SCRIPT", "KILL") == "OK", "SCRIPT KILL")
        killed_at = time.monotonic()
        reply = wire.read()
    assert isinstance(reply, Error) and "script-steps" not in reply, reply
    print(f"the script ended {time.monotonic() - killed_at:.2f} s after SCRIPT KILL", flush=True)


def crash_the_leader(running, nodes, spared):
    """The pipelines' node is spared, because python3-redis does not follow a failover."""
    other = next(n for n in nodes if n is not spared)
    until(lambda: leader_of(nodes, STALL_S) is not spared
          or call(spared, "RAFT", "TRANSFER", nodes.index(other) + 1) == "OK", "another leader")
    leader = leader_of([n for n in nodes if n is not spared], STALL_S)
    running.kill(leader)
    leader_of([n for n in nodes if n is not leader], STALL_S)
    nodes[nodes.index(leader)] = running.restart(leader)
    print(f"killed and restarted the leader, {leader.name}", flush=True)


def run(running, options):
    nodes = running.metastore(3, "node", ["--io-threads", str(options.io_threads)])
    leader, follower, *_ = by_role(nodes, STALL_S)
    faults_over = threading.Event()
    command = ["node", pathlib.Path(__file__).with_name("jobs.js"), options.jobs, 2,
               options.job_bytes, *(node.port for node in nodes)]
    with ThreadPoolExecutor(1) as pool, subprocess.Popen(
            list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env={**os.environ, "NODE_PATH": str(MODULES)}) as jobs:
        try:
            pipelines = pool.submit(load_and_read_back, follower, options.keys, faults_over)
            # jobs.js asks for a fault after one third and after two thirds of the jobs.
            for fault in (lambda: start_and_kill_a_script(leader, follower),
                          lambda: crash_the_leader(running, nodes, follower)):
                assert jobs.stdout.readline() == "kill\n", "BullMQ has failed"
                fault()
                print("done", file=jobs.stdin, flush=True)
            faults_over.set()
            print(jobs.stdout.read(), end="", flush=True)
            assert jobs.wait() == 0, "BullMQ has failed"
            pipelines.result()
        except BaseException:
            faults_over.set()
            jobs.kill()
            for node in nodes:
                print(f"--- {node.name}\n{node.log_tail()}")
            running.stop(nodes)
            raise
    for node in nodes:
        until(lambda: call(node, "EXISTS", "written-by-the-endless-script") == 0,
              "a read that shows no effect of the killed script")
        read_back(node, options.keys, faults_over)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--jobs", type=int, default=50_000)
    parser.add_argument("--job-bytes", type=int, default=50 << 10)
    parser.add_argument("--io-threads", type=int, default=8)
    options = parser.parse_args()
    if why_not_installed():
        raise SystemExit(f"BullMQ is not available: {why_not_installed()}")
    end_on_signals()
    began = time.monotonic()
    with Servers() as running:
        run(running, options)
    print(f"passed in {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    main()
