"""Every link in the manual, and every page that the code names, must lead somewhere."""

import collections
import fnmatch
import pathlib
import re
import subprocess
import unittest

from runner.by_name import GOOGLE_TEST, python_tests
from manual_pages import links, prose
from manual_tables.pages import outdated_pages
from manual_tables.source import Source, TableError

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATTERNS = ("*.md", "docs/**/*.md", "src/**/*.md", "tests/*.md", "bench/*.md")
PAGES = sorted(page for pattern in PATTERNS for page in ROOT.glob(pattern))
CODE = ("src", "mk", "bench", "tools", "deploy", "packaging", "conf")


def anchors(page):
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
            for heading in re.findall(r"^#+ (.*)", prose(page), re.M)}


def names_of_tests():
    """Maps each C++ suite and Python class to the names of its tests."""
    suites = collections.defaultdict(set)
    for path in ROOT.glob("tests/**/*_test.cc"):
        for suite, test in GOOGLE_TEST.findall(path.read_text()):
            suites[suite].add(test)
    for path in ROOT.glob("tests/**/*_test.py"):
        for name in python_tests(path.read_text()):
            suites[name.split(".")[0]].add(name.split(".")[1])
    return suites


def missing_tests(text, suites, bare_names=False):
    """A cited `Suite.Test` may end in *. A bare name belongs to the suite before it."""
    missing, suite = [], ""
    for citation in re.findall(r"`([^`\n]+)`", text):
        if match := re.fullmatch(r"([A-Z]\w+Test)(?:\.([\w*]+))?", citation):
            suite, test = match[1], match[2] or "*"
        elif bare_names and re.fullmatch(r"([A-Z][a-z0-9_]*){5,}", citation) and suite:
            test = citation if re.search("[a-z]", citation) else "*"
        else:
            if re.fullmatch(r"tests/[\w./-]+", citation) and not (ROOT / citation).exists():
                missing.append(citation)
            continue
        if not fnmatch.filter(suites[suite], test):
            missing.append(citation)
    return missing


class DocsTest(unittest.TestCase):
    maxDiff = None

    def test_links_lead_to_a_file_and_a_heading(self):
        broken = [f"{page.relative_to(ROOT)}: {link}"
                  for page in PAGES for link, target, anchor in links(page)
                  if not target.exists() or anchor and anchor not in anchors(target)]
        self.assertEqual(broken, [])

    def test_the_tests_that_pages_cite_exist(self):
        suites = names_of_tests()
        self.assertEqual([f"{page.name}: {name}" for page in PAGES for name in missing_tests(
            prose(page), suites, bare_names=page.name == "failure-modes.md")], [])
        gone = ["DocsTest.test_gone", "AVeryOldNameOfOne", "GoneTest", "tests/gone.py"]
        text = " ".join(f"`{name}`" for name in ["DocsTest", "DocsTest.test_the_*", *gone])
        self.assertEqual(missing_tests(text, suites, bare_names=True), gone)

    def test_the_long_tests_exist(self):
        names = re.sub("#.*", "", (ROOT / "tests/long_tests.txt").read_text()).split()
        suites = names_of_tests()
        self.assertEqual([name for name in names
                          if name.partition(".")[2] not in suites[name.partition(".")[0]]], [])

    def test_the_targets_that_pages_name_exist_and_are_listed(self):
        def make(*arguments):
            return subprocess.run(["make", *arguments], cwd=ROOT, capture_output=True, text=True,
                                  env={"PATH": "/usr/bin:/bin"}).stdout

        rules = set(re.findall(r"^([\w.-]+):", make("-qp", "help"), re.M))
        listed = {name for names in re.findall(r"^ *make ([a-z][\w., -]*?)(?:  |$)",
                                               make("help-all"), re.M)
                  for name in names.split(", ")}
        named = {name for page in PAGES
                 for name in re.findall(r"(?:`|^|\$ )make ([a-z][\w.-]*\w)(?=`| +[A-Z#]|$)",
                                        page.read_text(), re.M)}
        self.assertGreater(len(named), 40)
        self.assertEqual(listed - rules, set())
        self.assertEqual({name for name in named - listed - {"help"}
                          if not name.startswith("run-feature-")}, set())
        self.assertEqual(len(make("help").splitlines()), 12)

    def test_the_readme_is_short(self):
        lines = (ROOT / "README.md").read_text().splitlines()
        self.assertLessEqual(len(lines), 90)
        self.assertEqual([line for line in lines if len(line) > 160 and line[0] != "|"], [])

    def test_the_index_lists_every_page(self):
        index = ROOT / "docs/README.md"
        listed = {index, *(target for _, target, _ in links(index))}
        manual = [page for page in ROOT.glob("docs/**/*.md") if page.parent.name != "bench"]
        self.assertEqual([page.name for page in manual if page not in listed], [])

    def test_only_the_upgrading_pages_name_commits(self):
        commit = re.compile(r"\b(6639289|1ced316|d54eab06|commit [0-9a-f]{7,})\b")
        naming = [page.name for page in PAGES
                  if page.parent.name != "bench" and commit.search(page.read_text())]
        self.assertEqual(naming, ["CHANGELOG.md", "upgrading.md"])

    def test_only_the_changelog_and_the_upgrade_name_removed_options(self):
        code = (ROOT / "src/config/removed_options.cc").read_text()
        names = "|".join(re.findall(r'^ *\{"([\w-]+)",', code, re.M))
        self.assertIn("announce-role", names)
        naming = {page.name for page in PAGES if re.search(rf"(`|--)({names})\b", page.read_text())}
        # memory.md lists the file `defaults`, which older data directories have.
        self.assertEqual(naming, {"CHANGELOG.md", "SECURITY.md", "upgrading.md", "memory.md"})

    def test_pages_that_the_code_names_exist(self):
        files = [path for folder in CODE for path in (ROOT / folder).rglob("*")
                 if path.is_file() and path.suffix != ".pyc"]
        named = {name for path in files
                 for name in re.findall(r"docs/[\w/-]+\.md", path.read_text(errors="replace"))}
        self.assertGreater(len(named), 5)
        self.assertEqual([name for name in named if not (ROOT / name).exists()], [])


