"""SET through /-/commands, against the Redis protocol and PUT."""

import contextlib
import itertools
import json
import selectors
import socket
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import measure
from driver import Driver, Figures, servers
from lab import Setup
from page import Page, versus

TITLE = "Commands over HTTP"
CLIENTS = 50
KEYS = 100_000
VALUE = "v" * 64


@dataclass(frozen=True)
class Route:
    uses_http: bool
    depth: int
    encode: Callable[[Sequence[str]], str]  # a request that sets these keys
    reply_ends: str


def http(line: str, body: str) -> str:
    return f"{line} HTTP/1.1\r\nHost: {servers.HOST}\r\nContent-Length: {len(body)}\r\n\r\n{body}"


def resp(keys: Sequence[str]) -> str:
    return "".join(f"*3\r\n$3\r\nSET\r\n${len(key)}\r\n{key}\r\n${len(VALUE)}\r\n{VALUE}\r\n"
                   for key in keys)


def pipeline(keys: Sequence[str]) -> str:
    return http("POST /-/commands/pipeline", json.dumps([["SET", key, VALUE] for key in keys]))


def command(keys: Sequence[str]) -> str:
    return http("POST /-/commands", json.dumps(["SET", keys[0], VALUE]))


OK = '{"result":"OK"}'
ROWS = {
    "A pipeline of 16 SETs, against the Redis protocol": {
        "other": Route(False, 16, resp, "+OK\r\n" * 16),
        "commands": Route(True, 16, pipeline, f"[{','.join([OK] * 16)}]\n")},
    "One SET, against `PUT /KEY`": {
        "other": Route(True, 1, lambda keys: http(f"PUT /{keys[0]}", VALUE), "\r\n\r\n"),
        "commands": Route(True, 1, command, OK + "\n")}}


def one_round(node: Driver, route: Route, seconds: float) -> Figures:
    requests = itertools.cycle([
        route.encode([f"k:{number}" for number in range(first, first + route.depth)]).encode()
        for first in range(0, KEYS, route.depth)])
    address = servers.HOST, node.nodes[0].http_port if route.uses_http else node.port
    ending, count = route.reply_ends.encode(), 0
    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        began, cpu = time.monotonic(), measure.cpu_seconds(node.pids)
        for _ in range(CLIENTS):
            link = stack.enter_context(socket.create_connection(address))
            selector.register(link, selectors.EVENT_READ, (link, bytearray()))
            link.sendall(next(requests))
        while time.monotonic() < began + seconds:
            for key, _events in selector.select(seconds):
                link, reply = key.data
                reply += link.recv(4096)
                if not reply.startswith((b"HTTP/1.1 20", b"+")):
                    raise measure.Failed(f"unexpected reply {reply!r}")
                if reply.endswith(ending):
                    reply.clear()
                    link.sendall(next(requests))
                    count += route.depth
    return {"rps": count / (time.monotonic() - began),
            "cpu_us": 1e6 * (measure.cpu_seconds(node.pids) - cpu) / count}


def run(setup: Setup) -> dict[str, Any]:
    with setup.lab() as lab:
        node = lab.cluster("one", 1)
        return {name: setup.alternate(sides, partial(one_round, node))
                for name, sides in ROWS.items()}


def render(figures: dict[str, Any], page: Page) -> None:
    page.text(f"""{CLIENTS} clients write {len(VALUE)}-byte values to one node, through
        [`/-/commands`](../using/http-commands.md) and through the nearest other route. The load
        generator is written in Python and can be the limit, so the table also has the ratio of the
        node's CPU time per command.""")
    page.table(["Load", "Commands/s, other route", "`/-/commands`", "Ratio", "Ratio of CPU time"],
               [[name, *versus(row, "other", "commands"),
                 versus(row, "other", "commands", "cpu_us")[2]] for name, row in figures.items()])
