"""Runs loads against one server or cluster."""

import contextlib
import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import measure
from type_loads import MEMBERS, Load

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "compat"))
sys.path.append(str(ROOT / "tests"))
import servers  # noqa: E402
from support import waiting  # noqa: E402

TOOLS = ROOT / "build/release/bench"
Figures = dict[str, float]

# An AOF rewrite would compete for the cores. Turning it off favours the peers.
DURABLE = ["--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0"]


class Driver:
    def __init__(self, nodes: list[Any]) -> None:
        self.nodes = nodes
        self.sent = MEMBERS  # {next} continues from here, above anything that a fill uses

    @property
    def pids(self) -> list[int]:
        return [node.pid for node in self.nodes]

    @property
    def leader(self) -> Any:
        if len(self.nodes) == 1:
            return self.nodes[0]
        return waiting.leader_of(self.nodes)

    @property
    def follower(self) -> Any:
        leader = self.leader
        return next(node for node in self.nodes if node is not leader)

    @property
    def port(self) -> int:
        return int(self.leader.port)

    def replace(self, old: Any, restarted: Any) -> None:
        self.nodes = [restarted if node is old else node for node in self.nodes]

    def ask(self, line: str) -> str:
        reply: str = servers.ask(self.port, line, measure.LOAD_TIMEOUT_S)
        if reply.startswith("-"):
            raise measure.Failed(f"{line[:80]}: {reply}")
        return reply

    def info(self, field: str) -> str:
        lines = servers.ask(self.port, "INFO").splitlines()
        return next((line.split(":")[1] for line in lines if line.startswith(field + ":")), "")

    def settle(self) -> None:
        """Has every node write out what it holds in memory, and waits for its compactions."""
        if self.info("raft_role"):
            for node in self.nodes:
                Driver([node]).ask("SAVE")  # flushes, and makes hard links
        elif self.info("kvrocks_version"):
            self.ask("FLUSHMEMTABLE")
        measure.wait_until_idle(self.pids)

    def command(self, load: Load, *options: object) -> list[str]:
        """The command line of bench/load. `options` override what `load` sets."""
        words = load.command.replace("{keys}", str(load.keys)).split()
        return list(map(str, [
            TOOLS / "load", "--port", self.port, "--clients", load.clients, "--depth", load.depth,
            "--requests", load.requests, "--keys", load.keys, "--size", load.size,
            "--start", 0 if load.name == "fill" else self.sent, "--seed", self.sent,
            *options, *words]))

    def run(self, load: Load, *options: object) -> Figures:
        figures: Figures = measure.load(self.command(load, *options), self.pids)
        self._advance(load, figures)
        return figures

    def run_for(self, load: Load, seconds: float, *options: object) -> Figures:
        figures = self.run(load, "--requests", 0, "--seconds", seconds, *options)
        self.sent += load.clients * load.depth  # for the requests that were still in flight
        return figures

    @contextlib.contextmanager
    def meanwhile(self, load: Load, seconds: float,
                  *options: object) -> Iterator[Callable[[], Figures]]:
        """Runs a load in the background. Yields a function that waits for its figures."""
        command = self.command(load, "--requests", 0, "--seconds", seconds, *options)
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            def finish() -> Figures:
                output, errors = process.communicate(timeout=measure.LOAD_TIMEOUT_S)
                if process.returncode:
                    raise measure.Failed(errors.decode())
                figures: Figures = measure.figures(json.loads(output))
                self._advance(load, figures)
                return figures

            try:
                yield finish
            finally:
                process.kill()

    def _advance(self, load: Load, figures: Figures) -> None:
        commands = len(load.command.split(" , "))
        self.sent += 1 + int(figures["replies"]) * load.command.count("{next}") // commands
