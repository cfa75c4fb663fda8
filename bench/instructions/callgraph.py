"""Reads a dump that callgrind wrote with `--compress-strings=no`."""

import re
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from pathlib import Path

# Callgrind appends the depth to the name of a function that is called recursively.
RECURSION = re.compile(r"'\d+$")


@dataclass
class CallGraph:
    totals: Counter[str] = field(default_factory=Counter)  # by event, such as Ir or D1mr
    exclusive: Counter[str] = field(default_factory=Counter)  # instructions by function
    system_calls: Counter[str] = field(default_factory=Counter)  # by function
    # By callee, then by caller: the number of calls, and the instructions within them.
    calls: dict[str, Counter[str]] = field(default_factory=lambda: defaultdict(Counter))
    inclusive: dict[str, Counter[str]] = field(default_factory=lambda: defaultdict(Counter))

    def calls_into(self, group: re.Pattern[str]) -> int:
        """Calls from one function of the group to another do not count."""
        return sum(calls for callee, callers in self.calls.items() if group.match(callee)
                   for caller, calls in callers.items() if not group.match(caller))

    def top(self, count: int) -> list[tuple[str, int]]:
        merged: Counter[str] = Counter()
        for function, instructions in self.exclusive.items():
            merged[RECURSION.sub("", function)] += instructions
        return merged.most_common(count)


def read(*dumps: Path) -> CallGraph:
    """Returns the sum of the dumps."""
    graph = CallGraph()
    events: list[str] = []
    function = callee = ""
    follows_call = False
    for line in "".join(dump.read_text(errors="replace") for dump in dumps).splitlines():
        if line.startswith("events:"):
            events = line.split()[1:]
        elif line.startswith("fn="):
            function = line.removeprefix("fn=")
        elif line.startswith("cfn="):
            callee = line.removeprefix("cfn=")
        elif line.startswith("calls="):
            graph.calls[callee][function] += int(line.removeprefix("calls=").split()[0])
            follows_call = True
        elif line and line[0] in "0123456789+-*":
            # A position comes first, and trailing zeros are left out.
            costs = dict(zip(events, map(int, line.split()[1:])))
            if follows_call:
                graph.inclusive[callee][function] += costs.get("Ir", 0)
            else:
                graph.exclusive[function] += costs.get("Ir", 0)
                graph.system_calls[function] += costs.get("sysCount", 0)
                graph.totals.update(costs)
            follows_call = False
    return graph
