"""Links with a delay and a limited bandwidth between nodes on one machine.

One thread serves all connections, and wakes at most once per TICK_S for each of them. The bandwidth
applies to each direction of each connection, like a link between one pair of nodes.
"""

import asyncio
import collections
import threading

from servers import HOST

TICK_S = 0.002
# What a link queues beyond the data in flight, before the sender feels backpressure.
QUEUE_S = 0.05
READ_BYTES = 32 << 10


class SlowLinks:
    """A context manager. The attributes may be changed while it runs."""

    def __init__(self, round_trip_s=0.0, bytes_per_s=float("inf")):
        self.round_trip_s, self.bytes_per_s = round_trip_s, bytes_per_s
        self.carried_bytes = 0
        self._listeners, self._ends = [], set()

    def __enter__(self):
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        return self

    def __exit__(self, *_):
        async def close():
            for each in [*self._listeners, *(end.transport for end in self._ends)]:
                each.close()
            await asyncio.sleep(0)

        self._run(close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def forward(self, port, target_port):
        """Listens on `port`, and connects whoever arrives there to `target_port`."""
        self._listeners.append(self._run(self._loop.create_server(
            lambda: _End(self, target_port=target_port), HOST, port, reuse_address=True)))

    def _run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()


class _End(asyncio.BufferedProtocol):
    """One socket of a link. It delays what it reads, and writes that to the other one."""

    def __init__(self, links, target_port=None, other=None):
        self.links, self.loop = links, links._loop
        self.target_port, self.other = target_port, other
        self.buffer = bytearray(READ_BYTES)
        self.in_flight = collections.deque()  # arrival time, and bytes or None for the close
        self.free_at = 0.0
        self.pauses = 0

    def connection_made(self, transport):
        self.transport = transport
        self.links._ends.add(self)
        if self.other is None:
            self.dialing = self.loop.create_task(self.dial())

    async def dial(self):
        self.pause(1)  # some versions of asyncio ignore it in connection_made
        try:
            _, self.other = await self.loop.create_connection(
                lambda: _End(self.links, other=self), HOST, self.target_port)
        except OSError:
            self.transport.close()
        self.pause(-1)

    def pause(self, change):
        self.pauses += change
        (self.transport.pause_reading if self.pauses else self.transport.resume_reading)()

    def pause_writing(self):
        self.other.pause(1)

    def resume_writing(self):
        self.other.pause(-1)

    def get_buffer(self, _size):
        return self.buffer

    def buffer_updated(self, size):
        now = self.loop.time()
        self.free_at = max(self.free_at, now) + size / self.links.bytes_per_s
        self.links.carried_bytes += size
        self.send(self.buffer[:size])
        if self.free_at - now > QUEUE_S:
            self.pause(1)
            self.loop.call_at(self.free_at - QUEUE_S / 2, self.pause, -1)

    def connection_lost(self, _error):
        self.links._ends.discard(self)
        if self.other is not None:
            self.send(None)

    def send(self, part):
        arrival = max(self.free_at, self.loop.time()) + self.links.round_trip_s / 2
        self.in_flight.append((arrival, part))
        if len(self.in_flight) == 1:
            self.loop.call_at(arrival, self.deliver)

    def deliver(self):
        now, parts = self.loop.time(), []
        while self.in_flight and self.in_flight[0][0] <= now:
            parts.append(self.in_flight.popleft()[1])
        if not self.other.transport.is_closing():
            self.other.transport.write(b"".join(filter(None, parts)))
        if None in parts:
            self.other.transport.close()
        if self.in_flight:
            self.loop.call_at(max(self.in_flight[0][0], now + TICK_S), self.deliver)
