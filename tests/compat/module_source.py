"""RDB data of Redis's modules, built from its description, and a server that replicates it.

No packaged Redis has these modules, so the tests cannot take the data from a real server.
"""

import contextlib
import math
import socket
import socketserver
import struct
import threading

from servers import HOST
from support.resp import encode

ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
# The bits that the item "a" sets with the error 0.01 and the capacity 100.
BITS_OF_A = (172, 257, 462, 539, 752, 829, 1034, 1119)
DEFAULT_OPTIONS = {"bf-error-rate": "0.01", "bf-initial-size": "100", "bf-expansion-factor": "2"}
INFO = b"""# Replication
role:master
master_replid:%s
master_repl_offset:%d
module:name=bf,ver=80800
module:name=search,ver=80800
%s
"""


def length(number):
    return bytes([number]) if number < 64 else struct.pack(">BQ", 0x81, number)


def field(value):
    if isinstance(value, float):
        return b"\x04" + struct.pack("<d", value)
    if isinstance(value, int):
        return b"\x02" + length(value)
    return b"\x05" + length(len(value)) + value


def module_value(name, version, *fields):
    number = 0
    for letter in name:
        number = number << 6 | ALPHABET.index(letter)
    return length(number << 10 | version) + b"".join(map(field, fields)) + b"\0"


def filter_of_a(options=5):
    bitmap = sum(1 << bit for bit in BITS_OF_A).to_bytes(144, "little")
    bits_per_item = -math.log(0.005) / 0.480453013918201
    return module_value("MBbloom--", 4, 1, 1, options, 2,
                        100, 0.005, 8, bits_per_item, 1152, 0, bitmap, 1)


def rdb_file(values, has_indexes=False, writer=()):
    """A file without a checksum. `values` maps keys to results of module_value."""
    data = b"REDIS0014"
    if writer:
        data += b"\xfa" + b"".join(length(len(word)) + word.encode() for word in writer)
    if has_indexes:
        data += b"\xf7" + module_value("ft_index0", 2, 1, b"definitions")
    for key, value in values.items():
        data += b"\x07" + length(len(key)) + key.encode() + value
    return data + b"\xff" + bytes(8)


def reply(value):
    if value is None:
        return b"$-1\r\n"
    if isinstance(value, int):
        return b":%d\r\n" % value
    if isinstance(value, list):
        return b"*%d\r\n" % len(value) + b"".join(map(reply, value))
    data = value.encode() if isinstance(value, str) else value
    return b"$%d\r\n%s\r\n" % (len(data), data)


class Source(socketserver.ThreadingTCPServer):
    """Answers each PSYNC with the snapshot and the whole stream.

    `server` is a line of INFO, `indexes` has the replies to FT.INFO, and `dumps` those to DUMP.
    """

    daemon_threads = True

    def __init__(self, snapshot, *commands, options=DEFAULT_OPTIONS,
                 server="module:name=ReJSON,ver=80800", indexes=None, dumps=None):
        super().__init__((HOST, 0), Session)
        self.snapshot, self.stream, self.options = snapshot, encode(*commands), options
        self.server, self.indexes, self.dumps = server.encode(), indexes or {}, dumps or {}
        self.port = self.server_address[1]
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def answer(self, words):
        if words[0] == b"PSYNC":
            head = b"+FULLRESYNC %s 0\r\n$%d\r\n" % (b"a" * 40, len(self.snapshot))
            return head + self.snapshot + self.stream
        if words[0] == b"INFO":
            text = INFO.replace(b"\n", b"\r\n") % (b"a" * 40, len(self.stream), self.server)
            return reply(text)
        if words[0] == b"FT._LIST":
            return reply(list(self.indexes))
        if words[0] == b"FT.INFO":
            return reply(self.indexes[words[1].decode()])
        if words[0] in (b"DUMP", b"PEXPIRETIME"):
            return reply(self.dumps.get(words[1].decode()) if words[0] == b"DUMP" else -1)
        if words[0] == b"CONFIG":
            if self.options is None:
                return b"-ERR unknown command\r\n"
            return encode(" ".join(word for pair in self.options.items() for word in pair))
        return b"" if words[1:2] == [b"ACK"] else b"+OK\r\n"


class Session(socketserver.StreamRequestHandler):
    def handle(self):
        queued = None
        with contextlib.suppress(socket.error):
            for line in self.rfile:
                if line.startswith(b"*"):
                    words = [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2]
                             for _ in range(int(line[1:]))]
                    answer = self.server.answer(words)
                    if words[0] == b"EXEC":
                        answer, queued = b"*%d\r\n" % len(queued) + b"".join(queued), None
                    elif queued is not None:
                        queued.append(answer)
                        answer = b"+QUEUED\r\n"
                    elif words[0] == b"MULTI":
                        queued = []
                    self.wfile.write(answer)
