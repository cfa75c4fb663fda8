"""Reads that miss the caches wait on threads of their own, many at a time, and give the same
replies as reads from memory."""

import hashlib
import shlex
import socket
import unittest

import redis

from servers import HOST, ask
from slow_disk_support import ELEMENTS, SCRIPT, SlowDiskTest, value
from support.waiting import PATIENCE_S, until

SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()

# Each group of names shares the arguments after the colon. A command that is not listed is sent
# without arguments.
READS = f"""
get strlen digest bitcount type ttl pttl expiretime pexpiretime revision watch: k7
object|encoding object|idletime object|refcount: k7
mget exists touch lcs: k1 k2
getrange substr: long 500000 500010
getbit bitpos: long 1
bitfield_ro: long GET u8 4000000
pfcount: counter
hget hmget hstrlen hexists: hash f77
hgetall hkeys hvals hlen hrandfield dump memory|usage: hash
hscan: hash 0
httl hpttl hexpiretime hpexpiretime: hash FIELDS 1 f1
llen: list
lindex lpos: list 999
lrange: list 0 -1
smembers scard srandmember: set
sismember smismember sinter sunion sdiff: set m5
sscan: set 0
sintercard zunion zinter zdiff zintercard: 2 set set
sort_ro: set BY k* GET k* ALPHA LIMIT 0 3
zscore zmscore zrank zrevrank: zset m5
zcard zrandmember: zset
zcount zrange zrevrange zrangebyscore zrevrangebyscore: zset 100 900
zlexcount zrangebylex zrevrangebylex: zset - +
zscan: zset 0
xlen xinfo|groups xinfo|stream: stream
xrange xrevrange: stream - +
xread: BLOCK 1 STREAMS stream $
xinfo|consumers xpending: stream group
geodist geohash geopos: places a b
georadius_ro: places 1 1 500 km
georadiusbymember_ro: places a 500 km
geosearch: places FROMMEMBER a BYRADIUS 500 km
json.get json.mget json.type json.resp json.objkeys json.objlen json.debug|memory: document $
json.strlen json.arrlen: document $.m77
json.arrindex: document $.m77 77
bf.exists bf.mexists: filter 77
bf.card bf.info: filter
bf.scandump: filter 1
ft.search: index "@n:[70 80]"
ft.aggregate: index * LOAD 1 n
ft.hybrid: texts SEARCH word VSIM @v 0
ft.info: index
keys: k1*
scan: 0
eval_ro: "{SCRIPT}" 2 k11 zset
evalsha_ro: {SHA} 2 k11 zset
fcall_ro: peek 1 k12
lock|info: lock
script|exists script|show: {SHA}
debug: DIGEST
debug: DIGEST-VALUE hash
debug: OBJECT zset
info: everything diagnosis
config|get: *
config|set: maxmemory 0 timeout 0
acl|getuser: reader
acl|dryrun: reader GET k1
"""
# These may reply with an error.
OTHERS = """
object|freq: k7
echo auth select subscribe psubscribe ssubscribe script|debug module|unload: 1
client|caching client|capa client|import-source client|no-evict client|no-touch: on
client|maint_notifications client|reply client|setname client|tracking: on
client|setinfo: lib-name test
client|kill: ID 999999
client|pause client|unblock: 0
latency|graph latency|history: command
commandlog|get: 1 slow
commandlog|len commandlog|reset: slow
wait: 0 1
waitaof: 0 0 1
psync: ? -1
command|getkeys command|getkeysandflags: GET k1
clusterscan cluster|countkeysinslot: 0
cluster|getkeysinslot: 0 10
shard|activate shard|join shard|leave shard|register shard|remove shard|sizes: 16383
shard|giveup shard|meet shard|probe: 16383
archive|hold cluster|migrateslots cluster|migration cluster|setslot shard|recover shardlink: 1 0
shard|move: 1 0 0
shard|secret: accept 0
cluster|slot-stats: SLOTSRANGE 0 16383
cluster|count-failure-reports cluster|keyslot cluster|replicas cluster|slaves: 1
cluster|forget cluster|replicate cluster|set-config-epoch: 1
sentinel|ckquorum sentinel|master sentinel|primary sentinel|replicas sentinel|sentinels: mymaster
sentinel|slaves sentinel|get-master-addr-by-name sentinel|get-primary-addr-by-name: mymaster
"""
RUN_IN_THE_LOG = """eval evalsha fcall publish spublish script|flush script|load acl|deluser
acl|setuser standby|forget standby|remember""".split()
CHANGE_THE_CLUSTER = """shutdown failover replicaof slaveof raft|add raft|promote raft|reconfigure
raft|remove raft|transfer cluster|failover cluster|meet cluster|reset sentinel|failover""".split()
ROUTES = """/k7 /long /absent /-/keys/k7 /-/keys/long /-/keys/absent /-/keys/hash /-/keys
/-/keys?values&prefix=k1 /-/keys?consistency=local /-/keys/k7?consistency=local /-/keys?watch
/-/keys?preview /-/keys/document /-/keys/k7?watch /-/health /-/live /-/ready /-/may-stop /-/metrics
/-/status /-/status.json /-/status.txt /-/openapi.json""".split()


