"""A cluster's whole life by the manual, under a client that checks every acknowledged write.

It starts as one node, grows to three, loses each disk in turn, gains a shard, loses each disk of
both shards in turn, and shrinks again. Hosts are loopback addresses with a directory each.
tests/first_day/runbook_test.py runs the runbook's other commands too, under systemd.
"""

import itertools
import os
import re
import shlex
import shutil
import subprocess
import threading
import unittest

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

import servers
from support.cases import ServersCase
from support.programs import spawn
from support.waiting import until

FIRST = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
SHARD = ["127.0.0.4", "127.0.0.5", "127.0.0.6"]
KEYS = [f"list:{i}" for i in range(8)]
REFUSALS = (redis.RedisError, OSError)


def lines_of(page, title):
    text = (servers.ROOT / "docs/operating" / page).read_text()
    section = re.search(rf"^## {title}\n(.*?)(?=^## |\Z)", text, re.S | re.M)[1]
    return "".join(re.findall(r"^```sh\n#.*?\n(.*?)^```", section, re.S | re.M)).splitlines()


class Life:
    """The steps. A subclass says how its kind of operator takes each."""

    def setUp(self):
        super().setUp()
        self.root = self.servers.directory
        self.port, self.peer_port, self.http_port = self.servers.ports(3)
        self.nodes, self.commands, self.clients = {}, {}, {}
        self.acknowledged = {key: [] for key in KEYS}
        self.wrong = []
        (self.root / "bin").mkdir()
        (self.root / "bin/metaStore").symlink_to(servers.metastore_binary())
        self.environment = {**os.environ, "PATH": f"{self.root}/bin:{os.environ['PATH']}"}

    def localized(self, line):
        line = re.sub(r"host(\d)", r"127.0.0.\1", line.removeprefix("sudo "))
        line = re.sub(r"(?<=//)[abc](?=:)|(?<= )[abc](?= )",
                      lambda name: FIRST["abc".index(name[0])], line)
        line = line.replace("redis-cli ", f"redis-cli -p {self.port} ")
        return line.replace(":12379", f":{self.peer_port}").replace(":6379", f":{self.port}")

    def shell(self, line):
        done = subprocess.run(self.localized(line), shell=True, cwd=self.root, text=True,
                              env=self.environment, capture_output=True, timeout=120)
        self.assertEqual(done.returncode, 0, f"{line}\n{done.stdout}{done.stderr}{self.logs()}")

    def logs(self):
        return "".join(f"\n{path.name}:\n{path.read_text()[-2500:]}"
                       for path in sorted(self.root.glob("*.log")))

    def start(self, host, command=None):
        self.commands[host] = command or self.commands[host]
        (self.root / host).mkdir(exist_ok=True)
        with open(self.root / f"{host}.log", "ab") as log:
            self.nodes[host] = spawn(self, self.commands[host], cwd=self.root / host, stdout=log,
                                     stderr=log, env=self.environment)

    def kill(self, host):
        node = self.nodes.pop(host)
        node.kill()
        node.wait()

    def call(self, host, *command):
        if host not in self.clients:
            self.clients[host] = redis.Redis(host, self.port, socket_timeout=10,
                                             retry=Retry(NoBackoff(), 0), **self.login())
        try:
            return self.clients[host].execute_command(*command)
        except redis.ResponseError as error:
            moved = re.search(r"\d+ ([\d.]+):\d+$", str(error))
            if not moved:
                raise
        return self.call(moved[1], *command)

    def write(self, stopped):
        for number in itertools.count():
            if stopped.wait(0.005):
                return
            key, hosts = KEYS[number % len(KEYS)], list(self.nodes)
            # An empty group refuses keys until it is a shard.
            host = hosts[number // len(KEYS) % len(hosts)] if hosts else FIRST[0]
            try:
                length = self.call(host, "RPUSH", key, number)
            except REFUSALS:
                continue
            self.acknowledged[key].append(str(number).encode())
            if length < len(self.acknowledged[key]):
                self.wrong.append(f"{host} has only {length} elements in {key}")

    def verify(self, group):
        """Waits until the group is whole and takes writes, and reads all of them from each node."""
        def is_whole(host):
            members = str(self.call(host, "RAFT", "MEMBERS"))
            return members.count("voter") == len(group) and "learner" not in members

        before = {key: len(numbers) for key, numbers in self.acknowledged.items()}
        until(lambda: all(map(is_whole, group)), ignoring=REFUSALS, explain=self.logs)
        until(lambda: all(len(self.acknowledged[key]) > before[key] for key in KEYS),
              explain=self.logs)
        for host, key in zip(itertools.cycle(group), KEYS):
            expected = list(self.acknowledged[key])
            stored = until(lambda: [self.call(host, "LRANGE", key, 0, -1)], ignoring=REFUSALS)[0]
            self.assertEqual(stored, sorted(set(stored), key=int))
            self.assertLessEqual(set(expected), set(stored), f"{key} on {host}")
        self.assertEqual(self.wrong, [])

    def replace_each(self, group):
        for host in group:
            self.kill(host)
            shutil.rmtree(self.root / host / "data")
            self.start(host)
            until(lambda: self.call(host, "RAFT", "MEMBERS") and self.call(host, "DBSIZE"),
                  ignoring=REFUSALS, explain=self.logs)
            self.verify(group)

    def test_no_acknowledged_write_is_lost_and_no_node_answers_for_an_empty_cluster(self):
        self.found()
        stopped = threading.Event()
        writer = threading.Thread(target=self.write, args=[stopped])
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stopped.set)
        self.verify(FIRST[:1])
        self.grow()
        self.verify(FIRST)
        self.replace_each(FIRST)
        self.add_shard()
        self.verify(SHARD)
        self.replace_each(FIRST)
        self.replace_each(SHARD)
        self.remove_shard()
        for host in SHARD:
            self.kill(host)
        self.shrink()
        for host in FIRST[1:]:
            self.assertEqual(self.nodes.pop(host).wait(60), 3)
        self.verify(FIRST[:1])
        self.kill(FIRST[0])
        self.start(FIRST[0])
        self.verify(FIRST[:1])


