"""`metaStore rotate link-secret`, and what restores do to the secret."""

import hashlib
import itertools
import shutil
import subprocess
import threading
import unittest
import urllib.parse
import urllib.request

import redis

from repair_support import HIGH, LOW, RepairCase
from servers import HOST, Servers, ask, metastore_binary
from support.clients import address, connect
from support.programs import cli
from support.shards import Sharded
from support.waiting import until


def secret_of(node):
    return connect(node).execute_command("SHARD", "SECRET").decode()


def rotate(cluster, shard=0, overlap=0):
    return cli("rotate", "link-secret", "--url", cluster.url(shard), "--overlap", overlap)


def opened_by(cluster, secret):
    """For each node, whether it accepts a link with the secret."""
    name = connect(cluster.live()).execute_command("SHARD", "MAP")[:41]

    def opens(shard, node):
        token = hashlib.sha256(name + bytes([shard, len(secret)]) + secret.encode()).hexdigest()
        return "WRONGSHARD" not in ask(node.port, f"SHARDLINK {shard} {token}")

    return [opens(shard, node) for shard, group in enumerate(cluster.groups) for node in group]


class Load:
    """Repeats each action on a thread of its own, and counts successes and failures."""

    def __init__(self, *actions):
        self.done, self.failures, self.stop = [0] * len(actions), [], threading.Event()
        self.threads = [threading.Thread(target=self.run, args=each) for each in enumerate(actions)]

    def run(self, index, action):
        while not self.stop.wait(0.005):
            try:
                action(self.done[index])
                self.done[index] += 1
            except (redis.RedisError, OSError, AssertionError) as error:
                self.failures.append(f"{action.__name__}: {error!r}")

    def advance(self):
        before = list(self.done)
        until(lambda: self.failures or all(a > b for a, b in zip(self.done, before)))

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        for thread in self.threads:
            thread.join()


class UnderLoadTest(unittest.TestCase):
    def test_no_request_fails_and_the_old_secret_opens_no_node(self):
        cluster = Sharded(self.enterContext(Servers()), shards=2, nodes=2)
        first, second = connect(cluster.live(0)), connect(cluster.live(1))
        first.mset({f"{LOW}{i}": "x" * 1000 for i in range(500)})
        old = secret_of(cluster.live())
        self.assertEqual(opened_by(cluster, old), [True] * 4)
        subscriber = second.pubsub()
        subscriber.subscribe("news")
        self.assertEqual(subscriber.get_message(timeout=60)["type"], "subscribe")
        path = f"http://{HOST}:{cluster.live(1).http_port}/-/keys/{urllib.parse.quote(HIGH)}"

        def publish(n):
            first.publish("news", n)
            self.assertEqual((subscriber.get_message(timeout=60) or {}).get("data"), b"%d" % n)

        def change_user(n):
            second.execute_command("ACL SETUSER app resetkeys", f"~{n}")

        def put(n):
            request = urllib.request.Request(path, b"%d" % n, method="PUT")
            urllib.request.urlopen(request, timeout=60).close()

        def move(n):
            cluster.move(0, 99, 1 - n % 2)

        with Load(publish, change_user, put, move) as load:
            load.advance()
            # While shard 1 was added, a member may have been asked before it knew of that.
            earlier = {node.port: len(node.output.read_text())
                       for node in itertools.chain(*cluster.groups)}
            done = rotate(cluster, shard=1, overlap=3)
            load.advance()
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(load.failures, [])
        self.assertEqual([cluster.status(i)["moves"]["aborted"] for i in (0, 1)], [0, 0])
        self.assertEqual(first.dbsize() + second.dbsize(), 501)
        new = secret_of(cluster.live())
        self.assertEqual(opened_by(cluster, old), [False] * 4)
        self.assertEqual(opened_by(cluster, new), [True] * 4)
        for node in itertools.chain(*cluster.groups):
            self.assertNotIn(new, node.output.read_text() + done.stdout)
            self.assertNotIn("cannot be reached", node.output.read_text()[earlier[node.port]:])


