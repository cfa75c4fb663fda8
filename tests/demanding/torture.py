"""Runs the clients of workloads.py together on three nodes whose options come from the seed.

TORTURE_SEED repeats the choices, TORTURE_SECONDS sets the duration, and TORTURE_IO_THREADS forces
the number of I/O threads. A long run uses a new cluster every SECONDS_PER_CLUSTER.
"""

import collections
import contextlib
import itertools
import os
import re
import threading
import time
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from random import Random

from checks import output_of
from servers import Servers, end_on_signals, metastore_binary
from support import small_nodes
from support.nodes import crash
from wire import call, info, until
from workloads import CLIENTS, Failover, checked

SECONDS_PER_CLUSTER = 60
SECONDS_PER_CRASH = 20
# A busy machine must not turn a slow request into an error.
REQUEST_TIMEOUT_S = 30
# The smallest values still hold one round of every client, so no client may be closed or refused.
CHOICES = {
    "io-threads": range(1, 17),
    "record-cache": ("0", "4mb", "64mb"),
    "page-cache": ("0", "4mb", "64mb"),
    "block-cache": ("1mb", "64mb"),
    "usage-table": ("1mb", "16mb"),
    "write-buffer": ("4mb", "64mb"),
    "log-cache": ("1mb", "64mb"),
    "max-inflight-bytes": ("4mb", "64mb"),
    "output-memory": ("64mb", "128mb"),
    "maxmemory-clients": ("128mb", "1gb"),
    "command-memory": ("64mb", "256mb"),
    "script-memory": ("8mb", "64mb"),
    "script-timeout": (1000, 2000),
    "once-max-bytes": ("1mb", "256mb"),
    "search-memory": ("0",),
}


def is_refused_after_a_start(error, began):
    """A node that has lagged ever since its start refuses a write that has waited 1.5 s behind a
    read. These clients leave it no rest. A timeout has the same text, but comes much later."""
    return "is catching up" in str(error) and time.monotonic() - began < REQUEST_TIMEOUT_S


class Cluster:
    def __init__(self, running, seed):
        self.running = running
        self.random = Random(seed)
        options = self.choose_options()
        flags = [word for name, value in options.items() for word in (f"--{name}", str(value))]
        print(f"TORTURE_SEED={seed}", *flags, flush=True)
        self.nodes = running.metastore(3, "node", [*flags, "--request-timeout",
                                                   f"{REQUEST_TIMEOUT_S}s",
                                                   "--election-timeout", "3000"])
        if self.random.random() < 0.5:
            checked(call(self.nodes[0], "CONFIG", "SET", "change-stream", "changes",
                         "change-stream-values", "yes", "change-stream-max-bytes", "4mb"))
        self.stop = threading.Event()
        self.disturbances = 0  # odd during a crash and its recovery
        self.rounds = collections.Counter()

    def choose_options(self):
        options = {name: self.random.choice(values) for name, values in CHOICES.items()}
        options["io-threads"] = os.environ.get("TORTURE_IO_THREADS") or options["io-threads"]
        return options

    def client(self, workloads, random):
        """Completes each of its workloads at least once."""
        for number, workload in enumerate(itertools.cycle(workloads)):
            if self.stop.is_set() and all(self.rounds[each.__name__] for each in workloads):
                return
            before, began = self.disturbances, time.monotonic()
            try:
                workload(self, random, f"{workload.__name__}{number}")
                self.rounds[workload.__name__] += 1
            except (ConnectionError, Failover) as error:
                is_undisturbed = before == self.disturbances and before % 2 == 0
                if is_undisturbed and not is_refused_after_a_start(error, began):
                    raise
                until(lambda: self.disturbances % 2 == 0, "the recovery")

    def crash(self):
        index = self.random.randrange(len(self.nodes))
        self.assert_memory_is_bounded(self.nodes[index])
        self.disturbances += 1
        try:
            self.nodes[index] = crash(self.running, self.nodes[index])
            for node in self.nodes:
                until(lambda: call(node, "SET", "recovered", 1) == "OK", f"a write on {node.name}")
        finally:
            self.disturbances += 1

    def run(self, seconds):
        end = time.monotonic() + seconds
        with ThreadPoolExecutor(len(CLIENTS)) as pool:
            clients = [pool.submit(self.client, workloads, Random(self.random.random()))
                       for workloads in CLIENTS]
            try:
                while (left_s := end - time.monotonic()) > 0:
                    if wait(clients, min(left_s, SECONDS_PER_CRASH), FIRST_EXCEPTION).done:
                        break
                    if left_s > SECONDS_PER_CRASH:
                        self.crash()
            finally:
                self.stop.set()
        for client in clients:
            client.result()

    def assert_memory_is_bounded(self, node):
        peak = small_nodes.peak_bytes(node)
        total = int(info(node)["total_memory_budget"])
        assert peak <= total, f"{node.name} has used {peak} bytes of a stated total of {total}"
        return f"{peak >> 20} of {total >> 20} MB"

    def assert_drains(self, node):
        def backlogs():
            found = {name: int(value) for name, value in info(node).items()
                     if name.startswith("backlog_")}
            assert found, "INFO reports no backlogs"
            return {name: value for name, value in found.items() if value}

        with contextlib.suppress(AssertionError):
            until(lambda: not re.search(rb"expires=[1-9]", call(node, "INFO", "keyspace"))
                  and not backlogs(), "empty backlogs")
            return
        raise AssertionError(f"{node.name} does not drain: {backlogs()}, "
                             f"{call(node, 'INFO', 'keyspace')}")

    def verify(self):
        for node in self.nodes:
            self.assert_drains(node)
            assert info(node)["raft_state_differs"] in ("", "0"), f"{node.name} has diverged"
        memory = [self.assert_memory_is_bounded(node) for node in self.nodes]
        self.running.stop(self.nodes)
        for node in self.nodes:
            assert node.process.returncode == 0, f"{node.name} has not stopped cleanly"
            output_of([metastore_binary(), "check", "--data-dir", node.data])
        print(f"  {dict(self.rounds)}, {self.disturbances // 2} crashes, {memory}", flush=True)


def main():
    end_on_signals()
    seconds = int(os.environ.get("TORTURE_SECONDS", 10))
    first_seed = int(os.environ.get("TORTURE_SEED", 1))
    for seed, spent_s in enumerate(range(0, seconds, SECONDS_PER_CLUSTER), first_seed):
        with Servers() as running:
            cluster = Cluster(running, seed)
            try:
                cluster.run(min(seconds - spent_s, SECONDS_PER_CLUSTER))
                cluster.verify()
            except Exception:
                for node in cluster.nodes:
                    print(f"--- {node.name}\n{node.log_tail()}", flush=True)
                raise


if __name__ == "__main__":
    main()