class InitTest(Life, ServersCase):
    def login(self):
        return {"ssl": True, "ssl_ca_certs": self.root / "cluster/ca.crt",
                "password": (self.root / "cluster/password").read_text().strip()}

    def install(self, host):
        """What install.sh and systemd do."""
        own = self.root / host
        shutil.copytree(self.root / "cluster" / host, own)
        config = own / "metastore.conf"
        config.write_text(re.sub("/(etc|var/lib)/metastore", str(own), config.read_text()))
        self.start(host, ["metaStore", "--config", config])

    def follow(self, title, new=()):
        for line in lines_of("runbook.md", title):
            line = line.replace("/etc/metastore", "host1")
            line = line.replace("convert host4", "convert host4:6379")
            if "install.sh" in line:
                for host in new:
                    self.install(host)
            elif line.startswith("until curl"):
                self.shell(line.replace("12380", str(self.http_port)))
            elif not re.search(r"apt install|systemctl|\$\(hostname\)", line):
                self.shell(line)

    def found(self):
        self.environment["METASTORE_CONFIG"] = str(self.root / FIRST[0] / "metastore.conf")
        self.shell(f"metaStore init host1 --tls-port {self.port} --peer-port {self.peer_port} "
                   f"--http-port {self.http_port}")
        self.install(FIRST[0])

    def grow(self):
        self.follow("Add machines", new=FIRST[1:])

    def add_shard(self):
        self.follow("Add a shard", new=SHARD)

    def remove_shard(self):
        self.follow("Remove a shard")

    def shrink(self):
        self.follow("Remove machines")


class FlagsTest(Life, ServersCase):
    def login(self):
        return {"password": "secret"}

    def run_node(self, line):
        command = shlex.split(f"{self.localized(line)} --redis-port {self.port} "
                              f"--port {self.http_port}")
        self.start(command[command.index("--bind") + 1], command)

    def found(self):
        self.lines = lines_of("membership.md", "Growing from one node to three")
        self.run_node(self.lines[0])

    def grow(self):
        for line in self.lines[1:3]:
            self.run_node(line)
        self.verify(FIRST)
        self.kill(FIRST[0])
        self.run_node(self.lines[3])

    def add_shard(self):
        self.call(FIRST[0], "CONFIG", "SET", "cluster-enabled", "yes")
        cluster = ",".join(f"http://{host}:12379" for host in SHARD)
        for number, host in enumerate(SHARD, 1):
            self.run_node(f"metaStore --id {number} --bind {host} --requirepass secret --cluster "
                          f"{cluster} --cluster-enabled yes --cluster-slots assigned")
        until(lambda: self.call(SHARD[0], "DBSIZE") == 0, ignoring=REFUSALS, explain=self.logs)
        self.shell("metaStore shard convert host4:6379 --url redis://:secret@host1:6379")

    def remove_shard(self):
        self.shell("metaStore shard remove 1 --url redis://:secret@host1:6379")

    def shrink(self):
        (line,) = lines_of("membership.md", "Removing or replacing a node")
        self.shell(line)
        self.shell(line.replace("REMOVE 3", "REMOVE 2"))


if __name__ == "__main__":
    unittest.main()
