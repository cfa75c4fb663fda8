"""The memory limit of a running node changes. A preloaded library shows it a file as that limit."""

import os
import pathlib
import unittest
from unittest import mock

import redis

from servers import end_on_signals
from support import small_nodes
from support.cases import ServersCase
from support.clients import info, run
from support.full_nodes import cached_bytes
from support.nodes import crash, stopped
from support.resp import Wire, dictionary, info_texts
from support.small_nodes import MB
from support.waiting import by_role, until, until_writable

BITMAP_BYTES = 150 * MB
INVERT = ("BITOP", "NOT", "inverse", "bitmap")
READ = "for i = 0, 79 do redis.call('STRLEN', ARGV[1] .. ':' .. i) end"
FILL = "for i = 1, 1000 do redis.call('SET', ARGV[1] .. ':' .. i, ARGV[2]) end"


class ResizeTest(ServersCase):
    def start(self, megabytes, count=1, options=()):
        self.limit = self.servers.directory / "limit"
        self.resize(megabytes)
        self.enterContext(small_nodes.machine(8192))
        self.enterContext(mock.patch.dict(os.environ, MACHINE_LIMIT=str(self.limit)))
        return by_role(self.servers.metastore(count, extra=options))

    def resize(self, megabytes, *nodes):
        (new := self.limit.with_suffix(".new")).write_text(str(megabytes * MB))
        new.rename(self.limit)
        for node in nodes:
            until(lambda: f"to {megabytes} MB" in node.log_tail(5), explain=node.log_tail)

    def assert_waits_for_memory(self, node):
        until(lambda: "lacks memory" in info_texts(node, "raft").get("raft_alarm_apply_stuck", ""),
              explain=node.log_tail)
        self.assertLess(small_nodes.peak_bytes(node), 256 * MB)

    def test_every_size_becomes_what_it_would_be_after_a_restart(self):
        options = ("--node-memory", "75%", "--page-cache", "10%", "--max-inflight-bytes", "5mb")
        (node,) = self.start(512, options=options)
        for megabytes in (4096, 256):
            before = small_nodes.total_bytes(node)
            self.resize(megabytes)
            until(lambda: small_nodes.total_bytes(node) != before)
            followed = dictionary(run(node, "CONFIG", "GET", "*"))
            node = crash(self.servers, node)
            self.assertEqual(followed, dictionary(run(node, "CONFIG", "GET", "*")))

    def test_the_caches_and_buffers_follow_in_both_directions(self):
        (node,) = self.start(4096)
        self.resize(256, node)
        pathlib.Path(f"/proc/{node.pid}/clear_refs").write_text("5")  # resets the peak
        for part in range(400):
            run(node, "MSET", *(word for key in range(80)
                                for word in (f"{part}:{key}", b"v" * 12_000)))
        self.assertLess(small_nodes.peak_bytes(node), small_nodes.total_bytes(node))
        self.resize(1024, node)
        until(lambda: [run(node, "EVAL_RO", READ, 0, part) for part in range(400)]
              and cached_bytes(node) > 256 * MB, explain=lambda: info(node, "memory"))

    def test_a_full_node_makes_space_for_each_step_of_a_twentieth(self):
        (node,) = self.start(megabytes := 400)
        for part in range(35):
            run(node, "EVAL", FILL, 0, part, b"v" * 12_000)
        while (megabytes := megabytes - megabytes // 20) > 256:
            until(lambda: info(node, "memory")["used_memory_rss"] < megabytes * MB)
            self.resize(megabytes, node)

    def test_a_command_is_refused_after_a_decrease_and_admitted_after_an_increase(self):
        nodes = self.start(2048, count=3)
        run(nodes[0], "SETBIT", "bitmap", 8 * BITMAP_BYTES - 1, 1)
        self.resize(256)
        until(lambda: info(nodes[0], "raft")["raft_command_memory"] <= 160 * MB)
        self.assertIn("command-memory", run(nodes[0], *INVERT))
        self.assertLess(max(map(small_nodes.peak_bytes, nodes)), 256 * MB)
        self.resize(2048)
        until(lambda: info(nodes[0], "raft")["raft_command_memory"] == 1280 * MB)

    def test_script_kill_ends_a_script_that_waits_for_memory(self):
        (node,) = self.start(2048)
        run(node, "SETBIT", "bitmap", 8 * BITMAP_BYTES - 1, 1)
        # It cannot finish, so the restart replays it with the budget that it had.
        script = ("for i = 1, 1e7 do end redis.call(unpack(ARGV)) "
                  "redis.log(redis.LOG_WARNING, 'inverted') while true do end")
        run(node, "CONFIG", "SET", "script-steps", 10 ** 12)
        self.enterContext(Wire(node)).send([("EVAL", script, 0, *INVERT)])
        until(lambda: "inverted" in node.log_tail())
        self.servers.kill(node)
        self.resize(256)
        node = self.servers._start(node.name, node.command, node.port, node.http_port)
        until(lambda: "waits until you raise" in node.log_tail(), explain=node.log_tail)
        until(lambda: run(node, "SCRIPT", "KILL") == b"OK", ignoring=redis.RedisError,
              explain=node.log_tail)
        until_writable(node)
        self.assertEqual(run(node, "EXISTS", "inverse"), 0)
        self.assertLess(small_nodes.peak_bytes(node), 256 * MB)

    def test_a_member_waits_for_the_memory_of_an_older_entry_and_can_be_stopped(self):
        leader, other, small = self.start(2048, count=3)
        run(leader, "SETBIT", "bitmap", 8 * BITMAP_BYTES - 1, 1)
        with stopped(small, wait=True):
            run(leader, *INVERT)
            for node in (leader, other):
                until(lambda: run(node, "EXISTS", "inverse") == 1, ignoring=redis.RedisError)
            self.resize(256)
        self.assert_waits_for_memory(small)
        until(lambda: run(leader, "SET", "later", 1) == b"OK", ignoring=redis.RedisError)
        self.servers.stop([small])
        self.assertEqual(small.process.returncode, 0)
        small = self.servers._start(small.name, small.command, small.port, small.http_port)
        until(lambda: info_texts(small, "raft"), ignoring=(OSError, AttributeError))
        self.assert_waits_for_memory(small)
        self.resize(2048)
        until(lambda: run(small, "BITCOUNT", "inverse") == 8 * BITMAP_BYTES - 1,
              ignoring=redis.RedisError)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
