"""The process list shows no password of a node or a subcommand, and all their other arguments."""

import pathlib
import socket
import subprocess
import unittest

from servers import HOST, REPLY_TIMEOUT_S
from support.cases import ServersCase
from support.clients import Client
from support.damage import AWAY, repairs, state_files
from support.nodes import launch
from support.programs import command_line, spawn
from support.waiting import until

SECRET = "not-for-ps"
HIDDEN = "*" * len(SECRET)


def arguments_of(pid):
    return pathlib.Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1]


def without_secret(arguments):
    return [argument.replace(SECRET, HIDDEN) for argument in arguments]


def await_login(node, **login):
    def write():
        with Client(node, password=SECRET, **login) as client:
            return client("SET key value") == b"OK"

    until(write, "the login", ignoring=AWAY, explain=node.log_tail)


class NodeTest(ServersCase):
    def start(self, *flags, **login):
        node = launch(self.servers, f"node{len(self.servers.all)}", *flags)
        await_login(node, **login)
        return node

    def test_every_secret_option_is_hidden_in_every_spelling(self):
        options = ("requirepass", "cluster-secret", "join-password", "sentinel-password",
                   "masterauth", "primaryauth", "tls-key-file-pass", "tls-client-key-file-pass")
        for spell in (lambda name: [f"--{name}", SECRET], lambda name: [f"--{name}={SECRET}"],
                      lambda name: [f"--{name} {SECRET}"],
                      lambda name: [f"--{name.upper()}", SECRET]):
            with self.subTest(spell("requirepass")):
                node = self.start(*(word for name in options for word in spell(name)),
                                  "--sentinel-port", *self.servers.ports(1),
                                  "--pidfile", self.servers.directory / "node@1.pid")
                self.assertEqual(arguments_of(node.pid), without_secret(node.command))

    def test_every_value_of_a_list_is_hidden(self):
        node = self.start("--cluster-secret", "other", SECRET, "--requirepass", SECRET)
        self.assertEqual(arguments_of(node.pid)[-5:],
                         ["--cluster-secret", "*****", HIDDEN, "--requirepass", HIDDEN])

    def test_the_passwords_of_users_and_their_hashes_are_hidden(self):
        digest = "5e" * 32
        node = self.start("--user", "app", "on", f">{SECRET}", "~*", "+@all",
                          "--user", f'line on ">two {SECRET}" +@all',
                          f"--user=joined on #{digest}", f"--user whole on >{SECRET}",
                          username="app")
        shown = " ".join(arguments_of(node.pid))
        self.assertNotRegex(shown, f"{SECRET}|two|{digest}")
        self.assertIn(f"--user app on *{HIDDEN} ~* +@all --user line on ", shown)

    def test_a_restart_for_a_repair_has_the_password_and_hides_it_again(self):
        cluster = ",".join(f"http://{HOST}:{port}" for port in self.servers.ports(3))
        nodes = [launch(self.servers, f"node{number}", "--id", number, "--cluster", cluster,
                        "--requirepass", SECRET) for number in (1, 2, 3)]
        for node in nodes:
            await_login(node)
        self.servers.stop([node])
        state_files(node, "CURRENT")[0].write_text("damaged")
        node = self.servers._start(node.name, node.command, node.port, node.http_port)
        until(lambda: repairs(node), "the repair", explain=node.log_tail)
        await_login(node)
        self.assertEqual(arguments_of(node.pid), without_secret(node.command))
        with Client(node, password=SECRET) as client:
            self.assertEqual(client("CONFIG GET requirepass")[1], SECRET.encode())


class SubcommandTest(ServersCase):
    def check(self, *arguments):
        """Runs a subcommand until it logs in at a server that never answers."""
        with socket.create_server((HOST, 0)) as server:
            server.settimeout(REPLY_TIMEOUT_S)
            address = f"{HOST}:{server.getsockname()[1]}"
            command = command_line(*(word.format(f"{SECRET}@{address}") for word in arguments))
            process = spawn(self, command, stderr=subprocess.DEVNULL, cwd=self.servers.directory)
            with server.accept()[0] as connection:
                request = connection.recv(4096)
                self.assertRegex(request.decode(), f"{SECRET}|Authorization")
                self.assertEqual(arguments_of(process.pid),
                                 [word.replace("app:", "****") for word in without_secret(command)])

    def test_the_password_of_a_url_is_hidden(self):
        for arguments in (["backup", "--url", "redis://app:{}", "--output", "archive"],
                          ["export", "--output", "export", "--url=redis://{}"],
                          ["doctor", "--user", "app", "--url", "{}"],
                          ["backup", "--url={}", "--output", "archive"],
                          ["status", "--url", "http://app:{}"]):
            with self.subTest(arguments):
                self.check(*arguments)


if __name__ == "__main__":
    unittest.main()
