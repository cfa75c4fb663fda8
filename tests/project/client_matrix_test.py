"""The manual shows the code that the client matrix runs, and the results that it recorded."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "clients/matrix"))
import manual  # noqa: E402
import results  # noqa: E402
from libraries import EVENTS, LIBRARIES, MODES  # noqa: E402


class ClientMatrixTest(unittest.TestCase):
    def test_the_generated_parts_of_the_manual_are_up_to_date(self):
        for page in manual.PAGES:
            self.assertEqual(page.read_text(), manual.generated(page),
                             "run python3 tests/clients/matrix/manual.py")

    def test_the_manual_has_a_snippet_for_each_library_and_a_table_for_each_mode(self):
        text = "".join(page.read_text() for page in manual.PAGES)
        parts = {match[2] for match in manual.PART.finditer(text)}
        real = [name for name, library in LIBRARIES.items() if library.pin]
        self.assertEqual(parts, {"summary", *real, *MODES})

    def test_every_cell_is_recorded_and_has_a_control(self):
        cells = {(mode, event, name) for mode in MODES for event in EVENTS for name in LIBRARIES
                 if mode != "sentinel" or LIBRARIES[name].has_sentinel}
        self.assertEqual(set(results.load("metaStore")), cells)
        self.assertEqual(set(results.load("Redis")), {key for key in cells if key[0] != "shards"})

    def test_a_lost_write_fails_even_if_redis_loses_it_too(self):
        cell = results.Cell("sentinel", "cut", "Jedis", lost=1)
        self.assertTrue(list(results.faults(cell, cell)))

    def test_a_stuck_or_silent_client_fails_only_if_it_recovers_on_redis(self):
        key = "sentinel", "hang", "Jedis"
        for cell in (results.Cell(*key, stuck=1), results.Cell(*key, silent=1)):
            self.assertTrue(list(results.faults(cell, results.Cell(*key))))
            self.assertFalse(list(results.faults(cell, cell)))


if __name__ == "__main__":
    unittest.main()
