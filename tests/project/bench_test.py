"""The rounds of the benchmark, and publishing some of its sections. No server is started."""

import sys
import tempfile
import unittest
from dataclasses import replace
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "bench"))
import front_page  # noqa: E402
import measure  # noqa: E402
import parts  # noqa: E402
from lab import Setup, run_loads  # noqa: E402
from page import Page, spread, versus  # noqa: E402
from publish import ResultsPage  # noqa: E402
from sections import (PUBLISHED, SECTIONS, applications, failover, large_data,  # noqa: E402
                      majority, prefixes)
from size.rows import pace  # noqa: E402
from type_loads import Load  # noqa: E402

SETUP = Setup(quick=False, directory=Path())
PUSH, POP = Load("push", "LPUSH l x", 100), Load("pop", "RPOP l", 100, consumes=True)


class Queue:
    """A server that pops twice as fast as it pushes."""

    def __init__(self):
        self.length = 0
        self.seconds = {"push": 0, "pop": 0}

    def run(self, load):
        seconds = 0.125 if load.consumes else 0.25
        self.seconds[load.name] += seconds
        self.length += -load.requests if load.consumes else load.requests
        return {"seconds": seconds, "replies": load.requests, "nulls": max(0, -self.length)}


def application_figures(ratios):
    """Each row has a ratio for one node, the leader, a follower and a node down."""
    sides = (applications.REDIS, applications.REPLICATED, *applications.OURS)
    return {"rows": {key: {side: {"rps": [1000.0 * ratio] * 3, "p99": [1.0] * 3}
                           for side, ratio in zip(sides, (1, 0.5, *row))}
                     for key, row in ratios.items()}}


class RoundsTest(unittest.TestCase):
    def test_sides_alternate_in_three_rounds_of_a_second(self):
        calls = []

        def run(side, seconds):
            calls.append((side, seconds))
            return {"rps": len(calls)}

        row = SETUP.alternate({"a": "A", "b": "B"}, run)
        self.assertEqual(calls, [("A", 1), ("B", 1)] * 3)
        self.assertEqual(row, {"a": {"rps": [1, 3, 5]}, "b": {"rps": [2, 4, 6]}})

    def test_both_loads_of_a_pair_run_for_three_seconds_and_keep_the_size(self):
        queue = Queue()
        rows = run_loads(SETUP, {"a": queue}, [PUSH, POP])
        self.assertEqual((queue.seconds, queue.length), ({"push": 6, "pop": 3}, 0))
        self.assertEqual(rows["pop"]["a"]["rps"], [800] * 3)

    def test_a_load_that_runs_dry_fails(self):
        with self.assertRaises(measure.Failed):
            run_loads(SETUP, {"a": Queue()}, [POP, PUSH])

    def test_a_cell_has_the_median_and_the_range(self):
        self.assertEqual(spread([250_000, 9000, 246_400]), "246k (9.00–250k)")

    def test_ratios_are_taken_within_each_round(self):
        row = {"theirs": {"rps": [1, 2, 4]}, "ours": {"rps": [2, 1, 8]}}
        self.assertEqual(spread(versus(row, "theirs", "ours")[-1]), "2.00 (0.50–2.00)")


class PublishTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.page = self.directory / "results.md"

    def publish(self, name, mark, warning=""):
        section = Page()
        section.heading(mark)
        section.plot(mark, "A plot", "<svg/>")
        section.headline("Speed", mark)
        page = ResultsPage(self.directory, {"a": "First", "b": "Second"})
        page.replace(name, section, [mark] * 6 + [warning])
        page.write("Conditions.")

    def test_a_section_replaces_only_its_own_text_rows_and_plots(self):
        self.publish("a", "stale")
        self.publish("b", "kept")
        before = self.page.read_text()
        self.publish("a", "recent")
        self.assertIn("| `a` | Speed | stale |\n| `b` | Speed | kept |", before)
        self.assertEqual(self.page.read_text(), before.replace("stale", "recent"))
        self.assertEqual({path.stem for path in self.directory.glob("*.svg")}, {"kept", "recent"})

    def test_a_new_section_takes_its_place_in_the_order(self):
        self.publish("b", "x")
        self.publish("a", "y")
        self.assertRegex(self.page.read_text(), "(?s)## First.*## Second.*## This run")

    def test_a_warning_stays_until_its_section_is_measured_again(self):
        self.publish("a", "x", "not idle")
        self.publish("b", "y")
        self.assertIn("busy machine: a.", self.page.read_text())
        self.publish("a", "x")
        self.assertNotIn("busy", self.page.read_text())


class FrontPageTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.readme = self.directory / "README.md"
        self.readme.write_text("".join(f"<!-- make bench: {name} -->\n<!-- end -->\n"
                                       for name in ("demo", "performance")))

    def publish(self, name, figures, warning="", build="plain"):
        """Returns the README."""
        section = Page()
        SECTIONS[name].render(figures, section)
        page = ResultsPage(self.directory, {key: one.TITLE for key, one in SECTIONS.items()})
        page.replace(name, section, ["x", "x", build, "x", "x", "x", warning])
        page.write("Conditions.", self.readme)
        return self.readme.read_text()

    def publish_applications(self, **ratios):
        return self.publish("applications", application_figures(ratios))

    def test_libraries_have_a_mean_and_a_worst_case_in_percent(self):
        text = self.publish_applications(spring=(2, 1, 1, 1), redisson=(0.5, 0.25, 1, 0.0625),
                                         get=(9, 9, 9, 9))
        self.assertRegex(text, r"one node.* 100% \| 50% \(Redisson's lock\)")
        self.assertRegex(text, r"three nodes.* 50% \| 6% \(Redisson's lock\)")

    def test_a_load_from_a_generator_can_be_the_worst_case_but_is_not_in_the_mean(self):
        text = self.publish_applications(spring=(1, 1, 1, 1), get=(0.5, 1, 0.25, 1))
        self.assertRegex(text, r"one node.* 100% \| 50% \(100 callers, GET\)")
        self.assertRegex(text, r"three nodes.* 100% \| 25% \(100 callers, GET\)")

    def test_the_worst_case_at_equal_durability_includes_the_generator(self):
        results = ("| Calls or jobs per second | Ratio |\n| --- | --: |\n"
                   "| Celery | 2.00 |\n| 100 callers, GET | 0.50 |\n")
        (row,) = front_page.throughput_rows(results)
        self.assertEqual(row[1:], ["200%", "50% (100 callers, GET)"])

    def test_the_build_and_the_sync_time_are_those_of_the_results(self):
        figures = application_figures({"spring": (1, 1, 1, 1)})
        self.assertRegex(self.publish("applications", figures), r"the\sbuild\sof\s`make\srun`")
        self.publish("applications", figures, build="profile-guided")
        results = (self.directory / "results.md").read_text().replace("of 1 ms", "of 2.5 ms")
        text = " ".join(front_page.updated(self.readme.read_text(), results).split())
        self.assertIn("measured a profile-guided build", text)
        self.assertIn("simulated to take 2.5 ms", text)

    def test_loads_from_a_generator_are_not_shown_as_libraries(self):
        self.assertNotIn("Throughput", self.publish_applications(get=(1, 1, 1, 1)))

    def test_the_pauses_are_those_of_the_library_and_the_worst_is_its_longest_round(self):
        pauses = {failover.LIBRARY: [200.0, 1500.0, 300.0], failover.PLAIN: [1.0]}
        text = self.publish("failover", dict.fromkeys(failover.EVENTS, pauses))
        self.assertIn("leader fails | 0.3 s (it is killed) | 1.5 s (it ", text)

    def test_the_demo_shows_only_the_lost_writes(self):
        outcome = {"acknowledged": 2000, "lost": 1234, "pause_s": 1.0, "failover_s": 2.0}
        self.assertIn("\n| Redis | 1,234 |\n", self.publish("partition", {"Redis": outcome}))

    def test_a_warning_stays_until_its_section_is_measured_again(self):
        pauses = dict.fromkeys(failover.EVENTS, {failover.LIBRARY: [1.0], failover.PLAIN: [1.0]})
        self.assertIn("failover.**", self.publish("failover", pauses, "not idle"))
        self.assertNotIn("busy", self.publish("failover", pauses))

    def test_the_readme_has_the_figures_of_the_results_page_in_four_rows(self):
        readme, results = ((front_page.ROOT / name).read_text()
                           for name in ("README.md", "docs/bench/results.md"))
        self.assertEqual(readme, front_page.updated(readme, results), "run bench/front_page.py")
        self.assertEqual(len(front_page.rows(readme, "Measure", "Typical", "Worst case")), 4)

    def test_the_results_are_the_published_sections_from_one_commit_and_machine(self):
        results = (front_page.ROOT / "docs/bench/results.md").read_text()
        runs = front_page.rows(results, "Section", "Date")
        self.assertEqual(tuple(run["Section"].strip("`") for run in runs), PUBLISHED)
        ((commit, _, build),) = {(run["Commit"], run["Machine"], run["Build"]) for run in runs}
        self.assertNotIn("modified", commit)
        self.assertEqual(build, "plain")


