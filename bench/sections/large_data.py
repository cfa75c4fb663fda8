"""Data of many times a node's memory, next to Kvrocks. The rows are in size/rows.py.

Unlike in other sections, the servers do not alternate. Each row and side is a part that runs alone,
and its data is deleted before the next one starts. A server that fails is a result of its part.
"""

import shutil
from functools import partial
from typing import Any

import lab
import measure
from page import Page
from parts import Part
from size import report
from size.rows import KVROCKS, METASTORE, ROWS, SIDES, SIZES, SMALL_MEMORY_MB, whole_commands
from size.systems import Kvrocks, Limits, MetaStore, System
from size.trial import Data, Trial

TITLE = "Large data"
SPACE_FACTOR = 1.6  # for the logs, and for overwritten values that await compaction
SYSTEMS: dict[str, type[System]] = {METASTORE: MetaStore, KVROCKS: Kvrocks}


def check_requirements(setup: lab.Setup, name: str, side: str, data: Data) -> None:
    if side == KVROCKS and not lab.PEERS[lab.KVROCKS].exists():
        raise measure.Failed(f"{lab.PEERS[lab.KVROCKS]} is missing. Run `make bench-size`.")
    needed = SPACE_FACTOR * ROWS[name].copies * data.bytes
    if (free := shutil.disk_usage(setup.directory).free) < needed:
        raise measure.Failed(
            f"the row {name} needs {report.gigabytes(needed)}, but {setup.directory} has "
            f"{report.gigabytes(free)} free. Pass another --dir, or --size {ROWS[name].keys}=N.")


def measure_part(setup: lab.Setup, name: str, side: str, sizes: dict[str, int]) -> dict[str, Any]:
    row, title = ROWS[name], f"{name}, {SIDES[side]}"
    data = Data(sizes["keys"], row.value, row.value_bytes)
    check_requirements(setup, name, side, data)
    with Limits(sizes["memory_mb"]) as limits, setup.lab() as servers:
        figures: dict[str, Any] = {**sizes, "value_bytes": data.value_bytes,
                                   "pair_bytes": data.pair_bytes, "cgroup": limits.available}
        try:
            system = SYSTEMS[side](servers, limits, row.nodes, row.options.get(side, ()))
            row.measure(Trial(title, system, setup, data, figures))
        # A server that does not start raises RuntimeError, and a wait that expires AssertionError.
        except (measure.Failed, OSError, RuntimeError, AssertionError) as error:
            figures["failure"] = ("The kernel killed it at its memory limit." if limits.oom_kills()
                                  else str(error).partition("\n")[0])
            print(f"size: {title}: FAILED: {figures['failure']}\n{error}",
                  *(server.log_tail() for server in servers.all), sep="\n", flush=True)
    return figures


def parts(setup: lab.Setup) -> list[Part]:
    scaled, found = setup.sized(SIZES), []
    for name, row in ROWS.items():
        # --quick scales the data, but not the limits.
        memory_mb = (setup.sizes.get(row.memory, SIZES[row.memory]) if row.memory else
                     SMALL_MEMORY_MB)
        sizes = {"keys": whole_commands(scaled[row.keys]), "memory_mb": memory_mb}
        if name == "growth":
            sizes["overwrite_s"] = scaled["size-seconds"]
        wanted = name in setup.rows if setup.rows else not row.optional
        found += [Part(name, side, sizes, partial(measure_part, setup, name, side, sizes),
                       selected=wanted and setup.side in ("", side), ours=side == METASTORE,
                       optional=row.optional) for side in row.sides]
    return found


def render(figures: dict[str, Any], page: Page) -> None:
    report.render(figures, page)
