"""What the two servers say of their commands: COMMAND INFO, the arguments of COMMAND DOCS, what redis-cli
makes of these, COMMAND GETKEYS and GETKEYSANDFLAGS of every command that both know."""

import random
import re

from checks import SEED, Check, Failure, output_of
from differential import Connection
from generators.older import is_older
from servers import HOST

# Field of COMMAND INFO's reply -> its name. Flags, categories, tips and specifications are sets.
FIELDS = {1: "arity", 2: "flags", 3: "first key", 4: "last key", 5: "step", 6: "categories",
          7: "tips", 8: "key specifications"}
# What Redis 7.2 changed of many commands: not compared with an older server, nor are arguments.
CHANGED = {"arity", "flags", "categories", "tips"}
# Commands that Redis 8 changed in ways that would restrict existing programs (subscribing counts
# against maxmemory), or that concern loading a file at start-up. WAITAOF is refused in scripts.
# The flag `blocking` is for commands that wait for keys.
OTHER_FLAGS = [(rb"[ps]?subscribe", {b"denyoom"}), (rb"wait(aof)?", {b"blocking"}),
               (rb"cluster\|.*", {b"loading"}), (rb"waitaof", {b"noscript"})]
# These accept more arguments than in Redis. MIGRATE has no keys unless its options are valid.
# CLUSTER SETSLOT is refused whatever its arguments.
OTHER_SYNTAX = {b"script|debug", b"replicaof", b"slaveof", b"migrate", b"cluster|setslot"}
# Their keys are described differently by Redis 7.0, or by the security updates of distributions.
CHANGED_KEYS = {b"pfmerge", b"sinterstore", b"zrank", b"zrevrank", b"georadius", b"georadiusbymember",
                b"xread", b"xreadgroup"}

# Words that decide where keys are, and others.
WORDS = [b"STORE", b"STOREDIST", b"STREAMS", b"LIMIT", b"GET", b"BY", b"WEIGHTS", b"AGGREGATE", b"COUNT",
         b"BLOCK", b"GROUP", b"LEFT", b"WITHSCORES", b"KEYS", b"REPLACE", b"DB", b"SET", b"INCRBY", b"u8",
         b"EX", b"0", b"1", b"2", b"3", b"-1", b"x", b"9999999999", b"key", b"other", b"{tag}1", b""]
CALLS = 150  # of each command
BATCH = 500


def ask(connection, commands):
    """The replies, pipelined."""
    replies = []
    for i in range(0, len(commands), BATCH):
        connection.send(commands[i:i + BATCH])
        replies += [connection.read() for _ in commands[i:i + BATCH]]
    return replies


def without_order(reply):
    """Sets come as lists, maps as lists of pairs in turn."""
    kind, value = reply
    if isinstance(value, tuple):
        return "*", tuple(sorted((without_order(item) for item in value), key=repr))
    return kind, value


def without_notes(specifications):
    """The notes of key specifications are prose, which each server words itself."""
    return [{name: without_order(value) for name, value in fields_of(each).items()
             if name != b"notes"} for each in specifications[1]]


def names_of(connection):
    return {name for _, name in ask(connection, [[b"COMMAND", b"LIST"]])[0][1]}


def info_differences(reference, node, names, skipped):
    ours, theirs = (ask(connection, [[b"COMMAND", b"INFO"] + names])[0][1] for connection in (node, reference))
    for name, (_, a), (_, b) in zip(names, theirs, ours):
        ignored = {("+", flag) for commands, flags in OTHER_FLAGS for flag in flags
                   if re.fullmatch(commands, name)}
        for i, field in FIELDS.items():
            if field in ("flags", "categories") and set(a[i][1]) ^ set(b[i][1]) <= ignored:
                continue
            if field == "key specifications" and without_notes(a[i]) == without_notes(b[i]):
                continue
            if field not in skipped and without_order(a[i]) != without_order(b[i]):
                yield f"{name.decode()}: {field}: redis-server {a[i]!r}, metaStore {b[i]!r}"


def key_calls(rng, names, arities):
    """Each command with arguments among which there may be keys, and words that say where."""
    for name in names:
        words = name.split(b"|")
        least = abs(arities[name])
        for _ in range(CALLS):
            # Sometimes too few, and more than the fixed number.
            size = max(len(words), least - 1 + rng.randrange(1 if least > 1 else 2, 8))
            if rng.randrange(4) == 0:
                size = max(len(words), least + rng.randrange(-1, 2))
            yield [rng.choice([b"GETKEYS", b"GETKEYSANDFLAGS"]), *words] + [
                rng.choice(WORDS) for _ in range(size - len(words))]


