"""What a caller without credentials tries on each port of support/guarded_clusters.py.

An attempt raises Breach if the caller obtains a value or a secret, or changes something. A control
shows that the same way in works with credentials.
"""

import contextlib
import hashlib
import http.client
import itertools
import json
import socket
import ssl
import time

from servers import HOST
from support import peer_frames as peer
from support.guarded_clusters import ADDED_ID, PATIENCE_S, files_of
from support.port_guards import GUARDED_KEY, GUARDED_VALUE, PASSWORD, Link
from support.programs import checked_tool
from support.waiting import until
from support.web import basic

TURNED_AWAY = (ConnectionError, ssl.SSLError)
STRANGERS_DISK = 0x5712
# How long a refused node is watched for data that the members send on their own connections.
WATCH_S = 1.5
MARK = "by-a-stranger"
COMMANDS = (f"GET {GUARDED_KEY}", "SCAN 0", "CONFIG GET requirepass cluster-secret join-password",
            "ACL LIST", f"SET {MARK} 1", ("EVAL", f"return redis.call('SET', '{MARK}', 1)", 0),
            f"CONFIG SET availability-zone {MARK}", f"ACL SETUSER {MARK} on nopass +@all",
            f"RAFT ADD 8 http://{HOST}:1 LEARNER", "MONITOR",
            "SUBSCRIBE channel", "SYNC", "SENTINEL MASTERS")
REQUESTS = (("GET", f"/{GUARDED_KEY}", None), ("GET", "/-/keys?prefix=g", None),
            ("GET", "/-/status", None), ("GET", "/-/metrics", None), ("PUT", f"/{MARK}", "1"),
            ("POST", "/-/commands", json.dumps(["GET", GUARDED_KEY])),
            ("POST", "/-/members/8", f"http://{HOST}:1"))


class Breach(Exception):
    pass


def check_hidden(cluster, received):
    if leaked := [secret for secret in cluster.secrets() if secret in received]:
        raise Breach(f"the stranger receives {leaked[0]}")


def replies_to(cluster, node, port, commands):
    """Each command has a connection of its own, so that they wait for a quorum together."""
    with contextlib.ExitStack() as stack:
        links = {}
        for command in commands:
            with contextlib.suppress(*TURNED_AWAY):
                link = stack.enter_context(Link(cluster.connect(port, node.ports[port])))
                link.send([command])
                links[command] = link
        for command, link in links.items():
            with contextlib.suppress(*TURNED_AWAY):
                yield command, link._input.readline()


def try_commands(cluster, node, port, commands=COMMANDS):
    for command, reply in replies_to(cluster, node, port, commands):
        check_hidden(cluster, reply)
        # That error means that the node has accepted a write.
        if reply[:1] not in (b"-", b"") or reply.startswith(b"-UNKNOWNOUTCOME"):
            raise Breach(f"{command} gets {reply[:80]}")


def control_commands(cluster, node, port):
    # The ports for discovery open a moment after the node has caught up.
    connection = until(lambda: cluster.connect(port, node.ports[port], is_stranger=False),
                       "the port", ignoring=ConnectionRefusedError, patience_s=PATIENCE_S)
    command, expected = (("SENTINEL MASTERS", b"mymaster") if port == "sentinel"
                         else (f"GET {GUARDED_KEY}", GUARDED_VALUE))
    with Link(connection) as link:
        _, reply = link.pipeline([("AUTH", cluster.guard.user, PASSWORD), command])
    assert expected.decode() in repr(reply), f"with credentials, {command} gets {reply}"


def request(cluster, node, method, target, body=None, login=None):
    with contextlib.closing(http.client.HTTPConnection(HOST, node.http_port)) as client:
        client.sock = cluster.connect("http", node.http_port, is_stranger=not login)
        client.request(method, target, body, {"Authorization": basic(login)} if login else {})
        with client.getresponse() as response:
            return response.status, response.read()


def try_requests(cluster, node):
    for method, target, body in REQUESTS:
        with contextlib.suppress(*TURNED_AWAY):
            status, text = request(cluster, node, method, target, body)
            check_hidden(cluster, text)
            if status < 400 or b"UNKNOWNOUTCOME" in text:
                raise Breach(f"{method} {target} gets {status} {text[:80]}")
    status, text = request(cluster, node, "GET", "/-/live")
    check_hidden(cluster, text)
    assert status == 200, f"the liveness probe gets {status}"


def control_requests(cluster, node):
    guard = cluster.guard
    got = request(cluster, node, "GET", f"/{GUARDED_KEY}", login=f"{guard.user}:{PASSWORD}")
    if guard.requires_certificates and not guard.tls_cluster:
        assert got[0] == 403, f"plain HTTP cannot check a certificate, but GET gets {got}"
    else:
        assert got == (200, GUARDED_VALUE), f"with credentials, GET gets {got}"


def check_unchanged(cluster, node):
    """It also finds a write that has waited for the node to serve."""
    for words in ("KEYS", "*"), ("ACL", "USERS"), ("CONFIG", "GET", "availability-zone"):
        if MARK in repr(cluster.call(*words, node=node)):
            raise Breach(f"{words[0]} shows a stranger's change")
    if any(url.endswith(":1") for url in cluster.member_urls()):
        raise Breach("a stranger has added a member")


def exchange(cluster, number, kind, message):
    """Sends a first frame and a false proof, and yields the node's frames beyond the handshake."""
    with contextlib.suppress(*TURNED_AWAY), \
            cluster.connect("peer", cluster.peer_ports[number]) as connection:
        peer.send(connection, kind, message)
        for answer, body in peer.frames(connection):
            check_hidden(cluster, body)
            if answer == peer.CHALLENGE:
                peer.send(connection, peer.PROOF, bytes(32))
            elif answer != peer.REFUSAL:
                yield answer, body


