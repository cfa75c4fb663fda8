"""What a node does, beyond its answers, so that client libraries follow a failover."""

import contextlib
import signal
import socket
import time
import unittest
from types import SimpleNamespace

from servers import HOST, ask, end_on_signals, redis_binary
from support.cases import ServersCase
from support.clients import info, run, script
from support.nodes import stopped
from support.resp import Wire, dictionary, read_until
from support.waiting import PATIENCE_S, by_role, leader_of, until, until_writable
from support.web import readiness

OK = ("+", b"OK")
REDIS_RS = ("CLIENT SETINFO LIB-NAME redis-rs", "CLIENT SETINFO LIB-VER 1.8.6")
OPT_IN = "CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type internal-ip"


class Case(ServersCase):
    def wire(self, node, *commands):
        wire = self.enterContext(Wire(node, PATIENCE_S))
        for command in commands:
            self.assertNotEqual(wire.pipeline([command])[0][0], "-", command)
        return wire

    def assert_closed(self, wire):
        self.assertRaises(ConnectionError, wire.read)

    def assert_open(self, wire):
        self.assertEqual(wire.call("PING"), ("+", b"PONG"))

    def start_with_port(self, option, *options):
        """Each of the three nodes gets a further port, which is its `door`."""
        nodes = self.servers.metastore(3, extra=options)
        for node in nodes:
            self.servers.kill(node)
        self.nodes = []
        for node, port in zip(nodes, self.servers.ports(3)):
            node.command += [option, str(port)]
            self.nodes.append(self.servers.restart(node))
            self.nodes[-1].door = SimpleNamespace(port=port)
        for node in self.nodes:
            until_writable(node)
        self.leader, self.first, self.second = by_role(self.nodes)

    def promote(self, node):
        def leads():
            run(node, "RAFT", "TRANSFER", self.nodes.index(node) + 1)
            return leader_of(self.nodes) is node

        until(leads)


def roles(node):
    """Whether the node calls itself a master in INFO, ROLE and HELLO."""
    return {info(node)["role"] == "master", run(node, "ROLE")[0] == b"master",
            dictionary(run(node, "HELLO"))[b"role"] == b"master"}


def own_line(node):
    """It is empty until the node has applied its own announcement."""
    return b"".join(line for line in run(node, "CLUSTER", "NODES").splitlines()
                    if b"myself" in line)


class RoleTest(Case):
    def test_a_promotion_closes_only_idle_clients_that_have_asked_for_the_role(self):
        self.start_three()
        node = self.first
        run(self.second, "CONFIG", "SET", "replica-priority", 0)
        self.assertEqual(info(self.second)["slave_priority"], 0)
        askers = [self.wire(node, "INFO replication"), self.wire(node, "ROLE", "PUBLISH c m")]
        others = [self.wire(node, "ROLE", "SET k 1"), self.wire(node, "INFO", "GET k"),
                  self.wire(node, "HELLO 3"), self.wire(self.second, "ROLE"),
                  self.wire(node, "ROLE", "MULTI", "SET k 1", "EXEC"),
                  self.wire(node, "ROLE", ("EVAL", "return 1", 0))]
        transaction = self.wire(node, "ROLE", "MULTI", "GET k")
        worker = self.wire(node, "ROLE")
        worker.send(["XREAD BLOCK 0 STREAMS s $"])
        until(lambda: info(node, "clients")["blocked_clients"] == 1)
        self.promote(node)
        for wire in askers:
            self.assert_closed(wire)
        for wire in others:
            self.assert_open(wire)
        self.assertEqual(transaction.call("EXEC"), ("*", (("$", b"1"),)))
        run(node, "XADD", "s", "*", "f", "v")
        self.assertEqual(worker.read()[0], "*")
        self.assert_closed(transaction)
        self.assert_closed(worker)

    def test_only_the_balancer_port_calls_every_node_a_master(self):
        self.start_with_port("--balancer-port")
        for node in self.nodes:
            self.assertEqual((roles(node.door), roles(node)), ({True}, {node is self.leader}))
        behind_balancer, direct = (self.wire(to, "ROLE") for to in (self.first.door, self.first))
        self.promote(self.first)
        self.assert_closed(direct)
        self.assertEqual(behind_balancer.call("SET", "k", "v"), OK)

    def test_in_cluster_mode_the_role_is_the_one_in_cluster_nodes(self):
        for slots, masters in ("even", 3), ("leader", 1):
            nodes = self.servers.metastore(3, slots, ("--cluster-enabled", "yes",
                                                      "--cluster-slots", slots))
            until(lambda: all(map(own_line, nodes))
                  and sum(b"master" in own_line(node) for node in nodes) == masters)
            for node in nodes:
                self.assertEqual(roles(node), {b"master" in own_line(node)})
            self.servers.stop(nodes)


