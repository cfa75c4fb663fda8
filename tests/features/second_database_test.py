"""Commands that name a second database have their effect on every path that imports data."""

import itertools
import unittest

from import_support import REDIS_8, VALKEY, StandbyCase, progress
from servers import HOST, end_on_signals
from support.clients import address, pipeline, run, script, transaction
from support.programs import tool
from support.resp import encode
from support.waiting import until

IN_SCRIPT = """for _, line in ipairs(ARGV) do
  local words = {}
  for word in line:gmatch('%S+') do words[#words + 1] = word end
  redis.call(unpack(words))
end"""


def renamed(*names):
    """Redis propagates a renamed command under its new name, which makes its keys stale."""
    return [word for name in names for word in ("--rename-command", name, "NEW" + name)]


def rounds(append="APPEND", copy="COPY", move="MOVE", swaps=True):
    """Batches that write a key and take it to another database, in transactions and in scripts."""
    names = (f"{{t}}{i}" for i in itertools.count())
    uses = [copy + " {key} {key}-to DB {to} REPLACE", copy + " {key} {key} REPLACE DB {to}",
            move + " {key} {to};SELECT {to};SETRANGE {key} 3 moved",
            copy + " {key} {key}-1 DB 3 DB {to};SELECT {to};RENAME {key}-1 {key}-2;"
            + move + " {key}-2 {db}"]
    late_uses = [copy + " {key} {key}-to DB {to} REPLACE;FLUSHDB", "SWAPDB {db} {to}",
                 "FLUSHALL;SET {key} new;" + move + " {key} {to}"] if swaps else []
    for use in uses + late_uses:
        commands = []
        for (db, to), in_script in itertools.product([(1, 0), (0, 1), (1, 2)], (False, True)):
            lines = (f"SELECT {{to}};SET {{key}}-to old;SELECT {{db}};{append} {{key}} new;"
                     + use).format(key=next(names), db=db, to=to).split(";")
            commands += [("EVAL", IN_SCRIPT, 1, "{t}", *lines)] if in_script else transaction(
                *lines)
        yield commands


class SecondDatabaseTest(StandbyCase):
    def write(self, server, commands):
        replies = pipeline(server, commands)
        flat = [each for reply in replies for each in (reply if type(reply) is list else [reply])]
        self.assertEqual([each for each in flat if isinstance(each, str)], [])

    def check_live_import(self, source, batches, *flags):
        for commands in batches:
            self.write(source, commands)
            self.await_sync(source)
            self.assert_same(source, *flags)
        self.assertGreater(progress(self.node)["recopied_keys"], 0)
        self.assertEqual(progress(self.node)["snapshots"], 1)

    def test_a_live_import_follows_stale_keys(self):
        source = self.redis(*renamed("APPEND"), binary=REDIS_8)
        self.follow(source)
        self.await_sync(source)
        self.check_live_import(source, rounds(append="NEWAPPEND"))

    def test_a_merged_source_renames_them(self):
        source = self.redis(*renamed("COPY", "MOVE"), "--cluster-enabled", "yes", "--cluster-port",
                            *self.servers.ports(1), "--cluster-databases", 4, binary=VALKEY)
        run(source, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        until(lambda: b"state:ok" in run(source, "CLUSTER", "INFO"))
        self.follow(source, "CLUSTER")
        self.await_sync(source)
        self.check_live_import(source, rounds(copy="NEWCOPY", move="NEWMOVE", swaps=False),
                               "--source-cluster")

    def test_a_destination_that_cannot_be_stored_stops_a_live_import(self):
        run(self.node, "CONFIG", "SET", "change-stream", "changes")
        source = self.redis(*renamed("APPEND"), "--databases", 32)
        for commands, cause in [
                ("MOVE a 20", "'MOVE a' in database 0"),
                ("MULTI;NEWAPPEND a x;COPY a b DB 16;EXEC", "'COPY a' in database 0"),
                ("SWAPDB 0 20", "'SWAPDB 0' in database 0"),
                ("SELECT 1;SET changes 1;MOVE changes 0", "the name of the change stream")]:
            script(source, "FLUSHALL;SET a 1")
            self.follow(source, "FLUSH")
            self.await_sync(source)
            script(source, commands)
            self.await_alarm("import_failed", cause)
            self.assertEqual(run(self.node, "GET", "a"), b"1")

    def test_a_renamed_command_with_such_a_destination_stops_it_too(self):
        source = self.redis(*renamed("COPY", "MOVE"), "--databases", 32)
        for command, db in (("NEWMOVE a", 20), ("NEWCOPY a b DB", 16)):
            script(source, "FLUSHALL;SET a 1")
            self.follow(source, "FLUSH")
            self.await_sync(source)
            script(source, f"{command} {db}")
            self.await_alarm("import_failed", f"keys in database {db}")
            self.assertEqual(run(self.node, "GET", "a"), b"1")

    def test_standbys_follow(self):
        (cluster,) = self.servers.metastore(1, "second")
        standbys = [self.standby(), cluster]
        run(cluster, "REPLICAOF", HOST, self.node.port)
        self.await_standby(cluster)
        first = self.stream_id()
        for commands in rounds():
            self.write(self.node, commands)
            for standby in standbys:
                self.assert_follows(standby)
        self.assertEqual(self.stream_id(), first)

    def load(self, path, *flags, code=0):
        result = tool("import", path, "--url", address(self.node), *flags)
        self.assertEqual(result[0], code, result[1])
        return result[1]

    def test_an_aof_is_replayed(self):
        source = self.redis("--appendonly", "yes", "--appendfsync", "always")
        for commands in reversed(list(rounds())):
            self.write(source, commands)
        self.load(self.servers.directory / source.name / "appendonlydir")
        self.assert_same(source)

    def test_skipping_unsupported_keys_never_leaves_an_old_value(self):
        path = self.servers.directory / "appendonly.aof"
        for commands in ("SELECT 16;SET a new;COPY a k DB 0 REPLACE", "MOVE k 16", "SWAPDB 0 16",
                         "SELECT 16;SET a new;MOVE a 0", "NEWSWAPDB 0 1", "NEWFLUSHDB ASYNC"):
            path.write_bytes(encode("SET k old", *commands.split(";")))
            self.assertIn("import an RDB file", self.load(path, "--skip-unsupported", code=1))
        path.write_bytes(encode("TS.ADD series 1 1", "MOVE series 1"))
        self.assertIn('key "series" of database 1', self.load(path, "--skip-unsupported"))


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