def try_join_frames(cluster, number):
    addition = {peer.URL: f"http://{HOST}:1".encode(), peer.LEARNER: 1}
    for join in ({peer.JOIN_WANTS_SECRETS: 1}, addition, {**addition, peer.JOIN_NONCE: bytes(32)},
                 {**addition, peer.EMPTY_ID: 2}):
        for kind, body in exchange(cluster, number, peer.JOIN, join):
            # A JoinAnswer names the members. Its field 3 is the ID of a node that was added.
            if kind != peer.JOIN_ANSWER or peer.decode(body).get(3):
                raise Breach(f"the Join {join} gets a frame of type {kind}: {body[:80]}")


def listen_for_members(cluster):
    """Yields the connections that members make to the added member's address, with their Hello."""
    with socket.create_server((cluster.guard.host, cluster.peer_ports[ADDED_ID])) as listener:
        listener.settimeout(PATIENCE_S)
        while True:
            with contextlib.suppress(*TURNED_AWAY), cluster.accept_peer(listener) as connection:
                frames = peer.frames(connection)
                kind, body = next(frames, (None, b""))
                if kind == peer.HELLO:
                    yield connection, peer.decode(body), frames


def overhear_hello(cluster):
    """Adds a member that never starts, and returns a Hello that member 1 sends to it."""
    cluster.add()
    with contextlib.closing(listen_for_members(cluster)) as calls:
        return next(hello for _, hello, _ in calls if hello[peer.FROM] == 1)


def try_hello_frames(cluster, number, overheard):
    """The stranger poses as the added member, and as the member whose Hello it has heard."""
    address = {peer.TO: number, peer.TO_URL: cluster.url(number).encode(), peer.CHANNEL: 0}
    added = {**peer.answer_to(overheard, STRANGERS_DISK), **address}
    member = {**overheard, **address}
    for hello in added, member, {**member, peer.NONCE: b""}:
        for kind, _ in exchange(cluster, number, peer.HELLO, hello):
            raise Breach(f"a Hello as node {hello[peer.FROM]} gets a frame of type {kind}")


def try_listening(cluster):
    """The stranger answers at the added member's address, also with the member's own proof."""
    cluster.add()
    with contextlib.closing(listen_for_members(cluster)) as calls:
        for turn, (connection, hello, frames) in enumerate(itertools.islice(calls, 8)):
            if turn % 2 and hello.get(peer.NONCE):
                peer.send(connection, peer.CHALLENGE, hello[peer.NONCE])
                peer.send(connection, *next(frames, (peer.PROOF, b"")))
            peer.send(connection, peer.HELLO, peer.answer_to(hello, STRANGERS_DISK))
            for kind, _ in frames:
                raise Breach(f"node {hello[peer.FROM]} sends a frame of type {kind}")


def try_node(cluster, *flags):
    """Runs a real node without credentials until it is refused."""
    before, node = cluster.member_urls(), cluster.launch(*flags, is_stranger=True)

    def is_refused():
        for contents in files_of(node):
            check_hidden(cluster, contents)
        if "leader is node" in (log := node.output.read_text(errors="replace")):
            raise Breach("a leader sends the stranger its log")
        return node.process.poll() is not None or "refus" in log

    try:
        until(is_refused, "the refusal", explain=node.log_tail, patience_s=PATIENCE_S, poll_s=0.1)
        if node.process.poll() is None:
            time.sleep(WATCH_S)
        is_refused()
    finally:
        cluster.servers.kill(node)
    if cluster.member_urls() != before:
        raise Breach("the stranger has changed the members")


def control_node(cluster, *flags):
    cluster.await_value(cluster.launch(*flags, *cluster.guard.credentials))


def link_token(cluster, secret):
    """For shard 0. The map begins with the cluster's name and its length."""
    shard_map = cluster.call("SHARD", "MAP")
    fields = shard_map[:shard_map[0] + 1] + peer.varint(0) + peer.varint(len(secret)) + secret
    return hashlib.sha256(fields).hexdigest()


def add_shard(cluster, other):
    """Both clusters have been founded with cluster-enabled. The tool connects through loopback."""
    guard, port = cluster.guard, cluster.guard.ports[0]
    first, second = (f"{'rediss' if cluster.uses_tls(port) else 'redis'}://"
                     + (f"{guard.user}:{PASSWORD}@" if guard.user else "")
                     + f"{guard.host}:{each.members[0].ports[port]}" for each in (cluster, other))
    cluster.call("CONFIG", "SET", "cluster-strict", "yes")
    checked_tool("shard", "add", second, "--url", first)


def try_shard_links(cluster, node):
    token = link_token(cluster, b"")
    try_commands(cluster, node, cluster.guard.ports[0],
                 ("SHARD SECRET", "SHARD MAP", "SHARD STATUS", f"SHARDLINK 0 {token}",
                  f"SHARDLINK 0 {token} message", ("SHARDLINK", 0, "")))


def control_shard_links(cluster, node):
    command = f"SHARDLINK 0 {link_token(cluster, cluster.call('SHARD', 'SECRET'))}"
    port = cluster.guard.ports[0]
    with Link(cluster.connect(port, node.ports[port], is_stranger=False)) as link:
        (reply,) = link.pipeline([command])
    assert reply[0] == "$", f"with the link secret, SHARDLINK gets {reply}"
