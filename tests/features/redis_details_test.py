"""Details of Redis's replies and statistics that programs depend on.

To confirm the expectations, run this file with REFERENCE set to the path of redis-server 8.8.
"""

import os
import unittest

from servers import HOST, Servers
from support.resp import Wire
from support.waiting import until


def plain(reply):
    kind, value = reply
    if isinstance(value, tuple):
        return [plain(element) for element in value]
    if value is None:
        return None
    return int(value) if kind == ":" else value.decode()


class RedisDetailsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        servers = cls.enterClassContext(Servers())
        reference = os.environ.get("REFERENCE")
        cls.node = (servers.redis(options=["--enable-debug-command", "yes"], binary=reference)
                    if reference else servers.metastore()[0])

    def setUp(self):
        self.client = self.connect()
        self.call("DEBUG SET-ACTIVE-EXPIRE 0")
        self.call("FLUSHALL")
        self.call("CONFIG RESETSTAT")

    def connect(self):
        return self.enterContext(Wire(self.node))

    def call(self, line, *more):
        return plain(self.client.call(*line.split(), *more))

    def info(self, field):
        self.call("DBSIZE")  # INFO waits only briefly for answered writes to become visible
        lines = self.call("INFO everything").splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)[field]

    def let_expire(self, *commands):
        """Runs commands that set a TTL of 1 ms, and waits until it has passed."""
        for command in commands:
            self.call(command)
        self.call("DEBUG SLEEP 0.005")

    def test_a_compact_collection_is_scanned_in_one_page(self):
        members = [f"{i:064}" for i in range(129)]
        for size in (65, 128, 129):
            for rank, member in enumerate(members[:size]):
                self.call("EVAL", "redis.call('SADD', 's', ARGV[1]) "
                          "redis.call('HSET', 'h', ARGV[1], 1) "
                          "redis.call('ZADD', 'z', ARGV[2], ARGV[1])", 0, member, rank)
            for scan, width, whole in (("SSCAN s", 1, size <= 128), ("ZSCAN z", 2, size <= 128),
                                       ("HSCAN h", 2, True)):
                script = "return redis.call('%s', '%s', 0, 'COUNT', 5)" % tuple(scan.split())
                for cursor, page in (self.call(f"{scan} 0 COUNT 5"), self.call("EVAL", script, 0)):
                    self.assertEqual(cursor == "0", whole, (scan, size))
                    self.assertEqual(sorted(page[::width]) == members[:size], whole, (scan, size))
            if size <= 128:
                self.assertEqual(self.call("ZSCAN z 0")[1][::2], members[:size])

    def test_a_set_of_512_integers_is_scanned_in_one_page(self):
        self.call("SADD s", *range(512))
        cursor, page = self.call("SSCAN s 0")
        self.assertEqual((cursor, len(page)), ("0", 512))

    def test_a_count_without_fields(self):
        for command, error in (("HGETEX k PERSIST FIELDS 1", "wrong number of arguments"),
                               ("HSETEX k FNX EX 10 FIELDS 1", "wrong number of arguments"),
                               ("HGETEX k PERSIST FIELDS 0", "invalid number of fields"),
                               ("HGETEX k EX 10 FIELDS",
                                "wrong number of arguments for 'hgetex' command")):
            self.assertEqual(self.call(command), "ERR " + error)

    def test_a_write_that_finds_the_last_field_expired_deletes_the_key(self):
        for count, (command, reply) in enumerate((
                ("HGETDEL h FIELDS 1 f", [None]), ("HGETEX h FIELDS 1 f", [None]),
                ("HGETEX h EX 9 FIELDS 1 f", [None]), ("HSETEX h FXX FIELDS 1 f v", 0)), 1):
            self.let_expire("HSETEX h PX 1 FIELDS 1 f v")
            self.assertEqual(self.call(command), reply)
            self.assertEqual(self.call("EXISTS h"), 0, command)
            self.assertEqual(self.info("expired_subkeys"), str(count), command)

    def test_a_write_to_an_expired_field_keeps_the_others(self):
        self.let_expire("HSET h a 1 b 2", "HSETEX h PX 1 FIELDS 1 f v")
        self.assertEqual(self.call("HGETDEL h FIELDS 3 f a f"), [None, "1", None])
        self.assertEqual((self.call("HLEN h"), self.call("HGETALL h")), (1, ["b", "2"]))

    def test_each_expiry_counts_once_until_the_statistics_are_reset(self):
        for command in ("SET k v", "SET k w PXAT 1", "SET k w PXAT 1", "SET k v", "EXPIRE k -1",
                        "HSET h a 1 b 2", "HPEXPIREAT h 1 FIELDS 1 a",
                        "HSETEX h PXAT 1 FIELDS 1 b v"):
            self.call(command)
        self.let_expire("SET k v PX 1")
        self.assertEqual(self.call("INCR k"), 1)
        self.assertEqual((self.info("expired_keys"), self.info("expired_subkeys")), ("3", "2"))
        self.call("CONFIG RESETSTAT")
        self.assertEqual((self.info("expired_keys"), self.info("expired_subkeys")), ("0", "0"))

    def test_the_keyspace_counts_hashes_with_expiring_fields(self):
        self.call("HSET plain f v")
        self.assertTrue(self.info("db0").endswith(",subexpiry=0"))
        self.call("HSETEX h EX 1000 FIELDS 2 f v g v")
        self.assertTrue(self.info("db0").endswith(",subexpiry=1"))
        self.call("DEL plain h")
        self.call("EVAL", "for i = 1, 1500 do "
                  "redis.call('HSETEX', i, 'EX', 1000, 'FIELDS', 1, 'f', 'v') end", 0)
        self.assertTrue(self.info("db0").endswith(",subexpiry=1500"))

    def test_the_acl_log_names_the_refused_command(self):
        self.call("ACL SETUSER reader on nopass +get ~*")
        reader = self.connect()
        reader.call("AUTH", "reader", "any")
        reader.call("DEL", "k")
        (entry,) = self.call("ACL LOG 1")
        self.assertIn("cmd=del", entry[entry.index("client-info") + 1].split())

    def test_a_key_permission_needs_no_pattern(self):
        self.assertEqual(self.call("ACL SETUSER empty reset %R", "(%RW +get)"), "OK")
        user = self.call("ACL GETUSER empty")
        self.assertEqual(user[user.index("keys") + 1], "%R~")
        (selector,) = user[user.index("selectors") + 1]
        self.assertEqual(selector[selector.index("keys") + 1], "~")
        for rule in ("%", "%RWx"):
            self.assertIn("Syntax error", self.call("ACL SETUSER empty", rule))

    def test_the_slow_log_has_migrate_without_its_password(self):
        self.addCleanup(self.call, "CONFIG SET slowlog-log-slower-than 10000")
        self.call("CONFIG SET slowlog-log-slower-than 0")
        command = f"MIGRATE {HOST} {self.node.port} missing 1 1000 AUTH"
        self.assertEqual(self.call(command, "secret"), "NOKEY")
        self.assertEqual(self.call("SLOWLOG GET 1")[0][3], [*command.split(), "(redacted)"])

    def test_a_woken_reply_precedes_its_invalidation(self):
        self.call("RPUSH target a")
        mover = self.connect()
        for command in ("HELLO 3", "CLIENT TRACKING on", "LLEN target"):
            mover.call(*command.split())
        mover.send([b"BLMOVE source target LEFT LEFT 0".split()])
        until(lambda: self.info("blocked_clients") == "1")
        self.call("RPUSH source b")
        self.assertEqual([plain(mover.read()) for _ in range(2)], ["b", ["invalidate", ["target"]]])

    def test_a_client_that_stays_blocked_gets_invalidations(self):
        waiter = self.connect()
        for command in ("HELLO 3", "CLIENT TRACKING on", "GET k"):
            waiter.call(*command.split())
        waiter.send([b"BLPOP list 0".split()])
        until(lambda: self.info("blocked_clients") == "1")
        self.call("SET k v")
        self.assertEqual(plain(waiter.read()), ["invalidate", ["k"]])
        self.call("RPUSH list a")
        self.assertEqual(plain(waiter.read()), ["list", "a"])

    def test_keys_that_consumer_groups_wait_for_are_counted(self):
        self.call("XGROUP CREATE s g $ MKSTREAM")
        self.connect().send([b"XREADGROUP GROUP g c BLOCK 0 STREAMS s >".split()])
        self.connect().send([b"BLPOP list 0".split()])
        until(lambda: self.info("total_blocking_keys") == "2")
        until(lambda: self.info("total_blocking_keys_on_nokey") == "1")
        self.call("XADD s * f v")
        until(lambda: self.info("total_blocking_keys_on_nokey") == "0")
        self.call("RPUSH list a")

    def test_scripts_and_socket_calls_are_counted(self):
        self.call("SCRIPT FLUSH")
        for number in range(3):
            self.call("SCRIPT LOAD", f"return {number} --" + "x" * 1000)
        self.assertEqual(self.info("number_of_cached_scripts"), "3")
        self.assertGreater(int(self.info("used_memory_scripts")), 3000)
        stats = self.call("MEMORY STATS")
        self.assertGreater(stats[stats.index("lua.caches") + 1], 3000)
        self.assertEqual(stats[stats.index("startup.allocated") + 1],
                         int(self.info("used_memory_startup")))
        for field in ("total_reads_processed", "total_writes_processed"):
            self.assertLess(int(self.info(field)), int(self.info(field)))

    def test_tuning_options_are_validated_and_remembered(self):
        self.assertEqual(self.call("CONFIG SET lua-time-limit 9000 lazyfree-lazy-expire YES"), "OK")
        self.assertIn("must be 'yes' or 'no'",
                      self.call("CONFIG SET busy-reply-threshold 1 lazyfree-lazy-expire maybe"))
        self.assertIn("integer", self.call("CONFIG SET lua-time-limit soon"))
        for name, value in (("lua-time-limit", "9000"), ("busy-reply-threshold", "9000"),
                            ("lazyfree-lazy-expire", "yes")):
            self.assertEqual(self.call("CONFIG GET", name), [name, value])


if __name__ == "__main__":
    unittest.main()
