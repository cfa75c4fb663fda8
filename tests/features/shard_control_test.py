"""`metaStore shard` and the commands behind it: adding, rebalancing and removing shards, with
failures, passwords and TLS."""

import hashlib
import json
import shutil
import signal
import socket
import subprocess
import unittest
import urllib.request

import redis

import servers
from servers import HOST
from support.cases import ServersCase
from support.certificates import P256, self_signed
from support.clients import connect
from support.programs import cli, command_line, spawn
from support.shards import SLOTS, Sharded, tag_in
from support.waiting import leader_of, until

QUICK_ELECTIONS = ["--election-timeout", "300", "--heartbeat-interval", "50"]
KEYS = {f"key:{n}".encode(): b"%d" % n * 200 for n in range(300)}


def slot_counts(report):
    return [shard["slot_count"] for shard in report["shards"]]


def store(client, keys):
    batch = client.pipeline(transaction=False)
    for key, value in keys.items():
        batch.set(key, value)
    batch.execute()


class ShardTest(ServersCase):
    def assert_refused(self, done, text):
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn(text, done.stderr)

    def assert_shard_0_has_the_keys(self, cluster):
        reads = connect(cluster.live()).pipeline(transaction=False)
        for key in KEYS:
            reads.get(key)
        self.assertEqual(reads.execute(), list(KEYS.values()))


