"""Runs the object storage commands of docs/operating/backup.md against a local SeaweedFS.

`make object-storage-test` installs rclone and SeaweedFS. Everything runs in a network namespace
that has only a loopback interface, and sees none of the user's credentials.
"""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
import unittest

import servers
from backup_support import TIMEOUT_S, BackupCase, await_archive, await_backup, contents, fill, url
from support import private_network
from support.clients import connect
from support.programs import spawn
from support.waiting import until

S3_PORT = 8333
KEY, SECRET = "test-key", "test-secret"
PAGE = (servers.ROOT / "docs/operating/backup.md").read_text()
SECTION = PAGE.split("## Object storage")[1].split("##")[0]
REMOTE, STREAM_OUT, STREAM_IN, UPLOAD, DOWNLOAD = re.findall(r"```sh\n(.*?)```", SECTION, re.S)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex((servers.HOST, port)) == 0


def names_in(directory):
    return {path.relative_to(directory) for path in directory.rglob("*") if path.is_file()}


class ObjectStorageTest(BackupCase):
    def setUp(self):
        super().setUp()
        home = self.directory
        (home / "metaStore").symlink_to(servers.metastore_binary())
        (home / "deploy").symlink_to(servers.ROOT / "deploy")
        self.environment = {
            "PATH": f"{home}:{os.environ['PATH']}", "HOME": str(home), "TMPDIR": str(home),
            "RCLONE_CONFIG": os.devnull, "AWS_EC2_METADATA_DISABLED": "true",
            "S3_URL": f"http://{servers.HOST}:{S3_PORT}", "S3_KEY": KEY, "S3_SECRET": SECRET,
            "BACKUP_DIR": str(self.store)}
        (home / "weed").mkdir()
        (home / "s3.json").write_text(json.dumps({"identities": [{
            "name": "backup", "credentials": [{"accessKey": KEY, "secretKey": SECRET}],
            "actions": ["Admin", "Read", "List", "Write"]}]}))
        command = [
            "weed", "server", f"-dir={home}/weed", f"-ip={servers.HOST}", "-master.peers=none",
            "-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=32", "-s3",
            f"-s3.port={S3_PORT}", f"-s3.config={home}/s3.json", "-s3.port.iceberg=0",
            f"-s3.localSocket={home}/s3.sock", f"-filer.localSocket={home}/filer.sock"]
        weed = spawn(self, command, cwd=home, env=self.environment, stderr=subprocess.STDOUT,
                     stdout=self.enterContext((home / "weed.log").open("w")))
        until(lambda: is_listening(S3_PORT) or weed.poll() is not None)
        self.assertIsNone(weed.poll(), (home / "weed.log").read_text())

    def shell(self, script, succeeds=True):
        done = subprocess.run(["bash", "-ec", REMOTE + script], cwd=self.directory, text=True,
                              env=self.environment, capture_output=True, timeout=TIMEOUT_S)
        self.assertEqual(done.returncode == 0, succeeds, done.stdout + done.stderr)
        return done.stderr

    def download(self):
        shutil.rmtree(self.directory / "downloaded", ignore_errors=True)
        self.shell(DOWNLOAD)
        return self.directory / "downloaded"

    def test_an_archive_streams_out_and_back_and_a_failure_does_not_replace_it(self):
        (node,) = self.servers.metastore()
        for seed in range(10):  # enough for a multipart upload
            fill(connect(node), seed)
        expected = contents(connect(node))
        self.environment["NODE"] = url(node)
        self.shell(STREAM_OUT)
        connect(node).config_set("requirepass", "changed")
        self.assertIn("NOAUTH", self.shell(STREAM_OUT, succeeds=False))
        self.servers.kill(node)
        self.shell(STREAM_IN)
        self.assertEqual(contents(self.start_restored("restored")), expected)

    def test_an_uploaded_directory_follows_retention_and_restores_a_point_in_time(self):
        (node,) = self.start_archiving(extra=["--backup-keep", "1"])
        fill(connect(node), 1)
        await_archive(node)
        self.shell(UPLOAD)

        (first,) = self.store.rglob("*.manifest")
        self.servers.stop([node])
        node.command += ["--backup-interval", "1"]
        node = self.servers.restart(node)
        until(lambda: not first.exists())
        self.servers.stop([node])
        del node.command[-2:]
        node = self.servers.restart(node)
        fill(connect(node), 2)
        expected = contents(connect(node))
        connect(node).flushall()
        self.servers.stop([node])
        self.shell(UPLOAD)
        (mark,) = self.store.rglob("UPLOADED")
        uploaded = names_in(self.store) - {mark.relative_to(self.store)}

        shutil.rmtree(self.store)
        self.assertIn("holds no backup", self.shell(UPLOAD, succeeds=False))
        source = self.download()
        self.assertEqual(names_in(source), uploaded)
        self.tool("check", "--from", source)
        restored = self.restore("--from", source, "--until", self.position_of("flushall", source))
        self.assertEqual(contents(restored), expected)

        await_backup(self.servers.restart(node))
        self.assertIn("deleting nothing", self.shell(UPLOAD))
        self.assertGreater(names_in(self.download()), uploaded)

    def test_an_upload_deletes_only_what_a_node_wrote(self):
        (node,) = self.start_archiving()
        await_archive(node)
        self.servers.stop([node])
        (manifest,) = self.store.rglob("*.manifest")
        repository = manifest.parents[1].relative_to(self.store)
        own = names_in(self.store)
        expired = {"backups/0000000000-20200101T000000Z.manifest", "files/7-0123abcd-000001.sst",
                   "files/7-0123abcd-000002.blob", "log/0000000000000001-0000000000000001-1.log",
                   *(f"files/1{path.name}" for path in own if path.parent.name == "files")}
        foreign = {"backups/0-notes.txt", "backups/nightly.msb", "files/2024-20240101-report.pdf",
                   "files/7-0123abcd-000001.sst.bak", "files/old/7-0123abcd-000001.sst",
                   "log/upload.log"}
        for name in expired | foreign:
            path = self.directory / "earlier" / repository / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text("text")
        self.shell("rclone copy earlier store:backups/scheduled")
        self.shell(UPLOAD)
        kept = own | {repository / name for name in foreign}
        self.assertEqual(names_in(self.download()), kept)

        manifest.rename(manifest.with_name("notes.txt"))
        self.assertIn("holds no backup", self.shell(UPLOAD, succeeds=False))
        self.assertEqual(names_in(self.download()), kept)


if __name__ == "__main__":
    if not private_network.enter():
        sys.exit("this test needs a network namespace (unshare --net)")
    servers.end_on_signals()
    unittest.main()
