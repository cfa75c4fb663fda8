"""Relays TCP connections between local servers, and cuts one process off without privileges."""

import contextlib
import os
import select
import socket
import threading
from pathlib import Path

HOST = "127.0.0.1"


def local_ports(pid: int) -> set[int]:
    """The ports of the process's TCP sockets."""
    descriptors = set()
    for path in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(OSError):
            descriptors.add(os.readlink(path))
    rows = (line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:])
    return {int(row[1].split(":")[1], 16) for row in rows if f"socket:[{row[9]}]" in descriptors}


class Network:
    def __init__(self) -> None:
        self.isolated_pid = 0
        self.isolates_all = False
        self.targets: dict[int, int] = {}
        self._healed = threading.Event()

    def heal(self) -> None:
        """Ends the partition for good, and delivers the data that it held, as TCP would."""
        self.isolated_pid = 0
        self._healed.set()

    def relay(self, port: int) -> int:
        """Returns a new port that leads to `port`."""
        listener = socket.create_server((HOST, 0))
        threading.Thread(target=self._accept, args=(listener, port), daemon=True).start()
        front: int = listener.getsockname()[1]
        self.targets[front] = port
        return front

    def _accept(self, listener: socket.socket, port: int) -> None:
        while True:
            caller, (_, source) = listener.accept()
            threading.Thread(target=self._copy, args=(caller, source, port), daemon=True).start()

    def _copy(self, caller: socket.socket, source: int, port: int) -> None:
        with contextlib.suppress(OSError), caller, socket.create_connection((HOST, port)) as callee:
            other = {caller: callee, callee: caller}
            for end in other:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            cut = None
            while True:
                for end in select.select(list(other), [], [])[0]:
                    data = end.recv(1 << 16)
                    if not data:
                        return
                    if cut is None and (pid := self.isolated_pid):
                        cut = bool({source, port} & local_ports(pid))
                    if cut or self.isolates_all:
                        self._healed.wait()
                    other[end].sendall(data)
