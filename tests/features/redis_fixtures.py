"""A data set with every type and encoding, and a server-independent description of a keyspace.

Run as a program (`make rdb-fixtures`), it has real servers write tests/rdb/testdata.
"""

import base64
import hashlib
import json
import shutil
import time

import servers
from support.clients import Client
from support.resp import dictionary

FIXTURES = servers.ROOT / "tests/rdb/testdata"
BINARIES = {
    "redis-7.0": "/usr/bin/redis-server",
    "redis-8.8": str(servers.ROOT / "build/peers/redis/bin/redis-server"),
    "valkey-9.1": str(servers.ROOT / "build/peers/valkey/bin/valkey-server"),
}
YEAR_2100_MS = 4102444800000
LIBRARY = "#!lua name=lib\nredis.register_function('answer', function() return 42 end)"
# Servers disagree on how a listpack stores an element of this size.
AMBIGUOUS = "a" * 16378


def fill(call):
    call("MSET int8 -5 int16 300 int32 -70000 int64 12345678901 empty", "", "", "no name")
    call("SET", b"binary\r\n\x00\xff", bytes(range(256)), "PXAT", YEAR_2100_MS)
    call("SET compressed", "abcdefg" * 3000)
    call("SETBIT bitmap 1000 1")
    call("PFADD hll a b c")
    call("RPUSH list a 1 -4000 70000 9000000 5000000000", "", AMBIGUOUS, *range(200))
    call("SADD intset 1 -2 5000000000")
    call("SADD set:small a 1")
    call("SADD set", *(f"m{i}" for i in range(150)))
    call("ZADD zset:small -inf a 1.5 b 3 c inf d")
    call("ZADD zset", *(part for i in range(150) for part in (i / 4, f"m{i}")))
    call("HSET hash:small a 1 b two")
    call("HSET hash long", "v" * 100, *range(300))
    call("PEXPIREAT hash", YEAR_2100_MS + 1)
    for i in range(1, 121):
        call(f"XADD stream {i}-{i % 3} f {i}", *(("g", "x") if i % 7 == 0 else ()))
    call("XADD stream 200-0 f", AMBIGUOUS)
    call("XGROUP CREATE stream group 0")
    for consumer in ("bob", "alice", "bob"):
        call(f"XREADGROUP GROUP group {consumer} COUNT 6 STREAMS stream >")
    call("XGROUP CREATECONSUMER stream group idle")
    call("XACK stream group 2-2")
    call("XDEL stream 50-2")
    call("XGROUP CREATE stream:empty group $ MKSTREAM")
    if has(call, "HPEXPIREAT"):
        for key, value in (("fields:small", "v"), ("fields", "v" * 100)):
            call(f"HSET {key} a 1 b 2 c", value)
            call(f"HPEXPIREAT {key} {YEAR_2100_MS} FIELDS 1 a")
            call(f"HPEXPIREAT {key} {YEAR_2100_MS + 7} FIELDS 1 c")
    if has(call, "XNACK"):
        call("XNACK stream group FAIL IDS 1 9-0")
        call("XNACK stream group FATAL IDS 1 4-1")
        # Messages expire by the time in their IDs.
        call(f"XADD produced {YEAR_2100_MS}-0 f v")
        call("XCFGSET produced IDMP-DURATION 500 IDMP-MAXSIZE 7")
        for message in ("p one", "p two", "q one"):
            call(f"XADD produced IDMP {message} * f v")
    call("FUNCTION LOAD", LIBRARY)
    call("SELECT 15")
    call("SET last database")
    call("SELECT 0")


def add_history(call):
    """Commands that give another result if keys expire while they are replayed."""
    call("SET renewed 1 PX 200")
    call("PEXPIREAT renewed", YEAR_2100_MS)
    call("SET persisted 1 PX 200")
    call("PERSIST persisted")
    call("SET lapsed 1 PX 200")
    call("INCR lapsed")
    call("EVAL", "redis.call('INCR', 'int8') redis.call('SPOP', 'set')", 0)
    call("XREADGROUP GROUP group carol COUNT 2 STREAMS stream >")
    call("XADD trimmed MAXLEN ~ 5 LIMIT 10 * f v")
    call("RENAME zset:small renamed")
    call("SWAPDB 15 3")
    if has(call, "XNACK"):
        call("XADD produced IDMP p three * f v")
        call("XADD produced IDMP p three * f v")


