"""Data directories, backups and log archives of release 0.6.0 open with all their state."""

import unittest

import version13
from fixture_checks import Version11Checks, main


class Version13FixturesTest(Version11Checks, unittest.TestCase):
    data = version13


if __name__ == "__main__":
    main()
