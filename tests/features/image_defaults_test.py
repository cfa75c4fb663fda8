"""The variables of an image rank below a mounted file, and the tools read them as the node does."""

import os
import socket
import subprocess
import unittest

import servers
from support.cases import ServersCase
from support.programs import cli
from support.waiting import until


class ImageDefaultsTest(ServersCase):
    def setUp(self):
        super().setUp()
        self.root = self.servers.directory
        self.port, http_port, peer_port = self.servers.ports(3)
        self.config = self.root / "mounted.conf"
        self.config.write_text(f"port {http_port}\ncluster http://{servers.HOST}:{peer_port}\n")
        self.environment = {
            "PATH": os.environ["PATH"], "METASTORE_CONFIG": str(self.config),
            "METASTORE_DEFAULT_DATA_DIR": str(self.root / "node"),
            "METASTORE_DEFAULT_REDIS_PORT": str(self.port)}

    def tool(self, *args):
        return cli(*args, merged=True, env=self.environment, timeout_s=120)

    def start(self, **variables):
        self.environment.update(variables)
        node = subprocess.Popen([servers.metastore_binary()], env=self.environment, cwd=self.root,
                                stdout=subprocess.DEVNULL)
        self.addCleanup(node.wait)
        self.addCleanup(node.kill)
        host = variables.get("METASTORE_BIND", servers.HOST)
        until(lambda: socket.create_connection((host, self.port)), ignoring=(OSError,)).close()
        return node

    def test_the_file_overrides_a_default_and_a_variable_overrides_both(self):
        self.config.write_text(self.config.read_text() + "timeout 72\nmaxclients 82\n")
        self.start(METASTORE_DEFAULT_TCP_KEEPALIVE="61", METASTORE_DEFAULT_TIMEOUT="71",
                   METASTORE_DEFAULT_MAXCLIENTS="81", METASTORE_MAXCLIENTS="83")
        self.assertEqual([servers.ask(self.port, f"CONFIG GET {name}").split()[-1]
                          for name in ("tcp-keepalive", "timeout", "maxclients")],
                         ["61", "72", "83"])

    def test_a_file_cannot_move_the_node_away_from_its_data(self):
        node = self.start()
        node.terminate()
        node.wait()
        plain = self.config.read_text()
        self.config.write_text(plain + f"data-dir {self.root}/other\n")
        done = self.tool()
        self.assertEqual(done.returncode, 2)
        self.assertIn(f"set METASTORE_DATA_DIR={self.root}/node", done.stdout)
        self.config.write_text(plain + f"data-dir {self.root}/node/\n")
        self.start()

    def test_a_bad_default_is_named(self):
        self.environment["METASTORE_DEFAULT_TIMEOUT"] = "soon"
        self.assertIn("METASTORE_DEFAULT_TIMEOUT: ", self.tool().stdout)

    def test_the_tools_go_to_the_address_that_the_node_binds(self):
        self.start(METASTORE_BIND="127.0.0.2")
        until(lambda: self.tool("status").returncode == 0, explain=lambda: self.tool("status"))

    def test_status_and_doctor_use_the_password_file(self):
        (self.root / "password").write_text("secret\n")
        self.start(METASTORE_REQUIREPASS_FILE=str(self.root / "password"))
        until(lambda: self.tool("status").returncode == 0, explain=lambda: self.tool("status"))
        self.assertIn("Findings:", self.tool("doctor").stdout)
        # The password goes only to the node that it belongs to.
        self.assertEqual(self.tool("doctor", f"{servers.HOST}:{self.port}").returncode, 2)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main(verbosity=2)
