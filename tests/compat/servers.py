"""Starts and stops the servers that the checks and the benchmark talk to.

Every server gets free ports of 127.0.0.1 and a fresh directory. Leaving a `Servers` block stops
all of them and removes the directories, also when the program is told to end (see `end_on_signals`).
"""

import atexit
import contextlib
import errno
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from dataclasses import dataclass

HOST = "127.0.0.1"
ROOT = pathlib.Path(__file__).resolve().parents[2]
START_TIMEOUT_S = 120
STOP_TIMEOUT_S = 15
# Well above request-timeout, so that a node's own error arrives first.
REPLY_TIMEOUT_S = 60
# Below the range from which Linux takes the ports of outgoing connections, so that no client
# takes a port between the moment it is found free and the moment its server binds it.
PORTS = range(12000, 32000)


def metastore_binary():
    return os.path.abspath(os.environ.get("METASTORE", ROOT / "metaStore"))


def redis_binary():
    """The redis-server to compare with: that of PATH, unless REDIS_SERVER names another."""
    named = os.environ.get("REDIS_SERVER")
    return os.path.abspath(named) if named else "redis-server"


def end_on_signals():
    """SIGTERM ends the program as Ctrl-C does: through the `finally` blocks."""

    def end(number, _frame):
        signal.signal(number, signal.SIG_IGN)
        raise KeyboardInterrupt

    signal.signal(signal.SIGTERM, end)
    signal.signal(signal.SIGINT, end)


def reserve_port(held):
    """A free port, which nobody else is given until the ExitStack `held` is closed."""
    reservation = held.enter_context(socket.socket())
    while True:
        port = random.choice(PORTS)
        try:
            # Without SO_REUSEADDR, this fails beside any other socket, including a reservation.
            reservation.bind((HOST, port))
            break
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # admits the server
    return port


def free_ports(count):
    """Ports that nobody listens on, all different. Tests that run in parallel need `Servers.ports`."""
    with contextlib.ExitStack() as held:
        return [reserve_port(held) for _ in range(count)]


def ask(port, line, timeout_s=REPLY_TIMEOUT_S):
    """Sends one inline command and returns the start of the reply, for waiting and INFO."""
    with socket.create_connection((HOST, port), timeout=timeout_s) as connection:
        connection.sendall(line.encode() + b"\r\n")
        reply = connection.recv(65536)
        if reply[:1] == b"$" and reply[:2] != b"$-":
            head, _, body = reply.partition(b"\r\n")
            while len(body) < int(head[1:]) + 2:
                more = connection.recv(65536)
                if not more:
                    raise ConnectionError(f"the reply to {line} ends early")
                body += more
            return body[:-2].decode(errors="replace")
        return reply.decode(errors="replace").rstrip()


@dataclass
class Server:
    name: str
    process: subprocess.Popen
    port: int  # Redis protocol
    http_port: int  # 0: none
    output: pathlib.Path  # what it prints and logs
    command: list  # how it was started

    @property
    def pid(self):
        return self.process.pid

    @property
    def data(self):
        """The data directory of a metaStore node."""
        return pathlib.Path(self.command[self.command.index("--data-dir") + 1])

    def log_tail(self, lines=15):
        return "\n".join(self.output.read_text(errors="replace").splitlines()[-lines:])


