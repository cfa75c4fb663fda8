"""The default settings work between continents, and transfers keep a window in flight."""

import concurrent.futures
import json
import random
import time
import unittest
import urllib.request

import redis

from servers import HOST, Servers, end_on_signals
from support.clients import address, connect
from support.nodes import flag, launch, launch_behind
from support.programs import checked_tool
from support.relay import Relay
from support.shards import Sharded, tag_in
from support.waiting import by_role, leader_of, until

ROUND_TRIP_S = 0.6
MB = 1 << 20


def fill(client, megabytes, prefix=""):
    values = random.Random(1)
    with client.pipeline(transaction=False) as pipeline:
        for i in range(16 * megabytes):
            pipeline.set(f"{prefix}{i}", values.randbytes(MB // 16))
        pipeline.execute()


def get(node, path):
    return urllib.request.urlopen(f"http://{HOST}:{node.http_port}{path}", timeout=60)


class FarTest(unittest.TestCase):
    def setUp(self):
        self.distance = self.enterContext(Relay(eager=True))
        self.servers = self.enterContext(Servers())

    def far_port(self):
        """A port behind the proxy, and the one that leads to it."""
        inner, outer = self.servers.ports(2)
        self.distance.forward(outer, inner)
        return inner, outer

    def found(self, *flags):
        nodes = launch_behind(self.distance, self.servers, *flags)
        for node in nodes:
            until(lambda: connect(node).set("founded", 1), ignoring=redis.RedisError,
                  explain=node.log_tail)
        return by_role(nodes)


class ElectionsTest(FarTest):
    def test_the_log_gives_the_reason_and_tells_a_pre_vote_from_a_vote(self):
        leader, *others = self.found()
        self.servers.kill(leader)
        log = leader_of(others).output.read_text()
        reason = (r" at term \d+: "
                  "(the connection to the leader|the leader has been silent|no leader)")
        self.assertRegex(log, "became pre-candidate" + reason)
        self.assertRegex(log, "became candidate at term")


class ShardsTest(FarTest):
    def test_shard_add_returns_when_the_followers_know_of_it(self):
        old = self.found("--cluster-enabled", "yes")
        self.servers = self.enterContext(Servers())
        new = self.found("--cluster-enabled", "yes")
        connect(new[0]).delete("founded")
        cluster = Sharded(self.servers, shards=1, first_group=old)
        self.servers.kill(down := new.pop())
        self.distance.round_trip_s = ROUND_TRIP_S / 2
        self.assertIn(f"{address(down)} may not know", cluster.cli("add", address(new[0])).stderr)
        for node in reversed(old + new):
            shards = json.loads(connect(node).execute_command("SHARD", "STATUS"))["shards"]
            self.assertEqual([shard["status"] for shard in shards], ["active", "active"])
        connect(new[1]).execute_command("ACL", "SETUSER", "forwarded")


class FeaturesTest(FarTest):
    def test_every_feature_works_on_distant_followers(self):
        self.distance.round_trip_s = ROUND_TRIP_S
        self.leader, self.one, self.other = self.found()
        checks = [getattr(self, name) for name in dir(self) if name.startswith("check_")]
        with concurrent.futures.ThreadPoolExecutor(len(checks)) as pool:
            for check, outcome in [(check, pool.submit(check)) for check in checks]:
                with self.subTest(check.__name__):
                    outcome.result()
        with self.subTest("pause"):
            self.pause_a_follower()

    def check_reads_and_writes(self):
        for count in (1, 2):
            self.assertEqual(connect(self.one).incr("counter"), count)
            self.assertEqual(int(connect(self.other).get("counter")), count)

    def check_probes(self):
        for node in (self.leader, self.one, self.other):
            for path in ("/-/health", "/-/ready"):
                with get(node, path) as response:
                    self.assertEqual(response.status, 200)

    def check_queued_http_reads_wait_for_their_turn(self):
        def read(_):
            with get(self.other, "/founded") as response:
                return response.read()

        with concurrent.futures.ThreadPoolExecutor(300) as pool:
            self.assertEqual(set(pool.map(read, range(300))), {b"1"})

    def check_a_blocked_client_is_served_before_the_next_command(self):
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            popped = pool.submit(connect(self.one).blpop, "queue", 50)
            until(lambda: connect(self.one).info("clients")["blocked_clients"])
            connect(self.one).set("after the wait", 1)
            writer = connect(self.other)
            writer.rpush("queue", "job")
            self.assertIsNone(writer.lpop("queue"))
            self.assertEqual(popped.result(), (b"queue", b"job"))

    def check_a_confirmed_subscriber_is_counted(self):
        with connect(self.one).pubsub() as subscriber:
            subscriber.subscribe("news")
            self.assertEqual(subscriber.get_message(timeout=50)["type"], "subscribe")
            self.assertEqual(connect(self.leader).publish("news", "hello"), 1)
            self.assertEqual(subscriber.get_message(timeout=50)["data"], b"hello")

    def check_locks(self):
        first = connect(self.one).execute_command("LOCK", "ACQUIRE", "lock", "a", 3000)
        second = connect(self.other).execute_command(*"LOCK ACQUIRE lock b 3000 WAIT 50000".split())
        self.assertGreater(second, first)

    def check_options(self):
        connect(self.one).config_set("tcp-keepalive", 77)
        connect(self.other).dbsize()
        self.assertEqual(connect(self.other).config_get("tcp-keepalive"), {"tcp-keepalive": "77"})

    def check_users(self):
        connect(self.one).execute_command(*"ACL SETUSER ann on >secret ~ann:* +@all".split())
        connect(self.other).dbsize()
        ann = connect(self.other, username="ann", password="secret")
        self.assertTrue(ann.set("ann:1", 1))
        self.assertRaises(redis.exceptions.NoPermissionError, ann.get, "bob:1")

    def check_watchers(self):
        connect(self.one).config_set("change-stream", "changes")
        with get(self.one, "/-/keys/watched?watch") as events:
            connect(self.other).set("watched", 1)
            data = next(line for line in events if line.startswith(b"data:") and b"key" in line)
            self.assertEqual(json.loads(data[5:])["key"], "watched")

    def check_a_member_joins(self):
        inner, outer = self.far_port()
        new = launch(self.servers, "new", "--peer-listen", f"{HOST}:{inner}",
                     "--join", flag(self.leader, "--cluster").split(",")[0],
                     "--peer-url", f"http://{HOST}:{outer}")
        until(lambda: connect(new).get("founded"), ignoring=redis.RedisError, explain=new.log_tail)

    def pause_a_follower(self):
        """The leader deletes no expired key for as long as a follower is paused."""
        leader, paused = connect(self.leader), connect(self.one)
        paused.config_set("client-scope", "node")
        paused.execute_command("CLIENT", "PAUSE", 60_000, "WRITE")
        for _ in range(2):
            leader.set("after the pause began", 1)
        before = leader.info("stats")["expired_keys"]
        leader.set("brief", 1, px=1)
        time.sleep(4 * ROUND_TRIP_S)
        self.assertEqual(leader.info("stats")["expired_keys"], before)
        paused.execute_command("CLIENT", "UNPAUSE")
        until(lambda: leader.info("stats")["expired_keys"] > before)


class TransfersTest(FarTest):
    def test_a_snapshot_keeps_a_window_in_flight_and_survives_a_cut(self):
        leader, other, late = self.found("--log-retain", "0", "--log-flush", "1mb",
                                         "--snapshot-rate", "16mb", "--election-timeout", "2000")
        last_entry = connect(late).info("raft")["raft_log_last"]
        self.servers.kill(late)
        fill(connect(leader), 24)

        def truncate():
            connect(leader).set("filler", bytes(MB))
            connect(leader).execute_command("DEBUG", "RELOAD")
            return connect(leader).info("raft")["raft_log_first"] > last_entry + 1

        until(truncate)
        until(lambda: connect(other).dbsize())
        self.distance.round_trip_s = ROUND_TRIP_S
        self.distance.carried_bytes = self.distance.peak_bytes = 0
        late = self.servers.restart(late)
        until(lambda: self.distance.carried_bytes > 12 * MB)
        self.distance.cut()
        until(lambda: connect(late).info("raft")["raft_snapshots_installed"],
              explain=leader.log_tail)
        self.assertGreater(self.distance.peak_bytes, MB)
        self.distance.round_trip_s = 0
        self.assertEqual(until(connect(late).dbsize, ignoring=redis.RedisError), 16 * 24 + 2)

    def test_the_tools_keep_a_window_in_flight(self):
        source, target = (self.servers.metastore(1, name)[0] for name in ("source", "target"))
        fill(connect(source), 16)
        far_source, far_target = self.servers.ports(2)
        self.distance.forward(far_source, source.port)
        self.distance.forward(far_target, target.port)
        self.distance.round_trip_s = ROUND_TRIP_S / 2
        dump = self.servers.directory / "dump.rdb"

        def tool(port, *args):
            checked_tool(*args, "--url", f"{HOST}:{port}")

        for name, transfer in (
                ("backup", lambda: tool(far_source, "backup", "--output", f"{dump}.msb")),
                ("export", lambda: tool(far_source, "export", "--output", dump)),
                ("import", lambda: tool(far_target, "import", dump)),
                ("migrate", lambda: connect(source).migrate(HOST, far_target, list(range(256)), 0,
                                                            60_000, replace=True))):
            with self.subTest(name):
                self.distance.peak_bytes = 0
                transfer()
                self.assertGreater(self.distance.peak_bytes, 5 * MB)
        self.assertEqual(connect(target).dbsize(), 256)

    def test_slots_move_between_distant_shards(self):
        def group(name):
            (outer,) = self.servers.ports(1)
            nodes = self.servers.metastore(1, name, ["--cluster-enabled", "yes",
                                                     "--cluster-announce-port", str(outer)])
            self.distance.forward(outer, nodes[0].port)
            return nodes

        cluster = Sharded(self.servers, shards=1, first_group=group("shard0"))
        cluster.new_group = group
        cluster.add()
        tag = tag_in(0, 99)
        source, target = connect(cluster.live(0)), connect(cluster.live(1))
        fill(source, 12, tag)
        self.distance.round_trip_s = ROUND_TRIP_S
        self.distance.cut()
        cluster.order(0, 99, 1)
        count = 0
        with self.assertRaisesRegex(redis.ResponseError, f"{HOST}:"):
            deadline = time.monotonic() + 120
            while time.monotonic() < deadline:
                count = source.incr(tag + "count")
                time.sleep(0.02)
        until(cluster.is_settled)
        self.assertEqual(int(target.get(tag + "count")), count)
        self.assertEqual(target.dbsize(), 16 * 12 + 1)
        self.assertGreater(self.distance.peak_bytes, 3 * MB)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
