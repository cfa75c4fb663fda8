"""Data directories, backups and log archives of release 0.9.0 open with all their state."""

import unittest

import redis

import version16
from fixture_checks import BINARY, Version11Checks, main
from support.clients import connect
from support.waiting import until


class Version16FixturesTest(Version11Checks, unittest.TestCase):
    data = version16

    def test_a_confined_user_and_a_full_database_stay_so(self):
        node = self.running.single(BINARY, self.root / "single/killed/0", [])
        confined = connect(node, username="confined", password="c", db=3)
        until(lambda: confined.exists("large"), ignoring=redis.RedisError)
        with self.assertRaisesRegex(redis.ResponseError, "maxmemory-databases"):
            confined.set("more", "v")
        with self.assertRaises(redis.exceptions.NoPermissionError):
            connect(node, username="confined", password="c").get("key")


if __name__ == "__main__":
    main()
