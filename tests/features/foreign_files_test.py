"""A node removes only files that it wrote, and a backup job that succeeds has a current backup."""

import os
import random
import re
import shlex
import shutil
import socket
import subprocess
import unittest

from backup_support import await_archive, await_backup, has_alarm, url
from servers import HOST, ROOT, end_on_signals, metastore_binary
from starting_support import StartingCase
from support import programs, waiting
from support.clients import info, run
from support.damage import flush
from support.nodes import launch_and_wait
from support.shards import Sharded
from support.web import page, readiness

PATIENCE_S = float(os.environ.get("PATIENCE", waiting.PATIENCE_S))
TEXT = b"Dear colleague, please keep this file.\n"


def until(condition, what, **options):
    return waiting.until(condition, what, **{"patience_s": PATIENCE_S, **options})


def plant(path, content=TEXT):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    return path


def background_save(node):
    """Returns rdb_last_bgsave_status."""
    assert run(node, "BGSAVE") == b"Background saving started"
    until(lambda: not info(node, "persistence")["rdb_bgsave_in_progress"], "the end of BGSAVE")
    return info(node, "persistence")["rdb_last_bgsave_status"]


class ForeignFilesCase(StartingCase):
    def start(self, name, *flags, **options):
        node = launch_and_wait(self.servers, name, "--cluster", *self.peer_urls(1), *flags,
                               **options)
        self.assertEqual(run(node, "SET color blue"), b"OK")
        return node

    def assert_kept(self, *paths, content=TEXT):
        self.assertEqual([str(path) for path in paths
                          if not path.is_file() or path.read_bytes() != content], [])


class SaveTest(ForeignFilesCase):
    def test_save_and_bgsave_fail_until_a_foreign_file_is_taken_away(self):
        node = self.start("node")
        self.assertEqual(run(node, "SAVE"), b"OK")
        saved_at, copy = run(node, "LASTSAVE"), plant(node.data / "backup/dump-monday.rdb")
        until(lambda: int(run(node, "TIME")[0]) > saved_at, "the next second")
        self.assertIn(str(node.data / "backup"), str(run(node, "SAVE")))
        self.assertEqual((background_save(node), run(node, "LASTSAVE")), ("err", saved_at))
        self.assert_kept(copy)
        copy.unlink()
        self.assertEqual(background_save(node), "ok")

    def check_backup_dir(self, spelling, folder="backup"):
        """`spelling` leads to a place in that folder of the node's data directory."""
        node = self.start("node", "--backup-dir", spelling, prefix=["env", "-C", self.directory])
        await_backup(node)
        stored = {path: path.read_bytes() for pattern in ("backups/*.manifest", "files/*")
                  for path in (node.data / folder).rglob(pattern)}
        self.assertTrue(stored)
        self.assertRegex(node.output.read_text(), f" W .*{re.escape(str(node.data / folder))}")
        self.assertIn(str(node.data / folder), str(run(node, "SAVE")))
        self.assertEqual(background_save(node), "err")
        self.servers.stop([node])
        self.assertIn(str(node.data / folder), str(run(self.servers.restart(node), "SAVE")))
        for path, content in stored.items():
            self.assert_kept(path, content=content)

    def test_save_keeps_a_backup_dir_that_is_its_folder(self):
        self.check_backup_dir(self.directory / "node/backup")

    def test_save_keeps_a_backup_dir_with_a_relative_path(self):
        self.check_backup_dir("./node/../node/backup/scheduled")

    def test_save_keeps_a_backup_dir_that_a_link_leads_to(self):
        (self.directory / "node/backup/scheduled").mkdir(parents=True)
        (self.directory / "link").symlink_to("node/backup/scheduled")
        self.check_backup_dir(self.directory / "link")

    def test_save_keeps_a_backup_dir_in_the_folder_of_the_previous_save(self):
        self.check_backup_dir(self.directory / "node/backup.old/scheduled", "backup.old")


