"""Data commands whose behaviour depends on several nodes or on the configuration."""

import unittest

from servers import Servers
from support.resp import Wire
from support.waiting import leader_of, until


def delivered(reply):
    """The IDs and earlier deliveries in XREADGROUP CLAIM's reply for one stream."""
    (_, (_, (_, entries))), = reply[1]
    return [(entry[0][1], int(entry[3][1])) for _, entry in entries]


class DataCommandsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.running = cls.enterClassContext(Servers())
        cls.nodes = cls.running.metastore(3, "data")

    def test_a_blocked_claim_gets_an_entry_that_becomes_idle_or_is_released(self):
        first, second = map(Wire, self.nodes[:2])
        claim = b"XREADGROUP GROUP g b CLAIM %d BLOCK 0 STREAMS jobs >"
        first.call("XADD", "jobs", "1", "f", "v")
        first.call("XGROUP", "CREATE", "jobs", "g", "0")
        first.call("XREADGROUP", "GROUP", "g", "a", "STREAMS", "jobs", ">")
        self.assertEqual(delivered(second.call(*(claim % 200).split())), [(b"1-0", 1)])

        second.send([(claim % 3_600_000).split()])
        observer = Wire(self.nodes[1])
        until(lambda: b"blocked_clients:1" in observer.call("INFO", "clients")[1])
        first.call("XNACK", "jobs", "g", "FAIL", "IDS", "1", "1")
        self.assertEqual(delivered(second.read()), [(b"1-0", 2)])

    def test_a_hash_keeps_its_order_under_raised_limits_also_in_a_streamed_reply(self):
        client = Wire(self.nodes[0])
        client.call("CONFIG", "SET", "hash-max-listpack-entries", 1000,
                    "hash-max-listpack-value", 200)
        for fields in (50, 1000):
            pairs = [b"%200d" % i for i in range(2 * fields)]
            client.call("HSET", "h", *pairs)
            self.assertTrue([word for _, word in client.call("HGETALL", "h")[1]] == pairs, fields)

    def test_a_retry_after_a_failover_adds_no_entry(self):
        leading = leader_of(self.nodes)
        self.nodes.sort(key=lambda node: node is leading)
        survivor, leader = Wire(self.nodes[0]), Wire(self.nodes[2])
        self.assertEqual(survivor.call("CONFIG", "SET", "stream-idmp-maxsize", 1), ("+", b"OK"))
        older, newer = (("XADD", "s", "IDMP", "p", name, "*", "f", "v") for name in "ab")
        leader.call(*older)
        added = leader.call(*newer)
        self.running.kill(self.nodes.pop())

        self.assertEqual(survivor.call(*newer), added)
        self.assertEqual(survivor.call("XLEN", "s"), (":", b"2"))
        survivor.call(*older)
        self.assertEqual(survivor.call("XLEN", "s"), (":", b"3"))


if __name__ == "__main__":
    unittest.main(warnings="ignore")
