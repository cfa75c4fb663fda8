"""Makes one of three members sick under load, and measures what clients and probes see.

Each trial starts a new cluster in network namespaces. The program fails if a history is not
linearizable, if metaStore does not recover, or if its probes end up wrong.
"""

import argparse
import contextlib
import itertools
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import history
import network
from history import Operation
from network import FAULTS, MEMBERS
from systems import ERRORS, SYSTEMS, Client, is_ready

VALUE_BYTES = 3000
PAUSE_S = 0.01
START_S, WARM_UP_S, BASELINE_S, VERDICT_S = 60, 1, 2, 3
# A member serves badly if its writes fail, or take this many times as long as before.
BAD_FACTOR = 10


class Load:
    """On each member, one client writes a key of its own, and another reads the keys of all."""

    def __init__(self, system: type[Client]) -> None:
        self.system = system
        self.history: list[Operation] = []
        self.keys = {member: f"{member}-0" for member in MEMBERS}
        self.done = threading.Event()

    def write(self, member: int) -> None:
        client = self.system(member)
        for value in itertools.count(1):
            if self.done.wait(PAUSE_S):
                return
            op = Operation(member, self.keys[member], value, time.monotonic(), 0, is_write=True)
            try:
                client.write(op.key, b"%*d" % (VALUE_BYTES, value))
            except ERRORS:
                op.succeeded = False
                self.keys[member] = f"{member}-{value}"
            op.ended = time.monotonic()
            self.history.append(op)

    def read(self, member: int) -> None:
        client = self.system(member)
        for writer in itertools.cycle(MEMBERS):
            if self.done.wait(PAUSE_S):
                return
            key, began = self.keys[writer], time.monotonic()
            with contextlib.suppress(*ERRORS):
                value = int(client.read(key) or 0)
                self.history.append(Operation(member, key, value, began, time.monotonic(), False))

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        threads = [threading.Thread(target=work, args=(member,))
                   for work in (self.write, self.read) for member in MEMBERS]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            self.done.set()
            for thread in threads:
                thread.join()

    def writes(self, *members: int) -> list[Operation]:
        return [op for op in self.history if op.is_write and op.member in members]


@contextlib.contextmanager
def cluster(system: type[Client], shows_logs: bool) -> Iterator[dict[int, network.Process]]:
    output = sys.stderr.fileno() if shows_logs else subprocess.DEVNULL
    with tempfile.TemporaryDirectory(prefix="metastore-") as directory:
        processes = {n: subprocess.Popen([*network.inside(n),
                                          *system.command(n, Path(directory) / str(n))],
                                         stdout=output, stderr=output) for n in MEMBERS}
        try:
            deadline = time.monotonic() + START_S
            while not all(is_ready(system, member) for member in MEMBERS):
                if time.monotonic() > deadline:
                    raise SystemExit("the cluster does not start; --logs shows why")
                time.sleep(0.1)
            yield processes
        finally:
            for process in processes.values():
                process.kill()
                process.wait()


def trial(name: str, fault: str, role: str, options: argparse.Namespace) -> dict[str, Any]:
    system, load = SYSTEMS[name], Load(SYSTEMS[name])
    with cluster(system, options.logs) as processes, load.running():
        time.sleep(WARM_UP_S + BASELINE_S)
        sick = next(n for n in MEMBERS if system(n).leads() == (role == "leader"))
        with FAULTS[fault](sick, processes[sick]):
            onset = time.monotonic()
            time.sleep(options.seconds)
            end = time.monotonic()
            ready = {member: is_ready(system, member) for member in MEMBERS}
    healthy = load.writes(*(member for member in MEMBERS if member != sick))
    usual_s = history.mean_latency_s(healthy, onset - BASELINE_S, onset - 0.2)
    serves = {n: history.mean_latency_s(load.writes(n), end - VERDICT_S, end) < BAD_FACTOR * usual_s
              for n in MEMBERS}
    return {"system": name, "fault": fault, "role": role, "usual_ms": 1000 * usual_s,
            "recovery_s": history.recovery_s(healthy, onset, end, 2 * usual_s),
            "falsely_ready": sum(ready[n] and not serves[n] for n in MEMBERS),
            "falsely_unready": sum(serves[n] and not ready[n] for n in MEMBERS),
            "operations": len(load.history), "violations": history.violations(load.history)[:3]}


def has_failed(result: dict[str, Any]) -> bool:
    falls_short = (result["recovery_s"] is None or result["falsely_ready"]
                   or result["falsely_unready"])
    return bool(result["violations"] or (result["system"] == "metaStore" and falls_short))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=list(FAULTS))
    parser.add_argument("--roles", nargs="+", choices=("leader", "follower"),
                        default=["leader", "follower"])
    parser.add_argument("--seconds", type=int, default=15, help="how long each fault lasts")
    parser.add_argument("--logs", action="store_true", help="show the servers' logs")
    options = parser.parse_args()
    # The new network namespace has no route out, and ends with this process.
    if "SICK_MEMBERS_UNSHARED" not in os.environ:
        os.execvpe("unshare", ["unshare", "-Urnm", sys.executable, *sys.argv],
                   os.environ | {"SICK_MEMBERS_UNSHARED": "1"})
    network.create()
    failed = False
    for fault, role, name in itertools.product(options.faults, options.roles, options.systems):
        result = trial(name, fault, role, options)
        print(json.dumps(result), flush=True)
        failed |= has_failed(result)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