class SentinelTest(Case):
    def listen(self, sentinel):
        until(lambda: [row[b"flags"] for row in map(dictionary, run(
            sentinel, "SENTINEL", "REPLICAS", "mymaster"))] == [b"slave"] * 2, ignoring=ValueError)
        return self.wire(sentinel, "PSUBSCRIBE *")

    def hear(self, events, channel, about):
        """Returns the next such message that begins with `about`."""
        while True:
            *_, (_, heard), (_, message) = events.read()[1]
            if heard.decode() == channel and message.decode().startswith(about):
                return message.decode()

    def story(self, sentinel, master, replica, fail_over):
        """The events through a replica's hang and a failover, with names in place of ports."""
        events = self.listen(sentinel)
        with stopped(replica):
            told = [self.hear(events, "+sdown", "slave")]
        told.append(self.hear(events, "-sdown", "slave"))
        fail_over()
        told.append(self.hear(events, "+switch-master", "mymaster"))
        told.append(self.hear(events, "+slave", f"slave {HOST}:{master.port}"))
        self.servers.kill(master)
        told.append(self.hear(events, "+sdown", f"slave {HOST}:{master.port}"))
        return [text.replace(str(master.port), "OLD").replace(str(replica.port), "NEW")
                for text in told]

    def test_the_events_are_those_of_a_real_sentinel(self):
        self.start_with_port("--sentinel-port")
        ours = self.story(self.second.door, self.leader, self.first,
                          lambda: self.promote(self.first))
        self.servers.stop([self.first, self.second])
        master = self.servers.redis("master", ["--repl-diskless-sync-delay", "0"])
        replica, _ = [self.servers.redis(f"replica{priority}", [
            "--replicaof", HOST, str(master.port), "--replica-priority", str(priority)])
            for priority in (1, 0)]
        until(lambda: run(master, "INFO", "replication").count(b"state=online") == 2)
        sentinel = self.servers.sentinel("sentinel", redis_binary())
        script(sentinel, f"SENTINEL MONITOR mymaster {HOST} {master.port} 1;"
                         "SENTINEL SET mymaster down-after-milliseconds 2000")
        self.assertEqual(ours, self.story(sentinel, master, replica, lambda: until(
            lambda: run(sentinel, "SENTINEL", "FAILOVER", "mymaster") == b"OK")))

    def test_the_sentinel_port_neither_hears_nor_counts_for_messages_of_programs(self):
        self.start_with_port("--sentinel-port", "--notify-keyspace-events", "KEA")
        listeners = [self.wire(node.door, "PSUBSCRIBE *") for node in self.nodes]
        self.wire(self.second, "SUBSCRIBE orders")
        for node in self.nodes:
            until(lambda: run(node, "PUBLISH", "orders", "m") > 0)
            self.assertEqual(script(node, "PUBLISH orders m; PUBLISH +switch-master m; SET k v"),
                             [1, 0, b"OK"])
        self.promote(self.first)
        for listener in listeners:
            self.assertRegex(listener.read()[1][3][1], b"^mymaster ")

    def test_the_removal_of_the_leader_is_announced(self):
        self.start_three()
        events = self.wire(self.first, "SUBSCRIBE +switch-master")
        with contextlib.suppress(ConnectionError):
            ask(self.leader.port, f"RAFT REMOVE {self.nodes.index(self.leader) + 1}")
        self.hear(events, "+switch-master", f"mymaster {HOST} {self.leader.port} ")


