"""The caches of a running node take the memory that is free, and give it back."""

import itertools
import os
import random
import resource
import unittest
from unittest import mock

from servers import end_on_signals, metastore_binary
from support import small_nodes
from support.cases import ServersCase
from support.clients import connect, info, run
from support.nodes import preload_library
from support.resp import dictionary
from support.small_nodes import MB
from support.waiting import leader_of, until
from support.web import page

# Each call handles 500 strings of 2,000 bytes, or as many fields of one hash: about 1 MB.
WRITE_STRINGS = ("local v = ARGV[2]:rep(20) "
                 "for i = 1, 500 do redis.call('SET', ARGV[1] .. ':' .. i, v) end")
READ_STRINGS = "for i = 1, 500 do assert(redis.call('GET', ARGV[1] .. ':' .. i)) end"
WRITE_FIELDS = ("local v = ARGV[2]:rep(4) "
                "for i = 1, 2500 do redis.call('HSET', 'hash' .. ARGV[1], i, v) end")
READ_FIELDS = "assert(#redis.call('HVALS', 'hash' .. ARGV[1]) == 2500)"


def cache(node, name, figure="bytes"):
    return info(node, "memory")[f"engine_{name}_cache_{figure}"]


class Case(ServersCase):
    def start(self, count=1, *options):
        nodes = self.servers.metastore(count, extra=options)
        if info(nodes[0], "memory")["mem_allocator"] != "jemalloc":
            self.skipTest("a sanitizer's memory is not the node's")
        return nodes

    def write(self, node, script, parts):
        with connect(node) as client:
            for part in parts:
                client.eval(script, 0, part, random.randbytes(100))

    def misses_of_reading(self, node, name, script, parts):
        before = cache(node, name, "misses")
        with connect(node) as client:
            for part in random.sample(parts, len(parts)):
                client.eval_ro(script, 0, part)
        return cache(node, name, "misses") - before

    def assert_within_budget(self, *nodes):
        for node in nodes:
            self.assertLessEqual(small_nodes.peak_bytes(node), small_nodes.total_bytes(node))


class CachesTest(Case):
    def test_a_large_command_takes_memory_from_cold_entries_and_they_get_it_back(self):
        (node,) = self.start(1, "--node-memory", "512mb")
        budget = info(node, "raft")["raft_command_memory"]
        hot = range(10)
        self.write(node, WRITE_STRINGS, range(220))
        self.assertEqual(self.misses_of_reading(node, "record", READ_STRINGS, range(220)), 0)
        for _ in range(3):
            self.misses_of_reading(node, "record", READ_STRINGS, hot)

        # A bulk load of more than the cache holds.
        self.write(node, WRITE_STRINGS, range(220, 650))
        self.assertLess(self.misses_of_reading(node, "record", READ_STRINGS, hot), 50)
        self.assertGreater(cache(node, "record"), 200 * MB)
        self.assert_within_budget(node)

        self.assertEqual(run(node, "SET", "large", bytes(60 * MB)), b"OK")
        self.assertLess(self.misses_of_reading(node, "record", READ_STRINGS, hot), 50)
        self.assertEqual(run(node, "EVAL", "return #(redis.call('GET', 'large') .. 'x')", 0),
                         60 * MB + 1)
        self.assert_within_budget(node)
        self.assertEqual(info(node, "raft")["raft_command_memory"], budget)
        self.assertNotIn("of command-memory free", node.log_tail(1000))

        until(lambda: self.misses_of_reading(node, "record", READ_STRINGS, range(200)) == 0,
              "the cache to grow again")
        stats = connect(node).memory_stats()
        self.assertEqual(stats["budget"], small_nodes.total_bytes(node))
        self.assertGreater(stats["engine.record-cache"], stats["other"])
        self.assertIn("Record cache", page(node, "/-/status.txt"))

    def test_memory_follows_the_load_from_strings_to_collections_and_back(self):
        (node,) = self.start(1, "--node-memory", "256mb")
        # Either fits in the caches, but not both.
        strings = "record", READ_STRINGS, range(80), 500
        hashes = "page", READ_FIELDS, range(55), 250
        self.write(node, WRITE_FIELDS, hashes[2])
        self.write(node, WRITE_STRINGS, strings[2])
        for name, script, parts, lookups in strings, hashes, strings:
            until(lambda: self.misses_of_reading(node, name, script, parts)
                  < len(parts) * lookups / 20, f"hits in the {name} cache",
                  explain=lambda: info(node, "memory"))
        self.assert_within_budget(node)

    def test_a_follower_reads_what_the_clients_of_the_leader_read(self):
        nodes = self.start(3)
        leader = leader_of(nodes)
        follower = next(node for node in nodes if node is not leader)
        self.write(leader, WRITE_STRINGS, ["hot", "cold"])
        self.write(leader, WRITE_FIELDS, ["hot", "cold"])
        run(follower, "DBSIZE")  # Writes that it applied later would fill its caches again.
        self.assertEqual(run(follower, "DEBUG", "RELOAD"), b"OK")
        rounds = itertools.cycle([READ_STRINGS, READ_FIELDS])

        def is_warm():
            run(leader, "EVAL_RO", next(rounds), 0, "hot")
            return (cache(follower, "record", "misses") >= before["record"] + 500
                    and cache(follower, "page") >= cache(leader, "page") / 4)

        before = {"record": cache(follower, "record", "misses")}
        until(is_warm, explain=lambda: info(follower, "memory"), poll_s=0.1)
        self.assertLess(self.misses_of_reading(follower, "record", READ_STRINGS, ["hot"]), 50)
        self.assertGreaterEqual(self.misses_of_reading(follower, "record", READ_STRINGS, ["cold"]),
                                500)


