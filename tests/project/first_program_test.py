"""Runs the programs of docs/using/first-program.md on the page's ports, and kills their leader.

The classes Current* run only as a part of `make clients-test`, which installs those libraries.
client_matrix_test.py checks that the page shows the code of these programs.
"""

import os
import re
import shutil
import subprocess
import sys
import unittest

import redis

from servers import HOST, ROOT, ask, end_on_signals
from support import private_network
from support.cases import ServersCase
from support.clients import connect
from support.programs import checked_tool, command_line, run, spawn
from support.waiting import by_role, until

PAGE = ROOT / "docs/using/first-program.md"
PROGRAMS = ROOT / "examples/first_program"
BUILD = ROOT / "build"
PORTS = [12379, 6379, 12380, 22379, 6380, 22380, 32379, 6381, 32380]
TIMEOUT_S = 120
CONNECT, FAILOVER, SECURE, QUEUE, LOCK, RETRY = re.findall(r"^```python\n(.*?)^```",
                                                           PAGE.read_text(), re.M | re.S)
HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]  # in place of host1, host2 and host3

# Runs the page's code, and then each line of its input among the same variables.
PYTHON_SESSION = """
import sys
exec(sys.argv[1])
for line in sys.stdin:
    exec(line)
"""
LOSE_ONE_REPLY = """
def lose_reply(*command):
    del client.execute_command
    client.execute_command(*command)
    raise redis.ConnectionError
client.execute_command = lose_reply
"""


def current_redis_py():
    """Its environment. If it is not installed, Python silently falls back to Debian's."""
    environment = {"PYTHONPATH": str(BUILD / "clients-pip")}
    pins = (ROOT / "tests/clients/matrix/python/requirements.txt").read_text()
    wanted = re.search(r"^redis==(.+)", pins, re.M)[1]
    found = subprocess.check_output(
        [sys.executable, "-c", "import redis; print(redis.__version__)"], text=True,
        env=os.environ | environment).strip()
    assert found == wanted, f"redis-py is {found}; run make build/clients-pip/installed"
    return environment


class SessionCase(ServersCase):
    def start(self, *command, **options):
        self.program = spawn(self, ["timeout", str(TIMEOUT_S), *command], text=True, bufsize=1,
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, **options)
        # `timeout` passes SIGTERM on to the program, which it cannot do with SIGKILL.
        self.addCleanup(self.program.wait)
        self.addCleanup(self.program.terminate)
        self.expect("hello")

    def expect(self, *lines):
        self.assertEqual([self.program.stdout.readline().strip() for _ in lines], list(lines))

    def execute(self, code):
        print(f"exec({code!r})", file=self.program.stdin)


class ProgramCase(SessionCase):
    def setUp(self):
        super().setUp()
        self.servers.ports = lambda _count: PORTS
        self.nodes = self.servers.metastore(3)

    def check_python(self, **environment):
        self.start(sys.executable, "-uc", PYTHON_SESSION, CONNECT + FAILOVER + QUEUE + LOCK + RETRY,
                   env=os.environ | environment)
        self.expect("working on invoice:7", "20")
        leader, second, third = by_role(self.nodes)
        store = connect(second, decode_responses=True)
        self.assertEqual(store.get("invoice:7"), "paid")
        self.assertEqual(store.exists("jobs", "jobs:worker-1"), 0)

        store.rpush("jobs:worker-1", "unfinished")
        self.execute(QUEUE)
        self.expect("working on unfinished")

        store.delete("invoice:7")
        self.assertTrue(store.execute_command("LOCK ACQUIRE billing other 60000"))
        self.execute(LOCK + "print(token, client.get('invoice:7'))")
        self.expect("None None")

        add = "print(once('INCRBY', 'balance', 20))"
        self.execute(LOSE_ONE_REPLY + add)
        self.expect("40")
        self.servers.kill(leader)
        self.execute(add)
        self.expect("60")

        # The last node answers with errors until it has a majority again.
        last, other = by_role([second, third])
        self.servers.kill(other)
        self.execute(add)
        until(lambda: ask(last.port, "GET balance").startswith("-CLUSTERDOWN"))
        self.servers.restart(leader)
        self.expect("80")

    def check_failover(self, *command):
        self.start(*command, cwd=self.servers.directory)
        until(lambda: self.program.stdout.readline().endswith("OK\n")
              or self.assertIsNone(self.program.poll()), "a write of the Sentinel client")
        leader, survivor, _ = by_role(self.nodes)
        self.servers.kill(leader)
        until(lambda: ask(survivor.port, "DEL greeting") == ":1")
        until(lambda: ask(survivor.port, "EXISTS greeting") == ":1", "a write after the failover")


