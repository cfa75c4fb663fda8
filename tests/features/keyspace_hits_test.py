"""keyspace_hits and keyspace_misses equal those of Redis 8.8 for every command, and each route
counts a command once, on the node that answers it."""

import contextlib
import shlex
import unittest
import urllib.error
import urllib.request

from command_info_check import documentation, fields_of
from differential import Connection
from servers import HOST, Servers
from slow_disk_support import SlowDiskTest
from support.clients import Client
from support.references import current_redis
from support.waiting import PATIENCE_S, leader_of, until

# Creates a key for the commands of a group or prefix. Every name and number in it is 1.
FILL = {
    "string": ["SET {} 1"], "hash": ["HSET {} 1 1"], "list": ["RPUSH {} 1"], "set": ["SADD {} 1"],
    "sorted-set": ["ZADD {} 1 1"], "geo": ["GEOADD {} 1 1 1"], "hyperloglog": ["PFADD {} 1"],
    "stream": ["XADD {} 2 1 1", "XGROUP CREATE {} 1 0"], "sort": ["RPUSH {} 1"],
    "sort_ro": ["RPUSH {} 1"], "json": ["JSON.SET {} $ [1]"], "bf": ["BF.ADD {} 1"],
}
# A command is sent with its required arguments, made from COMMAND DOCS. These lines take their
# place, for commands that need other values or whose options change what they look up.
LINES = """
set: a 1 | a 1 GET | a 1 NX | a 1 XX GET | a 1 IFEQ 1 | a 1 IFEQ 2 GET
getex: a | a EX 100 | a PERSIST
delex: a | a IFEQ 1
mget exists touch del sinter sunion sdiff pfcount pfmerge: a | a b | a a | a none b
sinterstore sunionstore sdiffstore: a b | a a b | a none b
zunion zinter zdiff zintercard sintercard: 1 a | 2 a b | 2 a a | 3 a none b
zunionstore zinterstore zdiffstore: a 1 b | a 2 a b | a 2 none b
bitop: AND a b | OR a a b | NOT a b
bitfield: a GET u8 0 | a SET u8 0 1
bitfield_ro: a GET u8 0
copy: a b | a b REPLACE | a none
sort: a | a STORE b | a BY none* GET text* GET #
sort_ro: a | a BY text* GET none*->f
georadius: a 1 1 1 km | a 1 1 1 km STORE b
georadiusbymember: a 1 1 km | a 1 1 km STORE b
geosearch: a FROMMEMBER 1 BYRADIUS 1 km
geosearchstore: a b FROMMEMBER 1 BYRADIUS 1 km
zrangebylex zrevrangebylex zlexcount zremrangebylex: a - +
blpop brpop bzpopmin bzpopmax: a 0.001
brpoplpush: a b 0.001
blmove: a b LEFT LEFT 0.001
blmpop: 0.001 1 a LEFT
bzmpop: 0.001 1 a MIN
xadd: a * 1 1
xsetid: a 3
xcfgset: a IDMP-DURATION 1
xidmprecord: a 1 1 2-0
xgroup|create: a 2 0
xread: STREAMS a 0 | COUNT 1 STREAMS a b 0 0 | STREAMS a $
xreadgroup: GROUP 1 1 STREAMS a > | GROUP 1 1 STREAMS a b 0 0
eval eval_ro: "return redis.call('TYPE', KEYS[1])" 1 a | "return 1" 1 a
restore restore-asking: a 0 "\x00\xc0\x01\x09\x00\xf6\x8a\xb6\x7a\x85\x87\x72\x4d" REPLACE
pfdebug: ENCODING a
migrate: 127.0.0.1 {port} a 1 1000 REPLACE
json.get json.mget json.type: a $
"""
# The calls that differ on purpose, as docs/using/compatibility.md states, and what they count here
# on existing keys, missing keys and keys of the wrong type.
ONE_KEY = [(1, 0), (0, 1), (1, 0)]
DIFFERENCES = {
    # Redis looks these keys up twice.
    "xread STREAMS a 0": ONE_KEY,
    "xread STREAMS a $": ONE_KEY,
    "xread COUNT 1 STREAMS a b 0 0": [(2, 0), (0, 2), (1, 0)],
    "xreadgroup GROUP 1 1 STREAMS a >": ONE_KEY,
    "xreadgroup GROUP 1 1 STREAMS a b 0 0": [(2, 0), (0, 1), (1, 0)],
    # Redis counts no miss for the comparison, and can count it in addition to GET.
    "set a 1 IFEQ 1": ONE_KEY,
    "set a 1 IFEQ 2 GET": ONE_KEY,
    "migrate 127.0.0.1 PORT a 1 1000 REPLACE": [(0, 0)] * 3,
}
SCRIPT = "redis.call('GET', KEYS[1]) redis.call('HGETALL', KEYS[2]) return 1"


