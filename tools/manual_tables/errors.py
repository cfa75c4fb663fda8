"""The table of errors, from the table of refusals."""

from typing import NamedTuple

from manual_tables.source import Source, TableError
from manual_tables.words import Words, code_list, field, match_names, shared, table

REFUSALS = "src/resp/refusal.cc"
APPLIED = {"kNo": "No", "kNotApplied": "No", "kPerhapsApplied": "Possibly", "kApplied": "Yes"}


class Handling(NamedTuple):
    applied: str
    http_status: str
    is_retried: bool


def remedy(row: Words, is_retried: bool) -> str:
    """The page promises that a remedy begins with "Retry" exactly if the tools retry."""
    text: str = field(row, "remedy")
    if text.startswith("Retry") != is_retried:
        raise TableError(f'"{text}" must {"" if is_retried else "not "}begin with "Retry", '
                         f"to agree with {REFUSALS}")
    return text


def render(source: Source, words: Words) -> str:
    patterns, handlings = {}, {}
    for cause, pattern, outcome, status, *retry in source.array(REFUSALS, "kTable"):
        if outcome not in APPLIED:
            raise TableError(f"{cause} has the unknown outcome {outcome}; add it to errors.py")
        if cause != "kNone":
            patterns[cause] = pattern.replace("*", "…")
            handlings[cause] = Handling(APPLIED[outcome], status, retry not in ([], ["kNever"]))
    rows = field(words, "row")
    named = [cause for row in rows for cause in row.get("causes", [])]
    match_names(patterns, named, REFUSALS)

    def cells(row: Words) -> list[str]:
        if "causes" in row:
            error = code_list(patterns[cause] for cause in row["causes"])
            handling = shared([handlings[cause] for cause in row["causes"]], row["causes"])
        elif "case_of" in row:
            if row["case_of"] not in handlings:
                raise TableError(f"case_of names {row['case_of']}, which is not in {REFUSALS}")
            error, handling = field(row, "error"), handlings[row["case_of"]]
        else:
            error, handling = field(row, "error"), Handling(field(row, "applied"), "", False)
        applied = ", ".join(filter(None, [handling.applied, row.get("applied_note")]))
        return [error, field(row, "cause"), applied, handling.http_status,
                remedy(row, handling.is_retried)]

    return table(["Error", "Cause", "Applied?", "HTTP", "What to do"], map(cells, rows))
