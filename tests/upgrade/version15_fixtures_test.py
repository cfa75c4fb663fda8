"""Data directories, backups and log archives of release 0.8.0 open with all their state."""

import unittest

import redis

import version15
from fixture_checks import BINARY, Version11Checks, main
from support.clients import connect
from support.waiting import until


class Version15FixturesTest(Version11Checks, unittest.TestCase):
    data = version15

    def test_a_password_that_an_edit_has_revoked_returns_with_its_line(self):
        node = self.running.single(BINARY, self.root / "single/killed/0",
                                   ["--user", version15.USER_LINES[0]])
        until(lambda: connect(node, username="app", password="first").dbsize(),
              ignoring=redis.RedisError)
        with self.assertRaises(redis.RedisError):
            connect(node, username="app", password="second").dbsize()


if __name__ == "__main__":
    main()
