"""What the HTTP port decides from the head of a request."""

import contextlib
import http.client
import socket
import ssl
import unittest

import redis

from servers import HOST, metastore_binary
from support.cases import ServersCase
from support.certificates import P256, self_signed
from support.clients import connect, info
from support.waiting import until
from support.web import basic, http_status, request

PROBES = "/-/live", "/-/ready", "/-/leader", "/-/may-stop"
ROUTES = [("/k", "GET"), ("/k", "PUT", b"new"), ("/-/keys?values", "GET"), ("/-/metrics", "GET"),
          ("/-/status.txt", "GET"), ("/-/commands", "POST", b'["GET", "k"]'),
          ("/-/members/2", "DELETE")]


class GuardsCase(ServersCase):
    def start(self, *extra):
        (self.node,) = self.servers.metastore(extra=extra)

    def send_head(self, line, *fields):
        link = self.enterContext(socket.create_connection((HOST, self.node.http_port), 120))
        link.sendall("\r\n".join([f"{line} HTTP/1.1", f"Host: {HOST}", *fields, "", ""]).encode())
        return link

    def assert_serves_only_probes(self, remedy, **headers):
        for route in ROUTES:
            status, text, _ = request(self.node, *route, **headers)
            self.assertEqual(status, 403, (route, headers))
            self.assertIn(remedy, text)
        for probe in PROBES:
            self.assertEqual(http_status(self.node, probe, **headers), 200, probe)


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
        connect(self.node).config_set("http-commands", "no")
        self.assertEqual(self.status_of_head("POST /-/commands", long), 404)
        self.assertEqual(self.status_of_head("PUT /k", f"Content-Length: {450 << 20}"), 413)
        self.assertEqual(self.status_of_head("POST /-/members/2", "Content-Length: 999999"), 413)

    def test_a_long_post_to_a_route_without_a_body_gets_that_routes_refusal(self):
        self.start()
        for target, status in ("/k", 405), ("/-/keys/k", 405), ("/-/none", 404), ("/2", 405):
            self.assertEqual(http_status(self.node, target, "POST", bytes(200_000)), status, target)

    def test_a_client_that_reads_only_after_its_body_gets_the_refusal(self):
        self.start("--maxmemory-clients", "4mb")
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
        for field in ["Cookie", "Accept"] * 90:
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
    def assert_refused(self, **headers):
        self.assert_serves_only_probes("http-allowed-hosts", **headers)

    def test_without_a_password_only_own_names_are_served(self):
        self.start("--cluster-announce-ip", "node.example")
        for name in ("localhost", "LocalHost", "127.0.0.1", "[::1]", "app.localhost",
                     "node.example", socket.gethostname()):
            for host in name, f"{name}:{self.node.http_port}":
                self.assertEqual(http_status(self.node, "/k", "PUT", b"v", Host=host), 204, host)
        for host in ("page.example", "page.example:80", "localhost.page.example", "page.example.",
                     "127.0.0.1.page.example", "localhost:1@page.example", "page.example@localhost",
                     "localhost:80.page.example", "[::1].page.example", "page.example/.localhost"):
            self.assert_refused(Host=host)
        for target, host in ("http://page.example/k", HOST), (f"http://{HOST}/k", "page.example"):
            self.assertEqual(http_status(self.node, target, Host=host), 403, target)
        self.assertEqual(http_status(self.node, "/-/health", Host="page.example"), 200)

    def test_no_other_header_admits_a_foreign_name(self):
        self.start()
        for headers in ({"User_Agent": "Mozilla/5.0", "Accept_Language": "en"},
                        {"Origin": "http://page.example"}, {"Authorization": "Bearer any"},
                        {"Authorization": basic(":any")}, {"Authorization": basic("nobody:any")}):
            self.assert_refused(Host="page.example", **headers)

    def test_a_password_admits_any_name_but_a_user_without_one_does_not(self):
        self.start("--user", "guest on nopass ~* +@all")
        connect(self.node).config_set("requirepass", "secret")
        guest = basic("guest:any")
        self.assert_refused(Host="page.example", Authorization=guest)
        self.assertEqual(http_status(self.node, "/k", Authorization=guest), 404)
        self.assertEqual(http_status(self.node, "/k", Host="page.example"), 401)
        self.assertEqual(
            http_status(self.node, "/k", Host="page.example", Authorization=basic(":secret")), 404)

    def test_listed_names_need_no_password(self):
        self.start()
        for listed in "page.example", "*":
            connect(self.node).config_set("http-allowed-hosts", listed)
            self.assertEqual(http_status(self.node, "/k", Host="page.example"), 404)