class FirstProgramTest(ProgramCase):
    def test_the_python_program_runs_by_itself(self):
        self.start(sys.executable, "-u", PROGRAMS / "first.py")
        self.expect("working on invoice:7", "20", "")

    def test_the_redis_py_of_debian(self):
        self.check_python()


class PasswordAndTlsCase(SessionCase):
    """The nodes have the configuration that `metaStore init` writes on the first day."""

    def setUp(self):
        super().setUp()
        self.home = self.servers.directory
        checked_tool("init", *HOSTS, cwd=self.home)
        self.nodes = {}
        for host in HOSTS:
            own = self.home / "cluster" / host
            config = own / "metastore.conf"
            config.write_text(re.sub("/(etc|var/lib)/metastore", str(own), config.read_text()))
            self.nodes[host] = spawn(self, command_line("--config", config),
                                     stdout=subprocess.DEVNULL)
        for host in HOSTS:
            until(lambda: self.connect(host).set("greeting", "hello"), ignoring=redis.RedisError)

    def connect(self, host):
        return redis.Redis(host, password=(self.home / "cluster/password").read_text().strip(),
                           ssl=True, ssl_ca_certs=self.home / "cluster/ca.crt")

    def check(self, **environment):
        single = re.search(r"`(redis\.Redis\(.*?\))`", PAGE.read_text())[1]
        code = f"import time, uuid, redis\n{SECURE}print({single}.get('greeting').decode())\n"
        code = re.sub(r"host(\d)", lambda match: HOSTS[int(match[1]) - 1], code)
        self.start(sys.executable, "-uc", PYTHON_SESSION, code + RETRY, cwd=self.home,
                   env=os.environ | environment)
        self.expect("20")
        leader, _ = until(lambda: self.connect(HOSTS[0]).sentinel_get_master_addr_by_name("m"))
        self.nodes[leader if isinstance(leader, str) else leader.decode()].kill()
        self.execute("print(once('INCRBY', 'balance', 20))")
        self.expect("40")


class PasswordAndTlsTest(PasswordAndTlsCase):
    def test_the_redis_py_of_debian_connects_and_follows_the_leader(self):
        self.check()


class CurrentPasswordAndTlsTest(PasswordAndTlsCase):
    def test_the_current_redis_py_connects_and_follows_the_leader(self):
        self.check(**current_redis_py())


class CurrentLibrariesTest(ProgramCase):
    def test_the_current_redis_py(self):
        self.check_python(**current_redis_py())

    def test_ioredis(self):
        shutil.copy(PROGRAMS / "first.mjs", self.servers.directory)
        (self.servers.directory / "node_modules").symlink_to(BUILD / "matrix/node/node_modules")
        self.check_failover("node", "first.mjs")

    def test_go_redis(self):
        binary = self.servers.directory / "first"
        run("go", "build", "-o", binary, PROGRAMS / "first.go",
            cwd=ROOT / "tests/clients/matrix/go", timeout=5 * TIMEOUT_S)
        self.check_failover(binary)

    def test_jedis(self):
        self.check_failover("java", "-cp", f"{BUILD}/matrix/java/lib/*", PROGRAMS / "First.java")


def main():
    if not private_network.enter() and not all(map(private_network.is_free, PORTS)):
        print(f"skip  first program: no network namespace, and ports of {HOST} are in use")
        return
    end_on_signals()
    unittest.main(defaultTest=["FirstProgramTest", "PasswordAndTlsTest"])


if __name__ == "__main__":
    main()
