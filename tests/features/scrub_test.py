"""A single node finds damage to its files by a scrub or a backup, and shows it to operators."""

import os
import random
import time
import unittest

import redis
import servers
from backup_support import BackupCase, await_backup, has_alarm, url
from support.clients import connect
from support.nodes import crash, stopped
from support.programs import tool
from support.waiting import until
from support.web import page, readiness

TABLE_VALUE = random.Random(1).randbytes(2000)
BLOB_VALUE = random.Random(2).randbytes(50_000)


def flip(path, at):
    """Like a fault of the disk, it keeps the file's time."""
    before = path.stat()
    with open(path, "r+b") as file:
        byte = os.pread(file.fileno(), 1, at)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 16]), at)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def place_of(value, paths):
    return next((path, at) for path in paths if (at := path.read_bytes().find(value[500:520])) >= 0)


class DamageCase(BackupCase):
    def start(self, *options, name="one"):
        (self.node,) = self.servers.metastore(1, name, options)
        self.client = connect(self.node)
        self.client.config_set("scrub-rate", 0)
        self.client.mset({"table": TABLE_VALUE, "blob": BLOB_VALUE})
        self.client.save()

    def restart(self, record=None):
        self.servers.stop([self.node])
        if record:
            (self.node.data / "SCRUB").write_text(record)
        self.node = self.servers.restart(self.node)

    def place(self, kind):
        data = self.node.data
        if kind in ("sst", "blob"):
            return place_of(TABLE_VALUE if kind == "sst" else BLOB_VALUE,
                            data.glob(f"db/*/*.{kind}"))
        pattern = {"manifest": "db/*/MANIFEST-*", "log": "raft/*.log", "identity": "IDENTITY"}[kind]
        return min(data.glob(pattern)), 25

    def field(self, name):
        return self.client.info("persistence")[name]

    def scrub(self):
        self.assertEqual(self.client.execute_command("SCRUB", "START"), b"OK")
        until(lambda: not self.field("scrub_in_progress"))

    def doctor(self):
        return tool("doctor", url(self.node))[1]


