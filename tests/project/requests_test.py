"""The files, functions, threads and states in the pages that follow requests must be in the source.

The pages' tables are read by their column headings, so a new row is checked without a change here.
"""

import functools
import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SRC = ROOT / "src"
PAGE = (ROOT / "docs/internals/requests.md").read_text() + (SRC / "README.md").read_text()
FENCED = re.compile(r"^```.*?^```", re.S | re.M)
# os::NameThread names a thread, or its TaskPool, or the Ticker in a member such as `thread_`.
THREAD_NAME = re.compile(r'(?:NameThread\(|TaskPool \w+[{(]|thread\w*\.emplace\()"([\w-]+)"')


@functools.cache
def code(path):
    """The file without its comments, in which a name may outlive what it named."""
    return re.sub(r"//.*", "", (SRC / path).read_text())


def all_code():
    return "".join(code(path) for path in sorted(SRC.rglob("*")) if path.suffix in (".cc", ".h"))


def rows_with(heading):
    """The rows of all tables that have this column, as dictionaries by heading."""
    rows = []
    for table in re.findall(r"(?:^\|.*\n)+", PAGE, re.M):
        headings, _, *lines = ([cell.strip(" `") for cell in line.split("|")[1:-1]]
                               for line in table.splitlines())
        if heading in headings:
            rows += [dict(zip(headings, line, strict=True)) for line in lines]
    return rows


def defines(text, function):
    """Whether the text has the function's body. It relies on the layout of clang-format."""
    def has_body(text, indent, name):
        return bool(re.search(rf"^{indent}\w[^\n(=]*[ *&]{name}\([^;{{]*\{{", text, re.M))

    owner, _, name = function.rpartition("::")
    inside = owner and re.search(rf"^(?:class|struct) {owner}\b[^;]*?\{{.*?^\}};", text,
                                 re.S | re.M)
    return has_body(text, "", function) or bool(inside) and has_body(inside[0], "  ", name)


class RequestsTest(unittest.TestCase):
    maxDiff = None

    def test_each_step_names_a_function_that_its_file_defines(self):
        steps = rows_with("Function")
        self.assertGreater(len(steps), 40)
        missing = [f"{step['File']}: {step['Function']}" for step in steps
                   if not (SRC / step["File"]).is_file()
                   or not defines(code(step["File"]), step["Function"])]
        self.assertEqual(missing, [])

    def test_each_step_names_a_thread_that_the_server_starts(self):
        named = {step["Thread"] for step in rows_with("Function")}
        self.assertEqual(named - set(THREAD_NAME.findall(all_code())), set())

    def test_the_files_and_identifiers_in_the_text_exist(self):
        quoted = set(re.findall(r"`([^`\n]+)`", FENCED.sub("", PAGE)))
        files = [name for name in quoted if name.endswith((".cc", ".h"))]
        self.assertEqual([name for name in files if not (SRC / name).is_file()], [])
        source = all_code()
        words = set(re.findall(r"\w+", source))
        identifiers = {name for name in quoted if re.fullmatch(r"k?[A-Z][\w:]+", name)}
        identifiers -= {step["Function"] for step in rows_with("Function")}
        self.assertGreater(len(identifiers), 20)
        self.assertEqual([name for name in identifiers
                          if name not in words and f" {name}(" not in source], [])

    def test_the_parts_are_the_last_members_of_the_dispatcher(self):
        members = code("server/dispatch/dispatcher.h").rpartition("\n};")[0].rpartition("\n\n")[2]
        parts = [part for row in rows_with("Parts") for part in re.findall(r"\w+", row["Parts"])]
        self.assertCountEqual(parts, re.findall(r"^  ([A-Z]\w+) \w+_\b", members, re.M))

    def test_the_diagrams_have_every_state_of_a_waiter(self):
        variant = re.search(r"using State = std::variant<(.*?)>", code("server/session/waiter.h"),
                            re.S)
        states = re.findall(r"\w+", variant[1])
        drawn = re.findall(r"\b[A-Z][a-z]\w+", "".join(FENCED.findall(PAGE)))
        self.assertEqual(set(drawn), set(states))

    def test_a_call_a_declaration_or_another_class_is_no_definition(self):
        text = ("void Declared(int a);\n"
                "class A {\n  void Inline() { Called(); }\n};\n"
                "class B {\n  void Other() {}\n};\n"
                "Status A::Outside(int a,\n"
                "                  int b) const {\n  if (Called()) {\n  }\n}\n")
        names = ("A::Inline", "A::Outside", "Declared", "Called", "A::Called", "A::Other",
                 "Outside")
        self.assertEqual([name for name in names if defines(text, name)],
                         ["A::Inline", "A::Outside"])


if __name__ == "__main__":
    unittest.main()
