"""Shared by the tests of backups and of object storage."""

import random

import servers
from support.cases import ServersCase
from support.clients import connect
from support.nodes import launch_and_wait
from support.programs import checked_tool
from support.waiting import until
from support.web import page

TIMEOUT_S = 60


def url(node):
    return f"redis://{servers.HOST}:{node.port}"


def has_alarm(node, name):
    return f'metastore_alarm{{name="{name}"}} 1' in page(node, "/-/metrics")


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
    client.dbsize()  # a read makes a follower catch up
    applied = client.info("raft")["raft_applied_index"]
    until(lambda: client.info("persistence")["log_archive_index"] >= applied)


def await_backup(node):
    until(lambda: connect(node).info("persistence")["scheduled_backup_last_time"])


class BackupCase(ServersCase):
    def setUp(self):
        super().setUp()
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

    def tool(self, *arguments, **options):
        return checked_tool(*arguments, timeout_s=TIMEOUT_S, **options)

    def restore(self, *arguments, **options):
        self.restores += 1
        name = f"restored-{self.restores}"
        (peer,) = self.servers.ports(1)
        self.tool("restore", *arguments, "--data-dir", self.directory / name,
                  "--peer-url", f"http://{servers.HOST}:{peer}", **options)
        return self.start_restored(name)

    def start_restored(self, name, extra=()):
        """Checks that the node accepts writes, and returns a client."""
        node = launch_and_wait(self.servers, name, *extra)
        self.assertEqual(connect(node, db=15).incr("written"), 1)
        return connect(node)

    def refused_restore(self, *arguments):
        target = self.directory / "refused"
        message = self.tool("restore", *arguments, "--data-dir", target, code=1)
        self.assertFalse(target.exists())
        return message

    def position_of(self, pattern, source=None):
        return self.tool("log", "--from", source or self.store, "--match", pattern).split()[0]
