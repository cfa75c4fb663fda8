"""BullMQ and JSON documents move to three nodes, lose the leader there, and move back.

No packaged Redis has the JSON module, so with Redis the documents are strings and hashes. The
JSON.* commands make the same trip from a metaStore node. The test asserts the pauses that the
application sees, so run it on an idle machine.
"""

import json
import os
import subprocess
import unittest

import node_checks
from import_support import REDIS_8
from migrate_support import MigrationCase
from servers import ROOT, end_on_signals
from support.clients import info
from support.waiting import by_role, leader_of

MAX_PAUSE_MS = 2000


class RoundTripTest(MigrationCase):
    binary = REDIS_8
    nodes_wanted = 3

    def ask(self, *words):
        print(*words, file=self.application.stdin, flush=True)
        answer = self.application.stdout.readline()
        self.assertTrue(answer, self.errors.read_text()[-4000:])
        return json.loads(answer)

    def use(self, sentinels):
        self.ask("use", *(sentinel.port for sentinel in sentinels))

    def move(self, source, flag, cue, sentinels):
        """Redirects the application when the command says so, as an operator would."""
        process = self.start(source, flag, "--max-pause", 2)
        output = ""
        for line in process.stdout:
            output += line
            if cue in line:
                self.use(sentinels)
        self.assertEqual(process.wait(), 0, output)
        self.assertIn(cue, output)

    def check_round_trip(self, old, documents, standby_follows_leader=False):
        self.assertEqual(node_checks.why_not_installed(), "")
        self.errors = self.servers.directory / "application.log"
        self.application = self.stack.enter_context(subprocess.Popen(
            ["node", ROOT / "tests/features/round_trip.js", documents], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=self.stack.enter_context(self.errors.open("w")),
            env=os.environ | {"NODE_PATH": str(node_checks.MODULES)}))
        self.stack.callback(self.application.kill)
        self.use(old)
        pauses = {"before": self.ask("report")}

        leader, follower, *_ = by_role(self.nodes)
        self.node = leader if standby_follows_leader else follower
        self.move(old[0], "--standby", "move the applications now", self.nodes)
        pauses["moving in"] = self.ask("report")

        leader = leader_of(self.nodes)
        self.servers.kill(leader)
        if leader is self.node:
            self.node = next(node for node in self.nodes if node is not leader)
            self.migrate(old[0], "--standby")
        pauses["losing the leader"] = self.ask("report")

        self.move(old[0], "--rollback", "The source takes writes", old)
        pauses["moving back"] = self.ask("report")
        totals = self.ask("finish")
        print(f"\n{totals}, at a load average of {os.getloadavg()[0]:.1f}. Longest pauses in ms:")
        for phase, longest in pauses.items():
            print(f"  {phase:18} {longest}", flush=True)
        self.assertLessEqual(max(max(each.values()) for each in pauses.values()), MAX_PAUSE_MS)

    def check_sentinel(self, **options):
        master, _ = self.replicated(1)
        self.check_round_trip(self.sentinels(3, master, replicas=1), "plain", **options)
        self.assertEqual(info(master)["role"], "master")
        self.assertEqual(info(master, "stats")["unexpected_error_replies"], 0)

    def test_from_redis_with_sentinel(self):
        self.check_sentinel()

    def test_from_redis_with_sentinel_when_the_standby_loses_its_node(self):
        self.check_sentinel(standby_follows_leader=True)

    def test_json_commands_from_another_cluster(self):
        self.check_round_trip(self.servers.metastore(1, "old"), "json")


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
