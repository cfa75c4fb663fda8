"""Runs the commands of docs/operating/first-day.md, unchanged, on three machines."""

import collections
import contextlib
import itertools
import json
import pathlib
import re
import shlex
import ssl
import subprocess
import tempfile
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import redis

from machines import BRIDGE, DIRECTORY, MAY_HAVE_FINDINGS, Machine, enter_private_network
from servers import ROOT, end_on_signals
from support.programs import run
from support.waiting import until

HOSTS = {"host1": "10.78.0.1", "host2": "10.78.0.2", "host3": "10.78.0.3"}
KEYS = {f"key:{i}": str(i) for i in range(1000)}


def sections():
    """Maps each heading to its commands: where to run each, and its line."""
    page = (ROOT / "docs/operating/first-day.md").read_text().replace("\\\n", "")
    found = {title: re.findall(r"^```sh\n# On (\w+)\n(.*?)^```", text, re.S | re.M)
             for title, text in re.findall(r"^## (.*?)\n(.*?)(?=^## |\Z)", page, re.S | re.M)}
    assert sum(map(len, found.values())) == page.count("```sh")
    return {title: [(host, line) for host, lines in blocks for line in lines.splitlines()]
            for title, blocks in found.items() if blocks}


def write_until_refused(client):
    """Returns the number of acknowledged writes."""
    for count in itertools.count():
        try:
            client.rpush("history", count)
            client.blpop("nothing", 0.05)
        except redis.RedisError:
            return client.llen("history")


class FirstDayTest(unittest.TestCase):
    def setUp(self):
        self.cleanup = self.enterContext(contextlib.ExitStack())
        self.writers = self.cleanup.enter_context(ThreadPoolExecutor())
        directory = pathlib.Path(
            self.cleanup.enter_context(tempfile.TemporaryDirectory(dir=DIRECTORY)))
        self.directory, self.unused = directory, sections()
        volume = directory / "volume"
        volume.mkdir()
        run("mount", "-t", "tmpfs", "tmpfs", volume)
        self.cleanup.callback(run, "umount", volume)
        self.machines = {
            name: Machine(name, {**HOSTS, "redis1": BRIDGE}, DIRECTORY / "root", directory,
                          self.cleanup, options=[f"--bind={volume}:/mnt/backup"]) for name in HOSTS}
        for machine in self.machines.values():
            machine.connect()
        self.bundle = self.machines["host1"].root / "home/admin/cluster"
        self.http = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def node(self, name):
        client = redis.Redis(HOSTS[name], password=(self.bundle / "password").read_text().strip(),
                             ssl=True, ssl_ca_certs=str(self.bundle / "ca.crt"), socket_timeout=30,
                             decode_responses=True)
        self.addCleanup(client.connection_pool.disconnect)
        return client

    def await_cluster(self):
        for name in HOSTS:
            until(lambda: self.node(name).dbsize() >= 0 and "backup_age_s" in
                  self.node(name).info("diagnosis"), ignoring=(redis.RedisError, ssl.SSLError))

    def prometheus(self, route):
        with self.http.open(f"http://{HOSTS['host3']}:9090/api/v1/{route}") as response:
            return json.load(response)["data"]

    def follow(self, title):
        """Returns the output of the section's commands."""
        output = ""
        for host, line in self.unused.pop(title):
            print(f"{host}$ {line}", flush=True)
            done = self.machines[host].run(f"timeout 300 sh -c {shlex.quote(line)}", check=False)
            if "metaStore " in line:
                print(done.stdout, flush=True)
            findings = set(re.findall(r"^FIX +(\w+)", done.stdout, re.M))
            self.assertLessEqual(findings, MAY_HAVE_FINDINGS)
            self.assertEqual(done.returncode, 1 if findings else 0, done.stdout)
            output += done.stdout
        return output

    def start_redis(self):
        process = self.cleanup.enter_context(subprocess.Popen(
            ["redis-server", "--bind", BRIDGE, "--requirepass", "PASSWORD", "--save", "",
             "--dir", self.directory], stdout=subprocess.DEVNULL))
        self.cleanup.callback(process.kill)
        source = redis.Redis(BRIDGE, password="PASSWORD")
        until(lambda: source.mset(KEYS), ignoring=redis.ConnectionError)
        return source

    def test_the_page(self):
        per_machine = collections.Counter(host for host, _ in self.unused["Start the nodes"])
        self.assertLessEqual(max(per_machine.values()), 5)
        self.follow("Start the nodes")
        self.await_cluster()
        self.follow("Check the cluster")
        self.assertIn("hello", self.follow("Prove that you can restore").splitlines())
        self.follow("Monitor")

        writer = self.writers.submit(write_until_refused, self.start_redis())
        self.follow("Optional: move in the data of a Redis")
        written = writer.result(timeout=60)
        self.assertGreater(written, 0)
        self.assertEqual(self.unused, {})

        for name, machine in self.machines.items():
            self.assertEqual(self.node(name).mget(KEYS), list(KEYS.values()))
            self.assertEqual(self.node(name).lrange("history", 0, -1),
                             [str(i) for i in range(written)])
            self.assertIn("denied", machine.run("cat /etc/metastore/node.key", check=False).stdout)
        with self.assertRaises(redis.AuthenticationError):
            redis.Redis(HOSTS["host1"], ssl=True, ssl_ca_certs=str(self.bundle / "ca.crt")).get("k")

        until(lambda: [target["health"] for target in self.prometheus("targets")["activeTargets"]]
              == ["up"] * 3, ignoring=OSError)
        self.assertTrue(self.prometheus("rules")["groups"])

        first = self.machines["host1"]
        applied = self.node("host1").info("raft")["raft_applied_index"]
        until(lambda: self.node("host1").info()["log_archive_index"] >= applied)
        first.run("sudo metaStore check --from /mnt/backup")

        first.run("sudo systemctl kill --signal=KILL metastore")
        until(lambda: first.run("sudo systemctl show -P NRestarts metastore").stdout == "1\n",
              ignoring=subprocess.CalledProcessError)
        self.await_cluster()
        self.assertTrue(self.node("host1").config_rewrite())

        # The script can be repeated, but does not turn one node into another.
        first.run("sudo cluster/host1/install.sh")
        refused = first.run("sudo cluster/host2/install.sh", check=False)
        self.assertIn("the key of another node", refused.stdout)
        first.run("sudo systemctl stop metastore")
        self.assertIn("success", first.run("sudo systemctl show -P Result metastore").stdout)


if __name__ == "__main__":
    enter_private_network()
    end_on_signals()
    unittest.main()
