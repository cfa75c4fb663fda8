"""Runs the commands of docs/operating/first-day.md, unchanged, on three machines."""

import collections
import contextlib
import itertools
import json
import pathlib
import re
import ssl
import subprocess
import tempfile
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import redis

from machines import BRIDGE, DIRECTORY, MAY_HAVE_FINDINGS, Machine, enter_private_network
from servers import ROOT, end_on_signals
from support.waiting import until

HOSTS = {"host1": "10.78.0.1", "host2": "10.78.0.2", "host3": "10.78.0.3"}
KEYS = {f"key:{i}": str(i) for i in range(1000)}


def commands():
    page = (ROOT / "docs/operating/first-day.md").read_text().replace("\\\n", "")
    blocks = re.findall(r"^```sh\n# On (\w+)\n(.*?)^```", page, re.S | re.M)
    assert len(blocks) == page.count("```sh")
    return [(host, line) for host, lines in blocks for line in lines.splitlines()]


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
        source = self.cleanup.enter_context(subprocess.Popen(
            ["redis-server", "--bind", BRIDGE, "--requirepass", "PASSWORD", "--save", "",
             "--dir", directory], stdout=subprocess.DEVNULL))
        self.cleanup.callback(source.kill)
        self.source = redis.Redis(BRIDGE, password="PASSWORD")
        until(lambda: self.source.mset(KEYS), ignoring=redis.ConnectionError)
        self.machines = {name: Machine(name, {**HOSTS, "redis1": BRIDGE}, DIRECTORY / "root",
                                       directory, self.cleanup) for name in HOSTS}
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

    def follow_the_page(self):
        for host, line in commands():
            if line.startswith(("metaStore migrate", "metaStore doctor")):
                self.await_cluster()
            print(f"{host}$ {line}", flush=True)
            done = self.machines[host].run(line, check=False)
            if line.startswith("metaStore"):
                print(done.stdout, flush=True)
            findings = set(re.findall(r"^FIX +(\w+)", done.stdout, re.M))
            # The page leaves it to the reader to take the backups off the data disk.
            self.assertLessEqual(findings, MAY_HAVE_FINDINGS | {"backup"})
            self.assertEqual(done.returncode, 1 if findings else 0, done.stdout)

    def test_the_page(self):
        per_machine = collections.Counter(host for host, _ in commands())
        self.assertLessEqual(max(per_machine.values()), 5)
        writer = self.writers.submit(write_until_refused, self.source)
        self.follow_the_page()
        written = writer.result(timeout=60)
        self.assertGreater(written, 0)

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
        first.run("sudo metaStore check --from /var/lib/metastore/backup")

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
