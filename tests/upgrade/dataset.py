"""The data of the upgrade tests, and a description of it that any version must reproduce."""

import hashlib

from support.clients import Client

EXPIRE_AT_MS = 4_102_444_800_000  # 2100-01-01
DATABASES = (0, 1, 2)
# Elements per collection: up to 128 are packed into the key's record, more are spread over rows.
SIZES = {"packed": 5, "spread": 400}
SCRIPT = "return redis.call('INCR', KEYS[1])"
READS = {
    b"string": ("GET",),
    b"hash": ("HGETALL",),
    b"list": ("LRANGE", 0, -1),
    b"set": ("SMEMBERS",),
    b"zset": ("ZRANGE", 0, -1, "WITHSCORES"),
    b"stream": ("XRANGE", "-", "+"),
}


def values(prefix, size):
    """Commands that create one key of every type."""
    names = [f"m{i}" for i in range(size)]
    pairs = [word for pair in enumerate(names) for word in pair]
    yield "SET", f"{prefix}:string", bytes(range(256)) * 2 * size
    yield "SETBIT", f"{prefix}:bitmap", size * 1000, 1
    yield "PFADD", f"{prefix}:hll", *range(size * 10)
    yield "HSET", f"{prefix}:hash", *pairs
    yield "HPEXPIREAT", f"{prefix}:hash", EXPIRE_AT_MS + 1, "FIELDS", 1, 0
    yield "RPUSH", f"{prefix}:list", *names
    yield "RPUSH", f"{prefix}:edited-list", *names
    yield "LINSERT", f"{prefix}:edited-list", "BEFORE", names[size // 2], "inserted"
    yield "SADD", f"{prefix}:set", *names
    yield "SADD", f"{prefix}:intset", *range(size)
    yield "ZADD", f"{prefix}:zset", *pairs
    yield "ZINCRBY", f"{prefix}:zset", 2.5, "m1"
    yield "GEOADD", f"{prefix}:geo", *(word for i in range(size) for word in (i / 10, i / 20, i))
    stream = f"{prefix}:stream"
    yield "EVAL", "for i=1,ARGV[1] do redis.call('XADD',KEYS[1],i,'f',i) end", 1, stream, size
    yield "XGROUP", "CREATE", stream, "group", 0
    yield "XREADGROUP", "GROUP", "group", "consumer", "COUNT", 3, "STREAMS", stream, ">"
    yield "XACK", stream, "group", 1
    yield "XDEL", stream, 4
    for kind in ("string", "hash", "list", "set", "zset", "stream"):
        yield "COPY", f"{prefix}:{kind}", f"{prefix}:{kind}:ttl"
        yield "PEXPIREAT", f"{prefix}:{kind}:ttl", EXPIRE_AT_MS + size
    yield "COPY", f"{prefix}:set", f"{prefix}:deleted"
    yield "DEL", f"{prefix}:deleted"


def write(node, name):
    """Adds a user, a function and keys, all named after `name`."""
    call = Client(node)
    # An ACL change flushes the state, so only what follows it can be left in the log's tail.
    call("ACL", "SETUSER", name, "on", ">password", f"~{name}:*", "+get", "(~other:* +set)")
    call("FUNCTION", "LOAD",
         f"#!lua name={name}\nredis.register_function('{name}', function() return '{name}' end)")
    call("SET", "reference", 1, "PXAT", EXPIRE_AT_MS)
    for form, size in SIZES.items():
        for command in values(f"{name}:{form}", size):
            call(*command)
    call("EVALSHA", call("SCRIPT", "LOAD", SCRIPT), 1, f"{name}:counter")
    call("MULTI")
    call("INCR", f"{name}:counter")
    call("SPOP", f"{name}:spread:set", 3)
    call("EXEC")
    call("COPY", f"{name}:counter", name, "DB", 1)
    call("SWAPDB", 1, 2)


def describe_key(call, key, reference_ms):
    def expiry(at_ms):
        return None if at_ms < 0 else at_ms - reference_ms

    kind = call("TYPE", key)
    command, *arguments = READS[kind]
    content = hashlib.sha256(repr(call(command, key, *arguments)).encode()).hexdigest()[:16]
    facts = [kind, call("OBJECT", "ENCODING", key), content, expiry(call("PEXPIRETIME", key))]
    if kind == b"hash":
        facts += map(expiry, call("HPEXPIRETIME", key, "FIELDS", 2, 0, 1))
    if kind == b"stream":
        facts += [call("XINFO", "GROUPS", key), call("XPENDING", key, "group")]
    return facts


def describe(node):
    """What clients can read, as a map of strings.

    Expiry times are relative to that of the key "reference": a node may shift them all when its
    clock is behind the one that wrote the data.
    """
    call = Client(node)
    facts = {"script": call("SCRIPT", "EXISTS", hashlib.sha1(SCRIPT.encode()).hexdigest()),
             "functions": call("FUNCTION", "LIST", "WITHCODE"), "users": call("ACL", "LIST")}
    for name in {user.decode() for user in call("ACL", "USERS")} - {"default"}:
        as_user = Client(node, username=name, password="password")
        facts[f"user {name}"] = as_user("GET", f"{name}:counter")
        facts[f"function {name}"] = call("FCALL", name, 0)
    reference_ms = call("PEXPIRETIME", "reference")
    for db in DATABASES:
        call("SELECT", db)
        facts[f"db{db}"] = call("DBSIZE")
        for key in call("KEYS", "*"):
            facts[f"db{db} {key.decode()}"] = describe_key(call, key, reference_ms)
    return {name: repr(fact) for name, fact in facts.items()}
