"""Upgrades a cluster from the previous release, and back, by docs/operating/upgrading.md. Then runs
each section of docs/operating/runbook.md. The commands of both pages run unchanged."""

import contextlib
import itertools
import pathlib
import re
import shlex
import shutil
import tempfile
import threading
import unittest

import redis

from counting_client import KEYS, CountingClient
from machines import DIRECTORY, MAY_HAVE_FINDINGS, Machine, enter_private_network
from servers import ROOT, end_on_signals
from support.programs import run
from support.versions import newest_machine_version
from support.waiting import until

FIRST = ["host1", "host2", "host3"]
SHARD = ["host4", "host5", "host6"]
UNAVAILABLE = (redis.RedisError, OSError, KeyError)


def sections():
    """Maps each heading to its blocks: where to run them, and their lines."""
    page = "".join((ROOT / "docs/operating" / name).read_text()
                   for name in ("upgrading.md", "runbook.md"))
    found = {title: re.findall(r"^```sh\n# On (.*?)\n(.*?)^```", text, re.S | re.M)
             for title, text in re.findall(r"^## (.*?)\n(.*?)(?=^## |\Z)", page, re.S | re.M)}
    assert sum(map(len, found.values())) == page.count("```sh")
    return {title: blocks for title, blocks in found.items() if blocks}


