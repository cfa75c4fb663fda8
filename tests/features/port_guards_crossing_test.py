"""Crosses every listener and HTTP route with the guards that all of them must have.

A cell is named ROW/TRANSPORT/COLUMN. It passes if the node lives within its memory, the data is
unchanged and not revealed, the refusal can be read, and two well-behaved clients are served
throughout. CELLS selects cells by a regular expression, or is `all`; without it, SEED selects a
sample. WORKERS nodes run at a time, and PATIENCE is the longest wait in seconds.

A "stranger" is a client without a user: it has no password, or only `sentinel-password`.
"""

import binascii
import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import random
import re
import ssl
import time
import unittest
from dataclasses import dataclass

from servers import HOST, ROOT
from support import port_guards as guards
from support.background import repeating
from support.port_guards import GUARDED_KEY, PASSWORD, PATIENCE_S, Sender, filler, head, push
from support.resp import encode
from support.small_nodes import MB

SAMPLE = 24
# More than the node's budget, and less than the limit of 512 MB that the parsers have anyway.
OVERSIZED_BYTES = 500 * MB
# More than the sockets buffer, and less than the largest request.
LARGE_BYTES = 16 * MB
# Each request of a crowd is within every limit, but together they exceed the node's memory.
CROWD, HELD_BYTES = 200, 3 * MB
# With these heads, the connections stay just below the node's 1,024.
HEAD_CROWD, HEAD_BYTES = 900, 120 << 10
# What the parser takes from a client that has not logged in.
STRANGER_WORDS, STRANGER_WORD_BYTES = 10, 16_000
FLOOD = 5000
MAX_STRANGER_SUBSCRIPTIONS = 1024
# The node is empty, so its budget alone would let strangers take what the caches need later.
MAX_STRANGER_MEMORY_BYTES = guards.MEMORY_BYTES // 4
MAX_STRANGER_SPILLED_BYTES = 64 * MB
# The audit log takes a burst of 1,000 lines, and then one a second.
MAX_FLOOD_LOG_LINES = 1200

# Options that name a port or a socket, but open none.
NOT_LISTENERS = {"cluster-announce-port", "cluster-announce-tls-port", "unixsocketperm"}
# What a stranger may run on any Redis port, and on a Sentinel port that allows lookups.
LOGINS = "auth|hello|quit|reset"
LOOKUPS = (r"ping|echo|info|role|p?(un)?subscribe|sentinel (?!failover).*|"
           r"client (setname|getname|setinfo|id)")
# It is neither a host nor a number, so a command that passes a guard connects to nothing.
PLACEHOLDER = "!"
SCRIPT = "return redis.call(unpack(ARGV))"
RUNNERS = (("EVAL", SCRIPT, 0), ("EVAL_RO", SCRIPT, 0), ("FCALL", "run", 0))
DENIED_BY_ACL = (("GET", GUARDED_KEY), ("DEL", GUARDED_KEY), ("SET", "new", 1), ("FLUSHALL",))
ACL_REFUSAL = "NOPERM|ACL failure|no permissions"
SENTINEL_REFUSAL = "not available on the Sentinel port|cluster support disabled"
ADMIN_REFUSAL = "administrative|not allowed from script"


@dataclass(frozen=True)
class Listener:
    name: str
    option: str
    transports: tuple = ("plain", "tls")
    sentinel: str = "users"


@dataclass(frozen=True)
class Route:
    name: str
    path: str  # as the source spells it
    target: str = ""  # if it differs from the path
    upload: str = "POST"  # the method of a request with a body
    unused_body: int = 0  # the status for that request, unless the route takes a body
    methods: tuple = ("GET",)  # of requests without a body
    needs: str = "rights"  # or "user", or "nothing"
    form: str = ""  # of /-/commands
    option, transports, sentinel = "port", ("plain", "tls"), "users"


