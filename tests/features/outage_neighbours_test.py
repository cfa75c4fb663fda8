"""What an outage of a node's storage means for its peers, its clients and its supervisor."""

import contextlib
import shutil
import socket
import ssl
import subprocess
import unittest
from pathlib import Path

from backup_support import has_alarm
from servers import HOST, metastore_binary
from outage_support import PATIENCE_S, OutageTestCase, await_service, filled, until
from support import outages
from support.certificates import self_signed
from support.clients import Client, info, run
from support.damage import VALUES
from support.nodes import preload_library
from support.outages import OutageServers
from support.waiting import leader_of
from support.web import http_status, readiness

WAITING_REQUESTS = (
    b"GET blob:3\r\n",
    b"EVAL_RO \"return redis.call('GET', KEYS[1])\" 1 blob:4\r\n",
    b"MULTI\r\nGET blob:5\r\nEXEC\r\n",
    b"GET blob:6\r\nPING\r\nCLIENT ID\r\n" * 2000,
)


def begin_outage(servers, node):
    servers.begin_outage(node, "syncs")
    until(node, lambda: has_alarm(node, "storage_unavailable"), "the alarm")


class PeersTest(OutageTestCase):
    def test_no_other_member_may_stop_and_none_hands_over_to_it(self):
        with OutageServers() as servers:
            nodes = filled(servers, 3)
            leader = leader_of(nodes)
            away, other = (node for node in nodes if node is not leader)
            for node in nodes:
                until(node, lambda: http_status(node, "/-/may-stop") == 200, "the catch-up")
            begin_outage(servers, away)
            for node in (leader, other):
                until(node, lambda: http_status(node, "/-/may-stop") == 503, "a refusal")
            # The leader's report of who is behind reaches each member at its own time.
            until(away, lambda: http_status(away, "/-/may-stop") == 200, "the permission")
            self.assertEqual(run(leader, "RAFT TRANSFER"), b"OK")
            until(other, lambda: http_status(other, "/-/leader") == 200, "the transfer")

    def test_a_short_outage_of_a_follower_leaves_no_trace(self):
        with OutageServers() as servers:
            nodes = filled(servers, 3)
            leader = leader_of(nodes)
            away = next(node for node in nodes if node is not leader)
            begin_outage(servers, away)
            until(leader, lambda: http_status(leader, "/-/may-stop") == 503, "a refusal")
            servers.end_outage(away)
            until(leader, lambda: http_status(leader, "/-/may-stop") == 200, "the permission")
            self.assert_unharmed(away)

    def test_the_leader_of_an_idle_cluster_gives_up_leadership(self):
        def check(servers, kind):
            nodes = filled(servers, 3)
            leader = leader_of(nodes)
            others = [node for node in nodes if node is not leader]
            servers.begin_outage(leader, kind)
            until(others[0], lambda: any(http_status(node, "/-/leader") == 200 for node in others),
                  "another leader")
            self.assertIn("its storage is unavailable", outages.log_of(leader))
            for node in others:
                until(node, lambda: http_status(node, "/-/may-stop") == 503, "a refusal")
                await_service(node)

        self.for_each(outages.KINDS, check)


