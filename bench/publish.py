"""Replaces sections of the results page and keeps the others.

The page itself is the record of earlier runs. Each section has a chapter under its title, and rows
that start with its name in the summary at the top and in the last table.
"""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path

import front_page
from page import Cell, Page, table, wrap

INTRODUCTION = """`make bench` generates this page; do not edit it.
    [Performance](../operating/performance.md) explains the method and its limits. A figure such as
    246k (231–250k) is the median of several rounds, in thousands, with their lowest and highest."""
SUMMARY_HEADER = ("Section", "Measure", "Result")
RUNS_TITLE = "This run"
RUNS_HEADER = ("Section", "Date", "Commit", "Build", "Machine", "Seconds", "Other work, cores",
               "Warning")
RUNS_TEXT = """Sections can be measured separately. Other work is what the rest of the machine used
    before and during a section, including the kernel's own threads."""


def rows_by_section(text: str) -> dict[str, list[Sequence[Cell]]]:
    rows: dict[str, list[Sequence[Cell]]] = {}
    for name, cells in re.findall(r"^\| `([\w-]+)` \| (.*) \|$", text, re.M):
        rows.setdefault(name, []).append(cells.split(" | "))
    return rows


class ResultsPage:
    def __init__(self, directory: Path, titles: Mapping[str, str]) -> None:
        """Reads the page in `directory`, if any. `titles` has every section by name, in order."""
        self.path, self.titles = directory / "results.md", titles
        text = self.path.read_text() if self.path.exists() else ""
        head, *parts = re.split(r"^## (.*)\n", text, flags=re.M)
        self.chapters = {title: body.strip() for title, body in zip(parts[::2], parts[1::2])}
        self.headlines = rows_by_section(head)
        self.runs = rows_by_section(self.chapters.get(RUNS_TITLE, ""))
        self.plots: dict[str, str] = {}

    def replace(self, name: str, section: Page, run: Sequence[str]) -> None:
        """`run` has the cells of RUNS_HEADER after the first."""
        self.chapters[self.titles[name]] = "\n\n".join(section.blocks)
        self.headlines[name] = list(section.headlines)
        self.runs[name] = [run]
        self.plots |= section.plots

    def write(self, conditions: str, readme: Path | None = None) -> None:
        """Also deletes the plots that the page no longer shows."""
        summary = self._summary(conditions)
        chapters = [f"## {title}\n\n{self.chapters[title]}" for title in self.titles.values()
                    if title in self.chapters]
        text = "\n\n".join(["# Benchmark results", wrap(INTRODUCTION), summary, *chapters,
                            f"## {RUNS_TITLE}", wrap(RUNS_TEXT),
                            self._table(RUNS_HEADER, self.runs)])
        self.path.write_text(text + "\n")
        if readme:
            front_page.write(readme, self.path)
        for name, svg in self.plots.items():
            self.path.with_name(name).write_text(svg)
        for plot in self.path.parent.glob("*.svg"):
            if f"]({plot.name})" not in text:
                plot.unlink()

    def _summary(self, conditions: str) -> str:
        doubtful = [name for name in self.titles if name in self.runs and self.runs[name][0][-1]]
        if doubtful:
            conditions += f" **From a quick run or a busy machine: {', '.join(doubtful)}.**"
        return f"{self._table(SUMMARY_HEADER, self.headlines)}\n\n{wrap(conditions)}"

    def _table(self, header: Sequence[str], rows: Mapping[str, list[Sequence[Cell]]]) -> str:
        return table(header, [[f"`{name}`", *row] for name in self.titles
                              for row in rows.get(name, [])])
