"""Sick members, priorities, zones, and what a node that is cut off tells its listeners."""

import socket
import time
import unittest

import redis

from servers import HOST, end_on_signals
from support.background import repeating
from support.cases import ServersCase
from support.clients import address, alarm, info, run
from support.nodes import stopped
from support.programs import tool
from support.resp import read_until
from support.waiting import PATIENCE_S, leader_of, until
from support.web import readiness


def throttled(node):
    def throttle():
        with stopped(node):
            time.sleep(0.19)
        time.sleep(0.01)

    return repeating(throttle)


class Case(ServersCase):
    def setUp(self):
        super().setUp()
        self.start_three("--cluster-enabled", "yes", "--io-threads", "8")

    def logs(self):
        return "\n".join(node.log_tail() for node in self.nodes)

    def await_leader(self, *nodes):
        # Only new syncs can show that a disk which was slow for a moment has recovered.
        until(lambda: run(nodes[0], "INCR", "writes") and leader_of(self.nodes) in nodes,
              explain=self.logs)


class RuleTest(Case):
    def test_a_throttled_leader_steps_aside_and_fails_its_probes_until_it_recovers(self):
        with throttled(self.leader):
            self.await_leader(self.first, self.second)
            until(lambda: "late by" in alarm(self.leader, "member_slow"), explain=self.logs)
            self.assertEqual(readiness(self.leader), 503)
            until(lambda: readiness(self.first) == readiness(self.second) == 200)
        until(lambda: readiness(self.leader) == 200, explain=self.logs)

    def test_sigterm_passes_over_a_member_that_has_not_applied_its_backlog(self):
        behind, level = self.first, self.second
        self.servers.stop([behind])
        for _ in range(100):
            run(self.leader, "EVAL", "for i = 1, 3e6 do end return redis.call('INCR', 'n')", 0)
        self.assertEqual(run(level, "GET", "n"), b"100")
        last = info(self.leader, "raft")["raft_commit_index"]
        behind = self.servers.restart(behind)
        until(lambda: info(behind, "raft")["raft_commit_index"] >= last)
        self.leader.process.terminate()
        successor = leader_of([behind, level])
        # On a fast machine the backlog may be gone by now, and either is right.
        self.assertGreaterEqual(info(successor, "raft")["raft_applied_index"], last)

    def test_the_lowest_priority_leads_and_zero_only_if_no_other_can(self):
        self.assertEqual(run(self.leader, "CONFIG", "SET", "replica-priority", 0), b"OK")
        self.assertEqual(run(self.second, "CONFIG", "SET", "slave-priority", 10), b"OK")
        self.await_leader(self.second)

        def priorities():
            replicas = redis.Redis(HOST, self.second.port).sentinel_slaves("mymaster")
            return {replica["port"]: replica["slave-priority"] for replica in replicas}

        until(lambda: priorities() == {self.leader.port: 0, self.first.port: 100})
        self.servers.kill(self.first)
        self.assertEqual(run(self.leader, "SET", "k", "v"), b"OK")
        self.servers.kill(self.second)
        # Only the member with priority 0 has the last write, so it must lead before the other can.
        self.nodes = [self.leader, self.servers.restart(self.first)]
        self.await_leader(self.nodes[1])
        self.assertEqual(run(self.nodes[1], "GET", "k"), b"v")


