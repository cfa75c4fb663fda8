"""Data directories, backups and log archives of release 0.4.0 open with all their state."""

import unittest

from fixture_checks import Version11Checks, main


class Version11FixturesTest(Version11Checks, unittest.TestCase):
    has_readable_checkpoint = False


if __name__ == "__main__":
    main()