class Lifecycle(ShardTest):
    def test_a_group_is_checked_added_filled_and_removed(self):
        cluster = Sharded(self.servers, shards=1)
        first = connect(cluster.live())
        cluster.groups.append(cluster.new_group("shard1"))
        second, address = connect(cluster.live(1)), cluster.url(1)
        store(first, KEYS)

        self.assert_refused(cluster.cli("rebalance", check=False), "only one shard")
        first.config_set("cluster-strict", "no")
        self.assert_refused(cluster.cli("add", address, check=False), "cluster-strict yes")
        first.config_set("cluster-strict", "yes")
        second.set("left", "over")
        self.assert_refused(cluster.cli("add", address, check=False), "has keys")
        second.delete("left")
        first.execute_command("FT.CREATE", "index", "SCHEMA", "name", "TAG")
        self.assert_refused(cluster.cli("add", address, check=False), "FT.DROPINDEX")
        first.execute_command("FT.DROPINDEX", "index")
        for step in ("REGISTER", "JOIN"):
            self.assertIn("malformed", servers.ask(cluster.live().port, f"SHARD {step} nonsense"))
        self.assertIn("would become a shard", cluster.cli("add", address, "--dry-run").stdout)
        self.assertIsNone(first.execute_command("SHARD", "MAP"))

        # An earlier attempt has stopped after its first step.
        first.execute_command("SHARD", "REGISTER", second.execute_command("SHARD", "CANDIDATE"))
        self.assertRaisesRegex(redis.ResponseError, "still joining", cluster.order, 0, 9, 1)
        self.assertIn("as shard 1", cluster.cli("add", address).stdout)
        self.assertIn("already shard 1", cluster.cli("add", address).stdout)
        self.assertIn("already shard 0", cluster.cli("add", cluster.url()).stdout)
        self.assertEqual(slot_counts(cluster.status(1)), [SLOTS, 0])

        self.assertIn("shard 0 -> shard 1", cluster.cli("rebalance", "--dry-run").stdout)
        self.assertEqual(cluster.status()["pending_slots"], 0)
        cluster.cli("rebalance")
        sizes = [cluster.status(shard)["bytes"] for shard in (0, 1)]
        self.assertLess(abs(sizes[0] - sizes[1]), sum(sizes) / 10)
        self.assertNotIn("->", cluster.cli("rebalance").stdout)
        self.assertRegex(cluster.cli("status").stdout, rf"\n1 +active .* {address}\n")

        self.assertIn("is not leaving", servers.ask(cluster.live().port, "SHARD REMOVE 1"))
        first.execute_command("SHARD", "LEAVE", 1)
        self.assertIn("still has", servers.ask(cluster.live().port, "SHARD REMOVE 1"))
        self.assert_refused(cluster.cli("remove", "0", check=False), "no other active shard")
        cluster.cli("cancel")
        self.assertIn("must keep running", cluster.cli("remove", "0").stdout)
        self.assertEqual(slot_counts(cluster.status()), [0, SLOTS])
        cluster.cli("cancel")
        cluster.cli("move", "0-99,200", "--to", "0")
        self.assertEqual(cluster.status()["shards"][0]["slots"], "0-99,200")

        self.assertIn("Removed shard 1", cluster.cli("remove", address).stdout)
        self.assertEqual(cluster.status(1)["shards"][1]["status"], "removed")
        self.assertRegex(servers.ask(cluster.live(1).port, "GET a"), f"^-MOVED .* {cluster.url()}")
        self.assert_refused(cluster.cli("add", address, check=False), "was removed")
        self.assert_shard_0_has_the_keys(cluster)

    def test_the_migration_commands_of_redis_and_valkey_give_orders(self):
        cluster = Sharded(self.servers)
        source, target = (connect(cluster.live(i), decode_responses=True) for i in (0, 1))
        source.response_callbacks = target.response_callbacks = {}

        def states(node, *command):
            tasks = node.execute_command("CLUSTER", *command)
            return [task[task.index("state") + 1] for task in tasks]

        task = target.execute_command("CLUSTER", "MIGRATION", "IMPORT", 0, 10, 20, 30)
        until(lambda: states(target, "MIGRATION", "STATUS", "ID", task) == ["completed"])
        self.assertRaisesRegex(redis.ResponseError, "already the owner", target.execute_command,
                               "CLUSTER", "MIGRATION", "IMPORT", 5, 15)
        migrate = ["CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 11, 19, "NODE",
                   target.execute_command("CLUSTER", "MYID")]
        source.execute_command(*migrate)
        until(lambda: states(source, "GETSLOTMIGRATIONS") == ["success"])
        until(cluster.is_settled)
        self.assertEqual(cluster.status()["shards"][1]["slots"], "0-30")
        self.assertRaisesRegex(redis.ResponseError, "not served", source.execute_command, *migrate)

        self.servers.kill(cluster.live(1))
        migrate[3:5] = [100, 200]
        source.execute_command(*migrate)
        self.assertEqual(states(source, "GETSLOTMIGRATIONS"), ["in-progress", "success"])
        source.execute_command("CLUSTER", "CANCELSLOTMIGRATIONS")
        self.assertEqual(states(source, "GETSLOTMIGRATIONS"), ["cancelled", "success"])
        self.assertEqual(source.execute_command("CLUSTER", "MIGRATION", "CANCEL", "ALL"), 0)

    def test_a_shard_that_was_founded_again_serves_nothing_and_is_not_added_as_another(self):
        cluster = Sharded(self.servers, shards=1)

        def found_again(node):
            self.servers.kill(node)
            shutil.rmtree(node.data)
            node = self.servers.restart(node)
            for line in ("SET a 1", "GET a", "EVAL return 0"):
                self.assertRegex(servers.ask(node.port, line, 60), "^-CLUSTERDOWN .*not a shard")
            ready = f"http://{servers.HOST}:{node.http_port}/-/ready"
            until(lambda: urllib.request.urlopen(ready).status == 200, ignoring=(OSError,))
            return node

        (new,) = cluster.new_group("new")
        new.command += ["--cluster-slots", "assigned"]
        cluster.groups.append([found_again(new)])
        cluster.cli("add", cluster.url(1))
        cluster.move(SLOTS // 2, SLOTS - 1, 1)
        self.assertEqual(servers.ask(new.port, "SET a 1"), "+OK")
        cluster.groups[1] = [found_again(cluster.live(1))]
        self.assert_refused(cluster.cli("add", cluster.url(1), check=False), "member of shard 1")
        self.assertEqual(slot_counts(cluster.status()), [SLOTS // 2] * 2)


class Failures(ShardTest):
    def test_moves_outlive_the_command_and_the_leaders(self):
        cluster = Sharded(self.servers, nodes=3,
                          extra=[*QUICK_ELECTIONS, "--shard-move-batch", "16kb"])
        store(connect(cluster.live()), KEYS)
        # Nothing can move while the target is paused, so the command is killed before the end.
        for node in cluster.groups[1]:
            self.addCleanup(node.process.send_signal, signal.SIGCONT)
            node.process.send_signal(signal.SIGSTOP)
        command = [servers.metastore_binary(), "shard", "rebalance", "--url", cluster.url()]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as rebalance:
            until(lambda: cluster.status()["pending_slots"])
            rebalance.kill()
        for node in cluster.groups[1]:
            node.process.send_signal(signal.SIGCONT)
        until(lambda: cluster.status()["moves"]["released"])
        for group in cluster.groups:
            self.servers.kill(leader_of(group))

        self.assertIn("balanced", cluster.cli("rebalance").stdout)
        until(cluster.is_settled)
        self.assertGreater(cluster.status(1)["keys"], len(KEYS) / 3)
        self.assertEqual(cluster.status(0)["keys"] + cluster.status(1)["keys"], len(KEYS))
        cluster.cli("remove", "1")
        self.assert_shard_0_has_the_keys(cluster)

    def test_others_serve_restart_and_finish_admitted_moves_without_shard_0(self):
        cluster = Sharded(self.servers, shards=3)
        key = tag_in(0, 99)
        cluster.move(0, 99, to=1)
        connect(cluster.live(1)).set(key, "kept")
        self.servers.kill(cluster.groups[2][0])
        cluster.order(0, 99, to=2)
        until(lambda: cluster.status(1)["pending_slots"])
        # A peer that hangs does not keep a node from stopping.
        cluster.live().process.send_signal(signal.SIGSTOP)
        self.servers.stop(cluster.groups[1])
        self.servers.kill(cluster.live())
        self.assertEqual(cluster.groups[1][0].process.returncode, 0)

        for shard in (1, 2):
            cluster.groups[shard] = [self.servers.restart(cluster.groups[shard][0])]
        until(lambda: servers.ask(cluster.live(2).port, f"GET {key}") == "kept")
        self.assertIn("shard 0 cannot be", servers.ask(cluster.live(2).port, "SHARD CANCEL"))
        cluster.groups[0] = [self.servers.restart(cluster.groups[0][0])]
        until(cluster.is_settled)
        self.assertEqual(slot_counts(cluster.status()), [SLOTS - 100, 0, 100])


class Security(ShardTest):
    def test_shards_link_with_passwords_and_only_tls_ports(self):
        certificate, key = self_signed(self.servers.directory, kind=P256, alt_names=f"IP:{HOST}")
        tls = {"ssl": True, "ssl_ca_certs": certificate, "ssl_certfile": certificate,
               "ssl_keyfile": key}

        def start(password):
            peer, http, port = self.servers.ports(3)
            spawn(self, command_line(
                "--id", 1, "--cluster", f"http://{HOST}:{peer}", "--port", http, "--redis-port", 0,
                "--tls-port", port, "--data-dir", self.servers.directory / password,
                "--cluster-enabled", "yes", "--requirepass", password, "--tls-cluster", "yes",
                "--tls-key-file", key, "--tls-cert-file", certificate,
                "--tls-ca-cert-file", certificate), stdout=subprocess.DEVNULL)
            client = redis.Redis(HOST, port, password=password, socket_timeout=60, **tls)
            until(lambda: client.dbsize() == 0, ignoring=redis.RedisError)
            return port, client

        (port, first), (new_port, _) = start("old"), start("new")
        first.config_set("cluster-strict", "yes")
        # Larger than a client may send before it has logged in.
        keys = {**KEYS, tag_in(SLOTS - 99, SLOTS - 1).encode(): bytes(range(256)) * 1000}
        store(first, keys)
        flags = ["--url", f"rediss://:old@{HOST}:{port}", "--cacert", certificate,
                 "--cert", certificate, "--key", key]
        add = ["add", f"rediss://:new@{HOST}:{new_port}"]
        for action in (add, add, ["rebalance"]):
            done = cli("shard", *action, *flags)
            self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn(0, slot_counts(json.loads(first.execute_command("SHARD", "STATUS"))))
        self.assertEqual(cli("shard", "remove", "1", *flags).returncode, 0)
        self.assertEqual([first.get(name) for name in keys], list(keys.values()))

    def test_a_link_needs_the_secret_and_grants_nothing_else(self):
        cluster = Sharded(self.servers, shards=1)
        first = connect(cluster.live())
        first.config_set("slowlog-log-slower-than", 0)
        cluster.groups.append(cluster.new_group("shard1"))
        second = connect(cluster.live(1))
        second.config_set("slowlog-log-slower-than", 0)
        invitation = first.execute_command("SHARD", "REGISTER",
                                           second.execute_command("SHARD", "CANDIDATE"))
        second.execute_command("SHARD", "JOIN", invitation)
        cluster.cli("add", cluster.url(1))
        name, secret = invitation[1:41], invitation[42:82]
        token = hashlib.sha256(b"(" + name + b"\0(" + secret).hexdigest()
        for node, client in ((cluster.live(0), first), (cluster.live(1), second)):
            shown = repr(client.execute_command("SLOWLOG", "GET", -1)) + node.output.read_text()
            shown += repr(client.execute_command("SHARD", "MAP"))
            self.assertNotIn(secret.decode(), shown)
            self.assertNotIn(token, shown)

        self.check_protected_mode(cluster.live().port, token)
        first.config_set("requirepass", "password")
        ports = [cluster.live(shard).port for shard in (0, 1)]
        for node, shard, proof in ((0, 0, "0" * 64), (1, 0, token), (1, 1, token)):
            self.assertRegex(servers.ask(ports[node], f"SHARDLINK {shard} {proof}"), "^-WRONGSHARD")
        self.assert_links_and_then_fails(ports[0], token, HOST, b"-NOAUTH")

    def check_protected_mode(self, port, token):
        self.assertEqual(servers.ask(port, "CONFIG SET protected-mode yes"), "+OK")
        addresses = subprocess.run(["hostname", "-I"], capture_output=True, text=True).stdout
        for own_address in [address for address in addresses.split() if "." in address][:1]:
            self.assert_links_and_then_fails(port, token, own_address, b"-DENIED")

    def assert_links_and_then_fails(self, port, token, source, error):
        with socket.create_connection((HOST, port), 60, (source, 0)) as link:
            link.sendall(f"SHARDLINK 0 {token}\r\nDBSIZE\r\n".encode())
            with link.makefile("rb") as replies:
                self.assertRegex(b"".join(replies.readline() for _ in range(3)),
                                 rb"^\$\d+\r\n\d+\r\n" + error)


if __name__ == "__main__":
    unittest.main()
