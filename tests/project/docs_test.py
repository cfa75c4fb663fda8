"""Every link in the manual, and every page that the code names, must lead somewhere."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGES = sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")])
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

    def test_the_readme_lists_every_page(self):
        listed = {target for _, target, _ in links(ROOT / "README.md")}
        manual = [page for page in ROOT.glob("docs/**/*.md") if page.parent.name != "bench"]
        self.assertEqual([page.name for page in manual if page not in listed], [])

    def test_the_figures_in_the_readme_are_those_of_the_results_page(self):
        _, rest = (ROOT / "README.md").read_text().split("<!-- Written by make bench. -->")
        written, _ = rest.split("<!-- End of make bench. -->")
        lines = written.strip().splitlines()
        results = (ROOT / "docs/bench/results.md").read_text().splitlines()
        self.assertGreater(len(lines), 4)
        self.assertEqual([line for line in lines if line not in results], [])

    def test_pages_that_the_code_names_exist(self):
        files = [path for folder in CODE for path in (ROOT / folder).rglob("*")
                 if path.is_file() and path.suffix != ".pyc"]
        named = {name for path in files
                 for name in re.findall(r"docs/[\w/-]+\.md", path.read_text(errors="replace"))}
        self.assertGreater(len(named), 5)
        self.assertEqual([name for name in named if not (ROOT / name).exists()], [])


if __name__ == "__main__":
    unittest.main()
