"""A TEMPORARY index expires with its documents, but only once no node has used it for its idle
time."""

import subprocess
import time
import unittest

import redis

import servers
from backup_support import BackupCase
from support.clients import connect
from support.waiting import by_role, until


def create(client, name, idle_s):
    client.execute_command("FT.CREATE", name, "TEMPORARY", idle_s, "PREFIX", 1, name + ":",
                           "SCHEMA", "n", "NUMERIC")
    client.hset(name + ":1", "n", 1)


def indexes(client):
    return {name.decode() for name in client.execute_command("FT._LIST")}


class TemporaryIndexTest(BackupCase):
    def test_only_the_index_that_no_node_uses_expires(self):
        nodes = by_role(self.servers.metastore(3))
        leader, follower, other = map(connect, nodes)
        for name in "queried", "scripted", "written", "thinned":
            create(leader, name, 3)
        leader.eval("for i = 1, 3000 do redis.call('HSET', 'thinned:' .. i, 'n', i) end", 0)
        remaining = iter(range(1, 3000))
        create(leader, "year", 365 * 86400)
        leader.execute_command("FT.ALIASADD", "alias", "queried")
        create(leader, "idle", 6)
        leader.execute_command("FT.ALTER", "idle", "SCHEMA", "ADD", "m", "NUMERIC")
        leader.eval("for i = 1, 1500 do redis.call('HSET', 'idle:' .. i, 'n', i) end", 0)
        leader.set("idle:string", 1)

        def is_idle_one_gone():
            self.assertEqual(follower.execute_command("FT.SEARCH", "alias", "*")[0], 1)
            other.eval("return redis.call('FT.AGGREGATE', 'scripted', '*')", 0)
            other.hset("written:1", "n", 2)
            self.assertEqual(other.delete(f"thinned:{next(remaining)}"), 1)
            return leader.keys("idle:*") == [b"idle:string"]

        until(is_idle_one_gone, poll_s=0.05)
        self.assertEqual(indexes(other), {"queried", "scripted", "written", "thinned", "year"})
        until(lambda: indexes(other) == {"year"} and other.dbsize() == 2)
        self.assertCountEqual(other.keys(), [b"idle:string", b"year:1"])
        self.servers.stop(nodes)
        subprocess.run([servers.metastore_binary(), "check", "--data-dir", nodes[0].data],
                       check=True, capture_output=True)

    def test_expiry_waits_for_a_member_that_is_down(self):
        leader, _, away = by_role(self.servers.metastore(3))
        client = connect(leader)
        self.servers.kill(away)
        create(client, "i", 1)
        time.sleep(4)
        self.assertEqual(indexes(client), {"i"})
        self.servers.restart(away)
        until(lambda: not indexes(client) and not client.exists("i:1"))

    def test_nothing_expires_while_the_cluster_is_read_only(self):
        client = connect(self.servers.metastore(1)[0])
        create(client, "i", 2)
        client.config_set("read-only", "yes")
        time.sleep(5)
        client.config_set("read-only", "no")
        self.assertEqual(client.execute_command("FT.SEARCH", "i", "*")[0], 1)
        until(lambda: not indexes(client))

    def test_a_standby_loses_the_documents_only_when_its_source_does(self):
        (node,) = self.servers.metastore(1, "source")
        source, standby = connect(node), connect(self.servers.metastore(1, "standby")[0])
        source.set("other", 1)
        standby.execute_command("REPLICAOF", servers.HOST, node.port)
        until(lambda: standby.exists("other"))
        create(source, "used", 2)
        create(source, "idle", 4)
        until(lambda: standby.exists("idle:1"))
        until(lambda: source.execute_command("FT.SEARCH", "used", "*")
              and not standby.exists("idle:1"))
        self.assertEqual(indexes(standby), {"used"})
        source.execute_command("FT.DROPINDEX", "used", "DD")
        until(lambda: standby.keys() == [b"other"])

    def test_it_needs_a_time_and_the_right_to_delete_the_documents(self):
        (node,) = self.servers.metastore(1)
        client = connect(node)
        for idle_s in 0, -1, "soon":
            self.assertRaisesRegex(redis.ResponseError, "positive", create, client, "i", idle_s)
        client.execute_command("ACL", "SETUSER", "u", "on", ">p", "+@all", "%R~*")
        reader = connect(node, username="u", password="p")
        self.assertRaisesRegex(redis.ResponseError, "read and write", create, reader, "i", 60)
        create(client, "i", 60)
        self.assertEqual(client.execute_command("FT.INFO", "i")[-2:], [b"temporary", 60])
        reader.execute_command("FT.DROPINDEX", "i")
        self.assertEqual(client.keys(), [b"i:1"])


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
