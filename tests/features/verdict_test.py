"""The page, `status`, `doctor` and the metrics give one verdict whenever commands are refused.

There is a test for each state of each row in the server's table of refusals, so a new row fails
here until it has a state or is declared to be the fault of a single command.
"""

import contextlib
import json
import re
import shutil
import socket
import unittest

import redis

import servers
from support.cases import ServersCase
from support.clients import connect
from support.programs import tool
from support.waiting import until
from support.web import page, readiness

TABLE = (servers.ROOT / "src/resp/refusal.cc").read_text().split("kTable[] = {")[1].split("};")[0]
ROWS = dict(re.findall(r'\{(?:Cause::)?(k\w+),\s*"(\w+)', TABLE))  # the code of each cause
SET = ("SET", "key", "value")

# An ordinary command that is sent at the same moment succeeds.
OF_ONE_COMMAND = {
    "kTryAgain", "kEntryBudget", "kReadBudget", "kCommandBudget", "kUnansweredReads",
    "kOtherMemory", "kNoIndex", "kCrossSlot", "kNoPermission", "kNoScript", "kOnceMismatch",
    "kOnceReply", "kScriptKilled", "kScriptRanTooLong", "kScriptLimit", "kEntryTooLarge",
    "kReplyDropped", "kNeedsUpgrade"}
# Other replies to a state that is tested under the given cause.
SAME_STATE = {"kUnknownOutcome": "kNoQuorum", "kLoading": "kNoQuorum",
              "kReadOnlyAtExec": "kReadOnly"}
STATES = {"kNoQuorum": ["no_leader"], "kClusterDown": ["awaits_slots"],
          "kMaxMemory": ["maxmemory_reached", "database_full"], "kDiskFull": ["disk_nearly_full"],
          "kReadOnly": ["read_only", "importing"], "kOnceFull": ["once_tokens_full"]}