class PruningTest(ForeignFilesCase):
    def test_pruning_removes_only_the_files_of_old_backups(self):
        (node,) = self.start_archiving(extra=["--backup-interval", "1", "--backup-keep", "1"])
        await_archive(node)
        self.servers.stop([node])
        (repository,) = self.store.glob("cluster-*/node-*")
        manifest = min(repository.glob("backups/*.manifest"))
        own = [manifest, min(repository.glob("log/0*")), *repository.glob("files/*MANIFEST*"),
               plant(manifest.with_name(f"{manifest.name}.Ab12Cd.tmp"), b"")]
        copied = manifest.read_bytes()
        copy = plant(repository / "backups/0000000001-keep.manifest", copied)
        foreign = [plant(repository / folder / name) for folder in ("files", "backups", "log")
                   for name in ("notes.txt", "notes.tmp", "old/notes.txt", "old.tmp/notes.txt")]
        node = self.servers.restart(node)

        def has_pruned():
            run(node, "INCR changes")
            flush(node)
            return not any(path.exists() for path in own)

        until(has_pruned, "the pruning", poll_s=0.3,
              explain=lambda: [path for path in own if path.exists()])
        self.servers.stop([node])
        self.assert_kept(*foreign)
        self.assert_kept(copy, content=copied)
        self.assertIsNotNone(self.restore("--from", self.store).get("changes"))

    def test_a_backup_of_shards_removes_only_the_archives_of_the_previous_one(self):
        cluster, output = Sharded(self.servers), self.directory / "nightly"
        command = ("backup", "--url", cluster.url(), "--output", output)
        self.tool(*command)
        previous = sorted(output.glob("*.msb"))
        self.tool(*command)
        self.assertEqual([path.exists() for path in previous], [False, False])
        copied = max(output.glob("*.msb")).read_bytes()
        copy = plant(output / "shard-1-20270101.msb", copied)
        code, text = programs.tool(*command)
        self.assert_kept(copy, content=copied)
        self.assertTrue(code == 0 or copy.name in text, text)


class OtherPathsTest(ForeignFilesCase):
    def ping(self, path):
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(PATIENCE_S)
            connection.connect(str(path))
            connection.sendall(b"PING\r\n")
            return connection.recv(100)

    def test_a_pidfile_with_other_text_is_left_alone(self):
        path = plant(self.directory / "notes.txt")
        node = self.start("node", "--pidfile", path)
        self.assert_kept(path)
        self.servers.stop([node])
        self.assert_kept(path)
        self.assertIn(str(path), node.output.read_text())

    def test_the_pidfile_and_the_socket_of_a_crashed_node_are_replaced_and_removed(self):
        pidfile, path = self.directory / "pid", self.directory / "socket"
        self.servers.kill(node := self.start("node", "--pidfile", pidfile, "--unixsocket", path))
        node = self.servers.restart(node)
        self.assertEqual((pidfile.read_text(), self.ping(path)), (f"{node.pid}\n", b"+PONG\r\n"))
        self.servers.stop([node])
        self.assertFalse(pidfile.exists() or path.exists())

    def check_replaced_while_running(self, option):
        node = self.start("node", option, path := self.directory / "path")
        path.unlink()
        plant(path)
        self.servers.stop([node])
        self.assert_kept(path)

    def test_a_file_that_has_replaced_the_pidfile_is_left_alone(self):
        self.check_replaced_while_running("--pidfile")

    def test_a_file_that_has_replaced_the_socket_is_left_alone(self):
        self.check_replaced_while_running("--unixsocket")

    def test_a_node_does_not_take_the_socket_of_a_running_server(self):
        self.start("first", "--unixsocket", path := self.directory / "socket")
        second = self.launch("second", "--cluster", *self.peer_urls(1), "--unixsocket", path)
        until(lambda: second.process.poll() is not None
              or "serving Redis clients" in second.output.read_text(), "the second start")
        self.assertEqual(second.process.poll(), 1, second.log_tail())
        self.assertIn(str(path), second.log_tail())
        self.assertEqual(self.ping(path), b"+PONG\r\n")