def cases(table):
    for line in table.strip().splitlines():
        names, arguments = line.split(": ", 1)
        yield from ((name, shlex.split(arguments)) for name in names.split())


class RepliesTest(SlowDiskTest):
    def check(self, run):
        expected = run()
        self.empty_caches()
        self.assertEqual(run(), expected)
        self.assertGreater(self.disk.reads, 0)
        self.assertEqual(self.disk.io_reads, 0)

    def test_each_kind_of_read_leaves_the_io_thread_and_gives_the_same_reply(self):
        lines = ["GET k7", "GET long", "GETRANGE long 500000 500010", "TTL k9",
                 "MGET k1 k2 absent k3", "HGET hash f77", "HGETALL hash", "HSCAN hash 0",
                 "ZSCORE zset m5", "ZREVRANGE zset 0 -1", "SINTERCARD 2 set set", "LINDEX list 999",
                 "LRANGE list 0 -1", "XREVRANGE stream + -", "SCAN 0 COUNT 500", "KEYS k1*",
                 "XREAD BLOCK 0 STREAMS stream 297", "DUMP zset", "SORT_RO set ALPHA LIMIT 0 3"]
        scripts = [["EVAL_RO", SCRIPT, 2, "k11", "zset"]]
        for words in [line.split() for line in lines] + scripts:
            with self.subTest(words):
                self.check(lambda: self.client.execute_command(*words))

    def test_a_transaction_with_a_watch_reads_on_another_thread(self):
        def run():
            lines = ["WATCH k1 hash", "MULTI", "GET k500", "HGET hash f9", "PING", "EXEC"]
            return [self.client.execute_command(*line.split()) for line in lines]

        self.check(run)

    def test_a_tracked_transaction_with_a_large_reply_is_loaded_whole(self):
        self.client.execute_command("CLIENT", "TRACKING", "ON", "REDIRECT", self.client.client_id())
        lines = ["MULTI", "LRANGE list 0 -1", "HGETALL hash", "EXEC"]
        self.check(lambda: [self.client.execute_command(*line.split()) for line in lines])

    def test_a_tracked_read_loads_the_elements_that_it_then_chooses(self):
        self.client.execute_command("CLIENT", "TRACKING", "ON", "REDIRECT", self.client.client_id())
        self.empty_caches()
        self.assertEqual(len(self.client.execute_command("HRANDFIELD", "hash", -20)), 20)
        self.assertEqual(self.disk.io_reads, 0)

    def test_the_slow_log_has_the_time_of_a_read_on_another_thread(self):
        self.configure("slowlog-log-slower-than", 20_000, afterwards=10_000)
        self.client.slowlog_reset()
        self.empty_caches(delay_us=20_000)
        self.client.get("k3")
        self.assertIn([b"GET", b"k3"], [entry[3] for entry in self.client.slowlog_get()])

    def test_an_error_that_is_found_on_the_disk_is_reported(self):
        self.empty_caches()
        with self.assertRaisesRegex(redis.ResponseError, "WRONGTYPE"):
            self.client.execute_command("GET", "hash")
        self.assertEqual(self.disk.io_reads, 0)

    def test_a_pipeline_keeps_its_order_and_many_reads_in_flight(self):
        self.empty_caches(delay_us=20_000)
        pipe = self.client.pipeline(transaction=False)
        for i in range(0, ELEMENTS, 10):
            pipe.hget("hash", f"f{i}")
        pipe.hset("hash", "f0", value(0))
        self.assertEqual(pipe.execute(), [value(i) for i in range(0, ELEMENTS, 10)] + [0])
        self.assertGreaterEqual(self.disk.max_in_flight, 8)

    def test_a_pipeline_shares_threads_while_many_clients_wait(self):
        pool, clients, depth = self.client.connection_pool, 12 * self.IO_THREADS, 48
        waiting = [pool.get_connection("GET") for _ in range(clients)]
        self.empty_caches(delay_us=1000)
        self.addCleanup(self.disk.release)
        self.disk.hang_next = clients
        for number, connection in enumerate(waiting):
            self.addCleanup(pool.release, connection)
            connection.send_command("GET", f"k{number}")
        until(lambda: self.disk.hanging == clients)
        self.disk.delay_us = 20_000
        before = self.client.info("stats")["total_disk_reads"]
        pipe = self.client.pipeline(transaction=False)
        for i in range(100, 100 + depth):
            pipe.get(f"k{i}")
        self.assertEqual(pipe.execute(), [value(i) for i in range(100, 100 + depth)])
        self.assertLess(self.client.info("stats")["total_disk_reads"] - before, depth / 2)
        self.assertEqual(self.disk.io_reads, 0)
        self.disk.release()
        self.assertEqual([each.read_response() for each in waiting],
                         [value(number) for number in range(clients)])

    def test_a_reply_does_not_wait_for_the_loads_of_a_later_read(self):
        connection = self.client.connection_pool.get_connection("GET")
        self.addCleanup(self.client.connection_pool.release, connection)
        self.empty_caches(delay_us=20_000)
        self.disk.reset_counters()
        connection.send_packed_command(connection.pack_commands([("GET", "k1"), ("KEYS", "zz*")]))
        self.assertEqual(connection.read_response(), value(1))
        early_reads = self.disk.reads
        self.assertEqual(connection.read_response(), [])
        self.assertLess(early_reads, self.disk.reads - 2)

    def test_a_client_returns_to_its_io_thread_when_its_reads_are_warm_again(self):
        self.empty_caches(delay_us=200)
        for i in range(0, ELEMENTS, 100):
            self.assertEqual(self.client.hget("hash", f"f{i}"), value(i))
        before = self.client.info("stats")["total_disk_reads"]
        for _ in range(100):
            self.assertEqual(self.client.hget("hash", "f0"), value(0))
        self.assertLessEqual(self.client.info("stats")["total_disk_reads"] - before, 5)


