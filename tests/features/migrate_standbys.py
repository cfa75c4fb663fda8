"""Standbys and `migrate --rollback` with Valkey, TLS, a slow link and another cluster."""

import unittest

from import_support import REDIS_8, VALKEY, compare
from migrate_support import RollbackCase, refuses_writes
from servers import HOST, end_on_signals
from support.certificates import self_signed
from support.clients import info, run, script
from support.relay import Relay
from support.waiting import until


class WayBackTest(RollbackCase):
    def check(self, master, source, target, *flags, standby):
        run(master, "SET", "old", 1)
        load = self.load([master])
        self.migrate(source, *flags, *["--standby"] * standby, target=target)
        load.add(self.node)
        self.write_to_cluster()
        output = self.migrate(source, *flags, "--rollback", target=target)
        self.assertEqual("copying its data" in output, not standby, output)
        self.assert_back(load, [master])
        self.assertEqual(script(master, "EXISTS old;LLEN l;FCALL one 0"), [0, 2, 1])
        self.assertEqual(info(master, "stats")["unexpected_error_replies"], 0)

    def check_valkey(self, standby):
        self.binary = VALKEY
        master, replica = self.replicated(1)
        script(master, "HSET fields f v;HEXPIRE fields 900 FIELDS 1 f")
        (sentinel,) = self.sentinels(1, master, replicas=1)
        self.check(master, sentinel, self.node, standby=standby)
        self.assertGreater(run(master, "HTTL", "fields", "FIELDS", 1, "f")[0], 0)
        until(lambda: compare(master, replica)[0] == 0)

    def test_valkey_as_a_standby(self):
        self.check_valkey(standby=True)

    def test_valkey_by_a_copy(self):
        self.check_valkey(standby=False)

    def check_tls(self, binary, standby):
        cert, key = self_signed(self.servers.directory, name="a", alt_names=f"IP:{HOST}")
        files = ["--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert]
        old_port, new_port = self.servers.ports(2)
        (self.node,) = self.servers.metastore(1, "tls", ["--tls-port", str(new_port), *files])
        if binary:
            master = self.redis("--tls-port", old_port, "--tls-replication", "yes", *files,
                                binary=binary)
        else:
            (master,) = self.servers.metastore(1, "old", ["--tls-port", str(old_port), *files])
        for server in (master, self.node):
            run(server, "ACL", "SETUSER", "mover", "on", ">s3cret", "+@all", "~*", "&*")
        flags = [word for side in ("source", "target")
                 for name, path in (("cacert", cert), ("cert", cert), ("key", key))
                 for word in (f"--{side}-{name}", path)]
        source, target = (f"rediss://mover:s3cret@{HOST}:{port}" for port in (old_port, new_port))
        self.check(master, source, target, *flags, standby=standby)

    def test_redis_with_tls_as_a_standby(self):
        self.check_tls(REDIS_8, standby=True)

    def test_valkey_with_tls_as_a_standby(self):
        self.check_tls(VALKEY, standby=True)

    def test_a_cluster_with_tls_as_a_standby(self):
        self.check_tls(None, standby=True)

    def test_tls_by_a_copy(self):
        self.check_tls(REDIS_8, standby=False)

    def behind(self, server):
        link = self.stack.enter_context(Relay(round_trip_s=0.05, bytes_per_s=1e6))
        return link.forward(0, server.port)

    def check_slow_link(self, standby):
        master = self.redis("--rdbcompression", "no", "--repl-backlog-size", "32mb")
        run(master, "DEBUG", "POPULATE", 2000, "key", 1000)
        self.check(master, self.behind(master), self.behind(self.node), standby=standby)

    def test_a_standby_behind_a_slow_link(self):
        self.check_slow_link(standby=True)

    def test_a_copy_through_a_slow_link(self):
        self.check_slow_link(standby=False)

    def test_a_rollback_whose_standby_lags_leaves_the_cluster_in_charge(self):
        master = self.redis()
        gate = self.gate(self.node)
        self.migrate(master, "--standby", target=gate)
        gate.allowance = 0
        script(self.node, "INCR n;INCR n")
        self.assertIn("--max-pause ran out",
                      self.migrate(master, "--rollback", "--max-pause", 1, code=1))
        self.assertEqual(run(self.node, "INCR", "n"), 3)
        gate.allowance = float("inf")
        self.migrate(master, "--rollback")
        self.assertFalse(refuses_writes(master))
        self.assertEqual(run(master, "GET", "n"), b"3")


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
