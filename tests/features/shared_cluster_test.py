"""Several applications share a cluster: confined users, their work, and their limits."""

import concurrent.futures
import os
import re
import subprocess
import time
import unittest

import redis

from import_support import VALKEY
from servers import HOST, ROOT, end_on_signals, metastore_binary
from support.cases import ServersCase
from support.clients import Client, address, connect, info, pipeline, run, transaction
from support.manual import blocks
from support.programs import checked_tool, tool
from support.shards import Sharded
from support.waiting import until

VALUE = "v" * 1000
RUNAWAY = "local all = {} while true do all[#all + 1] = #all .. string.rep('x', 20000) end"
FILL = "for i = ARGV[2], ARGV[3] do redis.call('SET', ARGV[1] .. i, 'value', unpack(ARGV, 4)) end"


def curl(node, path, *options):
    return subprocess.run(["curl", "-qsS", "--noproxy", "*", "-w", "%{http_code}", *options,
                           f"http://{HOST}:{node.http_port}{path}"],
                          check=True, capture_output=True, text=True).stdout


def sets(prefix, count, *options):
    return [("SET", f"{prefix}{i}", VALUE, *options) for i in range(count)]


class Case(ServersCase):
    def setUp(self):
        super().setUp()
        (self.node,) = self.servers.metastore()

    def add_user(self, name, *rules):
        made = run(self.node, "ACL SETUSER", name, "on", ">secret", "~*", "+@all", *rules)
        self.assertEqual(made, b"OK")

    def login(self, name, db=0):
        return self.enterContext(Client(self.node, errors_as_text=True, username=name,
                                        password="secret", db=db))

    def configure(self, *pairs):
        self.assertEqual(run(self.node, "CONFIG SET", *pairs), b"OK")

    def size_of(self, db):
        return info(self.node, "databases")[f"database_{db}"]["bytes"]

    def work_of(self, name):
        return info(self.node, "userstats")[f"userstat_{name}"]


class DatabaseRulesTest(Case):
    STEPS = [
        "GET other", "SET other changed", "DBSIZE", "KEYS *", "WATCH other", "PING", "ECHO a",
        "MEMORY USAGE other", "OBJECT ENCODING other", ("EVAL", "return 1", 0), "PUBLISH room a",
        "SELECT 2", "SELECT 99", "SELECT x", "SELECT 1", "SET own 1", "COPY own copy",
        "COPY own copy DB 2", "COPY own copy REPLACE DB 3", "MOVE own 2", "MOVE copy 3",
        "SWAPDB 1 2", "SWAPDB 3 1", "SWAPDB 1 3", "FLUSHALL",
        ("EVAL", "return redis.pcall('SELECT', 0)", 0),
        ("EVAL", "redis.call('SELECT', 3) return redis.call('GET', 'copy')", 0),
        ("EVAL_RO", "return redis.pcall('SELECT', 2)", 0),
        *transaction("SELECT 2", "GET own"), *transaction("SELECT 3", "GET copy"), "FLUSHDB"]

    def test_the_replies_are_those_of_valkey(self):
        def replies(server):
            setup = ["SET other kept", "ACL SETUSER shop on nopass ~* &* +@all db=3,1"]
            seen = pipeline(server, [*setup, "AUTH shop any", *self.STEPS])
            seen += pipeline(server, ["GET other", "ACL DRYRUN shop get other",
                                      "ACL DRYRUN shop select 2", "ACL DRYRUN shop select 3"])
            pipeline(server, ["AUTH shop any", "SELECT 5"])
            log = [dict(zip(entry[::2], entry[1::2])) for entry in run(server, "ACL LOG 1")]
            return seen + [(entry[b"reason"], entry[b"object"]) for entry in log]

        valkey = self.servers.redis(binary=VALKEY)
        self.assertEqual(replies(self.node), replies(valkey))
        for rule in "db=1,1,0", "DB=+2", "resetdbs", "db=", "db=1,", "db=a", "db=-1", "db=99":
            ours, theirs = (pipeline(server, [("ACL SETUSER shop", rule), "ACL GETUSER shop"])
                            for server in (self.node, valkey))
            self.assertEqual(ours[0], theirs[0], rule)
            self.assertEqual(*(user[user.index(b"databases") + 1] for user in (ours[1], theirs[1])))

    def test_the_rule_survives_a_crash_and_a_change_reaches_open_connections(self):
        self.add_user("shop", "db=1", "(db=2 %R~* +get)")
        self.servers.kill(self.node)
        self.servers.restart(self.node)
        self.assertRegex(run(self.node, "ACL LIST")[1], rb" db=1 \+@all \(.* db=2 ")
        client = self.login("shop", db=1)
        self.assertEqual(client.pipeline("MULTI", "SET k v"), [b"OK", b"QUEUED"])
        run(self.node, "ACL SETUSER shop db=3")
        self.assertIn("no permission to access the database", str(client("EXEC")))
        self.assertIn("access database", client("GET k"))

    def test_our_own_features_obey_it(self):
        self.add_user("shop", "db=1")
        self.add_user("zero", "db=0")
        self.configure("change-stream", "changes")
        pipeline(self.node, ["FT.CREATE index SCHEMA name TAG", "HSET doc name secret"])
        shop, zero = self.login("shop"), self.login("zero")
        for line in ("LOCK ACQUIRE lock me 1000", "LOCK INFO lock", "ONCE token SET k v",
                     "JSON.GET doc", "BF.EXISTS filter a", "DELPREFIX d", "FT._LIST"):
            self.assertIn("access database", shop(line), line)
        self.assertEqual(shop.pipeline("SELECT 1", "SET own 1"), [b"OK", b"OK"])
        self.assertGreater(shop("LOCK ACQUIRE lock me 1000"), 0)
        for line in ("FT.SEARCH index *", "FT.AGGREGATE index *", "FT.INFO index",
                     "FT.DROPINDEX index DD", "SYNC", "ARCHIVE BEGIN"):
            self.assertRegex(shop(line), "permissions|all databases", line)
        for command in ("XRANGE changes - +", "DUMP changes", "COPY changes mine",
                        ("EVAL", "return redis.call('XRANGE', 'changes', '-', '+')", 0),
                        ("EVAL_RO", "return redis.call('DUMP', 'changes')", 0)):
            self.assertIn("No permissions", zero(*command) if command[0].startswith("EVAL")
                          else zero(command))
        self.assertEqual(zero("FT.SEARCH index * NOCONTENT"), [1, b"doc"])
        for path in "/doc", "/-/keys?prefix=", "/-/keys?prefix=&watch":
            self.assertRegex(curl(self.node, path, "-u", "shop:secret"), "403$", path)
        self.assertNotIn("own", curl(self.node, "/-/keys?prefix=&preview", "-u", "zero:secret"))


