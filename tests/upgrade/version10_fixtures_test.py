"""Data directories, backups and log archives of release 0.3.0 open with all their state."""

import unittest

from fixture_checks import BINARY, Version10Checks, main
from support.clients import Client, run
from support.waiting import until


class Version10FixturesTest(Version10Checks, unittest.TestCase):
    def test_json_keeps_the_rules_of_the_release_until_the_upgrade_is_finished(self):
        def merged():
            call = Client(node)
            call("DEL", "merged")
            call("JSON.MERGE", "merged", "$", '{"a":null}')
            return call("JSON.GET", "merged")

        node = self.running.single(BINARY, self.root / "single/killed/0", ["--hold-version", "yes"])
        self.assertEqual(merged(), b"{}")
        run(node, "CONFIG", "SET", "hold-version", "no")
        until(lambda: merged() == b'{"a":null}')
        self.assertEqual(run(node, "CONFIG", "GET", "module-rules"), [])


if __name__ == "__main__":
    main()
