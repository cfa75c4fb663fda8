"""Which edits of `user` lines the cluster follows, and how a node reports the others."""

import unittest

import servers
from servers import HOST, ask
from support.cases import ServersCase
from support.clients import address, run
from support.nodes import flag, launch
from support.programs import tool
from support.waiting import until
from support.web import page

ALARM = 'metastore_alarm{name="user_line_ignored"} 1'


class UserLinesTest(ServersCase):
    def setUp(self):
        super().setUp()
        cluster = ",".join(f"http://{HOST}:{port}" for port in self.servers.ports(3))
        self.nodes = []
        for number in (1, 2, 3):
            file = self.servers.directory / f"{number}.conf"
            file.write_text("user shop on >a ~* +@all\n")
            self.nodes.append(launch(self.servers, f"node{number}", "--config", file,
                                     "--id", number, "--cluster", cluster))
        for node in self.nodes:
            self.await_service(node)

    def await_service(self, node):
        until(lambda: ask(node.port, "SET k v") == "+OK", ignoring=OSError, explain=node.log_tail)

    def deploy(self, password, indexes=(0, 1, 2), others=""):
        """Restarts these nodes with the password in their files. None removes the line."""
        for index in indexes:
            node = self.nodes[index]
            if node.process.poll() is None:
                run(node, "GET k")
                self.servers.kill(node)
            with open(flag(node, "--config"), "w") as file:
                file.write(f"user shop on >{password} ~* +@all\n" if password else "")
                file.write(others)
            self.nodes[index] = self.servers.restart(node)
            self.await_service(self.nodes[index])

    def assert_only(self, expected):
        for node in self.nodes:
            run(node, "GET k")
            works = [each for each in "abc" if ask(node.port, f"AUTH shop {each}") == "+OK"]
            self.assertEqual("".join(works), expected)
            self.assertLessEqual(set(run(node, "ACL USERS")), {b"default", b"shop"})

    def alarms(self):
        return [ALARM in page(node, "/-/metrics") for node in self.nodes]

    def test_files_can_be_rolled_back_and_forward(self):
        for password in ("b", "a", "b", None, "b"):
            self.deploy(password)
            self.assert_only(password or "")
            self.assertEqual(self.alarms(), [False] * 3)

    def test_any_node_can_begin_the_rollback(self):
        self.deploy("b")
        self.deploy("a", [2])
        self.assert_only("a")

    def test_a_node_that_missed_the_rollback_does_not_undo_it(self):
        self.servers.kill(self.nodes[2])
        self.deploy("b", [0, 1])
        self.deploy("a", [0, 1])
        for _ in range(2):
            self.deploy("b", [2])
            self.assert_only("a")
            self.assertEqual(self.alarms(), [False, False, True])
        self.deploy("a", [2])
        self.assertEqual(self.alarms(), [False] * 3)

    def test_a_node_that_missed_the_latest_edit_revives_nothing(self):
        for missed in "ac", "c":
            self.deploy("a")
            self.deploy("b")
            run(self.nodes[2], "GET k")
            self.servers.kill(self.nodes[2])
            for password in missed:
                self.deploy(password, [0, 1])
            self.deploy("a", [2])
            self.assert_only("c")
            self.assertEqual(self.alarms(), [False, False, True])
            self.deploy("c", [2])

    def test_a_command_on_the_login_ends_the_rollback(self):
        for command, left in (("DELUSER shop", ""), ("SETUSER shop resetpass >c", "c"),
                              ("SETUSER shop >c", "bc"), ("SETUSER shop off", ""),
                              ("SETUSER shop -flushall", "a")):
            run(self.nodes[0], "ACL SETUSER shop reset on >a ~* +@all")
            run(self.nodes[0], "ACL SETUSER shop >b")
            self.deploy("b", [0])
            run(self.nodes[0], "ACL " + command)
            self.deploy("a", [0])
            self.assert_only(left)

    def test_edits_of_many_users_take_only_one_place_each(self):
        run(self.nodes[0], "ACL SETUSER shop resetpass >b")
        for password, old in ("b", "p"), ("b", "q"), ("a", "q"):
            others = "".join(f"user u{number} on >{old}\n" for number in range(460))
            self.deploy(password, [0], others)
        self.assertEqual([ask(self.nodes[0].port, f"AUTH {login}") == "+OK"
                          for login in ("shop a", "shop b", "u0 q")], [False, True, True])

    def test_an_unchanged_file_revives_nothing(self):
        self.deploy("b", [0, 1])
        self.deploy("a", [2])
        self.assert_only("b")
        self.assertEqual(self.alarms(), [False, False, True])

    def test_a_command_revokes_also_what_an_edit_had_removed(self):
        self.deploy("b")
        run(self.nodes[0], "ACL SETUSER shop >a")
        run(self.nodes[0], "ACL SETUSER shop <a")
        self.deploy("a", [1])
        self.assert_only("b")

    def test_doctor_names_a_line_with_a_revoked_password_and_the_remedy_works(self):
        run(self.nodes[0], "ACL SETUSER shop resetpass >b")
        self.deploy("b")
        self.deploy("a")
        self.assert_only("b")
        _, output = tool("doctor", "--url", address(self.nodes[0]))
        self.assertRegex(" ".join(output.split()), "user_line_ignored.*user shop.*ACL SETUSER")
        run(self.nodes[0], "ACL SETUSER shop reset on >a ~* +@all")
        self.assert_only("a")
        self.assertEqual(self.alarms(), [False] * 3)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main(verbosity=2)
