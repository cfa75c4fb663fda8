"""Rotating, renewing, replacing and extending a cluster that `metaStore init` wrote."""

import os
import re
import shutil
import signal
import ssl
import subprocess
import threading
import unittest
import urllib.error
import urllib.request

import redis

import servers
from waiting import until

HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
REFUSALS = (redis.RedisError, OSError)


def tool(*args, **environment):
    return subprocess.run([servers.metastore_binary(), *map(str, args)], text=True, timeout=600,
                          env={**os.environ, **environment}, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)


class InitCase(unittest.TestCase):
    """Each host's files are installed in a directory of its own, as install.sh would."""

    def setUp(self):
        self.servers = self.enterContext(servers.Servers())
        self.root = self.servers.directory
        self.bundle = self.root / "cluster"
        self.port, peer_port, self.http_port = self.servers.ports(3)
        self.nodes = {}
        self.succeed("init", *HOSTS, "--output", self.bundle, "--tls-port", self.port,
                     "--peer-port", peer_port, "--http-port", self.http_port)
        for host in HOSTS:
            self.install(host)
        self.await_service(HOSTS)

    def succeed(self, *args):
        done = tool(*args, METASTORE_CONFIG=str(self.root / HOSTS[0] / "metastore.conf"))
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def install(self, host, more=""):
        own = self.root / host
        shutil.copytree(self.bundle / host, own)
        config = own / "metastore.conf"
        config.write_text(re.sub("/(etc|var/lib)/metastore", str(own), config.read_text()) + more)
        self.start(host)

    def start(self, host):
        command = [servers.metastore_binary(), "--config", self.root / host / "metastore.conf"]
        with open(self.root / f"{host}.log", "ab") as log:
            node = subprocess.Popen(command, stdout=log, stderr=log)
        self.addCleanup(node.wait)
        self.addCleanup(node.kill)
        self.nodes[host] = node

    def kill(self, host):
        self.nodes[host].kill()
        self.nodes[host].wait()

    def replace(self, host):
        self.kill(host)
        shutil.rmtree(self.root / host)
        self.install(host, "replace-empty-member yes\n")
        self.await_service([host])

    def log(self, host):
        return (self.root / f"{host}.log").read_text()

    def password(self):
        return (self.bundle / "password").read_text().strip()

    def client(self, host, password=None, **options):
        return redis.Redis(host, self.port, password=password or self.password(), ssl=True,
                           ssl_ca_certs=self.bundle / "ca.crt", socket_timeout=60, **options)

    def await_service(self, hosts):
        for host in hosts:
            until(lambda: self.client(host).set("probe", 1), ignoring=REFUSALS,
                  explain=lambda: self.log(host))

    def assert_refused(self, host, password, **options):
        self.client(host).get("catch-up")
        with self.assertRaisesRegex(redis.RedisError, "invalid username-password"):
            self.client(host, password, **options).ping()


