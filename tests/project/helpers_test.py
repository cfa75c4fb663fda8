"""The code that tests share. It is in tests/support and other modules, never in a test file."""

import ast
import pathlib
import socket
import unittest
from unittest import mock

import servers

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ("tests", "bench", "tools", "examples")


def imported_modules(source):
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.ImportFrom):
            yield from (node.module or "").split(".")
        if isinstance(node, (ast.Import, ast.ImportFrom)):
            for alias in node.names:
                yield from alias.name.split(".")


class HelpersTest(unittest.TestCase):
    def test_no_file_imports_a_test_file(self):
        files = [path for folder in FOLDERS for path in (ROOT / folder).rglob("*.py")]
        tests = {path.stem for path in files if path.stem.endswith("_test")}
        self.assertIn("helpers_test", tests)
        self.assertEqual([f"{path.relative_to(ROOT)} imports {name}" for path in files
                          for name in imported_modules(path.read_text()) if name in tests], [])

    def test_every_form_of_import_is_seen(self):
        for source in ("import a_test", "import a_test as a", "from a_test import b",
                       "from features import a_test", "def f():\n    from . import a_test"):
            self.assertIn("a_test", imported_modules(source), source)

    def test_a_port_is_reserved_from_the_moment_that_it_is_found_free(self):
        with servers.Servers() as first, servers.Servers() as second:
            with mock.patch("socket.socket.close") as close:
                (taken,) = first.ports(1)
            close.assert_not_called()  # Another thread or process could take it in the meantime.
            with mock.patch("random.choice", side_effect=[taken, *servers.PORTS]):
                self.assertNotEqual(second.ports(1), [taken])
            socket.create_server((servers.HOST, taken)).close()


if __name__ == "__main__":
    unittest.main()
