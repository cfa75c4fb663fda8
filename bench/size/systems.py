"""Starts metaStore or Kvrocks for the section `size`, with a memory cgroup for each process."""

import contextlib
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import measure
from driver import Driver, servers, waiting  # first: it puts tests/ on the path
from lab import Lab, Primary
from support import cgroups

MB = 1 << 20
KVROCKS_WRITE_BUFFERS = 4  # its default
REPLICA_PATIENCE_S = 600


class Limits(contextlib.ExitStack):
    """The cgroups of one row. Their processes must have exited before the block ends."""

    def __init__(self, memory_mb: int) -> None:
        super().__init__()
        self.memory_mb = memory_mb
        self.groups: list[Any] = []
        try:
            with cgroups.MemoryGroup(memory_mb * MB):
                self.available = True
        except cgroups.Unavailable as error:
            print(f"size: using node-memory, because this process {error}", flush=True)
            self.available = False

    def new_wrapper(self) -> Sequence[str]:
        """The prefix of a command that starts a server in a new cgroup."""
        if not self.available:
            return ()
        self.groups.append(self.enter_context(cgroups.MemoryGroup(self.memory_mb * MB)))
        return tuple(self.groups[-1].prefix)

    def oom_kills(self) -> int:
        return sum(group.oom_kills() for group in self.groups)


class MetaStore:
    def __init__(self, lab: Lab, limits: Limits, nodes: int, options: Sequence[str]) -> None:
        self.lab, self.limits = lab, limits
        self.memory = () if limits.available else ("--node-memory", f"{limits.memory_mb}mb")
        self.driver = lab.cluster("node", nodes, *self.memory, *options, wrapper=limits.new_wrapper)

    def add_member(self) -> Driver:
        first = self.driver.leader
        peer_port, port, http_port = self.lab.ports(3)
        url = f"http://{servers.HOST}:{peer_port}"
        self.driver.ask(f"RAFT ADD 2 {url}")
        command = [*self.limits.new_wrapper(), servers.metastore_binary(), "--id", "2", "--join",
                   "--cluster", f"{first.command[first.command.index('--cluster') + 1]},{url}",
                   "--port", str(http_port), "--redis-port", str(port),
                   "--data-dir", str(self.lab.directory / "member"), *self.memory]
        return Driver([self.lab.relaunch(
            replace(first, name="member", command=command, port=port, http_port=http_port))])

    def database(self) -> Path:
        return Path(self.driver.leader.data / "db")

    @staticmethod
    def applied(driver: Driver) -> int:
        return int(driver.info("raft_applied_index") or 0)


def kvrocks_memory(memory_mb: int) -> tuple[int, int]:
    """The megabytes of the block cache and of one write buffer, which has 64 by default."""
    return memory_mb // 3, max(1, min(64, memory_mb // 4 // KVROCKS_WRITE_BUFFERS))


class Kvrocks:
    def __init__(self, lab: Lab, limits: Limits, nodes: int, options: Sequence[str]) -> None:
        self.lab, self.limits = lab, limits
        cache_mb, buffer_mb = kvrocks_memory(limits.memory_mb)
        self.options = ["--rocksdb.block_cache_size", str(cache_mb),
                        "--rocksdb.write_buffer_size", str(buffer_mb),
                        "--rocksdb.compression", "lz4", "--rocksdb.write_options.sync", "yes",
                        *options]
        if nodes == 1:  # By default it keeps up to 16 GB of old logs for its replicas.
            self.options += ["--rocksdb.wal_ttl_seconds", "0", "--rocksdb.wal_size_limit_mb", "0"]
        self.driver: Driver = Primary(self._start().nodes)
        for _ in range(nodes - 1):
            replica = self.add_member()
            waiting.until(lambda: replica.info("master_link_status") == "up", "a replica",
                          ignoring=OSError)
            self.driver.nodes += replica.nodes

    def add_member(self) -> Driver:
        member = self._start("--dir", str(self.lab.directory / f"member-{len(self.lab.all)}"))
        member.ask(f"SLAVEOF {servers.HOST} {self.driver.port}")
        return member

    def database(self) -> Path:
        return Path(self.lab.directory / "kvrocks/db")

    @staticmethod
    def applied(driver: Driver) -> int:
        return int(driver.info("master_repl_offset") or 0)

    def _start(self, *options: str) -> Driver:
        with self.lab.launching(self.limits.new_wrapper):
            return self.lab.kvrocks(*self.options, *options)


System = MetaStore | Kvrocks


def check_running(lab: Lab) -> None:
    for server in lab.all:
        if (code := server.process.poll()) is not None:
            raise measure.Failed(f"{server.name} exited with code {code}")


def wait_for_replicas(system: System) -> None:
    target = system.applied(system.driver)

    def caught_up() -> bool:
        check_running(system.lab)
        return all(system.applied(Driver([node])) >= target for node in system.driver.nodes)

    waiting.until(caught_up, "the replicas", ignoring=OSError, patience_s=REPLICA_PATIENCE_S,
                  poll_s=0.1)
