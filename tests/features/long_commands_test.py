"""Commands and transactions that would hold apply for minutes, on running nodes."""

import json
import signal
import unittest

import redis
import backup_support
import servers
from runaway_support import FINITE_UNION, KILLED, MEMBERS, UNION, LongCase, client, running
from support.clients import alarm, transaction
from support.nodes import stopped
from support.waiting import by_role, until, until_writable


class ClusterTest(LongCase):
    def test_a_command_is_named_on_every_node_and_killed_after_a_failover(self):
        nodes = self.start(3)
        leader, first, second = by_role(nodes)
        self.fill(first)
        caller = self.hold(first, "zunionstore", [("ONCE", "token", *UNION)], seen_on=nodes)
        for node in nodes:
            until(lambda: "command zunionstore" in alarm(node, "script_running"))
            self.assertEqual(client(node).exists("ready", "half"), 1)
        self.servers.kill(leader)
        self.assertEqual(client(second).get("ready"), "1")
        self.kill(second)
        self.assert_fails(caller, KILLED)
        self.assertEqual(client(first).execute_command(*FINITE_UNION), MEMBERS)
        self.servers.restart(leader)
        until(lambda: client(leader).zcard("whole") == MEMBERS, ignoring=redis.ResponseError)
        self.assertFalse(client(leader).exists("half"))

    def test_a_node_that_gets_an_earlier_write_at_the_same_time_serves_reads(self):
        leader, behind, *_ = by_role(self.start(3))
        self.fill(leader)
        parts = [("ZUNIONSTORE", "half", 10_000, *["z"] * 10_000)] * 10
        for name, commands in (("command", [UNION]), ("transaction", transaction(*parts)),
                               ("flush", transaction(parts[0], ("FLUSHDB",)))):
            with self.subTest(name):
                until_writable(behind)
                with stopped(behind, wait=True):
                    client(leader).set(name, "v" * 10_000)
                    caller = self.hold(leader, "zunionstore", commands)
                until(lambda: running(behind) == "zunionstore")
                self.assertEqual(client(behind).exists("ready", name, "half"), 2)
                self.kill(leader)
                self.assert_fails(caller, KILLED)

    def test_a_node_that_missed_the_verdict_leaves_the_transaction_for_a_snapshot(self):
        nodes = self.start(3, "--log-retain", "1mb", "--log-flush", "1mb")
        leader, behind, *_ = by_role(nodes)
        self.fill(leader)
        self.hold(leader, "zunionstore", transaction(("SET", "ready", 0), UNION), seen_on=nodes)
        self.enterContext(stopped(behind))
        # These fill the link to the stopped node, so that the verdict is never sent to it.
        writers = [self.send(leader, ("SET", i, "v" * (1 << 20))) for i in range(48)]
        until(lambda: client(leader).info("raft")["raft_log_bytes_written"] > 48 << 20)
        self.kill(leader)
        self.assertEqual([writer.read() for writer in writers], ["OK"] * 48)
        verdict_at = client(leader).info("raft")["raft_commit_index"]
        until(lambda: client(leader).set("filler", "v" * 500000)
              and client(leader).info("raft")["raft_log_first"] > verdict_at)
        behind.process.send_signal(signal.SIGCONT)
        until(lambda: client(behind).info("raft")["raft_snapshots_installed"] > 0)
        until_writable(behind)
        self.assertEqual(client(behind).incr("ready"), 2)

    def test_the_reads_of_a_transaction_are_killed_from_another_node(self):
        nodes = self.start(3)
        client(nodes[0]).mset({"a": "a" * 10_000, "b": "b" * 10_000})
        reads = [("LCS", "a", "b", "LEN")] * 2000
        caller = self.hold(nodes[0], "lcs", transaction(("INCR", "n"), *reads, ("INCR", "n")))
        until(lambda: "transaction with lcs" in alarm(nodes[0], "script_running"))
        until(lambda: servers.ask(nodes[1].port, "SCRIPT KILL").startswith("+OK"))
        self.assert_fails(caller, "Transaction discarded because of: ERR " + KILLED)
        self.assertEqual([client(node).exists("n") for node in nodes], [0] * 3)


