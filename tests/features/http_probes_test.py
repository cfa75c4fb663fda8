"""The probes answer load balancers, however many other HTTP clients are connected."""

import concurrent.futures
import contextlib
import http.client
import select
import socket
import unittest

from servers import HOST, REPLY_TIMEOUT_S
from support.cases import ServersCase
from support.clients import run
from support.waiting import by_role, until
from support.web import http_status, request

CHECKS = ("/-/live", "/-/ready", "/-/leader", "/-/may-stop", "/-/health")
# A sixteenth of 1,024 descriptors.
LIMIT = 64


def haproxy_check(node, path):
    with socket.create_connection((HOST, node.http_port), REPLY_TIMEOUT_S) as connection:
        connection.sendall(f"OPTIONS {path} HTTP/1.0\r\n\r\n".encode())
        with http.client.HTTPResponse(connection) as response:
            response.begin()
            return response.status


class OptionsTest(ServersCase):
    def test_options_gets_the_verdict_of_get(self):
        nodes = self.servers.metastore(3)
        leader, follower, other = by_role(nodes)
        for path in (*CHECKS, "/"):
            until(lambda: haproxy_check(leader, path) == 200, path)
        self.assertEqual(haproxy_check(follower, "/-/leader"), 503)
        self.servers.kill(leader)
        self.servers.kill(other)
        until(lambda: http_status(follower, "/-/ready") == 503)
        self.assertEqual([haproxy_check(follower, path)
                          for path in ("/", "/-/ready", "/-/health", "/-/live")],
                         [503, 503, 503, 200])

    def test_options_opens_nothing_else(self):
        (node,) = self.servers.metastore()
        for path in ("/key", "/-/keys", "/-/metrics", "/-/status"):
            self.assertEqual(haproxy_check(node, path), 405, path)
        self.assertEqual(request(node, "/-/ready", "POST")[2]["Allow"], "GET, HEAD, OPTIONS")
        run(node, "CONFIG", "SET", "requirepass", "secret")
        self.assertEqual([haproxy_check(node, path) for path in ("/", "/key")], [200, 401])
        headers = request(node, "/", "OPTIONS", Origin="http://example.com")[2]
        self.assertNotIn("Access-Control-Allow-Origin", headers)


class ConnectionLimitTest(ServersCase):
    def setUp(self):
        super().setUp()
        (node,) = self.servers.metastore()
        run(node, "SET", "k", "v")
        self.servers.stop([node])
        node.command[:0] = ["prlimit", f"--nofile={16 * LIMIT}"]
        self.node = self.servers.restart(node)
        until(lambda: run(self.node, "GET", "k"), ignoring=Exception)

    def client(self):
        return self.enterContext(contextlib.closing(
            http.client.HTTPConnection(HOST, self.node.http_port, REPLY_TIMEOUT_S)))

    def get(self, client):
        client.request("GET", "/k")
        self.assertEqual(client.getresponse().read(), b"v")

    def connection(self, sent):
        connection = self.enterContext(
            socket.create_connection((HOST, self.node.http_port), REPLY_TIMEOUT_S))
        connection.sendall(sent)
        return connection

    def test_clients_that_keep_their_connections_are_all_served(self):
        for _ in range(2 * LIMIT):
            self.get(self.client())
        for path in (*CHECKS, "/-/metrics"):
            self.assertEqual(http_status(self.node, path), 200, path)

    def test_the_longest_silent_connection_is_closed_and_requests_stay(self):
        run(self.node, "CONFIG", "SET", "change-stream", "changes")
        watcher = self.connection(b"GET /-/keys?watch HTTP/1.1\r\nHost: localhost\r\n\r\n")
        self.assertIn(b" 200 ", watcher.recv(4096))
        upload = self.connection(
            b"PUT /k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\nx")
        first = self.connection(b"")
        run(self.node, "DEBUG", "SLEEP", "0.02")
        others = [self.connection(b"GET /k HT" if n % 2 else b"") for n in range(LIMIT - 2)]
        self.assertEqual(http_status(self.node, "/-/live"), 200)
        self.assertEqual(first.recv(1), b"")
        self.assertLess(len(select.select(others, [], [], 0)[0]), 3)
        upload.sendall(b"y")
        self.assertIn(b" 204 ", upload.recv(4096))
        until(lambda: b"event: set" in watcher.recv(4096))

    def test_busy_clients_take_turns_without_an_error(self):
        def work(client):
            for _ in range(10):
                self.get(client)

        clients = [self.client() for _ in range(LIMIT + 16)]
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            list(pool.map(work, clients))


if __name__ == "__main__":
    unittest.main()