class WorkTest(Case):
    def test_each_user_is_charged_for_its_own_commands(self):
        self.add_user("writer")
        self.add_user('a"b:c')
        self.configure("slowlog-log-slower-than", 0)
        writer, reader = self.login("writer"), self.login('a"b:c')
        writer.pipeline(*sets("k", 100), "INCR k1", "NOSUCH")
        reader.pipeline(*["GET k1"] * 50)
        self.assertEqual(curl(self.node, "/k1", "-u", "writer:secret"), VALUE + "200")
        wrote, read = self.work_of("writer"), self.work_of("a%22b%3Ac")
        self.assertEqual((wrote["connections"], wrote["errors"], read["errors"]), (1, 2, 0))
        self.assertGreater(wrote["commands"], 101)
        self.assertEqual(read["commands"], 50)
        self.assertGreater(min(wrote["bytes_in"], wrote["logged_bytes"]), 100_000)
        self.assertGreater(min(wrote["apply_usec"], read["io_usec"], read["bytes_out"] - 50_000), 0)
        self.assertEqual((read["logged_bytes"], read["apply_usec"]), (0, 0))
        self.assertIn('metastore_user_commands_total{user="a%22b%3Ac"} 50\n',
                      curl(self.node, "/-/metrics"))
        self.assertIn(b"user=writer", [entry[5] for entry in run(self.node, "SLOWLOG GET 128")])

    def test_the_number_of_series_is_bounded(self):
        names = [f"u{i}" for i in range(120)]
        pipeline(self.node, transaction(*(f"ACL SETUSER {n} on nopass +ping" for n in names)))
        pipeline(self.node, [line for name in names for line in (f"AUTH {name} x", "PING")])
        users = info(self.node, "userstats")
        self.assertEqual(len(users), 101)
        self.assertGreater(users["userstat_(others)"]["commands"], 20)

    def test_a_runaway_script_fails_alone(self):
        (node,) = self.servers.metastore(1, "small", ["--node-memory", "512mb"])
        client, value = connect(node), b"v" * (8 << 20)
        client.set("report", value)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            scripts = pool.submit(pipeline, node, [("EVAL_RO", RUNAWAY, 0)] * 8)
            while not scripts.done():
                self.assertTrue(client.get("report") == value)
        for reply in scripts.result():
            self.assertIn("memory", reply)


