"""Uses the fixtures of pytest-redis with their defaults."""

from pytest_redis import factories

other_process = factories.redis_proc()
other = factories.redisdb("other_process")


def test_two_servers_have_their_own_data(redisdb, other):
    assert "metastore" in str(redisdb.info("server")).lower()
    redisdb.set("key", "first")
    assert (redisdb.get("key"), other.get("key")) == (b"first", None)


def test_each_test_begins_without_data(redisdb):
    assert redisdb.dbsize() == 0
