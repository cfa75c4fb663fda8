"""Counts one load, on a server of its own so that the figures do not depend on other loads."""

import contextlib
import re
from collections.abc import Iterable
from dataclasses import dataclass

from . import callgraph
from .client import Client, Failed
from .loads import CHANNEL, Batch, Load
from .server import Program, running

ALLOCATOR = re.compile(r"operator new|(malloc|calloc|realloc|mallocx|rallocx|aligned_alloc"
                       r"|posix_memalign)$")
# A change to a user flushes the memtables. DEBUG RELOAD would also empty the caches.
FLUSH = ["ACL", "SETUSER", "flush"]


@dataclass(frozen=True)
class Count:
    graph: callgraph.CallGraph
    commands: int

    def per_command(self, *events: str) -> float:
        return sum(self.graph.totals[event] for event in events) / self.commands

    @property
    def instructions(self) -> int:
        return round(self.per_command("Ir"))

    @property
    def allocations(self) -> float:
        return sum(calls for callee, callers in self.graph.calls.items() if ALLOCATOR.match(callee)
                   for caller, calls in callers.items()
                   if not ALLOCATOR.match(caller)) / self.commands


def count(program: Program, load: Load) -> Count:
    flush = [[FLUSH]] if load.writes and not program.is_redis else []
    with running(program) as server, contextlib.ExitStack() as stack:
        client = stack.enter_context(contextlib.closing(Client(server.port)))
        subscriber = None
        if load.has_subscriber:
            subscriber = stack.enter_context(contextlib.closing(Client(server.port)))
            subscriber.run([["SUBSCRIBE", CHANNEL]])

        def send(batches: Iterable[Batch]) -> None:
            for batch in batches:
                client.run(batch)
                if subscriber and batch[0][0] == "PUBLISH":
                    subscriber.skip_reply("PUBLISH")
                server.await_idle()

        server.await_idle()
        send(load.fill.batches() if load.fill else [])
        send(load.warm_up())
        send(flush)
        # This is slow on a busy host, and a pipeline shares the cost of an extra wake-up.
        if load.pipeline == 1:
            server.serialize_threads()
        server.dump()
        send(load.counted())
        send(flush)
        graph = callgraph.read(server.dump())
    if flush and not any("rocksdb::FlushJob::" in function for function in graph.exclusive):
        raise Failed(f"{' '.join(FLUSH)} did not flush the memtables after {load.name}; "
                     "choose another FLUSH in bench/instructions/count.py")
    return Count(graph, load.command_count)
