"""The classes S, T, I and V of notify-keyspace-events, which name the fields of a hash.

The same tests run against Redis 8.8 if REDIS_SERVER names it or `make references` has installed it.
"""

import unittest

from servers import Servers
from support.clients import Client, run
from support.references import current_redis

OPTION = "notify-keyspace-events"
# Each command, and its events with their fields. The hash starts with the fields a to e.
STEPS = (
    ("HMSET h a 1 f 2", "hset a f"),
    ("HSETNX h a 1",),
    ("HSETNX h g 1", "hset g"),
    ("HINCRBY h a 1", "hincrby a"),
    ("HINCRBYFLOAT h a 1.5", "hincrbyfloat a"),
    ("HDEL h x",),
    ("HDEL h x f g f", "hdel f g"),
    ("HGETDEL h FIELDS 3 x e e", "hdel e"),
    ("HEXPIRE h 100 FIELDS 4 a x b a", "hexpire a b a"),
    ("HEXPIRE h 200 NX FIELDS 2 a c", "hexpire c"),
    ("HPERSIST h FIELDS 4 a d x a", "hpersist a"),
    ("HEXPIRE h 0 FIELDS 3 a x a", "hdel a"),
    ("HGETEX h FIELDS 1 b",),
    ("HGETEX h EX 100 FIELDS 3 b x b", "hexpire b b"),
    ("HGETEX h PERSIST FIELDS 3 b d x", "hpersist b"),
    ("HGETEX h PXAT 1 FIELDS 3 b x b", "hdel b"),
    ("HSETEX h FIELDS 2 a 1 b 2", "hset a b"),
    ("HSETEX h FNX FIELDS 1 b 1",),
    ("HSETEX h EX 100 FIELDS 2 a 1 b 2", "hset a b", "hexpire a b"),
    ("HSETEX h KEEPTTL FIELDS 1 a 1", "hset a"),
    ("HSETEX h PXAT 1 FIELDS 2 a 1 z 2", "hset a z", "hdel a z"),
    ("EVAL redis.call('HSET','h','s',1) 0", "hset s"),
    ("EXPIRE h 100",),
    ("COPY h other",),
    ("DEL h",),
    ("SADD set a",),
)


def event(text):
    """The message of class T for "event field...", on the key h."""
    name, *fields = text.split()
    return f"__subkeyevent@0__:{name}", "1:h|" + ",".join(f"{len(f)}:{f}" for f in fields)


class SubkeyEventsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(Servers()).metastore(3)

    def setUp(self):
        self.call = self.enterContext(Client(self.nodes[0]))
        self.set_active_expire(1)
        self.call("FLUSHALL")
        self.enable("")
        self.call("HSET h a 1 b 2 c 3 d 4 e 5")
        self.subscriber = self.enterContext(Client(self.nodes[-1]))
        self.subscriber("PSUBSCRIBE *")

    def enable(self, classes):
        run(self.nodes[-1], "DBSIZE")  # the subscriber's node has then applied all earlier writes
        run(self.nodes[-1], "CONFIG", "SET", OPTION, classes)

    def set_active_expire(self, value):
        for node in self.nodes:
            run(node, "DEBUG", "SET-ACTIVE-EXPIRE", value)

    def next_message(self):
        return tuple(part.decode() for part in self.subscriber.read()[2:])

    def messages_of(self, *command):
        self.call(*command)
        self.call("PUBLISH end now")
        return list(iter(self.next_message, ("end", "now")))

    def test_the_option_shows_the_classes_in_order(self):
        for given, shown in (("VITSKEA", "AKESTIV"), ("hVImnKE", "hnKEmIV"), ("T", "T")):
            self.enable(given)
            self.assertEqual(run(self.nodes[-1], "CONFIG", "GET", OPTION)[1].decode(), shown)

    def test_each_class_has_its_channel(self):
        channels = {
            "K": [("__keyspace@0__:h", "hset")],
            "E": [("__keyevent@0__:hset", "h")],
            "S": [("__subkeyspace@0__:h", "hset|1:a,2:bb")],
            "T": [("__subkeyevent@0__:hset", "1:h|1:a,2:bb")],
            "I": [("__subkeyspaceitem@0__:h\na", "hset"), ("__subkeyspaceitem@0__:h\nbb", "hset")],
            "V": [("__subkeyspaceevent@0__:hset|h", "1:a,2:bb")]}
        for letters in (*channels, "KESTIV"):
            self.enable("h" + letters)
            self.assertEqual(self.messages_of("HSET h a 1 bb 2"),
                             [message for letter in letters for message in channels[letter]])

    def test_the_hash_class_is_needed(self):
        self.enable("g$STIV")
        self.assertEqual(self.messages_of("HSET h a 1"), [])

    def test_names_may_have_any_bytes_and_any_database(self):
        self.enable("hTI")
        self.call("SELECT 3")
        self.assertEqual(self.messages_of("HSET", "k\n|", "", 1, "é,:", 2),
                         [("__subkeyevent@3__:hset", "3:k\n||0:,4:é,:")])
        self.assertEqual(self.messages_of("HSET", "k", "a\nb", 1)[1],
                         ("__subkeyspaceitem@3__:k\na\nb", "hset"))

    def test_a_command_names_the_fields_that_it_changed(self):
        self.enable("AT")
        for command, *events in STEPS:
            self.assertEqual(self.messages_of(command), list(map(event, events)), command)

    def test_del_follows_the_last_fields(self):
        self.enable("AET")
        self.assertEqual(self.messages_of("HDEL h a b c d e"),
                         [("__keyevent@0__:hdel", "h"), event("hdel a b c d e"),
                          ("__keyevent@0__:del", "h")])

    def test_fields_that_expire_are_named(self):
        for size in (0, 600):
            self.enable("")
            self.call("HSET", "h", "b", 1, *[word for n in range(size) for word in (n, n)])
            self.enable("hT")
            self.call("HPEXPIRE h 200 FIELDS 1 b")
            self.assertEqual([self.next_message(), self.next_message()],
                             [event("hexpire b"), event("hexpired b")])

    def test_a_write_names_the_expired_fields_that_it_finds(self):
        self.set_active_expire(0)
        self.call("HPEXPIRE h 20 FIELDS 2 a b")
        self.call("DEBUG SLEEP 0.03")
        self.enable("hT")
        self.assertEqual(self.messages_of("HGETDEL h FIELDS 3 a b c"),
                         [event("hexpired a b"), event("hdel c")])


class RedisSubkeyEventsTest(SubkeyEventsTest):
    @classmethod
    def setUpClass(cls):
        servers = cls.enterClassContext(Servers())
        cls.nodes = [servers.redis(options=["--enable-debug-command", "yes"],
                                   binary=current_redis())]


if __name__ == "__main__":
    unittest.main()
