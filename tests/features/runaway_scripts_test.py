"""Scripts that never end, on running nodes: reads go on, and every way out leaves no effect."""

import signal
import unittest

import redis
import backup_support
import servers
from runaway_support import ENDLESS, KILLED, NO_STEP_LIMIT, RunawayCase, client, running, sha
from support.nodes import crash, stopped
from support.waiting import by_role, until, until_writable
from support.web import http_status

ENDLESS_READ = "while true do redis.call('GET', 'ready') end"
LONG = "for i = 1, 3000 do redis.call('INCR', KEYS[1]) end return redis.call('GET', KEYS[1])"


class ClusterTest(RunawayCase):
    def test_every_node_serves_reads_and_probes_until_another_node_kills_the_script(self):
        nodes = self.start(3, "--io-threads", "8")
        caller = self.run_away(nodes[0], seen_on=nodes)
        writer = self.send(nodes[2], ("SET", "ready", 2))
        for node in nodes:
            self.assertEqual(client(node).mget("ready", "half"), ["1", None])
            self.assertEqual(client(node).keys(), ["ready"])
            until(lambda: "raft_alarm_script_running" in client(node).info("raft"))
            self.assertIn(sha(ENDLESS), str(client(node).info("raft")["raft_alarm_script_running"]))
            for probe in ("health", "ready", "live"):
                self.assertEqual(http_status(node, f"/-/{probe}", timeout_s=None), 200)
        self.kill(nodes[1])
        self.assert_fails(caller, KILLED)
        self.assertEqual(writer.read(), "OK")
        for node in nodes:
            self.servers.kill(node)
        for node in nodes:
            self.servers.restart(node)
        for node in nodes:
            until(lambda: client(node).mget("ready", "half") == ["2", None],
                  ignoring=redis.ResponseError)
        self.assert_fails(self.send(nodes[0], ("SCRIPT", "KILL")), "NOTBUSY")

    def test_a_script_outlives_its_leader_and_can_still_be_killed(self):
        nodes = self.start(3)
        leader, first, second = by_role(nodes)
        caller = self.run_away(first, seen_on=nodes)
        self.servers.kill(leader)
        self.assertEqual(client(second).get("ready"), "1")
        self.kill(second)
        self.assert_fails(caller, KILLED)
        self.assertEqual(client(first).eval(LONG, 1, "n"), "3000")
        self.servers.restart(leader)
        until(lambda: client(leader).mget("half", "n") == [None, "3000"],
              ignoring=redis.ResponseError)

    def test_the_verdict_is_found_behind_more_writes_than_raft_hands_out(self):
        nodes = self.start(3, "--max-inflight-bytes", "256mb", "--request-timeout", "60000")
        leader, first, second = by_role(nodes)
        caller = self.run_away(first, seen_on=nodes)
        before = client(first).info("raft")["raft_commit_index"]
        # This is also more than the link from a follower to the leader holds.
        writers = [self.send(first, ("SET", i, "v" * (5 << 20))) for i in range(16)]
        until(lambda: client(first).info("raft")["raft_log_bytes_written"] > 80 << 20
              and client(first).info("raft")["raft_commit_index"] >= before + 16)
        self.assertEqual(client(second).get("ready"), "1")
        self.kill(first)
        self.assert_fails(caller, KILLED)
        self.assertEqual([writer.read() for writer in writers], ["OK"] * 16)

    def test_a_node_that_missed_the_verdict_leaves_the_script_for_a_snapshot(self):
        nodes = self.start(3, "--log-retain", "1mb", "--log-flush", "1mb")
        leader, behind, *_ = by_role(nodes)
        self.run_away(leader, seen_on=nodes)
        stuck_at = client(leader).info("raft")["raft_commit_index"]
        self.enterContext(stopped(behind))
        # These fill the link to the stopped node, so that the verdict is never sent to it.
        writers = [self.send(leader, ("SET", i, "v" * (1 << 20))) for i in range(48)]
        until(lambda: client(leader).info("raft")["raft_log_bytes_written"] > 48 << 20)
        self.kill(leader)
        self.assertEqual([writer.read() for writer in writers], ["OK"] * 48)
        verdict_at = client(leader).info("raft")["raft_commit_index"]
        self.assertGreater(verdict_at, stuck_at)
        until(lambda: client(leader).set("filler", "v" * 500000)
              and client(leader).info("raft")["raft_log_first"] > verdict_at)
        behind.process.send_signal(signal.SIGCONT)
        until(lambda: client(behind).info("raft")["raft_snapshots_installed"] > 0)
        until_writable(behind)
        client(behind).set("ready", 2)
        self.assertEqual(client(behind).mget("ready", "half"), ["2", None])

    def test_a_read_only_script_is_killed_from_another_node(self):
        nodes = self.start(3)
        caller = self.run_away(nodes[0], ENDLESS_READ, command="EVAL_RO")
        until(lambda: servers.ask(nodes[1].port, "SCRIPT KILL").startswith("+OK"))
        self.assert_fails(caller, KILLED)