class VerdictTest(ServersCase):
    """A method `enter_ALARM` returns the verdict, and sets `node` and perhaps `command`."""

    command, stays_ready = SET, True

    def start(self, *options):
        (self.node,) = self.servers.metastore(extra=options)
        return connect(self.node)

    def restart_with(self, *options):
        self.servers.kill(self.node)
        self.node.command += options
        self.servers.restart(self.node)

    def enter_no_leader(self):
        self.node, *others = self.servers.metastore(3, extra=["--request-timeout", "1000"])
        connect(self.node).set("key", "old")
        for node in others:
            self.servers.kill(node)
        self.stays_ready = False
        return "No leader"

    def enter_awaits_slots(self):
        self.start()
        self.restart_with("--cluster-enabled", "yes", "--cluster-slots", "assigned")
        return "Serves no slots"

    def enter_maxmemory_reached(self):
        client = self.start()
        client.set("large", "v" * 100_000)
        client.config_set("maxmemory", 50_000)
        return "Writes refused"

    def enter_database_full(self):
        client = self.start()
        client.set("large", "v" * 100_000)
        client.config_set("maxmemory-databases", "0=50kb")
        return "Some writes refused"

    def enter_disk_nearly_full(self):
        self.start()
        self.restart_with("--disk-reserve", str(2 * shutil.disk_usage(self.node.data).total))
        return "Writes refused"

    def enter_read_only(self):
        self.start().config_set("read-only", "yes")
        return "Writes refused"

    def enter_importing(self):
        self.start().execute_command("REPLICAOF", servers.HOST, self.servers.redis().port)
        return "Writes refused"

    def enter_once_tokens_full(self):
        client = self.start("--once-max-bytes", "1mb")
        client.set("large", "v" * 10_000)
        with contextlib.suppress(redis.ResponseError):
            for token in range(1000):
                client.execute_command("ONCE", token, "GETSET", "large", "v" * 10_000)
        self.command = ("ONCE", "new", *SET)
        return "Some writes refused"

    def verdict(self):
        return json.loads(page(self.node, "/-/status.json"))["verdict"]

    def status(self):
        return tool("status", f"http://{servers.HOST}:{self.node.http_port}")

    def doctor(self, *flags):
        return tool("doctor", f"redis://{servers.HOST}:{self.node.port}", *flags)[1]

    def assert_reported(self, alarm, verdict):
        until(lambda: self.verdict() == verdict, explain=self.status)
        code, text = self.status()
        self.assertEqual(code, 1)
        self.assertIn(f"Verdict: {verdict}\n", text)
        # One sentence gives the cause, and another the remedy.
        self.assertRegex(text, rf"\n  {alarm} +\S.*\. [A-Z].*\.\n")
        metrics = page(self.node, "/-/metrics")
        label = verdict.lower().replace(" ", "_")
        self.assertIn(f'metastore_serving{{verdict="{label}"}} 0\n', metrics)
        self.assertIn(f'metastore_alarm{{name="{alarm}"}} 1\n', metrics)

    def check_state(self, alarm, code):
        verdict = getattr(self, f"enter_{alarm}")()
        self.assert_reported(alarm, verdict)
        self.assertIn(f"{alarm} ({verdict})", self.doctor())
        reply = servers.ask(self.node.port, " ".join(self.command))
        self.assertRegex(str(reply), f"-{code} ")
        self.assertEqual(readiness(self.node), 200 if self.stays_ready else 503)

    def test_every_refusal_has_a_state_or_is_the_fault_of_one_command(self):
        self.assertEqual(sorted(ROWS), sorted([*OF_ONE_COMMAND, *SAME_STATE, *STATES]))
        self.assertLessEqual(set(SAME_STATE.values()), STATES.keys())

    def test_a_pause_of_writes_is_reported_until_it_ends(self):
        client = self.start()
        client.client_pause(600_000, all=False)
        self.assert_reported("writes_paused", "Writes paused")
        self.assertRegex(self.doctor(), r"writes_paused \(Writes paused\)\n.* (9|10) min")
        self.assertEqual(readiness(self.node), 200)
        client.client_unpause()
        self.assertEqual((self.verdict(), self.status()[0]), ("Healthy", 0))
        self.assertIn('metastore_serving{verdict="healthy"} 1\n', page(self.node, "/-/metrics"))

    def test_a_pause_of_all_commands_is_reported(self):
        self.start().client_pause(600_000)
        self.assert_reported("clients_paused", "Reads and writes paused")
        self.assertIn("CLIENT PAUSE ALL", self.doctor("--timeout", "1"))

    def test_refused_connections_are_reported(self):
        self.start("--maxclients", "3").close()
        for _ in range(3):
            self.enterContext(socket.create_connection((servers.HOST, self.node.port)))
        self.assert_reported("maxclients_reached", "Connections refused")

    def test_a_user_at_a_limit_is_reported(self):
        client = self.start()
        client.execute_command("ACL SETUSER app on >a ~* +@all")
        client.config_set("user-max-connections", "app=1")
        link = self.enterContext(socket.create_connection((servers.HOST, self.node.port)))
        link.sendall(b"AUTH app a\r\nPING\r\n")
        self.assert_reported("user_at_connection_limit", "Some logins refused")
        client.config_set("user-max-connections", "", "user-max-rate", "app=1")
        self.assertEqual(self.verdict(), "Healthy")
        link.sendall(b"PING\r\n" * 600)
        self.assert_reported("user_at_rate", "Some users slowed")

    def test_a_cache_at_its_limit_is_healthy(self):
        client = self.start("--maxmemory", "100kb", "--maxmemory-policy", "allkeys-lru")
        for i in range(50):
            client.set(f"key:{i}", "v" * 10_000)
            self.assertEqual(self.verdict(), "Healthy")


def add_test(cause, alarm):
    setattr(VerdictTest, f"test_{cause}_is_reported_as_{alarm}",
            lambda self: self.check_state(alarm, ROWS[cause]))


for each_cause in ROWS:
    for each_alarm in STATES.get(each_cause, []):
        add_test(each_cause, each_alarm)

if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
