"""A node that is behind a working cluster says so, and one without a quorum says that."""

import http.client
import json
import random
import unittest

from differential import Connection
from servers import HOST, Servers, ask
from waiting import until

WAIT_S = 120


def get(node, path):
    connection = http.client.HTTPConnection(HOST, node.http_port, timeout=WAIT_S)
    try:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


class CatchingUpTest(unittest.TestCase):
    def call(self, node, *command):
        client = Connection(f"{HOST}:{node.port}", node.name)
        with client.socket, client.reader:
            return client.call(*command)[1]

    def raft(self, node, field):
        lines = self.call(node, "INFO", "raft").decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)["raft_" + field]

    def wait(self, probe, wanted):
        """An election on a loaded machine can change any single answer, so this asks again."""
        until(lambda: wanted in str(probe()), explain=probe)

    def test_errors_probes_and_status_name_the_cause(self):
        servers = self.enterContext(Servers())
        flags = "--log-retain 0 --log-flush 1mb --snapshot-rate 16kb --request-timeout 300"
        *others, late = servers.metastore(3, "node", flags.split())
        last_entry = int(self.raft(late, "log_last"))
        servers.kill(late)
        value = random.Random(1).randbytes(1 << 20)

        def write_and_check_truncation():
            self.call(others[0], "SET", "k", value)
            for node in others:
                self.call(node, "DEBUG", "RELOAD")
            return all(int(self.raft(node, "log_first")) > last_entry + 10 for node in others)

        until(write_and_check_truncation)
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