class ClientsTest(OutageTestCase):
    def test_clients_that_leave_free_their_places_on_every_port(self):
        def check(servers, threads):
            certificate, key = self_signed(servers.directory)
            (tls_port,), path = servers.ports(1), str(servers.directory / "socket")
            (node,) = servers.metastore(extra=[
                "--io-threads", threads, "--scrub-rate", "0", "--unixsocket", path,
                "--tls-port", str(tls_port), "--tls-cert-file", certificate,
                "--tls-key-file", key, "--tls-auth-clients", "no"])
            run(node, "SET expiring 1 EX 1000")
            outages.fill_and_settle([node])
            descriptors = Path(f"/proc/{node.pid}/fd")
            context = ssl.create_default_context(cafile=certificate)
            context.check_hostname = False

            def sockets():
                return sum(fd.is_socket() for fd in descriptors.iterdir())

            def connect(port):
                if port == path:
                    (client := socket.socket(socket.AF_UNIX)).connect(path)
                    return client
                client = socket.create_connection((HOST, port))
                return context.wrap_socket(client) if port == tls_port else client

            requests = [(port, request) for port in (node.port, tls_port, path)
                        for request in WAITING_REQUESTS]
            requests += [(node.http_port, b"GET /blob:7 HTTP/1.1\r\nHost: localhost\r\n\r\n" * n)
                         for n in (1, 1000)]
            begin_outage(servers, node)
            with Client(node, timeout_s=PATIENCE_S) as patient:
                patient.send("GET blob:3")
                before = until(node, sockets, "the count")
                with contextlib.ExitStack() as clients:
                    for port, request in requests * 25:
                        clients.enter_context(connect(port)).sendall(request)
                    until(node, lambda: info(node, "stats")["pending_disk_reads"] > 256, "a queue")
                until(node, lambda: info(node, "default")["connected_clients"] == 2, "free places")
                until(node, lambda: sockets() <= before + 1, "closed sockets")
                self.assertIn("used_memory", info(node, "default"))
                self.assertTrue(has_alarm(node, "storage_unavailable"))
                self.assertEqual((readiness(node), http_status(node, "/-/live")), (503, 200))
                servers.end_outage(node)
                self.assertEqual(patient.read(), VALUES["blob:3"])
            await_service(node)
            until(node, lambda: info(node, "default")["pending_disk_reads"] == 0, "idle readers")

        self.for_each(("1", "8"), check)


class ExitCodeTest(unittest.TestCase):
    def test_a_start_that_cannot_read_a_file_is_repeated(self):
        with OutageServers() as servers:
            root = servers.directory.resolve()
            certificate, key = self_signed(root)
            shutil.copy(certificate, root / "ca")
            for folder in ("conf.d", "cas", "logs"):
                (root / folder).mkdir()
            texts = {
                "conf": f"include conf.d/*.conf\ninclude beside\naclfile {root}/acl\n"
                        f"tls-port {servers.ports(1)[0]}\ntls-cert-file {certificate}\n"
                        f"tls-key-file {key}\ntls-ca-cert-file {root}/ca\n"
                        f"tls-ca-cert-dir {root}/cas\nlogfile {root}/logs/new/log\n",
                "conf.d/a.conf": "maxclients 100\n", "beside": "timeout 5\n",
                "acl": "user someone on nopass\n", "secret": "a-secret-that-is-long-enough\n"}
            files = [*texts, "certificate", "key", "ca"]
            for name in files:
                # Each file is valid without its second page.
                with open(root / name, "a") as file:
                    file.write(texts.get(name, "") + "\n" * 5000)

            def start(outage, *subcommand):
                (switch := root / "switch").unlink(missing_ok=True)
                switch.symlink_to(outage)
                return subprocess.run(
                    [metastore_binary(), *subcommand, "--config", root / "conf",
                     "--data-dir", root / "data"],
                    env={"LD_PRELOAD": str(preload_library("storage_outage")),
                         "STORAGE_OUTAGE": str(switch),
                         "METASTORE_CLUSTER_SECRET_FILE": str(root / "secret")},
                    capture_output=True, text=True, timeout=PATIENCE_S)

            checked = start("none", "check-config")
            self.assertEqual(checked.returncode, 0, checked.stderr)
            cells = [(kind, name) for kind in ("all", "sectors", "tail") for name in files]
            for kind, name in cells + [("all", "conf.d"), ("all", "cas"), ("all", "logs")]:
                with self.subTest(kind=kind, file=name):
                    started = start(f"{kind} {root / name}")
                    self.assertIn("Input/output error", started.stderr)
                    self.assertEqual(started.returncode, 1)
            (root / "key").unlink()
            self.assertEqual(start("none").returncode, 2)


if __name__ == "__main__":
    unittest.main()
