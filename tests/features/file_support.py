"""A node that imports and exports files, and real servers that load them."""

import os
import pathlib
import tempfile
import unittest

import servers
from redis_fixtures import BINARIES
from support.clients import Client
from support.programs import checked_tool


def url(port):
    return ["--url", f"redis://{servers.HOST}:{port}"]


class Case(unittest.TestCase):
    maxDiff = None
    NODES = 1

    @classmethod
    def setUpClass(cls):
        cls.running = cls.enterClassContext(servers.Servers())
        cls.nodes = cls.running.metastore(cls.NODES)

    def setUp(self):
        self.node = self.nodes[-1]
        self.call = Client(self.node)
        self.directory = pathlib.Path(tempfile.mkdtemp(dir=self.running.directory))
        self.clear()

    def clear(self):
        self.call("FLUSHALL")
        self.call("FUNCTION FLUSH")

    def tool(self, *args, code=0, stdin=b""):
        with tempfile.TemporaryDirectory(dir=self.directory) as scratch:
            output = checked_tool(*args, code=code, input=stdin, timeout_s=120,
                                  env={**os.environ, "TMPDIR": scratch})
            self.assertEqual(os.listdir(scratch), [])
        return output

    def load(self, source, *flags, code=0):
        path, stdin = ("-", source) if isinstance(source, bytes) else (source, b"")
        return self.tool("import", path, *flags, *url(self.node.port), code=code, stdin=stdin)

    def export(self, *flags, code=0):
        return self.tool("export", "--output", self.directory / "dump.rdb", *flags,
                         *url(self.node.port), code=code)

    def real(self, name, *options):
        """A real server in the test's directory, where it loads dump.rdb."""
        if not os.path.exists(BINARIES[name]):
            self.skipTest(f"{BINARIES[name]} is missing")
        options = ["--dir", str(self.directory), "--sanitize-dump-payload", "yes", *options]
        server = self.running.redis(f"real-{len(os.listdir(self.running.directory))}", options,
                                    BINARIES[name])
        self.addCleanup(self.running.kill, server)
        return server
