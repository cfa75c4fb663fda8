"""The tables of alarms, from the places that raise them and the table of their effects."""

import re

from manual_tables.source import Source, TableError
from manual_tables.words import Words, field, match_names, table

VERDICTS = "src/server/report/verdict.cc"
# The ways in which the source begins an alarm. A live import's have a helper of their own.
ALARM = re.compile(r'(?:Alarm\{|alarms(?:\.|->)push_back\(\s*\{|alarm = \{|add\(LinkState::\w+,)'
                   r'\s*(?:\.name = )?"(\w+)"')


def render(source: Source, words: Words) -> str:
    raised = {name for file in source.files("src/**/*.cc")
              for name in ALARM.findall(source.read(file))}
    effects = {name: effect for name, effect in source.array(VERDICTS, "kEffects")}
    failing = field(words, "fail_health_checks")
    groups = field(words, "group")
    match_names(raised, [name for group in groups for row in field(group, "row")
                         for name in field(row, "alarms")], "the source")
    if unknown := sorted({*effects, *failing} - raised):
        raise TableError(f"nothing raises {', '.join(unknown)}; "
                         f"remove it from {VERDICTS} and fail_health_checks")

    def label(name: str) -> str:
        text = f"**`{name}`**" if name in failing else f"`{name}`"
        return f"{text} ({effects[name]})" if name in effects else text

    def section(group: Words) -> str:
        rows = [[", ".join(map(label, row["alarms"])), field(row, "meaning")]
                for row in group["row"]]
        return f"### {field(group, 'remedy')}\n\n{table(['Alarm', 'Meaning'], rows)}"

    return "\n\n".join(map(section, groups))