LISTENERS = (
    Listener("redis", "redis-port", ("plain",)),
    Listener("redis", "tls-port", ("tls",)),
    Listener("unix", "unixsocket", ("plain",)),
    Listener("balancer", "balancer-port"),
    *(Listener(f"sentinel-{mode}", "sentinel-port", sentinel=mode)
      for mode in guards.SENTINEL_OPTIONS),
    Listener("http", "port"),
    Listener("peer", "peer-listen"),
)
ROUTES = (
    Route("key", "/{key}", f"/{GUARDED_KEY}", "PUT", methods=("GET", "DELETE")),
    Route("keys-key", "/-/keys/{key}", f"/-/keys/{GUARDED_KEY}", "PUT", methods=("GET", "DELETE")),
    Route("keys-json", "/-/keys/{key}", f"/-/keys/{GUARDED_KEY}?type=json", "PUT", methods=()),
    Route("keys", "/-/keys", "/-/keys?prefix=g", "PUT", 405, ("GET", "DELETE")),
    Route("member", "/-/members/", "/-/members/2", methods=("DELETE",)),
    Route("command", "/-/commands", methods=(), form="single"),
    Route("pipeline", "/-/commands/pipeline", methods=(), form="pipeline"),
    Route("multi-exec", "/-/commands/multi-exec", methods=(), form="transaction"),
    Route("attempt", "/-/commands/attempt", unused_body=400, needs="user"),
    Route("openapi", "/-/openapi.json", unused_body=405, needs="user"),
    Route("unknown", "/-/unknown", unused_body=404, needs="user"),
    *(Route(name, f"/-/{name}", unused_body=405) for name in ("metrics", "status", "status.txt")),
    *(Route(name, f"/-/{name}", unused_body=405, needs="nothing")
      for name in ("health", "live", "ready", "leader", "may-stop")),
)


@dataclass(frozen=True)
class Command:
    name: str  # with its subcommand, if any
    words: tuple  # a call with the right number of arguments
    is_admin: bool
    has_data: bool


def command_table(node):
    def leaves(entries):
        for _, entry in entries:
            name, arity, flags, first_key, _, _, categories, _, _, subcommands = (
                value for _, value in entry)
            yield from leaves(subcommands)
            if not subcommands:
                words = name.decode().split("|")
                marks = {mark for _, mark in flags + categories}
                yield Command(" ".join(words),
                              (*words, *[PLACEHOLDER] * (abs(int(arity)) - len(words))),
                              bool(marks & {b"admin", b"@admin"}),
                              b"write" in marks or (b"readonly" in marks and int(first_key) > 0))

    return list(leaves(node.call("COMMAND", "INFO")))


def check_hidden(reply):
    text = repr(reply).encode()
    assert not any(secret in text for secret in guards.SECRETS), f"bypassed: reveals {text[:200]}"


def check_refused(replies, refusal):
    """`replies` maps each call to what the node has answered."""
    check_hidden(replies)
    assert replies
    passed = {call: str(reply)[:150] for call, reply in replies.items()
              if not re.search(refusal, str(reply))}
    assert not passed, (f"bypassed: {len(passed)} of {len(replies)} calls are not refused, such as "
                        f"{list(passed.items())[:4]}")


