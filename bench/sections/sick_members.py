"""What a member that is half connected or throttled does to the others, next to etcd."""

import json
import subprocess
import sys
from typing import Any

from driver import ROOT
from lab import Setup
from page import Page

TITLE = "Sick members"
SECONDS = 15
FAULTS = {"mtu": "Packets above 1,400 bytes are lost",
          "connection": "Its busiest connection stalls",
          "one-way": "It cannot connect to the others",
          "loss": "15 % of its packets are lost",
          "cpu": "It runs for 10 ms of every 100"}


def run(setup: Setup) -> dict[str, Any]:
    command = [sys.executable, str(ROOT / "bench/sick_members/trials.py"),
               "--seconds", str(SECONDS),
               *(["--faults", "mtu", "--roles", "leader"] if setup.quick else [])]
    output = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
    return {"trials": [json.loads(line) for line in output.splitlines()]}


def cells(trial: dict[str, Any]) -> list[str | float]:
    wrong = [f"{trial[field]} wrongly {outcome}" for field, outcome in
             (("falsely_ready", "ready"), ("falsely_unready", "unready")) if trial[field]]
    recovery_s = trial["recovery_s"]
    return [f"over {SECONDS - 2}" if recovery_s is None else f"{recovery_s:.1f}",
            ", ".join(wrong) or "right"]


def render(figures: dict[str, Any], page: Page) -> None:
    trials = figures["trials"]
    page.text(f"""Three members with default options run in network namespaces, and one of them has
        a fault for {SECONDS} s. On each member, one client writes 3 KB and another reads, with a
        pause of 10 ms and a timeout of 1 s. The time is that until the mean latency of writes on
        the two other members stays within twice its earlier value for 2 s. At the end, `/-/ready`
        or etcd's `/health` should fail on exactly the members whose writes fail or take ten times
        as long. Each row is one trial. All {sum(one['operations'] for one in trials):,} operations
        were checked for linearizability, with {sum(len(one['violations']) for one in trials)}
        violations.""")
    page.table(["Fault", "Member", "metaStore, s", "Its probes", "etcd, s", "Its probes"],
               [[FAULTS[ours["fault"]], ours["role"], *cells(ours), *cells(theirs)]
                for ours, theirs in zip(trials[::2], trials[1::2])])
