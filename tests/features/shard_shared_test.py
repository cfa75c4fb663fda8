"""What all shards have in common: users, options, functions, scripts and published messages."""

import socket
import unittest

import redis

import servers
from support.clients import connect
from support.nodes import stopped
from support.shards import SLOTS, Sharded, tag_in
from support.waiting import by_role, until
from support.web import basic, http_status

HALF = SLOTS // 2


def library(name, result=1):
    return f"#!lua name={name}\nredis.register_function('{name}', function() return {result} end)"


def user_line(client, name):
    lines = client.execute_command("ACL", "LIST")
    return next((line for line in lines if line.startswith(f"user {name} ".encode())), None)


def messages(subscriber, last):
    """The messages up to `last`, which is left out."""
    heard = []
    while True:
        message = subscriber.get_message(ignore_subscribe_messages=False, timeout=60)
        if message["type"] in ("message", "pmessage"):
            if message["data"] == last:
                return heard
            heard.append(message["data"])


class ThreeShards(unittest.TestCase):
    """Shard 0 has the lower half of the slots, and shard 1 the upper half."""

    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(servers.Servers())
        cls.cluster = Sharded(cls.servers, shards=1)
        first = connect(cls.cluster.live())
        first.execute_command("ACL", "SETUSER", "early", "on", ">secret", "~*", "+@all")
        first.config_set("maxmemory-samples", 7, "notify-keyspace-events", "K$")
        first.function_load(library("early"))
        cls.sha = first.script_load("return 'loaded'")
        cls.cluster.add()
        cls.cluster.add()
        cls.cluster.move(HALF, SLOTS - 1, 1)

    def setUp(self):
        self.clients = [connect(self.cluster.live(shard)) for shard in range(3)]

    def on_all(self, *command):
        return [client.execute_command(*command) for client in self.clients]

    def option(self, name):
        return [client.config_get(name)[name] for client in self.clients]

    def subscribe(self, shard, pattern):
        subscriber = self.clients[shard].pubsub()
        self.addCleanup(subscriber.close)
        subscriber.psubscribe(pattern)
        self.assertEqual(subscriber.get_message(timeout=60)["type"], "psubscribe")
        return subscriber

    def test_a_new_shard_has_the_users_options_functions_and_scripts(self):
        new = connect(self.cluster.live(2), username="early", password="secret")
        self.assertEqual(new.config_get("maxmemory-samples"), {"maxmemory-samples": "7"})
        self.assertEqual(new.config_get("notify-*"), {"notify-keyspace-events": "$K"})
        self.assertEqual(new.fcall("early", 0), 1)
        self.assertEqual(new.evalsha(self.sha, 0), b"loaded")

    def test_a_change_of_users_on_any_shard_is_on_all_when_it_is_answered(self):
        self.clients[2].execute_command("ACL", "SETUSER", "bob", "on", ">one", ">two", "+ping")
        bobs = [connect(self.cluster.live(i), username="bob", password="one") for i in range(3)]
        self.assertTrue(all(bob.ping() for bob in bobs))
        self.clients[0].execute_command("ACL", "SETUSER", "bob", "<two", "(~k +get)")
        once = user_line(self.clients[0], "bob")
        self.on_all("ACL", "SETUSER", "bob", "<two", "(~k +get)")
        self.assertEqual([user_line(client, "bob") for client in self.clients], [once] * 3)
        self.assertEqual(self.clients[1].execute_command("ACL", "DELUSER", "bob"), 1)
        for bob in bobs:
            self.assertRaises(redis.RedisError, bob.ping)

    def test_shared_options_reach_all_shards_and_the_others_stay_on_their_node(self):
        self.clients[1].config_set("lfu-log-factor", 3, "tcp-keepalive", 77, "slowlog-max-len", 5)
        self.assertEqual(self.option("lfu-log-factor"), ["3"] * 3)
        self.assertEqual(self.option("tcp-keepalive"), ["77"] * 3)
        self.assertEqual(self.option("slowlog-max-len"), ["128", "5", "128"])
        self.assertRaises(redis.ResponseError, self.clients[1].config_set,
                          "lfu-log-factor", 4, "slowlog-max-len", "many")
        self.assertRaises(redis.ResponseError, self.clients[1].config_set, "cluster-strict", "no")
        self.assertEqual(self.option("lfu-log-factor"), ["3"] * 3)

    def test_the_change_stream_needs_a_free_key_on_the_shard_that_owns_it(self):
        key = tag_in(HALF, SLOTS - 1) + "taken"
        self.clients[1].set(key, "data")
        with self.assertRaisesRegex(redis.ResponseError, "holds other data"):
            self.clients[0].config_set("change-stream", key)
        self.assertEqual(self.option("change-stream"), [""] * 3)

    def test_a_transaction_cannot_change_users_or_what_decides_its_writes(self):
        for client in self.clients[:2]:
            for command in (("ACL", "SETUSER", "queued"), ("CONFIG", "SET", "lfu-log-factor", "9")):
                with self.assertRaisesRegex(redis.ResponseError, "inside MULTI"):
                    client.pipeline().execute_command(*command).execute()
            self.assertIsNone(user_line(client, "queued"))
        self.assertEqual(self.option("lfu-log-factor"), ["10"] * 3)
        for client, value in zip(self.clients, ("999", "0")):
            self.assertEqual(client.pipeline().config_set("timeout", value).execute(), [True])
            self.assertEqual(self.option("timeout"), [value] * 3)

    def test_a_move_brings_a_library_that_a_client_may_still_load(self):
        self.clients[0].function_load(library("late"))
        self.cluster.move(0, 9, 2)
        self.assertEqual(self.clients[2].fcall("late", 0), 1)
        self.assertRaises(redis.ResponseError, self.clients[2].function_load, library("late", 2))
        self.clients[1].function_load(library("late"))
        self.clients[2].function_load(library("late"))
        self.assertRaises(redis.ResponseError, self.clients[2].function_load, library("late"))

    def test_slots_do_not_move_to_a_shard_with_other_code(self):
        self.clients[0].function_load(library("forked", 1))
        self.clients[2].function_load(library("forked", 2))
        self.cluster.order(10, 19, 2)
        until(lambda: "'forked' has other code" in self.cluster.status()["moves"]["last_error"])
        self.clients[2].function_load(library("forked", 1), replace=True)
        until(self.cluster.is_settled)

    def test_a_cluster_client_loads_functions_on_and_lists_keys_of_each_master_once(self):
        client = self.cluster.client()
        masters = client.get_primaries()
        for master in masters:
            client.get_redis_connection(master).function_load(library("everywhere"))
        keys = sorted(f"listed:{i}".encode() for i in range(50))
        for key in keys:
            client.set(key, 1)
        found = [client.get_redis_connection(master).keys("listed:*") for master in masters]
        self.assertEqual(sorted(sum(found, [])), keys)

    def test_each_shard_hears_each_message_once_and_in_the_order_of_its_origin(self):
        subscribers = [self.subscribe(shard, "news") for shard in range(3)]
        for origin in (1, 0):
            publisher = self.clients[origin]
            pipeline = publisher.pipeline(transaction=False)
            for number in range(200):
                pipeline.publish("news", number)
            pipeline.execute()
            publisher.pipeline().publish("news", "transaction").execute()
            publisher.eval("redis.call('PUBLISH', 'news', 'script')", 0)
            publisher.publish("news", "end")
            expected = [str(n).encode() for n in range(200)] + [b"transaction", b"script"]
            for subscriber in subscribers:
                self.assertEqual(messages(subscriber, b"end"), expected)

    def test_the_limits_for_clients_do_not_apply_between_shards(self):
        self.addCleanup(self.clients[0].config_set, "proto-max-bulk-len", "512mb")
        self.clients[0].config_set("proto-max-bulk-len", "1mb")
        subscriber = self.subscribe(1, "largest")
        self.clients[0].publish("largest", b"x" * (1 << 20))
        self.clients[0].publish("largest", "end")
        self.assertEqual([len(text) for text in messages(subscriber, b"end")], [1 << 20])

    def test_keyspace_events_and_the_messages_of_a_stopped_script_are_not_relayed(self):
        here, there = (self.subscribe(shard, "[_c]*") for shard in (1, 0))
        self.clients[1].set(tag_in(HALF, SLOTS - 1), 1)
        with self.assertRaises(redis.ResponseError):
            self.clients[1].eval("redis.call('PUBLISH', 'c', 'undone') "
                                 "local s = 'x' while true do s = s .. s end", 0)
        self.clients[1].publish("c", "end")
        self.assertEqual(messages(here, b"end"), [b"set"])
        self.assertEqual(messages(there, b"end"), [])

    def test_a_shard_that_hangs_delays_no_other_and_misses_what_exceeds_the_queue(self):
        subscriber = self.subscribe(1, "small")
        with stopped(self.cluster.live(2), wait=True):
            # The queue holds 64 MB. The batch in flight arrives too, and can hold several messages.
            for _ in range(18):
                self.clients[0].publish("large", b"x" * (8 << 20))
                self.clients[0].publish("small", "end")
                self.assertEqual(messages(subscriber, b"end"), [])
        until(lambda: self.clients[0].info("stats")["shard_messages_dropped"] > 0)
        late = self.subscribe(2, "late")
        self.clients[0].publish("late", "end")
        self.assertEqual(messages(late, b"end"), [])


