"""Redis deployments, load and proxies for the tests of `metaStore migrate`."""

import collections
import contextlib
import re
import subprocess
import threading

import redis

from import_support import LIBRARY, Case
from servers import HOST, redis_binary
from support.clients import address, info, run, script
from support.programs import command_line
from support.relay import Relay
from support.resp import dictionary
from support.waiting import until

COUNTERS = [f"counter{i}" for i in range(12)]
DATA = ("SET 12 number;SET ttl v PX 900000;HSET h f v;RPUSH l a b;ZADD z 1 a;SADD s 1 2;"
        "XADD x * f v;XGROUP CREATE x g 0;XREADGROUP GROUP g c STREAMS x >")


def url(server):
    return server if isinstance(server, str) else address(server)


def refuses_writes(server, key="probe"):
    return "NOREPLICAS" in str(run(server, "DEL", key))


def settings(server):
    return [run(server, "CONFIG", "GET", f"min-replicas-{name}")[1]
            for name in ("to-write", "max-lag")]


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


class MigrationCase(Case):
    binary = None

    def start(self, source, *flags, target=None):
        process = subprocess.Popen(
            command_line("migrate", url(source), url(target or self.node), *flags),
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
        """A relay that shows each request to its `hook`."""
        return self.stack.enter_context(Relay()).forward(0, server.port)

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


class RollbackCase(MigrationCase):
    def assert_back(self, load, masters):
        def total(key):
            return [int(value) for master in masters
                    if isinstance(value := run(master, "GET", key), bytes)]

        before = sum(load.acknowledged.values())
        until(lambda: sum(load.acknowledged.values()) > before + 2 * len(COUNTERS))
        load.close()
        self.assertEqual([total(key) for key in COUNTERS],
                         [[load.acknowledged[key]] for key in COUNTERS])
        self.assertIn("read only", run(self.node, "SET", "late", 1))

    def write_to_cluster(self):
        before = int(run(self.node, "GET", COUNTERS[0]))
        until(lambda: int(run(self.node, "GET", COUNTERS[0])) > before + 5)
        script(self.node, DATA + ";DEL old")
        run(self.node, "FUNCTION", "LOAD", LIBRARY)
