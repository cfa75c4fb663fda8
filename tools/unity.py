#!/usr/bin/env python3
"""Groups the C++ files of each top folder into translation units, and prints them for make.

Most compile time goes into headers, which a unit parses once. Each file's private names get a
suffix by #define. Files whose private names cannot be renamed, and would clash, go into different
units. The analysis relies on clang-format's layout. If it misses a clash, the unit fails to compile
and mk/unity.mk compiles its files one by one.
"""

import argparse
import itertools
import json
import math
import os
import re
from pathlib import Path

COMMENT_OR_LITERAL = re.compile(
    r'''//[^\n]*|/\*.*?\*/|\bR"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|(?<!\w)'(?:\\.|[^'\\\n])+\'''',
    re.S)
ANONYMOUS_NAMESPACE = re.compile(r"^namespace \{$(.*?)^\}  // namespace$", re.S | re.M)
TYPE = re.compile(r"(?:class|struct|union|enum class|enum|namespace) (\w+)")
FUNCTION_OR_VARIABLE = re.compile(r"[\w:*& ]+[ *&](\w+) ?[(\[={;]")
USED_BY_GTEST = {"PrintTo", "Message"}


def declared_name(line: str) -> str:
    """Of a declaration at namespace scope; empty for any other line."""
    line = re.sub(r"\[\[.*?\]\] |alignas\(.*?\) ", "", line)
    if re.match(r"[^\w:]|using namespace|using enum|template|.*\boperator\b", line):
        return ""
    while (shorter := re.sub(r"<[^<>]*>", "", line)) != line:
        line = shorter
    match = TYPE.match(line) or FUNCTION_OR_VARIABLE.match(line)
    return match[1] if match and match[1] not in ("struct", "void", "const") else ""


class Source:
    def __init__(self, path: Path) -> None:
        text = path.read_text()
        code = COMMENT_OR_LITERAL.sub(lambda m: m[0] if m[0] == "// namespace" else "", text)
        self.path = path
        self.includes = re.findall(r'^#include (?:<.*>|".*\.h")', text, re.M)
        self.alone = bool(re.search(r"^#(?!include|pragma once)|^extern |^int main\(", code, re.M))
        self.directives = set(re.findall(r"^using (?:namespace|enum) (?!std)\S+", code, re.M))
        self.imports = {m[1] or m[2]: m[0] for m in re.finditer(
            r"^using [\w:]*::(\w+);|^namespace (\w+) = .*", code, re.M)}
        private = {declared_name(line) for body in ANONYMOUS_NAMESPACE.findall(code)
                   for line in body.splitlines()} - {""} - self.imports.keys()
        self.pinned = private & (USED_BY_GTEST | set(
            re.findall(r"(?:\.|->|::|TEST_[FP]\(|TYPED_TEST\()(\w+)", code)) | set(
            re.findall(r"(\w+)\([^;{]*\boverride\b", code)))
        self.renamed = private - self.pinned
        self.used = set(re.findall(r"(?<![\w.])(?<!->)(?<!::)\w+", code)) - self.renamed

    def disturbs(self, other: "Source") -> bool:
        return (self.alone or self.directives != other.directives or bool(self.pinned & other.used)
                or any(other.imports.get(name, line) != line
                       for name, line in self.imports.items()))


def group(sources: list[Source], max_files: int) -> list[list[Source]]:
    units: list[list[Source]] = []
    for source in sources:
        for unit in units:
            if len(unit) < max_files and not any(
                    source.disturbs(other) or other.disturbs(source) for other in unit):
                unit.append(source)
                break
        else:
            units.append([source])
    return [unit for unit in units if len(unit) > 1]


def unit_text(unit: list[Source]) -> str:
    # All headers come first, so that no #define reaches them.
    lines = list(dict.fromkeys(line for source in unit for line in source.includes))
    for number, source in enumerate(unit):
        lines += [f"#define {name} {name}_{number}" for name in sorted(source.renamed)]
        lines += [f'#include "{source.path}"']
        lines += [f"#undef {name}" for name in sorted(source.renamed)]
    return "\n".join(lines) + "\n"


def write_units(paths: list[Path], build: Path, max_files: int, edited_ns: float) -> list[str]:
    """Returns the lines for make. Files that were edited after that time leave their units."""
    lines = []
    for unit in group([Source(path) for path in paths], max_files):
        first = unit[0].path
        out = build / str(first.parent).removeprefix("src/") / f"{first.stem}.unit.cc"
        unit = [source for source in unit if source.path.stat().st_mtime_ns <= edited_ns]
        text = unit_text(unit)
        if not out.exists() or out.read_text() != text:
            out.parent.mkdir(parents=True, exist_ok=True)
            out.write_text(text)
        lines += [f"UNIT_{source.path} := {out.with_suffix('.o')}" for source in unit]
        lines += [f"FILES_{out.with_suffix('.o')} := {' '.join(str(each.path) for each in unit)}"]
    return lines


def family(path: Path, apart: list[Path]) -> Path:
    """The folder whose files may share a unit with this one. Each feature is a top folder."""
    depth = 3 if path.parts[1] == "features" else 2
    return next((folder for folder in apart if folder in path.parents),
                Path(*path.parent.parts[:depth]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--files", type=int, default=48, help="the most files in a unit")
    parser.add_argument("--apart", type=Path, action="append", default=[],
                        help="a folder that must not be joined with its parent")
    parser.add_argument("--apart-after", type=Path, help="leave out the files newer than this one")
    parser.add_argument("build", type=Path)
    parser.add_argument("sources", type=Path, nargs="*")
    options = parser.parse_args()
    paths = sorted(options.sources, key=lambda path: (
        family(path, options.apart), path.parent, path.name))
    stamp = options.apart_after
    edited_ns = stamp.stat().st_mtime_ns if stamp and stamp.exists() else math.inf
    # Reading every source takes seconds, so the results of unchanged folders are kept.
    cache = options.build / "units.json"
    earlier, results = json.loads(cache.read_text()) if cache.exists() else {}, {}
    for _, members in itertools.groupby(paths, lambda path: family(path, options.apart)):
        files = list(members)
        key = " ".join([str(options.files), *(
            f"{path}@{path.stat().st_mtime_ns}" for path in (Path(__file__), *files))])
        results[key] = (earlier[key] if key in earlier
                        else write_units(files, options.build, options.files, edited_ns))
    print(*itertools.chain(*results.values()), sep="\n")
    draft = cache.with_suffix(f".{os.getpid()}")
    draft.write_text(json.dumps(results))
    draft.replace(cache)


if __name__ == "__main__":
    main()
