"""When `key-index auto` starts and drops the index on real nodes, and what bounds its cost."""

import os
import re
import unittest

import redis

import backup_support
from key_index_support import WANTED, fill, fill_usual, state, turn
from support import programs, small_disks
from support.clients import connect, pipeline
from support.waiting import until


def query_until(client, wanted):
    until(lambda: all(client.keys("p:*") for _ in range(10)) and wanted(), patience_s=120)


def churn(client):
    """Creates and deletes keys, and returns whether the index is gone."""
    names = [f"new:{n}" for n in range(5000)]
    fill(client, names)
    client.delete(*names)
    return state(client) == "off"


def fill_pages(client, prefix):
    for at in range(0, 15_000, 500):
        client.mset({f"{prefix}:{n}": "v" * 10_000 for n in range(at, at + 500)})


def logged(node, text):
    return text in node.log_tail(100_000)


class BalanceTest(backup_support.BackupCase):
    def test_writes_drop_an_index_that_a_followers_queries_have_started(self):
        self.start_three()
        leader, follower = connect(self.leader), connect(self.first)
        fill_usual(leader)
        query_until(follower, lambda: state(follower) == "ready")
        self.assertTrue(logged(self.leader, "starting the key index, because it would have saved"))
        query_until(follower, lambda: follower.info("stats")["key_index_saved_ms"] > 0)
        until(lambda: churn(leader), patience_s=120)
        until(lambda: logged(self.first, "dropping the key index, because its upkeep has cost"))
        self.assertEqual(set(follower.keys("p:*")), WANTED)
        _, report = programs.tool("doctor", "--url", backup_support.url(self.leader))
        self.assertRegex(report, r"key index.*has cost about [1-9]\d* ms and saved [1-9]\d* ms")

    def test_a_new_leader_and_a_member_that_was_down_go_on_with_the_balance(self):
        self.start_three()
        fill_usual(connect(self.leader))
        client = connect(self.first)
        query_until(client, lambda: state(client) == "ready")
        self.servers.kill(self.leader)
        until(lambda: churn(client), patience_s=120)
        self.leader = self.servers.restart(self.leader)
        returned = connect(self.leader)
        until(lambda: state(returned) == "off")
        query_until(returned, lambda: state(client) == "ready")
        self.assertEqual(set(client.keys("p:*")), WANTED)

    def test_it_needs_room_and_gives_it_back_before_writes_are_refused(self):
        small_disks.require_mounts()
        disk = small_disks.SmallDisk(self.servers, 600, "--disk-reserve", "40mb", "--log-retain",
                                     "1mb", "--write-buffer", "16mb")
        client, ballast = connect(disk.node), disk.path / "ballast"
        fill(client, [*WANTED, *("token:" + os.urandom(100).hex() for _ in range(250_000))])

        def leave_free(free_mb):
            ballast.unlink(missing_ok=True)
            with ballast.open("wb") as file:
                os.posix_fallocate(file.fileno(), 0, int(disk.free_mb() - free_mb) << 20)

        query_until(client, lambda: state(client) == "ready")
        client.execute_command("ACL", "SETUSER", "flush")  # which flushes the memtables
        disk.settle()
        with_index_mb = disk.state_mb()
        leave_free(70)
        until(lambda: client.set("probe", 1) and state(client) == "off")
        self.assertTrue(logged(disk.node, "dropping the key index, because a member's disk"))
        until(lambda: client.set("probe", 1) and disk.state_mb() < with_index_mb * 0.7)

        disk.settle()
        leave_free(150)  # above the margin, but not by the size of the index
        query_until(client, lambda: logged(disk.node, "a member's disk lacks room"))
        self.assertEqual(disk.node.log_tail(100_000).count("starting the key index, because it"), 1)

    def test_one_large_write_stays_within_the_memory(self):
        (node,) = self.servers.metastore(extra=["--node-memory", "512mb"])
        client = connect(node, timeout_s=300)
        turn(client, "yes")
        client.eval("for i = 1, 450000 do redis.call('SET', redis.sha1hex(i) .. ARGV[1], 'v') end",
                    0, "x" * 210)
        self.assertTrue(logged(node, "its upkeep for one write needed too much memory"))
        until(lambda: state(client) == "ready", patience_s=300)
        self.assertEqual(client.info("stats")["key_index_names"], 450_000)
        with open(f"/proc/{node.pid}/status") as status:
            self.assertLess(int(re.search(r"VmHWM:\s*(\d+)", status.read())[1]), 512 << 10)

    def test_deleting_a_prefix_does_not_read_large_values(self):
        (node,) = self.servers.metastore()
        client = connect(node)
        fill_pages(client, "page")
        client.set("p:1", 1)
        client.execute_command("ACL", "SETUSER", "app", "on", ">secret", "+@all", "~x*")
        with self.assertRaisesRegex(redis.ResponseError, "NOINDEX"):
            connect(node, username="app", password="secret").execute_command("DELPREFIX", "p:")
        uptime = client.info("server")["uptime_in_seconds"]
        until(lambda: client.info("server")["uptime_in_seconds"] > uptime + 5)
        self.assertEqual(state(client), "off")
        with self.assertRaisesRegex(redis.ResponseError, "NOINDEX"):
            client.execute_command("DELPREFIX", "p:")
        until(lambda: state(client) == "ready")
        self.assertEqual(client.execute_command("DELPREFIX", "p:"), 1)

    def test_a_transaction_that_outgrows_the_index_is_not_told_to_wait_for_it(self):
        (node,) = self.servers.metastore(extra=["--key-index", "yes", "--node-memory", "512mb"])
        client = connect(node, timeout_s=300)
        fill_pages(client, "page")
        fill(client, [f"{'long/' * 40}{n}" for n in range(150_000)])
        until(lambda: state(client) == "ready")
        both = client.pipeline()
        for prefix in ("long/", "page:7"):
            both.execute_command("DELPREFIX", prefix)
        with self.assertRaisesRegex(redis.ResponseError, "Send each DELPREFIX separately"):
            both.execute()
        self.assertEqual(client.dbsize(), 165_000)
        # Without a transaction the index is really gone, and waiting for it helps.
        replies = pipeline(node, ["DELPREFIX long/", "DELPREFIX page:7"])
        self.assertEqual(replies[0], 150_000)
        self.assertNotIn("separately", str(replies[1]))

    def test_large_values_in_one_slot_also_end_the_walk(self):
        (node,) = self.servers.metastore()
        client = connect(node)
        fill_pages(client, "{site}")
        fill_usual(client)
        with self.assertRaisesRegex(redis.ResponseError, "NOINDEX"):
            client.execute_command("DELPREFIX", "p:")
        self.assertEqual(set(client.keys("p:*")), WANTED)

    def test_a_forbidden_index_leaves_the_walk_unlimited_in_bytes(self):
        (node,) = self.servers.metastore(extra=["--key-index", "no"])
        client = connect(node)
        fill_pages(client, "page")
        client.set("p:1", 1)
        self.assertEqual(client.execute_command("DELPREFIX", "p:"), 1)


if __name__ == "__main__":
    unittest.main()
