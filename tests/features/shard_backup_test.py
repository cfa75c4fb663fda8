"""Backups, point-in-time recovery and `shard attach` in clusters of several shards.

With SHARD_BACKUP_LONG=1, the restores visit every entry boundary of a move.
"""

import os
import re
import shutil
import time
import unittest
from dataclasses import dataclass

import redis

import servers
from backup_support import BackupCase
from servers import HOST
from support.background import repeating
from support.clients import address, connect
from support.nodes import launch_and_wait
from support.relay import Relay
from support.shards import Sharded, tag_in
from support.waiting import until

LONG = os.environ.get("SHARD_BACKUP_LONG") == "1"
MOVED, KEPT = tag_in(0, 99), tag_in(9000, 9999)
# The requests of a slot move (machine/shards/move_requests.h), and how an entry holds one.
BEGIN, FREEZE, RELEASE, FORGET, ACCEPT, PREPARE, DECIDE = 0, 1, 2, 4, 5, 6, 7
MOVE_ITEM = re.compile(rb"\x12\x02\x00\x01[\x80-\xff]*[\x00-\x7f]([\x00-\x08])")


def fill(client):
    """Gives a slot that moves and one that stays keys of all sizes, some with a TTL."""
    for tag in (MOVED, KEPT):
        client.set(f"{tag}string", "value", ex=3600)
        client.set(f"{tag}blob", bytes(range(256)) * 1200)
        client.hset(f"{tag}hash", mapping={f"field{n}": n for n in range(600)})


def contents(nodes):
    """What the masters serve together, which must be each key once."""
    found = {}
    for client in map(connect, nodes):
        keys = client.keys()
        assert client.dbsize() == len(keys), (client.dbsize(), keys)
        for key in keys:
            assert key not in found, f"two shards have {key}"
            value = client.hgetall(key) if client.type(key) == b"hash" else client.dump(key)
            found[key] = (value, client.execute_command("PEXPIRETIME", key))
    return {key: value for key, value in found.items() if not key.endswith(b"sequence")}


def sequence(node):
    with redis.RedisCluster(HOST, node.port) as client:
        return [int(number) for number in client.lrange(f"{MOVED}sequence", 0, -1)]


class Writer:
    """Appends 0, 1, 2 ... to a list in the moving slot, and notes when each was acknowledged."""

    def __init__(self, cluster):
        self.client, self.acknowledged_ms = cluster.client(), []

    def __call__(self):
        self.client.rpush(f"{MOVED}sequence", len(self.acknowledged_ms))
        self.acknowledged_ms.append(time.time() * 1000)
        time.sleep(0.002)


@dataclass
class Entry:
    index: int
    time_ms: int
    requests: list


def archived_entries(store, node):
    """The stamped entries in the node's log archive (features/backup/node/segment.h)."""
    disk = re.search(r"disk (\w+)", (node.data / "IDENTITY").read_text())
    for path in sorted(store.glob(f"*/node-1-{disk[1]}/log/*.log")):
        index = int(path.name.split("-")[0])
        rest = path.read_bytes().partition(b"\n")[2]
        while rest:
            size = int.from_bytes(rest[1:5], "big")
            kind, payload, rest = rest[:1], rest[5:5 + size], rest[9 + size:]
            if kind != b"D":
                continue
            # The term is below 128, and the type of a membership change is not 0.
            if payload[1] == 0 and len(payload) > 2:
                requests = [request[0] for request in MOVE_ITEM.findall(payload)]
                yield Entry(index, int.from_bytes(payload[3:11], "big"), requests)
            index += 1


