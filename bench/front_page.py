#!/usr/bin/env python3
"""Writes the README's tables from those of docs/bench/results.md, without measuring anything."""

import re
import statistics
import textwrap
from collections.abc import Iterator, Sequence
from pathlib import Path

from page import between_markers, table

ROOT = Path(__file__).resolve().parents[1]
SECTIONS = ("applications", "majority", "queues", "failover", "partition")
README_COLUMNS = 160

Row = dict[str, str]  # cells by their column's title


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


def ratios(of_rows: Sequence[Row], *columns: str) -> list[tuple[float, str]]:
    """Each median, with the name of its row."""
    return [(figures(row[column])[0], next(iter(row.values())))
            for row in of_rows for column in columns]


def application_rows(results: str) -> tuple[list[Row], list[Row]]:
    """The ratios of the real libraries and of the generator, whose tables have the same header."""
    of_libraries, _, of_callers = results.partition("### Callers on one connection")
    title = "Throughput / Redis"
    return (rows(of_libraries, title),
            [{**row, title: f"100 callers, {row[title]}"} for row in rows(of_callers, title)])


def throughput_rows(results: str) -> Iterator[list[str]]:
    """The mean covers only real libraries. The worst case also covers the generator's loads."""
    libraries, callers = application_rows(results)
    majority = rows(results, "Calls or jobs per second")
    real_majority = [row for row in majority if " callers, " not in row["Calls or jobs per second"]]
    queues = [row for row in rows(results, "Queue", "Nodes", "Redis, jobs/s")
              if row["Nodes"] == "3"]
    for subject, real, every, columns in (
            ("Client libraries on one node, against one Redis",
             libraries, libraries + callers, ["One node"]),
            ("Client libraries on three nodes, against one Redis",
             libraries, libraries + callers, ["Leader", "Follower", "One node down"]),
            ("Job queues on three nodes, against a Redis that does not wait for its two replicas",
             queues, queues, ["Ratio"]),
            ("Libraries and queues on three nodes, against a Redis that waits for a replica",
             real_majority, majority, ["Ratio"])):
        if real:
            mean = statistics.geometric_mean(ratio for ratio, _ in ratios(real, *columns))
            worst, name = min(ratios(every, *columns))
            yield [subject, f"{mean:.0%} of its throughput", f"{worst:.0%} ({name})"]


def pause_rows(results: str) -> Iterator[list[str]]:
    events = {"SIGKILL of the leader": "is killed", "SIGSTOP of the leader": "hangs"}
    for row in rows(results, "Event", "Rounds", "Pause, ms"):
        if row["Event"] in events:
            median, _, longest = figures(row["Pause, ms"])
            yield [f"Pause of writes when the leader {events[row['Event']]}", f"{median:,.0f} ms",
                   f"{longest:,.0f} ms"]


def conditions(results: str) -> str:
    runs = {row["Section"].strip("`"): row for row in rows(results, "Section", "Date")}
    shown = {name: runs[name] for name in SECTIONS if name in runs}
    machines = " or ".join(dict.fromkeys(row["Machine"] for row in shown.values()))
    builds = " or ".join(dict.fromkeys(row["Build"] for row in shown.values()))
    syncs = " or ".join(dict.fromkeys(re.findall(
        r"^\| `(?:applications|majority)` \|[^|]* with syncs of ([\d.]+ ms)", results, re.M)))
    text = f"""Redis syncs every write. A typical percentage is the geometric mean of real programs,
        and the worst case includes a generator's 100 callers on one connection. All servers and
        clients shared {machines}. The build is {builds}"""
    text += "." if builds == "plain" else ", unlike that of `make run`."
    if syncs:
        text += f" The library rows use simulated syncs of {syncs}."
    text += " The pauses are those of a plain client of a follower."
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
