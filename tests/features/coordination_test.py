"""ONCE, conditions and locks as clients see them on three nodes, and the programs that use them."""

import contextlib
import os
import random
import signal
import subprocess
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import redis

import servers
from generators.mix import Mix
from support.clients import Client, address
from support.programs import checked_tool, spawn
from support.waiting import leader_of, until

sys.path += [str(servers.ROOT / "examples"), str(servers.ROOT / "bench")]
import demo  # noqa: E402
import safe_counter  # noqa: E402
from cluster import Cluster  # noqa: E402

# These change what DUMP returns without changing a key's data.
UNREVISED = b"""SELECT XGROUP XREADGROUP XACK XNACK XACKDEL XDELEX XCLAIM XAUTOCLAIM
                XIDMPRECORD""".split()


def text_client(node):
    return Client(node, 30, errors_as_text=True, decode_responses=True, encoding="latin-1")


class CoordinationTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(servers.Servers())
        cls.nodes = cls.servers.metastore(3, extra=["--log-retain", "0", "--log-flush", "1mb"])
        cls.addresses = [address(node) for node in cls.nodes]

    @classmethod
    def tearDownClass(cls):
        cls.servers.stop(cls.nodes)
        for node in cls.nodes:
            checked_tool("check", "--data-dir", node.data)

    def setUp(self):
        self.a, self.b, self.c = map(text_client, self.nodes)
        self.a("FLUSHALL")

    def info(self, index, section):
        return redis.Redis(servers.HOST, self.nodes[index].port).info(section)

    def leader(self):
        return self.nodes.index(leader_of(self.nodes))

    @contextlib.contextmanager
    def killed(self, index):
        self.servers.kill(self.nodes[index])
        try:
            yield
        finally:
            self.nodes[index] = self.servers.restart(self.nodes[index])
            until(lambda: servers.ask(self.nodes[index].port, "SET up 1") == "+OK",
                  ignoring=OSError)

    def user(self, name, rules):
        self.assertEqual(self.a(f"ACL SETUSER {name} reset on nopass {rules}"), "OK")
        client = text_client(self.nodes[0])
        self.assertEqual(client(f"AUTH {name} any"), "OK")
        return client

    def waiter(self, index, lock, owner):
        client, observer = text_client(self.nodes[index]), text_client(self.nodes[index])
        before = observer(f"LOCK INFO {lock}")[-1]
        client.send(f"LOCK ACQUIRE {lock} {owner} 600000 WAIT 0")
        until(lambda: observer(f"LOCK INFO {lock}")[-1] > before)
        return client

    def test_a_transaction_runs_once_and_a_watch_abort_keeps_the_token(self):
        lines = ("ONCE tx", "SELECT 0", "INCR n", "GET n")
        for client in (self.a, self.c):
            client("WATCH n")
        self.b("SET n 1")
        self.assertIsNone(self.a.transaction(*lines))
        for client in (self.a, self.b, self.c):
            self.assertEqual(client.transaction(*lines), ["OK", "OK", 2, "2"])
        self.assertRegex(self.b.transaction("ONCE tx", "INCR n"), "^ONCEMISMATCH")
        self.assertEqual(self.b.transaction("ONCE each INCR n", "ONCE each INCR n"), [3, 3])

    def test_random_commands_run_once_and_each_change_raises_the_revision(self):
        mix = Mix(random.Random(int(os.environ.get("SEED", 1))), current=True)
        for number, command in enumerate(mix.batch(int(os.environ.get("COMMANDS", 200)))):
            keys = sorted(set(command) & set(mix.words.all_keys))[:3]
            reads = [(name, key) for key in keys for name in ("REVISION", "DUMP", "PEXPIRETIME")]
            lines = [("MULTI",), ("ONCE", f"random-{number}"), *reads, command, *reads, ("EXEC",)]
            replies = []
            for client in (self.a, self.b):
                client.send_all(lines)
                replies.append([client.read() for _ in lines][-1])
            self.assertEqual(repr(replies[0]), repr(replies[1]), command)
            if not isinstance(replies[0], list) or command[0].upper() in UNREVISED:
                continue
            for at in range(1, len(reads), 3):
                before, after = replies[0][at:][:3], replies[0][at + len(reads) + 1:][:3]
                if before != after and after[1] is not None:
                    with self.subTest(command[:2]):
                        self.assertGreater(after[0], before[0], command)

    def test_misuse_is_refused_without_effect(self):
        for line, error in (("ONCE t", "wrong number"), ("ONCE t GET n", "only writes"),
                            ("ONCE t EXEC", "after MULTI"), ("ONCE t BLPOP n 0", "may block"),
                            ("ONCE t ACL SETUSER x", "only writes"),
                            (f"ONCE {'t' * 257} INCR n", "1 to 256"),
                            ("IFREV n 0 " * 17 + "INCR n", "at most 16"),
                            ("EVAL redis.call('once','t','incr','n') 0", "not allowed"),
                            ("LOCK ACQUIRE l o 0", "TTL"), ("LOCK ACQUIRE l o 9 WAIT", "syntax"),
                            ("LOCK ACQUIRE l o 9 WAIT -1", "timeout"),
                            (f"LOCK ACQUIRE {'l' * 513} o 9 WAIT 0", "at most 512"),
                            (f"LOCK ACQUIRE l {'o' * 257} 9", "1 to 256")):
            self.assertIn(error, self.a(line))
        for lines in (("INCR n", "ONCE t"), ("INCR n", "IFREV n 0"), ("ONCE t", "INCR n", "TIME"),
                      ("ONCE t", "ONCE u INCR n")):
            self.assertIn("discarded", self.a.transaction(*lines))
        self.assertEqual(self.a("DBSIZE"), 0)

    def test_tokens_belong_to_users_and_prefixes_obey_acls(self):
        limited, full = self.user("limited", "~my* +@all -del"), self.user("full", "~* &* +@all")
        for _ in range(2):
            self.assertEqual([one("ONCE acl INCR my") for one in (self.a, limited, full)],
                             [1, 2, 3])
        for line in ("ONCE u DEL my", "ONCE u SET other 1", "IFREV other 0 SET my 1",
                     "ONCE u IFREV my2 0 DEL my", "ONCE u PUBLISH c m", "REVISION other",
                     "LOCK ACQUIRE other o 9", "LOCK INFO other", "IFLOCK other 1 SET my 1",
                     "ONCE u IFREV my2 0 EVAL redis.call('del','my') 0"):
            self.assertIn("permissions", limited(line), line)
        self.assertIn("'del'", self.a("ACL DRYRUN limited ONCE u DEL my"))
        self.assertEqual(self.a("COMMAND GETKEYS ONCE t IFLOCK l 1 MSET a 1 b 2"), ["l", "a", "b"])

    def test_a_permission_revoked_before_exec_does_not_bypass_a_prefix(self):
        for lines, revoked in ((["IFLOCK l 1", "INCR n"], "iflock"), (["ONCE r INCR n"], "incr")):
            client = self.user("revoked", "~* +@all")
            for line in ("MULTI", *lines):
                client(line)
            self.a(f"ACL SETUSER revoked -{revoked}")
            self.assertIn("no longer allowed", str(client("EXEC")))
            self.assertIsNone(self.a("GET n"))

    def test_a_full_token_space_refuses_new_tokens_until_old_ones_expire(self):
        self.addCleanup(self.a, "CONFIG SET once-max-bytes 256mb once-retention 300")
        self.a("SET large", "x" * 2000)
        self.a("ONCE kept GETDEL large")
        self.assertEqual(self.a("CONFIG SET once-max-bytes 1kb"), "OK")
        self.assertRegex(self.b("ONCE refused INCR n"), "^ONCEFULL")
        self.assertEqual(self.c("ONCE kept GETDEL large"), "x" * 2000)
        self.a("CONFIG SET once-retention 1")
        until(lambda: self.info(1, "stats")["once_tokens"] == 0)
        self.assertEqual(self.b("ONCE refused INCR n"), 1)

    def test_maxmemory_neither_evicts_locks_nor_uses_up_tokens(self):
        self.addCleanup(self.a, "CONFIG SET maxmemory 0 maxmemory-policy noeviction")
        token = self.a("LOCK ACQUIRE memory o 600000")
        self.a("ONCE before INCR n")
        self.a("CONFIG SET maxmemory 1")
        until(lambda: "maxmemory" in self.a("SET probe 1"))
        self.assertEqual(self.b("ONCE before INCR n"), 1)
        self.assertIn("maxmemory", self.b("ONCE during INCR n"))
        self.a("CONFIG SET maxmemory-policy allkeys-random")
        until(lambda: self.a("DBSIZE") == 0)
        self.a("CONFIG SET maxmemory 0")
        self.assertEqual(self.b(f"ONCE during IFLOCK memory {token} INCR n"), 1)

    def test_a_script_that_maxmemory_refuses_keeps_its_token(self):
        self.addCleanup(self.a, "CONFIG SET maxmemory 0")
        body = "return redis.call('incr', 'n')"
        self.a("FUNCTION LOAD",
               f"#!lua name=oom\nredis.register_function('f', function() {body} end)")
        self.addCleanup(self.a, "FUNCTION DELETE oom")
        calls = (("ONCE oom-function FCALL f 0",), ("ONCE oom-script EVAL", f"#!lua\n{body}", 0))
        self.a("CONFIG SET maxmemory 1")
        until(lambda: "maxmemory" in self.a("SET probe 1"))
        for call in calls:
            self.assertIn("maxmemory", self.a(*call))
        self.a("CONFIG SET maxmemory 0")
        self.assertEqual([self.b(*call) for call in calls * 2], [1, 2, 1, 2])

    def test_a_script_that_a_live_import_refuses_keeps_its_token(self):
        source = self.servers.redis()
        self.addCleanup(self.a, "REPLICAOF NO ONE FORCE")
        call = ("ONCE cutover EVAL", "return redis.call('incr', 'n')", 0)
        self.assertEqual(self.a(f"REPLICAOF {servers.HOST} {source.port} FLUSH"), "OK")
        self.assertIn("read only", self.a(*call))
        self.assertEqual(self.a("REPLICAOF NO ONE FORCE"), "OK")
        self.assertEqual([self.a(*call), self.b(*call)], [1, 1])

    def test_tokens_locks_and_revisions_arrive_with_a_snapshot(self):
        leader = self.leader()
        client, lagging = text_client(self.nodes[leader]), (leader + 1) % 3
        with self.killed(lagging):
            token = client("LOCK ACQUIRE snapshot o 600000")
            client("ONCE snapshot INCR n")
            written = self.info(leader, "raft")["raft_commit_index"]
            until(lambda: client("SET filler", "x" * 500000) and all(
                self.info(i, "raft")["raft_log_first"] > written + 1
                for i in range(3) if i != lagging))
        until(lambda: self.info(lagging, "raft")["raft_snapshots_installed"] > 0)
        restored = text_client(self.nodes[lagging])
        self.assertEqual(restored("ONCE snapshot INCR n"), 1)
        self.assertEqual(restored(f"IFLOCK snapshot {token} INCR n"), 2)
        self.assertEqual(restored("REVISION n"), client("REVISION n"))

    def test_waiters_of_different_nodes_keep_their_order_through_a_failover(self):
        leader = self.leader()
        others = [i for i in range(3) if i != leader]
        client = text_client(self.nodes[others[0]])
        tokens = [client("LOCK ACQUIRE fair 0 600000")]
        waiters = [self.waiter(others[i % 2], "fair", i + 1) for i in range(6)]
        with self.killed(leader):
            for holder, waiter in enumerate(waiters):
                replies = client.transaction(f"LOCK RELEASE fair {holder}",
                                             "LOCK ACQUIRE fair newcomer 9 WAIT 0")
                self.assertEqual(replies, [1, None])
                tokens.append(waiter.read())
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_a_node_keeps_asking_for_its_waiter(self):
        self.a("LOCK ACQUIRE refreshed holder 600000")
        waiter = self.waiter(1, "refreshed", "patient")
        self.assertEqual(self.a("LOCK CANCEL refreshed patient"), 1)
        until(lambda: self.a("LOCK INFO refreshed")[-1] == 1)
        self.a("LOCK RELEASE refreshed holder")
        self.assertIsInstance(waiter.read(), int)

    def test_a_waiter_that_gives_up_leaves_the_queue(self):
        def cancelled():
            return self.info(1, "commandstats").get("cmdstat_lock|cancel", {"calls": 0})["calls"]

        self.a("LOCK ACQUIRE busy holder 600000")
        self.assertIsNone(self.b("LOCK ACQUIRE busy impatient 9 WAIT 10"))
        self.assertEqual(self.b("LOCK INFO busy")[-1], 0)
        before = cancelled()
        self.waiter(1, "busy", "gone").close()
        until(lambda: cancelled() > before)
        self.assertEqual(self.a("LOCK INFO busy")[-1], 0)

    def test_the_counter_is_exact_although_its_clients_node_is_killed_again_and_again(self):
        stop, replies = threading.Event(), []
        clients = [Cluster(self.addresses) for _ in range(6)]

        def count(cluster):
            while not stop.is_set():
                replies.append(safe_counter.increment(cluster))

        def progress():
            target = len(replies) + pace.randrange(20, 60)
            until(lambda: len(replies) > target)

        pace = random.Random(1)
        with ThreadPoolExecutor(len(clients)) as pool:
            running = [pool.submit(count, client) for client in clients]
            try:
                for _ in range(6):
                    progress()
                    with self.killed(clients[0].retries % 3):
                        progress()
            finally:
                stop.set()
        for client in running:
            client.result()
        self.assertGreaterEqual(sum(client.retries for client in clients), 6)
        replies += map(int, self.example("safe_counter.py", "2").stdout)
        total = int(text_client(self.nodes[0])("GET counter"))
        self.assertEqual(sorted(replies), list(range(1, total + 1)))

    def example(self, file, argument):
        command = [sys.executable, servers.ROOT / "examples" / file, argument, *self.addresses]
        return spawn(self, command, stdout=subprocess.PIPE, text=True)

    def test_a_paused_former_leader_cannot_write(self):
        first = self.example("leader_election.py", "first")
        old_token = int(first.stdout.readline().split()[-1])
        first.send_signal(signal.SIGSTOP)
        new_token = self.a("LOCK ACQUIRE election second 600000 WAIT 0")
        self.assertGreater(new_token, old_token)
        self.a(f"IFLOCK election {new_token} SET report second")
        first.send_signal(signal.SIGCONT)
        self.assertIn("its write was refused", first.stdout.readline())
        self.assertEqual(self.a("GET report"), "second")
        self.a("LOCK RELEASE election second")
        until(lambda: self.a("GET report") == "written by first")


class DemoTest(unittest.TestCase):
    def test_a_partition_loses_no_acknowledged_write(self):
        with demo.Servers() as group:
            outcome = demo.write_through_partition(group.with_raft())
            for server in list(group.all):
                group.kill(server)
        self.assertGreater(outcome.acknowledged, 0)
        self.assertEqual(outcome.lost, 0)


if __name__ == "__main__":
    unittest.main()