class ShardCase(BackupCase):
    def start_cluster(self, shards=2, extra=()):
        self.cluster = Sharded(self.servers, shards, extra=extra)
        self.nodes = [group[0] for group in self.cluster.groups]
        self.client = self.cluster.client()
        fill(self.client)

    def new_directory(self):
        self.restores += 1
        return self.directory / f"restored-{self.restores}"

    def peer_flag(self):
        return "--peer-url", f"http://{HOST}:{self.servers.ports(1)[0]}"

    def start(self, directory, extra=()):
        name = "-".join(directory.relative_to(self.directory).parts)
        return launch_and_wait(self.servers, name, "--cluster-enabled", "yes", *extra,
                               directory=directory)

    def restore_all(self, *arguments, count=2):
        directory = self.new_directory()
        peers = [word for _ in range(count) for word in self.peer_flag()]
        self.tool("restore", *arguments, "--data-dir", directory, *peers)
        return [self.start(path) for path in sorted(directory.iterdir())]

    def restore_one(self, shard, *arguments):
        directory = self.new_directory()
        self.tool("restore", *arguments, "--shard", shard, "--data-dir", directory,
                  *self.peer_flag())
        return self.start(directory)

    def attach(self, nodes, *arguments, code=0):
        return self.tool("shard", "attach", *map(address, nodes), *arguments, code=code)

    def adopt(self, nodes):
        """Makes these the nodes that `self.cluster` moves slots between."""
        self.cluster.groups = [[node] for node in nodes]

    def assert_detached(self, node):
        self.assertEqual(connect(node).dbsize(), 0)
        for line in (f"GET {MOVED}string", f"SET {KEPT}string new"):
            self.assertRegex(servers.ask(node.port, line), "^-CLUSTERDOWN")
        self.assertEqual(servers.ask(node.port, "CLUSTER NODES").count("\n"), 1)

    def stop_and_check(self, nodes):
        self.servers.stop(nodes)
        for node in nodes:
            self.tool("check", "--data-dir", node.data)


class BackupTest(ShardCase):
    def test_a_backup_during_moves_becomes_a_clone_that_leaves_the_original_alone(self):
        self.start_cluster()
        expected = contents(self.nodes)
        connect(self.nodes[0]).execute_command(*"ACL SETUSER backup on >pw +archive %R~*".split())
        backup = self.directory / "nightly"
        writer, targets = Writer(self.cluster), []

        def move():
            self.cluster.move(0, 99, (len(targets) + 1) % 2)
            targets.append(None)

        with repeating(writer), repeating(move):
            until(lambda: targets and writer.acknowledged_ms)
            for _ in range(20 if LONG else 2):
                written = len(writer.acknowledged_ms)
                self.tool("backup", "--url", f"redis://backup:pw@{address(self.nodes[1])}",
                          "--output", backup)
                self.tool("check", "--from", backup, *([] if LONG else ["--checksums-only"]))
        self.assertEqual(len(list(backup.iterdir())), 3)
        self.assertIn("shard   1", self.tool("restore", "--from", backup / "SHARDS", "--list"))

        before = [self.cluster.status(shard)["shards"] for shard in (0, 1)]
        clone = self.restore_all("--from", backup)
        for node in clone:
            self.assert_detached(node)
        self.assertRegex(servers.ask(clone[0].port, "FLUSHALL"), "^-CLUSTERDOWN .*shard attach")
        self.assertIn("dry run", self.attach(clone, "--dry-run"))
        self.assert_detached(clone[0])
        self.assertIn("still answers",
                      self.attach(clone[:1], "--url", self.cluster.url(1), code=1))
        self.assertIn("--url", self.attach([clone[0], self.nodes[1]], code=1))
        self.assertIn("shard 0 is missing", self.attach(clone[1:], code=1))
        with Relay().forward(0, clone[1].port) as unreliable:
            unreliable.hook = lambda request: b"COMMIT" in request
            self.assertIn("Shard 0 is attached", self.attach([clone[0], unreliable], code=1))
        self.assertIn("interrupted", self.attach(clone))
        self.assertIn("already", self.attach(clone))
        self.assertEqual(contents(clone), expected)
        issued = max(connect(node).execute_command("RAISEREV", 0) for node in self.nodes)
        for node in clone:
            self.assertGreater(connect(node).execute_command("RAISEREV", 0), issued)
        restored = sequence(clone[0])
        self.assertEqual(restored, list(range(max(len(restored), written))))

        self.adopt(clone)
        self.cluster.move(0, 9999, 1)
        self.assertEqual(contents(clone[1:]), expected)
        self.adopt(self.nodes)
        self.assertEqual([self.cluster.status(shard)["shards"] for shard in (0, 1)], before)
        self.assertEqual(contents(self.nodes), expected)
        self.stop_and_check(clone)

    def test_a_hold_delays_a_move_and_mistakes_are_refused(self):
        self.start_cluster()
        source = connect(self.nodes[0])
        source.execute_command("ARCHIVE", "HOLD", "test", 60_000)
        self.cluster.order(0, 99, 1)
        until(lambda: (self.cluster.status(1)["incoming"] or {}).get("keys") == 3)
        backup = self.directory / "backup"
        self.tool("backup", "--url", self.cluster.url(), "--output", backup)
        self.assertEqual(self.cluster.status()["outgoing"]["phase"], "copying")
        self.tool("check", "--from", backup)
        # As after a backup that crashed, this one ends by its deadline.
        source.execute_command("ARCHIVE", "HOLD", "test", 1)
        until(self.cluster.is_settled)
        self.assertEqual(self.cluster.status()["moves"]["released"], 1)

        for duration in (-1, 60_001, "soon"):
            with self.assertRaisesRegex(redis.ResponseError, "a hold lasts"):
                source.execute_command("ARCHIVE", "HOLD", "test", duration)
        for step in ("STAGE", "ADMIT", "COMMIT", "DETACH"):
            with self.assertRaises(redis.ResponseError):
                source.execute_command("SHARD", "RECOVER", step, "nonsense")
        take = ("backup", "--url", self.cluster.url(1), "--output")
        self.assertIn("--one-shard", self.tool(*take, "-", code=1))
        self.assertIn("other files", self.tool(*take, self.nodes[0].data, code=1))
        self.assertIn("time", self.refused_restore("--from", backup, "--until", 5))
        self.assertIn("shard=N", self.refused_restore("--from", backup, "--id", 1))
        self.assertIn("shard 7", self.refused_restore("--from", backup, "--shard", 7))

        (archive,) = backup.glob("shard-1-*")
        self.tool(*take, archive, "--one-shard")
        self.assertIn("both have slots 0-99", self.tool("check", "--from", backup, code=1))
        export = ("export", "--from", backup, "--output", self.directory / "dump.rdb")
        self.assertIn("both have slots 0-99", self.tool(*export, code=1))
        self.assertIn("only the slots 0-99", self.tool(*export, "--shard", 1))
        self.assertIn("not a backup of shard 0",
                      self.refused_restore("--from", archive, "--shard", 0))
        archive.unlink()
        self.assertIn("shard 1", self.refused_restore("--from", backup))