class SharedMachineTest(Case):
    def test_free_memory_is_counted_in_the_pages_of_the_allocator(self):
        self.servers.stop(self.start())  # skips the test under a sanitizer
        with mock.patch.dict(os.environ, LD_PRELOAD=str(preload_library("large_pages"))):
            (node,) = self.servers.metastore(name="arm64")
        self.write(node, WRITE_STRINGS, range(60))
        run(node, "CONFIG", "SET", "record-cache", 0)
        until(lambda: dictionary(run(node, "MEMORY", "STATS"))[b"allocator.free"] > 30 * MB)

    def test_the_caches_take_a_quarter_of_a_large_machine(self):
        (node,) = small_nodes.start(self.servers, megabytes=4096)
        most = int(run(node, "CONFIG", "GET", "record-cache")[1])
        self.assertAlmostEqual(most / MB, 1024, delta=1)

    def test_the_caches_yield_while_the_machine_is_short_of_memory(self):
        meminfo = self.servers.directory / "meminfo"

        def set_available(megabytes):
            meminfo.with_suffix(".new").write_text(f"MemAvailable: {megabytes << 10} kB\n")
            meminfo.with_suffix(".new").rename(meminfo)

        set_available(3000)
        with mock.patch.dict(os.environ, LD_PRELOAD=str(preload_library("small_machine")),
                             MACHINE_MEMORY_MB="4096", MACHINE_MEMINFO=str(meminfo)):
            (node,) = self.start()
        self.write(node, WRITE_STRINGS, range(150))
        self.assertGreater(cache(node, "record"), 140 * MB)
        resident = info(node, "memory")["used_memory_rss"]
        set_available(100)
        until(lambda: info(node, "memory")["used_memory_rss"] < resident - 100 * MB)
        set_available(3000)
        until(lambda: self.misses_of_reading(node, "record", READ_STRINGS, range(150)) == 0)


class AddressLimitTest(Case):
    def start_under(self, limit, megabytes, count, *options):
        wrapper = self.servers.directory / "under-a-limit"
        wrapper.write_text(f'#!/bin/sh\nulimit {limit} {megabytes << 10}\n'
                           f'exec "{metastore_binary()}" "$@"\n')
        wrapper.chmod(0o755)
        self.servers.stop(self.start())  # skips the test under a sanitizer
        with mock.patch.dict(os.environ, METASTORE=str(wrapper)):
            return self.servers.metastore(count, name="limited", extra=options)

    def test_the_largest_commands_do_not_exhaust_the_addresses(self):
        nodes = self.start_under("-d", 1024, 3)
        # Zeros would not be stored. Rows and whole requests come from different arenas of the
        # allocator, and must be able to take each other's addresses.
        for node in nodes * 2:
            self.assertEqual(run(node, "SET", "report", b"r" * 60_000_000), b"OK")
        rewrite = "return redis.call('SET', 'final', redis.call('GET', 'report') .. 'end')"
        self.assertEqual(run(nodes[0], "EVAL", rewrite, 0), b"OK")
        for node in nodes:
            self.assertEqual(run(node, "STRLEN", "final"), 60_000_003)

    def test_a_node_refuses_what_its_options_admit_but_its_memory_does_not(self):
        (node,) = self.start_under("-d", 768, 1, "--block-cache", "200mb", "--record-cache",
                                   "200mb", "--command-memory", "2gb")
        fill = "local v = ('x'):rep(10000) for i = 1, 1000 do redis.call('RPUSH', 'log', v) end"
        for _ in range(40):
            run(node, "EVAL", fill, 0)
        self.assertEqual(run(node, "DEBUG", "RELOAD"), b"OK")
        self.assertIn("command-memory", run(node, "COPY", "log", "copy"))
        self.assertEqual(run(node, "LLEN", "log"), 40_000)
        self.assert_within_budget(node)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    end_on_signals()
    unittest.main()
