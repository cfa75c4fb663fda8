"""Polls of idle workers lose no job and keep their order. stopped_clock_test.py has their cost."""

import concurrent.futures
import random
import socket
import threading
import unittest

from servers import HOST, Servers
from support.clients import connect
from support.resp import encode
from support.waiting import by_role, until

QUEUES = [f"queue:background_{i}" for i in range(30)]


class IdleWorkersTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(Servers()).metastore(3, extra=["--io-threads", "2"])
        cls.leader, *cls.followers = by_role(cls.nodes)

    def setUp(self):
        self.random = random.Random(1)
        self.client = self.connect(self.leader)
        self.client.flushall()

    def connect(self, node):
        return self.enterContext(connect(node, single_connection_client=True))

    def worker(self, node):
        return self.enterContext(socket.create_connection((HOST, node.port), timeout=60))

    def test_a_repeated_poll_keeps_its_place_among_the_clients_of_other_nodes(self):
        near, far = self.followers
        poller, other = self.worker(near), self.worker(far)
        info = {node.port: self.connect(node) for node in self.followers}

        def block(worker, node):
            worker.sendall(encode(["BLPOP", "k", 0]))
            until(lambda: info[node.port].info("clients")["blocked_clients"] == 1)

        for order in ([(poller, near), (other, far)], [(other, far), (poller, near)]):
            for _ in range(3):
                poller.sendall(encode(["BLPOP", "k", 0.01]))
                self.assertEqual(poller.recv(100), b"*-1\r\n")
            for worker, node in order:
                block(worker, node)
            self.client.rpush("k", 0, 1)
            for place, (worker, _) in enumerate(order):
                self.assertEqual(worker.recv(100), encode(["k", place]))

    def test_blocked_readers_claim_the_entries_that_become_idle(self):
        self.client.xgroup_create("s", "g", "$", mkstream=True)
        ids = [self.client.xadd("s", {"f": "v"}) for _ in range(6)]
        self.client.xreadgroup("g", "gone", {"s": ">"})
        readers = [self.worker(node) for node in self.nodes * 2]
        for number, reader in enumerate(readers):
            reader.sendall(encode(["XREADGROUP", "GROUP", "g", number, "CLAIM", 300, "COUNT", 1,
                                   "BLOCK", 0, "STREAMS", "s", ">"]))
        for reader in readers:
            self.assertIn(reader.recv(200).split(b"\r\n")[7], ids)

    def test_each_job_reaches_one_worker_while_polls_time_out(self):
        for nodes in ([self.leader], self.followers[:1], self.nodes):
            self.deliver_jobs(nodes, self.nodes)

    def test_each_job_reaches_one_worker_although_the_leader_is_killed(self):
        nodes = self.enterContext(Servers()).metastore(3)
        leader, *survivors = by_role(nodes)
        self.deliver_jobs(survivors[:1], survivors, halfway=leader.process.kill)

    def deliver_jobs(self, worker_nodes, producer_nodes, halfway=lambda: None):
        taken, done = [], threading.Event()

        def work(client):
            while not done.is_set():
                if job := client.brpop(random.sample(QUEUES, len(QUEUES)), 0.004):
                    taken.append(int(job[1]))

        clients = [self.connect(node) for node in (worker_nodes * 6)[:6]]
        producers = [self.connect(node) for node in producer_nodes]
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            workers = [pool.submit(work, client) for client in clients]
            try:
                for job in range(100):
                    self.random.choice(producers).lpush(self.random.choice(QUEUES), job)
                    done.wait(self.random.random() / 50)
                    if job == 50:
                        halfway()
                until(lambda: len(taken) >= 100)
            finally:
                done.set()
        for worker in workers:
            worker.result()
        self.assertEqual(sorted(taken), list(range(100)))


if __name__ == "__main__":
    unittest.main()