def has(call, command):
    return call("COMMAND INFO", command) != [None]


def stream_contents(call, key):
    info = dictionary(call("XINFO STREAM", key, "FULL", "COUNT", 0))
    contents = [info[name] for name in
                (b"entries", b"last-generated-id", b"max-deleted-entry-id", b"entries-added")]
    contents += [info.get(b"idmp-duration", 100), info.get(b"iids-tracked", 0)]
    for group in map(dictionary, info[b"groups"]):
        contents += [group[name] for name in
                     (b"name", b"last-delivered-id", b"entries-read", b"pending")]
        contents += [(one[b"name"], one[b"pending"])
                     for one in map(dictionary, group[b"consumers"])]
    return contents


def hash_contents(call, key):
    pairs = sorted(dictionary(call("HGETALL", key)).items())
    if not has(call, "HPEXPIRETIME"):
        return pairs, [-1] * len(pairs)
    return pairs, call("HPEXPIRETIME", key, "FIELDS", len(pairs), *(name for name, _ in pairs))


READERS = {
    "string": lambda call, key: call("GET", key),
    "list": lambda call, key: call("LRANGE", key, 0, -1),
    "set": lambda call, key: sorted(call("SMEMBERS", key)),
    "zset": lambda call, key: call("ZRANGE", key, 0, -1, "WITHSCORES"),
    "hash": hash_contents,
    "stream": stream_contents,
}


def describe(call):
    """Maps each key to its type, expiry time and a hash of its contents."""
    libraries = call("FUNCTION LIST WITHCODE")
    found = {"libraries": sorted(dictionary(one)[b"library_code"].decode() for one in libraries)}
    for db in reversed(range(16)):
        call("SELECT", db)
        for key in call("KEYS *"):
            kind = call("TYPE", key).decode()
            digest = hashlib.sha1(repr(READERS[kind](call, key)).encode()).hexdigest()[:12]
            found[f"{db} {key.decode('latin-1')}"] = f"{kind} {call('PEXPIRETIME', key)} {digest}"
    return found


def start_aof(call):
    call("CONFIG SET appendfsync always aof-timestamp-enabled yes appendonly yes")
    while b"aof_rewrite_in_progress:0" not in call("INFO persistence"):
        time.sleep(0.01)


def restore_commands(call):
    commands = [["FUNCTION RESTORE", call("FUNCTION DUMP")]]
    for db in (15, 0):
        call("SELECT", db)
        commands.append([f"SELECT {db}"])
        for key in sorted(call("KEYS *")):
            expiry = b"%d" % max(0, call("PEXPIRETIME", key))
            commands.append(["RESTORE", key, expiry, call("DUMP", key), b"ABSTTL"])
    return [[words, *(base64.b64encode(arg).decode() for arg in args)] for words, *args in commands]


def generate(running, name):
    # An LFU policy adds an opcode to each key.
    options = ["--enable-debug-command", "yes", "--maxmemory-policy", "allkeys-lfu"]
    call = Client(running.redis(name, options, BINARIES[name]))
    assert f"{name.replace('-', '_version:')}.".encode() in call("INFO server")
    source, target = running.directory / name, FIXTURES / name
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir(parents=True)
    fill(call)
    call("SAVE")
    shutil.copy(source / "dump.rdb", target)
    expected = {"dump.rdb": describe(call), "restore": restore_commands(call)}
    start_aof(call)
    add_history(call)
    shutil.copytree(source / "appendonlydir", target / "appendonlydir")
    time.sleep(0.3)
    call("DEBUG LOADAOF")
    expected["appendonlydir"] = describe(call)
    if has(call, "ARSET"):
        call("FLUSHALL")
        call("ARSET array 5 short 12 1.5", "long" * 10)
        call("ARINSERT array x")
        call("VADD vectors VALUES 2 1 2 element")
        call("SET plain value")
        call("SAVE")
        shutil.copy(source / "dump.rdb", target / "unsupported.rdb")
        expected["array"] = base64.b64encode(call("DUMP array")).decode()
    (target / "expected.json").write_text(json.dumps(expected, indent=1, sort_keys=True) + "\n")


if __name__ == "__main__":
    with servers.Servers() as all_servers:
        for server_name in BINARIES:
            generate(all_servers, server_name)
