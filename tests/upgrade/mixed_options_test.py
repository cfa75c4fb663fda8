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

    def test_the_defaults_stay_through_an_upgrade_and_a_rollback_and_change_node_by_node(self):
        running = self.enterContext(nodes.Nodes())
        cluster = running.released(3)
        released, binary = cluster[0].command[0], servers.metastore_binary()

        def differing(node):
            return int(ask(node, "INFO raft").split("raft_options_differ:")[1].split()[0])

        for index, program in ((0, binary), (0, released), (0, binary), (1, binary), (2, binary)):
            cluster[index] = running.replace(cluster[index], program)
            self.assertEqual(ask(cluster[index], "SET k v"), "+OK")
            if program == binary:
                self.assertEqual(option(cluster[index], "client-scope"), "node")
                self.assertEqual(differing(cluster[index]), 0)
        for index, peers in enumerate((2, 1, 0)):
            cluster[index].command += ["--defaults", "0.6"]
            cluster[index] = running.replace(cluster[index], binary)
            until(lambda: differing(cluster[index]) == peers)
        self.assertEqual([option(node, "client-scope") for node in cluster], ["cluster"] * 3)


if __name__ == "__main__":
    unittest.main()
