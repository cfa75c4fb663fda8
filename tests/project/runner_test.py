"""The programs in tools/runner, which run `make test-all`, `make nightly` and their like."""

import contextlib
import io
import os
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from runner import by_name, previous_release, release, suite
from runner.release_steps import COMMITTED, Step, nightly_steps, release_steps
from runner.schedule import Job, Load, Schedule
from servers import ROOT, metastore_binary

SERVER = metastore_binary()


class Case(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.chdir(self.directory))
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))


class ScheduleTest(Case):
    def run_jobs(self, *jobs, tests_at_once=2):
        schedule = Schedule(jobs, self.directory / "logs", os.environ, tests_at_once)
        return {job.name: command for job, command in schedule.run()}

    def test_a_failure_stops_only_the_jobs_that_need_it(self):
        ended = self.run_jobs(Job("s", "bad", "false; true"), Job("s", "good", "true"),
                              Job("s", "after bad", "true", after=("bad",)),
                              Job("s", "after good", "true", after=("good",)))
        self.assertEqual({name: command.has_passed() for name, command in ended.items()},
                         {"bad": False, "good": True, "after good": True})

    def test_tests_overlap_up_to_the_limit(self):
        def meet(own, other):
            return Job("s", own, f"touch {own}; timeout 120 sh -c 'until [ -e {other} ]; do "
                                 f"sleep 0.1; done'; touch {own}.ended")

        ended = self.run_jobs(meet("a", "b"), meet("b", "a"), Job("s", "c", "ls *.ended"))
        self.assertEqual([command.has_passed() for command in ended.values()], [True] * 3)

    def test_an_interrupt_leaves_no_server_behind(self):
        Path("a_test.py").write_text(
            "import pathlib, time, unittest, servers\nclass A(unittest.TestCase):\n"
            "    def test_a(self):\n"
            "        (node,) = self.enterContext(servers.Servers()).metastore()\n"
            "        pathlib.Path('pid').write_text(str(node.pid))\n"
            "        time.sleep(600)\nunittest.main()\n")
        environment = {**os.environ, "PYTHONPATH": str(ROOT / "tests/compat"), "METASTORE": SERVER}
        jobs = (Job("s", "test", f"{sys.executable} a_test.py"),
                Job("s", "wait", "timeout 120 sh -c 'until [ -s pid ]; do sleep 0.1; done'"))
        with contextlib.closing(Schedule(jobs, Path("logs"), environment, 2).run()) as run:
            next(run)
        self.assertRaises(ProcessLookupError, os.kill, int(Path("pid").read_text()), 0)

    def test_without_overlap_a_job_that_computes_runs_alone(self):
        with mock.patch.dict(os.environ, OVERLAP="no"):
            ended = self.run_jobs(*(Job("s", load.name, "mkdir lock; sleep 0.3; rmdir lock", load)
                                    for load in Load))
        self.assertEqual([command.has_passed() for command in ended.values()], [True] * 3)

    def test_the_tables_show_stages_and_timed_tests_but_no_long_ones(self):
        Path("a_test.py").write_text("import unittest\nclass A(unittest.TestCase):\n"
                                     "    def test_short(self): pass\n"
                                     "    def test_long(self): self.fail()\nunittest.main()\n")
        jobs = [Job("first", "a", f"GTEST_FILTER='-*x*:*A.test_long*' {sys.executable} "
                                  f"{ROOT}/tools/runner/timed.py a_test.py"),
                Job("second", "b", "false")]
        text = suite.tables(jobs, dict(zip(jobs, map(self.run_jobs(*jobs).get, "ab"))), 0)
        self.assertRegex(text, r"\nfirst .* passed\nsecond .* 1 DID NOT PASS\n")
        self.assertRegex(text, r"Slowest tests\n\S+ +a_test.A.test_short$")


