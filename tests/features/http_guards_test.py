"""What the HTTP port decides from the head of a request."""

import socket
import unittest

from servers import HOST
from support.cases import ServersCase
from support.clients import connect, info
from support.waiting import until
from support.web import basic, http_status, request

BROWSER = {"User_Agent": "Mozilla/5.0", "Accept_Language": "en"}


class GuardsCase(ServersCase):
    def start(self, *extra):
        (self.node,) = self.servers.metastore(extra=extra)

    def send_head(self, line, *fields):
        link = self.enterContext(socket.create_connection((HOST, self.node.http_port), 120))
        link.sendall("\r\n".join([f"{line} HTTP/1.1", f"Host: {HOST}", *fields, "", ""]).encode())
        return link


class BodyTest(GuardsCase):
    def status_of_head(self, line, *fields):
        return int(self.send_head(line, *fields).recv(100).split()[1])

    def test_a_refusal_does_not_wait_for_the_body(self):
        self.start("--node-memory", "512mb", "--user", "reader on >secret ~* +@read")
        reader, long = "Authorization: " + basic("reader:secret"), "Content-Length: 100000"
        self.assertEqual(self.status_of_head("PUT /k", reader, long), 403)
        self.assertEqual(self.status_of_head("PUT /-/keys/k", reader, "Content-Length: 1",
                                             "Expect: 100-continue"), 403)
        self.assertEqual(connect(self.node).acl_log()[0]["username"], "reader")
        self.assertEqual(self.status_of_head("POST /-/commands", long), 404)
        self.assertEqual(self.status_of_head("PUT /k", f"Content-Length: {450 << 20}"), 413)
        self.assertEqual(self.status_of_head("POST /-/members/2", "Content-Length: 999999"), 413)

    def test_a_long_post_to_a_route_without_a_body_gets_that_routes_refusal(self):
        self.start()
        for target, status in ("/k", 405), ("/-/keys/k", 405), ("/-/none", 404), ("/2", 413):
            self.assertEqual(http_status(self.node, target, "POST", bytes(200_000)), status, target)

    def test_a_client_that_reads_only_after_its_body_gets_the_refusal(self):
        self.start("--http-commands", "yes", "--maxmemory-clients", "4mb")
        for body in bytes(30 << 20), (bytes(1 << 20) for _ in range(30)):
            status, text, _ = request(self.node, "/-/commands", "POST", body)
            self.assertEqual((status, "nothing was run" in text), (413, True))

    def test_a_body_counts_as_memory_of_clients_and_closes_no_other_client(self):
        self.start("--maxmemory-clients", "4mb", "--disk-reserve", "0")
        client, peak = connect(self.node), 0
        own_id = client.client_id()
        link = self.send_head("PUT /k", f"Content-Length: {200 << 20}")
        for _ in range(200):
            link.sendall(bytes(1 << 20))
            peak = max(peak, client.info("memory")["mem_clients_normal"])
        self.assertIn(b" 204 ", link.recv(100))
        self.assertGreater(peak, 20 << 20)
        self.assertEqual((client.strlen("k"), client.client_id()), (200 << 20, own_id))
        until(lambda: info(self.node, "memory")["mem_clients_normal"] < 1 << 20)


class LargeHeadTest(GuardsCase):
    def setUp(self):
        super().setUp()
        self.start("--node-memory", "512mb")

    def send(self, text):
        link = self.enterContext(socket.create_connection((HOST, self.node.http_port), 120))
        link.sendall(text.encode())
        return link

    def await_input(self):
        for _ in range(20):
            self.assertEqual(http_status(self.node, "/-/live"), 200)

    def test_watchers_do_not_use_up_the_limit(self):
        connect(self.node).config_set("change-stream", "changes")
        for field in ["Cookie", "User-Agent"] * 90:
            link = self.send_head("GET /-/keys/k?watch", f"{field}: {'x' * 120_000}")
            self.assertIn(b" 200 ", link.recv(100))

    def test_unused_fields_do_not_count(self):
        links = [self.send(f"GET /-/live HTTP/1.1\r\nCookie: {'x' * 120_000}\r\n")
                 for _ in range(90)]
        self.await_input()
        for link in links:
            link.sendall(b"\r\n")
            self.assertIn(b" 200 ", link.recv(100))

    def test_idle_clients_make_way_for_a_newcomer(self):
        start = "GET /-/live HTTP/1.1\r\nCookie: "
        idle = [self.send(start + "x" * 120_000) for _ in range(90)]
        self.await_input()
        newcomer = self.send(start + "x" * 125_000)
        self.await_input()
        newcomer.sendall(b"\r\n\r\n")
        self.assertIn(b" 200 ", newcomer.recv(100))
        self.assertEqual(http_status(self.node, "/-/live", User_Agent="x" * 125_000), 200)
        self.assertIn(b" 503 ", idle[0].recv(100))


class HostTest(GuardsCase):
    def statuses(self, name):
        host = f"{name}:{self.node.http_port}"
        return [http_status(self.node, "/k", "PUT", b"v", Host=host, Origin=f"http://{host}"),
                http_status(self.node, "/k", Host=host, **BROWSER),
                http_status(self.node, "/k", "PUT", b"v", Host=host)]

    def test_a_browser_needs_an_own_name_while_there_is_no_password(self):
        self.start("--defaults", "0.8")
        for name in "localhost", "127.0.0.1", "[::1]", "app.localhost", socket.gethostname():
            self.assertEqual(self.statuses(name), [204, 200, 204], name)
        for name in "page.example", "localhost.page.example", "127.0.0.1.page.example":
            self.assertEqual(self.statuses(name), [403, 403, 204], name)
        self.assertEqual(http_status(self.node, "/-/ready", Host="page.example", **BROWSER), 200)
        connect(self.node).config_set("requirepass", "secret")
        self.assertEqual(http_status(self.node, "/k", Host="page.example", **BROWSER,
                                     Authorization=basic(":secret")), 200)

    def test_older_defaults_and_listed_hosts_accept_other_names(self):
        for extra in ["--defaults", "0.7"], ["--defaults", "0.8", "--http-allowed-hosts", "*"]:
            (self.node,) = self.servers.metastore(name=f"node{len(extra)}", extra=extra)
            self.assertEqual(self.statuses("page.example"), [204, 200, 204])


if __name__ == "__main__":
    unittest.main()
