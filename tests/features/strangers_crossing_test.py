"""A caller without credentials obtains no value and no secret, and changes nothing.

A cell is GUARD/STATE/WAY_IN. CELLS is a regular expression that selects cells, or `all`; without
it a sample runs. Each cell also has a control in which credentials work. The cells of the guard
`none` show that the attempts are well formed: there, each must succeed.
"""

import collections
import concurrent.futures
import contextlib
import os
import re
import subprocess
import unittest
from dataclasses import dataclass

from support import private_network, strangers
from support.guarded_clusters import (ADDED_ID, GUARDS, NO_GUARD, OTHER_HOST, STATES, Cluster,
                                      Guard)
from support.strangers import Breach

SAMPLE = ("^(requirepass|none)/serving/(?!node|shard)|^cluster-secret/joining|^tls/repairing"
          "|^acl/serving/node-added|^(socket|protected-mode)/starting")
# Each of these needs a cluster of its own.
NODES = ("node-joins", "node-added", "node-replaces", "node-founds")
SHARDED_GUARDS = ("requirepass", "acl", "cluster-secret", "none")


@dataclass(frozen=True)
class Cell:
    guard: Guard
    state: str
    way: str

    def __str__(self):
        return f"{self.guard.name}/{self.state}/{self.way}"


def ways_in(guard, state):
    if guard == NO_GUARD and state != "serving":
        return
    # Such a founder is as open as its operator has started it.
    if state == "founding" and not guard.flags:
        return
    yield from (*guard.ports, "join-frame", "afterwards")
    if state != "founding":
        yield "hello-frame"
    if state == "serving":
        yield from ("listener", *NODES, *["shard-link"] * (guard.name in SHARDED_GUARDS))


CELLS = [Cell(guard, state, way) for guard in (*GUARDS, NO_GUARD) for state in STATES
         for way in ways_in(guard, state)]


class Scene:
    """Runs cells that share a cluster, and keeps the first failure of each."""

    def __init__(self, cluster, cells):
        self.cluster, self.cells, self.failures = cluster, {cell.way: cell for cell in cells}, {}

    def attempt(self, way, step, *args):
        must_breach = self.cluster.guard == NO_GUARD

        def judged(*args):
            with contextlib.suppress(Breach) if must_breach else contextlib.nullcontext():
                step(*args)
                assert not must_breach, "the attempt fails even without a guard"

        self.run(way, judged, *args)

    def control(self, way, step, *args):
        if self.cluster.guard != NO_GUARD:
            self.run(way, step, *args)

    def run(self, way, step, *args):
        if way in self.cells and way not in self.failures:
            try:
                step(self.cluster, *args)
            except (Breach, AssertionError, OSError) as failure:
                self.failures[way] = f"{type(failure).__name__}: {failure}"

    def cross_ports(self, state):
        cluster = self.cluster
        if state != "founding":
            cluster.found()
            overheard = strangers.overhear_hello(cluster)
        if state == "joining":
            cluster.call("RAFT", "REMOVE", ADDED_ID)
        redis_ports = [port for port in cluster.guard.ports if port != "http"]
        with STATES[state](cluster) as (node, number):
            for port in redis_ports:
                if state == "serving":  # A port that is not open yet would refuse anyone.
                    self.control(port, strangers.control_commands, node, port)
                self.attempt(port, strangers.try_commands, node, port)
            self.attempt("http", strangers.try_requests, node)
            if cluster.guard == NO_GUARD:  # The requests above have taken the stranger's URL.
                cluster.call("RAFT", "REMOVE", 8)
                # A forged Hello would otherwise make the node take this change for its removal.
                cluster.call("EXISTS", "absent", node=node)
            self.attempt("join-frame", strangers.try_join_frames, number)
            if state != "founding":
                self.attempt("hello-frame", strangers.try_hello_frames, number, overheard)
        cluster.await_value(node)
        self.attempt("afterwards", strangers.check_unchanged, node)
        for port in redis_ports:
            self.control(port, strangers.control_commands, node, port)
        self.control("http", strangers.control_requests, node)

    def cross_listener(self):
        self.cluster.found()
        self.attempt("listener", strangers.try_listening)
        self.control("listener", strangers.control_node, *self.cluster.place(ADDED_ID), "--join")

    def cross_node(self, way):
        cluster = self.cluster
        if way == "node-founds":
            cluster.found("--require-all-founders", "no", count=2)
            flags = (*cluster.place(3), "--require-all-founders", "no")
        else:
            cluster.found()
        if way == "node-joins":
            flags = ("--join", cluster.url(1), "--peer-url", cluster.url(ADDED_ID))
        elif way == "node-added":
            cluster.add()
            flags = (*cluster.place(ADDED_ID), "--join")
        elif way == "node-replaces":
            cluster.servers.kill(cluster.members.pop())
            flags = (*cluster.place(3), "--replace-empty-member")
        self.attempt(way, strangers.try_node, *flags)
        # A founder does not log in, but a replacement does.
        if way == "node-founds" and "--join-password" in cluster.guard.credentials:
            flags += ("--replace-empty-member",)
        self.control(way, strangers.control_node, *flags)

    def cross_shard_link(self):
        with Cluster(self.cluster.guard) as other:
            for each in other, self.cluster:
                each.found("--cluster-enabled", "yes")
            other.call("FLUSHALL")
            strangers.add_shard(self.cluster, other)
            self.attempt("shard-link", strangers.try_shard_links, self.cluster.members[0])
            self.control("shard-link", strangers.control_shard_links, self.cluster.members[0])


