"""Clusters that one guard protects, with a node in a chosen state and every port open.

A *stranger* has no password and no secret. Where a guard gives certificates to applications, the
stranger has one.
"""

import contextlib
import pathlib
import socket
import ssl
from dataclasses import dataclass

from servers import HOST, Servers, metastore_binary
from support import damage, nodes, waiting
from support.certificates import P256, self_signed
from support.port_guards import CLUSTER_SECRET, GUARDED_KEY, GUARDED_VALUE, PASSWORD, Link

# An address of this host that is not loopback. The test adds it to its own network namespace.
OTHER_HOST = "10.0.0.1"
ADDED_ID = 4
PATIENCE_S = 60
# With these, a member answers soon although it has no quorum.
COMMON_FLAGS = ("--bind", "0.0.0.0", "--request-timeout", 1000, "--shutdown-notice", 0)
ADMIN = ("--user", f"admin on >{PASSWORD} ~* &* +@all")
ADMIN_LOGIN = (*ADMIN, "--join-user", "admin", "--join-password", PASSWORD)
TCP_PORTS = ("redis", "tls", "http", "sentinel", "balancer")


@dataclass(frozen=True)
class Guard:
    name: str
    flags: tuple = ()  # of the members
    credentials: tuple = ()  # the flags with which a new node is admitted
    user: str = ""  # who has PASSWORD
    sets_password: bool = False  # by ACL SETUSER, once the cluster runs
    ports: tuple = TCP_PORTS
    requires_certificates: bool = False
    tls_cluster: bool = False
    host: str = HOST  # in the members' URLs, and where strangers come from


REQUIREPASS, SECRET = ("--requirepass", PASSWORD), ("--cluster-secret", CLUSTER_SECRET)
# The nodes admit each other by the secret, and `none` leaves strangers to the guard under test.
OPTIONAL_SECRET = (*SECRET, "none", *ADMIN)
GUARDS = (
    Guard("requirepass", REQUIREPASS, REQUIREPASS, "default"),
    Guard("acl", (), ("--join-password", PASSWORD), "default", sets_password=True),
    Guard("cluster-secret", SECRET, SECRET, "default", sets_password=True),
    Guard("tls", REQUIREPASS, REQUIREPASS, "default", ports=TCP_PORTS[1:],
          requires_certificates=True, tls_cluster=True),
    # In the rest, `default` needs no password.
    Guard("certificates", OPTIONAL_SECRET, SECRET, "admin", ports=TCP_PORTS[1:],
          requires_certificates=True),
    Guard("socket", (*ADMIN, "--protected-mode", "no"), ADMIN_LOGIN, "admin", ports=("http",)),
    Guard("protected-mode", OPTIONAL_SECRET, SECRET, "admin", host=OTHER_HOST),
)
# The control: here a stranger must succeed.
NO_GUARD = Guard("none")


