"""A node loads renewed certificates by itself, and a client's certificate can log it in."""

import http.client
import os
import shutil
import ssl
import subprocess
import time
import unittest

import redis

import servers
from servers import HOST
from support import damage
from support.cases import ServersCase
from support.clients import address, run, script
from support.programs import checked_tool
from support.waiting import until

KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
AUTHORITY = """[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
copy_extensions = copy
policy = names
[names]
commonName = supplied
"""
FILES = ("tls.crt", "tls.key", "ca.crt")


class CertificateCase(ServersCase):
    def setUp(self):
        super().setUp()
        self.root = self.servers.directory
        self.openssl("-subj", "/CN=CA", "-keyout", "ca.key", "-out", "ca.crt")
        self.mounted = self.root / "mounted"
        self.mounted.mkdir()
        self.mount(self.issue("node"))
        for name in FILES:
            (self.mounted / name).symlink_to(f"..data/{name}")

    def openssl(self, *args):
        subprocess.run(["openssl", "req", "-x509", *KEY, *args], cwd=self.root, check=True,
                       capture_output=True)

    def issue(self, name, more_names="", signer=("-CA", "ca.crt", "-CAkey", "ca.key")):
        folder = self.root / f"certificate-{name}"
        folder.mkdir()
        self.openssl("-subj", f"/CN={name}", "-addext", f"subjectAltName=IP:{HOST}{more_names}",
                     *signer, "-keyout", folder / "tls.key", "-out", folder / "tls.crt")
        shutil.copy(self.root / "ca.crt", folder)
        return folder

    def mount(self, folder):
        """Replaces all files in one step, as a kubelet does."""
        (self.mounted / "..new").symlink_to(folder)
        os.replace(self.mounted / "..new", self.mounted / "..data")

    def start(self, *flags, name="one"):
        (port,) = self.servers.ports(1)
        (node,) = self.servers.metastore(1, name, [
            "--tls-port", str(port), "--tls-http", "yes", "--tls-auth-clients", "optional",
            "--tls-cert-file", f"{self.mounted}/tls.crt", "--tls-key-file",
            f"{self.mounted}/tls.key", "--tls-ca-cert-file", f"{self.mounted}/ca.crt", *flags])
        return node, port


class RenewalTest(CertificateCase):
    def await_served(self, port, folder):
        until(lambda: ssl.get_server_certificate((HOST, port)) == (folder / "tls.crt").read_text())

    def test_swapped_links_and_files_written_one_by_one_are_loaded(self):
        node, port = self.start()
        second, third = self.issue("second"), self.issue("third")
        self.mount(second)
        self.await_served(port, second)
        before = (second / "tls.crt").read_text()
        shutil.copy(third / "tls.crt", second)
        until(lambda: "the old ones stay in use" in node.log_tail())
        self.assertEqual(ssl.get_server_certificate((HOST, port)), before)
        shutil.copy(third / "tls.key", second)
        self.await_served(port, third)
        self.await_served(node.http_port, third)

    def test_files_that_were_missing_for_a_while_are_loaded(self):
        node, port = self.start()
        self.mount(self.root / "nothing")
        until(lambda: "cannot load tls-cert-file" in node.log_tail())
        second = self.issue("second")
        self.mount(second)
        self.await_served(port, second)

    def issue_for_days(self, name, *days):
        folder = self.issue(name)
        (self.root / "ca.cnf").write_text(AUTHORITY)
        (self.root / "index").touch()
        start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + day * 86400))
                      for day in days)
        for line in (f"x509 -x509toreq -copy_extensions copy -in {folder}/tls.crt -out request "
                     f"-key {folder}/tls.key",
                     "ca -batch -config ca.cnf -cert ca.crt -keyfile ca.key -in request -notext "
                     f"-startdate {start} -enddate {end} -out {folder}/tls.crt"):
            subprocess.run(["openssl", *line.split()], cwd=self.root, check=True,
                           capture_output=True)
        return folder

    def issue_below(self, name, issuer, with_chain=True):
        folder = self.issue(name, signer=("-CA", issuer / "tls.crt", "-CAkey", issuer / "tls.key"))
        if with_chain:
            with open(folder / "tls.crt", "a") as chain:
                chain.write((issuer / "tls.crt").read_text())
        return folder

    def reload(self, node, folder):
        self.mount(folder)
        return servers.ask(node.port, f"CONFIG SET tls-cert-file {self.mounted}/tls.crt")

    def test_a_certificate_that_clients_would_refuse_does_not_replace_a_good_one(self):
        node, port = self.start()
        intermediate = self.issue("intermediate")
        self.assertEqual(self.reload(node, self.issue_below("good", intermediate)), "+OK")
        good = ssl.get_server_certificate((HOST, port))
        for_clients = ("-CA", "ca.crt", "-CAkey", "ca.key", "-addext",
                       "extendedKeyUsage=clientAuth")
        foreign = self.issue("foreign", signer=())
        for reason, folder in {
            "it has expired": self.issue_for_days("expired", -9, -1),
            "it is not valid yet": self.issue_for_days("early", 1, 9),
            "its CA has expired": self.issue_below("orphan", self.issue_for_days("old", -9, -1)),
            "it does not allow server authentication": self.issue("client", signer=for_clients),
            "the file lacks the intermediate": self.issue_below("alone", intermediate, False),
            "it is from an unknown CA": foreign,
        }.items():
            self.assertIn("Unable to update", self.reload(node, folder), reason)
            until(lambda: reason in node.log_tail(), explain=node.log_tail)
            self.assertEqual(ssl.get_server_certificate((HOST, port)), good)
        self.assertEqual(run(node, "CONFIG", "SET", "tls-cert-file", f"{foreign}/tls.crt"), b"OK")

    def test_without_a_ca_file_the_chain_must_keep_its_form(self):
        old, new = self.issue("old"), self.issue("new")
        self.mount(self.issue_below("first", old))
        (node,) = self.servers.metastore(1, "one", [
            "--tls-port", str(*self.servers.ports(1)), "--tls-auth-clients", "no",
            "--tls-cert-file", f"{self.mounted}/tls.crt",
            "--tls-key-file", f"{self.mounted}/tls.key"])
        for reason, folder in {"it is self-signed": self.issue("self", signer=()),
                               "it has no intermediate": self.issue_below("a", new, False)}.items():
            self.assertIn("Unable to update", self.reload(node, folder), reason)
            until(lambda: reason in node.log_tail(), explain=node.log_tail)
        self.assertEqual(self.reload(node, self.issue_below("rotated", new)), "+OK")

    def test_a_repair_does_not_restart_into_a_refused_certificate(self):
        node, *_ = nodes = self.servers.metastore(3, "three", [
            "--tls-cluster", "yes", "--tls-cert-file", f"{self.mounted}/tls.crt", "--tls-key-file",
            f"{self.mounted}/tls.key", "--tls-ca-cert-file", f"{self.mounted}/ca.crt"])
        damage.fill(nodes)
        self.mount(self.issue("foreign", signer=()))
        until(lambda: "the old ones stay in use" in node.log_tail(), explain=node.log_tail)
        damage.damage_value(node, "blob:1")
        self.assertFalse(damage.scrub(node))
        until(lambda: "files that were refused" in node.log_tail(), explain=node.log_tail)
        self.mount(self.issue("good"))
        damage.await_repair(node)

    def test_any_certificate_replaces_an_expired_one(self):
        self.mount(self.issue_for_days("expired", -9, -1))
        node, _ = self.start()
        self.assertEqual(self.reload(node, self.issue_for_days("early", 1, 9)), "+OK")