class SingleNodeTest(RunawayCase):
    def test_function_kill_ends_a_function_inside_a_transaction(self):
        (node,) = self.start(1)
        client(node).execute_command("FUNCTION", "LOAD", "#!lua name=lib\n"
                                     f"redis.register_function('spin', function() {ENDLESS} end)")
        caller = self.send(node, ("MULTI",), ("INCR", "n"), ("FCALL", "spin", 0), ("INCR", "n"),
                           ("EXEC",))
        until(lambda: running(node) == "spin")
        self.assertIsNone(client(node).get("n"))
        self.kill(node, "FUNCTION")
        for _ in range(4):
            caller.read()
        self.assert_fails(caller, "Transaction discarded because of: ERR " + KILLED)
        self.assertEqual(client(node).exists("n", "half"), 0)

    def test_the_timeout_ends_scripts_that_catch_errors_or_stay_inside_a_library(self):
        (node,) = self.start(1, "--script-timeout", "50")
        for source in ("while true do pcall(function() while true do end end) end",
                       "return string.find(string.rep('a', 9999), string.rep('.*', 20) .. 'b')",
                       "repeat local page = redis.call('SCAN', 0) until page[1] == 0"):
            for command in ("EVAL", "EVAL_RO"):
                self.assert_fails(self.send(node, (command, source, 0)), "script-timeout")

    def test_a_script_is_killed_inside_one_slow_command(self):
        (node,) = self.start(1)
        client(node).set("a" * 2000000, 1)
        caller = self.run_away(node, "redis.call('KEYS', '*' .. string.rep('a', 1e6) .. 'b')")
        self.kill(node)
        self.assert_fails(caller, KILLED)

    def test_the_scripts_of_clients_that_left_give_up_their_threads(self):
        (node,) = self.start(1)
        callers = [self.send(node, ("EVAL_RO", ENDLESS_READ, 0)) for _ in range(16)]
        until(lambda: client(node).info("scripts")["running_read_only_scripts"] == 16)
        for caller in callers:
            caller.close()
        self.assertEqual(client(node).eval_ro("for i = 1, 5000000 do end return 1", 0), 1)

    def test_killing_a_client_drops_its_commands_from_the_first_script_on(self):
        (node,) = self.start(1)
        caller = self.run_away(node)
        before = client(node).info("raft")["raft_commit_index"]
        victim = self.send(node, ("CLIENT", "ID"), ("INCR", "before"),
                           ("EVAL", "return redis.call('INCR', 'short')", 0),
                           ("EVAL", ENDLESS, 0), ("INCR", "after"))
        victim_id = victim.read()
        until(lambda: client(node).info("raft")["raft_commit_index"] > before)
        before = client(node).info("raft")["raft_commit_index"]
        client(node).client_kill_filter(_id=victim_id)
        until(lambda: client(node).info("raft")["raft_commit_index"] > before)
        bystander = self.send(node, ("EVAL", LONG, 1, "n"))
        self.kill(node)
        self.assert_fails(caller, KILLED)
        self.assertEqual(bystander.read(), "3000")
        for _ in range(2):
            client(node).set("ready", 2)
            self.assertEqual(client(node).mget("before", "short", "half", "after"),
                             ["1", None, None, None])
            node = crash(self.servers, node)
            until(lambda: client(node).exists("ready"))

    def test_sigterm_ends_the_node_and_a_lower_limit_ends_the_script_after_the_restart(self):
        (node,) = self.start(1)
        self.run_away(node, ENDLESS_READ, command="EVAL_RO")
        self.run_away(node)
        node.process.terminate()
        self.assertEqual(node.process.wait(60), 0)
        self.servers.restart(node)
        until(lambda: running(node) == sha(ENDLESS))
        self.assertEqual(client(node).get("ready"), "1")
        client(node).config_set("script-steps", 100000)
        client(node).set("ready", 2)
        self.assertIsNone(client(node).get("half"))

    def test_endless_read_only_scripts_block_nobody_on_their_io_thread(self):
        (node,) = self.start(1, "--io-threads", "1")
        script = ("EVAL_RO", ENDLESS_READ, 0)
        alone = self.send(node, script, ("GET", "ready"))
        after_write = self.send(node, ("INCR", "n"), script)
        in_multi = self.send(node, ("MULTI",), ("GET", "ready"), script, ("EXEC",))
        victim_id = self.send(node, ("CLIENT", "ID"), script).read()
        until(lambda: client(node).info("scripts")["running_read_only_scripts"] == 4)
        self.assertEqual(client(node).incr("other"), 1)
        client(node).client_kill_filter(_id=victim_id)
        until(lambda: client(node).info("scripts")["running_read_only_scripts"] == 3)
        self.kill(node)
        self.assert_fails(alone, KILLED)
        self.assertEqual(alone.read(), "1")
        self.assertEqual(after_write.read(), 1)
        self.assert_fails(after_write, KILLED)
        value, error = [in_multi.read() for _ in range(4)][-1]
        self.assertEqual(value, "1")
        self.assertIn(KILLED, str(error))

    def test_a_slow_read_only_script_returns_its_result_and_keeps_its_users_rights(self):
        (node,) = self.start(1, "--io-threads", "1")
        slow = "for i = 1, 5000000 do end return redis.call('GET', ARGV[1])"
        client(node).execute_command("ACL", "SETUSER", "u", "on", "nopass", "+@all", "~ready")
        caller = self.send(node, ("AUTH", "u", "x"), ("EVAL_RO", slow, 0, "ready"),
                           ("EVALSHA_RO", sha(slow), 0, "ready"), ("EVAL_RO", slow, 0, "secret"))
        self.assertEqual([caller.read() for _ in range(3)], ["OK", "1", "1"])
        self.assert_fails(caller, "ACL failure")

    def test_point_in_time_recovery_follows_the_verdicts(self):
        (node,) = self.start_archiving(extra=NO_STEP_LIMIT)
        caller = self.run_away(node)
        self.kill(node)
        self.assert_fails(caller, KILLED)
        client(node).eval(LONG, 1, "n")
        backup_support.await_archive(node)
        self.assertEqual(self.restore("--from", self.store).mget("half", "n"), [None, b"3000"])


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
