"""How a node finds its ID and its peer address, and when it may stop."""

import contextlib
import pathlib
import socket
import subprocess
import sys
import threading
import unittest

import servers
from starting_support import StartingCase
from support.clients import alarm, connect
from support.nodes import flag
from support.programs import spawn
from support.waiting import until
from support.web import http_status

FAST = ("--election-timeout", "400")
CHART = ("--replace-empty-member", "yes", *FAST)


class UnlistedNodeTest(StartingCase):
    def unlisted(self, cluster, *flags):
        (port,) = self.servers.ports(1)
        return self.launch(f"extra-{port}", "--cluster", cluster,
                           "--peer-listen", f"{servers.HOST}:{port}", *flags)

    def test_it_founds_nothing_next_to_a_single_node(self):
        (node,) = self.servers.metastore(extra=FAST)
        for flags in (CHART, ("--require-all-founders", "no"), ()):
            extra = self.unlisted(flag(node, "--cluster"), *flags)
            self.assert_refused(extra, 2, "another node answers")
            self.assertFalse(extra.data.exists())

    def test_it_does_not_replace_node_1_while_that_is_down(self):
        first, *_ = self.servers.metastore(3, extra=CHART)
        self.servers.stop([first])
        extra = self.unlisted(flag(first, "--cluster"), *CHART)
        self.await_log(extra, "does not lead to it")
        self.await_voter(self.servers.restart(first))
        self.assert_refused(extra, 2, "another node answers")

    def test_member_1_needs_no_id_on_a_shared_host(self):
        urls = self.peer_urls(2)
        self.await_log(self.launch("first", "--cluster", ",".join(urls)), "node 1 of cluster")

    def test_member_1_needs_no_id_behind_a_port_mapping(self):
        (inner,) = self.servers.ports(1)
        outer = self.enterContext(socket.create_server((servers.HOST, 0)))

        def forward_first_frames():
            while outer.fileno() >= 0:
                with contextlib.suppress(OSError), outer.accept()[0] as caller:
                    with socket.create_connection((servers.HOST, inner)) as target:
                        target.sendall(caller.recv(4096))
                        target.recv(4096)

        threading.Thread(target=forward_first_frames, daemon=True).start()
        node = self.launch("mapped", "--cluster", "http://%s:%d" % outer.getsockname(),
                           "--peer-listen", f"{servers.HOST}:{inner}", *CHART)
        self.await_voter(node)

    def test_a_sole_member_whose_url_does_not_reach_it_needs_its_id(self):
        (url,) = self.peer_urls(1)
        self.await_log(self.unlisted(url), "set id or peer-url")
        for flags in (("--id", 1), ("--require-all-founders", "no")):
            self.await_voter(self.unlisted(url, *flags, *FAST))


class ReusedAddressTest(StartingCase):
    def test_a_node_at_the_address_of_another_clusters_member_fails_no_probe(self):
        gone, *others = self.servers.metastore(3, extra=FAST)
        self.servers.stop([gone])
        port = flag(gone, "--cluster").split(",")[0].rsplit(":", 1)[1]
        stranger = self.launch("stranger", "--cluster", f"http://localhost:{port}",
                               "--peer-listen", f"{servers.HOST}:{port}")
        self.await_voter(stranger)
        for node in others:
            self.await_log(node, "instead of its member")
        for node in (stranger, *others):
            self.assertEqual(alarm(node, "two_histories"), "")
            until(lambda: http_status(node, "/-/ready") == 200)


class JoinTest(StartingCase):
    def test_a_configured_id_is_used_unless_it_is_taken(self):
        (first,) = self.servers.metastore(extra=FAST)
        join = ("--join", flag(first, "--cluster"), "--peer-url", self.peer_urls(1)[0], *FAST)
        self.assert_refused(self.launch("taken", *join, "--id", 1), 1, "node 1 is a member at")
        node = self.launch("fifth", *join, "--id", 5)
        self.await_voter(node)
        self.await_log(node, "node 5 of cluster")