class ShardsDown(unittest.TestCase):
    def test_changes_need_shard_0_and_the_files_of_other_shards_change_nothing(self):
        group = self.enterContext(servers.Servers())
        cluster = Sharded(group, extra=["--request-timeout", "1000"])
        first, second = cluster.live(0), cluster.live(1)

        group.kill(second)
        with self.assertRaisesRegex(redis.ResponseError, "^UNKNOWNOUTCOME .* shard 1"):
            connect(first).execute_command("ACL", "SETUSER", "missed")
        users = group.directory / "users.acl"
        users.write_text("user declared on nopass +@all\n")
        second.command += ["--lfu-log-factor", "99", "--aclfile", str(users)]
        second = group.restart(second)
        until(lambda: user_line(connect(second), "missed"))
        self.assertEqual(connect(second).dbsize(), 0)
        self.assertIsNone(user_line(connect(second), "declared"))
        self.assertEqual(connect(second).config_get("lfu-log-factor"), {"lfu-log-factor": "10"})

        connect(second).execute_command("ACL", "LOAD")
        self.assertIsNotNone(user_line(connect(first), "declared"))
        self.assertIsNone(user_line(connect(first), "missed"))

        group.kill(first)
        for command in ("ACL SETUSER refused", "CONFIG SET timeout 999"):
            self.assertRegex(servers.ask(second.port, command, 60), "^-CLUSTERDOWN .* shard 0")
        self.assertEqual(connect(second).config_get("timeout"), {"timeout": "0"})

    def test_a_node_without_a_quorum_lets_no_revoked_password_into_other_shards(self):
        group = self.enterContext(servers.Servers())
        extra = ["--request-timeout", "1000"]
        (first,) = group.metastore(extra=["--cluster-enabled", "yes", *extra])
        cluster = Sharded(group, nodes=2, extra=extra, first_group=[first])
        leader, cut_off = by_role(cluster.groups[1])
        connect(cut_off).execute_command(*"ACL SETUSER eve on >old >kept ~* +@all".split())
        self.assertEqual(http_status(cut_off, "/k", Authorization=basic("eve:old")), 404)

        group.kill(leader)
        with socket.create_connection((servers.HOST, first.port)) as unanswered:
            unanswered.sendall(b"ACL SETUSER eve <old\r\n")
            until(lambda: http_status(first, "/k", Authorization=basic("eve:old")) == 401)
        self.assertEqual(http_status(cut_off, "/k", Authorization=basic("eve:old")), 401)
        self.assertEqual(http_status(cut_off, "/k", Authorization=basic("eve:kept")), 404)
        self.assertRegex(servers.ask(cut_off.port, "ACL SETUSER eve >old", 60), "^-CLUSTERDOWN")
        self.assertEqual(http_status(first, "/k", Authorization=basic("eve:old")), 401)


if __name__ == "__main__":
    unittest.main()
