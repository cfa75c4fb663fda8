"""Redis 7.0 as the reference: what it says in another way than 7.2, which metaStore follows."""

import re

NUMBER = re.compile(rb"-?[0-9]+(\.[0-9]+)?(e[+-]?[0-9]+)?")
DIGEST = re.compile(rb"[0-9a-f]{40}")  # of DEBUG, which has the digits of scores in it
LINE_OF_OBJECT = re.compile(rb"Value at:.*")
COUNTERS = {("$", b"entries-read"), ("$", b"lag")}
ENCODINGS = {b"listpack", b"quicklist", b"hashtable"}


def is_older(connection):
    text = connection.call("INFO", "server")[1]
    return re.search(rb"redis_version:(\d+)\.(\d+)", text).groups() < (b"7", b"2")


def is_valkey(connection):
    return b"valkey_version:" in connection.call("INFO", "server")[1]


def alike(reply):
    """The reply in a form that both versions have: without the digits of scores, the encodings, the words of
    errors and the counters of groups."""
    kind, value = reply
    if isinstance(value, tuple):
        # What a group has not read is counted otherwise where entries were deleted.
        return kind, tuple(("$", b"") if i > 0 and value[i - 1] in COUNTERS else alike(item)
                           for i, item in enumerate(value))
    if value is None:
        return reply
    if kind == "-" or value.startswith(b"ERR "):  # which a script may return as a string
        return kind, value.split(b" ")[0]
    if NUMBER.fullmatch(value) and kind in "$,":
        return kind, float(value)
    if DIGEST.fullmatch(value) or value in ENCODINGS:
        return kind, b""
    return kind, LINE_OF_OBJECT.sub(b"", value).replace(b"Prints this help.", b"Print this help.")
