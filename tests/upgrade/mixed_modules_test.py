"""Nothing of the modules reaches the log while a member still runs RELEASED_METASTORE."""

import unittest

import nodes
import servers
from module_source import Source, filter_of_a, rdb_file
from support.clients import address
from support.programs import tool
from support.waiting import leader_of, until

NEEDS_UPGRADE = "state-machine version 10: upgrade all members first"


def ask(node, line):
    return servers.ask(node.port, line, 30)


def import_file(node, data):
    return tool("import", "-", "--url", address(node), input=data)[1]


class MixedClusterTest(unittest.TestCase):
    def test_modules_appear_when_the_last_member_is_upgraded(self):
        running = self.enterContext(nodes.Nodes())
        cluster = running.released(3)
        binary = servers.metastore_binary()
        users = running.directory / "users.acl"
        users.write_text("")
        cluster[0].command += ["--aclfile", str(users)]
        cluster[:2] = [running.replace(node, binary) for node in cluster[:2]]
        new, old = cluster[0], cluster[2]
        data = rdb_file({"f": filter_of_a()})

        self.assertEqual(ask(new, "MODULE LIST"), "*0")
        for rules in ("+@json", "(~a -@bloom)", "+bf.add"):
            self.assertIn(NEEDS_UPGRADE, ask(new, f"ACL SETUSER u {rules}"))
        users.write_text("user u +@search\n")
        self.assertIn(NEEDS_UPGRADE, ask(new, "ACL LOAD"))
        for node in (new, old):
            self.assertIn(NEEDS_UPGRADE + ". Nothing was imported", import_file(node, data))

        while leader_of(cluster) is old:
            cluster[2] = old = running.replace(old, nodes.released_binary())
        for snapshot in (data, rdb_file({})):
            with Source(snapshot, "BF.ADD f a") as source:
                self.assertEqual(ask(new, f"REPLICAOF {servers.HOST} {source.port}"), "+OK")
                until(lambda: NEEDS_UPGRADE in ask(new, "INFO replication"))
                self.assertEqual(ask(new, "REPLICAOF NO ONE FORCE"), "+OK")
        self.assertEqual([ask(node, "DBSIZE") for node in cluster], [":0"] * 3)

        running.replace(old, binary)
        until(lambda: ask(new, "ACL SETUSER u +@json") == "+OK")
        self.assertIn("imported 1 key", import_file(new, data))
        self.assertIn("name=bf,", ask(new, "INFO modules"))

    def test_declared_users_wait_together_for_the_last_upgrade(self):
        running = self.enterContext(nodes.Nodes())
        cluster = running.released(3)
        binary = servers.metastore_binary()
        users = running.directory / "users.acl"
        users.write_text("user early +get\nuser late +@json\n")
        running.stop(cluster[:1])
        cluster[0].command[0] = binary
        cluster[0].command += ["--aclfile", str(users), "--request-timeout", "500"]
        new = running.restart(cluster[0])

        until(lambda: f"'+@json' of user late needs {NEEDS_UPGRADE}" in new.log_tail(100))
        self.assertNotIn("early", ask(cluster[1], "ACL USERS"))
        upgraded = [running.replace(node, binary) for node in cluster[1:]]
        until(lambda: "late" in ask(upgraded[0], "ACL USERS"))
        until(lambda: ask(new, "DBSIZE") == ":0")


if __name__ == "__main__":
    unittest.main()