class RotationTest(RepairCase):
    def assert_linked_without(self, *secrets):
        connect(self.node(1)).execute_command("ACL SETUSER app")
        self.assertEqual(opened_by(self.cluster, secret_of(self.node(0))), [True, True])
        for secret in secrets:
            self.assertEqual(opened_by(self.cluster, secret), [False, False])

    def assert_rotates(self):
        done = rotate(self.cluster)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_it_can_be_repeated_after_each_step(self):
        steps = [(0, "accept"), (1, "accept"), (0, "send"), (1, "send"), (1, "drop")]
        for count in range(1, len(steps) + 1):
            old, unfinished = secret_of(self.node(0)), str(count) * 64
            for shard, step in steps[:count]:
                connect(self.node(shard)).execute_command("SHARD", "SECRET", step, unfinished)
            connect(self.node(1)).execute_command("ACL SETUSER app")
            self.assert_rotates()
            self.assert_linked_without(old, unfinished)

    def test_no_shard_is_added_until_a_stopped_rotation_is_finished(self):
        command = [metastore_binary(), "rotate", "link-secret", "--url", self.cluster.url(),
                   "--overlap", "600"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as stopped:
            line = stopped.stdout.readline()
            stopped.kill()
        self.assertIn("send the new secret", line)
        self.assertRaisesRegex(AssertionError, "is being rotated", self.cluster.add)
        self.assert_rotates()
        self.cluster.cli("add", self.cluster.url(2))

    def test_it_changes_nothing_while_a_shard_is_down(self):
        old = secret_of(self.node(0))
        self.servers.kill(self.node(1))
        done = rotate(self.cluster)
        self.assertEqual(done.returncode, 1)
        self.assertIn("node 1 of shard 1 is needed", done.stderr)
        self.assertEqual(secret_of(self.node(0)), old)

    def test_bad_requests_are_refused(self):
        old = secret_of(self.node(0))
        for words, cause in (("accept short", "64 hexadecimal"), ("accept", "syntax"),
                             (f"send {'a' * 64}", "interfered"),
                             (f"drop {'a' * 64}", "interfered")):
            self.assertIn(cause, ask(self.node(0).port, f"SHARD SECRET {words}"))
        self.assertEqual(secret_of(self.node(0)), old)
        (alone,) = self.servers.metastore(1)
        self.assertIn("has no link secret",
                      cli("rotate", "link-secret", "--url", address(alone)).stderr)

    def test_a_shard_from_an_earlier_backup_gets_the_current_secret(self):
        old = secret_of(self.node(0))
        self.take_backup()
        self.assert_rotates()
        new = secret_of(self.node(0))
        for lost in (1, 0):
            self.restore(lost)
            # It is detached by the last entry of its log, which it applies after an election.
            until(lambda: self.cluster.status(lost)["detached"])
            self.assertFalse(any(opened_by(self.cluster, old)))
            self.attach(lost, 1 - lost)
            self.assertEqual(secret_of(self.node(lost)), new)
            self.assert_linked_without(old)

    def test_another_rotation_reconnects_a_shard_that_was_rolled_back(self):
        old, data = secret_of(self.node(1)), self.node(1).data
        self.servers.stop([self.node(1)])
        shutil.copytree(data, f"{data}.snapshot")
        self.start(1)
        self.assert_rotates()
        self.servers.kill(self.node(1))
        shutil.rmtree(data)
        shutil.move(f"{data}.snapshot", data)
        self.start(1)
        until(lambda: "another link secret" in self.node(0).output.read_text())
        self.assert_rotates()
        until(lambda: "can be reached again" in self.node(0).output.read_text().rsplit(
            "another link secret", 1)[1])
        self.assertEqual(opened_by(self.cluster, old), [False, False])


if __name__ == "__main__":
    unittest.main()