class LeftoversTest(ForeignFilesCase):
    def crash_after_save(self):
        node = self.start("node")
        run(node, "SET blob", random.Random(0).randbytes(100_000))
        self.assertEqual(run(node, "SAVE"), b"OK")
        self.servers.kill(node)
        return node

    def test_a_start_removes_what_a_crash_has_left(self):
        node = self.crash_after_save()
        data = node.data
        for name in ("backup.new", "backup.old"):
            shutil.copytree(data / "backup", data / name)
        shutil.copytree(data / "db", data / "repair/db")
        checkpoints = ("backup.tmp/metastore-Ab12Cd/db", "backup.tmp/metastore-Ef34Gh/db.dropped",
                       "backup.tmp/metastore-Ij56Kl/db.tmp", "scrub.tmp/db", "db/000002",
                       f"snapshot/out/{(1 << 32) + 1}")  # the first transfer of term 1
        for name in checkpoints:
            shutil.copytree(data / "backup/db/000001", data / name)
        node = self.servers.restart(node)

        def left():
            return [name for name in ("backup.new", "backup.old", "repair", *checkpoints)
                    if (data / name).exists()]

        until(lambda: not left(), "the removal of the leftovers", explain=left)
        self.assertEqual(run(node, "GET color"), b"blue")
        self.assertEqual(self.restore("--from", data / "backup").get("color"), b"blue")

    def test_the_previous_save_returns_if_a_crash_has_left_none(self):
        node = self.crash_after_save()
        shutil.copytree(node.data / "backup", node.data / "backup.new")
        (node.data / "backup").rename(node.data / "backup.old")
        self.servers.restart(node)
        until(lambda: [path.name for path in node.data.glob("backup*")] == ["backup"], "the save")
        self.assertEqual(self.restore("--from", node.data / "backup").get("color"), b"blue")


class StaleRdbTest(ForeignFilesCase):
    def download(self, node, path):
        programs.run("redis-cli", "-h", HOST, "-p", node.port, "--rdb", path,
                     stderr=subprocess.DEVNULL)

    def start_beside(self, name, *lines):
        """Starts `node` from a redis.conf, whose `dir` has an RDB file from yesterday."""
        (directory := self.directory / "redis").mkdir()
        self.download(old := self.start("old"), dump := directory / name)
        self.servers.kill(old)
        os.utime(dump, (yesterday := dump.stat().st_mtime - 86400, yesterday))
        port, http_port = self.servers.ports(2)
        config = self.directory / "redis.conf"
        config.write_text("\n".join([f"port {port}", f"dir {directory}", *lines, ""]))
        command = [metastore_binary(), str(config), "--port", str(http_port),
                   "--cluster", *self.peer_urls(1)]
        self.node = self.servers._start("node", command, port, http_port)
        self.servers._wait_for(self.node, "SET color red", "+OK")
        self.assertFalse(has_alarm(self.node, "stale_rdb_file"))
        return dump

    def await_alarm(self, dump):
        until(lambda: has_alarm(self.node, "stale_rdb_file"), "the alarm")
        self.assertIn(str(dump), page(self.node, "/-/status.txt"))
        self.assertEqual(readiness(self.node), 200)

    def await_no_alarm(self):
        until(lambda: not has_alarm(self.node, "stale_rdb_file"), "the alarm's end", patience_s=15)

    def test_save_raises_the_alarm_until_the_file_is_removed(self):
        dump = self.start_beside("dump.rdb")
        self.assertEqual(run(self.node, "SAVE"), b"OK")
        self.await_alarm(dump)
        dump.unlink()
        self.await_no_alarm()

    def test_bgsave_raises_the_alarm_until_the_file_is_rewritten(self):
        dump = self.start_beside("shop.rdb", "dbfilename shop.rdb")
        self.assertEqual(background_save(self.node), "ok")
        self.await_alarm(dump)
        self.download(self.node, dump)
        self.await_no_alarm()

    def test_the_file_is_found_in_dir_if_the_data_is_elsewhere(self):
        dump = self.start_beside("dump.rdb", f"data-dir {self.directory / 'elsewhere'}")
        self.assertEqual(run(self.node, "SAVE"), b"OK")
        self.assertTrue((self.directory / "elsewhere/backup").exists())
        self.await_alarm(dump)