class LimitsTest(Case):
    def test_a_malformed_limit_is_refused(self):
        for name, values in (("maxmemory-databases", ["1gb", "16=1gb", "1=much", "one=1gb"]),
                             ("user-max-rate", ["100", "shop=-1", "shop=1k", "shop = 5"]),
                             ("user-max-connections", ["shop", "=5"])):
            for value in values:
                self.assertIn(f"{name}: write", run(self.node, "CONFIG SET", name, value))
            self.assertEqual(run(self.node, "CONFIG GET", name)[1], b"")

    def test_a_script_that_fills_a_selected_database_is_undone(self):
        client = redis.Redis(HOST, self.node.port)
        redis.Redis(HOST, self.node.port, db=1).mset({"a": "v" * 9000, "b": 1})
        self.configure("maxmemory-databases", "1=5000")
        script = "redis.call('INCR', 'runs') redis.call('SELECT', 1) redis.call(unpack(ARGV))"
        with self.assertRaisesRegex(redis.ResponseError, "in database 1"):
            client.eval(script, 0, "SET", "c", 1)
        client.eval(script, 0, "DEL", "b")
        self.assertEqual(client.get("runs"), b"1")

    def test_a_full_database_refuses_alone_and_can_delete(self):
        self.configure("maxmemory-databases", "1=0.1Mi")
        self.add_user("shop")
        shop, other = self.login("shop", db=1), self.login("shop", db=2)
        shop.pipeline(*sets("k", 85))
        self.assertIn("Database 1 holds", curl(self.node, "/-/status.txt"))
        self.assertIn("in database 1", shop.pipeline(*sets("more", 50))[-1])
        self.assertLess(self.size_of(1), 106_000)
        self.assertIn("in database 1", shop.transaction("DEL k1", "SET k1 v"))
        self.assertEqual(set(other.pipeline(*sets("k", 500))), {b"OK"})
        for command in (("MOVE k400 1",), ("COPY k400 copy DB 1",),
                        ("EVAL", "redis.call('SELECT', 1) redis.call('SET', 'k', 1)", 0)):
            self.assertIn("in database 1", other(*command))
        self.assertIn("in database 1", other.transaction("SET z 1", "COPY k400 copy DB 1"))
        self.assertEqual(shop.transaction("COPY k1 out DB 3"), [1])
        self.assertEqual(shop.pipeline("MOVE k1 3", "DEL k2 k3", "SET k1 v"), [1, 2, b"OK"])

    def test_databases_evict_within_themselves(self):
        self.configure("maxmemory-databases", "1=1mb 2=300kb", "maxmemory-policy", "allkeys-lru")
        pipeline(self.node, sets("kept", 2000))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            for replies in pool.map(lambda db: pipeline(
                    self.node, [f"SELECT {db}", *sets("k", 8000)]), (1, 2)):
                self.assertEqual(set(replies), {b"OK"})
        until(lambda: self.size_of(1) <= 1 << 20 and self.size_of(2) <= 300 << 10)
        self.assertGreater(self.size_of(1), 900_000)
        self.assertEqual(run(self.node, "DBSIZE"), 2000)
        self.assertNotIn("database_nearly_full", curl(self.node, "/-/metrics"))

    def test_the_excess_of_one_database_costs_the_others_nothing(self):
        self.configure("maxmemory", "4mb", "maxmemory-databases", "2=1mb",
                       "maxmemory-policy", "allkeys-lru")
        pipeline(self.node, sets("kept", 2400))
        pipeline(self.node, ["SELECT 2", *sets("k", 20000)])
        self.assertEqual(run(self.node, "DBSIZE"), 2400)

    def test_a_client_that_waits_for_its_rate_is_not_idle_and_may_leave(self):
        self.add_user("shop")
        self.configure("user-max-rate", "shop=1", "timeout", 1)
        clients = [self.login("shop").send_all(["INCR n"]) for _ in range(4)]
        for _ in range(300):
            self.login("shop").send_all(["PING"]).close()
        self.assertEqual(sorted(client.read() for client in clients), [1, 2, 3, 4])
        until(lambda: self.work_of("shop")["connections"] <= 4)

    def test_connections_beyond_the_limit_are_refused(self):
        self.add_user("shop")
        self.configure("user-max-connections", "shop=2")
        first, second = self.login("shop"), self.login("shop")
        self.assertEqual([first("PING"), second("AUTH shop secret")], [b"PONG", b"OK"])
        with self.assertRaisesRegex(redis.RedisError, "max number of clients reached"):
            self.login("shop")("PING")
        self.assertIn("User shop has 2 of 2", curl(self.node, "/-/status.txt"))
        self.assertEqual([first("RESET"), self.login("shop")("PING")], [b"RESET", b"PONG"])
        second.close()
        until(lambda: self.work_of("shop")["connections"] == 1)

    def test_a_user_above_its_rate_is_slowed_and_loses_nothing(self):
        self.add_user("shop")
        self.configure("user-max-rate", "shop=1000")
        clients, began = [self.login("shop") for _ in range(2)], time.monotonic()
        for number, client in enumerate(clients):
            client.send_all([*[f"INCR n{number}"] * 250, *transaction(*["INCR shared"] * 248)])
        ends = []
        for client in clients:
            self.assertEqual([client.read() for _ in range(250)], list(range(1, 251)))
            ends.append([client.read() for _ in range(250)][-1])
        self.assertGreater(time.monotonic() - began, 0.89)
        self.assertEqual(sum(sorted(ends), []), list(range(1, 497)))

    def test_lifting_a_rate_frees_the_waiting_commands(self):
        self.add_user("shop")
        self.configure("user-max-rate", "shop=1")
        client = self.login("shop").send_all(["INCR n"] * 1000)
        until(lambda: "userstat_shop" in info(self.node, "userstats")
              and self.work_of("shop")["delays"])
        self.assertEqual(curl(self.node, "/missing", "-u", "shop:secret")[-3:], "404")
        self.configure("user-max-rate", "")
        self.assertEqual([client.read() for _ in range(1000)][-1], 1000)


