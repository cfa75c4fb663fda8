"""maxmemory, options of the cluster and the administration commands, on running nodes."""

import os
import re
import socket
import subprocess
import sys
import time
import unittest

import redis
import servers
from support.cases import ServersCase
from support.nodes import crash
from support.waiting import by_role, leader_of, until

sys.path.insert(0, str(servers.ROOT / "tests" / "upgrade"))
import nodes as upgrade  # noqa: E402

OOM = "-OOM command not allowed when used memory > 'maxmemory'."
COUNTING = ("--maxmemory-policy", "allkeys-lfu", "--lfu-log-factor", "0", "--lfu-decay-time", "0")
VALKEY, REDIS = (servers.ROOT / f"build/peers/{name}/bin/redis-server"
                 for name in ("valkey", "redis"))


def client(node):
    return redis.Redis(servers.HOST, node.port, decode_responses=True, socket_timeout=30)


def raw(node, *lines):
    """The bytes of the replies to pipelined inline commands."""
    with socket.create_connection((servers.HOST, node.port), timeout=30) as connection:
        connection.sendall("".join(line + "\r\n" for line in (*lines, "QUIT")).encode())
        with connection.makefile("rb") as replies:
            return replies.read().decode().removesuffix("\r\n+OK\r\n")


def fill(node, prefix, count):
    replies = raw(node, *(f"SET {prefix}{i} {'v' * 500}" for i in range(count)))
    assert replies.count("+OK") == count, replies[-200:]