class RepliesOfAFollowerTest(RepliesTest):
    NODES = 3
    IO_THREADS = 8


class ClusterCommandsTest(SlowDiskTest):
    OPTIONS = ("--cluster-enabled", "yes")

    def test_none_reads_from_the_disk_on_the_io_thread(self):
        for line in ["CLUSTERSCAN 0", "CLUSTER COUNTKEYSINSLOT 0", "CLUSTER GETKEYSINSLOT 0 10",
                     "CLUSTER SLOT-STATS SLOTSRANGE 0 16383", "CLUSTER INFO", "CLUSTER NODES",
                     "CLUSTER SHARDS", "CLUSTER SLOTS", "CLUSTER LINKS"]:
            with self.subTest(line):
                self.run_cold(*line.split())


class EveryReadTest(SlowDiskTest):
    def test_no_command_reads_from_the_disk_on_the_io_thread(self):
        table = self.client.execute_command("COMMAND")
        rows = [row for command in table for row in command[9] or [command]]
        names = {row[0].decode() for row in rows if b"write" not in row[2]}
        names -= {*RUN_IN_THE_LOG, *CHANGE_THE_CLUSTER}
        for name, arguments in cases(READS):
            with self.subTest(name):
                self.run_cold(*name.split("|"), *arguments)
        others = dict(cases(OTHERS))
        for name in sorted(names - dict(cases(READS)).keys()):
            with self.subTest(name):
                try:
                    self.run_cold(*name.split("|"), *others.get(name, []))
                except redis.RedisError as error:
                    self.assertNotIn("wrong number of arguments", str(error))

    def test_no_http_route_reads_from_the_disk_on_the_io_thread(self):
        def get(path):
            with self.open(path).getresponse() as response:
                body = b"" if "watch" in path else response.read()
                if "keys" not in path and path.startswith("/-/"):
                    return response.status
                names = ("ETag", "MetaStore-Revision", "MetaStore-Event-ID")
                return response.status, body, [response.getheader(name) for name in names]

        self.configure("change-stream", "changes", afterwards="")
        for path in ROUTES:
            with self.subTest(path):
                expected = get(path)
                self.empty_caches()
                self.assertEqual(get(path), expected)
                self.assertEqual(self.disk.io_reads, 0)

    def test_a_watcher_catches_up_from_the_disk(self):
        self.configure("change-stream", "changes", afterwards="")
        self.client.set("first", 1)
        after = self.open("/-/keys/first").getresponse().getheader("MetaStore-Event-ID")
        self.client.mset({f"watched{i}": value(i) for i in range(5000)})
        self.empty_caches()
        with self.open(f"/-/keys?watch&prefix=watched&after={after}").getresponse() as events:
            lines = (line for line in events if line.startswith(b"data:"))
            for i in range(5000):
                self.assertIn(b'"watched%d"' % i, next(lines))
        self.assertEqual(self.disk.io_reads, 0)

    def test_keymiss_notifications_look_their_keys_up_on_another_thread(self):
        self.configure("notify-keyspace-events", "Em", afterwards="")
        with self.client.pubsub() as listener:
            listener.subscribe("__keyevent@0__:keymiss")
            listener.get_message(timeout=PATIENCE_S)
            self.run_cold("SINTER", "absent", "set")
            self.assertEqual(listener.get_message(timeout=PATIENCE_S)["data"], b"absent")

    def test_the_key_of_a_blocked_client_is_loaded_on_another_thread(self):
        reader = self.send("XREAD BLOCK 0 STREAMS later $")
        until(lambda: self.client.info("clients")["blocked_clients"] == 1)
        with self.connect() as other:
            other.execute_command("SELECT", 1)
            other.xadd("later", {"f": "swapped in"})
        self.empty_caches()
        # In a script, because an I/O thread may apply a plain write itself.
        self.client.eval("redis.call('swapdb', 0, 1)", 0)
        self.addCleanup(self.client.swapdb, 0, 1)
        self.assertIn(b"swapped in", reader.recv(1000))
        self.assertEqual(self.disk.io_reads, 0)

    def test_a_change_of_users_is_read_from_memory(self):
        self.run_cold("ACL", "SETUSER", "reader", "+ping")
        self.assertIn(b"+ping", b" ".join(self.client.execute_command("ACL", "LIST")))
        self.assertEqual(self.disk.io_reads, 0)

    def test_a_write_pause_does_not_read_a_script_from_the_disk(self):
        self.empty_caches()
        self.client.execute_command("CLIENT", "PAUSE", 100, "WRITE")
        self.assertEqual(self.client.fcall("peek", 1, "k1"), value(1))
        self.assertEqual(self.disk.io_reads, 0)


