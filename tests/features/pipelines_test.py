"""Large pipelines, and replies to writes that exceed output-memory, on running nodes."""

import socket
import struct
import sys
import unittest

import redis
import servers

sys.path.insert(0, str(servers.ROOT / "tests" / "upgrade"))
import nodes as upgrade  # noqa: E402


def job(number, size):
    return b"%d:" % number + b"j" * size


def data_segments_received(connection):
    """tcpi_data_segs_in of Linux's struct tcp_info."""
    info = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 156)
    return struct.unpack_from("I", info, 152)[0]


class PipelinesTest(unittest.TestCase):
    def start(self, threads, *flags):
        nodes = self.enterContext(upgrade.Nodes())
        (node,) = nodes.metastore(extra=("--io-threads", str(threads), *flags))
        return redis.Redis(servers.HOST, node.port, socket_timeout=120)

    def push(self, client, count, size):
        jobs = [job(number, size) for number in range(count)]
        for start in range(0, count, 20):
            client.rpush("jobs", *jobs[start:start + 20])
        return jobs

    def assert_same(self, replies, wanted):
        self.assertEqual(len(replies), len(wanted))
        for number, (reply, expected) in enumerate(zip(replies, wanted)):
            self.assertTrue(reply == expected, f"reply {number}: {reply!r:.200}")

    def test_a_pipeline_is_written_whole_before_it_is_read(self):
        for threads in (1, 8, 16):
            with self.subTest(threads=threads):
                pipeline = self.start(threads).pipeline(transaction=False)
                wanted = []
                for number in range(2000):
                    pipeline.set("key", job(number, 10_000)).get("key")
                    wanted += [True, job(number, 10_000)]
                self.assert_same(pipeline.execute(), wanted)

    def test_a_write_and_the_read_that_waits_for_it_are_answered_in_one_segment(self):
        port = self.start(1).connection_pool.connection_kwargs["port"]
        connection = self.enterContext(socket.create_connection((servers.HOST, port), 120))
        replies = self.enterContext(connection.makefile("rb"))
        rounds = 100
        for number in range(rounds):
            connection.sendall(b"HSET h f %02d\r\nHVALS h\r\n" % number)
            wanted = b":%d\r\n*1\r\n$2\r\n%02d\r\n" % (number == 0, number)
            self.assertEqual(replies.read(len(wanted)), wanted)
        # A node that is stalled for 200 ms may split a round.
        self.assertLess(data_segments_received(connection), 1.5 * rounds)

    def test_every_popped_job_is_delivered(self):
        pops = (("LPOP", "jobs"),
                ("EVAL", "return redis.call('LPOP', KEYS[1])", 1, "jobs"),
                ("LMOVE", "jobs", "done", "LEFT", "RIGHT"))
        for threads in (1, 8, 16):
            client = self.start(threads, "--output-memory", "1mb")
            for transaction in (False, True):
                with self.subTest(threads=threads, transaction=transaction):
                    jobs = self.push(client, 300, 50_000)
                    pipeline = client.pipeline(transaction=transaction)
                    for number in range(len(jobs)):
                        pipeline.execute_command(*pops[number % len(pops)])
                    self.assert_same(pipeline.execute(), jobs)
                    self.assertEqual(client.llen("jobs"), 0)

    def test_a_transaction_delivers_more_than_64_mb_between_local_commands(self):
        client = self.start(8, "--output-memory", "1mb")
        jobs = self.push(client, 80, 1_000_000)
        pipeline = client.pipeline(transaction=True)
        for _ in jobs:
            pipeline.lpop("jobs").ping()
        self.assert_same(pipeline.execute(), [reply for one in jobs for reply in (one, True)])

    def test_once_stores_the_reply_and_not_its_placeholder(self):
        client = self.start(1, "--output-memory", "1mb")
        jobs = self.push(client, 80, 100_000)
        connection = client.connection_pool.get_connection("MULTI")
        self.addCleanup(connection.disconnect)
        commands = [command for token in range(40) for command in (
            ("MULTI",), ("ONCE", token), ("LPOP", "jobs"), ("LPOP", "jobs"), ("EXEC",))]
        for _ in range(2):
            connection.send_packed_command([b"".join(connection.pack_commands(commands))])
            replies = [connection.read_response() for _ in commands][4::5]
            self.assert_same([one for reply in replies for one in reply[1:]], jobs)


if __name__ == "__main__":
    unittest.main()
