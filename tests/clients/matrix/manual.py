"""Rewrites the generated parts of the manual: the programs' snippets, and the recorded results.

Each part stands between `<!-- matrix: NAME -->` and `<!-- end -->`. HAProxy's configuration goes
the other way: the matrix reads it from the manual. A part that starts with
`<!-- example: FILE NAME -->` comes from examples/first_program.
"""

import re
import textwrap

import results
from libraries import EVENTS, LIBRARIES, MODES, SOURCES

DOCS = SOURCES.parents[2] / "docs/using"
PAGES = (DOCS / "clients.md", DOCS / "libraries.md", DOCS / "first-program.md",
         DOCS.parent / "bench/libraries.md")
EXAMPLES = SOURCES.parents[2] / "examples/first_program"
PART = re.compile(r"(<!-- matrix: (.+?) -->\n).*?(<!-- end -->)", re.DOTALL)
EXAMPLE = re.compile(r"(<!-- example: (\S+) (\S+) -->\n).*?(<!-- end -->)", re.DOTALL)
LANGUAGES = {".go": "go", ".java": "java", ".js": "js", ".mjs": "js", ".php": "php",
             ".py": "python", ".rb": "ruby", ".rs": "rust"}


def haproxy_configuration():
    return re.search(r"```haproxy\n(.*?)```", (DOCS / "libraries.md").read_text(), re.DOTALL)[1]


def snippet(source, name):
    code = re.search(rf" begin {name}\n(.*?\n)[^\n]* end {name}\n", source.read_text(),
                     re.DOTALL)[1]
    return f"```{LANGUAGES[source.suffix]}\n{textwrap.dedent(code).expandtabs(4)}```\n"


def table(heading, rows):
    lines = [f"| {' | '.join(row)} |\n" for row in (heading, *rows)]
    return "".join([lines[0], "|---" * len(heading) + "|\n", *lines[1:]])


def worst(cells):
    if any(cell.stuck for cell in cells):
        return "stuck"
    return f"{max(cell.pause_s for cell in cells):.1f}"


def summary():
    """One row per library. Each figure is that of the library's worst mode."""
    recorded, controls, rows = results.load("metaStore"), results.load("Redis"), []
    for name, library in LIBRARIES.items():
        ours = [cell for cell in recorded.values() if cell.library == name]
        theirs = [results.control_of(cell, controls) for cell in ours]

        def both(figure, *events):
            chosen = [[cell for cell in cells if cell.event in events] for cells in (ours, theirs)]
            return "{} ({})".format(*map(figure, chosen)) if chosen[0] else "-"

        rows.append([
            f"[{name}](libraries.md#{name.lower().replace('.', '')}) {library.version}",
            *(both(worst, event) for event in ("kill", "hang", "cut")),
            both(lambda cells: max(cell.failed for cell in cells), "restart"),
            both(lambda cells: max(cell.lost for cell in cells), *EVENTS),
            both(lambda cells: sum(bool(cell.stuck or cell.silent) for cell in cells), *EVENTS)])
    return table(["Library", "Leader killed, s", "Leader hung, s", "Leader cut off, s",
                  "Failed in a rolling restart", "Lost writes", "Runs stuck or silent"], rows)


def details(mode):
    recorded, controls = results.load("metaStore"), results.load("Redis")

    def text(cell):
        # The control of the shards is Redis Cluster, which the table before them shows.
        return str(cell) if mode == "shards" else f"{cell} ({results.control_of(cell, controls)})"

    rows = []
    for name, library in LIBRARIES.items():
        cells = [recorded.get((mode, event, name)) for event in EVENTS]
        if any(cells):
            rows.append([name if library.pin else f"{name} {library.version}",
                         *(text(cell) if cell else "-" for cell in cells)])
    return table(["Library", *EVENTS.values()], rows)


def part(name):
    if name == "summary":
        return summary()
    return details(name) if name in MODES else snippet(SOURCES / LIBRARIES[name].source, name)


def generated(page):
    text = PART.sub(lambda match: match[1] + part(match[2]) + match[3], page.read_text())
    return EXAMPLE.sub(lambda match: match[1] + snippet(EXAMPLES / match[2], match[3]) + match[4],
                       text)


def rewrite():
    for page in PAGES:
        if (text := generated(page)) != page.read_text():
            page.write_text(text)


if __name__ == "__main__":
    rewrite()
