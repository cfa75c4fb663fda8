"""Waits for conditions. The deadline only ends a hung test, so it is generous."""

import time

import servers

PATIENCE_S = 120
POLL_S = 0.01


def until(condition, what="the condition", *, ignoring=(), explain=None, patience_s=PATIENCE_S,
          poll_s=POLL_S):
    """Returns the first true result of `condition`.

    Exceptions of the classes in `ignoring` count as false. After the deadline, the failure names
    `what`, and shows the text from `explain`, or else the last result or exception.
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
            raise AssertionError(f"waited {patience_s} s in vain for {what}: {detail}")
        time.sleep(poll_s)


def leader_of(nodes, patience_s=PATIENCE_S):
    """Waits until exactly one of these running nodes calls itself the leader."""
    def sole_leader():
        leaders = [node for node in nodes
                   if "raft_role:leader" in servers.ask(node.port, "INFO raft", patience_s)]
        return leaders[0] if len(leaders) == 1 else None

    return until(sole_leader, "a leader", patience_s=patience_s)


def by_role(nodes, patience_s=PATIENCE_S):
    """The leader, and then the other nodes in their order."""
    leader = leader_of(nodes, patience_s)
    return [leader, *(node for node in nodes if node is not leader)]


def until_writable(node):
    """Waits until a node that was paused takes a write, to the key `probe:write`.

    By then it has learned of its absence, and does not close the connections that are made later.
    """
    until(lambda: servers.ask(node.port, "SET probe:write 1") == "+OK", ignoring=ConnectionError,
          explain=node.log_tail)