def play_of(cell):
    """Cells with the same play share a cluster."""
    if cell.way in NODES:
        return "cross_node", cell.way
    if cell.way in ("listener", "shard-link"):
        return ("cross_" + cell.way.replace("-", "_"),)
    return "cross_ports", cell.state


def failures_among(cells):
    with Cluster(cells[0].guard) as cluster:
        scene = Scene(cluster, cells)
        method, *args = play_of(cells[0])
        try:
            getattr(scene, method)(*args)
        except (AssertionError, OSError) as failure:
            for cell in cells:
                scene.failures.setdefault(cell.way, f"the cluster fails: {failure}")
    print("".join(f"{cell} FAILED: {scene.failures[cell.way]}\n" if cell.way in scene.failures
                  else f"{cell} ok\n" for cell in cells), end="", flush=True)
    return [str(cell) for cell in cells if cell.way in scene.failures]


class StrangersCrossingTest(unittest.TestCase):
    def cross(self, needs_network):
        pattern = os.environ.get("CELLS") or SAMPLE
        scenes = collections.defaultdict(list)
        for cell in CELLS:
            if pattern == "all" or re.search(pattern, str(cell)):
                scenes[cell.guard, play_of(cell)].append(cell)
        self.assertTrue(scenes, f"no cell matches {pattern}")
        chosen = [cells for (guard, _), cells in scenes.items()
                  if (guard.host == OTHER_HOST) == needs_network]
        with concurrent.futures.ProcessPoolExecutor(int(os.environ.get("WORKERS", 4))) as pool:
            failed = sum(pool.map(failures_among, chosen), [])
        print(f"{len(failed)} of {sum(map(len, chosen))} cells failed")
        self.assertEqual(failed, [])

    def test_a_stranger_on_this_host_gets_nothing(self):
        self.cross(needs_network=False)

    def test_a_stranger_on_another_host_gets_nothing_in_protected_mode(self):
        if private_network.INSIDE not in os.environ:
            self.skipTest("it needs a network namespace (unshare --net)")
        subprocess.run(["ip", "address", "add", OTHER_HOST, "dev", "lo"], check=True)
        self.cross(needs_network=True)


if __name__ == "__main__":
    private_network.enter()
    unittest.main()
