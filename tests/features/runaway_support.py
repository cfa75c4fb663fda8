"""Starts scripts and commands that run until they are killed, and waits until they are running."""

import hashlib

import redis

import backup_support
from support.clients import Client, connect
from support.waiting import until

ENDLESS = "redis.call('SET', 'half', 'done') while true do redis.call('GET', 'ready') end"
NO_STEP_LIMIT = ("--script-steps", str(10 ** 15))
KILLED = "Script killed by user"
MEMBERS = 20_000
UNION = ("ZUNIONSTORE", "half", 100_000, *["z"] * 100_000)
FINITE_UNION = ("ZUNIONSTORE", "whole", 40, *["z"] * 40)


def client(node):
    return connect(node, decode_responses=True)


def sha(source):
    return hashlib.sha1(source.encode()).hexdigest()


def running(node):
    return client(node).info("scripts").get("running_script")


class RunawayCase(backup_support.BackupCase):
    def start(self, count, *flags):
        self.nodes = self.servers.metastore(count, extra=(*NO_STEP_LIMIT, *flags))
        client(self.nodes[0]).set("ready", 1)
        return self.nodes

    def send(self, node, *commands):
        """A connection that has sent the commands and read no reply."""
        return self.enterContext(Client(node, decode_responses=True)).send_all(commands)

    def run_away(self, node, source=ENDLESS, seen_on=None, command="EVAL"):
        caller = self.send(node, (command, source, 0))
        for other in seen_on or [node]:
            until(lambda: running(other) == sha(source))
        return caller

    def kill(self, node, command="SCRIPT"):
        self.assertEqual(self.send(node, (command, "KILL")).read(), "OK")

    def assert_fails(self, connection, text):
        with self.assertRaisesRegex(redis.ResponseError, text):
            connection.read()


class LongCase(RunawayCase):
    def fill(self, node):
        client(node).zadd("z", {str(i): i for i in range(MEMBERS)})

    def hold(self, node, name, commands, seen_on=None):
        """A connection on which only the reply of the last command is outstanding."""
        caller = self.send(node, *commands)
        for _ in commands[1:]:
            caller.read()
        for other in seen_on or [node]:
            until(lambda: running(other) == name)
        return caller