class RotationTest(InitCase):
    def test_no_file_brings_back_a_revoked_password(self):
        old = self.password()
        monitor = (self.bundle / HOSTS[0] / "monitor-password").read_text().strip()
        self.client(HOSTS[0]).execute_command("ACL DELUSER monitor")
        self.client(HOSTS[0]).execute_command("ACL SETUSER default resetpass >new")
        (self.bundle / "password").write_text("new\n")
        self.kill(HOSTS[1])
        self.start(HOSTS[1])
        self.await_service(HOSTS)
        self.replace(HOSTS[2])
        for host in HOSTS:
            self.assert_refused(host, old)
            self.assert_refused(host, monitor, username="monitor")
            self.assertEqual(self.client(host).acl_users(), ["default"])
        self.assertRaisesRegex(redis.ResponseError, "revoked", self.client(HOSTS[0]).config_set,
                               "requirepass", old)
        self.client(HOSTS[0]).execute_command("ACL SETUSER default", f">{old}")
        self.assertTrue(self.client(HOSTS[0], old).ping())

    def test_both_credentials_rotate_without_a_failed_request(self):
        old, stop, counted = self.password(), threading.Event(), []
        old_secret = self.client(HOSTS[0]).config_get("cluster-secret")["cluster-secret"]
        self.assertNotIn(old_secret, self.client(HOSTS[0]).config_get("*").values())
        connected = self.client(HOSTS[1], single_connection_client=True)

        def count():
            while not stop.is_set():
                counted.append(connected.incr("counter"))
            counted.append("no error")

        counter = threading.Thread(target=count)
        counter.start()
        try:
            self.succeed("rotate", "cluster-secret", self.root / "secret", "--bundle", self.bundle)
            for _ in range(2):
                self.succeed("rotate", "password", self.root / "new", "--bundle", self.bundle,
                             "--overlap", 0)
        finally:
            stop.set()
            counter.join()
        self.assertEqual(counted, [*range(1, len(counted)), "no error"])
        self.assertEqual(self.password(), (self.root / "new").read_text().strip())
        self.kill(HOSTS[0])
        self.start(HOSTS[0])
        self.await_service(HOSTS)
        self.replace(HOSTS[2])
        for host in HOSTS:
            self.assert_refused(host, old)
            self.assertNotIn(old_secret, (self.root / host / "metastore.conf").read_text())
        self.assertIn("3 of 3", tool("doctor", METASTORE_CONFIG=str(
            self.root / HOSTS[0] / "metastore.conf")).stdout)

    def restart_with(self, host, secrets):
        self.kill(host)
        config = self.root / host / "metastore.conf"
        config.write_text(re.sub("(?m)^cluster-secret .*", f"cluster-secret {secrets}",
                                 config.read_text()))
        (self.root / f"{host}.log").write_text("")
        self.start(host)

    def test_no_file_brings_back_a_revoked_cluster_secret(self):
        old = self.client(HOSTS[0]).config_get("cluster-secret")["cluster-secret"]
        self.succeed("rotate", "cluster-secret", self.root / "secret")
        new = (self.root / "secret").read_text().strip()
        self.assertRaisesRegex(redis.ResponseError, "revoked", self.client(HOSTS[0]).config_set,
                               "cluster-secret", f"{new} {old}")
        self.await_service(HOSTS)
        self.assertEqual(self.client(HOSTS[0]).acl_users(), ["default", "monitor"])
        self.restart_with(HOSTS[1], f"{old} {new}")
        self.await_service(HOSTS)
        self.assertIn("has revoked, so that value is ignored; copy", self.log(HOSTS[1]))

        def await_refusals():
            for node in (1, 2):
                until(lambda: f"node {node} refuses this node: its cluster-secret is missing or "
                      "wrong; configure" in self.log(HOSTS[2]), explain=lambda: self.log(HOSTS[2]))

        self.restart_with(HOSTS[2], old)
        await_refusals()
        self.assertIn("has revoked, so this node accepts no peer; copy", self.log(HOSTS[2]))

        # An empty node knows no revocations, and offers the old secret to both members.
        self.kill(HOSTS[2])
        shutil.rmtree(self.root / HOSTS[2])
        (self.root / f"{HOSTS[2]}.log").write_text("")
        self.install(HOSTS[2])
        await_refusals()


class CertificateTest(InitCase):
    def served(self, host):
        return ssl.get_server_certificate((host, self.port))

    def test_a_renewed_certificate_is_loaded_on_sighup_and_a_foreign_one_is_not(self):
        host = HOSTS[2]
        self.succeed("init", host, "--output", self.root / "foreign")
        before = self.served(host)
        for name in ("node.crt", "node.key"):
            shutil.copy(self.root / "foreign" / host / name, self.root / host)
        with self.assertRaisesRegex(redis.ResponseError, "Unable to update"):
            self.client(host).config_set("tls-cert-file", str(self.root / host / "node.crt"))
        self.assertIn("peers would refuse", self.log(host))
        self.assertEqual(self.served(host), before)

        self.succeed("renew", self.bundle)
        for name in ("node.crt", "node.key"):
            shutil.copy(self.bundle / host / name, self.root / host)
        self.nodes[host].send_signal(signal.SIGHUP)
        until(lambda: self.served(host) != before)
        self.assertEqual(self.served(host), (self.bundle / host / "node.crt").read_text())
        self.kill(HOSTS[0])
        self.start(HOSTS[0])
        self.kill(HOSTS[1])
        self.await_service([HOSTS[0], host])

    def test_health_the_log_and_doctor_report_an_expired_certificate(self):
        host = HOSTS[0]
        certificate = self.root / host / "node.crt"
        self.kill(host)
        request = self.root / "request"
        subprocess.run(["openssl", "req", "-new", "-key", self.bundle / host / "node.key", "-subj",
                        "/CN=old", "-addext", f"subjectAltName=IP:{host}", "-out", request],
                       check=True, capture_output=True)
        subprocess.run(["openssl", "x509", "-req", "-in", request, "-days", "0",
                        "-copy_extensions", "copy",
                        "-CA", self.bundle / "ca.crt", "-CAkey", self.bundle / "ca.key",
                        "-out", certificate], check=True, capture_output=True)
        self.start(host)
        until(lambda: "has expired. Renew" in self.log(host))
        report = tool("doctor", METASTORE_CONFIG=str(self.root / host / "metastore.conf")).stdout
        self.assertIn("certificate_expiry", report)
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with self.assertRaises(urllib.error.HTTPError) as failed:
            urllib.request.urlopen(f"https://{host}:{self.http_port}/-/ready", context=context)
        self.assertIn(b"an alarm is raised", failed.exception.read())