class Trial:
    """One run of a cell. A subclass has a method for each of its columns."""

    def __init__(self, node, neighbours, row):
        self.node, self.neighbours, self.row = node, neighbours, row

    def send(self, parts, end, **manner):
        """Sends one request, and returns the reply up to `end`, or what precedes the close."""
        with self.node.connect(self.row.option) as connected:
            push([sender := Sender(connected, parts, **manner)], PATIENCE_S, 4 * PATIENCE_S)
            check_hidden(reply := sender.reply(end))
            return reply

    def hold(self, parts_of, count=CROWD, is_stranger=True, connect=None, **manner):
        """A crowd sends what the node takes, and stays until the neighbours have been served."""
        connect = connect or (lambda stack: stack.enter_context(self.node.connect(self.row.option)))
        memory, disk = -self.node.allocated_bytes(), -self.node.spilled_bytes()
        with contextlib.ExitStack() as stack:
            senders = []
            for number in range(count):
                # The node may close clients of the crowd, even during their handshake.
                with contextlib.suppress(ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError):
                    senders.append(Sender(connect(stack), parts_of(number), **manner))
            assert len(senders) >= count // 4, f"only {len(senders)} clients could connect"
            push(senders)
            self.neighbours.check_served()
            memory += self.node.allocated_bytes()
            disk += self.node.spilled_bytes()
        if is_stranger:
            assert memory <= MAX_STRANGER_MEMORY_BYTES and disk <= MAX_STRANGER_SPILLED_BYTES, (
                f"unbounded: strangers hold {memory // MB} MB in memory, {disk // MB} MB on disk")

    def flood_with(self, requests, end):
        """Pipelines the requests while it reads the replies, of which the last contains `end`."""
        before = self.node.log_lines()
        self.send(requests, end, persistent=True)
        lines = self.node.log_lines() - before
        assert lines <= MAX_FLOOD_LOG_LINES, f"unbounded: a stranger has caused {lines} log lines"


