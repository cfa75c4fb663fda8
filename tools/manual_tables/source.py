"""Reads facts from the text of the C++ source, so that the tables need no build."""

import ast
import operator
import re
from dataclasses import dataclass
from pathlib import Path

OPERATORS = {ast.Add: operator.add, ast.Sub: operator.sub, ast.Mult: operator.mul,
             ast.Div: operator.floordiv, ast.LShift: operator.lshift}


class TableError(Exception):
    """The source and the words disagree, or one of them has an unexpected form."""


@dataclass
class Source:
    """All file names are relative to `root`."""

    root: Path

    def read(self, file: str) -> str:
        try:
            return (self.root / file).read_text(encoding="utf-8")
        except OSError as error:
            raise TableError(f"cannot read {file}: {error.strerror}") from error

    def files(self, pattern: str) -> list[str]:
        return sorted(str(path.relative_to(self.root)) for path in self.root.glob(pattern))

    def find(self, file: str, pattern: str) -> re.Match[str]:
        match = re.search(pattern, self.read(file), re.S)
        if not match:
            raise TableError(f"{file} has nothing that matches {pattern}")
        return match

    def array(self, file: str, name: str) -> list[list[str]]:
        """The fields of each row of an array of structs, without quotes and `Scope::`."""
        body = self.find(file, rf"\b{name}\[\] = \{{(.*?)\n\}};")[1]
        rows: list[list[str]] = []
        is_in_row = False
        for token in re.findall(r'//[^\n]*|"(?:[^"\\]|\\.)*"|[{},|]|\w+(?:::)?', body):
            if token in ("{", "}"):
                is_in_row = token == "{"
                rows += [[""]] if is_in_row else []
            elif not is_in_row or token.startswith("//") or token.endswith("::"):
                continue
            elif token == ",":
                rows[-1].append("")
            else:
                rows[-1][-1] += token[1:-1] if token.startswith('"') else token
        return rows

    def enumerators(self, file: str, name: str) -> list[str]:
        body = self.find(file, rf"enum (?:class )?{name}\b[^{{]*\{{(.*?)\}};")[1]
        return re.findall(r"\bk\w+", re.sub("//.*", "", body))

    def constant(self, file: str, name: str) -> int:
        return self.evaluate(file, self.find(file, rf"\b{name} =\s+([^;]+);")[1])

    def evaluate(self, file: str, expression: str) -> int:
        """The value of a C++ expression of integers and of constants of the same file."""
        def value(node: ast.expr) -> int:
            if isinstance(node, ast.Constant) and isinstance(node.value, int):
                return node.value
            if isinstance(node, ast.Name):
                return self.constant(file, node.id)
            if isinstance(node, ast.BinOp) and type(node.op) in OPERATORS:
                return OPERATORS[type(node.op)](value(node.left), value(node.right))
            raise SyntaxError

        plain = re.sub(r"\w+\{(\d+)\}", r"\1", expression.replace("'", ""))
        try:
            return value(ast.parse(f"({plain})", mode="eval").body)
        except SyntaxError as error:
            raise TableError(f"cannot evaluate {expression} in {file}") from error
