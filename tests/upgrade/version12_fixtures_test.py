"""Data directories, backups and log archives of release 0.5.0 open with all their state."""

import unittest

import version12
from fixture_checks import Version11Checks, main


class Version12FixturesTest(Version11Checks, unittest.TestCase):
    data = version12


if __name__ == "__main__":
    main()
