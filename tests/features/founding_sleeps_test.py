"""The nodes of a new cluster sleep while they wait for each other."""

import contextlib
import pathlib
import sys
import unittest

import servers
from support.nodes import preload_library

sys.path.append(str(servers.ROOT))
from bench.instructions.client import Client  # noqa: E402
from bench.instructions.cluster import LEADER, Cluster  # noqa: E402
from bench.instructions.server import Program  # noqa: E402


class FoundingTest(unittest.TestCase):
    def test_each_node_sleeps_until_the_next_message(self):
        """The relay delivers a message only while all threads sleep, and fails if one spins."""
        program = Program(pathlib.Path(servers.metastore_binary()).resolve(), is_redis=False,
                          fixed_clock=preload_library("fixed_clock").resolve(strict=True),
                          simulates_caches=False)
        with contextlib.ExitStack() as stack:
            cluster = Cluster(stack, program, counted=-1)
            cluster.elect()
            client = stack.enter_context(contextlib.closing(Client(cluster.nodes[LEADER].port)))
            client.send([["SET", "key", "value"]])
            cluster.await_reply(client)
            self.assertEqual(client.socket.recv(100), b"+OK\r\n")


if __name__ == "__main__":
    unittest.main()
