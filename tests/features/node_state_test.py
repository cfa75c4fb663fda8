"""What a program finds after it reconnects to another node: options and other clients."""

import os
import signal
import socket
import unittest

import redis
import servers
from support.cases import ServersCase
from support.clients import connect
from support.waiting import leader_of, until

EVENTS = "notify-keyspace-events"


class NodeStateCase(ServersCase):
    def setUp(self):
        super().setUp()
        self.nodes = self.servers.metastore(3)

    def client(self, node, **options):
        client = connect(node, 30, decode_responses=True, single_connection_client=True, **options)
        self.addCleanup(client.connection_pool.disconnect)
        return client

    def leader(self):
        return leader_of([node for node in self.nodes if node in self.servers.all])

    def restart(self, index, *flags):
        node = self.nodes[index]
        if node in self.servers.all:
            self.servers.stop([node])
        node.command.extend(flags)
        self.nodes[index] = self.servers.restart(node)
        until(lambda: servers.ask(node.port, "EXISTS absent", 30) == ":0")

    def values(self, name):
        return [self.client(node).config_get(name)[name] for node in self.nodes]

    def await_values(self, name, expected):
        until(lambda: self.values(name) == expected)


class StartingNodeTest(NodeStateCase):
    def test_commands_that_need_the_users_wait_for_them(self):
        node, *others = self.nodes
        self.servers.stop(self.nodes)
        users = self.servers.directory / "users.acl"
        users.touch()
        node.command += ["--aclfile", str(users), "--request-timeout", "120000"]
        self.servers.restart(node)
        connections = []
        for command in (b"ACL SAVE", b"ACL LOAD", b'CONFIG SET requirepass ""'):
            address = (servers.HOST, node.port)
            connections.append(self.enterContext(socket.create_connection(address)))
            connections[-1].sendall(command + b"\r\n")
        self.assertEqual(servers.ask(node.port, "PING"), "+PONG")
        for other in others:
            self.servers.restart(other)
        self.assertEqual([connection.recv(200) for connection in connections], [b"+OK\r\n"] * 3)


class ClusterOptionsTest(NodeStateCase):
    def test_keyspace_events_survive_a_failover_and_a_restart(self):
        old = self.leader()
        self.client(old).config_set(EVENTS, "KEA")
        self.await_values(EVENTS, ["AKE"] * 3)
        self.servers.kill(old)
        self.restart(self.nodes.index(old))
        for node in self.nodes:
            with self.client(node).pubsub() as events:
                events.subscribe("__keyspace@0__:route")
                self.assertEqual(events.get_message(timeout=30)["type"], "subscribe")
                self.client(self.nodes[0]).set("route", 1)
                self.assertEqual(events.get_message(timeout=30)["data"], "set")

    def test_only_options_that_programs_notice_reach_the_other_nodes(self):
        first, second = map(self.client, self.nodes[:2])
        with self.assertRaisesRegex(redis.ResponseError, "Invalid event class"):
            first.execute_command("CONFIG SET", "timeout", 999, EVENTS, "?")
        first.execute_command("CONFIG SET", "hash-max-ziplist-entries", 1, "maxclients", 50,
                              "maxmemory", 1 << 30)
        self.await_values("hash-max-listpack-entries", ["1"] * 3)
        second.hset("hash", mapping={"a": 1, "b": 2})
        self.assertEqual(second.object("encoding", "hash"), "hashtable")
        self.assertEqual(self.values("maxmemory"), [str(1 << 30)] * 3)
        self.assertEqual(self.values("maxclients").count("50"), 1)
        self.assertEqual(self.values("timeout"), ["0"] * 3)
        self.assertEqual(first.pipeline().config_set("timeout", 500).execute(), [True])
        self.await_values("timeout", ["500"] * 3)

    def test_an_edit_reaches_all_nodes_and_a_restart_undoes_no_config_set(self):
        file = self.servers.directory / "conf"
        file.write_text("timeout 100\n")
        self.restart(0, "--config", str(file))
        self.assertEqual(self.values("timeout"), ["100"] * 3)
        self.client(self.nodes[1]).config_set("timeout", 200)
        self.await_values("timeout", ["200"] * 3)
        self.client(self.nodes[0]).config_rewrite()
        self.assertIn("timeout 200\n", file.read_text())
        self.client(self.nodes[0]).config_set("timeout", 300)
        self.await_values("timeout", ["300"] * 3)
        self.restart(0)
        self.assertEqual(self.values("timeout"), ["300"] * 3)
        file.write_text("timeout 400\n")
        self.restart(0)
        self.assertEqual(self.values("timeout"), ["400"] * 3)

    def test_a_change_without_a_quorum_fails_as_a_whole(self):
        alone = self.client(self.nodes[0])
        for node in self.nodes[1:]:
            self.servers.kill(node)
        until(lambda: "raft_leader:0" in servers.ask(self.nodes[0].port, "INFO raft", 30))
        with self.assertRaisesRegex(redis.ResponseError, "CLUSTERDOWN.*not applied"):
            alone.execute_command("CONFIG SET", "timeout", 100, "maxclients", 50)
        self.assertEqual(alone.config_get("timeout"), {"timeout": "0"})
        self.restart(1)
        self.restart(2)
        self.assertEqual(self.values("timeout"), ["0"] * 3)
        self.assertNotIn("50", self.values("maxclients"))


