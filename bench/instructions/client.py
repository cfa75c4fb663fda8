"""A Redis connection that sends a batch in one piece and waits for all of its replies."""

import socket
from collections.abc import Sequence

HOST = "127.0.0.1"
TIMEOUT_S = 120

Command = Sequence[str]


class Failed(Exception):
    """The count cannot be taken; the message says why."""


def encode(command: Command) -> str:
    return f"*{len(command)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in command)


class Client:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection((HOST, port), TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.replies = self.socket.makefile("rb")

    def close(self) -> None:
        self.replies.close()
        self.socket.close()

    def run(self, batch: Sequence[Command]) -> None:
        """Fails on an error or a null, because a load must not count those paths by accident."""
        self.send(batch)
        self.skip_replies(batch)

    def is_on_leader(self) -> bool:
        self.send([["INFO", "replication"]])
        return b"role:master" in self.replies.read(int(self.replies.readline()[1:]) + 2)

    def send(self, batch: Sequence[Command]) -> None:
        self.socket.sendall("".join(map(encode, batch)).encode())

    def skip_replies(self, batch: Sequence[Command]) -> None:
        for command in batch:
            self.skip_reply(command[0])

    def skip_reply(self, name: str) -> None:
        try:
            line = self.replies.readline().rstrip()
        except TimeoutError:
            raise Failed(f"no reply to {name} within {TIMEOUT_S} s; "
                         "it may be waiting for a timer, which the fixed clock stops") from None
        kind, rest = line[:1], line[1:]
        if not line:
            raise Failed(f"the server closed the connection during {name}")
        if kind == b"-" or rest == b"-1":
            raise Failed(f"unexpected reply to {name}: {line.decode(errors='replace')}")
        if kind == b"$":
            self.replies.read(int(rest) + 2)
        elif kind == b"*":
            for _ in range(int(rest)):
                self.skip_reply(name)
