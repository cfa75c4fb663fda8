"""Rotating, renewing, replacing and extending a cluster that `metaStore init` wrote."""

import hashlib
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
from support.cases import ServersCase
from support.clients import address
from support.programs import cli
from support.waiting import until

HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
REFUSALS = (redis.RedisError, OSError)


def tool(*args, **environment):
    return cli(*args, merged=True, env={**os.environ, **environment})


class InitCase(ServersCase):
    """Each host's files are installed in a directory of its own, as install.sh would."""

    def setUp(self):
        super().setUp()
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

    def fail_with(self, error, *args):
        done = tool(*args, METASTORE_CONFIG=str(self.root / HOSTS[0] / "metastore.conf"))
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn(error, done.stdout)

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

    def replace(self, host, more=""):
        self.kill(host)
        shutil.rmtree(self.root / host)
        self.install(host, more)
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
        self.client(HOSTS[0]).config_set("requirepass", old)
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
            self.succeed("rotate", "password", self.root / "new", "--bundle", self.bundle,
                         "--overlap", 0)
            for kind, file in (("cluster-secret", "secret"), ("password", "new")):
                self.fail_with("already in use", "rotate", kind, self.root / file,
                               "--bundle", self.bundle)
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

    def test_requirepass_replaces_a_rotated_password(self):
        rotate = ("rotate", "password", self.root / "new", "--overlap", 0)
        self.succeed(*rotate)
        new = (self.root / "new").read_text().strip()
        (self.bundle / "password").write_text(new)
        self.replace(HOSTS[2])  # Its requirepass is revoked.
        self.assertIn("Only the new", self.succeed(*rotate))
        self.assertIn(new, (self.root / HOSTS[2] / "metastore.conf").read_text())
        self.assertIn("was updated", self.succeed(*rotate, "--bundle", self.bundle))
        self.assertIn(new, (self.bundle / HOSTS[2] / "metastore.conf").read_text())
        self.client(HOSTS[0]).config_set("requirepass", "third")
        (self.bundle / "password").write_text("third")
        for host in HOSTS:
            self.assert_refused(host, new)

    def test_the_bundle_follows_the_password_of_monitor(self):
        old = (self.bundle / HOSTS[0] / "monitor-password").read_text().strip()
        rotate = ("rotate", "password", self.root / "new", "--for", "monitor", "--overlap", 0,
                  "--bundle", self.bundle)
        self.succeed(*rotate)
        self.fail_with("already in use", *rotate)
        new = (self.root / "new").read_text().strip()
        line = f"user monitor on #{hashlib.sha256(new.encode()).hexdigest()} +info\n"
        for host in HOSTS:
            self.assertEqual((self.bundle / host / "monitor-password").read_text().strip(), new)
            self.assertIn(line, (self.bundle / host / "metastore.conf").read_text())
            self.assert_refused(host, old, username="monitor")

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


class OpenClusterTest(unittest.TestCase):
    def test_a_user_without_a_password_is_not_rotated(self):
        group = self.enterContext(servers.Servers())
        (node,) = group.metastore(1)
        done = tool("rotate", "password", group.directory / "new", "--overlap", 0,
                    "--url", address(node))
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn("default needs no password", done.stdout)
        self.assertEqual(servers.ask(node.port, "SET k v"), "+OK")


class ReplacementTest(InitCase):
    def test_an_empty_node_stores_none_of_its_lines(self):
        lines = "user guest on nopass +ping\nuser app on >a ~* +@all\nuser any on nopass +@all\n"
        config = self.root / HOSTS[1] / "metastore.conf"
        self.kill(HOSTS[1])
        config.write_text(config.read_text() + lines)
        self.start(HOSTS[1])
        self.await_service(HOSTS)
        admin = self.client(HOSTS[0])
        self.assertEqual(admin.acl_users(), ["any", "app", "default", "guest", "monitor"])
        for change in ("SETUSER monitor off", "DELUSER guest", "SETUSER app -set",
                       "SETUSER any resetpass >b"):
            admin.execute_command(f"ACL {change}")
        before = admin.acl_list()
        self.replace(HOSTS[2], lines + "user zoe on >z\n")
        self.kill(HOSTS[2])
        self.start(HOSTS[2])
        self.await_service(HOSTS)
        for host in HOSTS:
            self.assertEqual(self.client(host).acl_list(), before)
        self.assertIn("the line of user zoe is not applied", self.log(HOSTS[2]))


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

    def put(self, host, source, *names):
        for name in names:
            shutil.copy(source / name, self.root / host)

    def test_the_ca_changes_only_in_steps_and_the_host_not_at_all(self):
        host, other = HOSTS[2], self.root / "other"
        self.succeed("init", *HOSTS, "--output", other)
        before = self.served(host)
        for source, error in ((self.bundle / HOSTS[1], f"no longer names this node's host {host}"),
                              (other / host, "first load both CAs")):
            self.put(host, source, "node.crt", "node.key", "ca.crt")
            self.nodes[host].send_signal(signal.SIGHUP)
            until(lambda: error in self.log(host), explain=lambda: self.log(host))
            self.assertEqual(self.served(host), before)
        self.put(host, self.bundle / host, "node.crt", "node.key")

        with open(self.bundle / "ca.crt", "a") as both:
            both.write((other / "ca.crt").read_text())
        for step in (lambda each: self.put(each, self.bundle, "ca.crt"),
                     lambda each: self.put(each, other / each, "node.crt", "node.key"),
                     lambda each: self.put(each, other, "ca.crt")):
            for each in HOSTS:
                step(each)
                self.client(each).config_set("tls-cert-file", str(self.root / each / "node.crt"))
        self.assertEqual(self.served(host), (other / host / "node.crt").read_text())
        self.kill(host)
        self.start(host)
        self.await_service([host])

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
        tool("backup", "--url", address(node), "--output", archive)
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