class ExtensionTest(InitCase):
    def test_a_host_and_a_shard_are_added(self):
        self.succeed("init", "127.0.0.4", "--add-to", self.bundle)
        self.install("127.0.0.4")
        self.await_service(["127.0.0.4"])
        self.assertEqual(tool("init", "127.0.0.4", "--shard-of", self.bundle).returncode, 1)
        self.succeed("init", "127.0.0.5", "--shard-of", self.bundle)
        self.install("127.0.0.5")
        until(lambda: self.client("127.0.0.5").ping(), ignoring=REFUSALS)
        login = self.root / "login"
        login.write_text(f"\ufeff{self.password()} \t\r\n", encoding="utf-8")
        convert = ("shard", "convert", f"127.0.0.5:{self.port}", "--force",
                   "--url", f"rediss://{HOSTS[0]}:{self.port}", "--password-file", login,
                   "--cacert", self.bundle / "ca.crt")
        self.assertIn("balanced", until(lambda: (done := tool(*convert)).returncode == 0
                                        and done.stdout, explain=lambda: tool(*convert).stdout))
        for host in HOSTS:
            self.assertRegex((self.root / host / "metastore.conf").read_text(),
                             r"(?m)^cluster-slots assigned")
        self.assertIn("All 5 nodes", self.succeed("rotate", "link-secret", "--overlap", 0))


class RenamingTest(InitCase):
    def test_a_host_gets_another_address_and_no_rewrite_undoes_it(self):
        old, new = HOSTS[2], "127.0.0.9"
        for renaming, error in ((f"{old}={HOSTS[0]}", "already has"), (f"{new}=a", "has no host"),
                                (f"{old}=../a", "is not the name"), (old, "needs OLD=NEW")):
            self.assertIn(error, tool("renew", self.bundle, "--rename", renaming).stdout)
        self.succeed("renew", self.bundle, "--rename", f"{old}={new}")
        for path in (*self.bundle.glob("*/metastore.conf"), *self.bundle.glob("*/*.yml")):
            self.assertNotRegex(path.read_text(), f"(?m)^[^#].*{old}")
        url = re.search(rf"http://{new}:\d+", (self.bundle / new / "metastore.conf").read_text())[0]
        self.kill(old)
        until(lambda: self.client(HOSTS[0]).execute_command("RAFT ADD", 3, url), ignoring=REFUSALS)
        shutil.copytree(self.root / old / "data", self.bundle / new / "data")
        self.install(new)
        until(lambda: self.client(new, ssl_check_hostname=True).get("probe"), ignoring=REFUSALS)

        config = self.root / HOSTS[0] / "metastore.conf"
        config.write_text(config.read_text().replace(f"//{old}:", f"//{new}:"))
        self.client(HOSTS[0]).config_rewrite()
        self.assertNotIn(old, config.read_text())


class InterruptedRestoreTest(unittest.TestCase):
    def test_the_next_start_restores_again(self):
        group = self.enterContext(servers.Servers())
        (node,) = group.metastore(1)
        servers.ask(node.port, "SET k v")
        archive = group.directory / "archive"
        tool("backup", "--url", f"{servers.HOST}:{node.port}", "--output", archive)
        group.stop([node])
        # What a kill leaves while the files are copied.
        shutil.rmtree(node.data)
        (node.data / "db").mkdir(parents=True)
        (node.data / "RESTORING").touch()
        self.assertIn("was interrupted", tool(*node.command[1:]).stdout)
        node.command += ["--restore-from", str(archive)]
        group.restart(node)
        until(lambda: servers.ask(node.port, "GET k") == "v")
        self.assertFalse((node.data / "RESTORING").exists())


if __name__ == "__main__":
    unittest.main()
