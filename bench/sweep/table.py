"""Reads loads.txt, whose first lines describe its format, and turns its templates into requests."""

import random
import re
import string
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path

PATH = Path(__file__).with_name("loads.txt")
KEYS, ELEMENTS, RANDOM_RANGE = 1000, 20_000, 10_000_000
SCALED_FROM = 10_000  # A divisor reduces the counts and sizes from here on.
STRIDE = 7919  # a prime, so that <n> visits every element
WORD = re.compile(r"'[^']*'|\S+")
PLACEHOLDER = re.compile(r"<(\w+)>")
PER_CALL = re.compile(r"<(i|k|n|r|lon|lat)>")
FIELDS = {"load": {"as", "before", "after", "empty", "reason"}, "data": {"times", "into"},
          "skip": {"reason"}}


@dataclass(frozen=True)
class Load:
    group: str
    call: str
    label: str = ""
    before: str = ""
    after: str = ""
    may_be_empty: bool = False
    reason: str = ""

    @property
    def commands(self) -> list[str]:
        return list(dict.fromkeys(command.split()[0] for command in self.call.split(" ; ")))

    @property
    def name(self) -> str:
        return f"{self.label or ' + '.join(self.commands).replace('|', ' ')} ({self.group})"


@dataclass(frozen=True)
class Data:
    template: str
    times: int  # 0 means once, or once for each <k>
    into: str  # the placeholder that takes the reply


@dataclass
class Table:
    loads: list[Load] = field(default_factory=list)
    data: dict[str, list[Data]] = field(default_factory=dict)  # by group
    skipped: dict[str, str] = field(default_factory=dict)  # the reason by name or pattern

    def unmeasured(self, commands: Collection[str]) -> list[str]:
        """`commands` are the server's. One such as CONFIG counts only through its subcommands."""
        containers = {name.partition("|")[0] for name in commands if "|" in name}
        measured = {name for load in self.loads for name in load.commands}
        return sorted(set(commands) - containers - measured)

    def mismatches(self, commands: Collection[str]) -> list[str]:
        """Describes each command without a line, and each line without a command."""
        unmeasured = self.unmeasured(commands)
        return [
            *(f"{name} has no line in {PATH.name}. Add a load, or a line `skip:` with the reason."
              for name in unmeasured if not any(fnmatchcase(name, skip) for skip in self.skipped)),
            *(f"the load {load.name} sends {name}, which the server does not list"
              for load in self.loads for name in load.commands if name not in commands),
            *(f"`skip: {skip}` matches no command without a load" for skip in self.skipped
              if not any(fnmatchcase(name, skip) for name in unmeasured))]

    def add(self, group: str, line: str) -> None:
        first, *rest = line.split(" | ")
        kind, text = first.split(": ", 1) if first.startswith(("data:", "skip:")) else ("load",
                                                                                        first)
        fields = {name: value.strip() for name, _, value in (part.partition(":") for part in rest)}
        if unknown := set(fields) - FIELDS[kind]:
            raise ValueError(f"there is no field {unknown.pop()!r} for this kind of line")
        if kind == "skip":
            if not fields.get("reason"):
                raise ValueError("a skipped command needs a reason")
            self.skipped |= dict.fromkeys(text.split(), fields["reason"])
        elif kind == "data":
            self.data[group].append(Data(text, int(fields.get("times", 0)), fields.get("into", "")))
        else:
            load = Load(group, text, fields.get("as", ""), fields.get("before", ""),
                        fields.get("after", ""), "empty" in fields, fields.get("reason", ""))
            if any(other.name == load.name for other in self.loads):
                raise ValueError(f"there is already a load {load.name}; name this one with `as:`")
            self.loads.append(load)


def parse(text: str) -> Table:
    table, group = Table(data={"": []}), ""
    for number, line in enumerate(text.splitlines(), 1):
        if line.startswith("["):
            group = line.strip("[]")
            table.data[group] = []
        elif line and not line.startswith("#"):
            try:
                table.add(group, line)
            except ValueError as error:
                raise ValueError(f"{PATH.name}:{number}: {error}") from error
    return table


def read() -> Table:
    return parse(PATH.read_text())


def scaled(count: int, divisor: int) -> int:
    return count // divisor if count >= SCALED_FROM else count


@cache
def filler(kind: str, size: int) -> str:
    """Words are strings in Latin-1, so that they can hold any bytes."""
    source = random.Random(size)
    if kind == "b":
        return source.randbytes(size).decode("latin-1")
    return "".join(source.choices(string.ascii_lowercase, k=size))


def bulk(word: str) -> str:
    return f"${len(word)}\r\n{word}\r\n"


class Template:
    """Commands with placeholders. The words that are the same in every call are encoded once."""

    def __init__(self, text: str, values: Mapping[str, str], divisor: int) -> None:
        self._values, self._divisor = values, divisor
        self._random = random.Random(text)
        self._parts: list[str] = []
        self._variable: list[tuple[int, list[str]]] = []  # a part, and its texts and placeholders
        for command in text.split(" ; ") if text else ():
            name, *arguments = WORD.findall(command)
            words = [*name.split("|"), *self._repeated(arguments)]
            constant = [f"*{len(words)}\r\n"]
            for word in words:
                if PER_CALL.search(word):
                    self._parts += ["".join(constant), ""]
                    pieces = [self._constant(piece) for piece in PER_CALL.split(word)]
                    self._variable.append((len(self._parts) - 1, pieces))
                    constant = []
                else:
                    constant.append(bulk(self._constant(word)))
            self._parts.append("".join(constant))

    def encode(self, numbers: range) -> bytes:
        """The requests of the calls with these numbers."""
        calls = []
        for number in numbers:
            for index, pieces in self._variable:
                self._parts[index] = bulk("".join([self._number(piece, number) if at % 2 else piece
                                                   for at, piece in enumerate(pieces)]))
            calls.append("".join(self._parts))
        return "".join(calls).encode("latin-1")

    def _repeated(self, words: Sequence[str]) -> Iterator[str]:
        rest = (word.removeprefix("'").removesuffix("'") for word in words)
        for word in rest:
            if re.fullmatch(r"\d+\(", word):
                body = list(iter(rest.__next__, ")"))
                for index in range(scaled(int(word[:-1]), self._divisor)):
                    yield from (each.replace("<j>", str(index)) for each in body)
            else:
                yield word

    def _constant(self, text: str) -> str:
        def value(match: re.Match[str]) -> str:
            if sized := re.fullmatch(r"([vb])(\d+)", match[1]):
                return filler(sized[1], scaled(int(sized[2]), self._divisor))
            return self._values[match[1]]

        return PLACEHOLDER.sub(value, text) if "<" in text else text

    def _number(self, name: str, call: int) -> str:
        if name == "i":
            return str(call)
        if name == "k":
            return str(call % (KEYS // self._divisor))
        if name == "n":
            return str(call * STRIDE % (ELEMENTS // self._divisor))
        if name == "r":
            return str(int(self._random.random() * RANDOM_RANGE) // self._divisor)
        return f"{(10 if name == 'lon' else 50) + self._random.random():.6f}"
