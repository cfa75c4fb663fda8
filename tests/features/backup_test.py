"""Backups, restores and point-in-time recovery, through the command line of real nodes."""

import os
import random
import re
import shutil
import subprocess
import time
import unittest

import redis

import servers
from backup_support import BackupCase, await_archive, await_backup, contents, fill, has_alarm, url
from support.clients import connect
from support.nodes import crash
from support.waiting import by_role, leader_of, until


def flip_byte(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


class ArchiveTest(BackupCase):
    def test_a_follower_streams_into_a_restore_but_not_without_a_quorum(self):
        nodes = self.servers.metastore(3)
        leader, follower, *_ = by_role(nodes)
        fill(connect(leader), 1)
        command = [servers.metastore_binary(), "backup", "--url", url(follower), "--output", "-"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as backup:
            restored = self.restore("--from", "-", stdin=backup.stdout)
        self.assertEqual(backup.returncode, 0)
        self.assertEqual(contents(restored), contents(connect(leader)))
        self.assertTrue(list(self.directory.glob("restored-1/db/*/*.blob")))

        for node in nodes:
            self.servers.kill(node)
        follower.command += ["--request-timeout", "100"]
        self.servers.restart(follower)
        self.assertIn("CLUSTERDOWN", self.tool(*command[1:], code=1))

    def test_a_backup_needs_a_user_who_may_read_all_keys(self):
        (node,) = self.servers.metastore()
        client = connect(node)
        for rules in ("backup on >pw +archive %R~*", "reader on >pw +@read ~*",
                      "tenant on >pw +@all ~tenant:*", "default >admin"):
            client.execute_command("ACL", "SETUSER", *rules.split())
        archive = self.directory / "archive"
        archive.write_text("previous")
        backup = ("backup", "--url", url(node), "--output", archive)
        password = {**os.environ, "REDISCLI_AUTH": "pw"}
        self.assertIn("NOAUTH", self.tool(*backup, code=1))
        for user in ("reader", "tenant"):
            self.assertIn("NOPERM", self.tool(*backup, "--user", user, code=1, env=password))
        self.assertEqual([p.read_text() for p in self.directory.glob("archive*")], ["previous"])
        self.tool(*backup, "--user", "backup", env=password)
        self.assertEqual(archive.stat().st_mode & 0o777, 0o600)

    def test_damage_and_occupied_targets_are_refused(self):
        (node,) = self.servers.metastore()
        fill(connect(node), 1)
        archive = self.directory / "archive"
        self.tool("backup", "--url", url(node), "--output", archive)
        self.assertIn("15 keys", self.tool("check", "--from", archive))
        self.assertIn("not empty",
                      self.tool("restore", "--from", archive, "--data-dir", node.data, code=1))
        self.tool("check", "--from", self.directory / "absent", code=2)
        os.truncate(archive, archive.stat().st_size - 1)
        self.assertIn("truncated at offset", self.refused_restore("--from", archive))
        flip_byte(archive)
        self.assertIn("checksum mismatch", self.refused_restore("--from", archive))
        for flags in ([], ["--checksums-only"]):
            self.assertIn("at offset", self.tool("check", "--from", archive, *flags, code=1))

    def test_downloads_are_limited_and_end_with_their_clients(self):
        (node,) = self.servers.metastore()
        *clients, late = (connect(node) for _ in range(5))
        for client in clients:
            client.execute_command("ARCHIVE", "BEGIN")
        for step, error in (("NEXT", "no download"), ("BEGIN", "too many")):
            with self.assertRaisesRegex(redis.ResponseError, error):
                late.execute_command("ARCHIVE", step)
        for client in clients:
            client.connection_pool.disconnect()
        until(lambda: late.info("persistence")["backup_downloads"] == 0)
        self.assertEqual(os.listdir(node.data / "backup.tmp"), [])


class RestoredOptionsTest(BackupCase):
    DECLARED = {"change-stream": "changes", "maxmemory": "1073741824", "once-retention": "86400"}
    FLAGS = [word for name, value in DECLARED.items() for word in ("--" + name, value)]

    def options_of(self, client):
        return {name: client.config_get(name)[name] for name in self.DECLARED}

    def restart_last(self, flags):
        node = self.servers.all[-1]
        self.servers.stop([node])
        node.command[7:] = flags
        client = connect(self.servers.restart(node))
        client.get("barrier")
        return client

    def test_options_survive_a_restore_and_later_starts_without_flags(self):
        (node,) = self.start_archiving(extra=self.FLAGS)
        self.servers.stop([node])
        restored = self.restore("--from", self.store)
        self.assertEqual(self.options_of(restored), self.DECLARED)
        restored.set("later", 1)
        self.assertEqual(restored.xrevrange("changes", count=1)[0][1][b"key"], b"later")
        self.assertEqual(self.options_of(self.restart_last([])), self.DECLARED)
        # Declarations of the new cluster work as in any other.
        self.restart_last(["--maxmemory", "2gb"])
        self.assertEqual(self.options_of(self.restart_last([])),
                         {**self.DECLARED, "maxmemory": "0"})

    def test_the_former_clusters_flags_change_nothing_on_a_later_start(self):
        (node,) = self.start_archiving(extra=self.FLAGS)
        connect(node).config_set("once-retention", 5)
        self.servers.stop([node])
        self.restore("--from", self.store).set("later", 1)
        self.assertEqual(self.options_of(self.restart_last(list(self.FLAGS))),
                         {**self.DECLARED, "once-retention": "5"})

    def test_after_new_cluster_only_a_changed_flag_overrides_an_option(self):
        nodes = self.servers.metastore(2, "node", self.FLAGS)
        connect(nodes[0]).config_set("once-retention", 5)
        connect(nodes[1]).get("barrier")
        self.servers.stop(nodes)
        self.tool("new-cluster", "--data-dir", nodes[0].data)
        client = self.start_restored("node-1", ["--once-retention", "86400", "--maxmemory", "2gb"])
        expected = {"change-stream": "changes", "maxmemory": "2147483648", "once-retention": "5"}
        self.assertEqual(self.options_of(client), expected)


class SaveTest(BackupCase):
    def test_a_save_that_keeps_the_disk_full_is_reported(self):
        (node,) = self.servers.metastore()
        client = connect(node)
        fill(client, 1)
        client.save()
        self.assertEqual(contents(self.restore("--from", node.data / "backup")), contents(client))
        client.delete(*client.keys())
        self.servers.stop([node])
        node.command += ["--disk-reserve", str(shutil.disk_usage(node.data).free + (8 << 30))]
        node = self.servers.restart(node)
        client = connect(node)
        until(lambda: has_alarm(node, "backup_holds_space"))
        self.assertGreater(client.info("persistence")["backup_held_bytes"], 0)
        until(lambda: "the last SAVE holds" in node.output.read_text())
        with self.assertRaisesRegex(redis.ResponseError, "MISCONF.*The last SAVE holds"):
            client.set("k", "v")
        shutil.rmtree(node.data / "backup")
        until(lambda: not has_alarm(node, "backup_holds_space"))

    def test_a_cancelled_save_leaves_nothing(self):
        nodes = self.servers.metastore(2)
        leader = leader_of(nodes)
        (node,) = (node for node in nodes if node is not leader)
        self.assertIn("not in progress", servers.ask(node.port, "BGSAVE CANCEL"))
        self.servers.kill(leader)  # the save now waits for a quorum
        servers.ask(node.port, "BGSAVE")
        self.assertEqual(servers.ask(node.port, "BGSAVE CANCEL"), "+Background saving cancelled")
        self.servers.restart(leader)
        until(lambda: not connect(node).info("persistence")["rdb_bgsave_in_progress"])
        self.assertEqual(list(node.data.glob("backup*")), [])


class ScheduleTest(BackupCase):
    def test_backups_are_incremental_and_old_ones_are_removed(self):
        (node,) = self.servers.metastore(extra=[
            "--backup-dir", str(self.store), "--backup-interval", "1", "--backup-keep", "2"])
        client = connect(node)
        fill(client, 1)
        expected = contents(client)
        stored = node.output.read_text().count("stored a backup")
        until(lambda: node.output.read_text().count("stored a backup") >= stored + 3)
        self.assertLess(client.info("persistence")["scheduled_backup_copied_bytes"], 1_500_000)
        self.servers.stop([node])
        manifests = sorted(self.store.rglob("*.manifest"))
        self.assertEqual(len(manifests), 2)
        self.assertEqual(contents(self.restore("--from", manifests[0])), expected)
        self.tool("check", "--from", self.store)
        blob = min(self.store.rglob("*.blob"))
        flip_byte(blob)
        self.assertIn(blob.name, self.tool("check", "--from", self.store, code=1))
        self.assertIn(blob.name, self.refused_restore("--from", self.store))

    def test_a_damaged_file_is_copied_again_and_raises_an_alarm(self):
        (node,) = self.servers.metastore(extra=[
            "--backup-dir", str(self.store), "--backup-interval", "1"])
        client = connect(node)
        fill(client, 1)
        stored = node.output.read_text().count("stored a backup")
        until(lambda: node.output.read_text().count("stored a backup") >= stored + 2)
        self.assertFalse(has_alarm(node, "backup_damaged"))
        older = max(self.store.rglob("*.manifest"))
        blob = max(self.store.rglob("*.blob"), key=lambda path: path.stat().st_size)
        flip_byte(blob)
        until(lambda: has_alarm(node, "backup_damaged"))
        self.assertIn(blob.name, node.output.read_text())
        until(lambda: client.info("persistence")["scheduled_backup_verified_time"])
        for source in (older, self.store):
            self.assertEqual(contents(self.restore("--from", source)), contents(client))

    def test_two_clusters_in_one_directory_are_kept_apart(self):
        (node,) = self.start_archiving()
        archive = self.directory / "archive"
        self.tool("backup", "--url", url(node), "--output", archive)
        connect(node).set("history", "first")
        self.servers.stop([node])
        shutil.rmtree(node.data)
        node = self.servers.restart(node)
        connect(node).set("history", "second")
        await_archive(node)
        self.assertIn("several clusters", self.refused_restore("--from", self.store))
        restored = self.restore("--from", archive, "--from", self.store)
        self.assertEqual(restored.get("history"), b"first")


class PointInTimeTest(BackupCase):
    def test_restores_the_state_before_flushall_across_leader_changes(self):
        nodes = self.start_archiving(3)
        for seed in range(2):
            leader = leader_of(nodes)
            fill(connect(leader), seed)
            self.servers.kill(leader)
            nodes.remove(leader)
            fill(connect(leader_of(nodes)), 10 + seed)
            nodes.append(self.servers.restart(leader))
        client = connect(nodes[0])
        expected = contents(client)
        accident = client.pipeline(transaction=False)
        accident.set("same entry", 1).flushall().set("later", 1).execute()
        await_archive(nodes[0])
        self.servers.stop(nodes)

        position, stamp, *_, command = self.tool(
            "log", "--from", self.store, "--match", "flush*").split()
        self.assertEqual(command, "FLUSHALL")
        exact = self.restore("--from", self.store, "--until", position)
        self.assertEqual(exact.getdel("same entry"), b"1")
        self.assertEqual(contents(exact), expected)
        for point in (position.split(".")[0], stamp):
            restored = self.restore("--from", self.store, "--until", point)
            self.assertEqual(contents(restored), expected)
        self.assertEqual(self.restore("--from", self.store).keys(), [b"later"])

    def test_a_node_that_restarted_after_its_backup_accepts_writes_when_restored(self):
        (node,) = self.start_archiving()
        for _ in range(4):
            node = crash(self.servers, node)
            connect(node).incr("runs")
        self.servers.stop([node])
        self.assertEqual(self.restore("--from", self.store).get("runs"), b"4")

    def test_gaps_and_points_outside_the_archive_are_errors(self):
        (node,) = self.start_archiving()
        for key in ("first", "second", "third"):
            connect(node).set(key, 1)
            await_archive(node)
        self.servers.stop([node])
        third = self.position_of("third")
        source = ("--from", self.store)
        for point, error in (("1", "no backup from before"), ("@1", "no backup from before"),
                             ("9999", "does not reach"), (f"@{time.time()}", "does not reach"),
                             (third + "0", "has no command")):
            self.assertIn(error, self.refused_restore(*source, "--until", point))
        next(p for p in self.store.glob("*/*/log/*") if b"second" in p.read_bytes()).unlink()
        before_gap = re.search(r"has a gap.*--until (\d+)", self.refused_restore(*source))[1]
        self.assertIn("has a gap", self.refused_restore(*source, "--until", third))
        self.assertIn("has a gap", self.tool("check", *source, code=1))
        self.assertRegex(self.tool("log", *source, code=1), "(?s)SET third 1.*has a gap")
        self.assertIn("\ngap ", self.tool("restore", *source, "--list"))
        self.assertEqual(self.restore(*source, "--until", before_gap).keys(), [b"first"])

    def test_a_shorter_copy_does_not_hide_a_damaged_last_segment(self):
        (node,) = self.start_archiving()
        connect(node).set("first", 1)
        await_archive(node)
        connect(node).set("second", 1)
        self.servers.stop([node])
        source = ("--from", self.store)
        *_, shorter, last = sorted(self.store.glob("*/*/log/*"))
        twin = last.parent.parent.with_name("node-2") / "log"
        twin.mkdir(parents=True)
        shutil.copy(shorter, twin)
        # This file claims the entries of both, and cannot deliver the last ones.
        shorter.rename(shorter.with_name(shorter.name[:17] + last.name[17:]))
        last.unlink()
        refusal = self.refused_restore(*source)
        stop = re.search(r"is damaged.*no intact copy.*--until (\d+)", refusal)[1]
        self.assertIn("is damaged", self.tool("log", *source, code=1))
        self.assertIn("is damaged", self.tool("check", *source, "--checksums-only", code=1))
        self.assertIn(f"\ngap     entries {stop} to",
                      self.tool("restore", *source, "--list", code=1))
        self.restore(*source, "--until", stop)

    def test_a_newer_backup_proves_that_the_end_of_the_log_is_missing(self):
        (node,) = self.servers.metastore()
        archive = self.directory / "archive"
        self.tool("backup", "--url", url(node), "--output", archive)
        connect(node).set("later", 1)
        self.servers.stop([node])
        node.command += ["--backup-dir", str(self.store)]
        await_backup(self.servers.restart(node))
        source = ("--from", archive, "--from", self.store)
        stop = re.search(r"has a gap.*--until (\d+)", self.refused_restore(*source))[1]
        self.assertEqual(self.restore(*source, "--until", stop).keys(), [])

    def test_the_log_of_a_forked_directory_is_detected(self):
        (node,) = self.start_archiving()
        self.servers.stop([node])
        shutil.copytree(node.data, self.directory / "copy")
        node = self.servers.restart(node)
        for _ in range(10):
            connect(node).incr("original")
        self.servers.stop([node])
        shutil.rmtree(node.data)
        (self.directory / "copy").rename(node.data)
        node = self.servers.restart(node)
        connect(node).incr("fork")
        until(lambda: has_alarm(node, "log_archive_failed"))
        archive = self.directory / "archive"
        self.tool("backup", "--url", url(node), "--output", archive)
        self.assertIn("replay differs",
                      self.refused_restore("--from", archive, "--from", self.store))

    def test_the_listing_escapes_data_and_hides_passwords(self):
        (node,) = self.start_archiving()
        client = connect(node, db=3)
        client.set("start", "two\nlines")
        client.execute_command("ACL", "SETUSER", "app", ">secret")
        client.blpop("queue", 0.01)
        client.pipeline().get("k").flushdb().execute()
        client.set("end", 1)
        await_archive(node)
        listing = self.tool("log", "--from", self.store, "--since", self.position_of("start"),
                            "--until", self.position_of("end"))
        self.assertEqual([line.split(" node=1 db=3 ")[1] for line in listing.splitlines()], [
            r'SET start "two\x0alines"', "ACL SETUSER app (1 more)", "BLPOP queue 0.01",
            "FLUSHDB (in MULTI)"])

    def test_a_failing_archive_holds_a_bounded_backlog_and_recovers(self):
        # Replacing a link breaks the directory in one step.
        volume = self.directory / "volume"
        volume.mkdir()
        self.store.symlink_to(volume)
        (node,) = self.start_archiving(extra=[
            "--log-archive-backlog", "8mb", "--log-retain", "1mb", "--log-flush", "1mb"])
        client = connect(node)
        value = random.Random(1).randbytes(1 << 20)

        def mount(target):
            (self.directory / "link").symlink_to(target)
            (self.directory / "link").rename(self.store)

        def write_while_broken(megabytes):
            await_archive(node)
            mount(node.output)
            for number in range(megabytes):
                client.set(number, value)
            until(lambda: has_alarm(node, "log_archive_failed"))
            return client.info("persistence")["log_archive_index"]

        def log_start():
            return client.info("raft")["raft_log_first"] - 1

        archived = write_while_broken(5)
        until(lambda: log_start() >= archived)
        self.assertEqual(log_start(), archived)
        mount(volume)
        until(lambda: log_start() > archived and not has_alarm(node, "log_archive_failed"))
        self.tool("check", "--from", self.store, "--checksums-only")

        archived = write_while_broken(12)
        until(lambda: log_start() > archived)
        mount(volume)
        until(lambda: len(list(volume.rglob("*.manifest"))) == 2)
        until(lambda: client.info("persistence")["log_archive_status"] == "ok")
        client.set("after the gap", 1)
        await_archive(node)
        self.assertEqual(contents(self.restore("--from", self.store)), contents(client))
        self.assertIn("has a gap",
                      self.refused_restore("--from", self.store, "--until", archived + 2))


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
