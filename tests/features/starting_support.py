"""Shared by the tests that start nodes with command lines of their own."""

import contextlib

import redis

import servers
from backup_support import BackupCase
from support.clients import connect
from support.nodes import launch
from support.waiting import until


class StartingCase(BackupCase):
    def peer_urls(self, count):
        return [f"http://{servers.HOST}:{port}" for port in self.servers.ports(count)]

    def launch(self, name, *flags, **options):
        return launch(self.servers, name, *flags, **options)

    def await_log(self, node, text):
        until(lambda: node.process.poll() is not None or text in node.output.read_text())
        self.assertIn(text, node.output.read_text())

    def assert_refused(self, node, code, text):
        self.assertEqual(node.process.wait(60), code, node.log_tail())
        self.assertIn(text, node.output.read_text())

    def await_voter(self, node):
        def votes():
            self.assertIsNone(node.process.poll(), node.log_tail())
            with contextlib.suppress(redis.RedisError):
                # The write comes first: a node without a membership calls itself a follower too.
                return (connect(node, db=15).incr("voted")
                        and connect(node).info("raft")["raft_role"] in ("leader", "follower"))
        until(votes)
