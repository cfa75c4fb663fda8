"""Collects the Markdown and the plots of the results page."""

import statistics
import textwrap
from collections.abc import Iterable, Mapping, Sequence

WIDTH = 110

Cell = str | float | list[float] | None  # A list has one value for each round.


def number(value: float) -> str:
    """Three significant digits, but at most two decimals."""
    if value >= 99.95:
        return f"{float(f'{value:.3g}'):,.0f}"
    return f"{value:.1f}" if value >= 9.995 else f"{value:.2f}"


def spread(rounds: Sequence[float]) -> str:
    """The median and the range, as in "1.20 (0.95–1.31)" or "246k (231–250k)"."""
    unit, suffix = (1000, "k") if statistics.median(rounds) >= 10_000 else (1, "")
    median, low, high = (number(value / unit)
                         for value in (statistics.median(rounds), min(rounds), max(rounds)))
    return f"{median}{suffix} ({low}–{high}{suffix})"


def ratios(ours: Sequence[float], theirs: Sequence[float]) -> list[float]:
    """One ratio for each round, so that a round in which the machine was slow cancels out."""
    return [one / other for one, other in zip(ours, theirs, strict=True)]


def versus(row: Mapping[str, Mapping[str, list[float]]], theirs: str, ours: str,
           figure: str = "rps") -> list[list[float]]:
    """The three cells of a comparison: their figure, ours, and ours divided by theirs."""
    return [row[theirs][figure], row[ours][figure], ratios(row[ours][figure], row[theirs][figure])]


def mean_and_worst(by_row: Mapping[str, float]) -> str:
    """The geometric mean of ratios and the lowest one, as in "1.20, worst 0.80 (GET)"."""
    worst = min(by_row, key=by_row.__getitem__)
    return f"{statistics.geometric_mean(by_row.values()):.2f}, worst {by_row[worst]:.2f} ({worst})"


def format_cell(cell: Cell) -> str:
    if isinstance(cell, list):
        return spread(cell)
    if isinstance(cell, int):
        return f"{cell:,}"
    return number(cell) if isinstance(cell, float) else cell or ""


def wrap(text: str) -> str:
    return textwrap.fill(" ".join(text.split()), WIDTH, break_long_words=False,
                         break_on_hyphens=False)


def table(header: Sequence[str], rows: Iterable[Sequence[Cell]]) -> str:
    """Columns that contain numbers are aligned to the right. None is an empty cell."""
    body = list(rows)
    rule = ["--:" if any(isinstance(row[i], (int, float, list)) for row in body) else "---"
            for i in range(len(header))]
    cells = [[format_cell(cell) for cell in row] for row in body]
    return "\n".join(f"| {' | '.join(line)} |" for line in [header, rule, *cells])


def between_markers(text: str, name: str, content: str) -> str:
    """Replaces what a previous run has written into a page that is otherwise edited by hand."""
    begin, end = f"<!-- make bench: {name} -->\n", "<!-- end -->\n"
    head, _, rest = text.partition(begin)
    _, found, tail = rest.partition(end)
    if not found:
        raise ValueError(f"the page lacks the lines {begin!r} and {end!r}")
    return f"{head}{begin}{content}\n{end}{tail}"


class Page:
    def __init__(self) -> None:
        self.blocks: list[str] = []
        self.plots: dict[str, str] = {}  # SVG by file name
        self.headlines: list[tuple[str, str]] = []  # the rows of the page's summary

    def heading(self, text: str, level: int = 3) -> None:
        self.blocks.append(f"{'#' * level} {text}")

    def text(self, text: str) -> None:
        self.blocks.append(wrap(text))

    def table(self, header: Sequence[str], rows: Iterable[Sequence[Cell]]) -> None:
        self.blocks.append(table(header, rows))

    def plot(self, name: str, description: str, svg: str) -> None:
        self.plots[f"{name}.svg"] = svg
        self.blocks.append(f"![{description}]({name}.svg)")

    def headline(self, subject: str, result: str) -> None:
        """Adds a row to the page's summary. `result` is a figure or two, not a sentence."""
        self.headlines.append((subject, result))
