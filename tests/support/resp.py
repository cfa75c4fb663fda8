"""The Redis protocol without a client library, for tests that check reply types or raw bytes."""

import socket
import time

from servers import HOST, REPLY_TIMEOUT_S

CHUNK_BYTES = 64 << 10


def encode(*commands):
    """Each command is a sequence of words, or a line that is split at its spaces."""
    parts = []
    for command in commands:
        words = command.split() if isinstance(command, str) else command
        parts.append(b"*%d\r\n" % len(words))
        for word in words:
            data = word if isinstance(word, bytes) else str(word).encode()
            parts.append(b"$%d\r\n%s\r\n" % (len(data), data))
    return b"".join(parts)


def dictionary(reply):
    """Converts a flat list of names and values."""
    return dict(zip(reply[::2], reply[1::2]))


class Wire:
    """One connection, in RESP2 or RESP3.

    A reply is a pair of its type character and its value: bytes, None, or a tuple of replies.
    Raises ConnectionError if the server closes the connection, and TimeoutError if no byte moves
    for `timeout_s`. A slow reader sleeps for `pause_s` after each CHUNK_BYTES of strings.
    """

    def __init__(self, node, timeout_s=REPLY_TIMEOUT_S, pause_s=0):
        self.socket = socket.create_connection((HOST, node.port), timeout_s)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._input = self.socket.makefile("rb")
        self._pause_s, self._unpaused_bytes = pause_s, 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._input.close()
        self.socket.close()

    def send(self, commands):
        request = memoryview(encode(*commands))
        while request:
            request = request[self.socket.send(request):]

    def read(self):
        """A subclass may override this to convert every reply."""
        return self._read_reply()

    def pipeline(self, commands):
        """Writes all commands before it reads a reply."""
        self.send(commands)
        return [self.read() for _ in commands]

    def call(self, *words):
        return self.pipeline([words])[0]

    def _read_reply(self):
        line = self._input.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("closed by the server")
        kind, rest = chr(line[0]), line[1:-2]
        if kind in "+-:,#(":
            return kind, rest
        if kind == "_" or int(rest) < 0:
            return kind, None
        if kind in "$=!":
            return kind, self._read_bytes(int(rest) + 2)[:-2]
        assert kind in "*~>%", f"a reply of no known type: {line!r}"
        return kind, tuple(self._read_reply() for _ in range(int(rest) * (2 if kind == "%" else 1)))

    def _read_bytes(self, size):
        chunks = []
        while size:
            chunks.append(self._input.read(min(size, CHUNK_BYTES)))
            if not chunks[-1]:
                raise ConnectionError("closed by the server")
            size -= len(chunks[-1])
            self._unpaused_bytes += len(chunks[-1])
            if self._pause_s and self._unpaused_bytes >= CHUNK_BYTES:
                self._unpaused_bytes = 0
                time.sleep(self._pause_s)
        return b"".join(chunks)


def info_texts(node, *sections, timeout_s=REPLY_TIMEOUT_S):
    """The fields of INFO as the server spells them."""
    with Wire(node, timeout_s) as wire:
        lines = wire.call("INFO", *sections)[1].decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def read_until(connection, end):
    """Reads from a socket until `end` has arrived or, with None, until it is closed."""
    text = b""
    while (end is None or end not in text) and (more := connection.recv(4096)):
        text += more
    return text
