"""Waits for conditions. The deadline only ends a hung test, so it is generous."""

import time

import servers

PATIENCE_S = 120
POLL_S = 0.01


def until(condition, *, ignoring=(), explain=None, patience_s=PATIENCE_S):
    """Returns the first true result of `condition`.

    Exceptions of the classes in `ignoring` count as false. After the deadline, the failure shows
    the text from `explain`, or else the last result or exception.
    """
    deadline = time.monotonic() + patience_s
    while True:
        try:
            if last := condition():
                return last
        except ignoring as error:
            last = error
        if time.monotonic() > deadline:
            detail = explain() if explain else f"the last result was {last!r}"
            raise AssertionError(f"the condition did not hold within {patience_s} s: {detail}")
        time.sleep(POLL_S)


def leader_of(nodes):
    """Waits until exactly one of these running nodes calls itself the leader."""
    def sole_leader():
        leaders = [node for node in nodes
                   if "raft_role:leader" in servers.ask(node.port, "INFO raft", PATIENCE_S)]
        return leaders[0] if len(leaders) == 1 else None

    return until(sole_leader)


def until_writable(node):
    """Waits until a node that was paused takes a write, to the key `probe:write`.

    By then it has learned of its absence, and does not close the connections that are made later.
    """
    until(lambda: servers.ask(node.port, "SET probe:write 1") == "+OK", ignoring=ConnectionError,
          explain=node.log_tail)