class Cluster(contextlib.ExitStack):
    """`members` are three founders, unless some are absent. Nodes have the attribute `ports`."""

    def __init__(self, guard):
        super().__init__()
        self.guard, self.members = guard, []
        self.servers = self.enter_context(Servers())
        self.certificate, self.key = self_signed(self.servers.directory, kind=P256,
                                                 alt_names=f"IP:{HOST},IP:{OTHER_HOST}")
        self.peer_ports = dict(enumerate(self.servers.ports(ADDED_ID), 1))
        self.launches = 0
        # Nothing is left to check, so the nodes need not stop in order.
        self.callback(lambda: [self.servers.kill(node) for node in list(self.servers.all)])

    def url(self, number):
        return f"http://{self.guard.host}:{self.peer_ports[number]}"

    def place(self, number):
        """The flags of the founder with that ID, or of the node that is added."""
        urls = map(self.url, range(1, max(number, 3) + 1))
        return "--id", number, "--cluster", ",".join(urls)

    def launch(self, *flags, is_stranger=False):
        """Starts a node on an empty directory. A stranger's node has no guard of its own."""
        guard, self.launches = self.guard, self.launches + 1
        data = self.servers.directory / f"node{self.launches}"
        names = ("redis", "http") if is_stranger else guard.ports
        ports = dict(zip(names, self.servers.ports(len(names))))
        command = [metastore_binary(), *COMMON_FLAGS, "--data-dir", data,
                   "--unixsocket", f"{data}.socket", "--unixsocketperm", 700,
                   "--tls-cert-file", self.certificate, "--tls-key-file", self.key,
                   "--tls-ca-cert-file", self.certificate,
                   "--tls-auth-clients", "yes" if guard.requires_certificates else "no",
                   *(("--tls-cluster", "--tls-http") if guard.tls_cluster else ()),
                   *(("--protected-mode", "no") if is_stranger else ()), *flags]
        for name, port in {"redis": 0, **ports}.items():
            command += ["--port" if name == "http" else f"--{name}-port", port]
        node = self.servers._start(data.name, list(map(str, command)), 0, ports["http"])
        node.ports = ports
        return node

    def launch_member(self, number, *flags):
        self.members.append(self.launch(*self.place(number), *self.guard.flags, *flags))
        return self.members[-1]

    def relaunch(self, node):
        again = self.servers._start(node.name, node.command, node.port, node.http_port)
        again.ports = node.ports
        self.members[self.members.index(node)] = again
        return again

    def found(self, *flags, count=3):
        """Starts the founders that do not run yet, sets the guard and stores the value."""
        for number in range(len(self.members) + 1, count + 1):
            self.launch_member(number, *flags)
        self.call("SET", GUARDED_KEY, GUARDED_VALUE)
        if self.guard.sets_password:
            self.call("ACL", "SETUSER", "default", "resetpass", f">{PASSWORD}")
        for node in self.members:
            self.await_value(node)

    def call(self, *words, node=None):
        """Runs a command with all rights through the Unix socket, once the node can serve it."""
        node = node or self.members[0]

        def attempt():
            with socket.socket(socket.AF_UNIX) as connection:
                connection.settimeout(PATIENCE_S)
                connection.connect(f"{node.data}.socket")
                with Link(connection) as link:
                    link.call("AUTH", self.guard.user, PASSWORD)
                    kind, value = link.call(*words)
            assert kind != "-", value
            return [value]

        return waiting.until(attempt, f"{words[0]} on {node.name}", patience_s=PATIENCE_S,
                             ignoring=(OSError, AssertionError), poll_s=0.05,
                             explain=node.log_tail)[0]

    def await_value(self, node):
        assert self.call("GET", GUARDED_KEY, node=node) == GUARDED_VALUE, "the value has changed"

    def member_urls(self):
        report = repr(self.call("RAFT", "MEMBERS"))
        return {word.split("'")[0] for word in report.split("http://")[1:]}

    def add(self):
        self.call("RAFT", "ADD", ADDED_ID, self.url(ADDED_ID), "LEARNER")

    def secrets(self):
        """The value, the configured secrets and those that the members have generated."""
        generated = [word for path in self.servers.directory.glob("*/PEER_SECRETS")
                     if any(path.parent == node.data for node in self.members)
                     for word in path.read_bytes().split() if len(word) >= 32]
        return [GUARDED_VALUE, PASSWORD.encode(), CLUSTER_SECRET.encode(), *generated]

    def uses_tls(self, port):
        if port in ("http", "peer"):
            return self.guard.tls_cluster
        return port == "tls" or "redis" not in self.guard.ports

    def connect(self, port, number, is_stranger=True):
        """Connects to a port of that kind and number. The guard may fail the TLS handshake."""
        host = self.guard.host if is_stranger or port == "peer" else HOST
        connection = socket.create_connection((host, number), PATIENCE_S)
        if not self.uses_tls(port):
            return connection
        context = ssl.create_default_context(cafile=self.certificate)
        if not is_stranger or self.guard.tls_cluster:
            context.load_cert_chain(self.certificate, self.key)
        return context.wrap_socket(connection, server_hostname=host)

    def accept_peer(self, listener):
        connection = listener.accept()[0]
        connection.settimeout(PATIENCE_S)
        if not self.guard.tls_cluster:
            return connection
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, self.key)
        return context.wrap_socket(connection, server_side=True)


def await_log(node, text):
    waiting.until(lambda: text in node.output.read_text(errors="replace"), repr(text),
                  explain=node.log_tail, patience_s=PATIENCE_S)


def files_of(node):
    """The contents of a running node's files and of its log."""
    for path in (node.output, *pathlib.Path(node.data).rglob("*")):
        with contextlib.suppress(OSError):
            yield path.read_bytes()


# Each of these holds one node in a state during its block, and yields the node and its ID. Except
# in `founding`, the cluster has been founded before. Afterwards the node comes to serve.

@contextlib.contextmanager
def serving(cluster):
    yield cluster.members[2], 3


@contextlib.contextmanager
def founding(cluster):
    """An empty founder that waits for the others."""
    await_log(node := cluster.launch_member(1), "serving Redis clients")
    yield node, 1
    cluster.found()


@contextlib.contextmanager
def starting(cluster):
    """A member that has restarted and has no quorum."""
    cluster.servers.kill(node := cluster.members[2])
    node.output.write_text("")
    with nodes.stopped(*cluster.members[:2], wait=True):
        await_log(node := cluster.relaunch(node), "serving Redis clients")
        yield node, 3


@contextlib.contextmanager
def joining(cluster):
    """An empty node with credentials that waits to be added."""
    node = cluster.launch(*cluster.place(ADDED_ID), "--join", "yes", *cluster.guard.credentials)
    await_log(node, "serving Redis clients")
    yield node, ADDED_ID
    cluster.add()


@contextlib.contextmanager
def repairing(cluster):
    """A member that has lost its state, and waits for a snapshot."""
    cluster.servers.stop([node := cluster.members[2]])
    damage.state_files(node, "CURRENT")[0].write_text("damaged")
    with nodes.stopped(*cluster.members[:2], wait=True):
        await_log(node := cluster.relaunch(node), "until it has a snapshot")
        yield node, 3


STATES = {state.__name__: state for state in (serving, founding, starting, joining, repairing)}
