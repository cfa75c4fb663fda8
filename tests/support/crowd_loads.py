"""What a crowd can ask for. Each operation stores its data, and makes the client with a number."""

from random import Random

from support.crowd import Client
from support.resp import encode, read_until

# The clients share as many keys as hold this much.
DATA_BYTES = 64 << 20


def bulk(value):
    return b"$%d\r\n%s\r\n" % (len(value), value)


def call(wire, *words):
    kind, reply = wire.call(*words)
    assert kind != "-", f"{words[0]}: {reply}"
    return reply


class Get:
    can_be_uncached = True

    def __init__(self, node, size, clients, is_cached):
        self.node, self.clients, self.is_cached = node, clients, is_cached
        self.value = Random(size).randbytes(size)
        self.keys = 1 if is_cached else min(clients, DATA_BYTES // size)
        self.expected = self.reply()

    def prepare(self, wire):
        for number in range(self.keys):
            call(wire, *self.store(self.key(number)))

    def trigger(self, wire):
        """Runs beside the crowd."""

    def check(self, wire):
        """Runs after the crowd has finished."""

    def client(self, number):
        return Client(self.node.port, [encode(self.command(self.key(number)))], self.expected)

    def key(self, number):
        return f"key{number % self.keys}"

    def store(self, key):
        return "SET", key, self.value

    def command(self, key):
        return "GET", key

    def reply(self):
        return bulk(self.value)


class Fields(Get):
    """A streamed reply with one large element. Its many arguments also start a dry run."""

    def store(self, key):
        return "HSET", key, "body", self.value, "name", key

    def command(self, key):
        return "HMGET", key, "body", "missing"

    def reply(self):
        return b"*2\r\n" + bulk(self.value) + b"$-1\r\n"


class Range(Get):
    """A streamed reply with many small elements."""

    def elements(self):
        return [self.value[at:at + 1000] for at in range(0, len(self.value), 1000)]

    def store(self, key):
        return "RPUSH", key, *self.elements()

    def command(self, key):
        return "LRANGE", key, 0, -1

    def reply(self):
        return encode(self.elements())


class Search(Fields):
    def prepare(self, wire):
        call(wire, *"FT.CREATE names PREFIX 1 key SCHEMA name TAG".split())
        super().prepare(wire)

    def command(self, key):
        return ("FT.AGGREGATE", "names", "@name:{%s}" % key, "LOAD", 1, "@body")

    def reply(self):
        return b"*2\r\n:1\r\n" + encode(("body", self.value))

    def check(self, wire):
        call(wire, "FT.DROPINDEX", "names")


class Script(Get):
    def command(self, key):
        return "EVAL", "redis.call('INCR', 'runs') return redis.call('GET', KEYS[1])", 1, key

    def check(self, wire):
        assert int(call(wire, "GET", "runs")) == self.clients


class ReadScript(Get):
    def command(self, key):
        return "EVAL_RO", "return redis.call('GET', KEYS[1])", 1, key


class Set(Get):
    can_be_uncached = False

    def prepare(self, wire):
        pass

    def client(self, number):
        head = b"*3\r\n" + bulk(b"SET") + bulk(b"key%d" % number)
        return Client(self.node.port, [head, self.expected], b"+OK\r\n")

    def check(self, wire):
        assert int(call(wire, "DBSIZE")) == self.clients
        for number in range(0, self.clients, 10):
            assert call(wire, "GET", f"key{number}") == self.value, "a value has changed"


class Publish(Get):
    can_be_uncached = False

    def client(self, number):
        client = Client(self.node.port, [], self.expected)
        client.socket.sendall(encode("SUBSCRIBE news"))
        read_until(client.socket, b":1\r\n")
        return client

    def reply(self):
        return encode(("message", "news", self.value))

    def trigger(self, wire):
        assert int(call(wire, "PUBLISH", "news", self.value)) == self.clients


class Patterns(Publish):
    """Each client has a pattern of its own, so no two get the same bytes."""

    def client(self, number):
        pattern = f"new[s{number}]"
        client = Client(self.node.port, [], encode(("pmessage", pattern, "news", self.value)))
        client.socket.sendall(encode(("PSUBSCRIBE", pattern)))
        read_until(client.socket, b":1\r\n")
        return client


class Pop(Get):
    """Jobs arrive while the clients wait. Uncached jobs have been waiting for the clients."""

    def push(self, wire):
        for _ in range(self.clients):
            call(wire, "RPUSH", "jobs", self.value)

    def prepare(self, wire):
        if not self.is_cached:
            self.push(wire)

    def trigger(self, wire):
        if self.is_cached:
            self.push(wire)

    def command(self, key):
        return "BLPOP", "jobs", 0

    def reply(self):
        return encode(("jobs", self.value))


class HttpGet(Get):
    def client(self, number):
        path = ("/", "/-/keys/")[number % 2] + self.key(number)
        request = f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n"
        return Client(self.node.http_port, [request.encode()], self.value, status=200)


class HttpPut(Set):
    def client(self, number):
        head = (f"PUT /key{number} HTTP/1.1\r\nHost: localhost\r\n"
                f"Content-Length: {len(self.value)}\r\n\r\n")
        return Client(self.node.http_port, [head.encode(), self.value], b"", status=204)


OPERATIONS = (Get, Fields, Range, Search, Script, ReadScript, Set, Publish, Patterns, Pop,
              HttpGet, HttpPut)
