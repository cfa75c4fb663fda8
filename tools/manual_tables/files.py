"""The table of the data directory and the legend of its flags, from the layout."""

from manual_tables.source import Source
from manual_tables.words import Words, code_list, field, match_names, shared, table

LAYOUT = "src/disk/layout.cc"
HEADER = "src/disk/layout.h"


def render(source: Source, words: Words) -> str:
    flags = field(words, "flags")
    match_names(source.enumerators(HEADER, "PartFlag"), flags, HEADER)
    shapes = source.enumerators(HEADER, "Shape")
    folders = shapes[shapes.index("kDatabase"):]
    names, handlings = {}, {}
    for part, name, shape, writer, own_flags in source.array(LAYOUT, "kRows"):
        # A name that ends with a hyphen is a prefix.
        names[part] = name + "TIME" * name.endswith("-") + "/" * (shape in folders)
        handlings[part] = writer, ", ".join(field(flags[flag], "mark") for flag in flags
                                            if flag in own_flags.split("|"))
    rows = field(words, "row")
    match_names(names, [part for row in rows for part in field(row, "parts")], LAYOUT)

    def cells(row: Words) -> list[str]:
        writer, marks = shared([handlings[part] for part in row["parts"]], row["parts"])
        return [code_list(names[part] for part in row["parts"]), writer, field(row, "contents"),
                marks]

    legend = [[field(flag, "mark"), field(flag, "meaning")] for flag in flags.values()]
    return (table(["Name", "Writer", "Contents", "Handling"], map(cells, rows)) + "\n\n"
            + table(["Handling", "Meaning"], legend))
