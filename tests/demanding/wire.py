"""A client for heavy loads, which returns errors as values and reports a stall as a hang."""

from support import resp, waiting

# A connection that makes no progress for this long hangs.
STALL_S = 90


class Error(str):
    """An error reply."""


def converted(reply):
    kind, value = reply
    if kind in "+-":
        return (Error if kind == "-" else str)(value.decode(errors="replace"))
    if isinstance(value, tuple):
        return list(map(converted, value))
    return int(value) if kind == ":" else value


class Wire(resp.Wire):
    def __init__(self, node, pause_s=0):
        super().__init__(node, STALL_S, pause_s)

    def read(self):
        return converted(super().read())


def call(node, *command):
    with Wire(node) as wire:
        return wire.call(*command)


def info(node):
    return resp.info_texts(node, "everything", timeout_s=STALL_S)


def until(wanted, what):
    return waiting.until(wanted, what, patience_s=STALL_S)
