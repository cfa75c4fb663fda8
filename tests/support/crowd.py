"""Many clients on one thread. Each sends one request and checks every byte of its reply."""

import select
import socket
import time

from servers import HOST

# A slow client moves its bytes in this many steps.
SLOW_STEPS, STEP_S = 16, 0.03
# This only ends a hung test.
SILENCE_S = 60


class Client:
    """`request` is a list of parts, so that clients can share a large value.

    With `status`, the reply is an HTTP response and `expected` is its body.
    """

    def __init__(self, port, request, expected, status=None):
        self.socket = socket.socket()
        # Ethernet's packets, and with them its socket buffers. Those of loopback hold megabytes.
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        self.socket.settimeout(SILENCE_S)
        self.socket.connect((HOST, port))
        self.unsent = [memoryview(part) for part in request]
        self.request_bytes = sum(map(len, request))
        self.expected, self.status, self.head = expected, status, b""
        self.received = self.allowance = 0

    def is_done(self):
        return not self.unsent and not self.status and self.received == len(self.expected)

    def step(self):
        if self.unsent:
            sent = self.socket.send(self.unsent[0][:self.allowance])
            self.unsent[:1] = [self.unsent[0][sent:]] if sent < len(self.unsent[0]) else []
            self.allowance -= sent
            return
        if not (data := self.socket.recv(min(self.allowance, 120 << 10))):
            raise ConnectionError("the node has closed a client")
        self.allowance -= len(data)
        if self.status:
            self.head += data
            head, end, data = self.head.partition(b"\r\n\r\n")
            if end:
                assert head.startswith(b"HTTP/1.1 %d " % self.status), self.head[:300]
                self.status = None
        assert self.expected.startswith(data, self.received), f"a wrong reply: {data[:150]}"
        self.received += len(data)


class Crowd:
    def __init__(self):
        self.clients, self.poll, self.watched = {}, select.epoll(), {}
        self.moved_at = time.monotonic()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.poll.close()
        for client in self.clients.values():
            client.socket.close()

    def add(self, client):
        client.socket.setblocking(False)
        self.clients[client.socket.fileno()] = client

    def pause(self, is_over):
        """Clients stop in the middle of a request that is larger than its reply, or after it."""
        self._allow(lambda client: client.request_bytes // 2
                    if client.request_bytes > len(client.expected) else client.request_bytes)
        while self.watched or not is_over():
            self._run()

    def finish(self, slowly=False):
        steps = SLOW_STEPS if slowly else 1
        while not all(client.is_done() for client in self.clients.values()):
            self._allow(lambda client: (client.request_bytes + len(client.expected)) // steps + 500)
            self._run()

    def _allow(self, bytes_of):
        for number, client in self.clients.items():
            client.allowance = bytes_of(client)
            self._watch(number, client)

    def _watch(self, number, client):
        wanted = select.EPOLLOUT if client.unsent else select.EPOLLIN
        if client.is_done() or not client.allowance:
            if self.watched.pop(number, None):
                self.poll.unregister(number)
        elif self.watched.get(number) != wanted:
            (self.poll.modify if number in self.watched else self.poll.register)(number, wanted)
            self.watched[number] = wanted

    def _run(self):
        end = time.monotonic() + STEP_S
        assert end - self.moved_at < SILENCE_S, f"{len(self.watched)} clients are not served"
        while (left := end - time.monotonic()) > 0:
            for number, _ in self.poll.poll(left):
                self.clients[number].step()
                self._watch(number, self.clients[number])
                self.moved_at = time.monotonic()
