"""Runs the loads of type_loads.py against one server."""

import sys
from pathlib import Path
from typing import Any

import measure
from type_loads import MEMBERS, Load

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "compat"))
import servers  # noqa: E402

# An AOF rewrite would compete for the cores. Turning it off favours the peers.
DURABLE = ["--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0"]


class Driver:
    def __init__(self, nodes: list[Any]) -> None:
        self.nodes = nodes
        self.pids = [node.pid for node in nodes]
        self.sent = MEMBERS  # {next} continues from here, above anything that a fill uses

    @property
    def port(self) -> int:
        leaders = [node for node in self.nodes
                   if "raft_role:leader" in servers.ask(node.port, "INFO")]
        return int((leaders or self.nodes)[0].port)

    def info(self, field: str) -> str:
        lines = servers.ask(self.port, "INFO").splitlines()
        return next((line.split(":")[1] for line in lines if line.startswith(field + ":")), "")

    def run(self, load: Load, *options: object) -> dict[str, float]:
        start = 0 if load.name == "fill" else self.sent
        commands = load.command.split(" , ")
        figures: dict[str, float] = measure.load(
            [ROOT / "build/release/bench/load", "--port", self.port, "--depth", load.depth,
             "--requests", load.requests, "--keys", load.keys, "--size", load.size,
             "--start", start, "--seed", self.sent, *options, *load.command.split()],
            self.pids, False)
        self.sent += 1 + int(figures["replies"]) * load.command.count("{next}") // len(commands)
        return figures
