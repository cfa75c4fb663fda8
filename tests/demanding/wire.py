"""A client that decides itself when it writes and how fast it reads."""

import socket
import time

import waiting
from servers import HOST

# A connection that makes no progress for this long hangs.
STALL_S = 90
CHUNK_BYTES = 64 << 10


class Error(str):
    """An error reply."""


def encode(command):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


class Wire:
    """Raises ConnectionError if the server closes the connection, and TimeoutError on a hang."""

    def __init__(self, port, pause_s=0):
        self.socket = socket.create_connection((HOST, port), timeout=STALL_S)
        self.input = self.socket.makefile("rb")
        self.pause_s = pause_s  # after each CHUNK_BYTES that it reads
        self.unpaused_bytes = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def send(self, commands):
        request = memoryview(b"".join(map(encode, commands)))
        while request:
            request = request[self.socket.send(request[:CHUNK_BYTES]):]

    def receive(self):
        line = self.input.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("closed by the server")
        kind, text = line[:1], line[1:-2]
        if kind in b"+-":
            return (Error if kind == b"-" else str)(text.decode(errors="replace"))
        number = int(text)
        if kind == b":":
            return number
        if number < 0:
            return None
        if kind == b"*":
            return [self.receive() for _ in range(number)]
        return self._read(number + 2)[:-2]

    def _read(self, size):
        chunks = []
        while size:
            chunks.append(self.input.read(min(size, CHUNK_BYTES)))
            if not chunks[-1]:
                raise ConnectionError("closed by the server")
            size -= len(chunks[-1])
            self.unpaused_bytes += len(chunks[-1])
            if self.pause_s and self.unpaused_bytes >= CHUNK_BYTES:
                self.unpaused_bytes = 0
                time.sleep(self.pause_s)
        return b"".join(chunks)

    def pipeline(self, commands):
        """Writes all commands before it reads a reply."""
        self.send(commands)
        return [self.receive() for _ in commands]

    def call(self, *command):
        return self.pipeline([command])[0]


def call(node, *command):
    with Wire(node.port) as wire:
        return wire.call(*command)


def info(node):
    lines = call(node, "INFO", "everything").decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def until(wanted, what, limit_s=STALL_S):
    return waiting.until(wanted, explain=lambda: what, patience_s=limit_s)