class ScrubTest(DamageCase):
    def test_damage_to_the_state_is_found_and_remembered(self):
        for kind in ("sst", "blob", "manifest"):
            with self.subTest(kind):
                self.start(name=kind)
                path, at = self.place(kind)
                flip(path, at)
                self.scrub()
                self.assertTrue(has_alarm(self.node, "state_damaged"))
                self.assertIn(path.name, (self.node.data / "DAMAGED").read_text())
                self.assertEqual(readiness(self.node), 503)
                self.assertIn("state_damaged", self.doctor())
                self.assertEqual(self.field("scrub_errors"), 0)
                self.servers.kill(self.node)

    def test_a_damaged_log_file_is_discarded(self):
        self.start()
        self.client.set("unflushed", 1)
        path, at = self.place("log")
        flip(path, at)
        self.scrub()
        until(lambda: not path.exists() and readiness(self.node) == 200)
        self.node = crash(self.servers, self.node)
        self.assertEqual(connect(self.node).mget("table", "unflushed"), [TABLE_VALUE, b"1"])

    def test_a_damaged_identity_is_written_again(self):
        self.start()
        path, at = self.place("identity")
        good = path.read_bytes()
        flip(path, at)
        self.scrub()
        self.assertEqual(path.read_bytes(), good)
        self.assertFalse(has_alarm(self.node, "log_damaged"))
        self.restart()

    def test_a_damaged_log_waits_for_its_archive_which_skips_the_lost_entry(self):
        self.start("--backup-dir", str(self.store), "--log-archive", "yes",
                   "--log-archive-interval", "100")
        await_backup(self.node)
        with stopped(self.node, wait=True):
            away = self.store.rename(self.directory / "away")
            self.store.write_text("not a directory")
        value = random.Random(4).randbytes(2000)
        self.client.set("unarchived", value)
        flip(*place_of(value, self.node.data.glob("raft/*.log")))
        self.scrub()
        self.assertTrue(has_alarm(self.node, "log_damaged"))
        self.assertEqual(readiness(self.node), 503)
        with stopped(self.node, wait=True):
            self.store.unlink()
            away.rename(self.store)
        until(lambda: readiness(self.node) == 200 and not has_alarm(self.node, "log_archive_gap"),
              explain=self.node.log_tail)
        self.assertEqual(self.restore("--from", self.store).get("unarchived"), value)

    def test_files_that_come_and_go_are_no_damage(self):
        self.start("--log-retain", "0", "--log-flush", "1mb", "--write-buffer", "4mb")
        self.client.config_set("scrub-rate", "64mb")
        values = random.Random(3)
        while self.field("scrubs_completed") < 5 and not self.field("scrub_errors"):
            self.client.execute_command("SCRUB", "START")
            self.client.mset({values.randrange(500): values.randbytes(values.choice([3000, 20_000]))
                              for _ in range(5)})
        self.assertEqual(self.field("scrub_errors"), 0)
        self.assertNotIn("damaged", self.node.output.read_text())

    def test_an_error_that_is_not_the_disks_is_counted_but_is_no_damage(self):
        self.start()
        unreadable = self.node.data / "raft" / "999999.log"
        unreadable.symlink_to(unreadable.name)
        self.scrub()
        self.assertEqual([self.field("scrub_errors"), self.field("scrub_age_seconds")], [1, -1])
        self.assertEqual(readiness(self.node), 200)
        self.assertIn("could not read every file", self.doctor())
        unreadable.unlink()
        self.scrub()
        self.assertEqual(self.field("scrub_last_status"), "ok")
        self.assertRegex(page(self.node, "/-/metrics"), r"metastore_scrub_age_seconds \d")

    def test_the_schedule_survives_a_restart_and_can_be_turned_off(self):
        self.start()
        long_ago = int(time.time()) - 3 * 86400
        (self.node.data / "REPAIRS").write_text(f"{long_ago}\n{int(time.time())}\n")
        self.node.command += ["--scrub-rate", "1"]
        self.restart(f"{long_ago} {long_ago} {long_ago} 0 0\n")
        until(lambda: self.field("scrub_total_bytes"))
        self.assertEqual([self.field("scrub_overdue"), self.field("repairs_last_day")], [1, 1])
        self.assertRegex(self.doctor(), "(?s)no scrub has completed.*has repaired damaged files")
        self.client.config_set("scrub-interval", 0)
        until(lambda: not self.field("scrub_in_progress"))
        self.assertEqual([self.field("scrub_overdue"), self.field("scrubs_completed")], [0, 0])
        self.client.config_set("scrub-interval", 86400, "scrub-rate", 0)
        until(lambda: self.field("scrubs_completed") and not self.field("scrub_in_progress"))
        self.restart()
        self.assertEqual(self.field("scrub_overdue"), 0)
        self.assertGreaterEqual(self.field("scrub_age_seconds"), 0)

    def test_a_stop_interrupts_a_scrub_and_the_next_start_resumes_it(self):
        self.start()
        self.client.config_set("scrub-rate", 1)
        self.client.execute_command("SCRUB", "START")
        until(lambda: self.field("scrub_total_bytes"))
        self.servers.stop([self.node])
        self.assertEqual(self.node.process.returncode, 0)
        *times, position, _ = (self.node.data / "SCRUB").read_text().split()
        self.assertNotEqual(position, "0")
        # No file has a hash this large, so nothing is left to read.
        self.restart(" ".join([*times, str(1 << 33), "0"]))
        until(lambda: self.field("scrubs_completed"))
        self.assertEqual(self.field("scrub_read_bytes"), 0)


class DamagedBackupTest(DamageCase):
    def test_a_save_or_download_fails_and_reports_the_damage(self):
        for kind in ("sst", "blob", "manifest", "identity"):
            for way in ("save", "download"):
                with self.subTest(kind=kind, way=way):
                    self.check_failure(kind, way)

    def check_failure(self, kind, way):
        self.start(name=f"{kind}-{way}")
        saved = (self.node.data / "backup").stat().st_ino
        flip(*self.place(kind))
        if way == "save":
            self.assertRaisesRegex(redis.ResponseError, "damaged|Corruption", self.client.save)
            self.assertEqual(self.field("rdb_last_bgsave_status"), "err")
            self.assertEqual((self.node.data / "backup").stat().st_ino, saved)
        else:
            archive = self.directory / "archive"
            self.tool("backup", "--url", url(self.node), "--output", archive, code=1)
            self.assertFalse(archive.exists())
        if kind == "identity":
            until(lambda: not has_alarm(self.node, "log_damaged"))
            self.assertTrue(self.client.save())
        else:
            self.assertTrue(has_alarm(self.node, "state_damaged"))
        self.servers.kill(self.node)

    def test_a_damaged_node_reuses_only_stored_files_that_verify(self):
        def await_new_backup():
            now = int(time.time())
            until(lambda: self.field("scheduled_backup_last_time") > now)

        self.start("--backup-dir", str(self.store), "--backup-interval", "1")
        await_backup(self.node)
        await_new_backup()
        flip(*self.place("blob"))
        self.scrub()
        await_new_backup()
        self.assertTrue(has_alarm(self.node, "state_damaged"))
        self.assertEqual(self.restore("--from", self.store).get("blob"), BLOB_VALUE)
        flip(*place_of(BLOB_VALUE, self.store.rglob("*.blob")))
        until(lambda: has_alarm(self.node, "scheduled_backup_failed"))


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
