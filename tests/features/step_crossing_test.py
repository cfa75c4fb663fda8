"""Crosses the layouts of a data directory with a fault at the Nth file operation of a procedure.

A row is named PROCEDURE/LAYOUT/FAULT. It runs once without the fault, which counts the operations,
and then for STEPS values of N that SEED draws, or for every N with STEPS=all, or for the given N
only. CELLS selects rows by a regular expression, or is `all`; without it, SEED selects one row of
each procedure. WORKERS rows run at a time, and PATIENCE is the longest wait in seconds.
"""

import concurrent.futures
import contextlib
import itertools
import os
import random
import re
import subprocess
import sys
import time
import unittest

from servers import HOST, metastore_binary
from support import damage, outages, waiting
from support.background import repeating
from support.clients import info, run
from support.damage import VALUES
from support.nodes import launch
from support.outages import NO_ANSWER, OutageServers, Supervisor
from support.programs import cli
from support.shards import SLOTS, Sharded
from support.small_disks import require_mounts
from support.web import readiness

PATIENCE_S = float(os.environ.get("PATIENCE", waiting.PATIENCE_S))
SEED = int(os.environ.get("SEED", 1))
OUTAGE_S = 1
PROCEDURES = ("first-start", "restart", "save", "snapshot", "repair", "replacement", "restore-from",
              "restore", "new-cluster", "slot-move", "restore-shards")
LAYOUTS = ("one", *(f"{part}-linked" for part in ("db", "raft", "search", "snapshot")),
           *(f"{part}-mounted" for part in ("db", "raft", "search")))
# An outage affects all volumes, and a part-outage only that of the part.
FAULTS = ("kill", "outage", "part-outage")
ROWS = [f"{procedure}/{layout}/{fault}"
        for procedure, layout, fault in itertools.product(PROCEDURES, LAYOUTS, FAULTS)
        if (fault != "part-outage" or layout.startswith(("db", "raft")))
        and (procedure != "restore-shards" or layout == "one")]
REPAIRS = ("repair", "replacement")
LIVE_FILES = {"db": "CURRENT", "raft": "*.log"}
# The last value is only in the log.
ACKNOWLEDGED = {**{f"{{a}}{key}": value for key, value in VALUES.items()}, "{a}last": b"1"}


