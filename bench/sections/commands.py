"""The CPU time of every command next to Redis. bench/sweep/loads.txt has the loads."""

from statistics import geometric_mean
from typing import Any

import measure
from lab import ONE, REDIS, Setup
from page import Page, number, versus
from sweep import costs, table
from sweep.session import MAX_DEPTH

TITLE = "Every command"


def run(setup: Setup) -> dict[str, Any]:
    every = table.read()
    unmeasured = costs.unmeasured_commands(setup, every)
    rows, failures = costs.sweep(setup, every, every.loads)
    if failures:
        raise measure.Failed("\n".join(failures))
    print(f"commands: {costs.summary(rows)}", flush=True)
    return {"rows": rows, "unmeasured": len(unmeasured),
            "measured": len({name for load in every.loads for name in load.commands})}


def render(figures: dict[str, Any], page: Page) -> None:
    rows = figures["rows"]
    ratios = {name: costs.ratio(row) for name, row in rows.items()}
    ranked = sorted(ratios, key=ratios.__getitem__, reverse=True)
    above = [name for name in ranked if ratios[name] > costs.TARGET]
    mean = number(geometric_mean(ratios.values()))
    page.text(f"""{len(rows)} loads cover {figures['measured']} commands and subcommands, with
        typical values and, where size matters, with large ones. Each figure is the server's CPU
        time per call, in pipelines of up to {MAX_DEPTH} calls on one connection. Both servers sync
        every write. [The table of loads](../../bench/sweep/loads.txt) has the data, and gives the
        reason for each of the {figures['unmeasured']} commands that are left out. Most of those are
        for clusters, or are missing from this build of Redis.""")
    page.text(f"""In the geometric mean, one node needs {mean} times the CPU time of Redis.
        {len(above)} of the loads need more than {costs.TARGET} times.""")
    if above:
        reasons = {load.name: load.reason for load in table.read().loads}
        page.table(["Load", "Redis, CPU µs", "metaStore", "Ratio", "Reason"],
                   [[name, *versus(rows[name], REDIS, ONE, "cpu_us"), reasons.get(name)]
                    for name in above])
    page.headline(
        f"CPU time per command, one node / Redis (lower is better); geometric mean of {len(rows)}",
        f"{mean}; {len(above)} above {costs.TARGET}; worst {number(ratios[ranked[0]])}, "
        f"{ranked[0]}")
