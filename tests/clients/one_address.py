"""One TCP address for several nodes, as a Kubernetes Service or a load balancer provides it."""

import contextlib
import select
import socket
import socketserver
import threading

from servers import HOST


class Relay(socketserver.BaseRequestHandler):
    def handle(self):
        for port in self.server.ports:
            try:
                node = socket.create_connection((HOST, port))
            except OSError:
                continue
            with node, contextlib.suppress(OSError):
                self.copy(node)
            return

    def copy(self, node):
        other = {node: self.request, self.request: node}
        for end in other:
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while True:
            for end in select.select(list(other), [], [])[0]:
                received = end.recv(65536)
                if not received:
                    return
                other[end].sendall(received)


@contextlib.contextmanager
def one_address(ports):
    """Yields a port that passes each connection to the first of `ports` that accepts it."""
    with socketserver.ThreadingTCPServer((HOST, 0), Relay) as server:
        server.daemon_threads = True
        server.ports = ports
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()
