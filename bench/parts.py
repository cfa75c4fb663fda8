"""Stores the parts of a long section separately, so that they can be measured in separate runs.

The name of a part's file includes its sizes. A small trial therefore does not replace the figures
of the full size, and a page never compares sides that had different sizes.
"""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Result = dict[str, Any]  # figures, and the conditions under which they were measured


@dataclass(frozen=True)
class Part:
    row: str
    side: str
    sizes: Mapping[str, int]
    measure: Callable[[], dict[str, Any]]
    selected: bool  # by --rows and --side
    ours: bool  # It measures metaStore, so its commit and build matter.
    optional: bool = False

    def path(self, directory: Path) -> Path:
        return directory / f"{'-'.join(map(str, [self.row, self.side, *self.sizes.values()]))}.json"


def store(part: Part, result: Result, directory: Path) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    part.path(directory).write_text(json.dumps(result, indent=1))


def combine(parts: Sequence[Part], directory: Path) -> Result | None:
    """The result of all stored parts, with figures by row and side, or None if there is none."""
    stored = [(part, json.loads(part.path(directory).read_text())) for part in parts
              if part.path(directory).exists()]
    if not stored:
        return None
    figures: dict[str, dict[str, Any]] = {}
    for part, result in stored:
        figures.setdefault(part.row, {})[part.side] = result["figures"]
    results = [result for _, result in stored]
    ours = [result for part, result in stored if part.ours] or results
    seconds = sum(result["seconds"] for result in results)
    return {
        **max(results, key=lambda result: str(result["date"])), "figures": figures,
        "seconds": seconds, "busy_before": max(result["busy_before"] for result in results),
        "busy_during": sum(each["busy_during"] * each["seconds"] for each in results) / seconds,
        **{key: " and ".join(dict.fromkeys(result[key] for result in ours))
           for key in ("source", "build")}}
