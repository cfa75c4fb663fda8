"""Clients that wait for memory, and commands that fit and must not be refused."""

import concurrent.futures
import socket
import ssl
import threading
import unittest

from servers import HOST
from support import small_nodes
from support.cases import ServersCase
from support.certificates import P256, self_signed
from support.clients import connect, info, run
from support.nodes import stopped
from support.resp import encode, read_until
from support.small_nodes import MB
from support.waiting import PATIENCE_S, by_role, until

OK = b"+OK\r\n"


def put(body):
    head = b"PUT /page HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % len(body)
    return head + body


def dial(port):
    return socket.create_connection((HOST, port), PATIENCE_S)


class SlowUploadTest(ServersCase):
    """Slow clients send 200 KB a second, and finish only after all others have their replies."""

    def setUp(self):
        super().setUp()
        (self.node,) = self.servers.metastore(
            extra=["--maxmemory-clients", "25mb", "--io-threads", "2"])

    def check_overtaking(self, port, uploads, requests, reply):
        """An upload is a request and the number of its bytes that are sent at once."""
        def ask(request):
            with dial(port) as client:
                client.sendall(request)
                self.assertIn(reply, read_until(client, reply))

        def upload(client, request, sent, may_finish):
            client.sendall(request[:sent])
            while not may_finish.wait(0.1):
                self.assertLess(sent + 20_000, len(request), "the others waited for the upload")
                client.sendall(request[sent:sent + 20_000])
                sent += 20_000
            client.sendall(request[sent:])
            self.assertIn(reply, read_until(client, reply))

        signals, slow, received = [threading.Event() for _ in uploads], [], 0
        with concurrent.futures.ThreadPoolExecutor(len(uploads) + len(requests)) as pool:
            for (request, sent), may_finish in zip(uploads, signals):
                client = self.enterContext(dial(port))
                slow.append(pool.submit(upload, client, request, sent, may_finish))
                received += sent
                until(lambda: info(self.node, "stats")["total_net_input_bytes"] > received)
            answers = [pool.submit(ask, request) for request in requests]
            concurrent.futures.wait(answers)
            # One at a time, because the uploads together exceed maxmemory-clients.
            for future, may_finish in zip(slow, signals):
                may_finish.set()
                concurrent.futures.wait([future])
            for future in slow + answers:
                future.result()

    def test_large_and_small_values_overtake_a_slow_upload(self):
        requests = [encode(["SET", "page", b"p" * size]) for size in [2 * MB] * 30 + [10_000]]
        upload = encode(["SET", "export", b"e" * 16 * MB])
        self.check_overtaking(self.node.port, [(upload, 3 * MB)], requests, OK)

    def test_transactions_overtake_two_slow_uploads(self):
        request = encode("MULTI", *[["SET", "page", b"p" * 50_000]] * 40, "EXEC")
        upload = encode("MULTI", *[["SET", "export", b"e" * MB]] * 16, "EXEC", "ECHO done")
        first = encode(["SET", "export", b"e" * 16 * MB], "ECHO done")
        self.check_overtaking(self.node.port, [(first, 3 * MB), (upload, 100_000)],
                              [request + encode("ECHO done")] * 40, b"done\r\n")
        self.assertEqual(info(self.node, "stats")["evicted_clients"], 0)

    def test_http_bodies_overtake_a_slow_upload(self):
        requests = [put(b"p" * size) for size in [2 * MB] * 30 + [200_000]]
        self.check_overtaking(self.node.http_port, [(put(b"e" * 20 * MB), 7 * MB)], requests,
                              b"HTTP/1.1 204")


class TlsClient:
    """A TLS client whose records can be sent in parts."""

    def __init__(self, context, connection):
        self.socket, self.incoming, self.outgoing = connection, ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname="localhost")
        self.complete(self.tls.do_handshake)

    def complete(self, operation):
        while True:
            try:
                return operation()
            except ssl.SSLWantReadError:
                self.socket.sendall(self.outgoing.read())
                if not (received := self.socket.recv(65536)):
                    return b""
                self.incoming.write(received)

    def send(self, count=-1):
        self.socket.sendall(self.outgoing.read(count))

    def reply(self):
        return self.complete(self.tls.read)


