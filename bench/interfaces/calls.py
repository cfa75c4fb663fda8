"""Times the calls of a feature through each interface, and the routes of the HTTP key endpoint."""

import contextlib
import http.client
import json
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import measure
from driver import Figures, servers
from interfaces.jobs import Feature, Inputs, Words
from sweep.session import Connection

DEPTH = 50
CHUNK = 200  # calls that are prepared at a time
SCRIPT = "local r for _, c in ipairs(cjson.decode(ARGV[1])) do r = redis.call(unpack(c)) end " \
         "return r"
# How each interface wraps the commands of a call, and how many calls it sends together.
INTERFACES: dict[str, tuple[Callable[[list[Words]], list[Words]], int]] = {
    "pipeline": (lambda call: call, DEPTH),
    "single calls": (lambda call: call, 1),
    "transaction": (lambda call: [["MULTI"], *call, ["EXEC"]], DEPTH),
    "script": (lambda call: [["EVAL", SCRIPT, "0", json.dumps(call)]], DEPTH),
    "HTTP": (lambda call: call, DEPTH)}
ROUTES = ["GET /k:{e}", "PUT /k:{e} {v}", "GET /-/keys/k:{e}", "GET /-/keys?prefix=k:{e}&limit=1",
          "GET /-/keys?preview&limit=20", "PUT /n:{u}: {v} ; DELETE /-/keys?prefix=n:{u}:",
          "GET /-/status.txt", "GET /-/metrics", "GET /-/health"]


def encode(commands: Sequence[Words]) -> bytes:
    return "".join(f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
                   for words in commands).encode()


def fill(port: int, feature: Feature, inputs: Inputs, size: int) -> None:
    with Connection(port) as connection:
        connection.exchange([encode(inputs.call(feature.setup))])
        for first in range(0, size, 1000):
            connection.exchange([b"".join(encode(inputs.call(feature.fill, element))
                                          for element in range(first, min(first + 1000, size)))])


@contextlib.contextmanager
def web(node: Any) -> Iterator[Callable[..., None]]:
    """Yields a function that sends a request, and fails unless that succeeds."""
    with contextlib.closing(http.client.HTTPConnection(servers.HOST, node.http_port)) as link:
        def request(method: str, path: str, body: str = "") -> None:
            link.request(method, path, body.encode() or None)
            response = link.getresponse()
            text = response.read()
            if response.status >= 300 or b'{"error"' in text:
                raise measure.Failed(f"{method} {path}: {response.status} {text[:200]!r}")

        yield request


def timed(seconds: float, prepare: Callable[[], Any], send: Callable[[Any], Any],
          calls: int) -> Figures:
    spent, count = 0.0, 0
    while spent < seconds:
        prepared = prepare()
        began = time.monotonic()
        send(prepared)
        spent += time.monotonic() - began
        count += calls
    return {"us": 1e6 * spent / count}


def time_calls(node: Any, interface: str, texts: Sequence[str], inputs: Inputs,
               seconds: float) -> Figures:
    wrap, depth = INTERFACES[interface]

    def pipeline(first: int) -> list[Words]:
        return [command for number in range(first, first + depth)
                for command in wrap(inputs.call(texts[number % len(texts)]))]

    if interface == "HTTP":
        with web(node) as request:
            return timed(seconds, lambda: json.dumps(pipeline(0)),
                         lambda body: request("POST", "/-/commands/pipeline", body), depth)
    count = CHUNK if depth > 1 else 4 * len(texts)
    with Connection(node.port) as connection:
        return timed(seconds, lambda: [encode(pipeline(at)) for at in range(0, count, depth)],
                     connection.exchange, count)


def time_route(node: Any, text: str, inputs: Inputs, seconds: float) -> Figures:
    with web(node) as request:
        return timed(seconds, lambda: inputs.call(text),
                     lambda call: [request(*words) for words in call], 1)
