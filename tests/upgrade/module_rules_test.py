"""A cluster of RELEASED_METASTORE (0.3.0) keeps its JSON rules until `module-rules` is set."""

import unittest

import nodes
import servers
from checks import output_of
from support.clients import address, connect
from support.programs import cli
from support.shards import Sharded, tag_in
from support.waiting import until

BINARY = servers.metastore_binary()
SHIPPED = servers.ROOT / "conf/metastore.conf"


def doctor(node):
    return cli("doctor", "--url", address(node), timeout_s=120).stdout


class ModuleRulesTest(unittest.TestCase):
    def setUp(self):
        self.running = self.enterContext(nodes.Nodes())
        self.config = self.running.directory / "metastore.conf"
        self.config.write_text(SHIPPED.read_text())

    def assert_follows(self, node, rules, key="k"):
        client = connect(node)
        self.assertEqual(client.config_get("module-rules"), {"module-rules": rules})
        client.delete(key)
        client.execute_command("JSON.MERGE", key, "$", '{"a":null}')
        self.assertEqual(client.execute_command("JSON.GET", key),
                         b"{}" if rules == "0.3.0" else b'{"a":null}')

    def test_a_new_cluster_follows_redis_with_or_without_a_declaration(self):
        node = self.running.single(BINARY, self.running.directory / "new")
        self.assert_follows(node, "redis-8.8")
        self.assertNotIn("module-rules", doctor(node))
        node.command += ["--module-rules", "redis-8.8"]
        node = self.running.replace(node, BINARY)
        del node.command[-2:]
        self.assert_follows(self.running.replace(node, BINARY), "redis-8.8")

    def test_reads_keep_the_old_rules_until_the_last_member_is_upgraded(self):
        cluster = self.running.released(3, "old")
        line = "JSON.GET id $[?(@==12345678901234567891)]"
        new = self.running.replace(cluster[0], BINARY)
        self.assertEqual(servers.ask(new.port, "JSON.SET id $ [12345678901234567891]", 30), "+OK")
        self.assertIn("[1.2345678901234567e19]", servers.ask(new.port, line, 30))
        for node in cluster[1:]:
            self.running.replace(node, BINARY)
        until(lambda: servers.ask(new.port, "JSON.SET id $ [12345678901234567891]", 30) == "+OK"
              and "[12345678901234567891]" in servers.ask(new.port, line, 30))
        self.assert_follows(new, "0.3.0")

    def test_the_shipped_file_a_rewrite_and_a_restore_keep_the_old_rules(self):
        (node,) = self.running.released(1, "old")
        node.command += ["--config", str(self.config)]
        node = self.running.replace(node, BINARY)
        self.assert_follows(node, "0.3.0")
        self.assertRegex(doctor(node), r"ok +modules.*module-rules redis-8\.8")
        connect(node).config_rewrite()
        self.assertNotRegex(self.config.read_text(), r"(?m)^module-rules")

        backup, restored = (self.running.directory / name for name in ("backup.msb", "restored"))
        output_of([BINARY, "backup", "--url", address(node), "--output", backup])
        output_of([BINARY, "restore", "--from", backup, "--peer-url", nodes.PEER_URL,
                   "--data-dir", restored])
        self.assert_follows(self.running.single(BINARY, restored), "0.3.0")

        connect(node).config_set("module-rules", "redis-8.8")
        self.assert_follows(self.running.replace(node, BINARY), "redis-8.8")

    def test_an_added_shard_takes_the_rules_of_the_cluster(self):
        (node,) = self.running.released(1, "old", ["--cluster-enabled", "yes"])
        cluster = Sharded(self.running, first_group=[self.running.replace(node, BINARY)])
        cluster.move(0, 99, 1)
        self.assert_follows(cluster.live(1), "0.3.0", tag_in(0, 99))
        connect(cluster.live(0)).config_set("module-rules", "redis-8.8")
        self.assert_follows(cluster.live(1), "redis-8.8", tag_in(0, 99))


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
