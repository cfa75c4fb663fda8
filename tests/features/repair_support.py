"""A sharded cluster whose shards a test backs up, restores and attaches again."""

import shutil

from support.cases import ServersCase
from support.programs import cli
from support.shards import Sharded, tag_in

LOW, HIGH = tag_in(0, 99), tag_in(16000, 16383)


class RepairCase(ServersCase):
    SHARDS = 2

    def setUp(self):
        super().setUp()
        self.cluster = Sharded(self.servers, self.SHARDS)
        self.backup = self.servers.directory / "nightly"

    def node(self, shard):
        return self.cluster.groups[shard][0]

    def start(self, shard):
        self.cluster.groups[shard] = [self.servers.restart(self.node(shard))]

    def succeed(self, *args):
        done = cli(*args)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def take_backup(self):
        self.succeed("backup", "--url", self.cluster.url(), "--output", self.backup)

    def restore(self, shard):
        self.servers.kill(self.node(shard))
        shutil.rmtree(self.node(shard).data)
        self.succeed("restore", "--from", self.backup, "--shard", shard, "--data-dir",
                     self.node(shard).data)
        self.start(shard)

    def attach(self, shard, to, *flags):
        return self.succeed("shard", "attach", self.cluster.url(shard), "--url",
                            self.cluster.url(to), *flags)

    def assert_undamaged(self, shard):
        self.servers.stop([self.node(shard)])
        self.succeed("check", "--data-dir", self.node(shard).data)
