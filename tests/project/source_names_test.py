"""The C++ names and source files that the internals pages put in backticks must exist."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATTERNS = ("CONTRIBUTING.md", "docs/internals/*.md", "src/**/README.md")
PAGES = sorted(page for pattern in PATTERNS for page in ROOT.glob(pattern))
FILES = {"/" + str(path.relative_to(ROOT)): path.read_text()
         for folder in ("src", "tests", "bench", "tools")
         for pattern in ("*.h", "*.cc") for path in (ROOT / folder).rglob(pattern)}
NAME = re.compile(r"(?<![\w/.*<>-])(\w[\w/]*\.(?:h|cc)|\w+(?:::\w+)+|k[A-Z]\w+)\b")
FOREIGN = ("std::", "rocksdb::")


def uses(text, words):
    """Comments do not count, because they can be as stale as a page."""
    return all(word in text for word in words) and set(words) <= set(
        re.findall(r"\w+", re.sub(r"//.*", "", text)))


def exists(name):
    """A path may omit its leading folders. The parts of `A::B` must occur in the same file."""
    if name.endswith((".h", ".cc")):
        return any(path.endswith("/" + name) for path in FILES)
    return any(uses(text, name.split("::")) for text in FILES.values())


def stale_names(text):
    """Code blocks and declarations are skipped, because they are examples of new names."""
    prose = re.sub(r"```.*?```", "", text, flags=re.S)
    names = [name for span in re.findall(r"`([^`]+)`", prose)
             if not span.startswith("constexpr ") for name in NAME.findall(span)]
    return [name for name in names if not name.startswith(FOREIGN) and not exists(name)]


class SourceNamesTest(unittest.TestCase):
    maxDiff = None

    def test_the_names_on_the_pages_exist(self):
        self.assertGreater(len(PAGES), 20)
        self.assertEqual([f"{page.relative_to(ROOT)}: {name}"
                          for page in PAGES for name in stale_names(page.read_text())], [])

    def test_a_stale_name_is_found(self):
        present = ["raft/node.h", "quorum.h", "StateMachine::RunWrite", "kMeta", "std::gone"]
        gone = ["wal/quorum.h", "uorum.h", "gone.cc", "StateMachine::LongGone", "kLongGone"]
        self.assertEqual(stale_names(" ".join(f"`{name}`" for name in present + gone)), gone)


if __name__ == "__main__":
    unittest.main()