class OwnMachineTest(StartingCase):
    """Each node has its own /etc/hosts, and a network with only a loopback interface."""

    ENTER = """
import os, subprocess, sys
sys.path.insert(0, sys.argv[1])
from support import private_network
os.environ[private_network.INSIDE] = "1"
private_network.enter()
for name in ("hosts", "nsswitch.conf"):
    subprocess.run(["mount", "--bind", f"{sys.argv[2]}/{name}", f"/etc/{name}"], check=True)
os.execv(sys.argv[3], sys.argv[3:])
"""

    def start(self, name, hosts, *flags):
        (self.directory / "hosts").write_text(
            "127.0.0.1 localhost\n127.0.1.1 a\n127.0.1.2 near\n192.0.2.2 b\n192.0.2.3 c\n")
        (self.directory / "nsswitch.conf").write_text("hosts: files\n")
        prefix = ["unshare", "--map-root-user", "--mount", "--net", sys.executable, "-c",
                  self.ENTER, servers.ROOT / "tests", self.directory]
        cluster = ("--cluster", ",".join(f"http://{host}:12379" for host in hosts))
        return self.launch(name, *(cluster if hosts else ()), *flags, prefix=prefix)

    def listens_everywhere(self, node):
        self.await_log(node, "serving Redis clients")
        rows = [line.split() for path in pathlib.Path(f"/proc/{node.pid}/net").glob("tcp*")
                for line in path.read_text().splitlines()]
        (address,) = (row[1] for row in rows if row[3] == "0A" and row[1].endswith(":305B"))
        return int(address.split(":")[0], 16) == 0

    def test_a_name_on_loopback_does_not_hide_the_peer_port(self):
        node = self.start("listed", ["b", "a", "c"])
        self.assertTrue(self.listens_everywhere(node))
        self.await_log(node, "a is a loopback address on this machine")
        self.servers.stop([node])
        node.output.unlink()
        self.assertTrue(self.listens_everywhere(self.start("listed", [])))

    def test_a_cluster_on_one_machine_stays_on_loopback_with_a_warning(self):
        node = self.start("local", ["a", "near"], "--id", 1, "--bind", "a")
        self.assertFalse(self.listens_everywhere(node))
        for option in ("bind", "peer-listen"):
            self.await_log(node, f"give {option} an address")

    def test_a_machine_that_is_not_listed_does_not_start(self):
        node = self.start("unlisted", ["b", "c"])
        self.assert_refused(node, 2, "cannot tell which entry of cluster")
        self.assertFalse(node.data.exists())


class PreStopTest(StartingCase):
    @staticmethod
    def route(node):
        return f"http://{servers.HOST}:{node.http_port}/-/may-stop"

    def may_stop(self, node):
        status = http_status(node, "/-/may-stop", timeout_s=None)
        self.assertIn(status, (200, 503))
        return status == 200

    def hook(self, node, stop_file="absent"):
        script = servers.ROOT / "deploy/helm/metastore/files/pre-stop.sh"
        command = ["sh", "-x", script, self.route(node), "0", self.servers.directory / stop_file]
        return spawn(self, command, text=True, stderr=subprocess.PIPE)

    def test_the_hook_waits_while_another_member_is_down(self):
        down, *others = self.servers.metastore(3, extra=FAST)
        connect(down).config_set("requirepass", "word")
        until(lambda: all(map(self.may_stop, others)))
        self.servers.kill(down)
        until(lambda: not any(map(self.may_stop, others)))
        until(lambda: "has to wait: node 1 (" in others[0].log_tail())
        hook = self.hook(others[0])
        self.assertIn("+ sleep 1\n", hook.stderr)
        self.assertEqual(self.hook(down).wait(60), 0)
        released = self.hook(others[1], "stop")
        self.assertIn("+ sleep 1\n", released.stderr)
        (self.servers.directory / "stop").touch()
        self.assertEqual(released.wait(60), 0)
        self.assertIsNone(hook.poll())
        down = self.servers._start(down.name, down.command, down.port, down.http_port)
        self.assertEqual(hook.wait(60), 0)
        for node in (down, others[1]):
            self.servers.kill(node)
        until(lambda: self.may_stop(others[0]))


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
