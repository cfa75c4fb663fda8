"""Acts in a failover as StackExchange.Redis 2.7 was seen to act with its default options.

It connects to every node, reads each role once, and writes only to a master. It reads a role again
when that connection breaks, and otherwise after 60 s. It ignores +switch-master for an address that
it knows. A cluster client also polls the listed replicas of an unreachable master. It never resends
a write, and gives up a silent connection only after 21 s. A subscription moves only when its
connection breaks.
"""

import collections
import contextlib
import queue
import socket
import ssl
import threading
import time

from redis.crc import key_slot

HOSTS = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
HEARTBEAT_S = 1
TIMEOUT_S = 5
SILENCE_LIMIT_S = 21
CONFIG_CHECK_S = 60


class Refused(OSError):
    """An error reply."""


def spawn(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


class Link:
    """One pipelined RESP2 connection. A command that has timed out leaves it open."""

    def __init__(self, host, tls, port=6379, on_message=None, on_close=lambda: None):
        self.socket = socket.create_connection((host, port), TIMEOUT_S)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.socket.settimeout(None)
        self.is_open, self.on_message, self.on_close = True, on_message, on_close
        self.waiting, self.sending = collections.deque(), threading.Lock()
        spawn(self._receive, self.socket.makefile("rb"))
        try:
            if tls:
                self.call("AUTH", "app", "secret")
            self.call("CLIENT", "SETNAME", "matrix(SE.Redis-v2.7.27)")
            self.call("CLIENT", "SETINFO", "lib-name", "SE.Redis")
        except OSError:
            self.close()
            raise

    def close(self):
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)

    def call(self, *words):
        answer = queue.SimpleQueue()
        request = "".join(f"${len(str(word))}\r\n{word}\r\n" for word in words)
        with self.sending:
            if not self.is_open:
                raise ConnectionError("the connection is closed")
            self.waiting.append((time.monotonic(), answer))
            self.socket.sendall(f"*{len(words)}\r\n{request}".encode())
        try:
            reply = answer.get(timeout=TIMEOUT_S)
        except queue.Empty:
            with contextlib.suppress(IndexError):
                if time.monotonic() - self.waiting[0][0] > SILENCE_LIMIT_S:
                    self.close()
            raise TimeoutError(f"no reply to {words[0]}") from None
        if isinstance(reply, OSError):
            raise reply
        return reply

    def _receive(self, replies):
        with contextlib.suppress(OSError), replies:
            while True:
                reply = self._parse(replies)
                if isinstance(reply, list) and reply[:1] == ["message"]:
                    self.on_message(reply[2])
                elif self.waiting:
                    self.waiting.popleft()[1].put(reply)
        with self.sending:
            self.is_open = False
            self.socket.close()
        for _, answer in self.waiting:
            answer.put(ConnectionError("the connection broke"))
        self.on_close()

    def _parse(self, replies):
        line = replies.readline().decode()
        if not line:
            raise ConnectionError
        kind, rest = line[0], line[1:-2]
        if kind in "+:-":
            return Refused(rest) if kind == "-" else rest
        if int(rest) < 0:
            return None
        if kind == "$":
            return replies.read(int(rest) + 2)[:-2].decode()
        return [self._parse(replies) for _ in range(int(rest))]


class Node:
    def __init__(self, client, host):
        self.client, self.host, self.link = client, host, None
        self.master_since = None  # when it was found to have become a master
        self.wake = threading.Event()
        spawn(self._maintain)

    def is_connected(self):
        return self.link is not None and self.link.is_open

    def is_writable(self):
        return self.is_connected() and self.master_since is not None

    def _maintain(self):
        checked_at = 0
        while True:
            self.wake.clear()
            with contextlib.suppress(OSError):
                if not self.is_connected():
                    link = Link(self.host, self.client.tls, on_close=self.wake.set)
                    self.read_role(link)
                    self.link, checked_at = link, time.monotonic()
                elif time.monotonic() - checked_at > CONFIG_CHECK_S or self.client.polls(self):
                    self.read_role(self.link)
                    checked_at = time.monotonic()
            self.wake.wait(HEARTBEAT_S)

    def read_role(self, link):
        is_master = "\nrole:master" in link.call("INFO", "replication")
        if self.client.is_cluster:
            self.client.learn(link.call("CLUSTER", "NODES"))
        self.master_since = (self.master_since or time.monotonic()) if is_master else None


class Multiplexer:
    def __init__(self, mode, channel, on_message):
        self.is_cluster = mode in ("cluster", "tls")
        self.tls = ssl.create_default_context() if mode == "tls" else None
        self.nodes, self.adding = {}, threading.RLock()
        self.owners, self.master_of = {}, {}  # hosts by slot range, and by the host of a replica
        if mode == "sentinel":
            self._ask_sentinel()
        else:
            for host in HOSTS if self.is_cluster else ["10.0.0.9"]:
                self.node(host)
        spawn(self._listen, channel, on_message)

    def node(self, host):
        with self.adding:
            if host not in self.nodes:
                self.nodes = {**self.nodes, host: Node(self, host)}
            return self.nodes[host]

    def learn(self, cluster_nodes):
        lines = [line.split() for line in cluster_nodes.splitlines()]
        hosts = {line[0]: self.node(line[1].split(":")[0]).host for line in lines}
        self.master_of = {hosts[line[0]]: hosts[line[3]] for line in lines if line[3] in hosts}
        self.owners = {(int(slots.split("-")[0]), int(slots.split("-")[-1])): hosts[line[0]]
                       for line in lines for slots in line[8:] if slots[0] != "["}

    def polls(self, node):
        master = self.master_of.get(node.host)
        return master is not None and not self.node(master).is_connected()

    def rpush(self, key, value):
        try:
            return self._master_for(key).link.call("RPUSH", key, value)
        except Refused as error:
            if not str(error).startswith("MOVED"):
                raise
            target = self.node(str(error).split()[2].split(":")[0])
        deadline = time.monotonic() + TIMEOUT_S
        while not target.is_connected():
            if time.monotonic() > deadline:
                raise TimeoutError(f"no connection to {target.host}")
            time.sleep(0.02)
        target.read_role(target.link)
        return target.link.call("RPUSH", key, value)

    def _ask_sentinel(self):
        link = Link(HOSTS[0], None, port=26379)
        self.node(link.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[0])
        for fields in link.call("SENTINEL", "REPLICAS", "mymaster"):
            self.node(fields[fields.index("ip") + 1])
        link.close()

    def _master_for(self, key):
        """A command waits in a backlog while no master is connected."""
        slot, deadline = key_slot(key.encode()), time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            owners = [host for (first, last), host in self.owners.items() if first <= slot <= last]
            masters = [node for node in self.nodes.values() if node.is_writable()]
            # If the owner is unknown or has become a replica, any master will redirect.
            if any(self.node(host).master_since or not self.node(host).is_connected()
                   for host in owners):
                masters = [node for node in masters if node.host in owners]
            if masters:
                return max(masters, key=lambda node: node.master_since or 0)
            time.sleep(0.02)
        raise TimeoutError("no connection to a master")

    def _listen(self, channel, on_message):
        while True:
            with contextlib.suppress(OSError):
                closed = threading.Event()
                link = Link(self._master_for(channel).host, self.tls, on_message=on_message,
                            on_close=closed.set)
                link.call("SUBSCRIBE", channel)
                closed.wait()
            time.sleep(0.1)
