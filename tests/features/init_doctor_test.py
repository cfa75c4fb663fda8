"""metaStore init, metaStore doctor, and the cluster's throughput on the status page."""

import json
import pathlib
import re
import socket
import ssl
import stat
import subprocess
import tempfile
import time
import unittest
import urllib.request

import servers

HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
PATIENCE_S = 60


def run(*args):
    done = subprocess.run([servers.metastore_binary(), *map(str, args)], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.returncode, done.stdout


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
        deadline = time.monotonic() + PATIENCE_S
        while True:
            code, text = run("doctor", *args)
            if all(re.search(pattern, text) for pattern in patterns):
                break
            self.assertLess(time.monotonic(), deadline, text)
            time.sleep(0.2)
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
        node = self.enterContext(subprocess.Popen(
            [servers.metastore_binary(), "--config", files / "metastore.conf",
             "--data-dir", files / "data", "--backup-dir", files / "backup",
             "--tls-cert-file", files / "node.crt", "--tls-key-file", files / "node.key",
             "--tls-ca-cert-file", files / "ca.crt"], stdout=subprocess.DEVNULL))
        self.addCleanup(node.kill)
        return node

    def test_a_cluster_from_init(self):
        ports = self.enterContext(servers.Servers()).ports(3)
        self.init(*HOSTS, "--tls-port", ports[0], "--peer-port", ports[1], "--http-port", ports[2])
        nodes = [self.start(host) for host in HOSTS]
        trust = ["--cacert", self.bundle / "ca.crt"]
        target = [f"rediss://{HOSTS[0]}:{ports[0]}", *trust]
        login = [*target, "--password-file", self.bundle / "password"]
        self.doctor(login, "ok +members +3 of 3", "ok +alarms", "ok +clocks", "ok +options",
                    "ok +round trips +at most", "ok +ports", "ok +backups")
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
            text = self.doctor(login, "log-level differs: 'info' on node 1, 'warning' on node 2",
                               "masterauth differs\n")
        self.assertNotIn("hush", text)
        nodes[2].kill()
        self.doctor(login, "FIX +members +node 3: not examined", "FIX +alarms +node 1: peer_down")

    def test_an_exposed_node_without_backups(self):
        with servers.Servers() as running:
            # The second address is optional and reserved, so nothing is really exposed.
            node, = running.metastore(extra=["--bind", f"{servers.HOST},-192.0.2.1"])
            self.doctor([f"{servers.HOST}:{node.port}"], "fewer than three voters",
                        "need no password", f"Redis port {node.port} is open without TLS",
                        f"HTTP port {node.http_port} is open", "may run DEBUG",
                        "no node takes scheduled backups")

    def test_redis_is_not_examined(self):
        with servers.Servers() as running:
            code, text = run("doctor", f"{servers.HOST}:{running.redis().port}")
        self.assertEqual(code, 2)
        self.assertIn("is not a metaStore node", text)


class ThroughputTest(unittest.TestCase):
    def test_a_node_shows_the_commands_of_the_others(self):
        with servers.Servers() as running:
            idle, busy, _ = running.metastore(3)
            deadline = time.monotonic() + PATIENCE_S
            while True:
                for _ in range(20):
                    servers.ask(busy.port, "PING")
                url = f"http://{servers.HOST}:{idle.http_port}/-/status.json"
                with urllib.request.urlopen(url) as response:
                    tables = {table["id"]: [[cell["text"].replace(",", "") for cell in row]
                                            for row in table["rows"]]
                              for table in json.load(response)["tables"]}
                rates = [row[-1] for row in tables["members"]]
                if "unknown" not in rates and int(rates[1]) >= 20:
                    break
                self.assertLess(time.monotonic(), deadline, rates)
            self.assertEqual(int(dict(tables["summary"])["Cluster commands/s"]),
                             sum(map(int, rates)))


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
