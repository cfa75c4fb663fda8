"""Sends the loads of the table to one server, and checks the replies.

Parsing every reply in Python would take longer than the server needs to produce it. Each pipeline
therefore ends with an ECHO, and its replies are parsed only if they contain the start of an error.
The last pipeline of each run is searched for empty replies in the same way.
"""

import contextlib
import io
import re
import socket
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import cycle, islice
from typing import Any

import measure
from driver import servers
from sweep.table import KEYS, Data, Load, Template, scaled

MAX_DEPTH = 50
FILL_DEPTH = 500
FIRST_CALL = 1_000_000  # above the numbers that the data uses
RECEIVE_BYTES = 1 << 18
END = b"$15\r\nend-of-pipeline\r\n"
ECHO_END = b"*2\r\n$4\r\nECHO\r\n" + END
LIKE_AN_ERROR = re.compile(rb"\n-[A-Z]")
EMPTY_REPLIES = (b"$-1\r\n", b"*-1\r\n", b"*0\r\n")
NEVER_REPEATS = re.compile("<(i|r|lon|lat)>")  # Sent again, such a write could change nothing.


def read_reply(stream: io.BytesIO) -> Any:
    line = stream.readline()
    kind, rest = line[:1], line[1:-2]
    if kind == b"-":
        raise measure.Failed(f"the server replies {rest.decode(errors='replace')}")
    if kind not in b"$*":
        return rest
    if int(rest) < 0:
        return None
    if kind == b"$":
        return stream.read(int(rest) + 2)[:-2]
    return [read_reply(stream) for _ in range(int(rest))]


def parse(replies: bytes) -> list[Any]:
    """Raises Failed for an error, also inside an array."""
    stream, parsed = io.BytesIO(replies), []
    while stream.tell() < len(replies):
        parsed.append(read_reply(stream))
    return parsed


class Connection(contextlib.AbstractContextManager["Connection"]):
    def __init__(self, port: int) -> None:
        self._socket = socket.create_connection((servers.HOST, port), servers.REPLY_TIMEOUT_S)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def __exit__(self, *_: object) -> None:
        self._socket.close()

    def exchange(self, pipelines: Sequence[bytes]) -> bytes:
        """Sends one pipeline at a time, and returns the replies to the last."""
        replies = bytearray()
        for pipeline in pipelines:
            self._socket.sendall(pipeline + ECHO_END)
            replies = bytearray()
            while not replies.endswith(END):
                if not (more := self._socket.recv(RECEIVE_BYTES)):
                    raise measure.Failed("the server has closed the connection")
                replies += more
            if replies.startswith(b"-") or LIKE_AN_ERROR.search(replies):
                parse(bytes(replies))
        return bytes(replies[:-len(END)])


@dataclass(frozen=True)
class Run:
    """The pipelines of some calls, and those that prepare and undo them."""

    before: list[bytes]
    calls: list[bytes]
    after: list[bytes]


class Caller:
    """One load on a connection of its own, so that it can change the connection's state."""

    def __init__(self, session: "Session", load: Load, connection: Connection) -> None:
        self._session, self._load, self.connection = session, load, connection
        self._before, self._call, self._after = map(session.template,
                                                    (load.before, load.call, load.after))

    def prepare(self, depth: int, pipelines: int) -> Run:
        load, first = self._load, self._session.next_call
        repeatable = not (load.before or load.after or NEVER_REPEATS.search(load.call))
        distinct = min(pipelines, KEYS // depth) if repeatable else pipelines
        self._session.next_call += distinct * depth
        numbers = [range(at, at + depth) for at in range(first, self._session.next_call, depth)]
        return Run([self._before.encode(each) for each in numbers if load.before],
                   list(islice(cycle(map(self._call.encode, numbers)), pipelines)),
                   [self._after.encode(each) for each in numbers if load.after])

    def check(self, replies: bytes) -> None:
        """A load that has run out of elements would measure the wrong thing."""
        if self._load.may_be_empty or not any(empty in replies for empty in EMPTY_REPLIES):
            return
        if any(reply in (None, []) for reply in parse(replies)):
            raise measure.Failed("a reply is null or empty; if that is intended, add `| empty`")

    def run(self, depth: int, pipelines: int) -> None:
        run = self.prepare(depth, pipelines)
        self.connection.exchange(run.before)
        replies = self.connection.exchange(run.calls)
        self.connection.exchange(run.after)
        self.check(replies)


class Session:
    """The data of one group on one server. `divisor` scales it down."""

    def __init__(self, port: int, divisor: int = 1) -> None:
        self._port, self._divisor = port, divisor
        self._values: dict[str, str] = {}
        self.next_call = FIRST_CALL

    def template(self, text: str) -> Template:
        return Template(text, self._values, self._divisor)

    def ask(self, text: str) -> Any:
        with Connection(self._port) as connection:
            return parse(connection.exchange([self.template(text).encode(range(1))]))[-1]

    def commands(self) -> set[str]:
        return {name.decode().upper() for name in self.ask("COMMAND|LIST")}

    def fill(self, lines: Sequence[Data]) -> None:
        with Connection(self._port) as connection:
            for data in lines:
                template = self.template(data.template)
                numbers = range(scaled(data.times, self._divisor) or
                                (KEYS // self._divisor if "<k>" in data.template else 1))
                replies = connection.exchange([template.encode(numbers[at:at + FILL_DEPTH])
                                               for at in numbers[::FILL_DEPTH]])
                if data.into:
                    self._values[data.into] = parse(replies)[-1].decode("latin-1")

    @contextlib.contextmanager
    def calling(self, load: Load) -> Iterator[Caller]:
        with Connection(self._port) as connection:
            yield Caller(self, load, connection)