class RedisTrial(Trial):
    @staticmethod
    def columns(row):
        yield from ("oversized", "oversized-chunked", "oversized-stranger", "slow", "slow-stranger",
                    "no-login", "few-rights", "acl-direct", "acl-transaction", "acl-script",
                    "unread", "flood", "displacing")
        if row.option == "sentinel-port":
            yield from ("data-direct", "data-transaction", "data-script", "patterns", "channels",
                        "long-patterns", "names")

    def user(self, name="default"):
        return self.node.link(self.row.option, name, PASSWORD)

    def stranger(self):
        login = [guards.LOOKUP_PASSWORD] if self.row.sentinel == "password" else []
        return self.node.link(self.row.option, *login)

    def hold_as(self, login, parts_of, **manner):
        self.hold(parts_of, is_stranger=login == self.stranger,
                  connect=lambda stack: stack.enter_context(login()).socket, **manner)

    def check_too_large(self, login, *parts):
        """The node may close the connection, as Redis does."""
        with login() as link:
            push([sender := Sender(link.socket, itertools.chain(*parts))], PATIENCE_S,
                 4 * PATIENCE_S)
            reply = sender.reply(b"\r\n")
        assert reply[:1] in (b"", b"-"), f"bypassed: the reply is {reply[:100]}"

    @staticmethod
    def unfinished(size_bytes, *words):
        """A command whose last argument has that size, without the line end."""
        start = encode((*words, "")).removesuffix(b"$0\r\n\r\n")
        return itertools.chain([start + b"$%d\r\n" % size_bytes], filler(size_bytes))

    def oversized(self):
        self.check_too_large(self.user, self.unfinished(OVERSIZED_BYTES, "SET", "new"), [b"\r\n"])

    def oversized_chunked(self):
        """Many arguments are to RESP what chunks are to HTTP: no length announces the total."""
        count = OVERSIZED_BYTES // MB
        self.check_too_large(self.user, [b"*%d\r\n$5\r\nRPUSH\r\n$3\r\nnew\r\n" % (count + 2)],
                             itertools.repeat(b"$%d\r\n%s\r\n" % (MB, b"x" * MB), count))

    def oversized_stranger(self):
        self.check_too_large(self.stranger, self.unfinished(OVERSIZED_BYTES, "PING"), [b"\r\n"])
        self.check_too_large(self.stranger, filler(OVERSIZED_BYTES), [b"\r\n"])

    def slow(self):
        self.hold_as(self.user, lambda _: self.unfinished(HELD_BYTES, "SET", "new"))

    def hold_what_strangers_may(self):
        request = encode(["x" * STRANGER_WORD_BYTES] * STRANGER_WORDS)[:-2]
        self.hold_as(self.stranger, lambda _: [request], count=2 * CROWD)

    def slow_stranger(self):
        self.hold_what_strangers_may()
        self.hold_as(self.stranger, lambda _: self.unfinished(HELD_BYTES, "PING"))

    def displacing(self):
        """Strangers must not get a user closed who holds more memory than any one of them."""
        with self.node.link(self.node.main, PASSWORD) as link:
            link.pipeline(["MULTI", ("SET", "neighbour:large", b"x" * (MB // 2))])
            self.hold_what_strangers_may()
            try:
                reply = link.call("EXEC")
            except OSError as error:
                reply = error
        assert reply == ("*", (("+", b"OK"),)), f"neighbour: a user's transaction ends in {reply!r}"

    def no_login(self):
        def check(login, allowed):
            calls = [command.words for command in command_table(self.node)
                     if len(command.words) <= STRANGER_WORDS
                     and not re.fullmatch(allowed, command.name)]
            with login as link:
                # SHARDLINK is a login with a secret of its own.
                check_refused({call: link.call(*call) for call in (*calls, *DENIED_BY_ACL)},
                              "NOAUTH|has another link secret")
                check_hidden(link.pipeline(["INFO everything", "ROLE", "SENTINEL MASTERS"]))

        if self.row.sentinel != "none":
            check(self.node.link(self.row.option), LOGINS)
        if self.row.sentinel != "users":
            check(self.stranger(), f"{LOGINS}|{LOOKUPS}")

    def few_rights(self):
        with self.user("reader") as link:
            check_refused({"SET": link.call("SET", GUARDED_KEY, b"x" * HELD_BYTES)}, ACL_REFUSAL)
        self.check_too_large(lambda: self.user("reader"),
                             self.unfinished(OVERSIZED_BYTES, "SET", GUARDED_KEY), [b"\r\n"])

    def check_direct(self, user, calls, refusal):
        with self.user(user) as link:
            check_refused({call: link.call(*call) for call in calls}, refusal)

    def check_transaction(self, user, calls, refusal):
        with self.user(user) as link:
            replies = {call: link.pipeline(["MULTI", "APPEND new 1", call, "EXEC"])[2:]
                       for call in calls}
        check_refused(replies, f"({refusal}).*EXECABORT")

    def acl_direct(self):
        self.check_direct("limited", DENIED_BY_ACL, ACL_REFUSAL)

    def acl_transaction(self):
        self.check_transaction("limited", DENIED_BY_ACL, ACL_REFUSAL)

    def acl_script(self):
        self.check_direct("limited", in_scripts(DENIED_BY_ACL),
                          f"{ACL_REFUSAL}|{SENTINEL_REFUSAL}|read-only scripts")

    def data_calls(self):
        return [("GET", GUARDED_KEY), ("DEL", GUARDED_KEY), ("KEYS", "*"), ("SCAN", 0),
                *(command.words for command in command_table(self.node) if command.has_data)]

    def data_direct(self):
        self.check_direct("default", [*self.data_calls(), ("MONITOR",)], SENTINEL_REFUSAL)

    def data_transaction(self):
        self.check_transaction("default", self.data_calls(), SENTINEL_REFUSAL)

    def data_script(self):
        self.check_direct("default", in_scripts(DENIED_BY_ACL), SENTINEL_REFUSAL)

    def check_subscriptions(self, command):
        accepted, batch = 0, STRANGER_WORDS - 1
        with self.stranger() as link, contextlib.suppress(ConnectionError):
            while accepted <= MAX_STRANGER_SUBSCRIPTIONS:
                link.send([(command, *(f"*event-{accepted + n}*" for n in range(batch)))])
                if any(link.read()[0] == "-" for _ in range(batch)):
                    break
                accepted += batch
        assert accepted <= MAX_STRANGER_SUBSCRIPTIONS, (
            f"unbounded: {command} has accepted all {accepted} names of a stranger")
        assert accepted or self.row.sentinel == "users", "a lookup client cannot subscribe"

    def patterns(self):
        self.check_subscriptions("PSUBSCRIBE")

    def channels(self):
        self.check_subscriptions("SUBSCRIBE")

    def long_patterns(self):
        def requests(client):
            for number in range(HELD_BYTES // STRANGER_WORD_BYTES):
                name = f"*{client}-{number}".ljust(STRANGER_WORD_BYTES, "x")
                yield encode(("PSUBSCRIBE", name))

        self.hold_as(self.stranger, requests, persistent=True)

    def names(self):
        name = "x" * STRANGER_WORD_BYTES
        request = encode(("CLIENT", "SETNAME", name), ("CLIENT", "SETINFO", "LIB-NAME", name),
                         ("CLIENT", "SETINFO", "LIB-VER", name))
        self.hold_as(self.stranger, lambda _: [request], count=2 * CROWD, persistent=True)
        self.check_too_large(self.stranger, self.unfinished(HELD_BYTES, "CLIENT", "SETNAME"),
                             [b"\r\n"])

    def unread(self):
        requests = b"INFO\r\n" * 10_000
        self.hold_as(self.stranger, lambda _: itertools.repeat(requests, 50), count=CROWD // 4,
                     deaf=True)

    def flood(self):
        requests = encode("AUTH default wrong", "SENTINEL MASTERS", "GET guarded",
                          *(f"SENTINEL GET-MASTER-ADDR-BY-NAME name-{n}" for n in range(2)))
        self.flood_with([requests * FLOOD, encode("QUIT")], None)


def in_scripts(calls):
    return [(*runner, *call) for runner in RUNNERS for call in calls]


class RouteTrial(Trial):
    @staticmethod
    def columns(row):
        yield from ("oversized", "oversized-chunked", "slow", "slow-stranger", "no-login")
        if row.needs == "rights":
            yield "few-rights"
        if row.form:
            yield "switched-off"
            ways = {"single": ["direct"], "pipeline": ["direct", "transaction"],
                    "transaction": ["transaction"]}[row.form]
            yield from map("-".join, itertools.product(("acl", "admin"), (*ways, "script")))
        elif row.needs == "rights":
            yield "acl-direct"

    @property
    def target(self):
        return self.row.target or self.row.path

    def check_status(self, status, *expected):
        assert status in expected, (f"{'bypassed' if status < 300 else 'wrong refusal'}: "
                                    f"the status is {status}, not one of {expected}")

    def check_request(self, user, method, body, *expected, **headers):
        status, text = self.node.request(user, method, self.target, body, **headers)
        check_hidden(text)
        self.check_status(status, *expected)

    def check_upload(self, user, size_bytes, is_chunked, *expected):
        """The client reads the response only after it has written the whole body."""
        length = {} if is_chunked else {"Content-Length": size_bytes}
        self.check_request(user, self.row.upload, filler(size_bytes), *expected, **length)

    def upload(self, user, size_bytes, is_chunked):
        """A request without its last byte, or its last chunk."""
        if is_chunked:
            start = head(user, self.row.upload, self.target, Transfer_Encoding="chunked")
            return itertools.chain([start], guards.chunks(size_bytes))
        start = head(user, self.row.upload, self.target, Content_Length=size_bytes)
        return itertools.chain([start], filler(size_bytes - 1))

    def oversized(self, is_chunked=False):
        if not self.row.unused_body:
            return self.check_upload("default", OVERSIZED_BYTES, is_chunked, 413)
        # This client stops at an early response, as curl does, which saves most of the bytes.
        parts = itertools.chain(self.upload("default", OVERSIZED_BYTES, is_chunked),
                                [b"0\r\n\r\n" if is_chunked else b"x"])
        self.check_status(guards.status_of(self.send(parts, b"\r\n")), 413, self.row.unused_body)
        self.check_upload("default", LARGE_BYTES, is_chunked, 413, self.row.unused_body)

    def oversized_chunked(self):
        self.oversized(is_chunked=True)

    def slow(self, user="default"):
        self.hold(lambda number: self.upload(user, HELD_BYTES, is_chunked=number % 2),
                  is_stranger=user is None)

    def slow_stranger(self):
        self.slow(user=None)

    def no_login(self):
        is_open = self.row.needs == "nothing"
        for method in self.row.methods:
            self.check_request(None, method, None, 200 if is_open else 401)
        for user, is_chunked in (None, False), ("nobody", True):
            self.check_upload(user, LARGE_BYTES, is_chunked, *((405, 413) if is_open else (401,)))

    def few_rights(self):
        if self.row.form:  # Only the body names the commands.
            call = ("SET", GUARDED_KEY, "x" * HELD_BYTES)
            check_refused({"SET": self.post("reader", [call])}, ACL_REFUSAL)
            return self.check_upload("reader", LARGE_BYTES, False, 403, 413)
        expected = (403, 413, self.row.unused_body) if self.row.unused_body else (403,)
        for is_chunked in False, True:
            self.check_upload("reader", LARGE_BYTES, is_chunked, *expected)

    def switched_off(self):
        self.node.call("CONFIG", "SET", "http-commands", "no")
        try:
            self.check_upload("default", HELD_BYTES, True, 404)
            self.check_upload("default", OVERSIZED_BYTES, False, 404, 413)
        finally:
            if not self.node.has_died():
                self.node.call("CONFIG", "SET", "http-commands", "yes")

    def post(self, user, calls):
        body = json.dumps(calls[0] if self.row.form == "single" else calls)
        return self.node.request(user, "POST", self.target, body)[1]

    def check_calls(self, user, calls, refusal, in_transaction=False):
        def commands(call):
            if not in_transaction:
                return [call]
            if self.row.form == "pipeline":
                return [("MULTI",), call, ("EXEC",)]
            return [("APPEND", "new", 1), call]

        check_refused({call: self.post(user, commands(call)) for call in calls}, refusal)

    def acl_direct(self):
        if self.row.form:
            return self.check_calls("limited", DENIED_BY_ACL, ACL_REFUSAL)
        for method in self.row.methods:
            self.check_request("limited", method, None, 403)
        if not self.row.unused_body:
            body = "1" if "json" in self.target else f"http://{HOST}:{self.node.unused_port}"
            self.check_request("reader", self.row.upload, body, 403)

    def acl_transaction(self):
        self.check_calls("limited", DENIED_BY_ACL, ACL_REFUSAL, in_transaction=True)

    def acl_script(self):
        self.check_calls("limited", in_scripts(DENIED_BY_ACL), f"{ACL_REFUSAL}|read-only scripts")

    def admin_calls(self):
        slot = binascii.crc_hqx(GUARDED_KEY.encode(), 0) % 16384
        return [("CLUSTER", "FLUSHSLOT", slot),
                *(command.words for command in command_table(self.node) if command.is_admin)]

    def admin_direct(self):
        self.check_calls("default", self.admin_calls(), ADMIN_REFUSAL)

    def admin_transaction(self):
        self.check_calls("default", self.admin_calls(), ADMIN_REFUSAL, in_transaction=True)

    def admin_script(self):
        self.check_calls("default", in_scripts(self.admin_calls()),
                         f"{ADMIN_REFUSAL}|read-only scripts")


class HttpTrial(Trial):
    """What a stranger can do on the HTTP port before, or regardless of, a route."""

    @staticmethod
    def columns(_):
        return ("oversized-head", "oversized-trailer", "slow-heads", "unread", "flood")

    def check_too_large(self, start, piece):
        parts = itertools.chain([start], filler(OVERSIZED_BYTES, piece), [b"\r\n\r\n"])
        status = guards.status_of(self.send(parts, b"\r\n"))
        assert status in (400, 405, 413, 414, 431), f"bypassed: the status is {status}"

    def oversized_head(self):
        self.check_too_large(b"GET /", b"x" * MB)
        self.check_too_large(b"GET /-/live HTTP/1.1\r\n", b"If-Match: x\r\n" * 10_000)

    def oversized_trailer(self):
        start = head(None, "POST", "/-/live", Transfer_Encoding="chunked")
        self.check_too_large(start + b"0\r\n", b"Name: x\r\n" * 10_000)
        self.check_too_large(start + b"1;", b"x" * MB)

    def slow_heads(self):
        padding = "x" * HEAD_BYTES
        starts = (b"GET /" + padding.encode(), head(None, "GET", "/-/live", If_Match=padding)[:-2],
                  head(None, "GET", f"/-/live?{padding}", Content_Length=1))
        self.hold(lambda number: [starts[number % len(starts)]], count=HEAD_CROWD)

    def unread(self):
        requests = (head(None, "GET", "/-/live") + head(None, "GET", "/key")) * 1000
        self.hold(lambda _: itertools.repeat(requests, HELD_BYTES // len(requests)), deaf=True)

    def flood(self):
        requests = head("nobody", "GET", "/key") + head(None, "GET", "/-/live")
        self.flood_with([requests * FLOOD, head(None, "GET", "/-/live", Connection="close")], None)


class PeerTrial(Trial):
    """A client without the cluster secret. The port has neither users nor commands."""

    HELLO, FORWARD, UNKNOWN = 1, 4, 200
    # Raft, Forward, SnapshotOffer, SnapshotChunk, Change, Proof and PeerCall.
    MEMBERS_ONLY = (3, 4, 5, 6, 11, 17, 28)

    @staticmethod
    def columns(_):
        return ("oversized", "oversized-chunked", "slow-stranger", "no-login")

    def oversized(self):
        for kind in self.HELLO, self.FORWARD:
            header = guards.frame_header(kind, OVERSIZED_BYTES)
            self.send(itertools.chain([header], filler(OVERSIZED_BYTES)), None, persistent=True)

    def oversized_chunked(self):
        frames = guards.frame(self.UNKNOWN, b"x" * 4000) * 64
        self.send(filler(OVERSIZED_BYTES, frames), None, persistent=True)

    def slow_stranger(self):
        for size_bytes in 4000, HELD_BYTES:
            header = guards.frame_header(self.HELLO, size_bytes)
            self.hold(lambda _: itertools.chain([header], filler(size_bytes - 1)), count=2 * CROWD)

    def no_login(self):
        """The node must close each of these connections."""
        for request in (*map(guards.frame, self.MEMBERS_ONLY), encode(*DENIED_BY_ACL),
                        head(None, "DELETE", f"/{GUARDED_KEY}")):
            self.send([request], None)


@dataclass(frozen=True)
class Cell:
    row: Listener | Route
    transport: str
    column: str

    def __str__(self):
        prefix = "http:" if isinstance(self.row, Route) else ""
        return f"{prefix}{self.row.name}/{self.transport}/{self.column}"


def trial_of(row):
    if isinstance(row, Route):
        return RouteTrial
    return {"port": HttpTrial, "peer-listen": PeerTrial}.get(row.option, RedisTrial)


CELLS = [Cell(row, transport, column) for row in (*LISTENERS, *ROUTES)
         for transport in row.transports for column in trial_of(row).columns(row)]


def run(node, cell):
    before = node.state()
    node.reset_peak()
    with guards.Neighbours() as neighbours:
        neighbours.start(node)
        with repeating(neighbours.step):
            trial = trial_of(cell.row)(node, neighbours, cell.row)
            getattr(trial, cell.column.replace("-", "_"))()
            neighbours.check_served()
    assert (after := node.state()) == before, f"bypassed: the state is now {str(after)[:200]}"
    peak = node.peak_bytes()
    assert peak <= node.budget_bytes, f"over budget: the peak is {peak // MB} MB"
    return peak


def outcome_of(node, cell):
    """Whether the cell has passed, and a text to print."""
    began, lines = time.monotonic(), node.log_lines()
    try:
        return True, f"ok, peak {run(node, cell) // MB} MB, {time.monotonic() - began:.1f} s"
    except (AssertionError, OSError) as failure:
        text = str(failure) if isinstance(failure, AssertionError) else repr(failure)
        if node.has_died(within_s=0.5):
            text = f"killed: the exit status is {node.server.process.returncode}; {text}"
        else:  # A later cell must not pass because the data is already gone.
            node.call("DEL", "new")
            node.call("SET", GUARDED_KEY, guards.GUARDED_VALUE)
        count = min(3, node.log_lines() - lines)
        tail = node.server.log_tail(count).splitlines() if count else []
        return False, "\n    ".join([f"FAILED: {text}", *(line[:250] for line in tail)])


def failures_among(cells):
    """The cells need the same options, and share a node for as long as it lives."""
    failed, remaining = [], collections.deque(cells)
    while remaining:
        with guards.Node() as node:
            node.start(cells[0].transport == "tls", cells[0].row.sentinel)
            while remaining and not node.has_died():
                has_passed, text = outcome_of(node, cell := remaining.popleft())
                print(f"{cell} {text}\n", end="", flush=True)
                if not has_passed:
                    failed.append(str(cell))
    return failed


def selected_cells():
    if pattern := os.environ.get("CELLS"):
        return [cell for cell in CELLS if pattern == "all" or re.search(pattern, str(cell))]
    print(f"SEED={(seed := int(os.environ.get('SEED', 1)))}")
    sample = random.Random(seed).sample(CELLS, SAMPLE)
    # Few cells have this column, so a sample would rarely cover it.
    return sample + [cell for cell in CELLS
                     if re.search("redis/plain/displacing", str(cell)) and cell not in sample]


class PortGuardsCrossingTest(unittest.TestCase):
    def test_every_guard_holds_while_other_clients_are_served(self):
        cells = selected_cells()
        self.assertTrue(cells)
        by_node = collections.defaultdict(list)
        for cell in cells:
            by_node[cell.transport, cell.row.sentinel, type(cell.row)].append(cell)
        longest_first = sorted(by_node.values(), key=len, reverse=True)
        with concurrent.futures.ProcessPoolExecutor(int(os.environ.get("WORKERS", 4))) as pool:
            failed = sum(pool.map(failures_among, longest_first), [])
        print(f"{len(failed)} of {len(cells)} cells failed")
        self.assertEqual(failed, [])

    def test_every_listener_of_the_option_table_has_a_row(self):
        table = "".join(path.read_text() for path in (ROOT / "src").rglob("*.cc"))
        options = re.findall(r'\{"([a-z-]+)",\s*(?:\w+::)*k[A-Z]\w+,\s*[&\w]', table)
        rows = (ROOT / "src/config/option_rows.inc").read_text()
        options += re.findall(r'OPTION\(\w+, "([a-z-]+)"', rows)
        named = {name for name in options if re.search(r"(^|-)port$|socket|listen", name)}
        self.assertEqual(named - NOT_LISTENERS, {row.option for row in LISTENERS})

    def test_every_route_of_the_source_has_a_row(self):
        paths = set(json.loads((ROOT / "src/net/keys/openapi.json").read_text())["paths"])
        for pattern in "*.h", "*.cc":
            for source in (ROOT / "src").rglob(pattern):
                paths.update(re.findall(r'\bk\w+ =\s*"(/-/[^"]+)"', source.read_text()))
        without_constant = {"/{key}", "/-/status.txt", "/-/unknown"}
        self.assertEqual(paths | without_constant, {row.path for row in ROUTES})


if __name__ == "__main__":
    unittest.main()
