"""The recorded costs per command, and the builds to which they apply."""

import json
import platform
import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from .client import Failed

PATH = Path(__file__).with_name("budgets.json")
TOLERANCE_PERCENT = 2  # of instructions
# Of the other figures: halfway between the budget and one more per log entry.
TOLERANCE_PER_ENTRY = 0.5
RECORD = "make instructions ARGS='--no-caches --record'"
# g++ writes its version into the .comment section of a binary, and so does clang.
COMPILER = re.compile(rb"GCC: \([^\0]*|clang version \d")
DEBIAN_12_COMPILER = b"GCC: (Debian 12.2.0-14"

Figures = Mapping[str, float]  # by unit


def why_not_applicable(binary: Path) -> str | None:
    # Valgrind presents the same processor on every host with AVX2, so libraries pick the same code.
    if platform.machine() != "x86_64" or "avx2" not in Path("/proc/cpuinfo").read_text().split():
        return "the budgets apply only to x86-64 with AVX2"
    compilers = COMPILER.findall(binary.read_bytes())
    if not compilers or not all(name.startswith(DEBIAN_12_COMPILER) for name in compilers):
        return "the budgets apply only to a server built with Debian 12's g++ 12"
    return None


def read(names: Iterable[str]) -> dict[str, Figures]:
    budgets = recorded()
    if missing := [name for name in names if name not in budgets]:
        raise Failed(f"{PATH} has no budget for {', '.join(missing)}; run {RECORD}")
    return budgets


def recorded() -> dict[str, Figures]:
    return dict(json.loads(PATH.read_text())) if PATH.exists() else {}


def record(figures: Mapping[str, Figures]) -> None:
    """Loads that were not counted keep their budgets."""
    PATH.write_text(json.dumps({**recorded(), **figures}, indent=2) + "\n")


def exceeded(figures: Figures, budget: Figures) -> list[str]:
    """The units in which a load is over budget. A figure without a budget has one of zero."""
    return [unit for unit, figure in figures.items() if figure > limit(unit, budget.get(unit, 0))]


def limit(unit: str, budget: float) -> float:
    if unit == "instructions":
        return budget * (100 + TOLERANCE_PERCENT) / 100
    return budget + TOLERANCE_PER_ENTRY
