"""What clients require before they treat a node as their server: its role, a Sentinel that says so,
+switch-master under their own name, and an event stream that a browser reopens."""

import json
import subprocess
import unittest

import redis

import servers
from support.cases import ServersCase
from support.certificates import P256, self_signed
from support.programs import cli, spawn
from support.resp import dictionary
from support.waiting import until
from support.web import request

MAX_NAMES = 128
MAX_NAME_BYTES = 128


class Nodes(ServersCase):
    def connect(self, port):
        client = self.enterContext(
            redis.Redis(servers.HOST, port, socket_timeout=60, decode_responses=True))
        client.response_callbacks = {"INFO": client.response_callbacks["INFO"]}
        return client

    def ask(self, port, *words):
        return self.connect(port).execute_command(*words)

    def hello(self, port):
        return dictionary(self.ask(port, "HELLO"))

    def roles(self, port):
        return self.ask(port, "INFO")["role"], self.ask(port, "ROLE")[0], self.hello(port)["role"]

    def leader(self, nodes):
        """The node that all of `nodes` give to Sentinel clients."""
        def agreed():
            told = {servers.ask(node.port, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").split()[-1]
                    for node in nodes}
            return next((node for node in nodes if told == {str(node.port)}), None)

        return until(agreed)

    def with_sentinel_port(self, node):
        """Restarts the node with a Sentinel port, and returns both."""
        (port,) = self.servers.ports(1)
        self.servers.stop([node])
        node.command += ["--sentinel-port", str(port)]
        return self.servers.restart(node), port


class StartTest(Nodes):
    def test_a_node_that_has_acknowledged_a_write_knows_the_master(self):
        for count in (1, 3):
            nodes = self.servers.metastore(count, name=f"of-{count}")
            told = [self.ask(node.port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
                    for node in nodes]
            self.assertLessEqual({address and int(address[1]) for address in told},
                                 {node.port for node in nodes})


class RoleTest(Nodes):
    def test_only_the_leader_is_a_master(self):
        nodes = self.servers.metastore(3)
        expected = [("master",) * 3] + [("slave", "slave", "replica")] * 2
        until(lambda: sorted(self.roles(node.port) for node in nodes) == expected)

    def test_bad_values_are_refused_at_start(self):
        for flags, message in ((["--sentinel-port", "6379"], "sentinel-port and redis-port"),
                               (["--sentinel-port", "12380"], "sentinel-port and port are both"),
                               (["--sentinel-port", "7", "--tls-port", "7"], "and tls-port")):
            done = cli(*flags, cwd=self.servers.directory, timeout_s=60)
            self.assertEqual(done.returncode, 2)
            self.assertIn(message, done.stderr)


class SentinelPortTest(Nodes):
    def test_it_identifies_as_a_sentinel_and_serves_no_data(self):
        (node,) = self.servers.metastore(1, extra=("--cluster-enabled", "yes"))
        node, port = self.with_sentinel_port(node)
        self.leader([node])
        info = self.ask(port, "INFO")
        self.assertEqual((info["redis_mode"], info["tcp_port"]), ("sentinel", port))
        self.assertEqual(info["master0"]["address"], f"{servers.HOST}:{node.port}")
        self.assertFalse({"role", "cluster_enabled"} & set(info))
        self.assertEqual(self.hello(port)["mode"], "sentinel")
        self.assertNotIn("role", self.hello(port))
        self.assertEqual(self.ask(port, "ROLE"), ["sentinel", ["mymaster"]])
        self.assertEqual(self.ask(port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "orders"),
                         [servers.HOST, str(node.port)])
        for command in ("GET k", "SET k v", "FLUSHALL", "ONCE t SET k v", "REPLICAOF NO ONE",
                        "SLAVEOF NO ONE", f"MIGRATE {servers.HOST} {node.port} k 0 1000"):
            self.assertIn("not available on the Sentinel port", servers.ask(port, command))
        self.assertEqual(self.ask(node.port, "INFO")["redis_mode"], "cluster")

    def test_it_refuses_monitor_which_would_show_the_data_of_the_redis_port(self):
        node, port = self.with_sentinel_port(*self.servers.metastore(1))
        with self.assertRaisesRegex(redis.ResponseError, "'monitor' is not available on the Sent"):
            self.ask(port, "MONITOR")
        self.assertEqual(self.ask(node.port, "MONITOR"), "OK")

    def test_it_requires_the_password(self):
        node, port = self.with_sentinel_port(*self.servers.metastore(1))
        self.ask(node.port, "CONFIG", "SET", "requirepass", "secret")
        self.assertIn("NOAUTH", servers.ask(port, "SENTINEL MASTERS"))

    def test_it_uses_tls_if_the_redis_port_is_closed(self):
        node, port = self.with_sentinel_port(*self.servers.metastore(1))
        self.servers.stop([node])
        certificate, key = self_signed(self.servers.directory, kind=P256)
        node.command[node.command.index("--redis-port")] = "--tls-port"
        spawn(self, [*node.command, "--redis-port", "0", "--tls-auth-clients", "no",
                     "--tls-key-file", key, "--tls-cert-file", certificate],
              stdout=subprocess.DEVNULL)
        client = self.enterContext(redis.Redis(servers.HOST, port, socket_timeout=60, ssl=True,
                                               ssl_ca_certs=certificate))
        master = until(lambda: client.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "a"),
                       ignoring=redis.ConnectionError)
        self.assertEqual(int(master[1]), node.port)
        self.assertEqual(client.info()["redis_mode"], "sentinel")

    def test_it_lists_the_sentinel_ports_of_the_nodes_that_have_one(self):
        first, second, third = self.servers.metastore(3)
        first, first_port = self.with_sentinel_port(first)
        second, second_port = self.with_sentinel_port(second)

        def listed(port):
            rows = self.ask(port, "SENTINEL", "SENTINELS", "a")
            return {int(row[row.index("port") + 1]) for row in rows}

        self.leader([first, second, third])
        until(lambda: listed(first.port) == {second.port, third.port})
        until(lambda: listed(first_port) == {second_port})
        until(lambda: listed(second_port) == {first_port})


class SwitchMasterTest(Nodes):
    def names_at_next_switch(self, nodes, listener, cause):
        """The names under which `listener` announces the leader that follows `cause(leader)`."""
        leader = self.leader(nodes)
        subscriber = self.enterContext(self.connect(listener.port).pubsub())
        subscriber.subscribe("+switch-master")
        subscriber.parse_response()
        cause(leader)
        messages = (message["data"].split(" ") for message in subscriber.listen())
        first = next(messages)
        self.assertEqual((first[0], len(first)), ("mymaster", 5))
        # The log orders this message after the rest of the announcement.
        self.ask(listener.port, "PUBLISH", "+switch-master", "end")
        return [words[0] for words in iter(messages.__next__, ["end"]) if words[1:] == first[1:]]

    def transfer(self, leader):
        until(lambda: servers.ask(leader.port, "SENTINEL FAILOVER mymaster") == "+OK")

    def test_each_name_is_announced_once_after_a_leader_kill(self):
        nodes = self.servers.metastore(3)
        leader = self.leader(nodes)
        listener = next(node for node in nodes if node is not leader)
        longest = "x" * MAX_NAME_BYTES
        for name in ("orders", "orders", "mymaster", "two words", "", longest, longest + "x"):
            self.ask(listener.port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)
        self.ask(listener.port, "SENTINEL", "MASTER", "carts")
        names = self.names_at_next_switch(nodes, listener, lambda _: self.servers.kill(leader))
        self.assertCountEqual(names, ["orders", "carts", longest])

    def test_names_reach_other_nodes_and_the_least_recent_are_forgotten(self):
        nodes = self.servers.metastore(3)
        client = self.connect(nodes[0].port)
        names = [f"name{i}" for i in range(MAX_NAMES + 20)]
        for name in names:
            client.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)
            client.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "busy")
        # "busy" and "mymaster" take two places.
        kept = {"busy", *names[-(MAX_NAMES - 2):]}
        until(lambda: set(self.names_at_next_switch(nodes, nodes[1], self.transfer)) == kept)
        self.assertEqual(nodes[0].output.read_text().count("master names"), 1)


class EventSourceTest(Nodes):
    def get(self, node, target, **headers):
        status, text, received = request(node, target, **headers)
        return status, received["Content-Type"], text

    def test_without_a_quorum_the_stream_ends_and_asks_for_a_retry(self):
        node, other = self.servers.metastore(2)
        self.ask(node.port, "CONFIG", "SET", "change-stream", "changes")
        self.servers.stop([other, node])
        node.command += ["--request-timeout", "200"]
        node = self.servers.restart(node)
        for target in ("/-/keys?prefix=c/&watch", "/-/keys/k"):
            status, kind, body = self.get(node, target, Accept="text/event-stream")
            self.assertEqual((status, kind), (200, "text/event-stream"))
            retry, event, data, *end = body.split("\n")
            self.assertEqual((retry, event, end), ("retry: 1000", "event: error", ["", ""]))
            error = json.loads(data.removeprefix("data: "))
            self.assertEqual(error["error"], "service_unavailable")
        self.assertEqual(self.get(node, "/-/keys?watch")[:2], (503, "application/json"))
        malformed = self.get(node, "/-/keys?watch&after=x", Accept="text/event-stream")
        self.assertEqual(malformed[0], 400)


if __name__ == "__main__":
    unittest.main()
