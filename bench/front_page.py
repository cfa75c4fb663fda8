#!/usr/bin/env python3
"""Writes the README's tables from those of docs/bench/results.md, without measuring anything."""

import re
import statistics
import textwrap
from collections.abc import Iterator, Sequence
from pathlib import Path

from page import between_markers, table

ROOT = Path(__file__).resolve().parents[1]
SECTIONS = ("applications", "majority", "failover", "partition")
README_COLUMNS = 160

Row = dict[str, str]  # cells by their column's title
Ratios = list[tuple[float, str]]  # medians, with the names of their loads


def rows(results: str, *first_titles: str) -> list[Row]:
    """The rows of the first table whose header begins with these titles, if there is one."""
    start = re.escape(f"| {' | '.join(first_titles)} |")
    found = re.search(rf"^{start}.*(\n\|.*)*", results, re.M)
    if not found:
        return []
    header, _, *body = ([cell.strip() for cell in line[1:-1].split("|")]
                        for line in found[0].splitlines())
    return [dict(zip(header, cells)) for cells in body]


def figures(cell: str) -> list[float]:
    """The median, the lowest and the highest of a cell such as "1,020 (990–1,100)"."""
    return [float(text.replace(",", "")) for text in re.findall(r"[\d,.]+", cell)]


def ratios(of_rows: Sequence[Row], *columns: str) -> Ratios:
    """A name loses the asterisk that refers to a note on the results page."""
    return [(figures(row[column])[0], next(iter(row.values())).removesuffix(" *"))
            for row in of_rows for column in columns]


def application_rows(results: str) -> tuple[list[Row], list[Row]]:
    """The ratios of the real libraries and of the generator, whose tables have the same header."""
    of_libraries, _, of_callers = results.partition("### Callers on one connection")
    title = "Throughput / Redis"
    return (rows(of_libraries, title),
            [{**row, title: f"100 callers, {row[title]}"} for row in rows(of_callers, title)])


def comparisons(results: str) -> Iterator[tuple[str, Ratios, Ratios]]:
    """Each has a subject, the loads of its mean, and the further loads of its worst case."""
    libraries, generated = application_rows(results)
    yield ("one node, against one Redis", ratios(libraries, "One node"),
           ratios(generated, "One node"))
    majority = ratios(rows(results, "Calls or jobs per second"), "Ratio")
    yield ("three nodes, against a Redis that waits for a replica",
           [one for one in majority if " callers, " not in one[1]], majority)
    columns = ("Leader", "Follower", "One node down")
    yield ("three nodes, against one Redis", ratios(libraries, *columns),
           ratios(generated, *columns))


def throughput_rows(results: str) -> Iterator[list[str]]:
    for subject, typical, further in comparisons(results):
        if typical:
            mean = statistics.geometric_mean(ratio for ratio, _ in typical)
            worst, name = min(typical + further)
            yield [f"Throughput of {subject}", f"{mean:.0%}", f"{worst:.0%} ({name})"]


def pause_rows(results: str) -> Iterator[list[str]]:
    if events := rows(results, "Event", "Rounds", "redis-py, ms"):
        killed, hung = (figures(row["redis-py, ms"]) for row in events[:2])
        yield ["Pause of writes when the leader fails", f"{killed[0] / 1000:.1f} s (it is killed)",
               max(f"{pause[2] / 1000:4.1f} s (it {how})"
                   for pause, how in ((killed, "is killed"), (hung, "hangs"))).strip()]


def conditions(results: str) -> str:
    runs = {row["Section"].strip("`"): row for row in rows(results, "Section", "Date")}
    shown = {name: runs[name] for name in SECTIONS if name in runs}
    machines = " or ".join(dict.fromkeys(row["Machine"] for row in shown.values()))
    builds = " or ".join(dict.fromkeys(row["Build"] for row in shown.values()))
    build = "the build of `make run`" if builds == "plain" else f"a {builds} build"
    syncs = " or ".join(dict.fromkeys(re.findall(
        r"^\| `(?:applications|majority)` \|[^|]* with syncs of ([\d.]+ ms)", results, re.M)))
    text = f"""`make bench` measured {build} with real client libraries, and everything shared
        {machines}. Redis syncs every write too, and each sync is simulated to take {syncs}.
        The worst case includes generated loads. With faster disks and plain commands the ratios are
        lower, as [all results](docs/bench/results.md) show."""
    if doubtful := [name for name, row in shown.items() if row["Warning"]]:
        text += f" **From a quick run or a busy machine: {', '.join(doubtful)}.**"
    return textwrap.fill(" ".join(text.split()), README_COLUMNS, break_on_hyphens=False)


def updated(readme: str, results: str) -> str:
    """The demo's runs differ in length, so only their losses can be compared."""
    losses = table(["System", "Acknowledged writes that were lost"],
                   [[row["System"].replace("With", "The same, with"),
                     int(figures(row["Lost"])[0])]
                    for row in rows(results, "System", "Acknowledged")])
    speed = table(["Measure", "Typical", "Worst case"],
                  [*throughput_rows(results), *pause_rows(results)])
    readme = between_markers(readme, "demo", losses)
    return between_markers(readme, "performance", f"{speed}\n\n{conditions(results)}")


def write(readme: Path, results: Path) -> None:
    readme.write_text(updated(readme.read_text(), results.read_text()))


if __name__ == "__main__":
    write(ROOT / "README.md", ROOT / "docs/bench/results.md")
