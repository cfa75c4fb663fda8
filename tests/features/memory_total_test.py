"""The memory total of a running node."""

import concurrent.futures
import unittest

import redis
from support.cases import ServersCase
from support.clients import connect
from support.web import page

MB = 1 << 20
SMALL = ("--record-cache 4mb --page-cache 4mb --block-cache 4mb --usage-table 1mb "
         "--write-buffer 4mb --log-cache 4mb --max-inflight-bytes 2mb --maxmemory-clients 16mb "
         "--output-memory 4mb --once-max-bytes 1mb --command-memory 48mb --search-memory 0 "
         "--io-threads 16 --node-memory 400mb").split()
# Holds ARGV[1] megabytes in distinct strings.
HUNGRY = ("local t, s = {}, string.rep('x', 60000) "
          "for i = 1, ARGV[1] * 16 do t[i] = i .. s end return #t")


class MemoryTotalTest(ServersCase):
    def connect(self, node):
        return self.enterContext(connect(node))

    def test_the_defaults_fit_and_a_larger_total_is_logged(self):
        (node,) = self.servers.metastore()
        call = self.connect(node)
        memory = call.info("memory")
        total = memory["total_memory_budget"]
        self.assertLess(total, memory["total_system_memory"])
        self.assertNotIn("memory options add up", node.log_tail(100))
        self.assertIn(f"metastore_memory_budget_bytes {total}\n", page(node, "/-/metrics"))
        call.config_set("record-cache", 0)
        self.assertEqual(call.info("memory")["total_memory_budget"], total)
        (large,) = self.servers.metastore(name="large", extra=["--command-memory", "100%"])
        self.assertIn("memory options add up", large.log_tail(100))

    def test_the_defaults_of_small_nodes_fit(self):
        for size in ("256mb", "320mb", "512mb"):
            (node,) = self.servers.metastore(name=size, extra=["--node-memory", size])
            self.assertNotIn("memory options add up", node.log_tail(100))

    def test_scripts_on_many_threads_share_one_budget(self):
        (node,) = self.servers.metastore(extra=SMALL)
        clients = [self.connect(node) for _ in range(32)]
        for call in clients:
            self.assertEqual(call.eval_ro(HUNGRY, 0, 36), 36 * 16)

        def run(call):
            try:
                self.assertEqual(call.eval_ro(HUNGRY, 0, 36), 36 * 16)
            except redis.ResponseError as error:
                self.assertIn("shared by all running reads", str(error))

        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            list(pool.map(run, clients))
        with self.assertRaisesRegex(redis.ResponseError, "script-memory"):
            clients[0].eval_ro(HUNGRY, 0, 64)
        memory = clients[0].info("memory")
        self.assertLess(memory["total_memory_budget"], 450 * MB)
        if memory["mem_allocator"] == "jemalloc":  # a sanitizer's memory is not the node's
            self.assertLess(memory["used_memory_peak"], memory["total_memory_budget"])


if __name__ == "__main__":
    unittest.main()
