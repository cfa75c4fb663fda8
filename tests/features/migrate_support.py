"""Redis deployments, load and proxies for the tests of `metaStore migrate`."""

import collections
import contextlib
import re
import socket
import subprocess
import threading

import redis

from live_import_test import Case, info, run, script, until
from servers import HOST, metastore_binary, redis_binary

COUNTERS = [f"counter{i}" for i in range(12)]


def url(server):
    return server if isinstance(server, str) else f"{HOST}:{server.port}"


def refuses_writes(server, key="probe"):
    return "NOREPLICAS" in str(run(server, "DEL", key))


def settings(server):
    return [run(server, "CONFIG", "GET", f"min-replicas-{name}")[1]
            for name in ("to-write", "max-lag")]


def dictionary(reply):
    return dict(zip(reply[::2], reply[1::2]))


class Load:
    """Increments counters on whichever server accepts that, and counts the acknowledgements."""

    def __init__(self, servers):
        self.connections = [redis.Connection(HOST, server.port) for server in servers]
        self.acknowledged = collections.Counter()
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self._write)
        self.thread.start()

    def add(self, server):
        self.connections.append(redis.Connection(HOST, server.port))

    def close(self):
        self.stopped.set()
        self.thread.join()
        for connection in self.connections:
            connection.disconnect()

    def _write(self):
        while not self.stopped.wait(0.002):
            for connection in self.connections:
                with contextlib.suppress(redis.ConnectionError):
                    connection.send_packed_command(
                        connection.pack_commands(("INCR", key) for key in COUNTERS))
                    for key in COUNTERS:
                        with contextlib.suppress(redis.ResponseError):
                            connection.read_response()
                            self.acknowledged[key] += 1


class Tap:
    """A proxy that shows each request to `hook`, and drops the connection if that returns true."""

    def __init__(self, server):
        self.server = server
        self.hook = lambda request: False
        self.listener = socket.create_server((HOST, 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self):
        with self.listener:
            self.listener.shutdown(socket.SHUT_RDWR)

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=self.listener.accept()[:1],
                                 daemon=True).start()

    def _serve(self, client):
        with contextlib.suppress(OSError), client:
            with socket.create_connection((HOST, self.server.port)) as server:
                replies = threading.Thread(target=self._copy, args=(server, client))
                replies.start()
                self._copy(client, server, lambda request: self.hook(request))
                replies.join()

    @staticmethod
    def _copy(source, sink, drops=lambda data: False):
        with contextlib.suppress(OSError):
            while (data := source.recv(65536)) and not drops(data):
                sink.sendall(data)
        for end in (source, sink):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class MigrationCase(Case):
    binary = None

    def start(self, source, *flags, target=None):
        process = subprocess.Popen(
            [metastore_binary(), "migrate", url(source), url(target or self.node),
             *map(str, flags)],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            start_new_session=True)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        return process

    def migrate(self, source, *flags, code=0, target=None):
        process = self.start(source, *flags, target=target)
        output = process.communicate(timeout=120)[0]
        self.assertEqual(process.returncode, code, output)
        return output

    def tap(self, server):
        return self.stack.enter_context(contextlib.closing(Tap(server)))

    def load(self, servers):
        load = self.stack.enter_context(contextlib.closing(Load(servers)))
        until(lambda: len(load.acknowledged) == len(COUNTERS))
        return load

    def assert_arrived(self, load):
        load.close()
        for node in self.nodes:
            self.assertEqual([int(value) for value in run(node, "MGET", *COUNTERS)],
                             [load.acknowledged[key] for key in COUNTERS])
        self.assertEqual(run(self.node, "SET", "after", 1), b"OK")

    def replicated(self, count, *options):
        """A master and `count` replicas that are in sync."""
        servers = [self.redis("--repl-backlog-size", "32mb", *options, binary=self.binary)
                   for _ in range(count + 1)]
        for replica in servers[1:]:
            run(replica, "REPLICAOF", HOST, servers[0].port)
        until(lambda: all(info(replica)["master_link_status"] == "up" for replica in servers[1:]))
        return servers

    def sentinels(self, count, master, replicas, down_after_ms=5000):
        started = [self.servers.sentinel(f"sentinel{i}", str(self.binary or redis_binary()))
                   for i in range(count)]
        for sentinel in started:
            script(sentinel, f"SENTINEL MONITOR app {HOST} {master.port} {count // 2 + 1};"
                             f"SENTINEL SET app down-after-milliseconds {down_after_ms}")

        def is_ready(sentinel):
            known = map(dictionary, run(sentinel, "SENTINEL", "REPLICAS", "app"))
            return (sum(replica[b"master-link-status"] == b"ok" for replica in known) == replicas
                    and len(run(sentinel, "SENTINEL", "SENTINELS", "app")) == count - 1)
        until(lambda: all(map(is_ready, started)))
        return started

    def redis_cluster(self, shards=3):
        """Returns the masters and their replicas."""
        buses = self.servers.ports(2 * shards)
        servers = [self.redis("--cluster-enabled", "yes", "--cluster-port", bus,
                              "--repl-backlog-size", "32mb", binary=self.binary) for bus in buses]
        masters, replicas = servers[:shards], servers[shards:]
        for i, master in enumerate(masters):
            script(master, f"CLUSTER SET-CONFIG-EPOCH {i + 1}; CLUSTER ADDSLOTSRANGE "
                           f"{i * 16384 // shards} {(i + 1) * 16384 // shards - 1}")
        for i, server in enumerate(servers):
            for other, bus in zip(servers[:i], buses):
                run(server, "CLUSTER", "MEET", HOST, other.port, bus)
        for master, replica in zip(masters, replicas):
            name = run(master, "CLUSTER", "MYID")
            until(lambda: run(replica, "CLUSTER", "REPLICATE", name) == b"OK")
        until(lambda: all(info(replica)["master_link_status"] == "up" for replica in replicas))
        # A master ignores the failover of a replica until it knows whose replica that is.
        until(lambda: all(b"state:ok" in run(server, "CLUSTER", "INFO")
                          and shards == len(re.findall(rb"slave \w",
                                                       run(server, "CLUSTER", "NODES")))
                          for server in servers))
        return masters, replicas
