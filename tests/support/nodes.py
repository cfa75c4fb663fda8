"""Starts nodes in ways that `Servers.metastore` does not, and crashes or suspends them."""

import contextlib
import os
import pathlib
import signal

from servers import HOST, metastore_binary


def preload_library(name):
    """One of the libraries of tests/preload, which are built beside the binary."""
    return pathlib.Path(metastore_binary()).parent / "tests" / f"{name}.so"


def flag(node, name):
    return node.command[node.command.index(name) + 1]


def launch(servers, name, *flags, prefix=(), directory=None):
    """Starts a node on free ports, and does not wait for it."""
    port, http_port = servers.ports(2)
    command = [*prefix, metastore_binary(), "--data-dir", directory or servers.directory / name,
               "--redis-port", port, "--port", http_port, *flags]
    return servers._start(name, list(map(str, command)), port, http_port)


def launch_and_wait(servers, name, *flags, **options):
    """Returns when the node answers PING."""
    node = launch(servers, name, *flags, **options)
    servers._wait_for(node, "PING", "+PONG")
    return node


def launch_behind(relay, servers, *flags, prefix=()):
    """Launches three founders that reach each other only through the relay."""
    ports = [servers.ports(2) for _ in range(3)]
    for inner, outer in ports:
        relay.forward(outer, inner)
    cluster = ",".join(f"http://{HOST}:{outer}" for _, outer in ports)
    return [launch(servers, f"node{number}", "--id", number, "--cluster", cluster,
                   "--peer-listen", f"{HOST}:{inner}", *flags, prefix=prefix)
            for number, (inner, _) in enumerate(ports, 1)]


def crash(servers, node):
    """Kills the node and starts it again. Returns the new one."""
    servers.kill(node)
    return servers.restart(node)


@contextlib.contextmanager
def stopped(*nodes, wait=False):
    """Suspends the nodes during the block.

    SIGSTOP takes effect later, so without `wait` a node can still answer for a moment.
    """
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
        if wait:
            os.waitpid(node.pid, os.WUNTRACED)
    try:
        yield
    finally:
        for node in nodes:
            node.process.send_signal(signal.SIGCONT)
