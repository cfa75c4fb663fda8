"""The descriptions that metaStore gives of its commands are its own: no summary, note of a key
specification or sentence of a HELP reply equals or nearly equals one of Redis or Valkey."""

import difflib
import re

from checks import Check, Failure
from command_info_check import ask, documentation, fields_of
from differential import Connection
from references import installed
from servers import HOST

# Two sentences are nearly equal if this share of their words is the same and in the same order,
MAX_SIMILARITY = 0.8
# or if they have this many consecutive words in common.
MAX_COMMON_RUN = 7
ARTICLES = {"a", "an", "the"}


def words_of(sentence):
    """Ignores case, punctuation, articles and the difference between "return" and "returns"."""
    words = re.findall(r"[a-z0-9]+", sentence.lower())
    return tuple(word.rstrip("s") for word in words if word not in ARTICLES)


def nearly_equal(ours, theirs):
    if len(set(ours) & set(theirs)) < min(len(set(ours)) // 2, MAX_COMMON_RUN // 2):
        return False
    matcher = difflib.SequenceMatcher(None, ours, theirs, autojunk=False)
    longest = max(block.size for block in matcher.get_matching_blocks())
    return matcher.ratio() >= MAX_SIMILARITY or longest >= MAX_COMMON_RUN


def help_paragraphs(connection, container):
    """The heading and the descriptions. Syntax is left out, since compatibility dictates it."""
    kind, lines = ask(connection, [[container, b"HELP"]])[0]
    if kind == "-":
        return []
    heading, *rest = [line.decode() for _, line in lines]
    prose = [line if re.match(r"\s+[^\s\[(<|]", line) and not re.search(r"> [|\[]|\] \[", line)
             else "\n" for line in rest]
    return [heading, *" ".join(prose).split("\n")]


def texts_of(connection):
    """Pairs of a command and a text that describes it."""
    docs = documentation(connection)
    infos = ask(connection, [[b"COMMAND", b"INFO", *docs]])[0][1]
    for (name, fields), (_, info) in zip(docs.items(), infos):
        if b"summary" in fields:
            yield name, fields[b"summary"][1].decode()
        for specification in map(fields_of, info[8][1]):
            if b"notes" in specification:
                yield name, specification[b"notes"][1].decode()
        if name + b"|help" in docs or name == b"debug":
            yield from ((name + b" help", text) for text in help_paragraphs(connection, name))


def sentences_of(server):
    """Maps the words of each sentence to its command and its text."""
    return {words_of(sentence): (name.decode(), " ".join(sentence.split()))
            for name, text in texts_of(Connection(f"{HOST}:{server.port}", server.name))
            for sentence in re.split(r"(?<=\.)\s+", text) if words_of(sentence)}


def reference_sentences(running, name, binary):
    """CLUSTER HELP needs cluster mode, and SENTINEL HELP needs a Sentinel."""
    (bus_port,) = running.ports(1)
    options = ["--enable-debug-command", "yes", "--cluster-enabled", "yes",
               "--cluster-port", str(bus_port)]
    started = [running.redis(f"wording-{name}", options, binary),
               running.sentinel(f"wording-{name}-sentinel", binary)]
    try:
        return {**sentences_of(started[0]), **sentences_of(started[1])}
    finally:
        running.stop(started)


def compare(node_and_servers):
    _, running = node_and_servers
    nodes = running.metastore(1, "wording", extra=["--cluster-enabled", "yes"])
    try:
        ours = sentences_of(nodes[0])
    finally:
        running.stop(nodes)
    lines = []
    for name, binary in installed().items():
        theirs = reference_sentences(running, name, binary)
        lines += [f"{command}: {text!r} resembles {name}'s {theirs[other][1]!r}"
                  for words, (command, text) in ours.items()
                  for other in theirs if nearly_equal(words, other)]
    if lines:
        raise Failure("\n".join(lines))


CHECK = Check("no summary, note or HELP sentence is that of Redis or Valkey", compare)