class RunbookTest(unittest.TestCase):
    def setUp(self):
        self.cleanup = self.enterContext(contextlib.ExitStack())
        self.directory = pathlib.Path(
            self.cleanup.enter_context(tempfile.TemporaryDirectory(dir=DIRECTORY)))
        self.volume = self.directory / "volume"
        self.volume.mkdir()
        run("mount", "-t", "tmpfs", "tmpfs", self.volume)
        self.cleanup.callback(run, "umount", self.volume)
        self.addresses = (f"10.78.0.{i}" for i in itertools.count(1))
        self.hosts, self.machines, self.unused = {}, {}, set(sections())
        self.boot(FIRST)
        (released,) = (DIRECTORY / "released").glob("*.deb")
        for name, machine in self.machines.items():
            for folder in ("opt", "home/admin/previous"):
                (machine.root / folder).mkdir(exist_ok=True)
                shutil.copy(released, machine.root / folder)
            self.shell(name, f"sudo apt install -y /opt/{released.name} curl redis-tools")
        self.shell("host1", "metaStore init host1 host2 host3 --backup-dir /mnt/backup")
        for name in FIRST:
            self.shell(name, f"scp -rp host1:cluster/{name} . && sudo {name}/install.sh && "
                       f"rm -r {name} && sudo systemctl enable --now --no-block metastore")
        self.home = self.machines["host1"].root / "home/admin"
        self.client = self.cleanup.enter_context(CountingClient(
            self.hosts, self.home / "cluster/ca.crt", self.text("cluster/password"), hidden=SHARD))
        self.await_writes()

    def text(self, name):
        return (self.home / name).read_text().strip()

    def boot(self, names):
        self.hosts.update({name: next(self.addresses) for name in names})
        for name in names:
            self.machines[name] = Machine(
                name, self.hosts, DIRECTORY / "root", self.directory / self.hosts[name],
                self.cleanup, options=[f"--bind={self.volume}:/mnt/backup"])
        for name in names:
            self.machines[name].connect()
        self.publish_names()

    def publish_names(self):
        for machine in self.machines.values():
            machine.write_names(self.hosts)

    def lose(self, names):
        for name in names:
            self.machines.pop(name).power_off()
            del self.hosts[name]

    def journals(self):
        return "".join(f"\n{name}:\n" + machine.run("journalctl -o cat -n 25 -u metastore",
                                                    user="root", check=False).stdout
                       for name, machine in self.machines.items())

    def shell(self, name, line):
        print(f"{name}$ {line}", flush=True)
        done = self.machines[name].run(f"timeout 300 sh -c {shlex.quote(line)}", check=False)
        if "metaStore " in line:
            print(done.stdout, end="", flush=True)
        if done.returncode != 0:
            self.fail(done.stdout + self.journals())
        return done.stdout

    def follow(self, title, new=()):
        print(f"\n{title}", flush=True)
        self.unused.discard(title)
        position = None
        for where, lines in sections()[title]:
            names = {"every node": list(self.machines), "each new machine": new}.get(where, [where])
            for name, line in itertools.product(names, lines.splitlines()):
                output = self.shell(name, line.replace("POSITION", str(position)))
                if "metaStore log" in line:
                    position = re.search(r"^(\S+) .*FLUSHALL", output, re.M)[1]

    def await_writes(self):
        before = self.client.counts()
        until(lambda: all(count > before[key] for key, count in self.client.counts().items()),
              explain=lambda: f"{self.client.failures[-3:]}{self.journals()}")

    def await_archive(self, host):
        applied = self.client.call("INFO", "raft", host=host)["raft_applied_index"]
        until(lambda: self.client.call("INFO", host=host)["log_archive_index"] >= applied)

    def doctor(self):
        done = self.machines["host1"].run("sudo metaStore doctor", check=False)
        findings = set(re.findall(r"^FIX +(\w+)", done.stdout, re.M))
        return done.stdout, done.returncode < 2 and findings <= MAY_HAVE_FINDINGS

    def verify(self, may_lose=lambda key, number: False):
        self.await_writes()
        missing = until(lambda: [self.client.missing()], ignoring=UNAVAILABLE)[0]
        for key, numbers in missing.items():
            self.assertEqual([number for number in numbers if not may_lose(key, number)], [], key)
        until(lambda: self.doctor()[1], explain=lambda: self.doctor()[0] + self.journals())
        print(f"{sum(self.client.counts().values())} acknowledged writes are present; "
              f"{len(self.client.failures)} requests failed.", flush=True)
        self.client.failures.clear()
        return missing

    def without_failures(self, title):
        self.follow(title)
        self.await_writes()
        self.assertEqual(self.client.failures, [])
        self.verify()

    def switch_password(self):
        """As an application would, during the overlap."""
        def new_one_works():
            other = CountingClient(self.hosts, self.client.ca_file, self.text("new-password"))
            return all(other.call("PING", host=host) for host in self.hosts) and other.password

        self.client.password = until(new_one_works, ignoring=UNAVAILABLE)

    def rotate_password(self):
        old = CountingClient(self.hosts, self.client.ca_file, self.client.password)
        threading.Thread(target=self.switch_password, daemon=True).start()
        self.without_failures("Rotate the password")
        for host in self.hosts:
            with self.assertRaisesRegex(redis.RedisError, "invalid username-password"):
                old.call("PING", host=host)

    def replace(self, name):
        self.lose([name])
        self.boot([name])
        self.follow("Replace a machine", new=[name])
        self.verify()

    def add_removed_node(self):
        self.client.call("RAFT", "REMOVE", 2)
        until(lambda: self.machines["host2"].run(
            "sudo systemctl show -P ExecMainStatus metastore").stdout == "3\n")
        self.follow("Replace a node's data")
        self.verify()

    def shrink_and_grow(self):
        self.follow("Remove machines")
        self.lose(FIRST[1:])
        self.await_writes()
        self.boot(FIRST[1:])
        self.follow("Add machines", new=FIRST[1:])
        self.verify()

    def lose_majority(self):
        with self.client.lock:
            self.client.call("DBSIZE")  # The survivor now has every acknowledged write.
            self.lose(FIRST[1:])
            self.follow("Recover from a lost majority")
        self.boot(FIRST[1:])
        self.follow("Replace a machine", new=FIRST[1:])
        self.verify()

    def change_address(self):
        machine = self.machines["host9"] = self.machines.pop("host3")
        del self.hosts["host3"]
        self.hosts["host9"] = next(self.addresses)
        machine.move("host9", self.hosts["host9"])
        self.publish_names()
        self.follow("Change an address")
        self.verify()

    def restore(self):
        with self.client.lock:
            before = {number for numbers in self.client.acknowledged.values() for number in numbers}
            self.client.call("FLUSHALL")
        self.await_archive("host1")
        self.follow("Restore to a point in time")
        self.assertTrue(self.verify(may_lose=lambda key, number: number not in before))

    def add_shard(self):
        self.boot(SHARD)
        self.follow("Add a shard", new=SHARD)
        self.verify()
        keys = self.client.call("KEYS", "*", host="host4")
        self.assertTrue(0 < len(keys) < len(KEYS))
        return keys

    def restore_shard(self, keys):
        with self.client.lock:
            archived = {number for key in keys for number in self.client.acknowledged[key]}
        self.await_archive("host4")
        self.lose(SHARD)
        self.boot(SHARD)
        self.follow("Restore a lost shard", new=SHARD)
        self.verify(may_lose=lambda key, number: key in keys and number not in archived)

    def upgrade(self):
        def version():
            return self.client.call("INFO", "raft")["raft_state_machine_version"]

        released = version()
        for title in ("Rolling upgrade", "Rolling back", "Rolling upgrade"):
            self.shell("host1", "sudo rm -f before-upgrade.msb")
            self.follow(title)
            self.verify()
            self.assertEqual(version(), released)
        self.without_failures("Finishing the upgrade")
        until(lambda: version() == newest_machine_version())

    def test_the_page(self):
        self.upgrade()
        self.without_failures("Renew the certificates")
        self.rotate_password()
        self.without_failures("Rotate the cluster secret")
        self.add_removed_node()
        self.replace("host2")
        self.lose_majority()
        self.shrink_and_grow()
        self.change_address()
        self.restore()

        keys = self.add_shard()
        self.without_failures("Rotate the link secret")
        self.replace("host2")
        self.restore_shard(keys)
        self.without_failures("Rotate the cluster secret")
        for name in self.machines:
            self.assertNotRegex(self.shell(name, "sudo cat /etc/metastore/metastore.conf"),
                                "restore-|//host3")
        self.follow("Remove a shard")
        self.lose(SHARD)
        self.verify()

        keys = self.add_shard()
        self.lose(SHARD)
        self.follow("Give up a lost shard")
        self.verify(may_lose=lambda key, number: key in keys)
        self.assertEqual(self.unused, set())


if __name__ == "__main__":
    enter_private_network()
    end_on_signals()
    unittest.main()