class SingleNodeTest(unittest.TestCase):
    def setUp(self):
        self.servers = self.enterContext(upgrade.Nodes())

    def start(self, *flags):
        (self.node,) = self.servers.metastore(extra=flags)
        return client(self.node)

    def test_oom_refuses_only_what_adds_data(self):
        call = self.start("--maxmemory", "100")
        call.mset({"a": "v" * 100, "b": "v"})
        call.dbsize()  # INFO waits only briefly for answered writes to become visible
        self.assertEqual(call.info()["used_memory"], sum(map(call.memory_usage, "ab")))
        self.assertEqual(raw(self.node, "SET c 1", "EXPIRE b 100"), OOM + "\r\n:1")
        # A node refuses a command while queueing it only if its view is current; otherwise at EXEC.
        until(lambda: OOM + "\r\n-EXECABORT" in raw(self.node, "MULTI", "SET c 1", "EXEC"))
        self.assertIsNone(call.get("c"))
        self.assertIn("-EXECABORT", raw(self.node, "DEL c", "MULTI", "DEL a", "SET c 1", "EXEC"))
        write = "return redis.call('SET', 'c', 1)"
        for script in (write, "#!lua\\nreturn 1"):
            self.assertIn(OOM, raw(self.node, f'EVAL "{script}" 0'))
        for script in ("redis.call('DEL', 'b') " + write, "#!lua flags=allow-oom\n" + write):
            self.assertEqual(call.eval(script, 0), "OK")
        self.assertEqual(raw(self.node, "DEL a", "SET d 1"), ":1\r\n+OK")

    def test_a_restart_applies_only_what_changed_in_the_file(self):
        file = self.servers.directory / "conf"
        file.write_text("maxmemory 1mb\n")
        call = self.start("--config", str(file))

        def after_restart():
            self.node = self.servers.replace(self.node, self.node.command[0])
            return int(call.config_get("maxmemory")["maxmemory"]) >> 20

        self.assertIn("-ERR", raw(self.node, "CONFIG SET maxmemory 9mb timeout x"))
        self.assertIn("inside MULTI", raw(self.node, "MULTI", "CONFIG SET maxmemory 9mb", "EXEC"))
        self.assertEqual(call.info()["maxmemory"], 1 << 20)
        raw(self.node, "CONFIG SET maxmemory 2mb timeout 99", "CONFIG REWRITE",
            "CONFIG SET maxmemory 3mb")
        self.assertRegex(file.read_text(), "(?s)^maxmemory 2mb\n.*timeout 99")
        self.assertEqual(after_restart(), 3)
        file.write_text("maxmemory 4mb\n")
        self.assertEqual(after_restart(), 4)

    def test_data_of_the_release_is_measured_and_evicted(self):
        self.servers.unpack("directories.tar.xz")
        binary, directory = servers.metastore_binary(), self.servers.directory / "killed"
        node = self.servers.single(binary, directory)
        call = client(node)
        until(lambda: call.info()["used_memory_logical_complete"])
        half = call.info()["used_memory_logical"] // 2
        raw(node, f"CONFIG SET maxmemory {half} maxmemory-policy allkeys-lrm")
        until(lambda: call.info()["used_memory"] <= half)
        self.servers.stop([node])
        self.assertIn("clean", upgrade.check(binary, directory))

    def test_usage_is_visible(self):
        call = self.start("--maxmemory-policy", "allkeys-lfu", "--lfu-log-factor", "0",
                          "--lfu-decay-time", "0")
        raw(self.node, "SET hot v", "GET hot", "EVAL_RO \"redis.call('GET', 'hot')\" 0",
            "TTL hot", "EXISTS hot", "TYPE hot", "MEMORY USAGE hot", "CLIENT NO-TOUCH ON",
            "SET cold v", "GET hot", "TOUCH hot")
        self.assertEqual(call.object("freq", "hot"), 8)
        report = subprocess.check_output(["redis-cli", "-p", str(self.node.port), "--hotkeys"])
        self.assertRegex(report.decode(), r'counter: 8\s+keyname: "?hot')
        call.restore("copy", 0, call.dump("hot"), frequency=100)
        self.assertEqual(call.object("freq", "copy"), 100)
        call.config_set("maxmemory-policy", "noeviction")
        call.restore("copy", 0, call.dump("hot"), replace=True, idletime=1000)
        until(lambda: call.object("idletime", "copy") >= 1000)

    def test_every_key_of_a_large_read_counts_as_used(self):
        call = self.start(*COUNTING)
        keys = [f"k{i}" for i in range(40)]
        call.mset(dict.fromkeys(keys, "v" * 20000))
        call.mget(keys)
        self.assertEqual([call.object("freq", key) for key in keys], [6] * 40)
        call.pipeline().mget(keys).execute()
        call.eval("return redis.call('MGET', unpack(KEYS))", 40, *keys)
        call.pipeline(transaction=False).set("other", 1).mget(keys).execute()
        call.touch(*keys)
        self.assertEqual([call.object("freq", key) for key in keys], [10] * 40)
        raw(self.node, "CLIENT NO-TOUCH ON", "MGET " + " ".join(keys))
        self.assertEqual(call.object("freq", keys[-1]), 10)
        # A slow read-only script starts again on its own thread, but counts once.
        call.eval_ro("redis.call('MGET', unpack(KEYS)) for i = 1, 1e7 do end", 40, *keys)
        self.assertEqual([call.object("freq", key) for key in keys], [11] * 40)

    def test_counters_survive_a_restart_and_a_crash(self):
        call = self.start(*COUNTING)
        raw(self.node, "SET first v", *["GET first"] * 10)
        self.servers.stop([self.node])
        self.node = self.servers.restart(self.node)
        call = client(self.node)
        until(lambda: raw(self.node, "EXISTS first") == ":1")
        self.assertEqual(call.object("freq", "first"), 15)

        raw(self.node, "SET second v")
        call.get("second")
        time.sleep(1.1)  # uses are dated in seconds, and the reads must be newer than the write
        raw(self.node, *["GET second"] * 20)
        directory = self.node.command[self.node.command.index("--data-dir") + 1]
        for _ in range(2):  # the first save may have begun before the reads
            saved = os.stat(directory + "/USAGE").st_mtime_ns
            call.get("first")
            until(lambda: os.stat(directory + "/USAGE").st_mtime_ns != saved)
        self.node = crash(self.servers, self.node)
        until(lambda: raw(self.node, "EXISTS second") == ":1")
        self.assertEqual(client(self.node).object("freq", "second"), 26)

    def test_logs_and_profiles(self):
        call = self.start("--slowlog-log-slower-than", "0", "--commandlog-reply-larger-than", "90k",
                          "--commandlog-request-larger-than", "90k")
        ask = call.execute_command
        ask("HOTKEYS", "START", "METRICS", 1, "NET", "COUNT", 2)
        call.rpush("list", *["v" * 100_000] * 5)
        call.lrange("list", 0, -1)
        call.lpop("list")
        call.pipeline().set("a", "1").execute()
        call.get("b")
        self.assertEqual(raw(self.node, "SLOWLOG GET -1").count("LRANGE"), 1)
        self.assertIn("-ERR", raw(self.node, "CONFIG SET requirepass secret x"))
        self.assertNotIn("secret", raw(self.node, "COMMANDLOG GET -1 slow"))
        for log, expected in (("large-reply", [(100_011, "LPOP"), (500_059, "LRANGE")]),
                              ("large-request", [(500_080, "RPUSH")])):
            self.assertEqual([(e[2], e[3][0]) for e in ask("COMMANDLOG", "GET", -1, log)], expected)
        self.assertEqual(ask("HOTKEYS", "GET")[0][-1], ["list", 1_100_219, "a", 36])

    def test_reload_flushes_and_empties_the_caches(self):
        call = self.start()
        call.sadd("set", *range(500))
        self.assertEqual(raw(self.node, "DEBUG RELOAD NOSAVE merge"), "+OK")
        self.assertTrue(list(self.node.data.rglob("*.sst")))
        before = call.info()
        self.assertTrue(call.sismember("set", 7))
        for counter in ("engine_page_cache_misses", "engine_record_cache_misses"):
            self.assertGreater(call.info()[counter], before[counter])

    def test_client_filters(self):
        call = self.start()
        call.client_setname("a")
        for filters, names in (("NAME a", "a"), ("NOT-NAME a DB 3", "b"), ("CAPA r", "b"),
                               ("FLAGS T IP 127.0.0.1", "b"), ("NOT-FLAGS T", "a"),
                               ("SKIPME yes USER default", "a"), ("IDLE 999", ""),
                               (f"NOT-ID 999 {call.client_id()} TYPE normal", "b")):
            listed = raw(self.node, "CLIENT SETNAME b", "SELECT 3", "CLIENT CAPA redirect",
                         "CLIENT NO-TOUCH ON", "CLIENT LIST " + filters)
            self.assertEqual("".join(re.findall(r" name=(\w)", listed)), names, filters)
        self.assertEqual(raw(self.node, "CLIENT KILL MAXAGE 999", "CLIENT KILL NAME a"), ":0\r\n:1")

    @unittest.skipUnless(REDIS.exists() and VALKEY.exists(), "needs build/peers")
    def test_replies_equal_those_of_redis_and_valkey(self):
        self.start()
        self.assertEqual(raw(self.node, "SCRIPT DEBUG no lua"), "+OK")
        kinds = "string integer double bignum null array set map attrib verbatim true false".split()
        samples = [f"DEBUG PROTOCOL {kind}" for kind in (*kinds, "push", "x")] + ["DEBUG ERROR x"]
        samples += [f"EVAL \"redis.setresp({resp}) return redis.call('debug', 'protocol', "
                    f"'{kind}')\" 0" for kind in kinds for resp in (2, 3)
                    if resp == 2 or kind not in ("set", "map")]  # Lua tables have no order
        scripts = {
            REDIS: ["DEBUG SET-DISABLE-DENY-SCRIPTS 1"] + samples + """\
                HOTKEYS GET;HOTKEYS STOP;HOTKEYS START;HOTKEYS START METRICS 2 cpu
                HOTKEYS START METRICS 2 cpu cpu;HOTKEYS START METRICS 1 net COUNT 65
                HOTKEYS START METRICS 1 net;HOTKEYS RESET;HOTKEYS STOP;HOTKEYS RESET;FAILOVER
                FAILOVER ABORT;FAILOVER TIMEOUT 0;FAILOVER x;CONFIG SET maxmemory-policy x
                CLIENT KILL MAXAGE 0;CLIENT LIST ID x""".replace("\n", ";").split(";"),
            VALKEY: """COMMANDLOG LEN x;COMMANDLOG GET -2 slow;COMMANDLOG RESET large-reply
                CLIENT CAPA x;CLIENT IMPORT-SOURCE on;CLIENT IMPORT-SOURCE off;CLIENT LIST DB 16
                CLIENT LIST NOT-FLAGS Z;CLIENT LIST CAPA z;CLIENT LIST IDLE x;CLIENT LIST USER x
                CLIENT LIST NAME;CLIENT KILL TYPE primary;SCRIPT SHOW x;SCRIPT LOAD "return 1"
                SCRIPT SHOW e0e1f9fabfc9d4800c877a703b823ac0578ff8db
                CLUSTERSCAN 0;SHUTDOWN SAFE ABORT""".replace("\n", ";").split(";")}
        for binary, lines in scripts.items():
            peer = self.servers.redis(binary.parts[-3], ["--enable-debug-command", "yes"], binary)
            for protocol in (2, 3):
                for line in lines:
                    ours, theirs = (raw(one, f"HELLO {protocol}", "PING", line).split("+PONG")[1]
                                    for one in (self.node, peer))
                    self.assertEqual(ours, theirs, line)


