"""Commands take effect in their order: inside a transaction, and around CLIENT PAUSE."""

import contextlib
import os
import unittest
from unittest import mock

import redis

from support.background import repeating
from support.cases import ServersCase
from support.clients import Client, pipeline, run, transaction
from support.nodes import preload_library, stopped
from support.waiting import until


class TransactionTest(ServersCase):
    def setUp(self):
        super().setUp()
        (self.node,) = self.servers.metastore()

    def invalidated(self, mode, *commands):
        """Which of the keys a and b a tracking client is told of after the commands."""
        with Client(self.node) as listener, Client(self.node) as client:
            client("CLIENT TRACKING ON REDIRECT", listener("CLIENT ID"), mode)
            listener("SUBSCRIBE __redis__:invalidate end")
            listener.read()
            client.pipeline(*commands)
            pipeline(self.node, ["SET a 1", "SET b 1"])
            client("GET other")  # the invalidations are sent before its reply
            run(self.node, "PUBLISH end 1")
            return b"".join(key for keys in iter(lambda: listener.read()[2], b"1") for key in keys)

    def test_a_choice_of_caching_covers_the_transaction_and_nothing_after_it(self):
        for write in ([], ["SET c 1"]):
            for mode, choice, told in (("OPTIN", "YES", b"a"), ("OPTOUT", "NO", b"b")):
                with self.subTest(mode=mode, write=write):
                    chosen = transaction(f"CLIENT CACHING {choice}", "GET a", *write)
                    self.assertEqual(self.invalidated(mode, *chosen, "GET b"), told)
        for ending in (["GET a", "CLIENT CACHING YES", "EXEC"], ["CLIENT CACHING YES", "DISCARD"]):
            self.assertEqual(self.invalidated("OPTIN", "MULTI", *ending, "GET b"), b"")

    def test_a_transaction_is_refused_if_a_command_would_run_too_late(self):
        steer_all = ("CLIENT TRACKING ON", "CLIENT NO-TOUCH ON", "CLIENT CONSISTENCY LOCAL",
                     "HELLO 2", "AUTH default any", "CONFIG SET notify-keyspace-events KEA",
                     "ACL SETUSER default -get")
        steer_writes = ("SUBSCRIBE news", "PUNSUBSCRIBE", "CLIENT KILL ID 999",
                        "CLIENT UNBLOCK 999")
        for local in (*steer_all, *steer_writes):
            for later in ("INCR n", "PUBLISH news 1", *(["GET n"] if local in steer_all else [])):
                with self.subTest(local=local, later=later):
                    *_, refusal, end = pipeline(self.node, transaction(local, later))
                    self.assertRegex(refusal, f"(?i)'{local.split()[0]}.*' cannot precede")
                    self.assertIn("Transaction discarded", end)
        late = transaction("GET a", "CLIENT CACHING YES", "GET b")
        self.assertIn("cannot precede", pipeline(self.node, late)[-2])
        self.assertIsNone(run(self.node, "GET n"))

    def test_other_orders_run(self):
        for commands in (("SET k v", "CLIENT NO-TOUCH ON"), ("CLIENT SETNAME a", "SET k v"),
                         ("CLIENT KILL ID 999", "GET k"), ("SET k v", "CLIENT PAUSE 1 WRITE"),
                         ("ACL SETUSER default on", "ACL SETUSER app"),
                         ("ACL SETUSER app", "GET k"),
                         ("HELLO", "GET k"), ("CONFIG SET log-level info", "SET k v")):
            self.assertEqual(len(pipeline(self.node, transaction(*commands))[-1]), 2, commands)


class PauseTest(ServersCase):
    def start_with(self, **environment):
        with mock.patch.dict(os.environ, LD_PRELOAD=str(preload_library("hanging_disk")),
                             **environment):
            self.start_three("--io-threads", "2")
        until(lambda: b"node=" in run(self.first, "CLIENT LIST"))

    def test_no_write_of_any_node_lands_after_the_reply(self):
        self.start_with(SYNC_TAKES_US="20000")
        with contextlib.ExitStack() as stack:
            for node in self.nodes * 2:
                writer = stack.enter_context(Client(node))
                stack.enter_context(repeating(lambda writer=writer: writer("INCR n")))
            stack.callback(run, self.first, "CLIENT UNPAUSE")
            pause, last = "CLIENT PAUSE 600000 WRITE", None
            for node in self.nodes:
                for commands in ([pause], transaction(pause)):
                    until(lambda: run(node, "GET n") != last)
                    until(lambda: pipeline(node, commands)[-1] in (b"OK", [b"OK"]))
                    last = run(node, "GET n")
                    # Each of these takes a place in the log, after all that was in flight.
                    for each in self.nodes:
                        run(each, "SCRIPT LOAD", "return 1")
                    self.assertEqual(run(node, "GET n"), last)
                    pipeline(node, transaction("CLIENT UNPAUSE"))

    def test_a_write_that_has_timed_out_gives_an_error_until_it_is_decided(self):
        self.start_three()
        with stopped(self.first, self.second, wait=True):
            self.assertIn("UNKNOWNOUTCOME", run(self.leader, "INCR n"))
            self.assertIn("still in flight", run(self.leader, "CLIENT PAUSE 600000 WRITE"))
        until(lambda: run(self.leader, "CLIENT PAUSE 600000 WRITE") == b"OK",
              ignoring=redis.ConnectionError)

    def test_a_write_that_is_stuck_on_another_node_gives_an_error(self):
        hang = self.servers.directory / "hang"
        self.start_with(DISK_HANGS_WHILE=str(hang))
        self.addCleanup(hang.unlink, missing_ok=True)
        with Client(self.second, errors_as_text=True) as writer:
            hang.touch()
            writer.send("INCR n")
            until(lambda: b"cmd=incr" in run(self.second, "CLIENT LIST"))
            self.assertIn("still in flight", run(self.first, "CLIENT PAUSE 600000 WRITE"))


if __name__ == "__main__":
    unittest.main()
