"""Shared by the tests of backups and of object storage."""

import random
import subprocess
import unittest
import urllib.request

import redis

import servers
from waiting import until

TIMEOUT_S = 60


def connect(node, **options):
    return redis.Redis(servers.HOST, node.port, socket_timeout=TIMEOUT_S, **options)


def url(node):
    return f"redis://{servers.HOST}:{node.port}"


def has_alarm(node, name):
    with urllib.request.urlopen(f"http://{servers.HOST}:{node.http_port}/-/metrics") as response:
        return f'metastore_alarm{{name="{name}"}} 1' in response.read().decode()


def fill(client, seed):
    """Writes every type, values that go to blob files, and commands with random effects."""
    generator = random.Random(seed)
    batch = client.pipeline(transaction=False)
    for number in range(8):
        batch.set(f"blob:{seed}:{number}", generator.randbytes(100_000))
    members = {f"{seed}:{number}": number for number in range(300)}
    batch.hset("hash", mapping=members).zadd("zset", members).rpush("list", *members)
    batch.sadd("set", *members).spop("set", 50).xadd("stream", {"seed": seed})
    batch.set(f"ttl:{seed}", 1, ex=3600)
    batch.eval("return redis.call('INCRBY', KEYS[1], math.random(1000))", 1, "script")
    batch.execute()


def contents(client):
    return {key: (hash(client.dump(key)), client.execute_command("PEXPIRETIME", key))
            for key in client.keys()}


def await_archive(node):
    client = connect(node)
    client.get("barrier")
    applied = client.info("raft")["raft_applied_index"]
    until(lambda: client.info("persistence")["log_archive_index"] >= applied)


def await_backup(node):
    until(lambda: connect(node).info("persistence")["scheduled_backup_last_time"])


class BackupCase(unittest.TestCase):
    def setUp(self):
        self.servers = self.enterContext(servers.Servers())
        self.directory = self.servers.directory
        self.store = self.directory / "store"
        self.restores = 0

    def start_archiving(self, count=1, extra=(), name="node"):
        nodes = self.servers.metastore(count, name, [
            "--backup-dir", str(self.store), "--log-archive", "yes",
            "--log-archive-interval", "100", *extra])
        for node in nodes:
            await_backup(node)
        return nodes

    def tool(self, *arguments, code=0, **options):
        """Runs a subcommand and returns all that it printed."""
        done = subprocess.run([servers.metastore_binary(), *map(str, arguments)], text=True,
                              capture_output=True, timeout=TIMEOUT_S, **options)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def restore(self, *arguments, **options):
        self.restores += 1
        name = f"restored-{self.restores}"
        (peer,) = self.servers.ports(1)
        self.tool("restore", *arguments, "--data-dir", self.directory / name,
                  "--peer-url", f"http://{servers.HOST}:{peer}", **options)
        return self.start_restored(name)

    def start_restored(self, name, extra=()):
        """Checks that the node accepts writes, and returns a client."""
        port, http = self.servers.ports(2)
        command = [servers.metastore_binary(), "--data-dir", str(self.directory / name),
                   "--redis-port", str(port), "--port", str(http), *extra]
        node = self.servers.restart(servers.Server(name, None, port, http, None, command))
        self.assertEqual(connect(node, db=15).incr("written"), 1)
        return connect(node)

    def refused_restore(self, *arguments):
        target = self.directory / "refused"
        message = self.tool("restore", *arguments, "--data-dir", target, code=1)
        self.assertFalse(target.exists())
        return message

    def position_of(self, pattern, source=None):
        return self.tool("log", "--from", source or self.store, "--match", pattern).split()[0]
