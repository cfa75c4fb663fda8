"""The rules and the training of the profile-guided build. `make pgo-test` runs these tests."""

import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import pgo_train
from pgo_mix import SCRIPTS, Mix

ROOT = Path(__file__).resolve().parents[2]


class ScratchTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))


class RulesTest(ScratchTest):
    def make(self, *arguments):
        return subprocess.run(
            ["make", f"BUILD={self.directory}/plain", f"PGO_BUILD={self.directory}/pgo",
             *arguments], cwd=ROOT, env={"PATH": os.environ["PATH"]}, text=True, check=True,
            stdout=subprocess.PIPE).stdout

    def plan(self, *arguments):
        return self.make("--dry-run", *arguments)

    def program(self, text):
        path = self.directory / "program"
        path.write_text(f"#!/bin/sh\n{text}\n")
        path.chmod(0o755)
        return path

    def test_only_packages_are_trained(self):
        for goal in ("all", "install", "unit-binaries", "deb", "dist"):
            self.assertEqual("pgo_train.py" in self.plan(goal), goal in ("deb", "dist"), goal)

    def test_both_passes_name_the_same_sources_and_profiles(self):
        plan = self.plan("pgo")
        first, second = (re.findall(rf"-dumpbase (\S+) -c -o \S+/pgo/{name}/\S+ (\S+)", plan)
                         for name in ("instrumented", "optimized"))
        self.assertGreater(len(first), 50)
        self.assertCountEqual(first, second)
        self.assertEqual(len(dict(first)), len(set(first)))

    def test_both_passes_keep_the_flags_that_replicas_depend_on(self):
        commands = re.findall(r".*-fprofile-.*", self.plan("pgo"))
        self.assertGreater(len(commands), 100)
        for command in commands:
            self.assertRegex(command, "-ffp-contract=off|--wrap=XXH3_64bits")

    def test_no_folder_is_compiled_a_third_time(self):
        plan = self.plan("pgo", "PGO_FOLDERS=resp")
        self.assertNotRegex(plan, r'\] src/resp(/\S+)?"')
        self.assertIn('] src/wal"', plan)

    def test_the_plain_build_is_used_with_a_reason(self):
        cross = self.program("echo sparc-linux-gnu")
        for argument, reason in (("PGO=0", "PGO is 0"), ("CXX=echo clang", "CXX is clang"),
                                 (f"CXX={cross}", "does not build for this processor")):
            plan = self.plan("pgo", argument)
            self.assertIn(reason, plan)
            self.assertNotIn("-fprofile", plan)

    def test_a_prebuilt_server_is_copied(self):
        server = self.program("true")
        self.assertIn("PREBUILT is set", self.make("pgo", f"PREBUILT={server}"))
        self.assertEqual((self.directory / "pgo/metaStore").read_text(), server.read_text())


class TrainingTest(ScratchTest):
    def test_the_seed_decides_the_mix(self):
        first, again, other = (Mix(seed, SCRIPTS).commands(100) for seed in (1, 1, 2))
        self.assertEqual(first, again)
        self.assertNotEqual(first, other)

    def test_no_command_fails_and_no_data_remains(self):
        stages = [stage._replace(rounds=10) for stage in pgo_train.STAGES]
        tally = pgo_train.train(ROOT / os.environ["METASTORE"], self.directory, stages)
        self.assertGreater(tally.commands, 10_000)
        self.assertEqual(tally.errors, {})
        self.assertEqual(list(self.directory.iterdir()), [])

    def test_a_server_that_does_not_start_is_reported(self):
        with self.assertRaisesRegex(pgo_train.TrainingError, "one node: a node did not start"):
            pgo_train.train(Path("/bin/false"), self.directory, pgo_train.STAGES)

    def test_a_missing_profile_is_an_error(self):
        with self.assertRaisesRegex(pgo_train.TrainingError, "wrote no profile"):
            pgo_train.check(pgo_train.Tally(), self.directory)

    def test_many_failed_commands_are_an_error(self):
        tally = pgo_train.Tally()
        tally.commands, tally.errors["ERR syntax error"] = 100, 2
        with self.assertRaisesRegex(pgo_train.TrainingError, "too many commands failed"):
            pgo_train.check(tally, self.directory)


if __name__ == "__main__":
    unittest.main()
