"""A login sees every acknowledged change of the users, on any node and by any route."""

import http.client
import re
import ssl
import types
import unittest

import redis

import servers
from servers import HOST, ask
from support.cases import ServersCase
from support.certificates import P256, self_signed
from support.clients import Client, info, pipeline, run
from support.nodes import flag, launch
from support.relay import Relay
from support.shards import SLOTS, Sharded, tag_in
from support.waiting import by_role, until
from support.web import basic, http_status

RIGHTS = "~* &* +@all"
ROUNDS = 5
# The header of a Raft frame (src/replica/peers/wire.h), and the message type kReadIndex.
READ_INDEX_REQUEST = re.compile(rb"\x01\x03.{10}\x08\x08", re.DOTALL)


class DistantNodesCase(ServersCase):
    """The follower learns of each commit only after the leader has replied."""

    def start(self, flags=tuple):
        self.relay = self.enterContext(Relay(round_trip_s=0.06))
        ports = [self.servers.ports(2) for _ in range(3)]
        for inner, outer in ports:
            self.relay.forward(outer, inner)
        cluster = ",".join(f"http://{HOST}:{outer}" for _, outer in ports)
        nodes = [launch(self.servers, f"node{number}", "--id", number, "--cluster", cluster,
                        "--peer-listen", f"{HOST}:{inner}", *flags())
                 for number, (inner, _) in enumerate(ports, 1)]
        for node in nodes:
            until(lambda: ask(node.port, "SET k v") == "+OK", ignoring=OSError)
        self.leader, self.follower, self.third = by_role(nodes)
        self.admin = self.enterContext(Client(self.leader))
        self.admin(f"ACL SETUSER admin on >admin {RIGHTS}")
        self.admin("AUTH admin admin")

    def follower_port(self, option):
        return types.SimpleNamespace(port=int(flag(self.follower, option)))


class PasswordTest(DistantNodesCase):
    def setUp(self):
        super().setUp()
        self.start(lambda: ("--sentinel-port", *self.servers.ports(1)))

    def test_every_route_sees_a_new_user_a_new_password_and_an_enabled_user(self):
        node, sentinel = self.follower, self.follower_port("--sentinel-port")

        def over_http(target, method, body, header):
            return http_status(node, target, method, body, Authorization=header) < 300

        routes = {
            "AUTH": lambda u, p: ask(node.port, f"AUTH {u} {p}") == "+OK",
            "HELLO": lambda u, p: ask(node.port, f"HELLO 2 SETNAME AUTH AUTH {u} {p}")[0] == "*",
            "MULTI": lambda u, p: pipeline(node, ["MULTI", f"AUTH {u} {p}", "EXEC"])[2] == [b"OK"],
            "Sentinel": lambda u, p: ask(sentinel.port, f"AUTH {u} {p}") == "+OK",
            "GET": lambda u, p: over_http("/k", "GET", None, basic(f"{u}:{p}")),
            "PUT": lambda u, p: over_http("/k", "PUT", "v" * 100_000, basic(f"{u}:{p}")),
            "metrics": lambda u, p: over_http("/-/metrics", "GET", None, basic(f"{u}:{p}")),
        }
        for name, logs_in in routes.items():
            with self.subTest(name):
                for rules, password in ((f"on >a {RIGHTS}", "a"), ("resetpass >b", "b")):
                    self.admin(f"ACL SETUSER {name} {rules}")
                    self.assertTrue(logs_in(name, password))
                self.admin(f"ACL SETUSER {name} off")
                run(node, "GET k")
                self.assertFalse(logs_in(name, "b"))
                self.admin(f"ACL SETUSER {name} on")
                self.assertTrue(logs_in(name, "b"))

    def test_a_token_of_a_new_user_does_not_run_as_default(self):
        self.admin("ACL SETUSER default -get")
        run(self.follower, "EXISTS k")
        self.admin("CONFIG SET http-commands yes")
        run(self.follower, "CONFIG SET http-commands yes")
        self.admin(f"ACL SETUSER app on >a {RIGHTS}")
        self.assertEqual(http_status(self.follower, "/-/commands", "POST", '["GET", "k"]',
                                     Authorization="Bearer app:a"), 200)

    def test_changes_of_default_are_seen(self):
        for opens in (lambda: ask(self.follower.port, "PING") == "+PONG",
                      lambda: ask(self.follower.port, "HELLO 2")[0] == "*",
                      lambda: http_status(self.follower, "/k") == 200):
            self.admin("ACL SETUSER default >a")
            self.assertEqual(ask(self.follower.port, "AUTH a"), "+OK")
            self.assertFalse(opens())
            self.admin("ACL SETUSER default nopass")
            self.assertTrue(opens())

    def test_a_revoked_requirepass_works_once_a_command_has_set_it_again(self):
        run(self.follower, "CONFIG SET requirepass own")
        self.admin("ACL SETUSER default >own >other <own")
        until(lambda: "WRONGPASS" in ask(self.follower.port, "AUTH own"))
        self.admin("ACL SETUSER default >own")
        self.assertEqual(ask(self.follower.port, "AUTH own"), "+OK")

    def test_right_passwords_send_no_request_and_wrong_ones_share_it(self):
        run(self.follower, "GET k")
        requests = []
        self.relay.hook = lambda data: requests.extend(READ_INDEX_REQUEST.findall(data))
        with Client(self.follower, errors_as_text=True) as client:
            for _ in range(1000):
                self.assertEqual(client("AUTH admin admin"), b"OK")
        clients = [self.enterContext(Client(self.follower)) for _ in range(50)]
        for client in clients:
            client.send_all(["AUTH admin wrong"] * 20)
        for client in clients:
            replies = b""
            while replies.count(b"-WRONGPASS") < 20:
                replies += client.connection._sock.recv(4096)
        self.assertIn(len(requests), range(1, 250))
        with Client(self.follower) as client:
            client("AUTH admin admin")
            self.assertEqual(client("ACL LOG")[0][1], 1000)

    def test_a_removed_password_ends_with_the_next_read(self):
        self.admin(f"ACL SETUSER app on >a {RIGHTS}")
        self.assertEqual(ask(self.follower.port, "AUTH app a"), "+OK")
        self.admin("ACL SETUSER app resetpass")
        run(self.follower, "GET k")
        self.assertIn("WRONGPASS", ask(self.follower.port, "AUTH app a"))

    def test_a_node_without_a_quorum_answers_from_its_own_users(self):
        run(self.follower, "GET k")
        self.servers.kill(self.leader)
        self.servers.kill(self.third)
        for _ in range(2):
            self.assertIn("WRONGPASS", ask(self.follower.port, "AUTH admin wrong"))
            self.assertEqual(http_status(self.follower, "/k", "PUT", "v",
                                         Authorization=basic("admin:wrong")), 401)
            self.assertEqual(ask(self.follower.port, "AUTH admin admin"), "+OK")
            until(lambda: info(self.follower, "raft")["raft_role"] != "follower")

    def test_a_node_joins_as_a_new_user(self):
        self.relay.round_trip_s = 0.2
        (port,) = self.servers.ports(1)
        self.admin(f"ACL SETUSER joiner on >j {RIGHTS}")
        node = launch(self.servers, "joiner", "--peer-url", f"http://{HOST}:{port}", "--join",
                      "http://" + flag(self.follower, "--peer-listen"),
                      "--join-user", "joiner", "--join-password", "j")
        until(lambda: node.process.poll() is not None
              or "asked to join" in self.follower.log_tail())
        self.assertIsNone(node.process.poll(), node.log_tail())


