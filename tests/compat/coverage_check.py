"""Every command, subcommand and option of the references exists, unless it is out of scope."""

import re

from checks import Check, Failure
from command_info_check import documentation, names_of, tokens_of
from differential import Connection
from references import installed
from servers import HOST

# Arrays and vector sets.
EXCLUDED_GROUPS = {b"array", b"module"}
# Modules, and commands that assign slots, move them or manage the cluster bus.
EXCLUDED = re.compile(
    rb"module\|(load|loadex)|trimslots|cluster\|((add|del)slots(range)?|flushslots?|setslot"
    rb"|syncslots|.*migrat.*|bumpepoch|set-config-epoch|meet|forget|replicate|reset)")


def missing(reference, tested):
    theirs, ours = documentation(reference), documentation(tested)
    known = names_of(tested)
    for name in sorted(names_of(reference)):
        if EXCLUDED.fullmatch(name) or theirs[name][b"group"][1] in EXCLUDED_GROUPS:
            continue
        if name not in known:
            yield name
        elif options := tokens_of(theirs[name]) - tokens_of(ours[name]):
            yield b" ".join([name, *sorted(options)])


def compare(node_and_servers):
    node, running = node_and_servers
    lines = []
    for name, binary in installed().items():
        server = running.redis(f"coverage-{name}", binary=binary)
        try:
            pair = (Connection(f"{HOST}:{each.port}", each.name) for each in (server, node))
            lines += [f"{name} has {what.decode()}" for what in missing(*pair)]
        finally:
            running.stop([server])
    if lines:
        raise Failure("\n".join(lines))


CHECK = Check("no command or option of Redis or Valkey is missing", compare)
