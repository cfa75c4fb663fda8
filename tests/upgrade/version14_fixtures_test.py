"""Data directories, backups and log archives of release 0.7.0 open with all their state."""

import unittest

import version14
from fixture_checks import Version11Checks, main


class Version14FixturesTest(Version11Checks, unittest.TestCase):
    data = version14


if __name__ == "__main__":
    main()
