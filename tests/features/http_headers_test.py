"""The Host header of requests, and Cache-Control in responses."""

import http.client
import socket
import unittest

import servers


class HeadersTest(unittest.TestCase):
    def setUp(self):
        (self.node,) = self.enterContext(servers.Servers()).metastore()
        servers.ask(self.node.port, "SET k old")

    def send(self, line, *headers, body=""):
        if body:
            headers += (f"Content-Length: {len(body)}",)
        with socket.create_connection((servers.HOST, self.node.http_port), 60) as connection:
            connection.sendall("\r\n".join((line, *headers, "", body)).encode())
            with http.client.HTTPResponse(connection) as response:
                response.begin()
                return response

    def test_a_missing_or_repeated_host_is_refused_without_effect(self):
        for version, *hosts in (("1.1",), ("1.1", "Host: a", "host: a"),
                                ("1.1", "Host: a", "Host: b"), ("1.0", "Host: a", "Host: a")):
            for request, body in (("GET /k", ""), ("DELETE /k", ""), ("PUT /-/keys/k", "new"),
                                  ("GET /-/metrics", "")):
                response = self.send(f"{request} HTTP/{version}", *hosts, body=body)
                self.assertEqual(response.status, 400, (request, version, hosts))
        self.assertEqual(servers.ask(self.node.port, "GET k"), "old")

    def test_requests_that_need_no_host(self):
        for line in ("GET /k HTTP/1.0", "GET http://localhost/k HTTP/1.1", "GET /-/health HTTP/1.1",
                     "GET /-/live HTTP/1.1", "GET /-/ready HTTP/1.1"):
            self.assertEqual(self.send(line).status, 200, line)
        servers.ask(self.node.port, "CONFIG SET http-allowed-hosts *")
        self.assertEqual(self.send("GET /k HTTP/1.1").status, 200)

    def test_no_response_may_be_cached(self):
        servers.ask(self.node.port, "CONFIG SET change-stream changes")
        for request, header, status in (
                ("GET /k", "A: b", 200), ("HEAD /k", "A: b", 200), ("GET /absent", "A: b", 404),
                ("GET /k", "If-None-Match: *", 304), ("GET /-/keys/k", "A: b", 200),
                ("GET /-/keys", "A: b", 200), ("GET /-/keys?watch", "A: b", 200),
                ("GET /-/health", "A: b", 200), ("GET /-/status", "A: b", 200),
                ("DELETE /k", "A: b", 204)):
            response = self.send(request + " HTTP/1.1", "Host: localhost", header)
            self.assertEqual((response.status, response.headers.get_all("Cache-Control")),
                             (status, ["no-store"]), request)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