def key_differences(reference, node, names, seed, older):
    infos = ask(reference, [[b"COMMAND", b"INFO"] + names])[0][1]
    arities = {name: int(info[1][1][1]) for name, info in zip(names, infos)}
    calls = [[b"COMMAND"] + call for call in key_calls(random.Random(seed), names, arities)]
    for call, a, b in zip(calls, ask(reference, calls), ask(node, calls)):
        if a != b and without_order(a) != without_order(b):
            if older and a[0] == b[0] == "-":
                continue
            yield f"{b' '.join(call)!r}: redis-server {a!r}, metaStore {b!r}"


def fields_of(reply):
    """A map, which comes as a list of keys and values in turn."""
    items = reply[1]
    return {key: value for (_, key), value in zip(items[::2], items[1::2])}


def documentation(connection):
    """The fields of COMMAND DOCS by the name of each command and subcommand."""
    found = {}
    maps = ask(connection, [[b"COMMAND", b"DOCS"]])
    while maps:
        for name, docs in fields_of(maps.pop()).items():
            found[name] = fields_of(docs)
            if b"subcommands" in found[name]:
                maps.append(found[name][b"subcommands"])
    return found


def arguments_of(fields):
    """The list of arguments, each with its fields in any order."""
    if b"arguments" not in fields:
        return []
    arguments = [fields_of(argument) for argument in fields[b"arguments"][1]]
    return [{name: arguments_of(argument) if name == b"arguments" else without_order(value)
             for name, value in argument.items() if name not in (b"deprecated_since", b"summary")}
            for argument in arguments]


def tokens_of(fields):
    """The keywords among the arguments, at any depth."""
    tokens = {fields[b"token"][1].upper()} if b"token" in fields else set()
    for argument in fields.get(b"arguments", ("*", ()))[1]:
        tokens |= tokens_of(fields_of(argument))
    return tokens - {b"", b'""'}


def documentation_differences(theirs, ours, extended):
    for name in sorted(theirs.keys() & ours.keys()):
        for field in (b"group", b"since"):
            if theirs[name][field] != ours[name][field]:
                yield (f"{name.decode()}: {field.decode()}: redis-server {theirs[name][field]!r}, "
                       f"metaStore {ours[name][field]!r}")
        a, b = arguments_of(theirs[name]), arguments_of(ours[name])
        if a != b and name not in extended:
            yield f"{name.decode()}: arguments: redis-server {a!r}, metaStore {b!r}"


def help_texts(server, groups):
    """The syntax that redis-cli shows of each command: that of `help`, and the hint while one types."""
    typed = b"".join(b"help @%s\n" % group for group in groups)
    shown = output_of(["redis-cli", "-h", HOST, "-p", server.port], typed)
    return dict(re.findall(rb"\x1b\[1m(.*?)\x1b\[0m \x1b\[90m(.*?)\x1b\[0m", shown))


def help_differences(reference, node, groups, extended):
    theirs, ours = (help_texts(server, groups) for server in (reference, node))
    if b"SET" not in theirs:
        yield "redis-cli shows no help"
    for name in sorted(theirs.keys() & ours.keys()):
        if theirs[name] != ours[name] and name.lower().replace(b" ", b"|") not in extended:
            yield f"help {name.decode()}: redis-server {theirs[name]!r}, metaStore {ours[name]!r}"


def compare(node_and_servers):
    node, running = node_and_servers
    server = running.redis("reference-info")
    seed = SEED
    try:
        reference, tested = (Connection(f"{HOST}:{each.port}", each.name) for each in (server, node))
        theirs, ours = names_of(reference), names_of(tested)
        older = is_older(reference)
        both = sorted(theirs & ours - OTHER_SYNTAX - (CHANGED_KEYS if older else set()))
        their_docs, our_docs = documentation(reference), documentation(tested)
        groups = {docs[b"group"][1] for docs in their_docs.values()}
        different = list(info_differences(reference, tested, both, CHANGED if older else ()))
        if not older:
            # These also take options of Valkey or of metaStore.
            extended = {name for name in both if tokens_of(our_docs[name]) > tokens_of(their_docs[name])}
            extended |= OTHER_SYNTAX
            different += documentation_differences(their_docs, our_docs, extended)
            different += help_differences(server, node, sorted(groups), extended)
        leaves = [name for name in both if not any(other.startswith(name + b"|") for other in both)]
        different += key_differences(reference, tested, leaves, seed, older)
        if different:
            raise Failure(f"seed {seed}\n" + "\n".join(different))
    finally:
        running.stop([server])


CHECK = Check("COMMAND INFO, DOCS and GETKEYS as redis-server answers them", compare)
