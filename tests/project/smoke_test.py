"""Three real nodes serve redis-cli, a client library and curl, also after kill -9 of the leader."""

import subprocess
import unittest

import redis
import servers
from support.waiting import PATIENCE_S, by_role


def run(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True,
                          timeout=PATIENCE_S).stdout.strip()


def cli(node, *words):
    return run("redis-cli", "-h", servers.HOST, "-p", str(node.port), *words)


def curl(node, key, *flags):
    return run("curl", "-fsS", *flags, f"http://{servers.HOST}:{node.http_port}/{key}")


class SmokeTest(unittest.TestCase):
    def test_each_client_reads_what_the_others_wrote_before_a_failover(self):
        with servers.Servers() as started:
            nodes = started.metastore(3)
            leader, first, second = by_role(nodes)
            library = redis.Redis(servers.HOST, first.port, decode_responses=True)
            self.assertEqual(cli(leader, "SET", "a", "from redis-cli"), "OK")
            library.set("b", "from the library")
            curl(second, "c", "-X", "PUT", "-d", "from curl")

            started.kill(leader)
            self.assertEqual(curl(second, "a"), "from redis-cli")
            self.assertEqual(cli(second, "GET", "b"), "from the library")
            self.assertEqual(library.get("c"), "from curl")
            self.assertEqual(library.incr("after"), 1)
            self.assertEqual(cli(started.restart(leader), "GET", "after"), "1")


if __name__ == "__main__":
    unittest.main()