class TlsTest(ServersCase):
    CLIENTS = 200

    def setUp(self):
        super().setUp()
        certificate, key = self_signed(self.servers.directory, kind=P256, alt_names="DNS:localhost")
        (port,) = self.servers.ports(1)
        (self.node,) = self.servers.metastore(extra=[
            "--tls-port", str(port), "--tls-cert-file", certificate, "--tls-key-file", key,
            "--tls-auth-clients", "no", "--maxmemory-clients", "2mb", "--max-inflight-bytes", "1mb",
            "--io-threads", "2"])
        context = ssl.create_default_context(cafile=certificate)
        self.clients = []
        for _ in range(self.CLIENTS):
            self.clients.append(client := TlsClient(context, self.enterContext(dial(port))))
            # The handshake has a time limit, and its last message is sent with this command.
            client.tls.write(encode("PING"))
            self.assertEqual(client.reply(), b"+PONG\r\n")
            client.tls.write(encode(["SET", "page", b"p" * 40_000]))

    def send_together(self, count=-1):
        with stopped(self.node, wait=True):
            for client in self.clients:
                client.send(count)

    def assert_all_are_answered(self):
        self.assertEqual([client.reply() for client in self.clients], [OK] * len(self.clients))

    def test_clients_wait_instead_of_being_closed(self):
        self.send_together()
        self.assert_all_are_answered()

    def test_a_buffer_counts_as_soon_as_it_grows_for_an_incomplete_record(self):
        # The first records of these clients, with 16 KB each, just fit before memory is short.
        del self.clients[40:]
        self.send_together(17_000)
        until(lambda: run(self.node, "CLIENT LIST").count(b"qbuf=16384") == len(self.clients))
        self.send_together(1000)
        until(lambda: info(self.node, "memory")["mem_clients_normal"] > MB)
        self.send_together()
        self.assert_all_are_answered()


class RefusalTest(ServersCase):
    def test_a_script_moves_a_fifth_of_its_budget_and_returns_it(self):
        (node,) = self.servers.metastore(extra=["--command-memory", "40mb"])
        call = self.enterContext(connect(node, timeout_s=PATIENCE_S))
        jobs = [b"%05d" % number * 40 for number in range(40_600)]
        for first in range(0, len(jobs), 5000):
            call.execute_command("ZADD", "delayed", *(
                word for job in jobs[first:first + 5000] for word in (1, job)))
        promote = """
            local due = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', '+inf')
            redis.call('DEL', KEYS[1])
            for i = 1, #due, 100 do redis.call('RPUSH', KEYS[2], unpack(due, i, i + 99)) end
            for _ = 1, #due do redis.call('RPUSH', KEYS[3], 1) end
            return due"""
        self.assertTrue(call.eval(promote, 3, "delayed", "queue", "tokens") == jobs)
        self.assertEqual((call.llen("queue"), call.llen("tokens")), (len(jobs), len(jobs)))

    def test_a_heap_and_a_reply_that_fill_the_budget_fit_in_the_node(self):
        (node,) = small_nodes.start(self.servers)
        call = self.enterContext(connect(node, timeout_s=PATIENCE_S))
        fill = """local t, text = {}, string.rep('x', 60000)
                  for i = 1, 2400 do t[i] = text .. i end
                  return t"""
        self.assertEqual(len(call.pipeline().eval(fill, 0).incr("n").execute()[0]), 2400)
        if call.info("memory")["mem_allocator"] == "jemalloc":
            self.assertLess(small_nodes.peak_bytes(node), small_nodes.total_bytes(node))

    def test_a_large_reply_of_a_script_keeps_its_shape_and_its_limit(self):
        (node,) = self.servers.metastore(extra=["--command-memory", "16mb"])
        repeat = """local t, text = {}, string.rep('x', 1000)
                    for i = 1, ARGV[1] do t[i] = {i, text, {ok = 'fine'}, {map = {k = text}}} end
                    return t"""
        text = b"x" * 1000
        for command in "EVAL", "EVAL_RO":
            self.assertTrue(run(node, command, repeat, 0, 2000) ==
                            [[i + 1, text, b"fine", [b"k", text]] for i in range(2000)])
            # The heap is small, so both copies of these 10 MB count.
            self.assertIn("command-memory", run(node, command, repeat, 0, 5000))

    def test_a_large_reply_of_a_script_costs_its_steps_once(self):
        (node,) = self.servers.metastore(extra=["--script-steps", "1000000"])
        repeat = """local row, rows = {}, {}
                    for i = 1, 100 do row[i] = i end
                    for i = 1, 4000 do rows[i] = row end
                    return rows"""
        self.assertTrue(run(node, "EVAL", repeat, 0) == [list(range(1, 101))] * 4000)

    def test_what_the_clients_of_a_dead_member_held_does_not_lower_the_budget(self):
        leader, busy, _ = by_role(small_nodes.start(self.servers, 3))
        if info(leader, "memory")["mem_allocator"] != "jemalloc":
            self.skipTest("only jemalloc reports the memory in use")

        def budget():
            return info(leader, "raft")["raft_command_memory"]

        full = budget()
        with dial(busy.port) as client:
            client.sendall(encode("CLIENT NO-EVICT ON", "MULTI"))
            for _ in range(120):
                client.sendall(encode(["RPUSH", "rows", b"r" * MB]))
            until(lambda: budget() < full, "a lower budget")
            busy.process.kill()
            busy.process.wait()
        until(lambda: budget() == full, "the full budget")


if __name__ == "__main__":
    unittest.main()