class Trial:
    """One run of a row. The method of each procedure prepares `node`, and calls `arm` once."""

    def __init__(self, servers, cleanup, row, step):
        self.servers, self.cleanup, self.step = servers, cleanup, step
        self.procedure, self.layout, self.fault = row.split("/")
        self.part = self.layout.split("-")[0]
        self.home = servers.directory.resolve()
        self.name, self.node, self.supervisor = None, None, None
        self.expected = ACKNOWLEDGED

    def lay_out(self, name):
        self.name, self.data = name, self.home / name
        if self.layout == "one":
            return
        path = self.data / self.part
        volume = path if self.layout.endswith("mounted") else self.home / "volume"
        self.data.mkdir()
        volume.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2g", "none", volume], check=True)
        self.cleanup.callback(subprocess.run, ["umount", "--lazy", volume], check=True)
        (volume / "lost+found").mkdir()
        if volume != path:
            path.symlink_to(volume)

    def arm(self):
        inside = f"{self.name}/{self.part}" if self.fault == "part-outage" else self.name
        self.servers.arm(self.name, self.fault.removeprefix("part-"), self.step,
                         f"{self.home}/@({inside}|volume)")

    def supervise(self):
        self.supervisor = Supervisor(self.servers, [self.node])
        self.cleanup.enter_context(repeating(self.supervisor.step))

    def until(self, condition, what, *ignoring):
        def check():
            assert not self.supervisor.given_up, f"exited for good: {self.supervisor.given_up}"
            return condition()

        waiting.until(check, what, ignoring=(*NO_ANSWER, *ignoring), patience_s=PATIENCE_S,
                      poll_s=0.05)

    def fill(self, nodes):
        *flushed, last = self.expected.items()
        assert run(nodes[0], "MSET", *itertools.chain(*flushed)) == b"OK"
        for node in nodes:
            damage.flush(node)
        assert run(nodes[0], "SET", *last) == b"OK"
        for node in nodes:
            assert run(node, "GET", last[0]) == last[1]

    def start(self, count, *options):
        self.lay_out("one" if count == 1 else f"one-{count}")
        nodes = self.servers.metastore(count, extra=options)
        self.fill(nodes)
        self.node = nodes[-1]
        return nodes

    def relaunch(self):
        self.arm()
        self.servers.relaunch(self.node)
        self.supervise()

    def peer_url(self):
        return f"http://{HOST}:{self.servers.ports(1)[0]}"

    def launch(self, *options):
        self.node = launch(self.servers, self.name, *options)
        self.supervise()

    def tool(self, *arguments):
        """Whether it has succeeded. Returns when an outage that it has met is over."""
        with open(self.home / "tools.log", "ab") as log:
            code = subprocess.run(
                [*self.servers.fault_prefix(self.name), metastore_binary(), *map(str, arguments)],
                stdout=log, stderr=log, start_new_session=True, timeout=PATIENCE_S).returncode
        waiting.until(lambda: not self.servers.has_outage(self.name))
        return code == 0

    def back_up(self, nodes):
        archive = self.home / "archive"
        done = cli("backup", "--url", f"redis://{HOST}:{nodes[0].port}", "--output", archive)
        assert done.returncode == 0, done.stderr
        for node in nodes:
            self.servers.kill(node)
        return archive

    def make_archive(self):
        self.fill(nodes := self.servers.metastore(1, "source"))
        self.lay_out("node")
        return self.back_up(nodes)

    def run_restore(self, directories, *arguments):
        """If another tool accepts what an interrupted restore has left, that must be complete."""
        self.arm()
        restore = ("restore", "--data-dir", self.data, *arguments)
        if self.tool(*restore):
            return
        if not any(self.tool(name, "--data-dir", directory)
                   for directory in directories for name in ("check", "new-cluster")):
            assert self.tool(*restore), "the repeated restore has failed"

    def first_start(self):
        self.expected = {}
        self.lay_out("node")
        self.arm()
        self.launch("--cluster", self.peer_url())

    def restart(self):
        self.start(1)
        self.servers.kill(self.node)
        self.relaunch()

    def save(self):
        self.start(1)
        assert run(self.node, "SAVE") == b"OK"
        self.supervise()
        self.arm()
        self.until(lambda: run(self.node, "SAVE") == b"OK", "a SAVE")
        self.until(lambda: cli("check", "--data-dir", self.data / "backup").returncode == 0,
                   "an intact SAVE")

    def snapshot(self):
        *others, _ = self.start(3, "--log-retain", "0")
        self.servers.stop([self.node])
        leader = waiting.leader_of(others)
        last = info(leader, "raft")["raft_applied_index"]

        def has_truncated():
            run(leader, "SET filler", bytes(1 << 20))
            damage.flush(leader)
            return info(leader, "raft")["raft_log_first"] > last + 1

        waiting.until(has_truncated, "the truncation of the log", poll_s=0.2)
        self.relaunch()

    def repair(self):
        self.start(3)
        self.servers.kill(self.node)
        damage.flip(*damage.state_files(self.node, "MANIFEST-*"), 20)
        self.relaunch()

    def replacement(self):
        self.start(3, "--replace-empty-member", "yes")
        self.servers.kill(self.node)
        damage.flip(self.data / "IDENTITY", 40, bit=0)
        self.relaunch()

    def restore_from(self):
        archive = self.make_archive()
        self.arm()
        self.launch("--cluster", self.peer_url(), "--restore-from", archive)

    def restore(self):
        archive = self.make_archive()
        self.run_restore([self.data], "--from", archive, "--peer-url", self.peer_url())
        self.launch()

    def new_cluster(self):
        for node in self.start(3):
            self.servers.kill(node)
        self.arm()
        command = ("new-cluster", "--data-dir", self.data)
        assert self.tool(*command) or self.tool(*command), "the repeated new-cluster has failed"
        self.servers.relaunch(self.node)
        self.supervise()

    def slot_move(self):
        self.lay_out("shard1")
        cluster = Sharded(self.servers)
        self.fill(cluster.groups[0])
        (self.node,) = cluster.groups[1]
        self.supervise()
        self.arm()
        cluster.order(SLOTS // 2, SLOTS - 1, 1)
        self.until(cluster.is_settled, "the end of the move", StopIteration)  # no node is up

    def restore_shards(self):
        cluster = Sharded(self.servers)
        self.fill(cluster.groups[0])
        cluster.move(SLOTS // 2, SLOTS - 1, 1)
        archive = self.back_up([node for (node,) in cluster.groups])
        self.lay_out("restored")
        directories = [self.data / f"shard-{shard}" for shard in range(2)]
        self.run_restore(directories, "--from", archive,
                         *(part for _ in directories for part in ("--peer-url", self.peer_url())))
        nodes = [launch(self.servers, path.name, "--cluster-enabled", "yes", directory=path)
                 for path in directories]
        self.node = nodes[1]
        self.supervise()
        addresses = [f"{HOST}:{node.port}" for node in nodes]
        self.until(lambda: cli("shard", "attach", *addresses).returncode == 0, "the attachment")

    def serves(self):
        if readiness(self.node) != 200 or run(self.node, "SET {a}written 1") != b"OK":
            return False
        values = run(self.node, "MGET {a}written", *self.expected)
        if not isinstance(values, list):
            return False
        assert values[1:] == list(self.expected.values()), "acknowledged data is lost"
        return True

    def check_directory(self):
        if self.layout != "one":
            path = self.data / self.part
            assert path.is_symlink() or path.is_mount(), f"{self.part} has left its volume"
            assert list(path.glob(LIVE_FILES.get(self.part, "*"))), f"{self.part} is not in use"
        assert len(list(self.data.glob("damaged-*"))) == (self.procedure == "replacement")
        assert damage.repairs(self.node) <= (self.procedure in REPAIRS), "a needless repair"
        if self.procedure in ("first-start", "restart", "save", "snapshot", "slot-move"):
            outages.check_no_destructive_advice(self.node)

    def run(self):
        """Returns the number of file operations."""
        def watch():
            time.sleep(0.05)
            self.servers.end_outage_after(self.name, OUTAGE_S)

        self.cleanup.enter_context(repeating(watch))
        getattr(self, self.procedure.replace("-", "_"))()
        self.until(self.serves, "the node to serve")
        steps = self.servers.disarm(self.name)
        self.until(lambda: not self.servers.has_outage(self.name) and self.serves(),
                   "the node to serve after the fault")
        self.check_directory()
        return steps


def run_cell(row, step):
    """Returns the number of file operations, or None after a failure."""
    with OutageServers() as servers, contextlib.ExitStack() as cleanup:
        trial = Trial(servers, cleanup, row, step)
        try:
            steps, text = trial.run(), "ok"
        except (AssertionError, RuntimeError, subprocess.TimeoutExpired, *NO_ANSWER) as failure:
            logs = [trial.home / f"{name}.log" for name in (trial.name, "tools")]
            tails = [line for log in logs if log.exists()
                     for line in log.read_text(errors="replace").splitlines()[-12:]]
            steps, text = None, "\n  ".join([f"FAILED: {failure!r}"[:300], *tails])
    print(f"{row}/{step} {text}\n", end="", flush=True)
    return steps


def run_row(row):
    """Whether each cell has passed, by its name. The cell without a fault is number 0."""
    if given := os.environ.get("N"):
        return {f"{row}/{given}": run_cell(row, given) is not None}
    total = run_cell(row, 0)
    steps = range(1, (total or 0) + 1)
    if (count := os.environ.get("STEPS", "1")) != "all":
        steps = random.Random(f"{SEED}{row}").sample(steps, min(int(count), len(steps)))
    return {f"{row}/0": total is not None,
            **{f"{row}/{step}": run_cell(row, step) is not None for step in steps}}


def selected_rows():
    print(f"SEED={SEED}")
    if pattern := os.environ.get("CELLS"):
        return [row for row in ROWS if pattern == "all" or re.search(pattern, row)]
    choice = random.Random(SEED).choice
    return [choice([row for row in ROWS if row.startswith(f"{name}/")]) for name in PROCEDURES]


class StepCrossingTest(unittest.TestCase):
    def test_the_node_serves_all_acknowledged_data_without_an_operator(self):
        require_mounts()
        self.assertEqual(subprocess.run(
            ["unshare", "-rm", sys.executable, __file__, "--with-own-mounts"]).returncode, 0)


def cross():
    passed = {}
    with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("WORKERS", 4))) as pool:
        for cells in pool.map(run_row, selected_rows()):
            passed.update(cells)
    failed = [name for name, has_passed in passed.items() if not has_passed]
    print(f"{len(failed)} of {len(passed)} cells failed", *failed)
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    if "--with-own-mounts" in sys.argv:
        sys.exit(cross())
    unittest.main()
