"""A node of 512 MB with every listener open, and the clients that test its guards.

Without the right to create a memory cgroup, the kernel does not kill the node, and only the peak
of its resident memory shows that it has exceeded its budget.
"""

import contextlib
import http.client
import itertools
import os
import pathlib
import select
import socket
import ssl
import time

from servers import HOST, Servers, metastore_binary
from support import cgroups, small_nodes, waiting
from support.certificates import P256, self_signed
from support.resp import Wire
from support.small_nodes import MB
from support.web import basic

MEMORY_BYTES = 512 * MB
PATIENCE_S = float(os.environ.get("PATIENCE", 30))
# A crowd holds all that it can once the node has taken nothing for this long.
QUIET_S = 0.3
# A node that goes on reading slowly does not prolong a cell beyond this.
LONGEST_PUSH_S = 3
SOCKET_BUFFER_BYTES = 64 << 10

PASSWORD, LOOKUP_PASSWORD, CLUSTER_SECRET = "main-password", "lookup-password", "peer-secret"
GUARDED_KEY, GUARDED_VALUE = "guarded", b"confidential-value"
SECRETS = (GUARDED_VALUE, PASSWORD.encode(), LOOKUP_PASSWORD.encode(), CLUSTER_SECRET.encode())
# These users have the same password as `default`.
USERS = {"reader": "+@read +@connection +@transaction",
         "limited": "+@all -get -set -del -delprefix -scan -flushall -raft -info"}
SENTINEL_OPTIONS = {"users": [], "password": ["--sentinel-password", LOOKUP_PASSWORD],
                    "none": ["--sentinel-auth", "none"]}
LIBRARY = """#!lua name=crossing
redis.register_function('run', function(_, words) return redis.call(unpack(words)) end)"""
WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class Link(Wire):
    """A Wire on a socket that is already connected."""

    def __init__(self, connected):
        self.socket, self._input = connected, connected.makefile("rb")
        self._pause_s = self._unpaused_bytes = 0


def authorization(user):
    return {"Authorization": basic(f"{user}:{PASSWORD}")} if user else {}


