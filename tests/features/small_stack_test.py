"""The depth that a script may reach does not depend on `ulimit -s` (src/base/os/thread.h)."""

import socket
import unittest

from servers import HOST, ask, end_on_signals
from support.cases import ServersCase
from support.waiting import PATIENCE_S

NESTED = b"EVAL 'local t = {} for i = 1, 5000 do t = {t} end return t' 0\r\nPING\r\n"


def replies_of(node):
    replies = b""
    with socket.create_connection((HOST, node.port), timeout=PATIENCE_S) as client:
        client.sendall(NESTED)
        while not replies.endswith(b"+PONG\r\n") and (part := client.recv(1 << 16)):
            replies += part
    return replies


class SmallStackTest(ServersCase):
    def test_a_deeply_nested_reply_is_the_same_with_a_small_stack(self):
        (node,) = self.servers.metastore()
        usual = replies_of(node)
        self.assertTrue(usual.startswith(b"*1\r\n" * 1000))
        self.servers.stop([node])
        node.command[:0] = ["prlimit", f"--stack={512 << 10}"]
        node = self.servers.restart(node)
        self.assertEqual(replies_of(node), usual)
        self.assertEqual(ask(node.port, "SET k v"), "+OK")


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