class ApplicationsTest(unittest.TestCase):
    def render(self, **ratios):
        page = Page()
        applications.render(application_figures(ratios), page)
        return page

    def test_libraries_have_a_geometric_mean_and_a_worst_row(self):
        page = self.render(spring=(2, 1, 1, 1), redisson=(0.5, 0.5, 0.5, 0.004))
        self.assertEqual([result for _, result in page.headlines], [
            "one node 1.00, worst 0.50 (Redisson's lock); "
            "three nodes 0.32, worst 0.004 (Redisson's lock, one node down)"])

    def test_each_side_has_its_own_worst_mix(self):
        page = self.render(get=(1, 0.5, 0.1, 1), mget=(0.8, 0.6, 0.2, 1))
        self.assertEqual([result for _, result in page.headlines],
                         ["one node 0.89, worst 0.80 (MGET); leader 0.55, worst 0.50 (GET); "
                          "follower 0.14, worst 0.10 (GET)"])

    def test_the_section_leads_a_page_that_did_not_have_it(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        titles = {name: section.TITLE for name, section in SECTIONS.items()}
        types = Page()
        types.headline("Speed", "1")
        every_row = self.render(**dict.fromkeys(applications.ROWS, (1, 1, 1, 1)))
        for name, section in (("types", types), ("applications", every_row)):
            page = ResultsPage(directory, titles)
            page.replace(name, section, [""] * 7)
            page.write("Conditions.")
        self.assertEqual(list(ResultsPage(directory, titles).headlines), ["applications", "types"])


class MajorityTest(unittest.TestCase):
    def test_each_installed_peer_has_a_headline(self):
        def row(peer, ratio):
            return {peer: {"rps": [100.0] * 3}, majority.THREE: {"rps": [100.0 * ratio] * 3}}

        waitaof = {"libraries": {"A": row(majority.WAITAOF, 4), "B": row(majority.WAITAOF, 1)},
                   "queues": {"Q": row(majority.WAITAOF, 0.5)}}
        etcd = {"version": "3.4.0", "rows": {"Locks": row(majority.ETCD, 3)}}
        expected = ["geometric mean of 2 libraries 2.00, worst 1.00 (B); Q 0.50", "Locks 3.00"]
        for figures, count in ((etcd, 2), ({}, 1)):
            page = Page()
            majority.render({"waitaof": waitaof, "etcd": figures}, page)
            self.assertEqual([result for _, result in page.headlines], expected[:count])


class PrefixesTest(unittest.TestCase):
    def setUp(self):
        def size(keys, redis, ours):
            times = {prefixes.REDIS: redis, prefixes.KVROCKS: [5.0] * 3, prefixes.FIRST: [500.0],
                     prefixes.ONE: [ours] * 3}
            return {"keys": keys, "index": {"build_s": 1.0, "bytes": 1},
                    "times": dict.fromkeys(prefixes.LIBRARIES, times)}

        writes = {prefixes.WITHOUT: {"rps": [100.0] * 3}, prefixes.WITH: {"rps": [90.0] * 3}}
        self.page = Page()
        prefixes.render({
            "sizes": [size(10, [2.0] * 3, 4.0), size(100, [2000.0], 4.0), size(1000, None, 10.0)],
            "writes": dict.fromkeys(prefixes.WRITE_TARGETS, writes), "churn": 1000,
            "polls": dict.fromkeys(("before", "aged", "fresh"), [1.0] * 3)}, self.page)
        self.text = "\n".join(self.page.blocks)

    def test_a_call_that_was_cut_off_is_shown_as_a_bound(self):
        self.assertRegex(self.text, r"\| 1,000 \| over 60 s \|.*\| over 6,000 \| 0.50 \|")
        self.assertIn("over 60,000", self.page.plots["prefixes.svg"])

    def test_the_worst_row_is_beside_the_best(self):
        self.assertIn("| over 6,000 (`delete_pattern`, 1,000 keys) "
                      "| 0.50 (`delete_pattern`, 10 keys) |", self.text)

    def test_each_target_says_whether_it_is_met(self):
        verdicts = [row.split()[-2] for row in self.page.blocks[-1].splitlines()[2:]]
        self.assertEqual(verdicts, ["yes", "**no**", "yes", "yes", "**no**", "yes"])

    def test_small_sizes_differ_and_have_enough_keys_to_start_the_index(self):
        self.assertEqual(prefixes.key_counts(10_000_000), [100_000, 1_000_000, 10_000_000])
        self.assertEqual(prefixes.key_counts(10), [5000, 10_000, 20_000])


class SizeTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def store(self, row, side, setup=SETUP, **figures):
        (part,) = (part for part in large_data.parts(setup) if (part.row, part.side) == (row, side))
        figures |= {**part.sizes, "value_bytes": 384, "pair_bytes": 400, "cgroup": True}
        parts.store(part, {"figures": figures, "seconds": 1, "busy_before": 0, "busy_during": 0,
                           "date": "", "source": "", "build": ""}, self.directory)

    def headline(self):
        page = Page()
        large_data.render(parts.combine(large_data.parts(SETUP), self.directory)["figures"], page)
        ((_, result),) = page.headlines
        return result

    def test_the_headline_has_the_mean_and_the_worst_for_one_node_and_for_three(self):
        for row, load in (("json", 8.0), ("three-nodes", 2.0)):
            self.store(row, "metastore", load=load, GET=[1.0])
            self.store(row, "kvrocks", load=1.0, GET=[2.0])
        self.assertEqual(self.headline(), "one node 2.00, worst 0.50 (json GET); "
                                          "three nodes 1.00, worst 0.50 (GET)")

    def test_the_headline_names_a_server_that_failed(self):
        self.store("growth", "metastore", failure="Killed.", stages=[{"keys": 500}])
        self.store("growth", "kvrocks", load=1.0, stages=[{"keys": 500, "load": 1.0}])
        self.assertIn("metaStore failed in growth", self.headline())

    def test_a_smaller_trial_does_not_replace_the_full_size(self):
        self.store("json", "metastore", load=2.0)
        self.store("json", "kvrocks", load=1.0)
        self.store("json", "metastore", replace(SETUP, sizes={"size-json-keys": 1000}), load=9.0)
        self.assertIn("one node 2.00", self.headline())

    def test_the_pace_of_an_import_leaves_out_the_time_before_the_first_key(self):
        self.assertEqual(pace([(0, 0), (5, 0), (6, 10), (7, 20), (9, 30), (20, 30)]), 0.5)


if __name__ == "__main__":
    unittest.main()
