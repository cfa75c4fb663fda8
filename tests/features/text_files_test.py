"""The node and its tools agree on the files that users write, and use a PEM file whole or not."""

import re
import shutil
import ssl
import subprocess
import unittest

import redis

from servers import HOST
from support.cases import ServersCase
from support.clients import connect
from support.programs import checked_tool, run, tool

KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
PASSWORD = "Z\u00fcrich-42"
ACCEPTED = ("utf-8", "utf-8-sig", "utf-16")
REFUSED = ("cp1252", "utf-16-le", "utf-16-be")


class FilesCase(ServersCase):
    def write(self, name, content):
        (path := self.servers.directory / name).write_bytes(content)
        return path

    def assert_refused(self, result, cause):
        self.assertNotEqual(result[0], 0, result[1])
        self.assertRegex(result[1], cause)


class TextTest(FilesCase):
    def test_the_node_and_the_tools_agree_on_a_password_file(self):
        (node,) = self.servers.metastore()
        connect(node).config_set("requirepass", PASSWORD)
        status = ("status", f"{HOST}:{node.http_port}", "--password-file")
        line = f"\r\n{PASSWORD} \r\n"
        for encoding in ACCEPTED:
            file = self.write("password", line.encode(encoding))
            checked_tool("check-config", env={"METASTORE_REQUIREPASS_FILE": file})
            checked_tool(*status, file)
        checked_tool(*status, "/dev/stdin", input=line.encode())
        faults = {line.encode(encoding): "save it as UTF-8" for encoding in REFUSED}
        faults |= {b"a\nb\n": "several lines", b" a": "spaces before", b"\n": "is empty",
                   b"a\0b\n": "save it as UTF-8"}
        url = f"redis://{HOST}:{node.port}"
        for content, cause in faults.items():
            file = self.write("password", content)
            for result in (tool("check-config", env={"METASTORE_REQUIREPASS_FILE": file}),
                           tool(*status, file),
                           tool("migrate", url, url, "--sentinel-password-file", file)):
                self.assert_refused(result, cause)

    def test_an_error_names_the_line_of_a_code_page(self):
        for option, text in ("--config", "requirepass "), ("--aclfile", "user app on >"):
            text = f"# first\r\n\r\n{text}{PASSWORD}\r\n"
            for encoding in ACCEPTED:
                checked_tool("check-config", option, self.write("file", text.encode(encoding)))
            result = tool("check-config", option, self.write("file", text.encode("cp1252")))
            self.assert_refused(result, "line 3 is neither UTF-8")

    def test_acl_save_writes_no_file_that_the_node_would_refuse(self):
        file = self.write("acl", b"user app on nopass\n")
        (node,) = self.servers.metastore(extra=["--aclfile", str(file)])
        client = connect(node)
        client.execute_command("ACL", "SETUSER", "app", b"~\xff*")
        self.assertRaisesRegex(redis.ResponseError, "UTF-8", client.execute_command, "ACL", "SAVE")
        self.assertEqual(file.read_bytes(), b"user app on nopass\n")


