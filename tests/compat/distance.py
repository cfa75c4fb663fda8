"""Puts a distance between servers: a TCP proxy that delays both directions."""

import asyncio
import contextlib
import threading

from servers import HOST


class Distance:
    """Forwards ports with a round trip that can change at any time. Use it in a `with` block."""

    def __init__(self, round_trip_s=0.0):
        self.round_trip_s = round_trip_s
        self.carried_bytes = 0
        self.peak_bytes = 0  # the most that one direction of one connection has had in flight
        self._writers = set()
        self._listeners = []
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._run(self._close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def forward(self, port, to_port):
        async def accept(reader, writer):
            with contextlib.closing(writer), contextlib.suppress(OSError, asyncio.CancelledError):
                far_reader, far_writer = await asyncio.open_connection(HOST, to_port)
                with contextlib.closing(far_writer):
                    await asyncio.gather(self._relay(reader, far_writer),
                                         self._relay(far_reader, writer))

        self._listeners.append(self._run(asyncio.start_server(accept, HOST, port, limit=1 << 20)))

    def cut(self):
        """Resets all connections, which loses what is in flight."""
        self._loop.call_soon_threadsafe(lambda: [w.transport.abort() for w in self._writers])

    def _run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()

    async def _close(self):
        for listener in self._listeners:
            listener.close()
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _relay(self, reader, writer):
        queue, flying = asyncio.Queue(), 0

        async def receive():
            nonlocal flying
            with contextlib.suppress(OSError):
                while data := await reader.read(1 << 20):
                    flying += len(data)
                    self.carried_bytes += len(data)
                    self.peak_bytes = max(self.peak_bytes, flying)
                    queue.put_nowait((self._loop.time() + self.round_trip_s / 2, data))
            queue.put_nowait((0, b""))

        async def deliver():
            nonlocal flying
            while (item := await queue.get())[1] and not writer.is_closing():
                await asyncio.sleep(item[0] - self._loop.time())
                flying -= len(item[1])
                writer.write(item[1])
            writer.close()

        self._writers.add(writer)
        try:
            await asyncio.gather(receive(), deliver())
        finally:
            self._writers.discard(writer)