def counters(client):
    fields = dict(line.split(b":", 1) for line in client("INFO stats").splitlines() if b":" in line)
    return int(fields[b"keyspace_hits"]), int(fields[b"keyspace_misses"])


def required(arguments, keys):
    """The words of the shortest valid call."""
    for argument in map(fields_of, arguments):
        if ("+", b"optional") in argument.get(b"flags", ("*", ()))[1]:
            continue
        kind = argument[b"type"][1]
        if b"token" in argument:
            yield argument[b"token"][1].decode()
        if kind in (b"block", b"oneof"):
            yield from required(argument[b"arguments"][1][:1 if kind == b"oneof" else None], keys)
        elif kind != b"pure-token":
            yield next(keys) if kind == b"key" else "1"


def listed_lines(port):
    lines = {}
    for row in LINES.format(port=port).strip().split("\n"):
        names, calls = row.split(": ", 1)
        for name in names.split():
            lines[name] = [shlex.split(call) for call in calls.split(" | ")]
    return lines


def measure(client, fill, words):
    """The hits, misses and reply of one command, with the keys a and b made by `fill`."""
    setup = ["FLUSHALL", "SET text1 1", *(line.format(key) for key in "ab" for line in fill)]
    client.send_all([(line,) for line in setup])
    for _ in setup:
        client.read()
    client("CONFIG RESETSTAT")
    reply = client(words[0], *(word.encode("latin-1") for word in words[1:]))
    return counters(client), reply


