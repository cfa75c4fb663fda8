"""Every link in the manual, and every page that the code names, must lead somewhere."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATTERNS = ("*.md", "docs/**/*.md", "src/**/*.md", "tests/*.md", "bench/*.md")
PAGES = sorted(page for pattern in PATTERNS for page in ROOT.glob(pattern))
CODE = ("src", "mk", "bench", "tools", "deploy", "packaging", "conf")


def prose(page):
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(), flags=re.S | re.M)


def anchors(page):
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
            for heading in re.findall(r"^#+ (.*)", prose(page), re.M)}


def links(page):
    for link in re.findall(r"\]\((?!\w+:)([^)\s]+)\)", prose(page)):
        path, _, anchor = link.partition("#")
        yield link, (page.parent / path).resolve() if path else page, anchor


class DocsTest(unittest.TestCase):
    maxDiff = None

    def test_links_lead_to_a_file_and_a_heading(self):
        broken = [f"{page.relative_to(ROOT)}: {link}"
                  for page in PAGES for link, target, anchor in links(page)
                  if not target.exists() or anchor and anchor not in anchors(target)]
        self.assertEqual(broken, [])

    def test_the_readme_is_short(self):
        self.assertLessEqual(len((ROOT / "README.md").read_text().splitlines()), 110)

    def test_the_index_lists_every_page(self):
        index = ROOT / "docs/README.md"
        listed = {index, *(target for _, target, _ in links(index))}
        manual = [page for page in ROOT.glob("docs/**/*.md") if page.parent.name != "bench"]
        self.assertEqual([page.name for page in manual if page not in listed], [])

    def test_the_figures_in_the_readme_are_those_of_the_results_page(self):
        _, rest = (ROOT / "README.md").read_text().split("<!-- Written by make bench. -->")
        written, _ = rest.split("<!-- End of make bench. -->")
        lines = written.strip().splitlines()
        results = (ROOT / "docs/bench/results.md").read_text().splitlines()
        self.assertGreater(len(lines), 4)
        self.assertEqual([line for line in lines if line not in results], [])

    def test_the_lost_writes_in_the_readme_are_those_of_the_results_page(self):
        readme, results = (
            re.search(r"^\| System \| Acknowledged .*?\n\n", page.read_text(), re.S | re.M)[0]
            for page in (ROOT / "README.md", ROOT / "docs/bench/results.md"))
        self.assertEqual(readme, results, "`make bench ARGS=--render` writes both")

    def test_only_the_upgrading_page_names_commits(self):
        commit = re.compile(r"\b(6639289|1ced316|d54eab06|commit [0-9a-f]{7,})\b")
        naming = [page.name for page in PAGES
                  if page.parent.name != "bench" and commit.search(page.read_text())]
        self.assertEqual(naming, ["upgrading.md"])

    def test_pages_that_the_code_names_exist(self):
        files = [path for folder in CODE for path in (ROOT / folder).rglob("*")
                 if path.is_file() and path.suffix != ".pyc"]
        named = {name for path in files
                 for name in re.findall(r"docs/[\w/-]+\.md", path.read_text(errors="replace"))}
        self.assertGreater(len(named), 5)
        self.assertEqual([name for name in named if not (ROOT / name).exists()], [])


if __name__ == "__main__":
    unittest.main()
