"""What the sections of `make bench` share: their scale, servers and rounds, and a plain client.

A row of a table is measured with `Setup.alternate` and shown with `Page.table`:

    row = setup.alternate(drivers, lambda driver, seconds: driver.run_for(load, seconds))
    page.table([REDIS, ONE, "Ratio"], [versus(row, REDIS, ONE)])
"""

import contextlib
import socket
import statistics
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

import measure
from driver import DURABLE, ROOT, TOOLS, Driver, Figures, servers, waiting
from type_loads import Load

REDIS, VALKEY, KVROCKS = "Redis", "Valkey", "Kvrocks"
REPLICATED = "Redis with two replicas"
ONE, THREE = "One node", "Three nodes"
PEERS = {REDIS: ROOT / "build/peers/redis/bin/redis-server",
         VALKEY: ROOT / "build/peers/valkey/bin/valkey-server",
         KVROCKS: ROOT / "build/peers/kvrocks/bin/kvrocks"}
OWN_DISK = ("env", f"LD_PRELOAD={TOOLS / 'own_disk.so'}")
SYNC_1_MS = (*OWN_DISK, "OWN_DISK_US=1000")
QUICK_DIVISOR = 20
ROUNDS, QUICK_ROUNDS = 3, 2
ROUND_S = 1.0

Side = TypeVar("Side")  # what a row compares: usually a server, or else a load or a setting
Rounds = dict[str, list[float]]  # the value of each figure in each round
Row = dict[str, Rounds]  # by side
Step = Callable[[], Figures]
Wrapper = Sequence[str] | Callable[[], Sequence[str]]  # A function is called for each server.


class Primary(Driver):
    """Redis and its replicas. The first server takes the load."""

    @property
    def leader(self) -> Any:
        return self.nodes[0]


class Lab(servers.Servers):
    """Starts servers. `wrapper` is a command, such as `env`, that replaces itself with one."""

    wrapper: Wrapper = ()
    binary: Path | None = None

    def cluster(self, name: str, count: int, *options: str, wrapper: Wrapper = (),
                binary: Path | None = None) -> Driver:
        with self.launching(wrapper, binary):
            return Driver(self.metastore(count, name, options))

    def peer(self, name: str, *options: str, wrapper: Sequence[str] = ()) -> Driver:
        """Redis or Valkey, which syncs every write unless `options` say otherwise."""
        with self.launching(wrapper):
            label = f"{name}-{len(self.all)}"
            return Driver([self.redis(label, [*DURABLE, *options], str(PEERS[name]))])

    def replicated(self, wrapper: Sequence[str] = ()) -> Driver:
        """Redis and two replicas. All sync every write, but the primary does not wait for them."""
        options = ("--repl-diskless-sync", "no", "--client-output-buffer-limit", "replica 0 0 0")
        primary = self.peer(REDIS, *options, wrapper=wrapper)
        replicas = [self.peer(REDIS, "--replicaof", servers.HOST, str(primary.port),
                              wrapper=wrapper) for _ in range(2)]
        # A replica starts a new AOF after its first copy.
        ready = {"master_link_status": "up", "aof_enabled": "1", "aof_rewrite_scheduled": "0",
                 "aof_rewrite_in_progress": "0"}
        waiting.until(lambda: all(replica.info(name) == value for replica in replicas
                                  for name, value in ready.items()), patience_s=30)
        return Primary([node for driver in (primary, *replicas) for node in driver.nodes])

    def kvrocks(self, *options: str) -> Driver:
        return Driver([self.start_kvrocks(str(PEERS[KVROCKS]), options)])

    def majority_proxy(self, server_port: int, mode: str, writes: Sequence[str]) -> int:
        """Starts bench/majority_proxy.cc, and returns its port."""
        (port,) = self.ports(1)
        command = [TOOLS / "majority_proxy", port, server_port, mode, *writes]
        self._start(f"proxy-{port}", list(map(str, command)), port, 0)

        def accepts() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex((servers.HOST, port)) == 0

        waiting.until(accepts, patience_s=30)
        return int(port)

    def relaunch(self, server: Any) -> Any:
        """Starts a server again that has exited, and does not wait for it."""
        return self._start(server.name, server.command, server.port, server.http_port)

    def reconfigure(self, driver: Driver, old: Sequence[str], new: Sequence[str],
                    wrapper: Sequence[str]) -> None:
        """Restarts a single server, whose command ends with the `old` options, with `new` ones."""
        (server,) = driver.nodes
        self.stop([server])
        server.command[len(server.command) - len(old):] = new
        with self.launching(wrapper):
            driver.replace(server, self.restart(server))

    @contextlib.contextmanager
    def launching(self, wrapper: Wrapper, binary: Path | None = None) -> Iterator[None]:
        """Applies to the servers that start within the block."""
        self.wrapper, self.binary = wrapper, binary
        try:
            yield
        finally:
            self.wrapper, self.binary = (), None

    def _start(self, name: str, command: list[str], port: int, http_port: int) -> Any:
        wrapper = self.wrapper() if callable(self.wrapper) else self.wrapper
        command = [*wrapper, str(self.binary or command[0]), *command[1:]]
        return super()._start(name, command, port, http_port)


