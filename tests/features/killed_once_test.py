"""A killed transaction leaves none of its ONCE tokens, on three running nodes."""

import unittest

import redis
import servers
from runaway_support import KILLED, UNION, LongCase, client, running
from support.clients import transaction
from support.waiting import until


def payments(count):
    return [("ONCE", f"00000000-0000-4000-8000-{n:012}", "INCRBY", f"account:{n}", 20)
            for n in range(count)]


class KilledOnceTest(LongCase):
    def setUp(self):
        super().setUp()
        self.start(3)
        self.fill(self.nodes[0])

    def kill_transaction(self, *commands):
        caller = self.send(self.nodes[0], *transaction(*commands))
        for _ in range(1 + len(commands)):
            caller.read()
        # Its name is that of the command at which it became long.
        for node in self.nodes:
            until(lambda: running(node) in ("zunionstore", "incrby", "once"))
        self.kill(self.nodes[1])
        self.assert_fails(caller, "Transaction discarded because of: ERR " + KILLED)

    def execute(self, node, *commands):
        caller = self.send(node, *transaction(*commands))
        return [caller.read() for _ in transaction(*commands)][-1]

    def assert_each_runs_once(self, writes):
        accounts = [write[-2] for write in writes]
        for node in self.nodes:
            self.assertEqual(self.execute(node, *writes), [20] * len(writes))
            self.assertEqual(client(node).mget(accounts), ["20"] * len(writes))

    def assert_sound(self, tokens):
        for node in self.nodes:
            self.assertEqual(client(node).exists("ready"), 1)  # a follower catches up
            self.assertEqual(client(node).info("stats")["once_tokens"], tokens)
        self.servers.stop(self.nodes)
        for node in self.nodes:
            self.tool("check", "--data-dir", node.data)

    def test_the_retry_of_a_write_runs(self):
        self.kill_transaction(*payments(1), UNION)
        self.assert_each_runs_once(payments(1))
        self.assert_sound(tokens=1)

    def test_all_nodes_start_again_after_tokens_that_fill_several_chunks(self):
        earlier = ("ONCE", "earlier", "INCRBY", "account:earlier", 20)
        self.assert_each_runs_once([earlier])
        self.kill_transaction(*payments(200), UNION)
        for node in self.nodes:
            client(node).set("applied", 1)
        self.servers.stop(self.nodes)
        self.nodes = [self.servers.restart(node) for node in self.nodes]
        for node in self.nodes:
            until(lambda: client(node).set("restarted", 1), ignoring=redis.ResponseError)
        self.assert_each_runs_once([earlier, *payments(200)])
        self.assert_sound(tokens=201)

    def test_once_works_after_a_kill_inside_a_command_under_once(self):
        self.kill_transaction(("ONCE", "slow", *UNION))
        self.assert_each_runs_once(payments(1))
        self.assert_sound(tokens=1)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
