"""The tarball in a root without a C library and in one with an older glibc, in a cluster with
METASTORE, and under systemd. Run it through `make dist-test`, which sets TARBALL and OLD_ROOT."""

import contextlib
import os
import re
import shutil
import socket
import socketserver
import struct
import subprocess
import threading
import unittest
from pathlib import Path

from first_day import machines
from servers import HOST, ROOT, ask, metastore_binary
from support import certificates, damage
from support.cases import ServersCase
from support.clients import info
from support.clients import run as call
from support.programs import run
from support.waiting import until

# These characters separate the entries of the loader's search paths.
TOP = "/opt/meta store:1"
IN_DNS, IN_HOSTS = "peer.dns.test", "peer.hosts.test"
HOSTS, RESOLVER = f"{HOST} {IN_HOSTS}\n", f"nameserver {HOST}\n"
NSS_MODULES = ("myhostname", "resolve", "sss")
OPENSSL_CONFIG = """openssl_conf = init
config_diagnostics = 1
[init]
providers = providers
[providers]
fips = fips
[fips]
module = /usr/lib/trap.so
activate = 1
"""
SCRIPT = """local sum = 0
for i = 1, 1000 do sum = sum + i ^ 0.3 % 0.7 + math.sin(i) end
local _, caught = pcall(error, 'caught', 0)
redis.call('SET', KEYS[1], cjson.encode({string.format('%.17g', sum), caught}))
return redis.call('GET', KEYS[1])"""


