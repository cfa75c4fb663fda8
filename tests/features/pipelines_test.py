"""Large pipelines, and replies to writes that exceed output-memory, on running nodes."""

import sys
import unittest

import servers
from support.clients import connect

sys.path.insert(0, str(servers.ROOT / "tests" / "upgrade"))
import nodes as upgrade  # noqa: E402


def job(number, size):
    return b"%d:" % number + b"j" * size


class PipelinesTest(unittest.TestCase):
    def start(self, threads, *flags):
        nodes = self.enterContext(upgrade.Nodes())
        (node,) = nodes.metastore(extra=("--io-threads", str(threads), *flags))
        return connect(node, timeout_s=120)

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