class Node(contextlib.ExitStack):
    """With `tls`, all listeners but the Unix socket use TLS. A listener is named by its option."""

    def start(self, tls, sentinel):
        try:
            prefix = self.enter_context(cgroups.MemoryGroup(MEMORY_BYTES)).prefix
        except cgroups.Unavailable:
            prefix = ()
        servers = self.enter_context(Servers())
        self.tls, self.main = tls, "tls-port" if tls else "redis-port"
        names = (self.main, "port", "sentinel-port", "balancer-port")
        *ports, peer, self.unused_port = servers.ports(len(names) + 2)
        self.addresses = {name: (HOST, port) for name, port in zip(names, ports)}
        self.addresses.update({"peer-listen": (HOST, peer),
                               "unixsocket": str(servers.directory / "socket")})
        command = [*prefix, metastore_binary(), "--data-dir", servers.directory / "data",
                   "--node-memory", MEMORY_BYTES, "--requirepass", PASSWORD,
                   "--cluster", f"http://{HOST}:{peer}", "--cluster-secret", CLUSTER_SECRET,
                   "--unixsocket", self.addresses["unixsocket"], *SENTINEL_OPTIONS[sentinel],
                   *(word for name, port in zip(names, ports) for word in (f"--{name}", port)),
                   *(self._set_up_tls(servers.directory) if tls else ())]
        self.server = servers._start("node", list(map(str, command)), *ports[:2])
        self.callback(servers.kill, self.server)
        waiting.until(lambda: self.call("SET", GUARDED_KEY, GUARDED_VALUE) == b"OK", "the node",
                      ignoring=(OSError, AssertionError), explain=self.server.log_tail)
        for user, rules in USERS.items():
            self.call("ACL", "SETUSER", user, "on", f">{PASSWORD}", "~*", "&*", *rules.split())
        self.call("FUNCTION", "LOAD", LIBRARY)
        self.budget_bytes = int(self.info("total_memory_budget"))
        assert self.budget_bytes <= MEMORY_BYTES

    def _set_up_tls(self, directory):
        certificate, key = self_signed(directory, kind=P256, alt_names=f"IP:{HOST}")
        self.context, self.peer_context = (ssl.create_default_context(cafile=certificate)
                                           for _ in range(2))
        # The certificate lets a client reach the check of the cluster secret.
        self.peer_context.load_cert_chain(certificate, key)
        return ["--redis-port", 0, "--tls-http", "yes", "--tls-cluster", "yes",
                "--tls-auth-clients", "no", "--tls-cert-file", certificate, "--tls-key-file", key,
                "--tls-ca-cert-file", certificate]

    def connect(self, listener):
        is_unix = listener == "unixsocket"
        with contextlib.ExitStack() as on_failure:
            plain = on_failure.enter_context(
                socket.socket(socket.AF_UNIX if is_unix else socket.AF_INET))
            # The buffers of loopback would otherwise hide megabytes that nobody has read.
            for option in (socket.SO_SNDBUF, socket.SO_RCVBUF):
                plain.setsockopt(socket.SOL_SOCKET, option, SOCKET_BUFFER_BYTES * 2)
            if not is_unix:
                plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            plain.settimeout(PATIENCE_S)
            plain.connect(self.addresses[listener])
            on_failure.pop_all()
        if is_unix or not self.tls:
            return plain
        context = self.peer_context if listener == "peer-listen" else self.context
        return context.wrap_socket(plain, server_hostname=HOST)

    @contextlib.contextmanager
    def link(self, listener, *login):
        """A Redis connection, after AUTH with the words of `login`, if any."""
        with Link(self.connect(listener)) as link:
            if login:
                assert (reply := link.call("AUTH", *login)) == ("+", b"OK"), f"AUTH: {reply}"
            yield link

    def http_client(self):
        """An HTTP client that writes a whole request before it reads, and never reconnects."""
        client = http.client.HTTPConnection(*self.addresses["port"])
        client.sock, client.auto_open = self.connect("port"), False
        return contextlib.closing(client)

    def request(self, user, method, target, body=None, **headers):
        """Returns the status and the body of the response."""
        with self.http_client() as client:
            try:
                client.request(method, target, body, {**authorization(user), **headers})
                with client.getresponse() as response:
                    return response.status, response.read()
            except (OSError, http.client.HTTPException) as error:
                raise AssertionError(f"unreadable: {method} {target} ends in {error!r}") from None

    def call(self, *words):
        """Runs a command that must succeed, with all rights."""
        with self.link("unixsocket", PASSWORD) as link:
            kind, value = link.call(*words)
        assert kind != "-", f"{words[0]} fails: {value}"
        return value

    def info(self, field):
        lines = self.call("INFO", "everything").decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)[field]

    def state(self):
        """All that a refused request must leave as it is."""
        with self.link("unixsocket", PASSWORD) as link:
            keys, members, *others = link.pipeline(
                ["KEYS *", "RAFT MEMBERS", f"GET {GUARDED_KEY}", "ACL LIST"])
        return ({key for _, key in keys[1] if not key.startswith(b"neighbour")}, len(members[1]),
                *others)

    def has_died(self, within_s=0):
        deadline = time.monotonic() + within_s
        while self.server.process.poll() is None and time.monotonic() < deadline:
            time.sleep(waiting.POLL_S)
        return self.server.process.poll() is not None

    def reset_peak(self):
        pathlib.Path(f"/proc/{self.server.pid}/clear_refs").write_text("5")

    def peak_bytes(self):
        return small_nodes.peak_bytes(self.server)

    def allocated_bytes(self):
        return int(self.info("allocator_allocated"))

    def spilled_bytes(self):
        """The size of the temporary files, which hold unread replies and unfinished requests."""
        total = 0
        for descriptor in pathlib.Path(f"/proc/{self.server.pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                if (status := descriptor.stat()).st_nlink == 0:
                    total += status.st_blocks * 512
        return total

    def log_lines(self):
        return self.server.output.read_bytes().count(b"\n")


class Neighbours(contextlib.ExitStack):
    """A Redis client and an HTTP client that write and read small values on one connection each."""

    def start(self, node):
        self.link = self.enter_context(node.link(node.main, PASSWORD))
        self.http_client = self.enter_context(node.http_client())
        self.rounds, self.failure = 0, None

    def step(self):
        time.sleep(0.02)
        if self.failure:
            return
        value = b"%1000d" % self.rounds
        protocol = "RESP"
        try:
            replies = self.link.pipeline([("SET", "neighbour:resp", value), "GET neighbour:resp"])
            assert replies == [("+", b"OK"), ("$", value)], str(replies)[:200]
            protocol = "HTTP"
            for method, body, expected in ("PUT", value, (204, b"")), ("GET", None, (200, value)):
                self.http_client.request(method, "/neighbour:http", body, authorization("default"))
                with self.http_client.getresponse() as response:
                    assert (got := (response.status, response.read())) == expected, str(got)[:200]
            self.rounds += 1
        except (AssertionError, OSError, http.client.HTTPException) as error:
            self.failure = f"neighbour: the {protocol} client gets {error!r}"

    def check_served(self):
        """Waits for a round that begins after this call."""
        target = self.rounds + 2
        waiting.until(lambda: self.failure or self.rounds >= target, "the neighbours")
        assert not self.failure, self.failure


class Sender:
    """Sends an iterable of parts without blocking, until the node answers or closes.

    A sender that is `deaf` reads nothing, and one that is `persistent` reads and goes on sending.
    """

    def __init__(self, connected, parts, deaf=False, persistent=False):
        self.socket, self.parts, self.unsent = connected, iter(parts), b""
        self.deaf, self.persistent = deaf, persistent
        self.received, self.is_done = bytearray(), False
        connected.setblocking(False)

    def step(self):
        """Returns whether the node has taken any bytes."""
        try:
            if not self.deaf:
                self._receive()
            self.unsent = self.unsent or memoryview(next(self.parts, b""))
            self.is_done |= not self.unsent
            if not self.is_done:
                self.unsent = self.unsent[self.socket.send(self.unsent):]
                return True
        except WOULD_BLOCK:
            pass
        except OSError:
            self.is_done = True
        return False

    def _receive(self):
        with contextlib.suppress(*WOULD_BLOCK):
            while more := self.socket.recv(SOCKET_BUFFER_BYTES):
                self.received += more
                self.is_done |= not self.persistent
            self.is_done = True

    def reply(self, end):
        """What the node has sent, once that includes `end` or the connection is closed."""
        self.socket.settimeout(PATIENCE_S)
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            while (end is None or end not in self.received) and (more := self.socket.recv(4096)):
                self.received += more
        return bytes(self.received)


def push(senders, quiet_s=QUIET_S, longest_s=LONGEST_PUSH_S):
    """Runs the senders until all are done, or the node takes no more."""
    waiting_senders = {sender.socket.fileno(): sender for sender in senders}
    began = moved = time.monotonic()
    with select.epoll() as poll:
        for number, sender in waiting_senders.items():
            poll.register(number, select.EPOLLOUT | (0 if sender.deaf else select.EPOLLIN))
        while waiting_senders and time.monotonic() < min(moved + quiet_s, began + longest_s):
            for number, _ in poll.poll(waiting.POLL_S):
                if waiting_senders[number].step():
                    moved = time.monotonic()
                if waiting_senders[number].is_done:
                    poll.unregister(number)
                    del waiting_senders[number]


def filler(size_bytes, piece=b"x" * (256 << 10)):
    """That many bytes, in parts that share their memory."""
    yield from itertools.repeat(piece, size_bytes // len(piece))
    if rest := size_bytes % len(piece):
        yield piece[:rest]


def head(user, method, target, **headers):
    fields = {"Host": HOST, **authorization(user), **headers}
    lines = [f"{method} {target} HTTP/1.1",
             *(f"{name.replace('_', '-')}: {value}" for name, value in fields.items())]
    return "\r\n".join([*lines, "", ""]).encode()


def chunks(size_bytes):
    """Chunks with that many bytes of data, without the empty one that ends a body."""
    piece_bytes = 256 << 10
    return itertools.repeat(b"%x\r\n%s\r\n" % (piece_bytes, b"x" * piece_bytes),
                            size_bytes // piece_bytes)


def status_of(response):
    line = response.partition(b"\r\n")[0]
    assert line.startswith(b"HTTP/1.1 "), f"unreadable: the response is {line[:100]}"
    return int(line.split()[1])


def frame_header(kind, size_bytes, checksum=0):
    """The header of a peer's frame. Its own checksum is optional, and left out."""
    return bytes([1, kind, 0, 0]) + size_bytes.to_bytes(4, "big") + checksum.to_bytes(4, "big")


def frame(kind, body=b""):
    crc = 0xFFFFFFFF
    for byte in bytes([kind]) + len(body).to_bytes(4, "big") + body:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return frame_header(kind, len(body), crc ^ 0xFFFFFFFF) + body
