"""Collects the Markdown and the plots of the results page."""

import re
import textwrap
from collections.abc import Iterable, Sequence

WIDTH = 110


def number(value: float) -> str:
    """Three significant digits, but at most two decimals."""
    if value >= 99.95:
        return f"{float(f'{value:.3g}'):,.0f}"
    return f"{value:.1f}" if value >= 9.995 else f"{value:.2f}"


def wrap(text: str) -> str:
    return textwrap.fill(" ".join(text.split()), WIDTH, break_long_words=False,
                         break_on_hyphens=False)


def table(header: Sequence[str], rows: Iterable[Sequence[str | float | None]]) -> str:
    """Columns that contain numbers are aligned to the right. None is an empty cell."""
    body = list(rows)
    rule = ["--:" if any(isinstance(row[i], (int, float)) for row in body) else "---"
            for i in range(len(header))]
    cells = [[number(cell) if isinstance(cell, float) else
              f"{cell:,}" if isinstance(cell, int) else cell or "" for cell in row] for row in body]
    return "\n".join(f"| {' | '.join(line)} |" for line in [header, rule, *cells])


def between_markers(text: str, content: str) -> str:
    """Replaces what a previous run has written into a page that is otherwise edited by hand."""
    begin, end = "<!-- Written by make bench. -->\n", "<!-- End of make bench. -->\n"
    head, _, rest = text.partition(begin)
    _, found, tail = rest.partition(end)
    if not found:
        raise ValueError(f"the page lacks the lines {begin!r} and {end!r}")
    return f"{head}{begin}\n{content}\n\n{end}{tail}"


def with_table(text: str, new: str) -> str:
    """Replaces the table that has the same header as `new`."""
    header = new.splitlines()[0]
    text, count = re.subn(rf"^{re.escape(header)}(\n\|.*)*", lambda _: new, text, flags=re.M)
    if count != 1:
        raise ValueError(f"the page has {count} tables with the header {header!r}, and needs one")
    return text


class Page:
    def __init__(self) -> None:
        self.blocks: list[str] = []
        self.plots: dict[str, str] = {}  # SVG by file name
        self.headlines: list[tuple[str, str]] = []  # the rows of the README's table
        self.shared_tables: list[str] = []  # those that the README repeats

    def heading(self, text: str, level: int = 3) -> None:
        self.blocks.append(f"{'#' * level} {text}")

    def text(self, text: str) -> None:
        self.blocks.append(wrap(text))

    def code(self, text: str) -> None:
        self.blocks.append(f"```\n{text}\n```")

    def table(self, header: Sequence[str], rows: Iterable[Sequence[str | float | None]]) -> None:
        self.blocks.append(table(header, rows))

    def shared_table(self, header: Sequence[str],
                     rows: Iterable[Sequence[str | float | None]]) -> None:
        self.table(header, rows)
        self.shared_tables.append(self.blocks[-1])

    def plot(self, name: str, description: str, svg: str) -> None:
        self.plots[f"{name}.svg"] = svg
        self.blocks.append(f"![{description}]({name}.svg)")

    def headline(self, subject: str, result: str) -> None:
        self.headlines.append((subject, result))

    def into_readme(self, readme: str, conditions: str) -> str:
        for shared in self.shared_tables:
            readme = with_table(readme, shared)
        summary = table(["Measure", "Result"], self.headlines)
        return between_markers(readme, f"{summary}\n\n{wrap(conditions)}")
