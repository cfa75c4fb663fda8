"""Upgrades three nodes of 0.8.0 by the commands of CHANGELOG.md (`make upgrade-test`).

The nodes have neither `defaults` nor `cluster-secret`, and reach each other at addresses that are
not loopback. A restart with another binary takes the place of `apt install`.
"""

import contextlib
import os
import re
import socket
import subprocess
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import redis

from nodes import Nodes, check, released_binary
from servers import HOST, REPLY_TIMEOUT_S, ROOT, end_on_signals, metastore_binary
from support import private_network
from support.waiting import PATIENCE_S, until

STEPS = dict(re.findall(r"^#### (.*)\n(?:[^#\n].*\n|\n)*?```sh\n#.*\n((?:[^`].*\n)+)```",
                        (ROOT / "CHANGELOG.md").read_text(), re.M))
HOSTS = [f"10.0.0.{number}" for number in range(1, 5)]
PASSWORD = "the-password"
SECRET_VALUE = "only for those who can log in"
WRITES_PER_STEP = 50
NEEDS_A_RETRY = re.compile("CLUSTERDOWN|UNKNOWNOUTCOME")


class ChangelogTest(unittest.TestCase):
    def setUp(self):
        self.running = self.enterContext(Nodes())
        self.urls = [f"http://{host}:{port}" for host, port in zip(HOSTS, self.running.ports(4))]
        self.login = {}
        self.clients_are_remote = True
        self.acknowledged = 0

    def launch(self, name, binary, index, *lines):
        port, http_port = self.running.ports(2)
        config = self.running.directory / f"{name}.conf"
        config.write_text("".join(f"{line}\n" for line in (
            f"bind {HOST} {HOSTS[index]}", f"redis-port {port}", f"port {http_port}", *lines)))
        command = [binary, "--config", config, "--data-dir", self.running.directory / name]
        return self.running._start(name, list(map(str, command)), port, http_port)

    def call(self, node, *command, host=HOST):
        with redis.Redis(host, node.port, socket_timeout=REPLY_TIMEOUT_S, decode_responses=True,
                         single_connection_client=True, **self.login) as client:
            return client.execute_command(*command)

    def as_client(self, index, *command):
        return self.call(self.nodes[index], *command,
                         host=HOSTS[index] if self.clients_are_remote else HOST)

    def until(self, condition, what):
        def logs():
            return "".join(f"\n{node.name}:\n{node.log_tail()}" for node in self.running.all)

        return until(condition, what, ignoring=redis.RedisError, poll_s=0.05, explain=logs)

    def found(self, *lines):
        self.nodes = [self.launch(f"node{index + 1}", released_binary(), index, f"id {index + 1}",
                                  f"cluster {','.join(self.urls[:3])}", *lines)
                      for index in range(3)]
        for index in range(3):
            self.until(lambda: self.as_client(index, "SET", "secret", SECRET_VALUE), "a write")

    def append(self, number):
        """Returns the length of the list. The token makes it safe to try another node."""
        for index in range(number, number + 3):
            try:
                return self.as_client(index % 3, "ONCE", number, "RPUSH", "numbers", number)
            except redis.AuthenticationError:
                raise
            except redis.ConnectionError:
                continue
            except redis.ResponseError as error:
                self.assertRegex(str(error), NEEDS_A_RETRY)

    def write_until(self, done):
        while not done.wait(0.005):
            number = self.acknowledged + 1
            self.assertEqual(until(lambda: self.append(number)), number)
            self.acknowledged = number

    @contextlib.contextmanager
    def load(self):
        done = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            self.writer = pool.submit(self.write_until, done)
            try:
                yield
            finally:
                done.set()
            self.writer.result()

    def assert_every_node_has_every_write(self):
        wanted = self.acknowledged + WRITES_PER_STEP
        until(lambda: self.acknowledged >= wanted or self.writer.done())
        if self.writer.done():
            self.writer.result()
        for index in range(3):
            self.assertEqual(self.as_client(index, "LRANGE", "numbers", 0, wanted - 1),
                             [str(number + 1) for number in range(wanted)])

    def restart(self, index, binary):
        node = self.nodes[index]
        self.running.stop([node])
        self.assertEqual(node.process.returncode, 0, node.log_tail())
        self.nodes[index] = self.running._start(node.name, [binary, *node.command[1:]], node.port,
                                                node.http_port)

    def run_line(self, line, node):
        for old, new in (("sudo ", ""), ("PASSWORD", PASSWORD), ("12380", str(node.http_port)),
                         ("redis-cli", f"redis-cli -p {node.port}"),
                         ("/etc/metastore/metastore.conf", node.command[2])):
            line = line.replace(old, new)
        environment = {"PATH": os.environ["PATH"]}
        if self.login:
            environment["REDISCLI_AUTH"] = PASSWORD
        done = subprocess.run(["bash", "-eo", "pipefail", "-c", line], env=environment, text=True,
                              capture_output=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, f"{line}\n{done.stdout}{done.stderr}")

    def follow(self, title, indexes=range(3)):
        for index in indexes:
            for line in STEPS[title].splitlines():
                if "apt install" in line:
                    self.restart(index, released_binary() if "./previous/" in line
                                 else metastore_binary())
                else:
                    self.run_line(line, self.nodes[index])
            self.assert_every_node_has_every_write()

    def lead(self, index):
        node = self.nodes[index]
        self.until(lambda: self.call(node, "INFO", "raft")["raft_role"] == "leader"
                   or self.call(node, "RAFT", "TRANSFER", index + 1), "a leadership transfer")
        self.assert_every_node_has_every_write()

    def upgrade(self):
        """Old and new nodes lead in turn. The last node returns to 0.8.0 once all have left it."""
        for index in range(3):
            self.lead(index)
            self.follow("Upgrade each node", [index])
            self.lead(index)
        self.follow("Roll a node back", [2])
        self.lead(2)
        self.follow("Upgrade each node", [2])
        self.follow("Finish the upgrade", [1])
        self.follow("Remove the option")

    def restart_each_node(self):
        for index in range(3):
            self.restart(index, metastore_binary())
            self.until(lambda: self.as_client(index, "GET", "secret"), "the restarted node")
            self.assert_every_node_has_every_write()

    def members(self):
        return len(self.call(self.nodes[0], "RAFT", "MEMBERS"))

    def joining(self):
        return f"join {self.urls[0]}", f"peer-url {self.urls[3]}"

    def taking_the_added_place(self):
        return "id 4", "join yes", f"cluster {','.join(self.urls)}"

    def assert_refused(self, name, binary, lines):
        stranger = self.launch(name, binary, 3, *lines)
        self.until(lambda: "refuses this node" in stranger.output.read_text(), "a refusal")
        self.assert_every_node_has_every_write()
        self.running.stop([stranger])
        files = [path for path in stranger.data.rglob("*") if path.is_file()]
        self.assertEqual([path for path in files if SECRET_VALUE.encode() in path.read_bytes()], [])

    def assert_strangers_get_nothing(self):
        """It leaves member 4 added and empty."""
        for node in self.nodes:
            self.until(lambda: self.call(node, "INFO", "diagnosis")["peers_need_secret"],
                       "the end of the upgrade")
        binaries = {"new": metastore_binary(), "old": released_binary()}
        for age, binary in binaries.items():
            self.assert_refused(f"{age}-joiner", binary, self.joining())
            self.assertEqual(self.members(), 3)
        self.call(self.nodes[0], "RAFT", "ADD", 4, self.urls[3])
        for age, binary in binaries.items():
            self.assert_refused(f"{age}-impostor", binary, self.taking_the_added_place())

    def assert_admitted(self, *lines):
        node = self.launch("newcomer", metastore_binary(), 3, *lines)
        self.assertEqual(self.until(lambda: self.call(node, "GET", "secret"), "the newcomer"),
                         SECRET_VALUE)
        self.assertTrue(any(SECRET_VALUE.encode() in path.read_bytes()
                            for path in (node.data / "raft").iterdir()))
        self.assertEqual(self.members(), 4)

    def assert_intact(self):
        self.running.stop(self.nodes)
        for node in self.nodes:
            check(metastore_binary(), node.data)
        print(f"{self.acknowledged} writes acknowledged, none lost or repeated")

    def test_with_requirepass(self):
        self.login = {"password": PASSWORD}
        self.found(f"requirepass {PASSWORD}")
        with self.load():
            self.upgrade()
            self.assert_strangers_get_nothing()
            self.assert_admitted(*self.taking_the_added_place(), f"requirepass {PASSWORD}")
            self.restart_each_node()
        self.assert_intact()

    def test_with_a_password_from_acl_setuser(self):
        self.login = {"username": "default", "password": PASSWORD}
        self.found()
        with self.load():
            self.follow("Set a password", [0])
            self.upgrade()
            self.assert_strangers_get_nothing()
            self.assert_admitted(*self.taking_the_added_place(), f"join-password {PASSWORD}")
            self.restart_each_node()
        self.assert_intact()

    def test_without_a_password_and_with_clients_on_loopback(self):
        self.clients_are_remote = False
        self.found()
        with self.load():
            self.upgrade()
            self.restart_each_node()
            self.assert_strangers_get_nothing()
        with socket.create_connection((HOSTS[0], self.nodes[0].port), REPLY_TIMEOUT_S) as remote:
            self.assertRegex(remote.recv(100), b"^-DENIED")
        self.assert_intact()

    def test_a_node_that_is_added_midway_admits_old_members_and_no_stranger(self):
        self.login = {"password": PASSWORD}
        self.found(f"requirepass {PASSWORD}")
        with self.load():
            self.follow("Upgrade each node", [0])
            self.lead(1)
            self.assert_admitted(*self.joining(), f"requirepass {PASSWORD}")
            newcomer = self.running.all[-1]
            self.follow("Upgrade each node", [1])
        # The third member dies for good, so the upgrade is never finished.
        self.running.stop([self.nodes[2]])
        stranger = self.launch("impostor", released_binary(), 2, "id 3", "join yes",
                               f"cluster {','.join(self.urls)}")
        self.until(lambda: all(f"node {id} refuses this node: it has not proved"
                               in stranger.output.read_text() for id in (1, 2, 4)), "the refusals")
        self.assertEqual(self.until(lambda: self.call(newcomer, "GET", "secret"), "the newcomer"),
                         SECRET_VALUE)

    def test_a_cluster_that_stays_open(self):
        self.found()
        with self.load():
            self.follow("Or stay open")
            self.upgrade()
            self.assert_admitted(*self.joining())
            self.restart_each_node()
        self.assert_intact()


if __name__ == "__main__":
    if not private_network.enter():
        sys.exit("This test needs a network namespace. Run it as root, or allow user namespaces.")
    for host in HOSTS:
        subprocess.run(["ip", "address", "add", f"{host}/32", "dev", "lo"], check=True)
    end_on_signals()
    unittest.main()