class ReleaseTest(Case):
    def setUp(self):
        super().setUp()
        subprocess.run(["git", "init", "-q"], check=True)
        Path("a.cc").write_text("1")

    def check(self, *selected, **options):
        """Whether the check passed, and the steps that it ran."""
        Path("ran").write_text("")
        return release.check(selected, Path("passes"), **options), Path("ran").read_text().split()

    @staticmethod
    def step(name, then="true", **options):
        return Step(name, f"echo {name} >> ran; {then}", **options)

    def test_a_step_that_has_passed_runs_again(self):
        for _ in range(2):
            self.assertEqual(self.check(self.step("a"), self.step("b")), (True, ["a", "b"]))

    def test_an_interrupted_check_says_how_to_go_on(self):
        self.addCleanup(signal.signal, signal.SIGINT,
                        signal.signal(signal.SIGINT, signal.default_int_handler))
        interrupt = f"sleep 1; kill -INT {os.getpid()}; sleep 600"
        three = self.step("a"), self.step("b", interrupt), self.step("c")
        self.assertEqual(self.check(*three), (False, ["a", "b"]))
        self.assertRegex(self.output.getvalue(),
                         r"\nb .* INTERRUPTED\nc .* NOT RUN\n.*\n.*ONLY='b c'")

    def test_a_step_that_fails_or_cannot_run_fails_the_check_and_is_not_recorded(self):
        for bad in (self.step("failed", "false"), self.step("skips", "echo 'skip  a: no npm'"),
                    self.step("clones", needs=(COMMITTED,)),
                    self.step("lacks", needs=("no-such-program",))):
            self.assertFalse(self.check(bad, self.step("good"))[0], bad.name)
            self.assertRegex(self.output.getvalue(), r"good .* passed\nall .* 1 of 2 passed\n.*\n$")
            self.assertEqual(os.listdir("passes"), ["good"])

    def test_nightly_runs_with_a_budget_take_turns(self):
        steps = [self.step(name) for name in "abc"]
        Path("passes").mkdir()
        for name, passed_at in (("a", 2000), ("b", 1000)):
            Path("passes", name).touch()
            os.utime(Path("passes", name), (passed_at, passed_at))
        # Any step spends this budget.
        nights = [self.check(*release.longest_without_a_pass_first(steps, Path("passes")),
                             budget_s=1e-9) for _ in steps]
        self.assertEqual(nights, [(True, ["c"]), (True, ["b"]), (True, ["a"])])


class PreviousReleaseTest(Case):
    def failures(self, name, command):
        job = Job("s", name, command)
        ((_, ended),) = Schedule([job], Path("logs"), os.environ, 1).run()
        return previous_release.failures(job, ended)

    def test_each_failed_test_is_named(self):
        Path("a_test.py").write_text(
            "import unittest\nclass A(unittest.TestCase):\n    def test_same(self): pass\n"
            "    def test_fails(self):\n        for i in 1, 2:\n"
            "            with self.subTest(i): self.fail()\n"
            "    def test_raises(self): 1 / 0\nunittest.main()\n")
        self.assertCountEqual(self.failures("a_test", f"{sys.executable} a_test.py -v"),
                              ["a_test: A.test_fails", "a_test: A.test_raises"])
        self.assertEqual(self.failures("compat", "echo 'FAIL  one: PING: no PONG'; false"),
                         ["compat: one: PING: no PONG"])
        self.assertEqual(self.failures("crashes", "false"), ["crashes"])
        self.assertEqual(self.failures("passes", "true"), [])

    def test_the_list_must_match_the_differences_exactly(self):
        listed = previous_release.expected_differences(
            "# A comment\na: A.test_x\n  A reason\n  in two lines.\n\ncompat: one: PING\n  Why.\n")
        judge = previous_release.judge
        self.assertEqual(judge(["a: A.test_x", "compat: one: PING: no PONG"], listed), [])
        self.assertEqual(judge(["a: A.test_xy", "compat: one: PING: no PONG"], listed),
                         ["Unexpected difference: a: A.test_xy",
                          "Listed, but no longer different: a: A.test_x"])
        self.assertIn("Unexpected difference: a: A.test_x", judge(["a: A.test_x"], ["a"]))

    def test_every_difference_has_a_reason(self):
        with self.assertRaisesRegex(ValueError, "no reason for a: A.test_x"):
            previous_release.expected_differences("a: A.test_x\nb: B.test_y\n  Why.\n")
        previous_release.expected_differences((ROOT / previous_release.EXPECTED).read_text())


class ListsTest(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(ROOT))

    def test_every_target_that_tests_is_part_of_the_release_check_or_the_nightly_run(self):
        listed = set(re.findall(r"^## ([\w-]+-test):",
                                "".join(map(Path.read_text, Path("mk").glob("*.mk"))), re.M))
        made = {name for step in release_steps(60) + nightly_steps(60)
                for name in re.findall(r"make (\S+)", step.command)}
        in_ci = {f"{job.stage}-test" for job in suite.all_jobs("build", [])} | {"quick-test"}
        self.assertEqual(listed - made - in_ci, set())

    def test_a_name_finds_its_tests_in_either_language(self):
        self.assertEqual(by_name.find_binaries("LayersTest.IncludesPoint"), ["base_test"])
        self.assertEqual(by_name.find_binaries("HybridTest.ScoresAreWeighted"), ["search_test"])
        self.assertEqual(by_name.find_binaries("WriteRunsOnce/Pause"), ["crossing_test"])
        this = "tests/project/runner_test.py"
        self.assertEqual(by_name.find_python("runner_test"), [[this, "-v"]])
        self.assertEqual(by_name.find_python("ListsTest.test_a_name"),
                         [[this, "-v", "-k", "ListsTest.test_a_name"]])

    def test_make_test_installs_no_server_and_no_other_language(self):
        commands = subprocess.check_output(["make", "-n", "unit-deps"], text=True)
        self.assertIn("redis-tools", commands)
        self.assertNotRegex(commands, "redis-server|golang|ruby|celery|valgrind")


if __name__ == "__main__":
    unittest.main()
