"""The settings with which a PHP client object outlasts a node (docs/using/libraries.md).

The client matrix runs the manual's snippets, which replace the object after an error. These workers
never do.
"""

import subprocess
import unittest

import servers
from support.waiting import leader_of, until, until_writable

PHPREDIS_CLUSTER = "$redis = new RedisCluster(null, array_slice($argv, 1), 10, 10);"
PREDIS_SENTINEL = """
require "Predis/Autoloader.php";
Predis\\Autoloader::register();
$nodes = array_map(fn($node) => "tcp://$node?timeout=10", array_slice($argv, 1));
$redis = new Predis\\Client($nodes, ["replication" => "sentinel", "service" => "mymaster"]);
$redis->getConnection()->setUpdateSentinels(true);
"""
# For each line of input, this writes keys of many slots, and prints "ok" or the error.
WORKER = """
while (fgets(STDIN)) {
    try {
        for ($n = 0; $n < 20; $n++) $redis->set("job$n", 1) or throw new Exception("refused");
        echo "ok\\n";
    } catch (Exception $error) {
        echo $error->getMessage(), "\\n";
    }
}
"""


class PhpClientsTest(unittest.TestCase):
    def setUp(self):
        self.running = self.enterContext(servers.Servers())

    def start_worker(self, connect, nodes):
        addresses = [f"{servers.HOST}:{node.port}" for node in nodes]
        self.worker = self.enterContext(subprocess.Popen(
            ["php", "-r", connect + WORKER, "--", *addresses], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True))
        self.addCleanup(self.worker.kill)
        self.await_writes()

    def write(self):
        print(file=self.worker.stdin, flush=True)
        return self.worker.stdout.readline()

    def await_writes(self):
        until(lambda: self.write() == "ok\n", "the worker's writes", explain=self.write, poll_s=0.1)

    def test_phpredis_outlasts_a_killed_leader_if_the_slots_are_even(self):
        nodes = self.running.metastore(
            3, extra=("--cluster-enabled", "yes", "--cluster-slots", "even"))
        for node in nodes:
            until(lambda: "cluster_size:3" in servers.ask(node.port, "CLUSTER INFO"))
        self.start_worker(PHPREDIS_CLUSTER, nodes)
        self.running.kill(leader_of(nodes))
        self.await_writes()

    def test_predis_outlasts_each_sentinel_if_it_updates_their_list(self):
        nodes = self.running.metastore(3)
        for node in nodes:
            until(lambda: servers.ask(node.port, "SENTINEL SENTINELS mymaster").startswith("*2"))
        self.start_worker(PREDIS_SENTINEL, nodes)
        for index, node in enumerate(nodes):
            # Predis asks a Sentinel only when it loses the master, so each node leads first.
            until(lambda: leader_of(nodes) is node
                  or servers.ask(node.port, f"RAFT TRANSFER {index + 1}") == "+OK")
            self.running.stop([node])
            self.await_writes()
            nodes[index] = self.running.restart(node)
            until_writable(nodes[index])


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