@dataclass(frozen=True)
class Setup:
    quick: bool
    directory: Path  # on the disk that is measured
    large: bool = False  # sizes that take too long for the usual run
    sizes: Mapping[str, int] = field(default_factory=dict)  # from --size
    rows: Sequence[str] = ()  # from --rows; none means all
    side: str = ""  # from --side; empty means both
    labs: list[Lab] = field(default_factory=list)  # those that are open

    def sized(self, full: Mapping[str, int]) -> dict[str, int]:
        return {name: self.sizes.get(name, self.count(size)) for name, size in full.items()}

    def count(self, full: int) -> int:
        return max(1, full // QUICK_DIVISOR) if self.quick else full

    def seconds(self, full: float) -> float:
        return full / 4 if self.quick else full

    def rounds(self, full: int) -> int:
        return max(1, full // 5) if self.quick else full

    @property
    def round_count(self) -> int:
        return QUICK_ROUNDS if self.quick else ROUNDS

    def alternate(self, sides: Mapping[str, Side], run: Callable[[Side, float], Figures],
                  seconds: float = ROUND_S) -> Row:
        """Calls `run(side, seconds)`, which must measure for that long, for each side and round.

        The sides take turns, so that a change in the machine's speed affects them all. Each starts
        when all servers have finished their background work.
        """
        row: Row = {name: {} for name in sides}
        for _ in range(self.round_count):
            for name, side in sides.items():
                measure.wait_until_idle([server.pid for lab in self.labs for server in lab.all
                                         if server.process.poll() is None])
                for figure, value in run(side, seconds / 10 if self.quick else seconds).items():
                    row[name].setdefault(figure, []).append(value)
        return row

    @contextlib.contextmanager
    def lab(self) -> Iterator[Lab]:
        with Lab("bench-", self.directory) as lab:
            self.labs.append(lab)
            try:
                yield lab
            except measure.Failed as error:
                logs = [f"{server.name} has exited:\n{server.log_tail()}" for server in lab.all
                        if server.process.poll() is not None]
                raise measure.Failed("\n".join([str(error), *logs])) from error
            finally:
                self.labs.remove(lab)
                for server in list(lab.all):
                    lab.kill(server)  # An orderly shutdown would only take time.

    def contenders(self, lab: Lab, three_nodes: bool = True) -> dict[str, Driver]:
        drivers = {REDIS: lab.peer(REDIS), ONE: lab.cluster("one", 1)}
        if three_nodes:
            drivers[THREE] = lab.cluster("three", 3)
        return drivers


def run_loads(setup: Setup, drivers: Mapping[str, Driver], loads: Sequence[Load],
              meter: Callable[[Driver, Step], Figures] = lambda _, step: step()) -> dict[str, Row]:
    """Measures one load, or one that adds elements and one that removes as many.

    Such a pair repeats with its request counts until each load has run for the time of a round. The
    collection thus never runs empty, and has the same size on a fast server as on a slow one.
    `meter` runs a step and can add figures to it.
    """
    def one_round(driver: Driver, seconds: float) -> Figures:
        runs: dict[str, list[Figures]] = {load.name: [] for load in loads}
        while any(sum(run["seconds"] for run in each) < seconds for each in runs.values()):
            for load in loads:
                step = (partial(driver.run, load) if len(loads) > 1 else
                        partial(driver.run_for, load, seconds))
                figures = meter(driver, step)
                runs[load.name].append(all_found(load, figures) if load.consumes else figures)
        return join({name: mean(each) for name, each in runs.items()})

    return split(setup.alternate(drivers, one_round))


def all_found(load: Load, figures: Figures) -> Figures:
    if figures["nulls"]:
        raise measure.Failed(f"{load.command[:60]} found no value {figures['nulls']} times")
    return figures


def join(parts: Mapping[str, Figures]) -> Figures:
    """Combines the figures of loads that share a round. `split` makes a row of each."""
    return {f"{part}/{figure}": value for part, figures in parts.items()
            for figure, value in figures.items()}


def split(row: Row) -> dict[str, Row]:
    rows: dict[str, Row] = {}
    for side, rounds in row.items():
        for key, values in rounds.items():
            part, _, figure = key.partition("/")
            rows.setdefault(part, {}).setdefault(side, {})[figure] = values
    return rows


def repeat(seconds: float, step: Step) -> Figures:
    """Fills a round with steps of a fixed size. Each reports the "seconds" that it has measured."""
    steps = [step()]
    while sum(figures["seconds"] for figures in steps) < seconds:
        steps.append(step())
    return mean(steps)


def sample(seconds: float, time_ms: Callable[[], float]) -> Figures:
    """Fills a round with single requests, and returns the percentiles of their times."""
    end = time.monotonic() + seconds
    samples = [time_ms()]
    while time.monotonic() < end:
        samples.append(time_ms())
    return percentiles(samples) | {"max": max(samples)}


def mean(runs: Sequence[Figures]) -> Figures:
    """Throughput is that of all runs together, so a stall in one of them counts in full."""
    figures = {key: statistics.fmean(run[key] for run in runs) for key in runs[0]}
    if "replies" in figures:
        figures["rps"] = figures["replies"] / figures["seconds"]
    return figures


def percentiles(samples: Sequence[float]) -> Figures:
    ordered = sorted(samples)
    return {"p50": statistics.median(ordered), "p99": ordered[int(0.99 * len(ordered))]}


class Client(contextlib.AbstractContextManager["Client"]):
    """One connection, for requests whose replies are short enough to arrive in one piece."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection((servers.HOST, port), measure.LOAD_TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def __exit__(self, *_: object) -> None:
        self.socket.close()

    def send(self, *words: str) -> None:
        parts = "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
        self.socket.sendall(f"*{len(words)}\r\n{parts}".encode())

    def receive(self) -> bytes:
        reply = self.socket.recv(65536)
        if not reply or reply.startswith(b"-"):
            raise measure.Failed(reply.decode() or "the server has closed the connection")
        return reply

    def time_ms(self, *words: str) -> float:
        began = time.monotonic()
        self.send(*words)
        self.receive()
        return 1000 * (time.monotonic() - began)