class SingleNodeTest(LongCase):
    def test_compiling_is_named_and_killed(self):
        (node,) = self.start(1)
        # The compiler takes quadratic time for this.
        source = "if " + "a and " * 100_000 + "a then end"
        for name, command in [("eval", ("EVAL", source, 0)), ("load", ("SCRIPT", "LOAD", source)),
                              ("load", ("FUNCTION", "LOAD", "#!lua name=l\n" + source)),
                              ("compiler", ("EVAL_RO", source, 0))]:
            with self.subTest(command[0]):
                caller = self.hold(node, name, [command])
                self.kill(node)
                self.assert_fails(caller, KILLED)

    def test_local_commands_pay_for_their_replies_and_transactions_deliver_theirs(self):
        (node,) = self.start(1, "--command-memory", "8mb")
        with self.assertRaisesRegex(redis.ResponseError, "exceeds command-memory"):
            client(node).execute_command("COMMAND", "DOCS", *["client"] * 10_000)
        client(node).set("large", "x" * (1 << 20))
        for writes in [], [("INCR", "n")]:
            commands = transaction(*writes, *[("GET", "large")] * 20)
            caller = self.send(node, *commands)
            replies = [caller.read() for _ in commands][-1]
            self.assertEqual(list(map(len, replies[len(writes):])), [1 << 20] * 20)

    def test_a_transaction_of_short_commands_on_an_indexed_key_is_discarded(self):
        (node,) = self.start(1)
        run = client(node).execute_command
        run("FT.CREATE", "i", "ON", "JSON", "SCHEMA", "$..tag", "AS", "tag", "TAG")
        run("JSON.SET", "doc", "$", json.dumps({"tag": "a", "n": [{"n": 0}] * 20_000}))
        commands = [("JSON.SET", "doc", "$.tag", f'"t{i}"') for i in range(20_000)]
        caller = self.hold(node, "json.set", transaction(*commands))
        until(lambda: "transaction with json.set" in alarm(node, "script_running"))
        self.kill(node)
        self.assert_fails(caller, "Transaction discarded because of: ERR " + KILLED)
        self.assertEqual(run("FT.SEARCH", "i", "@tag:{a}", "NOCONTENT"), [1, "doc"])

    def test_sigterm_ends_the_node_and_the_timeout_ends_the_command_after_the_restart(self):
        (node,) = self.start(1)
        self.fill(node)
        self.hold(node, "zunionstore", [("IFREV", "half", 0, *UNION)])
        node.process.terminate()
        self.assertEqual(node.process.wait(60), 0)
        self.servers.restart(node)
        until(lambda: running(node) == "zunionstore")
        client(node).config_set("script-timeout", 1)
        client(node).set("ready", 2)
        self.assertFalse(client(node).exists("half"))

    def test_a_script_is_killed_inside_one_write_command(self):
        (node,) = self.start(1)
        self.fill(node)
        client(node).zunionstore("y", ["z"])
        source = "redis.call('ZUNIONSTORE', 'half', #ARGV, unpack(ARGV))"
        caller = self.send(node, ("EVAL", source, 0, *["z", "y"] * 3500))
        until(lambda: running(node))
        self.kill(node)
        self.assert_fails(caller, KILLED)
        self.assertFalse(client(node).exists("half"))

    def test_point_in_time_recovery_follows_the_verdicts(self):
        (node,) = self.start_archiving()
        self.fill(node)
        caller = self.hold(node, "zunionstore", [UNION])
        self.kill(node)
        self.assert_fails(caller, KILLED)
        client(node).execute_command(*FINITE_UNION)
        backup_support.await_archive(node)
        restored = self.restore("--from", self.store)
        self.assertEqual((restored.zcard("half"), restored.zcard("whole")), (0, MEMBERS))


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