class HungReadTest(SlowDiskTest):
    def empty_caches(self, delay_us=1):
        super().empty_caches(delay_us)
        self.pending()  # from now on, INFO stats is answered from memory

    def hang(self, *lines):
        connections = []
        for count, line in enumerate(lines, 1):
            self.disk.hang_next = 1
            connections.append(self.send(line))
            until(lambda: self.disk.hanging == count)
        return connections

    def test_it_blocks_only_the_commands_that_need_it(self):
        self.empty_caches()
        self.client.execute_command("MGET", "hash", "k1")
        hung = self.hang(*(f"HSTRLEN hash f{i}" for i in range(0, ELEMENTS, 200)))
        until(lambda: self.pending() == len(hung))
        self.assertEqual(self.client.get("k1"), value(1))
        self.assertEqual(self.client.lindex("list", 5), value(5))
        self.assertEqual(self.client.set("other", 1), b"OK")
        self.disk.release()
        self.assertEqual({connection.recv(100) for connection in hung}, {b":200\r\n"})

    def test_clients_may_leave_while_their_reads_hang(self):
        self.empty_caches()
        self.client.lrange("list", 0, ELEMENTS // 2)  # so that the next reply hangs midway
        for connection in self.hang("LRANGE list 0 -1", "HGET hash f1"):
            ask(self.node.port, f"CLIENT KILL {HOST}:{connection.getsockname()[1]}")
            connection.close()
        until(lambda: self.pending() == 2)
        self.disk.release()
        until(lambda: self.pending() == 0)
        self.assertEqual(len(self.client.lrange("list", 0, -1)), ELEMENTS)

    def test_reports_and_listings_block_only_their_own_clients(self):
        self.empty_caches()
        (info,) = self.hang("INFO keyspace\r\nPING")
        info.shutdown(socket.SHUT_WR)
        self.disk.hang_next = 1
        listing = self.open("/-/keys?values&limit=10000")
        until(lambda: self.disk.hanging == 2)
        self.assertEqual(self.client.get("k1"), value(1))
        self.assertEqual(self.open("/-/keys/k2").getresponse().read(), value(2))
        self.disk.release()
        self.assertRegex(info.makefile("rb").read(), rb"(?s)db0:keys=.*\+PONG")
        self.assertIn(b'"k1"', listing.getresponse().read())

    def test_a_tracked_script_that_is_killed_while_it_loads_does_not_start_again(self):
        self.empty_caches()
        (client,) = self.hang("HELLO 3\r\nCLIENT TRACKING ON\r\n"
                              "EVAL_RO \"redis.call('get', 'k1') while true do end\" 0")
        self.assertEqual(self.client.execute_command("SCRIPT", "KILL"), b"OK")
        self.disk.release()
        with client.makefile("rb") as lines:
            self.assertIn(b"kill", next(line for line in lines if line.startswith(b"-")).lower())

    def test_a_tracked_read_is_not_older_than_an_invalidation(self):
        self.client.set("tracked", "old")
        self.empty_caches()
        (reader,) = self.hang("HELLO 3\r\nCLIENT TRACKING ON\r\nGET tracked")
        self.client.set("tracked", "new")
        self.assertEqual(self.client.get("tracked"), b"new")
        self.disk.release()
        with reader.makefile("rb") as lines:
            self.assertEqual(next(line for line in lines if line in (b"old\r\n", b"new\r\n")),
                             b"new\r\n")


class ShutdownTest(SlowDiskTest):
    def test_a_node_exits_cleanly_when_its_last_reads_return(self):
        self.empty_caches()
        for count, line in enumerate(["INFO", "GET k1", "KEYS *"], 1):
            self.disk.hang_next = 1
            connection = self.send(line)
            until(lambda: self.disk.hanging == count)
            ask(self.node.port, f"CLIENT KILL {HOST}:{connection.getsockname()[1]}")
        idle = self.send("PING")
        idle.recv(100)
        self.node.process.terminate()
        self.assertEqual(idle.recv(1), b"")
        self.disk.release()
        self.assertEqual(self.node.process.wait(PATIENCE_S), 0)


if __name__ == "__main__":
    unittest.main()