class SpaceTest(Case):
    def rows(self, node, *flags):
        lines = checked_tool("space", address(node), *flags).splitlines()[1:]
        return {line[40:].strip(): line[:40].split()[-2:] for line in lines}

    def test_a_small_database_is_exact(self):
        pipeline(self.node, ["SELECT 2", ("EVAL", FILL, 0, "page:a:", 1, 300, "EX", 1000),
                             ("EVAL", FILL, 0, "page:b:", 1, 100), ("SET", "big\x1b", VALUE * 9)])
        self.assertEqual(self.rows(self.node), {
            "database 2": ["401", "75%"], "page:*": ["400", "75%"], "page:a:*": ["300", "100%"],
            "page:b:*": ["100", "0%"], "big\\x1b": ["1", "0%"]})
        self.assertEqual(tool("space", address(self.node), "--db", 16)[0], 2)

    def test_a_sample_covers_all_shards_and_a_crowded_slot(self):
        node = Sharded(self.servers).live()
        cluster = redis.RedisCluster(HOST, node.port)
        cluster.eval(FILL.replace("ARGV[1]", "KEYS[1]"), 1, "queue:{q}:", "", 1, 30000)
        batch = cluster.pipeline()
        for number in range(10000):
            batch.set(f"page:{number}", "value")
        batch.execute()
        rows = self.rows(node, "--sample", 4000)
        self.assertEqual(rows["database 0"][0], "40,000")
        for prefix, keys in ("queue:*", 30000), ("page:*", 10000):
            self.assertRegex(rows[prefix][0], "^~")
            self.assertAlmostEqual(int(re.sub(r"\D", "", rows[prefix][0])), keys, delta=keys / 8)


class ManualTest(Case):
    def test_a_queue_goes_on_while_the_cache_fills_its_database(self):
        setup, use, load, space, _ = blocks("../operating/sharing.md")
        script = "".join((setup, use, load, space)).replace("127.0.0.1:6379", address(self.node))
        shown = subprocess.run(["bash", "-ec", f"""
            redis-cli() {{ command redis-cli -e -h {HOST} -p {self.node.port} "$@"; }}
            metaStore() {{ {os.path.abspath(metastore_binary())} "$@" {address(self.node)}; }}
            {script}"""], cwd=ROOT, check=True, capture_output=True, text=True).stdout
        for text in "userstat_queue:", "database_2:keys=1,", "jobs:mail", "page:home":
            self.assertIn(text, shown)
        queue = connect(self.node, username="queue", password="queue-password", db=1)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            filled = pool.submit(pipeline, self.node, [
                "AUTH cache cache-password", "SELECT 2", *sets("page:", 15000, "EX", 3600)])
            jobs = 1
            while not filled.done():
                jobs += 1
                self.assertEqual(queue.rpush("jobs:mail", "job"), jobs)
        self.assertEqual(set(filled.result()), {b"OK"})
        until(lambda: self.size_of(2) <= 5 << 20)
        self.assertEqual(queue.llen("jobs:mail"), jobs)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