class PemTest(FilesCase):
    def setUp(self):
        super().setUp()
        self.root = self.servers.directory
        self.old, self.new = self.issue("old"), self.issue("new")
        self.issue("node", "old")
        (self.port,) = self.servers.ports(1)

    def openssl(self, *args):
        return run("openssl", *args, cwd=self.root, stderr=subprocess.DEVNULL).encode()

    def issue(self, name, issuer=None):
        signer = ["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key"] if issuer else []
        self.openssl("req", "-x509", *KEY, "-subj", f"/CN={name}", *signer, "-addext",
                     f"subjectAltName=IP:{HOST}", "-keyout", f"{name}.key", "-out", f"{name}.crt")
        return (self.root / f"{name}.crt").read_bytes()

    def flags(self, **files):
        files = {"cert": "node.crt", "key": "node.key", "ca_cert": "old.crt"} | files
        return [f"--tls-port={self.port}",
                *(f"--tls-{kind.replace('_', '-')}-file={self.root / name}"
                  for kind, name in files.items())]

    def call(self, cacert="old.crt", cert="node.crt", key="node.key"):
        (self.root / "copy").unlink(missing_ok=True)
        return tool("export", "--output", "copy", "--url", f"rediss://{HOST}:{self.port}",
                    "--cacert", cacert, "--cert", cert, "--key", key, cwd=self.root)

    def test_every_authority_of_a_bundle_counts(self):
        self.issue("client", "new")
        described = self.openssl("x509", "-text", "-in", "new.crt")
        (node,) = self.servers.metastore(extra=self.flags())
        for number, bundle in enumerate((
                self.old + b"\xef\xbb\xbf" + self.new, described + b"# caf\xc3\xa9\n" + self.old,
                (self.new + self.old).replace(b"\n", b" \r\n").decode().encode("utf-16"))):
            file = self.write(f"bundle-{number}", bundle)
            connect(node).config_set("tls-ca-cert-file", str(file))
            key = self.write("wide.key", (self.root / "client.key").read_text().encode("utf-16"))
            code, output = self.call(file, "client.crt", key)
            self.assertEqual(code, 0, output)

    def test_a_file_with_a_damaged_part_is_refused_with_the_cause(self):
        self.servers.metastore(extra=self.flags())
        old, new = self.old, self.new
        lines = new.splitlines(keepends=True)
        second = f"line {len(old.splitlines()) + 1} "
        for content, cause in (
                (old.rstrip() + new, "line 1 lacks its END"),
                (b"".join(lines[:-1]) + old, "line 1 lacks its END"),
                (old + b"".join(lines[:-2]), second + "lacks its END"),
                (old + b"".join(lines[:2] + lines[3:]), second + "is damaged"),
                (old + b"".join(lines[1:-1]), second + "has data outside"),
                (old + b"".join(b"  " + line for line in lines), second + "has data outside"),
                (old + new.replace(b"\n", b" "), second + "lacks its END"),
                (old + new.replace(b"CERTIFICATE", b"PKCS7"), second + "is of type PKCS7"),
                (old + new.decode().encode("utf-16"), second + "is neither UTF-8"),
                (old.decode().encode("utf-16") + new * 2, second + "has data outside"),
                (ssl.PEM_cert_to_DER_cert(old.decode()), "DER"), (b"", "in PEM format")):
            file = self.write("damaged", content)
            for kind in "cert", "key", "ca_cert":
                self.assert_refused(tool("check-config", *self.flags(**{kind: file})), cause)
            self.assert_refused(self.call(cacert=file), cause)

    def test_a_file_may_hold_certificates_and_one_key(self):
        both = b"".join((self.root / name).read_bytes() for name in ("node.key", "node.crt"))
        file = self.write("both", self.openssl("ecparam", "-name", "prime256v1") + both + self.old)
        checked_tool("check-config", *self.flags(cert=file, key=file, ca_cert=file))
        file.write_bytes(both + (self.root / "old.key").read_bytes())
        self.assert_refused(tool("check-config", *self.flags(key=file)), "2 private keys")

    def test_a_revocation_list_is_obeyed_also_when_it_is_outdated(self):
        for name, issuer in ("revoked", "old"), ("other", "new"):
            self.issue(name, issuer)
        self.write("index", b"")
        self.write("ca.cnf", b"[ca]\ndefault_ca=own\n[own]\ndatabase=index\ndefault_md=sha256\n")
        authority = ("ca", "-config", "ca.cnf", "-cert", "old.crt", "-keyfile", "old.key")
        self.openssl(*authority, "-revoke", "revoked.crt")
        revoked = self.openssl(*authority, "-gencrl", "-crl_lastupdate", "20200101000000Z",
                               "-crl_nextupdate", "20200102000000Z")
        bundle = self.write("bundle", self.old + revoked + self.new)
        self.servers.metastore(extra=self.flags(ca_cert=bundle))
        for name in "node", "other":
            code, output = self.call(bundle, f"{name}.crt", f"{name}.key")
            self.assertEqual(code, 0, output)
        self.assertNotEqual(self.call(bundle, "revoked.crt", "revoked.key")[0], 0)

    def test_init_reads_a_directory_that_was_edited_on_windows(self):
        bundle = self.root / "cluster"
        checked_tool("init", "a", "b", "c", "--output", bundle)
        authority = shutil.copy(bundle / "ca.crt", self.root / "authority")
        secret = re.findall("requirepass .*", (bundle / "a/metastore.conf").read_text())
        (bundle / "ca.crt").write_bytes(self.new + authority.read_bytes())
        with open(bundle / "a/node.crt", "ab") as chain:
            chain.write(authority.read_bytes())
        for file in [path for path in bundle.rglob("*") if path.is_file()]:
            file.write_text(file.read_text(), encoding="utf-16", newline="\r\n")
        checked_tool("init", "d", "--add-to", bundle)
        checked_tool("renew", bundle)
        self.assertIn(secret[0] + "\n", (bundle / "d/metastore.conf").read_text())
        self.assertIn(authority.read_text(), (bundle / "a/node.crt").read_text())
        self.openssl("verify", "-CAfile", authority, bundle / "d/node.crt", bundle / "a/node.crt")


if __name__ == "__main__":
    unittest.main()
