"""The table of limits, from constants and the defaults of options. limits.toml has the notation."""

import re

from manual_tables.source import Source, TableError
from manual_tables.words import Words, field, table

OPTIONS = "src/config/option_rows.inc"
OPTIONS_OF_FEATURES = "src/features/**/options.cc"
AUTO_SIZES = "src/config/memory_total.cc"
SIZES = {"GB": 1 << 30, "MB": 1 << 20, "KB": 1 << 10}
PLACEHOLDER = re.compile(r"\{([^{}]*)\}")
NUMBER = re.compile(r"(?<![\w-])\d+\b")


def count(value: int) -> str:
    if value >= 1 << 32 and value.bit_count() == 1:
        return f"2^{value.bit_length() - 1}"
    for word, unit in (("billion", 10**9), ("million", 10**6)):
        if value >= unit and value % (unit // 10) == 0:
            return f"{value / unit:g} {word}"
    return f"{value:,}"


def size(value: int) -> str:
    for word, unit in SIZES.items():
        if value >= unit and value % unit == 0:
            return f"{value // unit:,} {word}"
    return f"{value:,} bytes"


def duration(milliseconds: int) -> str:
    if milliseconds >= 600_000 and milliseconds % 60_000 == 0:
        return f"{milliseconds // 60_000:,} minutes"
    return f"{milliseconds:,} ms" if milliseconds % 1000 else f"{milliseconds // 1000:,} s"


def with_unit(name: str, value: int) -> str:
    """The source ends the name of a constant or a setting with its unit."""
    if name.endswith(("Bytes", "_bytes")):
        return size(value)
    if name.endswith("Ns"):
        return duration(value // 10**6)
    if name.endswith(("Ms", "_ms")):
        return duration(value)
    return duration(value * 1000) if name.endswith("S") else count(value)


def option_row(source: Source, name: str) -> tuple[str, str]:
    """The member that holds the option, and its default."""
    central = rf'OPTION\((\w+),\s*"{name}",\s*\w+,\s*"([^"]*)"'
    of_feature = rf'\{{"{name}",\s*\w+,[^",]*::(\w+)>,\s*"([^"]*)"'
    for file in [OPTIONS, *source.files(OPTIONS_OF_FEATURES)]:
        if row := re.search(central if file == OPTIONS else of_feature, source.read(file)):
            return row[1], row[2]
    raise TableError(f"the option {name} is in neither {OPTIONS} nor {OPTIONS_OF_FEATURES}")


def option_default(source: Source, name: str) -> str:
    member, default = option_row(source, name)
    if default == "auto":
        cap = source.find(AUTO_SIZES, rf"\{{&Settings::{member}, \d+, ([^,}}]+)")[1]
        return size(source.evaluate(AUTO_SIZES, cap))
    number = re.fullmatch(r"(\d+)([KMG]B)?", default.upper())
    if not number:
        raise TableError(f"the default of {name}, {default!r}, is not a number")
    value = int(number[1]) * SIZES.get(number[2], 1)
    return with_unit(member, value) if value else "unlimited"


def expand(source: Source, placeholder: str) -> str:
    match placeholder.split():
        case ["literal", *text]:
            return " ".join(text)
        case ["option", name]:
            return option_default(source, name)
        case ["output-limit", clients]:
            default = option_row(source, "client-output-buffer-limit")[1].split()
            hard, soft, seconds = map(int, default[default.index(clients) + 1:][:3])
            return f"{size(hard)}, or {size(soft)} for {duration(seconds * 1000)}"
        case ["divisor", file, name]:
            return count(int(source.find(f"src/{file}", rf"\b{name} / (\d+)")[1]))
        case [file, name, *arithmetic]:
            return with_unit(name, source.evaluate(f"src/{file}", " ".join([name, *arithmetic])))
    raise TableError(f"{{{placeholder}}} is not a known form of placeholder")


def render(source: Source, words: Words) -> str:
    rows = []
    for group in field(words, "group"):
        rows.append([f"**{field(group, 'title')}**", "", ""])
        for row in field(group, "row"):
            if NUMBER.search(PLACEHOLDER.sub("", field(row, "limit"))):
                raise TableError(f'"{row["limit"]}" spells out a number; name its constant')
            rows.append([PLACEHOLDER.sub(lambda found: expand(source, found[1]), field(row, key))
                         for key in ("subject", "limit", "effect")])
    return table(["Subject", "Limit", "At the limit"], rows)