class EditedSource(Source):
    """The repository, as if `old` had been replaced by `new` in one file."""

    def __init__(self, file, old, new):
        super().__init__(ROOT)
        self.edited = {file: super().read(file).replace(old, new, 1)}

    def read(self, file):
        return self.edited.get(file) or super().read(file)


class GeneratedTablesTest(unittest.TestCase):
    def test_the_tables_are_current(self):
        self.assertEqual(list(outdated_pages(Source(ROOT))), [], "run make docs")

    def test_a_changed_fact_changes_its_page(self):
        for page, *edit in [
            ("limits.md", "src/resp/parser.h", "kMaxInlineBytes = ", "kMaxInlineBytes = 2 * "),
            ("limits.md", "src/config/option_rows.inc", 'clients", kInteger, "',
             'clients", kInteger, "1'),
            ("guarantees.md", "src/resp/refusal.cc", "kNo, 403", "kNo, 401"),
            ("http.md", "src/net/http_key.h", "/-/live", "/-/alive"),
            ("symptoms.md", "src/server/report/verdict.cc", "Writes held", "Writes wait"),
            ("memory.md", "src/disk/layout.cc", '"scrub", kDisposable', '"scrub", 0'),
        ]:
            with self.subTest(edit):
                pages = outdated_pages(EditedSource(*edit))
                self.assertEqual([pathlib.Path(name).name for name in pages], [page])

    def test_a_row_needs_both_the_source_and_its_words(self):
        for message, *edit in [
            ("kNew is in .* no words", "src/resp/refusal.cc", "{kLoading,",
             '{kNew, "NEW *", kNo, 503}, {kLoading,'),
            ('begin with "Retry"', "src/resp/refusal.cc", "kNo, 403", "kNo, 403, kLater"),
            ("kLock has words but", "src/disk/layout.cc", "{kLock,", "// {kLock,"),
            ("newKey is in .* no words", "src/net/keys/openapi.json", "putKey", "newKey"),
            ("kNewRoute", "src/net/http_key.h", "struct ", 'auto kNewRoute = "/-/new"; struct '),
            ("new_alarm is in .* no words", "src/server/report/overview.cc", "namespace ",
             'Alarm{"new_alarm"} namespace '),
            ("kMaxInlineBytes", "src/resp/parser.h", "kMaxInlineBytes =", "kRenamed ="),
            ("spells out a number", "tools/manual_tables/limits.toml", 'limit = "', 'limit = "7 '),
        ]:
            with self.subTest(edit), self.assertRaisesRegex(TableError, message):
                outdated_pages(EditedSource(*edit))


if __name__ == "__main__":
    unittest.main()