class RedisPortGuardsTest(GuardsCase):
    """The node has no plain Redis port, so a certificate or the socket's mode guards it."""

    def setUp(self):
        super().setUp()
        self.certificate, self.key = self_signed(self.servers.directory, kind=P256,
                                                 alt_names=f"IP:{HOST}")
        self.tls = ["--tls-cert-file", self.certificate, "--tls-key-file", self.key,
                    "--tls-ca-cert-file", self.certificate]
        self.socket = str(self.servers.directory / "socket")

    def launch(self, *flags):
        port, peer = self.servers.ports(2)
        command = [metastore_binary(), "--data-dir", self.servers.directory / "node",
                   "--cluster", f"http://{HOST}:{peer}", "--port", port, "--redis-port", 0, *flags]
        self.node = self.servers._start("node", list(map(str, command)), 0, port)

    def await_write(self, client):
        def writes():
            self.assertIsNone(self.node.process.poll(), self.node.log_tail())
            with contextlib.suppress(redis.RedisError):
                return client.set("k", "old")
        until(writes)
        return client

    def start_with_tls_port(self, *flags):
        (port,) = self.servers.ports(1)
        self.launch("--tls-port", port, *self.tls, *flags)
        return self.await_write(redis.Redis(HOST, port, ssl=True, ssl_ca_certs=self.certificate,
                                            ssl_certfile=self.certificate, ssl_keyfile=self.key))

    def start_with_socket(self, *flags):
        self.launch("--unixsocket", self.socket, *flags)
        return self.await_write(redis.Redis(unix_socket_path=self.socket))

    def https(self, with_certificate):
        """Returns a function that reads the key over one connection, and returns the status."""
        context = ssl.create_default_context(cafile=self.certificate)
        if with_certificate:
            context.load_cert_chain(self.certificate, self.key)
        link = http.client.HTTPSConnection(HOST, self.node.http_port, context=context)
        self.addCleanup(link.close)

        def status(**headers):
            link.request("GET", "/k", headers=headers)
            with link.getresponse() as response:
                response.read()
                return response.status
        return status

    def test_plain_http_serves_only_probes_beside_required_certificates(self):
        client = self.start_with_tls_port("--user", "app on >secret ~* +@all")
        self.assert_serves_only_probes("tls-http")
        self.assert_serves_only_probes("tls-http", Authorization=basic("app:secret"))
        self.assertEqual(client.get("k"), b"old")

    def test_plain_http_follows_a_change_of_tls_auth_clients(self):
        client = self.start_with_tls_port("--tls-auth-clients", "optional")
        self.assertEqual(http_status(self.node, "/k"), 200)
        client.config_set("tls-auth-clients", "yes")
        self.assert_serves_only_probes("tls-http")

    def test_an_open_https_connection_needs_a_certificate_once_that_is_required(self):
        client = self.start_with_tls_port("--tls-auth-clients", "no", "--tls-http", "yes")
        anonymous = self.https(with_certificate=False)
        self.assertEqual(anonymous(), 200)
        client.config_set("tls-auth-clients", "yes")
        self.assertEqual(anonymous(), 403)
        self.assertEqual(self.https(with_certificate=True)(Host="any.example"), 200)

    def test_http_needs_a_real_password_beside_a_unix_socket(self):
        client = self.start_with_socket("--user", "guest on nopass ~* +@all",
                                        "--http-allowed-hosts", "*")
        self.assert_serves_only_probes("set a password")
        self.assert_serves_only_probes("set a password", Authorization=basic(":any"))
        client.config_set("requirepass", "secret")
        self.assert_serves_only_probes("set a password", Authorization=basic("guest:any"))
        self.assertEqual(request(self.node, "/k", Authorization=basic(":secret"))[:2], (200, "old"))

    def test_a_required_certificate_replaces_the_password_beside_a_unix_socket(self):
        self.start_with_socket("--tls-http", "yes", *self.tls).config_set("tls-auth-clients", "no")
        self.assertEqual(self.https(with_certificate=True)(), 403)
        redis.Redis(unix_socket_path=self.socket).config_set("tls-auth-clients", "yes")
        self.assertEqual(self.https(with_certificate=True)(), 200)

    def test_a_node_with_only_an_http_port_serves_it(self):
        self.launch()

        def stores():
            with contextlib.suppress(OSError):
                return http_status(self.node, "/k", "PUT", b"v") == 204
        until(stores)

    def test_further_redis_ports_need_the_certificate_too(self):
        ports = self.servers.ports(2)
        self.start_with_tls_port("--sentinel-port", ports[0], "--balancer-port", ports[1])
        for port in ports:
            tls = {"ssl": True, "ssl_ca_certs": self.certificate}
            for options in {}, tls:
                with self.assertRaises(redis.RedisError):
                    redis.Redis(HOST, port, **options).ping()
            self.assertTrue(redis.Redis(HOST, port, ssl_certfile=self.certificate,
                                        ssl_keyfile=self.key, **tls).ping())

    def test_further_redis_ports_are_refused_beside_a_unix_socket(self):
        for option in "--sentinel-port", "--balancer-port":
            self.launch("--unixsocket", self.socket, option, *self.servers.ports(1))
            self.assertNotEqual(self.node.process.wait(20), 0)
            self.assertIn("would bypass the permissions of unixsocket", self.node.log_tail())


if __name__ == "__main__":
    unittest.main()
