"""Runs the commands of the README and the tour, in a scratch directory with a private network.

A command is a line of a fenced block that starts with "$ ". The lines below it are its expected
output, in which "…" matches anything. A command that starts a server keeps running, as in a
terminal of its own. A client or server command without the "$ " is an error, so none is missed.
Two examples of the manual run here too, because they need the same local clusters.
"""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest

from servers import HOST, ROOT, ask, end_on_signals, metastore_binary
from support import private_network
from support.waiting import until

TIMEOUT_S = 90
README = (ROOT / "README.md").read_text(encoding="utf-8")
TOUR = (ROOT / "docs/tour.md").read_text(encoding="utf-8")
STARTS_SERVER = re.compile(
    r"make run\b|\./metaStore(?! +(check|new-cluster|shard|--help|--version))")
# Other targets build or test the project; it is enough that they exist.
OTHER_TARGET = re.compile(r"make (?!run\b|cluster\b|shards\b|stop-cluster\b|help\b)([a-z-]+)")
# Replies are formatted as on a terminal, and error replies become exit codes.
SHELL_PRELUDE = """set -eo pipefail
redis-cli() { command redis-cli --no-raw -e "$@"; }
curl() { command curl -q --silent --show-error --fail-with-body --noproxy '*' "$@"; }
"""


def commands(markdown):
    """Yields (command, expected lines)."""
    for block in re.findall(r"^ *```[^\n]*\n(.*?)^ *```", markdown, re.M | re.S):
        unmarked = re.search(r"^ *(\./metaStore|redis-cli|curl) .*", block, re.M)
        assert not unmarked, f"put '$ ' before {unmarked[0]!r}"
        for step in re.split(r"^ *\$ ", block.replace("\\\n", " "), flags=re.M)[1:]:
            command, *output = step.splitlines()
            yield command, [line.strip() for line in output if line.strip()]


def first_block(page, heading):
    section = (ROOT / "docs" / page).read_text(encoding="utf-8").split(heading + "\n", 1)[1]
    return re.search(r"^```\w*\n(.*?)^```", section, re.M | re.S)[1]


def shows(output, expected):
    """Whether the expected lines are among the lines of the output."""
    return all(re.search("^ *" + ".*".join(map(re.escape, re.split(" *… *", line))) + " *$",
                         output, re.M) for line in expected)


class ReadmeTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("Makefile", "Procfile", "mk", "tools", "src"):
            (self.directory / name).symlink_to(ROOT / name)
        shutil.copytree(ROOT / "conf", self.directory / "conf")
        self.servers = []

    def spawn(self, command):
        """Returns the process and the file that receives its output."""
        # With make as the only required package, `make deps` installs nothing.
        environment = {"PATH": os.environ["PATH"], "PREBUILT": metastore_binary(),
                       "MAKEFLAGS": "BUILD_PACKAGES=make", "UNITY": ""}
        with tempfile.NamedTemporaryFile(dir=self.directory, delete=False) as output:
            process = subprocess.Popen(["bash", "-c", SHELL_PRELUDE + command], env=environment,
                                       cwd=self.directory, stdin=subprocess.DEVNULL,
                                       stdout=output, stderr=output, start_new_session=True)
        self.addCleanup(self.kill_group, process)
        return process, pathlib.Path(output.name)

    @staticmethod
    def kill_group(process):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def shell(self, command, exit_code=0):
        process, output = self.spawn(command)
        self.assertEqual(process.wait(TIMEOUT_S), exit_code, f"{command}\n{output.read_text()}")
        return output.read_text()

    def assert_no_server_failed(self):
        for process, log in self.servers:
            if process.poll():
                self.assertIn("this node was removed from the cluster", log.read_text())

    def wait_until(self, condition, explain):
        until(lambda: condition() or self.assert_no_server_failed(), explain=explain)

    def start_server(self, command, expected):
        process, log = self.spawn(command)
        self.servers.append((process, log))
        wanted = [*expected, "… serving Redis clients …"]
        self.wait_until(lambda: shows(log.read_text(), wanted),
                        lambda: f"{command} did not print {wanted}:\n{log.read_text()}")
        if "--join" in command:
            port = int(re.search(r"serving Redis clients on port (\d+)", log.read_text())[1])
            self.wait_until(lambda: self.is_voter(port), log.read_text)

    @staticmethod
    def is_voter(port):
        return (ask(port, "EXISTS absent", TIMEOUT_S) == ":0"
                and "raft_role:learner" not in ask(port, "INFO raft", TIMEOUT_S))

    def running_servers(self):
        return sum(process.poll() is None for process, _ in self.servers)

    def run_page(self, markdown, required):
        steps = list(commands(markdown))
        for part in required:
            self.assertTrue(any(part in command for command, _ in steps), f"no step has {part}")
        for command, expected in steps:
            if target := OTHER_TARGET.match(command):
                self.assertIn(target[1], self.shell("make help-all"))
            elif STARTS_SERVER.match(command):
                self.start_server(command, expected)
            else:
                running = self.running_servers()
                output = self.shell(command)
                self.assertTrue(shows(output, expected), f"{command}: {output!r}, not {expected}")
                if "shutdown" in command.lower():
                    self.wait_until(lambda: self.running_servers() < running, lambda: command)
        self.assert_no_server_failed()

    def test_the_commands_of_the_readme_work_in_order(self):
        self.run_page(README, ("make run", "make test", "make cluster", "kill -9"))

    def test_the_commands_of_the_tour_work_in_order(self):
        self.run_page(TOUR, ("make run", "curl", "ft.search", "--join", "make shards"))

    def test_the_example_of_retries_and_locks_gets_its_replies(self):
        block = first_block("using/coordination.md", "conditional writes")
        steps = re.findall(r"^> (.*)\n(.*)", block, re.M)
        self.assertEqual(2 * len(steps), len(block.splitlines()))
        self.shell("make cluster")
        for command, reply in steps:
            self.assertEqual(self.shell(f"command redis-cli --no-raw {command}").strip(), reply)
        self.shell("make stop-cluster")

    def test_the_example_of_a_backup_of_shards_restores_every_key(self):
        block = first_block("operating/sharding.md", "## Backups")
        # The page gives shard N the addresses 10.0.N.x.
        block = re.sub(r"10\.0\.(\d)\.\d+:6379", lambda m: f"{HOST}:{6379 + int(m[1])}", block)
        backup, restore, attach = ("./" + line for line in block.splitlines())
        numbers = [str(number) for number in range(30)]
        for_each_key = f"for n in {' '.join(numbers)}; do command redis-cli -c %s; done"
        self.shell("make shards")
        self.shell(for_each_key % "set $n $n")
        self.shell(backup)
        self.shell("make stop-cluster")
        self.shell(restore)
        for shard in range(3):
            self.start_server(f"./metaStore --data-dir restored/shard-{shard} --cluster-enabled yes"
                              f" --port {shard + 1}2380 --redis-port {6379 + shard}", [])
        self.shell(attach)
        self.assertEqual(self.shell(for_each_key % "get $n").split(), numbers)

    def follow_the_steps_for_goreman(self):
        """`make guide-test` installs goreman and runs this."""
        start, *steps, read = first_block("operating/running.md", "## A local cluster").splitlines()
        self.shell("make")
        goreman, log = self.spawn(f"exec {start}")
        self.wait_until(lambda: log.read_text().count("serving Redis clients") == 3, log.read_text)
        for step in steps:
            self.shell(step)
            if "stop" in step:
                self.wait_until(lambda: private_network.is_free(22380), log.read_text)
        self.wait_until(lambda: log.read_text().count("serving Redis clients") == 4, log.read_text)
        self.assertEqual(self.shell(read).strip(), "bar")
        goreman.send_signal(signal.SIGINT)
        goreman.wait(TIMEOUT_S)

    def test_a_copy_of_a_stopped_node_is_a_backup(self):
        def run_and_stop(command):
            self.start_server("make run", [])
            output = self.shell(f"command redis-cli {command}").strip()
            self.shell("redis-cli shutdown")
            self.wait_until(lambda: self.running_servers() == 0, lambda: "the node still runs")
            return output

        save, restore = first_block("operating/backup.md", "## Copying a stopped node").splitlines()
        run_and_stop("set k saved")
        self.assertTrue(list(self.directory.glob("data/1/db/[0-9]*/LOG")))
        self.shell(save)
        run_and_stop("set k later")
        self.shell(restore)
        self.assertEqual(run_and_stop("get k"), "saved")

    def test_make_cluster_fails_and_cleans_up_when_a_port_is_taken(self):
        with socket.create_server((HOST, 6380)):
            output = self.shell("make cluster", exit_code=2)
        self.assertIn("node 2 exited", output)
        self.assertIn("Address already in use", output)
        self.assertEqual(list(self.directory.glob("data/*.pid")), [])
        self.assertNotIn("already running", self.shell("make cluster"))
        self.assertEqual(self.shell("make cluster").count("already running"), 3)
        self.shell("make stop-cluster")

    def test_make_cluster_destroys_no_file_of_the_user(self):
        self.shell("mkdir data; echo mine | tee data/1.out data/2.pid")
        self.assertIn("data/2.pid is not a pid file", self.shell("make cluster", exit_code=2))
        self.shell("make stop-cluster; mv data/2.pid moved; make cluster; make stop-cluster")
        self.assertEqual(self.shell("head -qn 1 moved data/1.out"), "mine\nmine\n")

    def test_make_cluster_keeps_using_the_directories_of_the_release(self):
        self.shell("make cluster; redis-cli set k v; make stop-cluster")
        self.shell("mv data/cluster/* data; rmdir data/cluster")
        self.assertIn('"v"', self.shell("make cluster; redis-cli get k; make stop-cluster"))

    def test_make_without_the_libraries_points_to_make_deps(self):
        output = self.shell("PKG_CONFIG_LIBDIR=. PKG_CONFIG_PATH= make PREBUILT=", exit_code=2)
        self.assertIn("rocksdb", output)
        self.assertIn("make deps", output)


def main():
    if not private_network.enter():
        named = re.findall(r"(?:127\.0\.0\.1:|port |-p )(\d+)",
                           README + TOUR + (ROOT / "Procfile").read_text())
        ports = {*range(6379, 6384), *map(int, named)}
        if taken := [port for port in ports if not private_network.is_free(port)]:
            print(f"skip  README: no network namespace is available and ports {taken} are in use")
            return
    end_on_signals()
    unittest.main()


if __name__ == "__main__":
    main()
