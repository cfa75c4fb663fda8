"""Counts one load, on a server of its own so that the figures do not depend on other loads."""

import contextlib
import re
from collections.abc import Iterable
from dataclasses import dataclass

from . import callgraph
from .client import Client, Failed
from .cluster import LEADER, Cluster
from .loads import CHANNEL, Batch, Load
from .server import Program, running

ALLOCATOR = re.compile(r"operator new|(malloc|calloc|realloc|mallocx|rallocx|aligned_alloc"
                       r"|posix_memalign)$")
# Each call ends in a wake-up. Waits for a mutex or the disk depend on the host and are left out.
WAIT = re.compile(r"(AwaitEvents|pthread_cond_(timed|clock)?wait|sem_(timed|clock)?wait|p?poll"
                  r"|(clock_)?nanosleep)\b|std::__atomic_futex_unsigned_base::_M_futex_wait")
# A change to a user flushes the memtables. DEBUG RELOAD would also empty the caches.
FLUSH = ["ACL", "SETUSER", "flush"]
# A follower learns from the next entry that an entry is committed.
NEXT_ENTRY = ["SET", "next", "entry"]
# Under the fixed clock, a follower gathers entries until a read needs them.
READ = ["EXISTS", "key"]


@dataclass(frozen=True)
class Count:
    graph: callgraph.CallGraph
    commands: int
    before_flush: callgraph.CallGraph | None = None  # only of lone writes

    def per_command(self, *events: str) -> float:
        return sum(self.graph.totals[event] for event in events) / self.commands

    @property
    def instructions(self) -> int:
        return round(self.per_command("Ir"))

    @property
    def allocations(self) -> float:
        return self.graph.calls_into(ALLOCATOR) / self.commands

    @property
    def entry_costs(self) -> dict[str, float]:
        """What the log entry of a lone write costs. Empty for other loads."""
        if not self.before_flush:
            return {}
        totals = {"allocations": self.before_flush.calls_into(ALLOCATOR),
                  "wake-ups": self.before_flush.calls_into(WAIT),
                  "system calls": self.before_flush.totals["sysCount"]}
        return {unit: round(total / self.commands, 2) for unit, total in totals.items()}

    @property
    def figures(self) -> dict[str, float]:
        """All that has a budget, by unit."""
        return {"instructions": self.instructions, **self.entry_costs}


def count(program: Program, load: Load) -> Count:
    flush = [[FLUSH]] if load.writes and not program.is_redis else []
    with contextlib.ExitStack() as stack:
        if load.node is None:
            server = leader = stack.enter_context(running(program))
            await_idle = server.await_idle
        else:
            cluster = Cluster(stack, program, load.node)
            cluster.elect()
            server, leader = cluster.nodes[load.node], cluster.nodes[LEADER]
            await_idle = cluster.await_idle
            flush.append([NEXT_ENTRY])
            reader = stack.enter_context(contextlib.closing(Client(server.port)))
        client = stack.enter_context(contextlib.closing(Client(leader.port)))
        if load.has_subscriber or load.blocked:
            receiver = stack.enter_context(contextlib.closing(Client(leader.port)))
        if load.has_subscriber:
            receiver.run([["SUBSCRIBE", CHANNEL]])

        def send(batches: Iterable[Batch], blocked: Batch = ()) -> None:
            for batch in batches:
                if blocked:
                    receiver.send(blocked)
                    await_idle()
                client.send(batch)
                if load.node is not None:
                    cluster.await_reply(client)
                client.skip_replies(batch)
                if blocked:
                    receiver.skip_replies(blocked)
                if load.has_subscriber and batch[0][0] == "PUBLISH":
                    receiver.skip_reply("PUBLISH")
                await_idle()

        def apply_all() -> None:
            if server is not leader:
                reader.send([READ])
                cluster.await_reply(reader)
                reader.skip_replies([READ])
                await_idle()

        await_idle()
        send(load.fill.batches() if load.fill else [])
        send(load.warm_up(), load.blocked)
        send(flush)
        apply_all()
        # This is slow on a busy host, and a pipeline shares the cost of an extra wake-up.
        if load.pipeline == 1:
            server.serialize_threads()
        server.dump()
        send(load.counted(), load.blocked)
        apply_all()
        dumps = [server.dump()] if load.is_lone_write else []
        send(flush)
        apply_all()
        graph = callgraph.read(*dumps, server.dump())
        before_flush = callgraph.read(*dumps) if dumps else None
    if flush and not any("rocksdb::FlushJob::" in function for function in graph.exclusive):
        raise Failed(f"{' '.join(FLUSH)} did not flush the memtables after {load.name}; "
                     "choose another FLUSH in bench/instructions/count.py")
    return Count(graph, load.command_count, before_flush)
