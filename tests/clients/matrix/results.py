"""The cells of the matrix, their files in results/, and the rules by which a cell fails."""

import csv
import dataclasses
import fcntl

from libraries import EVENTS, LIBRARIES, MODES, SOURCES

KILL_TARGET_S = 3


@dataclasses.dataclass
class Cell:
    mode: str
    event: str
    library: str
    pause_s: float = 0.0
    failed: int = 0
    lost: int = 0
    doubled: int = 0
    late: int = 0
    stuck: int = 0  # 1 if writes still failed or waited at the end of the event
    silent: int = 0  # 1 if no message arrived until then, and 2 if none arrived afterwards either

    @property
    def key(self):
        return self.mode, self.event, self.library

    def __str__(self):
        words = ["stuck" if self.stuck else f"{self.pause_s:.1f}"]
        words += [f"{count} {name}" for name in ("failed", "lost", "doubled", "late")
                  if (count := getattr(self, name))]
        return ", ".join(words + [[], ["silent"], ["stays silent"]][self.silent])


def path_of(server):
    return SOURCES / "results" / f"{server.lower()}.csv"


def load(server):
    """Returns the recorded cells by their keys."""
    rows = path_of(server).read_text().splitlines()[1:] if path_of(server).exists() else []
    cells = [Cell(*row[:3], float(row[3]), *map(int, row[4:])) for row in csv.reader(rows)]
    return {cell.key: cell for cell in cells}


def record(server, cells):
    """Replaces these cells, and keeps the others."""
    with open(SOURCES / "results.py") as lock:  # several modes may run side by side
        fcntl.flock(lock, fcntl.LOCK_EX)
        _save(server, load(server) | {cell.key: cell for cell in cells})


def _save(server, merged):
    keys = [(mode, event, library) for mode in MODES for event in EVENTS for library in LIBRARIES]
    rows = [[field.name for field in dataclasses.fields(Cell)],
            *(dataclasses.astuple(merged[key]) for key in keys if key in merged)]
    path_of(server).write_text("".join(",".join(map(str, row)) + "\n" for row in rows))


def control_of(cell, controls):
    """Redis Cluster always has shards, so one run is the control of both modes."""
    key = cell.mode.replace("shards", "cluster"), cell.event, cell.library
    return controls.get(key) or Cell(*key, pause_s=float("inf"))


def faults(cell, control):
    """The reasons for which a cell of metaStore fails the test."""
    if cell.lost:
        yield "acknowledged writes are lost"
    if cell.stuck > control.stuck:
        yield "the client is stuck, but not on Redis"
    # A cluster client may subscribe on any node. Chance decides whether that is the one that hangs.
    by_chance = cell.event == "hang" and cell.mode not in ("address", "sentinel")
    if cell.silent > max(control.silent, by_chance):
        yield "the subscription is silent, but not on Redis"


def misses(cell, control):
    """The targets that a cell misses. They depend on the machine's load, and do not fail it."""
    if cell.event == "kill" and cell.pause_s > KILL_TARGET_S:
        yield f"the pause exceeds {KILL_TARGET_S} s"
    if cell.event == "kill" and cell.pause_s > control.pause_s:
        yield "the pause is longer than on Redis"
    if cell.event == "restart" and cell.failed:
        yield "commands failed in a rolling restart"
