"""Redis 7.0 or Valkey as the reference: where they differ from Redis 8.8, which metaStore follows."""

import re

NUMBER = re.compile(rb"-?[0-9]+(\.[0-9]+)?(e[+-]?[0-9]+)?")
DIGEST = re.compile(rb"[0-9a-f]{40}")  # of DEBUG, which has the digits of scores in it
LINE_OF_OBJECT = re.compile(rb"Value at:.*")
COUNTERS = {("$", b"entries-read"), ("$", b"lag")}
ENCODINGS = {b"listpack", b"quicklist", b"hashtable"}


def is_older(connection):
    """Whether it is a Redis before 8.8, such as a distribution's. All are treated like 7.0."""
    text = connection.call("INFO", "server")[1]
    version = tuple(map(int, re.search(rb"redis_version:(\d+)\.(\d+)", text).groups()))
    return version < (8, 8) and not is_valkey(connection)


def is_valkey(connection):
    return b"valkey_version:" in connection.call("INFO", "server")[1]


def older_differs(command):
    """Whether the command may have another effect or reply in Redis 7.0 or 8.0."""
    words = [word.upper() for word in command]
    pairs = list(zip(words, words[1:]))
    if words[0].startswith((b"Z", b"GEO", b"EVAL")) and b" 1" in words:  # Redis 8.0 refuses the space
        return True
    if b"LREM" in words and b"-9223372036854775808" in words:  # Redis 8.0 refuses this count
        return True
    if words[0] in (b"BITCOUNT", b"BITPOS"):  # it accepts an invalid range for a missing key
        bounds = b" ".join([b"", *words[2 if words[0] == b"BITCOUNT" else 3:]])
        return not re.fullmatch(rb"(( 0| -?[1-9][0-9]{0,9}){2}( BIT| BYTE)?)?", bounds)
    if words[0].startswith((b"EVAL", b"FCALL")) and {b"BITCOUNT", b"BITPOS", b"BLOCK"} & set(words):
        return True
    if words[0] == b"SET":  # it stores a key whose expiry time has passed
        return any(len(time) < {b"EXAT": 10, b"PXAT": 13}.get(unit, 0) for unit, time in pairs)
    return (b"RETRYCOUNT", b"9223372036854775807") in pairs  # its count overflows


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
    return kind, LINE_OF_OBJECT.sub(b"", value)