class LoginTest(CertificateCase):
    def client(self, port, folder=None):
        files = {"ssl_certfile": folder / "tls.crt", "ssl_keyfile": folder / "tls.key"} if folder \
            else {}
        return self.enterContext(redis.Redis(HOST, port, ssl=True, socket_timeout=60,
                                             ssl_ca_certs=self.root / "ca.crt", **files))

    def user_of(self, port, folder):
        return self.client(port, folder).acl_whoami()

    def put(self, node, folder, path):
        context = ssl.create_default_context(cafile=self.root / "ca.crt")
        context.load_cert_chain(folder / "tls.crt", folder / "tls.key")
        connection = http.client.HTTPSConnection(HOST, node.http_port, timeout=60, context=context)
        self.addCleanup(connection.close)
        connection.request("PUT", path, "v")
        return connection.getresponse().status

    def test_the_chosen_field_names_an_enabled_user(self):
        node, port = self.start()
        app = self.issue("app", ",URI:spiffe://a/none,URI:spiffe://a/b")
        script(node, "ACL SETUSER app on +@all;ACL SETUSER spiffe://a/b on +@all")
        for field, user in (("off", "default"), ("URI", "spiffe://a/b"), ("cn", "app")):
            self.assertEqual(run(node, "CONFIG", "SET", "tls-auth-clients-user", field), b"OK")
            self.assertEqual(self.user_of(port, app), user)
        self.assertEqual(self.user_of(port, None), "default")
        run(node, "ACL", "SETUSER", "app", "off")
        self.assertEqual(self.user_of(port, app), "default")
        until(lambda: 'user "app"' in node.log_tail() and "missing or disabled" in node.log_tail())

    def test_it_replaces_the_password_and_keeps_the_permissions(self):
        node, port = self.start("--tls-auth-clients-user", "CN")
        app, other = self.issue("app"), self.issue("other")
        script(node, "ACL SETUSER app on ~app* +@all;ACL SETUSER default >pw")
        self.assertTrue(self.client(port, app).set("app1", 1))
        with self.assertRaises(redis.exceptions.NoPermissionError):
            self.client(port, app).set("k", 1)
        with self.assertRaises(redis.AuthenticationError):
            self.client(port, other).ping()
        self.assertEqual([self.put(node, app, "/app2"), self.put(node, app, "/k"),
                          self.put(node, other, "/app2")], [204, 403, 401])

    def test_a_certificate_of_no_trusted_ca_logs_nobody_in(self):
        node, port = self.start("--tls-auth-clients-user", "CN")
        forged = self.issue("app", signer=())
        run(node, "ACL", "SETUSER", "app", "on", "+@all")
        with self.assertRaises(redis.ConnectionError):
            self.user_of(port, forged)
        run(node, "CONFIG", "SET", "tls-auth-clients", "no")
        self.assertEqual(self.user_of(port, forged), "default")

    def test_another_shard_accepts_the_forwarded_request(self):
        flags = ("--tls-auth-clients-user", "CN", "--cluster-enabled", "yes")
        first, second = (self.start(*flags, name=name)[0] for name in ("first", "second"))
        run(first, "CONFIG", "SET", "cluster-strict", "yes")
        for step in (("add", address(second)), ("rebalance",)):
            checked_tool("shard", *step, "--url", address(first))
        run(first, "ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all")
        until(lambda: run(second, "ACL", "GETUSER", "app"))
        app = self.issue("app")
        self.assertEqual({self.put(first, app, f"/k{i}") for i in range(20)}, {204})
        self.assertGreater(run(second, "DBSIZE"), 0)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main(verbosity=2)
