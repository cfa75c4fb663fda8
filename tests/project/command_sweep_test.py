"""Every command has a line in bench/sweep/loads.txt, and every load runs. Nothing is timed."""

import sys
import unittest
from itertools import groupby
from pathlib import Path

from support.cases import ServersCase

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "bench"))
import measure  # noqa: E402
from sweep import table  # noqa: E402
from sweep.session import Session  # noqa: E402

DIVISOR = 50


class CommandSweepTest(ServersCase):
    maxDiff = None

    def setUp(self) -> None:
        super().setUp()
        (node,) = self.servers.metastore()
        self.session = Session(node.port, DIVISOR)

    def test_the_lines_match_the_command_table(self) -> None:
        self.assertEqual(table.read().mismatches(self.session.commands()), [])

    def test_no_load_gets_an_error_or_runs_empty(self) -> None:
        every = table.read()
        for group, loads in groupby(every.loads, lambda load: load.group):
            self.session.ask("FLUSHALL")
            self.session.fill(every.data[group])
            for load in loads:
                with self.subTest(load.name), self.session.calling(load) as caller:
                    caller.run(depth=2, pipelines=1)

    def test_an_error_or_an_empty_reply_fails_a_load(self) -> None:
        for line in ("GET", "PING ; GET", "MULTI ; SET k v ; LPOP k ; EXEC", "LPOP missing",
                     "PING | before: GET", "PING | after: GET"):
            (load,) = table.parse(line).loads
            with self.subTest(line), self.session.calling(load) as caller:
                self.assertRaises(measure.Failed, caller.run, depth=2, pipelines=2)


class LoadTableTest(unittest.TestCase):
    def test_missing_and_stale_lines_are_reported(self) -> None:
        lines = table.parse("GET k\nGONE k\nCONFIG|GET x\nskip: FT.* OLD GET | reason: none")
        found = lines.mismatches({"GET", "SET", "CONFIG", "CONFIG|GET", "CONFIG|SET", "FT.INFO"})
        self.assertEqual(len(found), 5)
        for message, start in zip(found, ("CONFIG|SET has no line", "SET has no line",
                                          "the load GONE", "`skip: OLD`", "`skip: GET`")):
            self.assertTrue(message.startswith(start), message)

    def test_a_malformed_line_is_refused(self) -> None:
        for text in ("skip: SHUTDOWN", "GET k | befor: SET k v", "GET a\nGET b"):
            with self.subTest(text):
                self.assertRaises(ValueError, table.parse, text)


if __name__ == "__main__":
    unittest.main()
