"""What clients get from a node that does not know the cluster's users yet."""

import unittest

from servers import HOST
from support.cases import ServersCase
from support.clients import Client, pipeline, run
from support.nodes import flag, launch_and_wait
from support.waiting import until
from support.web import basic, http_status, request

SECRET = ["--cluster-secret", "of-the-peers"]
BRIEF = ["--request-timeout", "300"]
LACKS_USERS = "does not know the cluster's users yet"
SHOW_SECRET = "CONFIG GET cluster-secret"


def answers(node, *commands):
    """The last reply, as text."""
    return str(pipeline(node, commands)[-1])


class StartingNodeCase(ServersCase):
    def peer_urls(self, count):
        return [f"http://{HOST}:{port}" for port in self.servers.ports(count)]

    def assert_is_closed(self, node):
        for command in (SHOW_SECRET, "CONFIG SET maxclients 1", "INFO", "MONITOR", "SUBSCRIBE c",
                        "CLIENT LIST", "CLIENT KILL TYPE normal", "ACL LIST", "HELLO 2",
                        "AUTH any", "AUTH default any", "HELLO 2 AUTH default any", "SHUTDOWN"):
            self.assertIn(LACKS_USERS, answers(node, command), command)
        self.assertIn(LACKS_USERS, answers(node, "RESET", SHOW_SECRET))
        for route in ("/k",), ("/-/metrics",), ("/-/status.txt",), ("/-/commands", "POST", b"[]"):
            for headers in {}, {"Authorization": basic(":any")}:
                status, text, _ = request(node, *route, **headers)
                self.assertEqual((status, LACKS_USERS in text), (503, True), (route, text))
        self.assertEqual(run(node, "PING"), b"PONG")
        self.assertEqual(http_status(node, "/-/live"), 200)


class JoiningNodeTest(StartingNodeCase):
    def setUp(self):
        super().setUp()
        (self.first,) = self.servers.metastore(extra=SECRET)
        run(self.first, "ACL SETUSER default resetpass >of-the-users")
        (self.url,) = self.peer_urls(1)

    def start_second(self, *flags):
        cluster = f"{flag(self.first, '--cluster')},{self.url}"
        return launch_and_wait(self.servers, "second", "--id", 2, "--cluster", cluster,
                               "--join", "yes", *SECRET, *flags)

    def test_it_serves_only_probes_until_it_is_added_also_after_a_restart(self):
        second = self.start_second(*BRIEF)
        self.assert_is_closed(second)
        self.servers.kill(second)
        self.assert_is_closed(self.servers.restart(second))

    def test_only_the_passwords_of_its_own_configuration_log_in(self):
        second = self.start_second(*BRIEF, "--user", "admin on >own ~* +@all",
                                   "--user", "guest on nopass ~* +@all",
                                   "--user", "default on nopass ~* +@all")
        self.assert_is_closed(second)
        for login in "AUTH guest any", "AUTH admin wrong", "AUTH of-the-users":
            self.assertIn(LACKS_USERS, answers(second, login), login)
        self.assertIn("of-the-peers", answers(second, "AUTH admin own", SHOW_SECRET))
        self.assertEqual(http_status(second, "/-/metrics", Authorization=basic("admin:own")), 200)

    def test_once_added_it_checks_logins_against_its_disk_without_a_quorum(self):
        second = self.start_second()
        login = "AUTH of-the-users"
        self.assertIsInstance(pipeline(self.first, [login, f"RAFT ADD 2 {self.url}"])[-1], int)
        until(lambda: "raft_role:follower" in answers(second, login, "INFO raft"))
        self.assertEqual(pipeline(second, [login, "SET k v"])[-1], b"OK")
        self.servers.kill(self.first)
        self.servers.kill(second)
        second = self.servers._start(second.name, second.command, second.port, second.http_port)
        self.servers._wait_for(second, login, "+OK")
        self.assertIn("of-the-peers", answers(second, login, SHOW_SECRET))
        self.assertEqual(http_status(second, "/-/metrics"), 401)


class EmptyFounderTest(StartingNodeCase):
    def setUp(self):
        super().setUp()
        self.cluster = ",".join(self.peer_urls(2))

    def start(self, number, *flags):
        return launch_and_wait(self.servers, f"node{number}", "--id", number,
                               "--cluster", self.cluster, *flags)

    def test_a_cluster_secret_closes_it(self):
        self.assert_is_closed(self.start(1, *SECRET, *BRIEF))

    def test_a_join_password_closes_it(self):
        self.assert_is_closed(self.start(1, "--join-password", "of-a-user", *BRIEF))

    def test_without_such_a_credential_it_serves_local_commands(self):
        self.assertIn("redis_version", answers(self.start(1, *BRIEF), "INFO server"))

    def test_early_commands_run_once_an_open_cluster_is_founded(self):
        first = self.start(1, *SECRET, "--request-timeout", "60000")
        commands = [("MSET", *range(40)), ("SET", "k", "v" * 100_000), (SHOW_SECRET,), ("HELLO 2",)]
        clients = [self.enterContext(Client(first)).send_all([command]) for command in commands]
        self.assertEqual(run(first, "PING"), b"PONG")
        self.assertEqual([client.can_read() for client in clients], [False] * 4)
        self.start(2, *SECRET)
        self.assertEqual([client.read() for client in clients[:3]],
                         [b"OK", b"OK", [b"cluster-secret", b"of-the-peers"]])
        self.assertIn(b"proto", clients[3].read())


if __name__ == "__main__":
    unittest.main()
