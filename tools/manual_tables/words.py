"""Matches the words of a TOML file with the rows of the source, and writes them as Markdown."""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any, TypeVar

from manual_tables.source import TableError

Words = dict[str, Any]
Fact = TypeVar("Fact")


def field(row: Words, key: str) -> Any:
    if key not in row:
        raise TableError(f"add `{key}` to the entry {row}")
    return row[key]


def match_names(in_source: Iterable[str], in_words: Iterable[str], origin: str) -> None:
    """Fails unless the words explain each name of the source once, and no other name."""
    known, explained = set(in_source), Counter(iter(in_words))
    problems = [f"{name} is in {origin} but has no words; add them"
                for name in sorted(known - set(explained))]
    problems += [f"{name} has words but is not in {origin}; remove or rename it"
                 for name in explained if name not in known]
    problems += [f"{name} has words in {count} rows; keep one"
                 for name, count in explained.items() if count > 1]
    if problems:
        raise TableError("\n".join(problems))


def shared(facts: Sequence[Fact], names: Sequence[str]) -> Fact:
    """The fact that all names of one row of the manual must have in common."""
    if any(fact != facts[0] for fact in facts):
        raise TableError(f"{', '.join(names)} differ in the source; give them separate rows")
    return facts[0]


def code_list(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    def line(cells: Sequence[str]) -> str:
        return "|" + "".join(f" {cell} |" if cell else " |" for cell in cells)

    return "\n".join([line(header), "|---" * len(header) + "|", *map(line, rows)])