class NameServer(socketserver.BaseRequestHandler):
    """Knows only the IPv4 address of IN_DNS."""

    def handle(self):
        query, connection = self.request
        name = b"".join(bytes([len(label)]) + label for label in IN_DNS.encode().split(b"."))
        question = query[12:query.index(b"\0", 12) + 5]
        answer = b""
        if question == name + struct.pack("!BHH", 0, 1, 1):
            answer = struct.pack("!HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(HOST)
        flags = 0x8180 if question.startswith(name) else 0x8183
        header = query[:2] + struct.pack("!5H", flags, 1, bool(answer), 0, 0)
        connection.sendto(header + question + answer, self.client_address)


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    path.write_text(text)


def unpack(directory):
    directory.mkdir(parents=True)
    run("tar", "-xf", os.environ["TARBALL"], "--strip-components=1", "-C", directory)


class RootsTest(ServersCase):
    def setUp(self):
        super().setUp()
        self.shared = self.servers.directory
        self.certificate, self.key = certificates.self_signed(
            self.shared, alt_names=f"DNS:{IN_DNS},DNS:{IN_HOSTS}")
        self.serve_names()
        self.roots = [self.furnish(self.new_root("empty")), self.furnish(self.old_root())]

    def mount(self, *arguments):
        run("mount", *arguments)
        self.addCleanup(run, "umount", "--lazy", arguments[-1])

    def serve_names(self):
        server = self.enterContext(socketserver.UDPServer((HOST, 53), NameServer))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        for name, text in (("hosts", HOSTS), ("resolv.conf", RESOLVER)):
            write(self.shared / name, text)
            self.mount("--bind", self.shared / name, f"/etc/{name}")

    def new_root(self, name):
        root = Path("/run", name)
        root.mkdir(exist_ok=True)
        self.mount("-t", "tmpfs", "tmpfs", root)
        return root

    def old_root(self):
        """Its configuration names modules that kill the process that loads them."""
        root = self.new_root("old")
        run("cp", "-aT", os.environ["OLD_ROOT"], root)
        version = run("chroot", root, "getconf", "GNU_LIBC_VERSION").strip()
        self.assertLess(version, os.confstr("CS_GNU_LIBC_VERSION"))
        run("g++", "-shared", "-nostdlib", "-xc++", "-", "-o", root / "usr/lib/trap.so",
            input="[[gnu::constructor]] void Trap() { __builtin_trap(); }")
        for module in NSS_MODULES:
            shutil.copy(root / "usr/lib/trap.so", root / f"usr/lib/libnss_{module}.so.2")
        write(root / "etc/nsswitch.conf", f"hosts: {' '.join(NSS_MODULES)} files dns\n")
        for directory in ("usr/lib/ssl", "etc/pki/tls"):
            write(root / directory / "openssl.cnf", OPENSSL_CONFIG)
        return root

    def furnish(self, root):
        unpack(root / TOP[1:])
        (root / "link").symlink_to(f"{TOP}/bin/metaStore")
        write(root / "etc/hosts", HOSTS)
        write(root / "etc/resolv.conf", RESOLVER)
        for source in (Path("/proc"), self.shared):
            (root / source.relative_to("/")).mkdir(parents=True, exist_ok=True)
            self.mount("--bind", source, root / source.relative_to("/"))
        return root

    def launch(self, root, name, *flags):
        """Without a root, it starts METASTORE."""
        port, http_port = self.servers.ports(2)
        command = [*(("chroot", root, "/link") if root else (metastore_binary(),)), *flags,
                   "--data-dir", self.shared / name, "--redis-port", port, "--port", http_port,
                   "--tls-cert-file", self.certificate, "--tls-key-file", self.key,
                   "--tls-ca-cert-file", self.certificate]
        node = self.servers._start(name, list(map(str, command)), port, http_port)
        self.addCleanup(self.servers.stop, [node])
        return node

    def await_writes(self, node):
        self.servers._wait_for(node, "SET probe 1", "+OK")

    def start_mixed_cluster(self):
        cluster = ",".join(f"http://{name}:{port}" for name, port
                           in zip((IN_DNS, IN_HOSTS, IN_DNS), self.servers.ports(3)))
        nodes = [self.launch(root, f"node{number}", "--id", number, "--cluster", cluster,
                             "--tls-cluster", "yes", "--enable-debug-command", "yes")
                 for number, root in enumerate([*self.roots, None], 1)]
        for node in nodes:
            self.await_writes(node)
        return nodes

    def assert_self_contained(self, node):
        process = Path(f"/proc/{node.pid}")
        libraries = re.findall(r" r-xp .*? (/.*)", (process / "maps").read_text())
        self.assertEqual({str(Path(path).parent) for path in libraries},
                         {f"{node.command[1]}{TOP}/lib"})
        self.assertIn(str(node.pid), run("pgrep", "--exact", "metaStore").split())
        self.assertNotIn(b"\0LD_", b"\0" + (process / "environ").read_bytes())

    def test_a_mixed_cluster_with_names_and_tls_computes_the_same(self):
        nodes = self.start_mixed_cluster()
        for writer in nodes:
            result = call(writer, "EVAL", SCRIPT, 1, writer.name)
            self.assertIn(b"caught", result)
            self.assertEqual([call(node, "GET", writer.name) for node in nodes], [result] * 3)
        self.assertEqual(len({call(node, "DEBUG DIGEST") for node in nodes}), 1)
        for node in nodes[:2]:
            self.assert_self_contained(node)
        # The two that remain have a quorum only if they reach each other.
        self.servers.kill(nodes[2])
        for node in nodes[:2]:
            self.await_writes(node)

    def test_a_damaged_node_restarts_within_its_process(self):
        nodes = self.start_mixed_cluster()
        damage.fill(nodes)
        for node in nodes[:2]:
            damage.damage_value(node, "table:77")
            with self.assertRaises(damage.AWAY):
                damage.scrub(node)
                until(lambda: call(node, "PING") is None, "the restart")
            damage.await_repair(node)
            self.assertIn("restarting", node.output.read_text())
            self.assertTrue(damage.has_all_values(node))
            self.assertEqual(info(node, "server")["process_id"], node.pid)
            self.assert_self_contained(node)

    def test_a_backup_is_restored_at_start(self):
        source = self.start_mixed_cluster()[2]
        call(source, "SET key saved")
        self.assertEqual(ask(source.port, "SAVE"), "+OK")
        for root in self.roots:
            node = self.launch(root, root.name, "--restore-from", source.data / "backup",
                               "--cluster", f"http://{HOST}:{self.servers.ports(1)[0]}")
            self.await_writes(node)
            self.assertEqual(call(node, "GET key"), b"saved")

    def test_the_tools_resolve_names_and_find_the_systems_cas(self):
        node = self.launch(self.roots[0], "node", "--tls-http", "yes", "--tls-auth-clients", "no")
        self.await_writes(node)
        bundles = ("etc/ssl/certs/ca-certificates.crt", "etc/pki/tls/certs/ca-bundle.crt")
        for root, bundle in zip(self.roots, bundles):
            def status(name):
                return subprocess.run(
                    ["chroot", root, "/link", "status", "--url",
                     f"https://{name}:{node.http_port}"], capture_output=True, text=True,
                    env={"PATH": os.environ["PATH"]})

            self.assertIn("certificate", status(IN_DNS).stderr)
            write(root / bundle, Path(self.certificate).read_text())
            for name in (IN_DNS, IN_HOSTS):
                done = status(name)
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


class ServiceTest(ServersCase):
    def test_the_manuals_commands_give_a_service(self):
        machine = machines.Machine("old", {"old": "10.78.0.1"}, os.environ["OLD_ROOT"],
                                   self.servers.directory,
                                   self.enterContext(contextlib.ExitStack()))

        def shell(command):
            return machine.run(command, user="root").stdout.strip()

        until(lambda: shell("systemctl is-active multi-user.target"),
              ignoring=subprocess.CalledProcessError)
        unpack(machine.root / "opt/metastore")
        page = (ROOT / "docs/operating/installing.md").read_text()
        commands = re.search(r"^sudo ln -s .*?(?=^```)", page, re.M | re.S)[0]
        shell("set -e; cd /opt/metastore\n" + commands.replace("sudo ", ""))
        # This returns only after the main process has reported that it is ready.
        shell("timeout 120 systemctl start metastore")
        pid = shell("systemctl show --value -p MainPID metastore")
        self.assertEqual(shell(f"cat /proc/{pid}/comm"), "metaStore")
        shell("systemctl reload metastore; . /checks/common.sh; eventually +OK ask 6379 'SET k v'")
        self.assertEqual(shell("systemctl show --value -p MainPID metastore"), pid)
        shell("systemctl stop metastore")
        self.assertEqual(shell("systemctl show --value -p Result metastore"), "success")


if __name__ == "__main__":
    machines.enter_private_network()
    unittest.main()
