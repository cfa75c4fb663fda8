"""What nodes do that have no options but their addresses."""

import os
import shutil
import socket
import time
import unittest
from http.client import HTTPConnection

import servers
from servers import HOST, ask
from support import private_network
from support.cases import ServersCase
from support.clients import Client, connect, info, run
from support.programs import cli
from support.waiting import PATIENCE_S, until
from support.web import basic

DEFAULTS = {"require-all-founders": "yes", "protected-mode": "yes", "enable-debug-command": "no",
            "client-scope": "cluster", "cluster-slots": "leader", "shutdown-notice": "3000",
            "http-commands": "yes"}
# It exists only in the test's own network. Clients that connect to it also come from it.
PUBLIC = "192.0.2.1"


class Case(ServersCase):
    def setUp(self):
        super().setUp()
        self.servers.environment = {}


class OneNodeTest(Case):
    def test_an_old_data_directory_selects_no_other_defaults(self):
        (node,) = self.servers.metastore()
        self.servers.stop([node])
        (node.data / "defaults").write_text("0.5\n")
        node = self.servers.restart(node)
        self.assertEqual(connect(node).config_get(*DEFAULTS), DEFAULTS)
        self.assertIn("DEBUG command not allowed", ask(node.port, "DEBUG SLEEP 0"))

    def test_other_hosts_are_refused_until_there_is_a_password(self):
        if private_network.INSIDE not in os.environ:
            self.skipTest("this system allows no network namespace")
        private_network.add_address(PUBLIC)
        (node,) = self.servers.metastore(extra=["--bind", f"{HOST},{PUBLIC}"])
        run(node, "SET note private")

        def over_resp(commands):
            with socket.create_connection((PUBLIC, node.port), PATIENCE_S) as link:
                link.sendall(commands + b"GET note\r\nQUIT\r\n")
                with link.makefile("rb") as replies:
                    return replies.readline() if not commands else replies.read()

        def over_http(headers):
            link = HTTPConnection(PUBLIC, node.http_port, PATIENCE_S)
            self.addCleanup(link.close)
            link.request("GET", "/note", headers=headers)
            return link.getresponse().status

        self.assertRegex(over_resp(b""), b"^-DENIED ")
        self.assertEqual(over_http({}), 403)
        run(node, "CONFIG SET requirepass secret")
        self.assertIn(b"private", over_resp(b"AUTH secret\r\n"))
        self.assertEqual(over_http({"Authorization": basic(":secret")}), 200)

    def test_the_balancer_port_must_be_free(self):
        for other in ("port", "redis-port", "tls-port", "sentinel-port"):
            done = cli("check-config", "--balancer-port", "7001", f"--{other}", "7001", merged=True)
            self.assertIn(f"balancer-port and {other} are both 7001", done.stdout)

    def test_a_cluster_node_reports_one_database(self):
        (node,) = self.servers.metastore(extra=["--databases", "16", "--cluster-enabled", "yes"])
        self.assertEqual(connect(node).config_get("databases"), {"databases": "1"})
        self.assertEqual(ask(node.port, "CONFIG SET databases 1"), "+OK")
        self.assertEqual(ask(node.port, "CONFIG SET cluster-enabled no"), "+OK")
        self.assertEqual(connect(node).config_get("databases"), {"databases": "16"})

    def test_init_writes_no_removed_option_even_beside_a_host_that_has_them(self):
        bundle = self.servers.directory / "bundle"
        cli("init", "--output", bundle, "a")
        with open(bundle / "a/metastore.conf", "a") as config:
            config.write("defaults 0.8\nhttp-members-at-root no\n")
        cli("init", "--add-to", bundle, "b")
        self.assertNotRegex((bundle / "b/metastore.conf").read_text(), "defaults|at-root")


class ThreeNodesTest(Case):
    def test_two_empty_nodes_do_not_answer_for_the_one_with_the_data(self):
        *emptied, intact = self.servers.metastore(3)
        run(intact, "SET order paid")
        for node in (*emptied, intact):
            self.servers.kill(node)
        for node in emptied:
            shutil.rmtree(node.data)
        emptied = [self.servers.restart(node) for node in emptied]
        # A majority would found a cluster when it logs this, and serve within request-timeout.
        until(lambda: all("is not reached" in node.log_tail(5) for node in emptied))
        self.assertRegex(ask(emptied[0].port, "GET order"), "^-CLUSTERDOWN ")
        self.assertEqual([info(node, "raft")["raft_term"] for node in emptied], [0, 0])

    def test_a_cluster_client_counts_each_key_once(self):
        self.start_three("--cluster-enabled", "yes")
        run(self.first, "MSET", *(word for number in range(100) for word in (number, "v")))
        until(lambda: run(self.first, "CLUSTER NODES").count(b" connected") == 3)
        ports = {master[1] for _, _, master, *_ in run(self.first, "CLUSTER SLOTS")}
        masters = [connect(node) for node in self.nodes if node.port in ports]
        self.assertEqual(sum(master.dbsize() for master in masters), 100)
        self.assertEqual(sum(len(list(master.scan_iter())) for master in masters), 100)

    def test_client_pause_holds_the_writes_of_every_node(self):
        self.start_three()
        until(lambda: "node=" in ask(self.leader.port, "CLIENT LIST"))
        self.assertEqual(ask(self.leader.port, "CLIENT PAUSE 600000 WRITE"), "+OK")
        writers = [self.enterContext(Client(node)) for node in self.nodes]
        for node, writer in zip(self.nodes, writers):
            writer.send("INCR writes")
            until(lambda: info(node, "clients")["blocked_clients"] == 1)
        self.assertIsNone(run(self.leader, "GET writes"))
        self.assertEqual(ask(self.leader.port, "CLIENT UNPAUSE"), "+OK")
        self.assertCountEqual([writer.read() for writer in writers], [1, 2, 3])

    def test_a_node_that_stops_gives_its_clients_three_seconds(self):
        self.start_three()
        client = self.enterContext(Client(self.first))
        client("PING")
        began = time.monotonic()
        self.first.process.terminate()
        self.assertEqual(self.first.process.wait(PATIENCE_S), 0)
        self.assertGreaterEqual(time.monotonic() - began, 3)


if __name__ == "__main__":
    private_network.enter()
    servers.end_on_signals()
    unittest.main(verbosity=2)