class ManualTest(ForeignFilesCase):
    """Runs the manual's commands in a directory in which data/1 belongs to a running node."""

    def setUp(self):
        super().setUp()
        self.node = self.start("node", directory=self.directory / "data/1")
        self.blob = random.Random(0).randbytes(4 << 20)
        run(self.node, "SET blob", self.blob)
        lines = (ROOT / "docs/operating/backup.md").read_text().splitlines()
        at = next(number for number, line in enumerate(lines) if "SAVE &&" in line)
        self.pack, self.unpack = lines[at:at + 2]
        self.wrap("metaStore", f'exec {shlex.quote(metastore_binary())} "$@"')
        self.wrap("redis-cli", f'exec {shutil.which("redis-cli")} -p {self.node.port} "$@"')

    def wrap(self, name, script):
        plant(self.directory / "bin" / name, f"#!/bin/sh\n{script}\n".encode()).chmod(0o755)

    def shell(self, script, **variables):
        path = f"{self.directory / 'bin'}:{os.environ['PATH']}"
        return programs.spawn(self, ["sh", "-c", script], cwd=self.directory, text=True,
                              env=os.environ | {"PATH": path} | variables,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def assert_ends(self, job, succeeds):
        output = job.communicate(timeout=PATIENCE_S)[0]
        self.assertEqual(job.returncode == 0, succeeds, f"exit code {job.returncode}: {output}")

    def pack_during(self, event):
        """Returns the job, whose tar was in the middle of the largest file during the event."""
        self.wrap("gzip", f"cd {self.directory}; head -c 1000000 >begun; touch held\n"
                          "while [ -e held ]; do sleep 0.02; done\n"
                          f'cat begun - | {shutil.which("gzip")} "$@"')
        job, held = self.shell(self.pack), self.directory / "held"
        until(lambda: held.exists() or job.poll() is not None, "the start of tar")
        self.assertTrue(held.exists(), "the job has not run gzip")
        try:
            event()
        finally:
            (self.directory / "bin/gzip").unlink()
            held.unlink()
        return job

    def test_the_archive_of_a_save_is_good_although_link_counts_change(self):
        def link_files():
            for path in self.node.data.glob("backup/db/*/*"):
                (self.directory / f"link-{path.name}").hardlink_to(path)

        self.assert_ends(self.pack_during(link_files), succeeds=True)
        self.servers.stop([self.node])
        self.assert_ends(self.shell(self.unpack), succeeds=True)
        self.assertEqual(self.start_restored("restored").get("blob"), self.blob)

    def test_the_archive_job_fails_if_another_save_replaces_the_folder(self):
        def save():
            run(self.node, "SET color red")
            self.assertEqual(run(self.node, "SAVE"), b"OK")

        self.assert_ends(self.pack_during(save), succeeds=False)

    def test_the_archive_job_fails_if_save_fails(self):
        self.assertEqual(run(self.node, "SAVE"), b"OK")
        plant(self.node.data / "backup.new/notes.txt")
        self.assert_ends(self.shell(self.pack), succeeds=False)

    def test_the_replacement_of_the_nightly_copy_yields_a_current_rdb_file(self):
        page = (ROOT / "docs/operating/migration.md").read_text()
        block = re.search(r"^#+ Backup jobs\n.*?^```sh\n(.*?)^```", page, re.M | re.S)
        self.assertTrue(block, "migration.md has no commands under the heading Backup jobs")
        (self.directory / "bin/redis-cli").unlink()

        def run_job(succeeds):
            self.assert_ends(self.shell(block[1], NODE=HOST, PORT=str(self.node.port)), succeeds)

        for color in ("green", "yellow"):
            run(self.node, "SET color", color)
            run_job(succeeds=True)
        (dump,) = self.directory.glob("*.rdb")
        current = dump.read_bytes()
        other = self.start("other")
        self.tool("import", dump, "--url", url(other), "--replace")
        self.assertEqual(run(other, "MGET color blob"), [b"yellow", self.blob])
        self.servers.stop([self.node])
        run_job(succeeds=False)
        self.assert_kept(dump, content=current)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
