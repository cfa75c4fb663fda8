"""src/disk/layout.cc must list every file of a data directory, and alone destroy them."""

import fnmatch
import re
import unittest

from servers import ROOT, ask, end_on_signals
from support.cases import ServersCase
from support.clients import info, run
from support.layout import PARTS
from support.waiting import until

PATTERNS = [part.name.split("/")[0] + "*" * part.name.endswith("-") for part in PARTS]
# These remove, replace or truncate a path without the layout, and why that is safe.
OTHER_WRITERS = {
    "base/os/files.cc": "a temporary file that it has just created",
    "disk/file.cc": "the primitives",
    "disk/file.h": "their declarations",
    "disk/layout.cc": "the owner",
    "disk/spill_file.cc": "a file without a name",
    "disk/stream_files.cc": "its own temporary files, and an output that the user has named",
    "cli/init/bundle.cc": "a directory that it has just created, and the rename that was asked for",
    "cli/pid_file.h": "the file that the option names, if it holds a number",
    "cli/stand_in/stand_in.cc": "the temporary store that it has created",
    "cli/stand_in/store.cc": "temporary stores of earlier stand-ins that no process has locked",
    "config/config_file.cc": "CONFIG REWRITE and ACL SAVE",
    "net/listener.cc": "a socket on which nothing listens",
    "wal/log_store.cc": "its size record after CheckOwn, and its own spare files",
    "engine/engine.cc": "a received snapshot, to a free generation",
    "engine/live_state.cc": "the same",
    "features/backup/node/backup.cc": "the folders of SAVE after CheckOwn",
    "features/backup/node/checkpoint.cc": "within its own temporary directory",
    "features/backup/cli/download_shards.cc": "the archives that this run has written",
    "features/eviction/usage_file.cc": "after CheckOwn",
    "features/search/derived/checkpoint.cc": "after CheckOwn",
}
DESTROYS = re.compile(r"RemoveTree\(|remove_all|::unlink|::rename|(?<!types::)(?<!void )\bRename\(|"
                      r"O_TRUNC|truncate\(|ofstream|(std|filesystem|fs)::remove\([\w.()]*\)")


def sources():
    return {str(path.relative_to(ROOT / "src")): path.read_text()
            for path in (ROOT / "src").rglob("*") if path.suffix in (".cc", ".h")}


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

    def test_only_the_layout_spells_the_names(self):
        # A checkpoint has a db of its own, and RocksDB has its own IDENTITY and LOCK.
        names = "|".join(re.escape(part.name) for part in PARTS
                         if part.name not in ("db", "IDENTITY", "LOCK"))
        spelled = re.compile(rf'"(\{{}})?/({names})[/"]'
                             r'|(data_dir|directory)_? \+ "/(db|IDENTITY|LOCK)')
        self.assertEqual([name for name, text in sources().items() if spelled.search(text)], [])

    def test_other_code_destroys_no_path(self):
        self.assertEqual({name for name, text in sources().items() if DESTROYS.search(text)},
                         set(OTHER_WRITERS))


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
