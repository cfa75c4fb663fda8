"""A cluster and real Redis or Valkey servers, for the tests of imports, standbys and migrations."""

import concurrent.futures
import contextlib
import itertools
import os
import unittest

from servers import HOST, ROOT, Servers
from support.clients import address, info, run
from support.programs import tool
from support.relay import Relay
from support.waiting import until
from support.web import page

REDIS_8 = ROOT / "build/peers/redis/bin/redis-server"
VALKEY = ROOT / "build/peers/valkey/bin/valkey-server"
SEED = int(os.environ.get("SEED", 1))
LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"
NAMES = (f"server{i}" for i in itertools.count())


def progress(node, source=0):
    return info(node).get(f"import_source{source}", {})


def compare(source, target, *flags):
    return tool("compare", address(source), f"redis://{HOST}:{target.port}", *flags)


class Case(unittest.TestCase):
    nodes_wanted = 1
    options = ()

    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.pool = self.stack.enter_context(concurrent.futures.ThreadPoolExecutor())
        self.servers = self.stack.enter_context(Servers())
        self.nodes = self.servers.metastore(self.nodes_wanted, extra=self.options)
        self.node = self.nodes[0]

    def redis(self, *options, binary=None):
        if binary and not binary.exists():
            self.skipTest(f"{binary} is not installed")
        common = ("--repl-diskless-sync-delay", 0, "--hz", 100, "--shutdown-timeout", 0,
                  "--enable-debug-command", "yes")
        return self.servers.redis(next(NAMES), list(map(str, common + options)), binary)

    def gate(self, server, trigger=b"PSYNC"):
        """A relay that passes `allowance` bytes of replies once a client has sent `trigger`."""
        gate = self.stack.enter_context(Relay(hides_close=True))
        gate.trigger = trigger
        return gate.forward(0, server.port)

    def follow(self, source, *options):
        self.assertEqual(run(self.node, "REPLICAOF", HOST, source.port, *options), b"OK")

    def await_sync(self, *sources):
        def reached():
            state = info(self.node)
            self.assertNotIn("'failed'", str(state))
            return (state.get("master_link_status") == "up" and state["slave_repl_offset"]
                    == sum(info(source)["master_repl_offset"] for source in sources))
        until(reached)

    def await_cutover(self):
        until(lambda: run(self.node, "REPLICAOF", "NO", "ONE") == b"OK")

    def await_alarm(self, name, text):
        until(lambda: any(name in line and text in line
                          for line in page(self.node, "/-/status.txt").splitlines()))

    def assert_same(self, source, *flags):
        code, output = compare(source, self.node, *flags)
        self.assertEqual(code, 0, output)


class StandbyCase(Case):
    def standby(self, binary=None, of=None):
        standby = self.redis("--replicaof", HOST, (of or self.node).port, binary=binary)
        self.await_standby(standby)
        return standby

    def await_standby(self, standby):
        def reached():
            run(self.node, "DBSIZE")
            source, state = info(self.node), info(standby)
            if "standby_replid" not in source or state.get("master_link_status") != "up":
                return False
            return state["master_replid"] == source["standby_replid"] and until(
                lambda: (now := info(standby))["slave_repl_offset"] >= source["standby_offset"]
                or now["master_link_status"] != "up")
        until(reached, explain=lambda: self.node.log_tail() + standby.log_tail())

    def assert_follows(self, standby):
        self.await_standby(standby)
        code, output = compare(standby, self.node, "--ttl-tolerance", 0)
        self.assertEqual(code, 0, output)
        self.assertEqual(info(standby, "stats").get("unexpected_error_replies", 0), 0,
                         standby.log_tail())

    def stream_id(self):
        return info(self.node)["standby_replid"]
