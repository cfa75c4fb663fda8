"""metaStore init, metaStore doctor, and the cluster's throughput on the status page."""

import json
import os
import pathlib
import re
import socket
import ssl
import stat
import subprocess
import tempfile
import unittest

import servers
from support.clients import address, connect, info
from support.nodes import launch_and_wait
from support.programs import command_line, spawn, tool
from support.shards import Sharded, tag_in
from support.waiting import until
from support.web import page

HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
PATIENCE_S = 60


def run(*args):
    return tool(*args, merged=True)


class Case(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bundle = self.directory / "cluster"

    def init(self, *args):
        code, text = run("init", "--output", self.bundle, *args)
        self.assertEqual(code, 0, text)
        return text

    def doctor(self, args, *patterns):
        """Repeats the examination until its report matches all patterns."""
        def matching_report():
            code, text = run("doctor", *args)
            reports.append(text)
            return all(re.search(pattern, text) for pattern in patterns) and (code, text)

        reports = []
        code, text = until(matching_report, explain=reports.pop, patience_s=PATIENCE_S, poll_s=0.2)
        findings = text.count("FIX ")
        self.assertEqual((code, text.count("Remedy: ")), (min(findings, 1), findings), text)
        return text


class InitTest(Case):
    def contents(self):
        return {path: path.read_bytes() for path in self.bundle.rglob("*") if path.is_file()}

    def test_files_are_private_and_never_overwritten(self):
        printed = self.init("a", "b.example", "fd00::3")
        for path in (self.bundle, *self.bundle.rglob("*")):
            self.assertEqual(stat.S_IMODE(path.stat().st_mode) & 0o077, 0, path)
        self.assertEqual(list(self.bundle.rglob("ca.key")), [self.bundle / "ca.key"])
        password = (self.bundle / "password").read_text().strip()
        self.assertRegex(password, "^[0-9a-f]{64}$")
        self.assertNotIn(password, printed)
        before = self.contents()
        code, text = run("init", "--output", self.bundle, "a", "b", "c")
        self.assertEqual((code, self.contents()), (1, before))
        self.assertIn("exists", text)
        self.bundle = self.directory / "second"
        self.init("a")
        self.assertNotIn(password, (self.bundle / "a/metastore.conf").read_text())

    def test_certificates_name_their_host_and_the_shared_names(self):
        self.init("a", "fd00::3", "--name", "db.example")
        for host, check, name, is_valid in (
                ("a", "hostname", "a", True), ("a", "hostname", "db.example", True),
                ("fd00::3", "ip", "fd00::3", True), ("fd00::3", "hostname", "a", False)):
            for purpose in ("sslserver", "sslclient"):
                done = subprocess.run(
                    ["openssl", "verify", "-x509_strict", "-purpose", purpose, "-CAfile",
                     self.bundle / "ca.crt", f"-verify_{check}", name,
                     self.bundle / host / "node.crt"], capture_output=True)
                self.assertEqual(done.returncode == 0, is_valid, done)

    def test_mistakes_write_nothing(self):
        for args, cause in (([], "name the host"), (["a", "A"], "twice"),
                            (["../a"], "not the name"), (["10.0.0.256"], "not the name"),
                            (["a:6379"], "without scheme or port"),
                            (["a", "--name", "b,DNS:c"], "not the name"),
                            (["a", "--data-dir", "data"], "absolute path"),
                            (["a", "--backup-dir", "/var/lib/metastore/data/b"], "outside"),
                            (["a", "--tls-port", "12380"], "must differ"),
                            (["ca.key"], "ca.key")):
            code, text = run("init", "--output", self.bundle, *args)
            self.assertNotEqual(code, 0, args)
            self.assertIn(cause, text)
            self.assertFalse(self.bundle.exists())


class DoctorTest(Case):
    def start(self, host):
        files = self.bundle / host
        return spawn(self, command_line(
            "--config", files / "metastore.conf", "--data-dir", files / "data",
            "--backup-dir", files / "backup", "--tls-cert-file", files / "node.crt",
            "--tls-key-file", files / "node.key", "--tls-ca-cert-file", files / "ca.crt"),
            stdout=subprocess.DEVNULL)

    def test_a_cluster_from_init(self):
        ports = self.enterContext(servers.Servers()).ports(3)
        self.init(*HOSTS, "--tls-port", ports[0], "--peer-port", ports[1], "--http-port", ports[2])
        nodes = [self.start(host) for host in HOSTS]
        trust = ["--cacert", self.bundle / "ca.crt"]
        target = [f"rediss://{HOSTS[0]}:{ports[0]}", *trust]
        login = [*target, "--password-file", self.bundle / "password"]
        self.doctor(login, "ok +members +3 of 3", "ok +alarms", "ok +clocks", "ok +options",
                    "ok +round trips +at most", "ok +ports", "ok +backups",
                    "FIX +backup disk +node 3: backup-dir is on the file system of data-dir")
        code, text = run("doctor", *target)
        self.assertEqual(code, 2)
        self.assertIn("NOAUTH", text)
        _, text = run("status", f"https://{HOSTS[1]}:{ports[2]}", *trust, "--user", "monitor",
                      "--password-file", self.bundle / HOSTS[1] / "monitor-password")
        self.assertIn("Members", text)

        password = (self.bundle / "password").read_text().strip()
        context = ssl.create_default_context(cafile=self.bundle / "ca.crt")
        with context.wrap_socket(socket.create_connection((HOSTS[1], ports[0])),
                                 server_hostname=HOSTS[1]) as second:
            second.sendall(f"AUTH {password}\r\n".encode()
                           + b"CONFIG SET log-level warning masterauth hush\r\n")
            with second.makefile("rb") as replies:
                self.assertEqual([replies.readline(), replies.readline()], [b"+OK\r\n"] * 2)
        self.assertNotIn("hush", self.doctor(login, "ok +options"))
        nodes[2].kill()
        self.doctor(login, "FIX +members +node 3: not examined", "FIX +alarms +node 1: peer_down")

    def test_an_exposed_node_without_backups(self):
        with servers.Servers() as running:
            # The second address is optional and reserved, so nothing is really exposed.
            node, = running.metastore(extra=["--bind", f"{servers.HOST},-192.0.2.1",
                                             "--protected-mode", "no"])
            self.doctor([address(node)], "fewer than three voters",
                        "need no password", f"Redis port {node.port} is open without TLS",
                        f"HTTP port {node.http_port} is open", "may run DEBUG",
                        "no node takes scheduled backups")

    def test_backups_on_the_data_disk_need_an_upload(self):
        running = self.enterContext(servers.Servers())
        store = running.directory / "store"
        node, = running.metastore(extra=["--backup-dir", str(store), "--backup-interval", "1"])
        target = [address(node)]
        self.doctor(target, "FIX +backup disk +node 1")
        # object_storage.py runs the script with the real rclone.
        for name, code, is_marked in (("false", 1, False), ("true", 0, True)):
            (self.directory / name).mkdir()
            (self.directory / name / "rclone").write_text(
                f'#!/bin/sh\ncase "$*" in *--files-from-raw*) cat >/dev/null;; esac\n{name}\n')
            (self.directory / name / "rclone").chmod(0o755)
            done = subprocess.run([servers.ROOT / "deploy/backup/upload.sh", store, "remote:"],
                                  env={"PATH": f"{self.directory / name}:{os.defpath}"})
            self.assertEqual((done.returncode, any(store.glob("*/*/UPLOADED"))), (code, is_marked))
        self.doctor(target, "ok +backup disk")

    def test_backups_on_another_file_system_need_none(self):
        store = self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm"))
        running = self.enterContext(servers.Servers())
        if os.stat(store).st_dev == running.directory.stat().st_dev:
            self.skipTest("the data is in /dev/shm too")
        node, = running.metastore(extra=["--backup-dir", store])
        self.doctor([address(node)], "ok +backups", "ok +backup disk")

    def test_rwf_nowait_is_probed_on_the_data_directory(self):
        for parent in (self.directory, "/dev/shm"):
            with tempfile.TemporaryDirectory(dir=parent) as data, servers.Servers() as running:
                (peer,) = running.ports(1)
                node = launch_and_wait(running, "node", "--cluster",
                                       f"http://{servers.HOST}:{peer}", directory=data)
                verdict = "ok"
                with open(f"{data}/IDENTITY") as file:
                    try:
                        os.preadv(file.fileno(), [bytearray(1)], 0, os.RWF_NOWAIT)
                    except OSError as error:
                        verdict = "ok" if isinstance(error, BlockingIOError) else "FIX"
                self.doctor([address(node)], verdict + " +file system")

    def read_from_files(self, rows, keys):
        """Loads the rows into a node with small caches, restarts it and reads the keys."""
        running = self.enterContext(servers.Servers())
        node, = running.metastore(extra="--block-cache 1mb --record-cache 1mb".split())
        with connect(node) as client:
            for key, value in rows:
                client.set(key, value)
        self.doctor([address(node)], "ok +lookups", "ok +compaction")
        running.stop([node])
        node = running.restart(node)
        with connect(node) as client:
            for key in keys:
                self.assertTrue(client.get(key))
        until(lambda: info(node, "diagnosis")["recent_lookups"] >= len(keys))
        return node

    def test_lookups_that_read_too_much_are_reported(self):
        # Each small record shares its block with a record whose key is very long.
        keys = [f"key:{n}" for n in range(1200)]
        names = keys + [os.urandom(150_000) for _ in range(100)]
        node = self.read_from_files([(name, 1) for name in names], keys)
        self.doctor([address(node)], r"FIX +lookups +node 1: a lookup reads \d+ KiB",
                    "Remedy: The block cache is too small")
        self.assertGreater(info(node, "persistence")["engine_bytes_per_lookup"], 32 << 10)
        self.assertRegex(page(node, "/-/metrics"), r"\nmetastore_rocksdb_bytes_per_lookup \d{5}")

    def test_large_values_are_no_finding(self):
        rows = {f"key:{n}": os.urandom(120_000) for n in range(100)}
        node = self.read_from_files(rows.items(), list(rows) * 12)
        figures = info(node, "persistence")
        self.assertGreater(figures["engine_lookup_read_bytes"], figures["engine_lookups"] * 32768)
        self.doctor([address(node)], "ok +lookups")

    def test_both_shards_of_a_move_lack_a_backup_until_they_take_one(self):
        running = self.enterContext(servers.Servers())
        store, away = running.directory / "store", running.directory / "away"
        cluster = Sharded(running, extra=["--backup-dir", str(store)])
        target, healthy = [cluster.url()], "(?s)ok +backups.*ok +backups"
        self.doctor(target, healthy)
        store.rename(away)
        store.touch()  # a file, so that backups fail
        cluster.move(0, 99, 1)
        self.doctor(target, "(?s)(FIX +backups +the shard has no backup since its last.*){2}")
        store.unlink()
        away.rename(store)
        self.doctor(target, healthy)

    def test_redis_is_not_examined(self):
        with servers.Servers() as running:
            code, text = run("doctor", f"{servers.HOST}:{running.redis().port}")
        self.assertEqual(code, 2)
        self.assertIn("is not a metaStore node", text)


class ListingTest(unittest.TestCase):
    def setUp(self):
        self.running = self.enterContext(servers.Servers())
        self.cluster = Sharded(self.running, nodes=2)
        self.cluster.move(0, 99, 1)
        self.keys = [tag_in(100, 200) + "a", tag_in(0, 99) + "b"]
        self.nodes = [(shard, node) for shard in (0, 1) for node in self.cluster.groups[shard]]
        until(lambda: run("doctor", self.cluster.url(), "--slow-commands")[0] == 0)

    def test_slow_commands_of_all_members_are_merged_and_a_missing_one_is_named(self):
        for number, (_, node) in enumerate(self.nodes):
            connect(node).config_set("slowlog-log-slower-than", 0, "slowlog-max-len", 1000)
            connect(node).slowlog_reset()
            connect(node).eval_ro(f"--{number}\x1b\nfor i = 1, 5e6 do end", 0)
            connect(node).config_set("slowlog-log-slower-than", -1)
        code, text = run("doctor", self.cluster.url(1), "--slow-commands")
        self.assertEqual(code, 0, text)
        for number, (shard, _) in enumerate(self.nodes):
            self.assertRegex(text, rf"shard {shard} node {number % 2 + 1} .* --{number}\\x1b")
        times = [int(line.split()[0]) for line in text.splitlines()[1:]]
        self.assertEqual(times, sorted(times, reverse=True))
        self.running.kill(self.nodes[3][1])
        code, text = run("doctor", self.cluster.url(), "--slow-commands")
        self.assertEqual(code, 1)
        self.assertRegex(text, "(?s)(?=.*shard 1 node 2 is left out).*shard 1 node 1 ")

    def test_hot_keys_are_summed_over_the_members_of_each_shard(self):
        doctor = self.enterContext(subprocess.Popen(
            [servers.metastore_binary(), "doctor", self.cluster.url(), "--hot-keys", "2"],
            stdout=subprocess.PIPE, text=True))
        readers = [(shard, connect(node, single_connection_client=True))
                   for shard, node in self.nodes]
        for _, reader in readers:
            reader.execute_command("READONLY")
        while doctor.poll() is None:
            for shard, reader in readers:
                reader.get(self.keys[shard])
        by_bytes = doctor.stdout.read().split("Bytes")[1]
        self.assertEqual(doctor.returncode, 0)
        sums = [0, 0]
        for shard, reader in readers:
            sums[shard] += reader.execute_command("HOTKEYS GET")[0][-1][1]
        self.assertCountEqual(by_bytes.splitlines()[1:],
                              [f"{sums[n]:12}  {n:<7}{self.keys[n]}" for n in (0, 1)])

        readers[0][1].execute_command("HOTKEYS START METRICS 1 CPU")
        code, text = run("doctor", self.cluster.url(), "--hot-keys", 1)
        self.assertEqual(code, 1)
        self.assertRegex(text, "shard 0 node 1 is left out: .*already in progress")
        for args in (["0"], ["3601"], ["-1"], ["x"], ["1", "--slow-commands"]):
            self.assertEqual(run("doctor", self.cluster.url(), "--hot-keys", *args)[0], 2, args)


class ThroughputTest(unittest.TestCase):
    def test_a_node_shows_the_commands_of_the_others(self):
        with servers.Servers() as running:
            idle, busy, _ = running.metastore(3)

            def busy_status():
                for _ in range(20):
                    servers.ask(busy.port, "PING")
                tables = {table["id"]: [[cell["text"].replace(",", "") for cell in row]
                                        for row in table["rows"]]
                          for table in json.loads(page(idle, "/-/status.json"))["tables"]}
                rates = [row[-1] for row in tables["members"]]
                return "unknown" not in rates and int(rates[1]) >= 20 and (tables, rates)

            tables, rates = until(busy_status, patience_s=PATIENCE_S, poll_s=0)
            self.assertEqual(int(dict(tables["summary"])["Cluster commands/s"]),
                             sum(map(int, rates)))


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
