"""The Sentinel port's own authentication: sentinel-auth and sentinel-password."""

import unittest

import redis
import redis.sentinel

import servers
from support.cases import ServersCase
from support.clients import Client, address, connect
from support.nodes import launch_and_wait
from support.programs import tool
from support.waiting import until

# Everything else must be refused, also a command that is added later.
LOOKUPS = {"auth", "hello", "quit", "reset", "ping", "echo", "info", "role", "subscribe",
           "unsubscribe", "psubscribe", "punsubscribe", "client|getname", "client|id",
           "client|setinfo", "client|setname", *(f"sentinel|{name}" for name in (
               "ckquorum", "get-master-addr-by-name", "get-primary-addr-by-name", "help", "master",
               "masters", "myid", "primaries", "primary", "replicas", "sentinels", "slaves"))}


def answer(port, *commands):
    """The last reply on a new connection, or the text of its error."""
    with Client(servers.Server("", None, port, 0, None, [])) as client:
        for command in commands:
            try:
                reply = client(command)
            except redis.RedisError as error:
                reply = f"{type(error).__name__}: {error}"
        return reply


class SentinelAuthTest(ServersCase):
    def start(self, *flags, password="secret"):
        peers, self.ports = self.servers.ports(3), self.servers.ports(3)
        cluster = ",".join(f"http://{servers.HOST}:{port}" for port in peers)
        self.nodes = [launch_and_wait(self.servers, f"node{i}", "--id", i + 1, "--cluster", cluster,
                                      "--sentinel-port", port, *flags)
                      for i, port in enumerate(self.ports)]
        until(lambda: connect(self.nodes[0]).set("k", "v"), ignoring=redis.RedisError)
        connect(self.nodes[0]).config_set("requirepass", password)
        self.admin = Client(self.nodes[0], password=password)

    def master(self, **login):
        sentinel = redis.sentinel.Sentinel([(servers.HOST, port) for port in self.ports],
                                           sentinel_kwargs=login)
        return sentinel.master_for("mymaster", password="secret")

    def assert_only_lookups(self, *login):
        rows = [row for top in self.admin("COMMAND") for row in top[9] or [top]]
        self.assertGreater(len(rows), 400)
        for name, arity, *_ in rows:
            words = name.decode().split("|")
            if name.decode() in LOOKUPS or words[0] == "shardlink":
                continue
            command = " ".join(words + ["1"] * (abs(arity) - len(words)))
            self.assertRegex(answer(self.ports[0], *login, command),
                             "^AuthenticationError|^ExecAbortError.*NOAUTH", name)

    def test_lookups_need_a_user_by_default(self):
        self.start()
        self.assertRegex(answer(self.ports[0], "SENTINEL MASTERS"), "^AuthenticationError")
        until(lambda: self.master(password="secret").get("k") == b"v", ignoring=redis.RedisError)

    def test_none_opens_lookups_and_nothing_else(self):
        self.start("--sentinel-auth", "none")
        until(lambda: self.master().get("k") == b"v", ignoring=redis.RedisError)
        self.assertIn(b"sentinel", answer(self.ports[0], "HELLO 2 SETNAME app"))
        self.assert_only_lookups()
        self.assertRegex(answer(self.nodes[0].port, "SENTINEL MASTERS"), "^AuthenticationError")
        self.assertEqual(answer(self.ports[0], "AUTH secret", "ACL WHOAMI"), b"default")
        _, report = tool("doctor", f"redis://:secret@{address(self.nodes[0])}")
        self.assertRegex(report, "ok +members +3 of 3")

    def test_a_subscriber_outlasts_changes_of_users_and_gets_only_failover_events(self):
        self.start("--sentinel-auth", "none")
        events = redis.Redis(servers.HOST, self.ports[0]).pubsub()
        events.psubscribe("*")
        self.assertEqual(events.get_message(timeout=60)["type"], "psubscribe")
        self.admin("ACL SETUSER admin on >other allkeys allchannels allcommands")
        admin = Client(self.nodes[0], username="admin", password="other")
        admin("ACL SETUSER default reset")
        admin("PUBLISH +switch-master forged")
        admin("SENTINEL FAILOVER mymaster")
        message = events.get_message(timeout=60)
        self.assertEqual((message["channel"], message["data"].split()[0]),
                         (b"+switch-master", b"mymaster"))
        self.assertEqual(answer(self.ports[1], "PING"), b"PONG")

    def test_its_own_password_opens_lookups_and_nothing_else(self):
        self.start("--sentinel-password", "lookup")
        until(lambda: self.master(password="lookup").get("k") == b"v", ignoring=redis.RedisError)
        self.assertIn(b"sentinel", answer(self.ports[0], "HELLO 2 AUTH default lookup"))
        self.assert_only_lookups("AUTH lookup")
        for commands in (["PING"], ["AUTH wrong", "PING"], ["AUTH other lookup", "PING"],
                         ["AUTH lookup", "RESET", "PING"]):
            self.assertRegex(answer(self.ports[0], *commands), "^AuthenticationError", commands)
        self.assertRegex(answer(self.nodes[0].port, "AUTH lookup", "PING"), "^AuthenticationError")
        self.assertNotIn(b"lookup", self.admin("CONFIG GET *"))

    def test_its_own_password_counts_in_hello_while_the_default_user_is_open(self):
        self.start("--sentinel-password", "lookup", password="")
        with Client(servers.Server("", None, self.ports[0], 0, None, [])) as client:
            client("HELLO 2 AUTH default lookup")
            self.admin("ACL SETUSER default -@all")
            self.assertEqual(client("PING"), b"PONG")


if __name__ == "__main__":
    unittest.main()