class PointInTimeTest(ShardCase):
    def setUp(self):
        super().setUp()
        self.start_cluster(extra=["--backup-dir", str(self.store), "--log-archive", "yes",
                                  "--log-archive-interval", "100"])
        self.expected = contents(self.nodes)
        until(lambda: "shard   1" in self.tool("restore", "--from", self.store, "--list"),
              ignoring=AssertionError)
        self.writer = Writer(self.cluster)
        with repeating(self.writer):
            until(lambda: self.writer.acknowledged_ms)
            self.cluster.move(0, 99, 1)
        self.end_ms = int(time.time() * 1000) + 1
        until(lambda: time.time() * 1000 > self.end_ms + 20)
        # The archives advance although nobody writes.
        for node in self.nodes:
            until(lambda: list(archived_entries(self.store, node))[-1].time_ms >= self.end_ms)
        self.logs = [list(archived_entries(self.store, node)) for node in self.nodes]
        self.servers.stop(self.nodes)

    def entry(self, shard, request):
        """The last entry with that request, which is the one that took effect."""
        return [entry for entry in self.logs[shard] if request in entry.requests][-1]

    def restore_after(self, source_request, target_request):
        return [self.restore_one(shard, "--from", self.store, "--until",
                                 self.entry(shard, request).index + 1)
                for shard, request in enumerate((source_request, target_request))]

    def assert_whole(self, nodes, until_ms):
        self.assertEqual(contents(nodes), self.expected)
        restored = sequence(nodes[0])
        acknowledged = sum(at < until_ms - 1 for at in self.writer.acknowledged_ms)
        self.assertEqual(restored, list(range(max(len(restored), acknowledged))))

    def exported(self, *arguments):
        """A node with what `export --from` writes."""
        name = self.new_directory().name
        path = self.directory / f"{name}.rdb"
        self.tool("export", "--from", self.store, *arguments, "--output", path)
        (node,) = self.servers.metastore(1, name)
        self.tool("import", path, "--url", address(node))
        return node

    def test_each_moment_of_a_move_has_one_owner_and_other_pairs_are_refused(self):
        begun_ms, released_ms = self.entry(0, BEGIN).time_ms, self.entry(0, RELEASE).time_ms
        moments = {entry.time_ms for log in self.logs for entry in log
                   if begun_ms <= entry.time_ms <= self.entry(0, FORGET).time_ms}
        for moment in [*sorted(moments), self.end_ms] if LONG else [released_ms]:
            with self.subTest(moment=moment - begun_ms):
                nodes = self.restore_all("--from", self.store, "--until",
                                         f"@{moment // 1000}.{moment % 1000:03}")
                self.attach(nodes)
                self.assert_whole(nodes, moment)
                self.assertEqual(connect(nodes[1]).dbsize() > 0, moment > released_ms)
                self.stop_and_check(nodes)

        # Just after Release, the source and usually the target too hide the slots.
        for moment in [released_ms + 1, *([begun_ms, self.end_ms] if LONG else [])]:
            node = self.exported("--until", f"@{moment // 1000}.{moment % 1000:03}")
            self.assertEqual(contents([node]), self.expected)

        pairs = [(BEGIN, ACCEPT), (FREEZE, PREPARE), (RELEASE, PREPARE), (RELEASE, DECIDE)]
        # With a clock that lags, the source can forget a move before the target seems to know it.
        # Until it forgets a move, the source keeps the data, and so can take the slots back.
        for source, target in [*(pairs if LONG else []), (FORGET, PREPARE), (RELEASE, ACCEPT)]:
            with self.subTest(source=source, target=target):
                nodes = self.restore_after(source, target)
                self.stop_and_check(nodes)
                nodes = [self.servers.restart(node) for node in nodes]
                self.attach(nodes)
                self.assert_whole(nodes, min(self.entry(0, source).time_ms, released_ms))
                self.assertEqual(connect(nodes[1]).dbsize() > 0,
                                 source >= RELEASE and target >= PREPARE)
                self.stop_and_check(nodes)

        misfits = [(FORGET, ACCEPT, "has no data of them"),
                   (BEGIN, DECIDE, "both have slots 0-99")]
        for source, target, cause in misfits if LONG else misfits[1:]:
            with self.subTest(source=source, target=target):
                nodes = self.restore_after(source, target)
                self.assertIn(cause, self.attach(nodes, code=1))
                self.assert_detached(nodes[0])
                self.attach(nodes, "--accept-loss")
                self.assertEqual(connect(nodes[1]).exists(f"{MOVED}blob"), target == DECIDE)
                self.assertEqual(len(contents(nodes[:1])), 3)
                self.stop_and_check(nodes)


