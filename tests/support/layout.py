"""The table of the data directory, read from src/disk/layout.cc."""

import re
from dataclasses import dataclass

from servers import ROOT

ROW = re.compile(r'^\s*\{k\w+,\s*"([^"]+)",\s*Shape::(k\w+),\s*"([^"]*)",\s*([\w\s|]+)\},', re.M)


@dataclass(frozen=True)
class Part:
    name: str  # the path within the data directory, or its prefix if it ends with a hyphen
    shape: str  # such as "kSave"
    writer: str
    flags: frozenset  # such as "kDisposable"


def _parse(source):
    parts = [Part(name, shape, writer, frozenset(re.findall(r"k\w+", flags)))
             for name, shape, writer, flags in ROW.findall(source)]
    # A row in another form would silently drop out of the tests.
    assert 0 < len(parts) == len(re.findall(r'\{k\w+,\s*"', source)), "cannot parse the table"
    return parts


PARTS = _parse((ROOT / "src/disk/layout.cc").read_text())
