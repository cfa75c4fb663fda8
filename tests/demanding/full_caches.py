"""Runs the demanding clients and the backlog tests on nodes of 512 MB with full caches.

Each node has a memory cgroup of its own, and snapshots are installed meanwhile (see
support/full_nodes.py). TORTURE_SEED repeats the choices of the clients.
"""

import argparse
import os
import subprocess
import sys
import traceback

from servers import ROOT, end_on_signals
from support import cgroups, full_nodes
from torture import Cluster

BACKLOG_TESTS = ROOT / "tests/features/backlog_test.py"
SHORT = ("clients-4", "test_scripts_and_commands_rewrite_an_eighth_of_the_memory")
ALL = ("clients-1", "clients-4", "backlog")
SNAPSHOTS = 2  # during each run of the clients
ROUND_S = 10


class DefaultCluster(Cluster):
    """Its nodes choose all sizes themselves."""

    def __init__(self, running, seed, io_threads):
        self.io_threads = io_threads
        super().__init__(running, seed)

    def choose_options(self):
        return {"io-threads": self.io_threads, "script-timeout": 1000}


def run_clients(io_threads):
    with full_nodes.FullServers() as running:
        cluster = DefaultCluster(running, int(os.environ.get("TORTURE_SEED", 1)), io_threads)
        while running.installed < SNAPSHOTS and not running.problems:
            cluster.stop.clear()
            cluster.run(ROUND_S)
        running.end_snapshots()
        cluster.crash()  # The node replays its log under the limit.
        running.voters = cluster.nodes
        cluster.verify()


def passes(name):
    print(f"== {name}", flush=True)
    if name.startswith("clients-"):
        try:
            run_clients(int(name.removeprefix("clients-")))
        except Exception:
            traceback.print_exc()
            return False
        return True
    selection = [] if name == "backlog" else ["-k", name]
    with subprocess.Popen([sys.executable, BACKLOG_TESTS, "-v", *selection],
                          env={**os.environ, "FULL_NODES": "1"}) as tests:
        try:
            return tests.wait() == 0
        finally:
            tests.terminate()  # SIGKILL would leave its nodes and cgroups behind.
            tests.wait()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME",
                        help="clients-N for the demanding clients with N I/O threads, backlog, or "
                             f"a part of a backlog test's name; the default is {' '.join(ALL)}")
    parser.add_argument("--short", action="store_true", help=f"run only {' and '.join(SHORT)}")
    options = parser.parse_args()
    backlog_tests = BACKLOG_TESTS.read_text()
    for name in options.names:
        if not name.startswith("clients-") and name.rpartition(".")[2] not in backlog_tests:
            parser.error(f"no backlog test has {name!r} in its name")
    end_on_signals()
    try:
        with cgroups.MemoryGroup(full_nodes.MEMORY_BYTES):
            pass
    except cgroups.Unavailable as error:
        sys.exit(f"full-caches-test {error}")
    names = options.names or (SHORT if options.short else ALL)
    if failed := [name for name in names if not passes(name)]:
        sys.exit(f"failed: {' '.join(failed)}")


if __name__ == "__main__":
    main()
