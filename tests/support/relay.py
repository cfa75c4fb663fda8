"""A TCP relay that delays, limits, holds or cuts what passes between two programs."""

import collections
import contextlib
import math
import queue
import socket
import threading
import time

from servers import HOST

# What a link with a limited rate queues beyond the data in flight, before the sender has to wait.
QUEUE_S = 0.05


class Relay:
    """A context manager. All attributes may be changed while it runs.

    `round_trip_s` and `bytes_per_s` apply to each direction of each connection. An `eager` relay
    reads on while the receiver is busy, and passes a close on as soon as the data has arrived.
    With `hides_close`, a caller stays connected when its target closes the connection.
    """

    def __init__(self, round_trip_s=0.0, bytes_per_s=math.inf, eager=False, hides_close=False):
        self.round_trip_s, self.bytes_per_s = round_trip_s, bytes_per_s
        self.eager, self.hides_close = eager, hides_close
        # It sees each request before the target does. A true result drops the connection.
        self.hook = lambda request: False
        # Once a caller has sent `trigger`, its replies pass only while `allowance` bytes remain.
        self.trigger, self.allowance, self.triggered = None, math.inf, 0
        # At `limit_bytes` all connections are cut, and new ones wait until it is raised.
        self.carried_bytes, self.limit_bytes = 0, math.inf
        self.peak_bytes = 0  # the most that one direction of one connection has had in flight
        self.targets = {}  # by listening port
        self._listeners, self._sockets = [], set()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop_listening()
        self.cut()

    def forward(self, port, *targets):
        """Connects whoever arrives at `port` to the first of the target ports that accepts.

        With 0, it takes a free port. The relay stores it as `port`, so it can stand in for a node.
        """
        self._listeners.append(socket.create_server((HOST, port)))
        self.port = self._listeners[-1].getsockname()[1]
        self.targets[self.port] = targets
        _spawn(self._accept, self._listeners[-1], self.port)
        return self

    def stop_listening(self):
        while self._listeners:
            with self._listeners.pop() as listener:
                _shut_down(listener)

    def cut(self):
        """Ends all connections, which loses what is in flight."""
        ends = self._sockets.copy()
        _shut_down(*ends)
        self._sockets -= ends

    def _accept(self, listener, port):
        with contextlib.suppress(OSError):
            while True:
                _spawn(self._serve, listener.accept()[0], port)

    def _dial(self, port):
        while self.carried_bytes >= self.limit_bytes and self._listeners:
            time.sleep(0.005)
        for target in self.targets[port]:
            with contextlib.suppress(OSError):
                return socket.create_connection((HOST, target))

    def _serve(self, caller, port):
        with caller, self._dial(port) or contextlib.nullcontext() as callee:
            if callee is None:
                return
            for end in (caller, callee):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._sockets |= {caller, callee}
            gated = threading.Event()
            replies = _spawn(self._copy_replies, caller, callee, gated)
            self._copy_requests(caller, callee, gated)
            replies.join()
            while self.hides_close and caller in self._sockets:
                time.sleep(0.05)
            self._sockets -= {caller, callee}

    def _copy_requests(self, caller, callee, gated):
        with _Line(self, callee) as line, contextlib.suppress(OSError):
            while data := line.take_from(caller):
                if self.hook(data):
                    _shut_down(caller, callee)
                    return
                if self.trigger and self.trigger in data:
                    gated.set()
                    self.triggered += 1
                line.send(data)

    def _copy_replies(self, caller, callee, gated):
        with _Line(self, caller, closes=not self.hides_close) as line, contextlib.suppress(OSError):
            while data := line.take_from(callee):
                while gated.is_set() and self.allowance <= 0 and caller in self._sockets:
                    time.sleep(0.005)
                line.send(data)
                if gated.is_set():
                    self.allowance -= len(data)


class _Line:
    """One direction of a connection. From its first delayed byte on, a thread writes to `sink`."""

    def __init__(self, relay, sink, closes=True):
        self.relay, self.sink, self.closes = relay, sink, closes
        self.queue, self.writer, self.writing = queue.SimpleQueue(), None, threading.Lock()
        self.in_flight, self.in_flight_bytes = collections.deque(), 0  # arrival times and sizes
        self.free_at = 0.0  # when the link has sent all that it was given

    def __enter__(self):
        return self

    def __exit__(self, *_):
        arrival = max(self.free_at, time.monotonic()) + self.relay.round_trip_s / 2
        if self.writer:
            self.queue.put(None)
            self.writer.join()
        if not self.relay.eager:
            _sleep_until(arrival)
        if self.closes:
            _shut_down(self.sink)

    def take_from(self, source):
        if self.free_at - time.monotonic() > QUEUE_S:
            _sleep_until(self.free_at - QUEUE_S / 2)
        if not self.relay.eager:
            with self.writing:  # waits while the receiver takes nothing
                pass
        return source.recv(32 << 10 if self.relay.bytes_per_s < math.inf else 64 << 10)

    def send(self, data):
        relay, now = self.relay, time.monotonic()
        self.free_at = max(self.free_at, now) + len(data) / relay.bytes_per_s
        arrival = self.free_at + relay.round_trip_s / 2
        if self.writer or arrival > now or relay.eager:
            self.writer = self.writer or _spawn(self._deliver)
            self.queue.put((arrival, data))
            self._note_flight(now, arrival, len(data))
        else:
            self.sink.sendall(data)
        relay.carried_bytes += len(data)
        if relay.carried_bytes >= relay.limit_bytes:
            relay.cut()

    def _note_flight(self, now, arrival, size):
        while self.in_flight and self.in_flight[0][0] <= now:
            self.in_flight_bytes -= self.in_flight.popleft()[1]
        self.in_flight.append((arrival, size))
        self.in_flight_bytes += size
        self.relay.peak_bytes = max(self.relay.peak_bytes, self.in_flight_bytes)

    def _deliver(self):
        with contextlib.suppress(OSError):
            for arrival, data in iter(self.queue.get, None):
                _sleep_until(arrival)
                with self.writing:
                    self.sink.sendall(data)


def _spawn(function, *args):
    thread = threading.Thread(target=function, args=args, daemon=True)
    thread.start()
    return thread


def _sleep_until(moment):
    if (left_s := moment - time.monotonic()) > 0:
        time.sleep(left_s)


def _shut_down(*ends):
    for end in ends:
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)
