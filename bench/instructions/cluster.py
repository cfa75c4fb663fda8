"""Runs three nodes in lockstep, one of them under callgrind.

A node's work depends on whether a message finds it busy or asleep. The nodes therefore connect
through a relay, which delivers to one node at a time and only while all of them are idle.
"""

import contextlib
import select
import socket

from .client import HOST, TIMEOUT_S, Client, Failed
from .server import START_TICKS, Program, Server, reserve_port, running

NODES = 3
LEADER, FOLLOWER = 0, 1
MAX_ELECTION_TICKS = 60
MAX_ROUNDS = 1000
MAX_DELIVERY_BYTES = 1 << 16
# A tick of the fixed clock is a second, which must not look like the loss of the leader.
TIMERS = {"heartbeat-interval": "1000", "election-timeout": "5000"}


class Cluster:
    def __init__(self, stack: contextlib.ExitStack, program: Program, counted: int) -> None:
        self.stack = stack
        self.peer_ports = {stack.enter_context(socket.create_server((HOST, 0))): reserve_port(stack)
                           for _ in range(NODES)}  # by the relay's listener
        self.other_end: dict[socket.socket, socket.socket] = {}
        urls = [f"http://{HOST}:{listener.getsockname()[1]}" for listener in self.peer_ports]
        self.nodes: list[Server] = []
        for node, port in enumerate(self.peer_ports.values()):
            options = {**TIMERS, "cluster": ",".join(urls), "peer-url": urls[node],
                       "peer-listen": f"{HOST}:{port}",
                       "replica-priority": "1" if node == LEADER else "0"}
            self.nodes.append(stack.enter_context(running(program, options, node == counted)))

    def elect(self) -> None:
        ticks_as_leader = 0
        with contextlib.closing(Client(self.nodes[LEADER].port)) as client:
            for _ in range(MAX_ELECTION_TICKS):
                for node in self.nodes:
                    node.tick()
                self.await_idle()
                ticks_as_leader = ticks_as_leader + 1 if client.is_on_leader() else 0
                if ticks_as_leader > START_TICKS:
                    return
        raise Failed(f"the first node was not elected within {MAX_ELECTION_TICKS} ticks")

    def await_reply(self, client: Client) -> None:
        """Relays messages until the reply arrives, even if the kernel delivers one of them late."""
        while ready := select.select([client.socket, *self.other_end], [], [], TIMEOUT_S)[0]:
            if client.socket in ready:
                return
            self.await_idle()
        raise Failed(f"the cluster did not reply within {TIMEOUT_S} s")

    def await_idle(self) -> None:
        """Relays messages until all nodes sleep and none is in flight."""
        self._await_nodes()
        for _ in range(MAX_ROUNDS):
            ready = select.select([*self.peer_ports, *self.other_end], [], [], 0)[0]
            if not ready:
                return
            for source in ready:
                if source in self.peer_ports:
                    self._connect(source)
                elif source in self.other_end:
                    self._deliver(source)
                self._await_nodes()
        raise Failed(f"the nodes still exchange messages after {MAX_ROUNDS} rounds")

    def _await_nodes(self) -> None:
        for node in self.nodes:
            node.await_idle()

    def _connect(self, listener: socket.socket) -> None:
        ends = listener.accept()[0], socket.create_connection((HOST, self.peer_ports[listener]))
        for end, other in ends, ends[::-1]:
            self.stack.enter_context(end).setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.other_end[end] = other

    def _deliver(self, source: socket.socket) -> None:
        with contextlib.suppress(ConnectionError):
            if messages := source.recv(MAX_DELIVERY_BYTES):
                self.other_end[source].sendall(messages)
                return
        for end in source, self.other_end[source]:
            del self.other_end[end]
            end.close()