class CutOffTest(Case):
    def test_the_sentinel_port_refuses_connections_until_the_node_has_recovered(self):
        self.start_with_port("--sentinel-port")

        def accepts(server):
            with socket.socket() as probe:
                return probe.connect_ex((HOST, server.port)) == 0

        with stopped(self.first, self.second):
            until(lambda: not accepts(self.leader.door))
            self.assertTrue(accepts(self.leader))
        until(lambda: accepts(self.leader.door))
        until(lambda: isinstance(
            run(self.leader.door, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"), list))

    def test_a_former_master_sends_its_sentinel_and_cluster_clients_away(self):
        self.start_three("--cluster-enabled", "yes")
        run(self.leader, "SENTINEL", "MASTERS")
        clients = [self.wire(self.leader, command) for command in ("SET k v", "GET k")]
        others = [self.wire(self.leader, "INFO"),
                  self.wire(self.leader, "CLIENT CONSISTENCY LOCAL", "GET k")]
        with stopped(self.first, self.second):
            for wire in clients:
                self.assert_closed(wire)
            for wire in others:
                self.assert_open(wire)
            self.assertRegex(run(self.leader, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "a"),
                             "^IDONTKNOW ")
            for question in "NODES", "SLOTS", "SHARDS":
                self.assertRegex(run(self.leader, "CLUSTER", question), "^CLUSTERDOWN .*cut off")

    def test_a_library_that_leaves_gets_no_error_for_its_withdrawn_write(self):
        (node,) = self.servers.metastore()
        wire = self.wire(node, "CLIENT SETINFO LIB-NAME ioredis")
        run(node, "CLIENT", "PAUSE", 600_000, "WRITE")
        wire.send(["INCR n"])
        until(lambda: info(node, "clients")["blocked_clients"] == 1)
        wire.socket.shutdown(socket.SHUT_WR)
        run(node, "CLIENT", "UNPAUSE")
        self.assert_closed(wire)
        self.assertIsNone(run(node, "GET", "n"))

    def test_a_worker_sees_a_crash_if_its_pop_is_uncertain(self):
        self.start_three()
        worker, writer = self.wire(self.leader), self.wire(self.leader)
        worker.send(["BLMOVE jobs taken LEFT LEFT 0"])
        until(lambda: info(self.leader, "clients")["blocked_clients"] == 1)
        with stopped(self.first, self.second, wait=True):
            writer.send(["SET unrelated 1"])
            # The write is held instead of proposed if the leader has already missed its peers.
            self.assertRegex(read_until(worker.socket, None), b"^(-LOADING .*\r\n)?$")

    def test_a_worker_sees_a_server_that_is_loading_and_a_plain_client_stays(self):
        self.start_three()
        plain, worker = self.wire(self.leader, "SET k v"), self.wire(self.leader)
        worker.send(["BLMOVE jobs taken LEFT LEFT 0"])
        # redis-py would repeat this pipeline after LOADING.
        caller = self.wire(self.leader)
        caller.send(["RPUSH requests r", "BLPOP replies 0"])
        self.assertEqual(caller.read(), (":", b"1"))
        until(lambda: info(self.leader, "clients")["blocked_clients"] == 2)
        with stopped(self.first, self.second):
            self.assertRegex(caller.read()[1], b"^CLUSTERDOWN ")
            self.assertRegex(worker.read()[1], b"^LOADING ")
            self.assert_closed(worker)
            again = [self.wire(self.leader) for _ in range(2)]
            again.append(self.wire(self.leader, "CLIENT SETINFO LIB-NAME redis-py"))
            for wire, command in zip([*again, plain], (
                    "BLMOVE jobs taken LEFT LEFT 0", "XREAD BLOCK 0 STREAMS s $",
                    "HSET worker state idle", "SET k w")):
                wire.send([command])
            self.assertEqual([wire.read()[1].split()[0] for wire in [*again, plain]],
                             [b"LOADING"] * 3 + [b"CLUSTERDOWN"])


class ClusterTest(Case):
    def start(self, slots, *options):
        self.start_three("--cluster-enabled", "yes", "--cluster-slots", slots, *options)
        for node in self.nodes:
            until(lambda: run(node, "CLUSTER", "NODES").count(b" connected") == 3
                  and len(run(node, "CLUSTER", "SLOTS")) == (3 if slots == "even" else 1))

    def test_only_the_cluster_client_of_redis_rs_is_redirected_and_only_once(self):
        self.start("leader")
        survivors = self.first, self.second
        handshakes = ("HELLO 3", *REDIS_RS, "PING"), (*REDIS_RS, "READONLY")
        cluster = {node.port: [self.wire(node, *each) for each in handshakes] for node in survivors}
        plain = [self.wire(node, *each) for node in survivors for each in (
            ("PING",), ("READONLY", "CLUSTER SLOTS"), (*REDIS_RS, "PING"), ("HELLO 3", *REDIS_RS))]
        writers = [self.wire(node, *each, "SET k v") for node in survivors for each in handshakes]
        time.sleep(3.1)  # after which a client that brings other nodes' keys counts as plain
        self.servers.kill(self.leader)
        owner, other = by_role(survivors)
        until(lambda: b"fail" in run(other, "CLUSTER", "NODES"))
        time.sleep(0.2)  # for which the node keeps its view of the slots
        for wire in cluster[other.port]:
            self.assert_open(wire)  # the loop renews an older view before it replies
            moved, rest = wire.pipeline(["INCR {b}n", "INCR {b}n"])
            self.assertEqual(moved, ("-", f"MOVED 3300 {HOST}:{owner.port}".encode()))
            self.assertEqual(rest[0], "-")
        self.assertIsNone(run(owner, "GET", "{b}n"))
        for wire in *plain, *writers, *cluster[owner.port], *cluster[other.port]:
            self.assertEqual(wire.call("SET", "{b}k", "v"), OK)

    def test_a_former_leader_that_is_cut_off_redirects_writes_to_another_member(self):
        self.start("leader")
        with stopped(self.first, self.second):
            until(lambda: "CLUSTERDOWN" in ask(self.leader.port, "CLUSTER SLOTS"))
            moved, rest = self.wire(self.leader).pipeline(["INCR {b}n", "INCR {b}n"])
        self.assertIn(moved[1].decode(), [f"MOVED 3300 {HOST}:{node.port}"
                                          for node in (self.first, self.second)])
        self.assertEqual(rest[0], "-")
        until_writable(self.leader)
        self.assertIsNone(run(self.leader, "GET", "{b}n"))

    def test_fred_reconnects_when_slots_go_to_nodes_that_it_knows(self):
        self.start("even")
        fred = self.wire(self.leader, "PING", "CLIENT ID", "INFO server", "CLUSTER INFO")
        monitor = self.wire(self.leader, "INFO", "CLUSTER INFO")
        self.servers.kill(self.first)
        self.assert_closed(fred)
        self.assert_open(monitor)


class PlannedStopTest(Case):
    NOTICE = "--shutdown-notice", "60000"

    def opted_in(self, node, *handshake, opt_in=OPT_IN):
        wire = self.wire(node, "HELLO 3", *handshake)
        until(lambda: wire.call(*opt_in.split()) == OK)
        return wire

    def address_in_push(self, wire):
        kind, (name, sequence, seconds, address) = wire.read()
        self.assertEqual((kind, name[1], sequence[0], seconds[0]), (">", b"MOVING", ":", ":"))
        self.assertIn(int(seconds[1]), range(1, 61))
        return address[1]

    def test_a_node_hands_over_and_serves_until_its_clients_have_left(self):
        self.start_three(*self.NOTICE)
        told, untold = self.opted_in(self.leader), self.wire(self.leader, "HELLO 3")
        run(self.leader, "CONFIG", "SET", "replica-priority", 1)
        self.leader.process.terminate()
        self.assertIsNone(self.address_in_push(told))
        self.assertEqual(readiness(self.leader), 503)
        self.assertNotEqual(info(self.leader, "raft")["raft_role"], "leader")
        until(lambda: b"0" in [dictionary(row)[b"slave-priority"]
                               for row in run(self.first, "SENTINEL", "REPLICAS", "a")])
        for wire in told, untold:
            self.assertEqual(wire.call("SET", "k", "v"), OK)
            wire.__exit__()
        self.assertEqual(self.leader.process.wait(50), 0)

    def test_an_address_is_given_only_to_a_client_that_can_use_it(self):
        self.start_with_port("--balancer-port", *self.NOTICE, "--moving-address", "announced")
        node = self.first
        direct = self.opted_in(node)
        others = [self.opted_in(node.door), self.opted_in(node, "CLIENT SETINFO LIB-NAME redis-py"),
                  self.opted_in(node, opt_in=OPT_IN.replace("internal-ip", "none"))]
        node_redis = self.opted_in(node, "CLIENT SETINFO LIB-NAME node-redis")
        opted_out = self.opted_in(node)
        opted_out.call("CLIENT", "MAINT_NOTIFICATIONS", "OFF")
        node.process.terminate()
        self.assertEqual(self.address_in_push(direct), f"{HOST}:{self.leader.port}".encode())
        self.assertEqual([self.address_in_push(wire) for wire in others], [None] * 3)
        time.sleep(0.3)  # three ticks, in which a further push would arrive
        for wire in opted_out, node_redis, direct:
            self.assert_open(wire)
        node.process.send_signal(signal.SIGTERM)
        self.assertEqual(node.process.wait(50), 0)

    def test_bad_requests_name_their_cause(self):
        (node,) = self.servers.metastore()
        self.assertIn("RESP3", run(node, OPT_IN))
        self.assertIn("internal-fqdn", run(node, OPT_IN.replace("internal-ip", "nearest")))
        for words in "MAYBE", "ON moving-endpoint-type", "ON other none":
            self.assertEqual(run(node, f"CLIENT MAINT_NOTIFICATIONS {words}"), "syntax error")


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
