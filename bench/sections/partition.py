"""The writes that a network partition loses, as counted by `make demo`."""

from dataclasses import asdict
from typing import Any

import demo
from lab import Setup
from page import Page

TITLE = "Network partition"


def run(_: Setup) -> dict[str, Any]:
    return {name: asdict(outcome) for name, outcome in demo.outcomes()}


def render(figures: dict[str, Any], page: Page) -> None:
    page.text("""[`make demo`](../../examples/README.md#the-partition-demo) cuts a primary off from
        the other servers, but not from its writer, and counts the acknowledged writes that the new
        primary lacks. The second row is Redis with `min-replicas-to-write 1` and a lag of 1 s.
        Redis can keep writing because its old primary keeps acknowledging. Each run ends half a
        second after the failover, so the number of acknowledged writes is not a throughput.""")
    page.table(["System", "Acknowledged", "Lost", "Longest pause, s", "Failover, s"],
               [[name, one["acknowledged"], one["lost"], one["pause_s"], one["failover_s"]]
                for name, one in figures.items()])
