"""Speaks the peer port's protocol (src/replica/peers/wire.h) without a node, and without secrets.

A message is a dict from the field numbers of src/replica/peer.proto to numbers or bytes.
"""

import contextlib
import ssl

from support.port_guards import frame

HELLO, REFUSAL, JOIN, JOIN_ANSWER, PING, CHALLENGE, PROOF = 1, 2, 9, 10, 15, 16, 17
FROM, TO, DISK, CHANNEL, FROM_URL, NONCE, TO_URL = 2, 3, 4, 5, 9, 12, 17  # of a Hello
HELLO_WANTS_SECRETS = 19
URL, LEARNER, JOIN_NONCE, EMPTY_ID, JOIN_WANTS_SECRETS = 1, 2, 3, 6, 10  # of a Join
HEADER_BYTES = 12


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def encode(message):
    return b"".join(varint(field << 3) + varint(value) if isinstance(value, int)
                    else varint(field << 3 | 2) + varint(len(value)) + value
                    for field, value in message.items())


def decode(body):
    message, rest = {}, iter(body)

    def take_varint(byte):
        return byte if byte < 128 else byte & 127 | take_varint(next(rest)) << 7

    for first in rest:
        key, value = take_varint(first), take_varint(next(rest))
        message[key >> 3] = bytes(next(rest) for _ in range(value)) if key & 7 else value
    return message


def send(connection, kind, body):
    """The node may have closed the connection."""
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        connection.sendall(frame(kind, body if isinstance(body, bytes) else encode(body)))


def frames(connection):
    """Yields the type and the body of each frame, until the node closes the connection."""
    with connection.makefile("rb") as stream, contextlib.suppress(ConnectionError, ssl.SSLError):
        while len(header := stream.read(HEADER_BYTES)) == HEADER_BYTES and header[0] == 1:
            yield header[1], stream.read(int.from_bytes(header[4:8], "big"))


def answer_to(hello, disk):
    """The Hello of the node that `hello` is addressed to, as far as `hello` reveals it."""
    answer = {**hello, FROM: hello[TO], TO: hello[FROM], DISK: disk, FROM_URL: hello[TO_URL]}
    return {field: value for field, value in answer.items() if field not in (NONCE, TO_URL)}
