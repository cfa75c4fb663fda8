"""Data directories, backups and log archives of release 0.3.0 open with all their state."""

import unittest

from fixture_checks import Version10Checks, main


class Version10FixturesTest(Version10Checks, unittest.TestCase):
    pass


if __name__ == "__main__":
    main()
