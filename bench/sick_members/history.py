"""What the clients did, and what follows from it.

Each key has one writer, which counts up and moves to a new key after a write of unknown outcome.
Such a history is linearizable exactly if no read is stale or from the future.
"""

import bisect
import itertools
import statistics
from collections.abc import Iterable
from dataclasses import dataclass

WINDOW_S = 0.5
STEADY_WINDOWS = 4


@dataclass
class Operation:
    member: int
    key: str
    value: int  # 0: the key did not exist
    began: float
    ended: float
    is_write: bool
    succeeded: bool = True


def violations(history: Iterable[Operation]) -> list[str]:
    found = []
    for key, group in itertools.groupby(sorted(history, key=lambda op: (op.key, op.ended)),
                                        lambda op: op.key):
        operations = list(group)
        sent = {0: 0.0} | {op.value: op.began for op in operations if op.is_write}
        answered = [op for op in operations if op.succeeded]
        ends = [op.ended for op in answered]
        highest: list[int] = [0]
        highest += itertools.accumulate((op.value for op in answered), max)
        for read in (op for op in answered if not op.is_write):
            if read.value < (least := highest[bisect.bisect_left(ends, read.began)]):
                found.append(f"member {read.member} read {read.value} from {key} after {least}")
            if sent.get(read.value, read.ended + 1) > read.ended:
                found.append(f"member {read.member} read {read.value} from {key} before its write")
    return found


def mean_latency_s(writes: Iterable[Operation], since: float, until: float) -> float:
    """Of the writes in flight during that time. It is infinite if one failed, or there was none."""
    during = [op for op in writes if op.ended > since and op.began < until]
    if not during or not all(op.succeeded for op in during):
        return float("inf")
    return statistics.fmean(op.ended - op.began for op in during)


def recovery_s(writes: list[Operation], onset: float, end: float, limit_s: float) -> float | None:
    """The time from `onset` until the latency stays within the limit for STEADY_WINDOWS windows."""
    for tenth in range(int((end - onset - STEADY_WINDOWS * WINDOW_S) * 10)):
        starts = (onset + tenth / 10 + window * WINDOW_S for window in range(STEADY_WINDOWS))
        if all(mean_latency_s(writes, start, start + WINDOW_S) <= limit_s for start in starts):
            return tenth / 10
    return None