class ZoneTest(Case):
    def set_zones(self, *zones):
        for node, zone in zip(self.nodes, zones):
            self.assertEqual(run(node, "CONFIG", "SET", "availability-zone", zone), b"OK")

    def doctor(self):
        return tool("doctor", address(self.leader))[1]

    def test_zones_are_reported_as_by_valkey_and_judged_by_doctor(self):
        node = self.nodes[0]
        self.assertNotIn(b"availability_zone", run(node, "HELLO", 2))
        self.assertNotIn("zones", self.doctor())
        self.set_zones("a", "b", "c")
        self.assertEqual(info(node, "server")["availability_zone"], "a")
        self.assertEqual(run(node, "HELLO", 2)[-2:], [b"availability_zone", b"a"])
        zones = {member.port: [b"availability-zone", zone]
                 for member, zone in zip(self.nodes, (b"a", b"b", b"c"))}
        until(lambda: {member[1]: member[3] for row in run(node, "CLUSTER", "SLOTS")
                       for member in row[2:]} == zones)
        (shard,) = run(node, "CLUSTER", "SHARDS")
        self.assertEqual({member[3]: member[-2:] for member in shard[3]}, zones)
        self.assertRegex(self.doctor(), "ok +zones")
        self.assertRegex(self.doctor(), "ok +options")
        self.set_zones("a", "b", "a")
        self.assertIn("zone 'a' has 2 of 3 voters", self.doctor())
        for zone in "a\r\nrole:master", "z" * 129:
            self.assertIn("printable ASCII", run(node, "CONFIG", "SET", "availability-zone", zone))


class ListenersTest(Case):
    def listen(self, node, commands, last_reply):
        connection = self.enterContext(socket.create_connection((HOST, node.port), PATIENCE_S))
        connection.sendall(commands)
        read_until(connection, last_reply)
        return connection

    def test_listeners_survive_a_failover_and_are_ended_when_their_node_is_cut_off(self):
        node = self.first
        workers = [self.listen(node, b"PING\r\nBRPOP %s 0\r\n" % key, b"PONG")
                   for key in (b"first", b"second")]
        reader = self.listen(node, b"PING\r\nXREAD BLOCK 0 STREAMS s $\r\n", b"PONG")
        # These commands wait behind the pop, and must not run when it is ended.
        workers[1].sendall(b"INCR after\r\n" * 5000)
        subscriber = self.listen(node, b"SUBSCRIBE news\r\n", b":1")
        cache = self.listen(node, b"HELLO 3\r\nCLIENT TRACKING ON\r\nGET k\r\n", b"_\r\n")
        idle = self.listen(node, b"PING\r\n", b"PONG")
        standby = self.servers.redis("standby", ["--replicaof", HOST, str(node.port)])
        until(lambda: info(standby)["master_link_status"] == "up")
        until(lambda: info(node, "clients")["blocked_clients"] == 3)

        self.servers.kill(self.leader)
        self.assertEqual(run(self.second, "RPUSH", "first", "job"), 1)
        self.assertIn(b"job", read_until(workers[0], b"job"))
        run(self.second, "PUBLISH", "news", "hello")
        self.assertIn(b"hello", read_until(subscriber, b"hello"))

        with stopped(self.second):
            for blocked in workers[1], reader:
                self.assertRegex(read_until(blocked, None), b"^-LOADING this node is cut off")
            for listener in subscriber, cache:
                self.assertNotIn(b"-", read_until(listener, None))
            until(lambda: info(standby)["master_link_status"] == "down")
            until(lambda: "cut off" in standby.log_tail())
            idle.sendall(b"PING\r\n")
            self.assertIn(b"PONG", read_until(idle, b"PONG"))

        # The wait that was ended takes nothing.
        until(lambda: run(node, "SET", "k", "v") == b"OK")
        self.assertEqual(run(self.second, "RPUSH", "second", "job"), 1)
        self.assertEqual(run(node, "LLEN", "second"), 1)
        self.assertIsNone(run(node, "GET", "after"))
        until(lambda: run(standby, "LLEN", "second") == 1)

    def test_a_subscriber_that_returns_to_a_node_that_is_cut_off_does_not_wait_again(self):
        node = self.first
        subscriber = self.listen(node, b"SUBSCRIBE news\r\n", b":1")
        with stopped(self.leader, self.second):
            read_until(subscriber, None)
            # This connection is older, so one waiting time for both would end it no later.
            cache = self.listen(node, b"HELLO 3\r\nCLIENT TRACKING ON\r\n", b"+OK")
            read_until(self.listen(node, b"SUBSCRIBE news\r\n", b":1"), None)
            cache.sendall(b"PING\r\n")
            self.assertIn(b"PONG", read_until(cache, b"PONG"))


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