class ClusterTest(ServersCase):
    def setUp(self):
        super().setUp()
        self.nodes = self.servers.metastore(3, extra=["--cluster-enabled", "yes"])
        self.leader, self.reader, self.heir = by_role(self.nodes)

    def test_reads_on_a_follower_protect_keys_under_the_next_leader(self):
        raw(self.reader, "CONFIG SET maxmemory 200000 maxmemory-policy allkeys-lfu "
            "lfu-decay-time 0 notify-keyspace-events Ee")
        call = client(self.heir)
        self.assertEqual(call.config_get("maxmemory"), {"maxmemory": "200000"})
        events = self.enterContext(client(self.reader).pubsub())
        events.subscribe("__keyevent@0__:evicted")
        self.assertEqual(events.get_message(timeout=30)["type"], "subscribe")
        hot = [f"hot{i}" for i in range(50)]
        fill(self.leader, "hot", len(hot))
        self.assertEqual(call.exists(*hot), len(hot))  # a key's creation resets its counter
        client(self.reader).mget(hot)
        until(lambda: all(call.object("freq", key) > 5 for key in hot))
        self.assertEqual(raw(self.heir, "CLUSTER FAILOVER"), "+OK")
        leader_of([self.heir])
        self.servers.kill(self.leader)

        fill(self.reader, "cold", 1500)
        self.assertLess(client(self.reader).info()["used_memory"], 220_000)
        until(lambda: call.exists("none") == 0 and call.info()["used_memory"] <= 200_000)
        self.assertEqual(call.exists(*hot), len(hot))
        evicted = 1550 - call.dbsize()
        self.assertEqual(call.info()["evicted_keys"], evicted)
        names = {events.get_message(timeout=30)["data"] for _ in range(evicted)}
        self.assertEqual((len(names), call.exists(*names)), (evicted, 0))
        self.assertIn("-ERR", raw(self.heir, "SHUTDOWN SAFE"))

        again = self.servers.restart(self.leader)
        until(lambda: raw(again, "DEBUG DIGEST") == raw(self.heir, "DEBUG DIGEST"))

    def test_a_node_learns_the_reads_that_it_has_missed(self):
        call = client(self.reader)
        call.execute_command("CONFIG", "SET", *(word.lstrip("-") for word in COUNTING))
        call.set("hot", "v")
        self.servers.kill(self.heir)
        for _ in range(10):
            call.get("hot")
        again = self.servers.restart(self.heir)
        until(lambda: raw(again, "OBJECT FREQ hot") == ":15")

    def test_slots_and_failover(self):
        for node in self.nodes:
            client(node).config_set("cluster-slots", "even")
        until(lambda: all(raw(node, "CLUSTER SLOTS").startswith("*3") for node in self.nodes))
        ask = client(self.reader).execute_command
        fill(self.reader, "{a}", 30)
        fill(self.reader, "k", 70)

        def scan(*options):
            cursor, keys = ask("CLUSTERSCAN", 0, *options)
            while cursor != "0":
                cursor, more = ask("CLUSTERSCAN", cursor, *options)
                keys += more
            return sorted(keys)

        self.assertEqual(scan("COUNT", 7), sorted(ask("KEYS", "*")))
        for options in (("SLOT", 15495), ("MATCH", "{a}*")):
            self.assertEqual(scan(*options), sorted(ask("KEYS", "{a}*")))
        rows = [row for node in self.nodes for row in client(node).execute_command(
            "CLUSTER", "SLOT-STATS", "ORDERBY", "key-count", "LIMIT", 100)]
        self.assertEqual(sum(row[1][1] for row in rows), 100)
        stats = raw(self.nodes[2], "CONFIG SET cluster-slot-stats-enabled yes", "GET {a}0",
                    "CLUSTER SLOT-STATS SLOTSRANGE 15495 15495")
        self.assertRegex(stats, "(?s)key-count\r\n:30.*bytes-in\r\n:23.*bytes-out\r\n:508")
        self.assertEqual(raw(self.reader, "CLUSTER FLUSHSLOT 15495", "DBSIZE"), "+OK\r\n:70")

        address = f"{servers.HOST} {self.heir.port}"
        name = raw(self.heir, "CLUSTER MYID").split()[1]
        self.assertEqual(raw(self.reader, f"CLUSTER MEET {address}"), "+OK")
        self.assertIn("RAFT REMOVE", raw(self.reader, f"CLUSTER FORGET {name}"))
        self.assertIn("is a replica", raw(self.reader, "FAILOVER"))
        self.assertEqual(raw(self.leader, f"FAILOVER TO {address} TIMEOUT 20000"), "+OK")
        until(lambda: ask("SENTINEL", "GET-PRIMARY-ADDR-BY-NAME", "x") == address.split())
        servers.ask(self.heir.port, "SHUTDOWN SAFE FAILOVER")
        self.assertEqual(self.heir.process.wait(30), 0)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