class Servers:
    # Tests flush, compare and delay nodes with DEBUG. The oldest release has no such flag, and
    # any flag or file overrides this variable. All other options have their defaults.
    environment = {"METASTORE_DEFAULT_ENABLE_DEBUG_COMMAND": "yes"}

    def __init__(self, prefix="metastore-", parent=None):
        """`parent` is where the directory of all data is made: the system's choice when None."""
        self.prefix = prefix
        self.parent = parent

    def __enter__(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix=self.prefix, dir=self.parent))
        self.all = []
        self.reservations = contextlib.ExitStack()
        # unittest runs no cleanups after an interrupt.
        atexit.register(self.__exit__)
        return self

    def __exit__(self, *_):
        atexit.unregister(self.__exit__)
        # The second signal ends shutdown-notice, which connected clients would use up.
        for server in self.all:
            if server.http_port:
                server.process.send_signal(signal.SIGINT)
        self.stop(self.all)
        self.reservations.close()
        shutil.rmtree(self.directory, ignore_errors=True)

    def ports(self, count):
        """Free ports, which parallel tests cannot take while their server starts or is down."""
        return [reserve_port(self.reservations) for _ in range(count)]

    def metastore(self, count=1, name="one", extra=()):
        """A cluster of `count` nodes, ready for writes on each of them."""
        if not os.access(metastore_binary(), os.X_OK):
            raise SystemExit(f"{metastore_binary()} is not there: build it, or name it in METASTORE")
        ports = self.ports(3 * count)
        peers, redis_ports, http_ports = (ports[i::3] for i in range(3))
        cluster = ",".join(f"http://{HOST}:{port}" for port in peers)
        nodes = []
        for index in range(count):
            label = f"{name}-{index + 1}" if count > 1 else name
            command = [metastore_binary(), "--id", str(index + 1), "--cluster", cluster,
                       "--port", str(http_ports[index]), "--redis-port", str(redis_ports[index]),
                       "--data-dir", str(self.directory / label), *extra]
            nodes.append(self._start(label, command, redis_ports[index], http_ports[index]))
        for node in nodes:
            self._wait_for(node, "SET probe:write 1", "+OK")
        ask(nodes[0].port, "DEL probe:write")
        for node in nodes[1:]:  # A follower that is behind would tell its first listeners of these.
            self._wait_for(node, "EXISTS probe:write", ":0")
        return nodes

    def redis(self, name="redis", options=(), binary=None):
        """The real one, without persistence unless `options` ask for it."""
        binary = binary or redis_binary()
        if not shutil.which(binary):
            raise SystemExit(f"{binary} is not installed")
        (port,) = self.ports(1)
        directory = self.directory / name
        directory.mkdir()
        command = [binary, "--bind", HOST, "--port", str(port), "--dir", str(directory),
                   "--save", "", *options]
        server = self._start(name, command, port, 0)
        self._wait_for(server, "PING", "+PONG")
        return server

    def redis_from_file(self, name, lines, binary=None):
        """The real one, with a configuration file that it can rewrite."""
        (port,) = self.ports(1)
        directory = self.directory / name
        directory.mkdir()
        config = directory / "redis.conf"
        config.write_text("\n".join([f"bind {HOST}", f"port {port}", f"dir {directory}", 'save ""',
                                     *lines, ""]))
        server = self._start(name, [str(binary or redis_binary()), str(config)], port, 0)
        self._wait_for(server, "PING", "+PONG")
        return server

    def sentinel(self, name, binary):
        """A real Sentinel that monitors nothing."""
        (port,) = self.ports(1)
        config = self.directory / f"{name}.conf"
        config.write_text(f"bind {HOST}\nport {port}\ndir {self.directory}\n")
        server = self._start(name, [binary, str(config), "--sentinel"], port, 0)
        self._wait_for(server, "PING", "+PONG")
        return server

    def start_kvrocks(self, binary, options=()):
        (port,) = self.ports(1)
        command = [binary, "--bind", HOST, "--port", str(port),
                   "--dir", str(self.directory / "kvrocks"), *options]
        server = self._start("kvrocks", command, port, 0)
        self._wait_for(server, "PING", "+PONG")
        return server

    def bare(self, program):
        """Three processes of bench/bare.cc, of which the first one takes the load."""
        ports = free_ports(3)
        started = []
        for port, peers, reply in ((ports[1], [], "PING"), (ports[2], [], "PING"), (ports[0], ports[1:], "+OK")):
            name = f"bare-{port}"
            command = [program, port, self.directory / f"{name}.data", *peers]
            started.append(self._start(name, list(map(str, command)), port, 0))
            self._wait_for(started[-1], "PING", reply)
        return started[::-1]

    def stop(self, servers):
        """Ends the servers as an operator would; what does not end in time is killed."""
        for server in servers:
            with contextlib.suppress(ProcessLookupError):
                server.process.terminate()
        deadline = time.monotonic() + STOP_TIMEOUT_S
        for server in servers:
            try:
                server.process.wait(max(0.1, deadline - time.monotonic()))
            except subprocess.TimeoutExpired:
                server.process.kill()
                server.process.wait()
        self.all = [server for server in self.all if server not in servers]

    def kill(self, server):
        """kill -9."""
        server.process.kill()
        server.process.wait()
        self.all.remove(server)

    def restart(self, server):
        """Starts a server again that has ended, as it was started before, and waits for it."""
        again = self._start(server.name, server.command, server.port, server.http_port)
        self._wait_for(again, "PING", "+PONG")
        return again

    def _start(self, name, command, port, http_port):
        output = self.directory / f"{name}.log"
        with open(output, "ab") as log:
            # A process group of its own: Ctrl-C comes to this program, which stops it in order.
            process = subprocess.Popen(command, stdout=log, stderr=subprocess.STDOUT,
                                       stdin=subprocess.DEVNULL, start_new_session=True,
                                       env={**self.environment, **os.environ})
        server = Server(name, process, port, http_port, output, command)
        self.all.append(server)
        return server

    def _wait_for(self, server, line, reply):
        deadline = time.monotonic() + START_TIMEOUT_S
        last = "no answer"
        while time.monotonic() < deadline and server.process.poll() is None:
            with contextlib.suppress(OSError):
                last = ask(server.port, line)
                if last == reply:
                    return
            time.sleep(0.05)
        raise RuntimeError(f"{server.name} does not answer {line!r} with {reply!r} (last: {last}):\n"
                           + server.log_tail())