class CertificateTest(DistantNodesCase):
    def test_a_certificate_names_a_user_that_was_just_enabled(self):
        certificate, key = self_signed(self.servers.directory, name="app", kind=P256)
        self.start(lambda: ("--tls-port", *self.servers.ports(1), "--tls-cert-file", certificate,
                            "--tls-key-file", key, "--tls-ca-cert-file", certificate,
                            "--tls-http", "yes", "--tls-auth-clients-user", "CN"))
        self.admin("ACL SETUSER default -get -set")
        context = ssl.create_default_context(cafile=certificate)
        context.check_hostname = False
        context.load_cert_chain(certificate, key)

        def over_resp():
            with redis.Redis(HOST, self.follower_port("--tls-port").port, ssl=True,
                             ssl_ca_certs=certificate, ssl_certfile=certificate,
                             ssl_keyfile=key) as client:
                return client.acl_whoami() == "app"

        def over_http(*request):
            link = http.client.HTTPSConnection(HOST, self.follower.http_port, context=context)
            self.addCleanup(link.close)
            link.request(*request)
            return link.getresponse().status < 300

        for logs_in in (over_resp, lambda: over_http("GET", "/k"),
                        lambda: over_http("PUT", "/k", "v")):
            self.admin("ACL SETUSER app off")
            run(self.follower, "EXISTS k")
            self.assertFalse(logs_in())
            self.admin(f"ACL SETUSER app on {RIGHTS}")
            self.assertTrue(logs_in())


class ShardsTest(ServersCase):
    def test_a_forwarded_request_sees_a_new_user(self):
        cluster = Sharded(self.servers, shards=2, nodes=3)
        cluster.move(SLOTS - 100, SLOTS - 1, 1)
        key = "/" + tag_in(SLOTS - 100, SLOTS - 1).strip("{}")
        for number, node in enumerate(cluster.groups[0] * ROUNDS):
            run(cluster.live(), f"ACL SETUSER app{number} on >a {RIGHTS}")
            login = basic(f"app{number}:a")
            self.assertEqual(http_status(node, key, "PUT", "v", Authorization=login), 204)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main(verbosity=2)