class ClientScopeTest(NodeStateCase):
    def setUp(self):
        super().setUp()
        self.workers = [self.client(node, client_name=f"worker{index + 1}")
                        for index, node in enumerate(self.nodes)]
        self.admin = self.client(self.nodes[0])

    def listed(self):
        return {client["name"]: client.get("node") for client in self.admin.client_list()
                if client["name"]}

    def await_all(self):
        until(lambda: self.listed() == {"worker1": "1", "worker2": "2", "worker3": "3"})

    def test_the_scope_can_be_one_node_and_ids_are_not_shared(self):
        self.admin.config_set("client-scope", "node")
        self.assertEqual(self.listed(), {"worker1": None})
        ids = [worker.client_id() for worker in self.workers]
        self.assertEqual([number >> 40 for number in ids], [0, 1, 2])
        self.assertEqual(self.admin.client_kill_filter(_id=ids[1]), 0)

    def test_commands_reach_the_clients_of_other_nodes(self):
        self.await_all()
        port = self.nodes[0].port
        until(lambda: servers.ask(port, "CLIENT LIST NAME worker3").endswith(" node=3\n"))
        self.assertEqual(servers.ask(port, "CLIENT LIST NAME nobody"), "")
        self.assertIn("Unknown client type", servers.ask(port, "CLIENT LIST TYPE x"))
        self.assertEqual(servers.ask(port, "CLIENT KILL 127.0.0.1:1"), "-ERR No such client")
        with self.assertRaisesRegex(redis.ResponseError, "at most 65536 bytes"):
            self.admin.execute_command("CLIENT", "KILL", "NAME", "x" * 70000)

        address = (servers.HOST, self.nodes[1].port)
        blocked = self.enterContext(socket.create_connection(address, 30))
        replies = self.enterContext(blocked.makefile("rb"))
        blocked.sendall(b"CLIENT ID\r\nBLPOP queue 0\r\n")
        number = int(replies.readline()[1:])
        until(lambda: self.admin.client_unblock(number))
        self.assertEqual(replies.readline(), b"*-1\r\n")

        self.admin.client_pause(600_000, all=False)
        blocked.sendall(b"SET key 1\r\n")
        until(lambda: self.workers[1].info("clients")["blocked_clients"] == 1)
        self.admin.client_unpause()
        self.assertEqual(replies.readline(), b"+OK\r\n")

        self.assertTrue(self.admin.client_kill("%s:%d" % blocked.getsockname()))
        self.assertEqual(replies.readline(), b"")
        self.assertEqual(servers.ask(port, "CLIENT KILL NOT-NAME worker1 NAME worker3"), ":1")
        until(lambda: set(self.listed()) == {"worker1", "worker2"})

    def test_frozen_and_dead_peers_are_left_out(self):
        self.await_all()
        os.kill(self.nodes[2].pid, signal.SIGSTOP)
        try:
            until(lambda: set(self.listed()) == {"worker1", "worker2"})
        finally:
            self.servers.kill(self.nodes[2])
        self.servers.kill(self.nodes[1])
        self.assertEqual(self.listed(), {"worker1": "1"})


if __name__ == "__main__":
    unittest.main()