class EveryCommandTest(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(Servers())
        (cls.node,) = cls.servers.metastore()
        cls.ours = cls.enterClassContext(Client(cls.node, errors_as_text=True))

    def calls(self, target_port):
        """Each command that can reach a key, with its calls and the lines that create its keys."""
        connection = Connection(f"{HOST}:{self.node.port}", "metaStore")
        self.addCleanup(connection.socket.close)
        lines = listed_lines(target_port)
        for name, docs in sorted(documentation(connection).items()):
            name = name.decode()
            info = self.ours("COMMAND INFO", name)[0]
            flags, key_specs = set(info[2]), info[8]
            if b"pubsub" in flags:
                continue
            if not key_specs and (b"admin" in flags or not flags & {b"readonly", b"write"}):
                continue
            arguments = docs.get(b"arguments", ("*", ()))[1]
            calls = lines.get(name) or [list(required(arguments, iter("abc")))]
            fill = FILL.get(name.split(".")[0]) or FILL.get(docs[b"group"][1].decode())
            yield name, [[name.replace("|", " "), *call] for call in calls], fill or FILL["string"]

    def test_the_counters_equal_those_of_redis(self):
        reference = self.servers.redis(binary=current_redis())
        target = self.servers.redis("target", binary=current_redis())
        theirs = self.enterContext(Client(reference, errors_as_text=True))
        known = {name.decode() for name in theirs("COMMAND LIST")}
        different, in_redis, compared = {}, {}, 0
        for name, calls, fill in self.calls(target.port):
            if name not in known:
                continue
            compared += 1
            wrong = FILL["hash" if fill == FILL["string"] else "string"]
            for words in calls:
                expected, counted = ([measure(client, lines, words) for lines in (fill, [], wrong)]
                                     for client in (theirs, self.ours))
                # A call that is refused for its arguments would compare nothing.
                self.assertNotRegex(str(expected), "syntax|number of arg|not an int", words)
                expected, counted = ([pair for pair, _ in each] for each in (expected, counted))
                if counted != expected:
                    call = " ".join(words).replace(str(target.port), "PORT")
                    different[call], in_redis[call] = counted, expected
        self.assertGreater(compared, 200)
        self.assertEqual(different, DIFFERENCES, f"Redis counts {in_redis}")

    def test_reads_of_modules_and_our_own_count_like_those_of_redis(self):
        for name, calls, fill in self.calls(target_port=0):
            info = self.ours("COMMAND INFO", name)[0]
            if name.startswith(("json.", "bf.", "revision")) and b"readonly" in info[2] and info[8]:
                with self.subTest(name):
                    self.assertEqual(measure(self.ours, fill, calls[0])[0], (1, 0))
                    self.assertEqual(measure(self.ours, [], calls[0])[0], (0, 1))


class RoutesTest(unittest.TestCase):
    """The client is a follower's."""

    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(Servers())
        cls.nodes = cls.servers.metastore(3)
        leader = leader_of(cls.nodes)
        cls.nodes.sort(key=lambda node: node is leader)

    def setUp(self):
        self.client, *self.others = (self.enterContext(Client(node)) for node in self.nodes)
        self.run_all("FLUSHALL", "SET k v", ("SET large", "x" * (1 << 20)),
                     "XGROUP CREATE s g 0 MKSTREAM")

    def run_all(self, *commands):
        self.client.send_all([(each,) if isinstance(each, str) else each for each in commands])
        return [self.client.read() for _ in commands]

    @contextlib.contextmanager
    def counts(self, hits, misses):
        for client in (self.client, *self.others):
            client("CONFIG RESETSTAT")
        yield
        self.assertEqual(counters(self.client), (hits, misses))
        for other in self.others:
            other("SET applied 1")
            self.assertEqual(counters(other), (0, 0))

    def test_writes_that_read(self):
        with self.counts(3, 1):
            self.run_all("GETEX k EX 100", "SET k w GET", "GETDEL k", "GETSET k v")

    def test_conditions(self):
        revision = self.client("REVISION k")
        with self.counts(1, 1):
            self.run_all(f"IFREV k {revision} SET k w", "IFREV none 0 SET a 1")

    def test_reads_in_the_log_and_deferred_ones(self):
        with self.counts(4, 3):
            self.run_all("SET a 1", "GET k", "HGETALL none", "MGET large none k",
                         ("EVAL_RO", SCRIPT, 2, "k", "none"))

    def test_trials_that_answer_and_trials_that_fail(self):
        with self.counts(1, 20):
            for _ in range(20):
                self.client("GETDEL queue")
            self.others[0]("SET queue 1")
            self.client("GETDEL queue")

    def test_scripts(self):
        for name in ("EVAL", "EVAL_RO"):
            with self.subTest(name), self.counts(10, 10):
                for _ in range(10):
                    self.client(name, SCRIPT, 2, "k", "none")

    def test_a_long_script_that_starts_again_on_another_thread(self):
        with self.counts(1, 0):
            self.client("EVAL_RO", "redis.call('GET', 'k') for i = 1, 5e6 do end", 0)

    def test_transactions(self):
        for other in ("PING", "SET a 1", "CLIENT ID"):
            with self.subTest(other), self.counts(2, 1):
                self.run_all("WATCH k", "MULTI", "GET k", other, "MGET large none", "EXEC")

    def test_streamed_replies(self):
        with self.counts(4, 2):
            self.client("MGET none large large k none large")

    def test_keymiss_events_add_nothing(self):
        self.client("CONFIG SET notify-keyspace-events Em")
        self.addCleanup(self.client, "CONFIG SET notify-keyspace-events", "")
        self.enterContext(Client(self.nodes[0]))("SUBSCRIBE __keyevent@0__:keymiss")
        with self.counts(0, 3):
            self.client("GET none")
            self.run_all("MULTI", "SET a 1", "GET none", "EXEC", "GET none")

    def test_a_blocked_command_counts_once(self):
        watcher = self.enterContext(Client(self.nodes[0]))
        for line, push, hits in (("XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XADD s * f v", 1),
                                 ("XREAD BLOCK 0 STREAMS s $", "XADD s * f v", 1),
                                 ("BLPOP list 0", "RPUSH list x", 0)):
            with self.subTest(line), self.counts(hits, 0):
                self.client.send(line)
                until(lambda: b"blocked_clients:1" in watcher("INFO clients"))
                self.others[0](push)
                self.client.read()
        with self.counts(0, 1):
            self.client("XREAD BLOCK 1 STREAMS none 0")

    def test_http(self):
        def request(path, method="GET", body=None):
            url = f"http://{HOST}:{self.nodes[0].http_port}{path}"
            with contextlib.suppress(urllib.error.HTTPError):
                urllib.request.urlopen(urllib.request.Request(url, body, method=method),
                                       timeout=PATIENCE_S).close()

        with self.counts(1, 1):
            request("/page", "PUT", b"v")
            request("/page")
            request("/none")

    def test_a_replay_counts_nothing(self):
        self.run_all("GETEX k EX 100", "GETDEL none", ("EVAL", SCRIPT, 2, "k", "none"))
        self.servers.kill(self.nodes[0])
        self.nodes[0] = self.servers.restart(self.nodes[0])
        client = self.enterContext(Client(self.nodes[0]))
        client("SET applied 1")
        self.assertEqual(counters(client), (0, 0))


class DiskTest(SlowDiskTest):
    def test_commands_that_need_the_disk_count_once(self):
        for words, expected in ((("MGET", "none", "k1", "k2"), (2, 1)),
                                (("HGETALL", "hash"), (1, 0)),
                                (("GET", "long"), (1, 0)), (("GETEX", "k3", "EX", 100), (1, 0)),
                                (("EVAL_RO", SCRIPT, 2, "k4", "hash"), (2, 0)),
                                (("EVAL", SCRIPT, 2, "k4", "hash"), (2, 0))):
            with self.subTest(words), Client(self.node) as client:
                self.empty_caches()
                client("CONFIG RESETSTAT")
                client(*words)
                self.assertEqual(counters(client), expected)
                self.assertGreater(self.disk.reads, 0)


if __name__ == "__main__":
    unittest.main()
