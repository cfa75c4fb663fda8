"""A node that is behind a working cluster says so, and one without a quorum says that."""

import json
import random
import unittest

from servers import Servers, ask
from support.nodes import stopped
from support.resp import Wire, info_texts
from support.waiting import until
from support.web import request

WAIT_S = 120
FLAGS = "--log-retain 0 --log-flush 1mb --snapshot-rate 16kb --request-timeout 300".split()


def get(node, path):
    return request(node, path, timeout_s=WAIT_S)[:2]


class CatchingUpTest(unittest.TestCase):
    def call(self, node, *command):
        with Wire(node) as client:
            return client.call(*command)[1]

    def raft(self, node, field):
        return info_texts(node, "raft")["raft_" + field]

    def wait(self, probe, wanted):
        """An election on a loaded machine can change any single answer, so this asks again."""
        until(lambda: wanted in str(probe()), explain=probe)

    def truncate_logs(self, others, last_entry):
        value = random.Random(1).randbytes(1 << 20)

        def write_and_check_truncation():
            self.call(others[0], "SET", "k", value)
            for node in others:
                self.call(node, "DEBUG", "RELOAD")
            return all(int(self.raft(node, "log_first")) > last_entry + 10 for node in others)

        until(write_and_check_truncation)

    def test_a_membership_change_names_the_cause(self):
        servers = self.enterContext(Servers())
        *others, late = servers.metastore(3, "node", FLAGS)
        self.wait(lambda: ask(late.port, "EXISTS k"), ":0")
        # A node that restarted would refuse the command, because it cannot check permissions.
        with stopped(late):
            self.wait(lambda: ask(others[0].port, "SET k v"), "+OK")
            self.wait(lambda: self.raft(others[0], "leader") in ("1", "2"), "True")
            self.truncate_logs(others, int(self.raft(others[0], "log_last")) + 20)
        self.wait(lambda: get(late, "/-/ready"), "not ready: catching up")
        self.wait(lambda: ask(late.port, "RAFT TRANSFER 3"), "ERR this node is catching up")

    def test_errors_probes_and_status_name_the_cause(self):
        servers = self.enterContext(Servers())
        *others, late = servers.metastore(3, "node", FLAGS)
        last_entry = int(self.raft(late, "log_last"))
        servers.kill(late)
        self.truncate_logs(others, last_entry)

        late = servers.restart(late)
        cause = "CLUSTERDOWN this node is catching up with the cluster"
        self.wait(lambda: ask(late.port, "STRLEN k"), cause)
        self.wait(lambda: ask(late.port, "SAVE"), cause)
        self.wait(lambda: get(late, "/k"), cause)
        self.wait(lambda: get(late, "/-/ready"), "not ready: catching up")
        self.wait(lambda: json.loads(get(late, "/-/health")[1]).get("reason"), "catching_up")
        self.wait(lambda: get(late, "/-/metrics"), 'alarm{name="catching_up"}')
        self.wait(lambda: get(late, "/-/status.json"), "is catching up with the cluster")

        for node in others:
            servers.kill(node)
        self.wait(lambda: get(late, "/-/ready"), "not ready: no leader")
        self.assertIn("CLUSTERDOWN no quorum", ask(late.port, "STRLEN k"))
        self.assertNotIn("catching_up", get(late, "/-/metrics")[1])


if __name__ == "__main__":
    unittest.main()
