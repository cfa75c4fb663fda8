"""Propagated options and client-scope while the cluster is upgraded from RELEASED_METASTORE."""

import unittest

import nodes
import servers
from support.waiting import until

EVENTS = "notify-keyspace-events"


def ask(node, line):
    return servers.ask(node.port, line, 30)


def option(node, name):
    return ask(node, f"CONFIG GET {name}").split("\r\n")[-1]


class MixedClusterTest(unittest.TestCase):
    def test_options_stay_local_until_the_last_member_is_upgraded(self):
        running = self.enterContext(nodes.Nodes())
        cluster = running.released(3)
        binary = servers.metastore_binary()
        cluster[0].command += ["--timeout", "100", "--client-scope", "cluster"]
        first = cluster[0] = running.replace(cluster[0], binary)

        self.assertEqual(ask(first, f"CONFIG SET {EVENTS} Ex"), "+OK")
        self.assertEqual(option(first, EVENTS), "xE")
        self.assertRegex(ask(first, "CLIENT LIST SKIPME no"), r" node=1\n$")
        self.assertEqual([ask(node, "INCR n") for node in cluster], [":1", ":2", ":3"])
        self.assertEqual(option(cluster[1], EVENTS), "$0")

        cluster[1].command += ["--timeout", "200"]
        cluster[1:] = [running.replace(node, binary) for node in cluster[1:]]
        until(lambda: ask(first, "SET k v") == "+OK" and
              [option(node, EVENTS) for node in cluster] == ["xE"] * 3)
        self.assertEqual([option(node, "timeout") for node in cluster], ["100", "200", "0"])


if __name__ == "__main__":
    unittest.main()
