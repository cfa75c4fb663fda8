"""The table in docs/operating/memory.md must name everything in a node's data directory."""

import fnmatch
import re
import unittest

from servers import ROOT, ask, end_on_signals
from support.cases import ServersCase
from support.clients import info, run
from support.waiting import until

PAGE = (ROOT / "docs/operating/memory.md").read_text()
SECTION = PAGE.split("## The data directory")[1].split("\n## ")[0]
PATTERNS = [name.rstrip("/").replace("TIME", "*")
            for cell in re.findall(r"^\| (`.*?) \|", SECTION, re.M)
            for name in re.findall("`(.*?)`", cell)]


def unlisted(names):
    """A file that is being replaced has the suffix .tmp for a moment."""
    return sorted(name for name in names if not any(
        fnmatch.fnmatchcase(form, pattern)
        for pattern in PATTERNS for form in (name, name.removesuffix(".tmp"))))


class DataDirectoryTest(ServersCase):
    def test_the_files_of_a_node_in_use_are_listed(self):
        (node,) = self.servers.metastore(extra=["--maxmemory-policy", "allkeys-lfu",
                                                "--user", "app on >secret ~* +@all"])
        for command in ("FT.CREATE i SCHEMA t TEXT", "HSET k t word", "SAVE", "SCRUB START"):
            run(node, command)
        until(lambda: info(node, "persistence")["scrub_age_seconds"] >= 0)
        self.assertTrue(ask(node.port, "FT.SEARCH i word").startswith("*"))
        self.servers.stop([node])
        names = {path.name for path in node.data.iterdir()}
        self.assertLess({"IDENTITY", "DECLARED_USERS", "SCRUB", "USAGE", "backup"}, names)
        self.assertEqual(unlisted(names), [])

    def test_the_files_that_appear_only_after_a_fault_or_a_restore_are_listed(self):
        formats = (ROOT / "src/disk/README.md").read_text().split("```")[1]
        names = set(re.findall(r"^[^\s/]+", formats, re.M)) - {"page"}
        source = "".join(path.read_text() for folder in ("cli", "disk")
                         for path in (ROOT / "src" / folder).rglob("*") if path.is_file())
        names |= set(re.findall(r'(?:data_dir\w* \+ "/|Mark\[\] = ")([\w.]+)"', source))
        self.assertLess({"DAMAGED", "RESTORED", "RESTORING"}, names)
        self.assertEqual(unlisted(names - {"BACKUP"}), [])  # That one is inside backup/.


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