class ReviveTest(ShardCase):
    def revive(self, node, *arguments, code=0):
        return self.attach([node], "--url", self.cluster.url(1), *arguments, code=code)

    def assert_serves_only_what_stayed(self, node):
        self.assertEqual(sorted(contents([node])), [f"{KEPT}{name}".encode()
                                                    for name in ("blob", "hash", "string")])
        with self.assertRaisesRegex(redis.ResponseError, address(self.nodes[1])):
            connect(node).get(f"{MOVED}string")
        with self.assertRaisesRegex(redis.ResponseError, address(node)):
            connect(self.nodes[1]).get(f"{KEPT}string")

    def test_a_source_that_is_restored_from_before_release_replaces_its_old_member(self):
        self.start_cluster()
        backup = self.directory / "backup"
        self.tool("backup", "--url", self.cluster.url(), "--output", backup)
        self.cluster.move(0, 99, 1)
        self.client.set(f"{MOVED}string", "newer")
        old = self.nodes[0]
        connect(old).set(f"{KEPT}string", "lost")
        connect(old).execute_command("ACL", "SETUSER", "later", "on")
        issued = connect(old).execute_command("RAISEREV", 0)
        self.servers.kill(old)

        revived = self.start(self.new_directory(), [
            "--cluster", self.peer_flag()[1], "--id", 1, "--restore-from", f"{backup},shard=0"])
        self.assert_detached(revived)
        self.assertIn("drops slots 0-99", self.revive(revived))
        self.assertIn("already", self.revive(revived))
        self.assert_serves_only_what_stayed(revived)
        self.assertEqual(connect(revived).get(f"{KEPT}string"), b"value")
        self.assertGreater(connect(revived).execute_command("REVISION", f"{KEPT}string"), issued)

        # The old member returns by mistake.
        old = self.servers.restart(old)
        self.adopt([old, self.nodes[1]])
        until(lambda: self.cluster.status()["detached"])
        self.assert_detached(old)
        self.assertIn("still answers", self.revive(old, code=1))

        self.adopt([revived, self.nodes[1]])
        connect(revived).execute_command("ACL", "SETUSER", "latest", "on")
        self.assertEqual(connect(self.nodes[1]).acl_users(), connect(revived).acl_users())
        self.cluster.move(0, 99, 0)
        self.assertEqual(connect(revived).get(f"{MOVED}string"), b"newer")
        self.cluster.move(9000, 9999, 1)
        self.stop_and_check([revived, old, self.nodes[1]])

    def test_new_cluster_drops_what_has_left_and_needs_consent_for_what_has_arrived(self):
        self.start_cluster()
        arriving = tag_in(200, 299)
        self.cluster.move(200, 299, 1)
        self.client.set(f"{arriving}key", 1)
        # After a kill, the map is only in the log.
        self.servers.kill(self.nodes[0])
        survivor = self.new_directory()
        shutil.copytree(self.nodes[0].data, survivor)
        self.adopt([self.servers.restart(self.nodes[0]), self.nodes[1]])
        self.cluster.move(0, 99, 1)
        self.cluster.move(200, 299, 0)
        self.servers.kill(self.cluster.live(0))

        self.assertIn("shard attach",
                      self.tool("new-cluster", "--data-dir", survivor, *self.peer_flag()))
        revived = self.start(survivor)
        self.assert_detached(revived)
        self.assertIn("gained slots 200-299", self.revive(revived, code=1))
        self.assert_detached(revived)
        self.revive(revived, "--accept-loss", "--raise-revision", 1 << 51)
        self.assert_serves_only_what_stayed(revived)
        self.assertEqual(connect(revived).incr(f"{arriving}key"), 1)
        self.assertIn(connect(revived).execute_command("RAISEREV", 0) - (1 << 51), range(1, 10))
        self.stop_and_check([revived])

    def test_a_target_that_is_revived_with_a_partial_copy_deletes_it_first(self):
        self.start_cluster()
        connect(self.nodes[0]).execute_command("ARCHIVE", "HOLD", "test", 60_000)
        self.cluster.order(0, 99, 1)
        until(lambda: (self.cluster.status(1)["incoming"] or {}).get("keys") == 3)
        backup = self.directory / "backup"
        self.tool("backup", "--url", self.cluster.url(), "--output", backup)
        connect(self.nodes[0]).execute_command("ARCHIVE", "HOLD", "test", 0)
        until(self.cluster.is_settled)
        self.servers.kill(self.nodes[1])
        revived = self.restore_one(1, "--from", backup)
        self.attach([revived], "--url", self.cluster.url(), "--accept-loss")
        self.assertEqual(contents([revived]), {})
        self.assertEqual(connect(revived).incr(f"{MOVED}string"), 1)
        self.stop_and_check([revived])

    def test_a_move_that_the_loss_of_its_source_or_target_interrupts_is_made_again(self):
        self.start_cluster()
        expected = contents(self.nodes)
        for target in (1, 0):
            nodes = [self.cluster.live(shard) for shard in (0, 1)]
            source = connect(nodes[1 - target])
            source.execute_command("ARCHIVE", "HOLD", "test", 60_000)
            self.cluster.order(0, 99, target)
            until(lambda: (self.cluster.status(target)["incoming"] or {}).get("keys") == 3)
            self.servers.kill(nodes[0])
            self.tool("new-cluster", "--data-dir", nodes[0].data, *self.peer_flag())
            self.adopt([self.start(nodes[0].data), nodes[1]])
            self.revive(self.cluster.live(0))
            connect(nodes[1]).execute_command("ARCHIVE", "HOLD", "test", 0)
            until(self.cluster.is_settled, explain=self.cluster.status)
            self.assertEqual(connect(self.cluster.live(target)).exists(f"{MOVED}blob"), 1)
            self.assertEqual(contents(map(self.cluster.live, (0, 1))), expected)


if __name__ == "__main__":
    unittest.main()
