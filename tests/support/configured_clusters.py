"""A cluster whose members each have a configuration file, and what an operator does to it.

A file is a dictionary from "OPTION" or "user NAME" to the rest of its line. Identities and ports
are flags, so any file suits any node. The operator logs in as a user that no file declares, and the
nodes admit each other by a cluster secret, so neither depends on the passwords under test.
"""

import contextlib
import itertools
import os
import shlex
import shutil

from servers import HOST
from support import damage
from support.clients import address
from support.nodes import launch
from support.programs import checked_tool
from support.resp import Wire, dictionary
from support.waiting import until

OPERATOR, OPERATOR_PASSWORD = "operator", "of-the-operator"
FLAGS = ("--cluster-secret", "of-the-peers", "--election-timeout", 400, "--shutdown-notice", 0,
         "--repairs-per-day", 1000, "--scrub-rate", 0)


class Refusal(AssertionError):
    """An error reply."""


def plain(reply):
    """Converts a reply of `Wire` to str, None or a list. An error is raised as Refusal."""
    kind, value = reply
    if kind == "-":
        raise Refusal(value.decode())
    if isinstance(value, tuple):
        return [plain(each) for each in value]
    return value if value is None else value.decode(errors="replace")


def accepts(node, password, user="default"):
    """Whether a new connection can log in, or with None, whether it needs no login."""
    with Wire(node) as wire:
        kind, text = wire.call("PING") if password is None else wire.call("AUTH", user, password)
    assert kind == "+" or text.startswith((b"NOAUTH", b"WRONGPASS")), text
    return kind == "+"


class ConfiguredCluster:
    """`nodes` maps the members' IDs to their servers.

    A method that starts a node returns when all members have applied what its file has changed.
    """

    def __init__(self, servers, *flags):
        self.servers, self.flags = servers, (*FLAGS, *flags)
        self.nodes, self.urls, self.serials = {}, {}, itertools.count(1)
        # Its default for enable-debug-command would be a part of every node's configuration.
        servers.environment = {}

    def path(self, number):
        return self.servers.directory / f"{number}.conf"

    def write(self, number, file):
        self.path(number).write_text("".join(
            f"{name} {value}\n" if name.startswith("user ") else f'{name} "{value}"\n'
            for name, value in file.items()))

    def read(self, number):
        file = {}
        for line in self.path(number).read_text().splitlines():
            if line and not line.startswith("#"):
                words = shlex.split(line)
                length = 2 if words[0] == "user" else 1
                file[" ".join(words[:length])] = " ".join(words[length:])
        return file

    def log(self, number):
        return self.nodes[number].output.read_text(errors="replace")

    @contextlib.contextmanager
    def session(self, number):
        with Wire(self.nodes[number]) as wire:
            plain(wire.call("AUTH", OPERATOR, OPERATOR_PASSWORD))
            plain(wire.call("CLIENT", "CONSISTENCY", "LINEARIZABLE"))
            yield wire

    def pipeline(self, number, *commands):
        with self.session(number) as wire:
            return [plain(reply) for reply in wire.pipeline(commands)]

    def call(self, number, *words):
        return self.pipeline(number, words)[0]

    def options(self, number, *names):
        return dictionary(self.call(number, "CONFIG", "GET", *names))

    def catch_up(self):
        """Waits until each member serves, and has then applied all that the others have stored."""
        for command in ("SET", "probe", 1), ("GET", "probe"):
            for number in self.nodes:
                self._await(number, lambda: self.call(number, *command))

    def found(self, *files):
        self._launch_together(files)
        number = next((n for n, file in enumerate(files, 1) if file.get("requirepass")), 1)
        password = files[number - 1].get("requirepass")

        def add_operator():
            with Wire(self.nodes[number]) as wire:
                if password:
                    plain(wire.call("AUTH", password))
                plain(wire.call("SET", "probe", 1))
                return plain(wire.call("ACL", "SETUSER", OPERATOR, "on", f">{OPERATOR_PASSWORD}",
                                       "~*", "&*", "+@all"))

        self._await(number, add_operator)
        self.catch_up()

    def restart(self, number, file=None, kill=False):
        """With `file`, that replaces the member's file."""
        self.stop(number, kill)
        if file is not None:
            self.write(number, file)
        self.start(number)
        self.catch_up()

    def stop(self, number, kill=False):
        if kill:
            self.servers.kill(self.nodes[number])
        else:
            self.servers.stop([self.nodes[number]])

    def start(self, number):
        """Starts a member that has stopped, and does not wait for it."""
        node = self.nodes[number]
        self.nodes[number] = self.servers._start(node.name, node.command, node.port, node.http_port)

    def join(self, number, file, *flags):
        member = next(self.urls[other] for other in self.nodes if other != number)
        if number not in self.nodes:
            self.urls[number] = self._new_url()
        self._launch(number, file, "--join", member, "--peer-url", self.urls[number], *flags)
        self._await_voters()

    def remove(self, number):
        node = self.nodes.pop(number)
        self.call(min(self.nodes), "RAFT", "REMOVE", number)
        self.servers.kill(node)
        self.catch_up()

    def replace(self, number, file):
        """The member loses its disk, and returns with this file."""
        self.stop(number, kill=True)
        shutil.rmtree(self.nodes[number].data)
        self.join(number, file, "--replace-empty-member", "yes")

    def repair_while_running(self, number):
        """A scrub finds a flipped bit, and the member repairs itself."""
        node = self.nodes[number]
        earlier = damage.repairs(node)

        def has_found_damage():
            # A compaction can replace the damaged table before the scrub reads it.
            value = os.urandom(100)
            self.pipeline(number, ("SET", "victim", value), "SAVE")
            for path in damage.state_files(node, "*.sst"):
                with contextlib.suppress(FileNotFoundError):
                    if (offset := path.read_bytes().find(value[40:60])) >= 0:
                        damage.flip(path, offset)
            with self.session(number) as wire:
                plain(wire.call("SCRUB", "START"))
                until(lambda: "scrub_in_progress:0" in plain(wire.call("INFO", "persistence")))
            return (node.data / "DAMAGED").exists()

        self._await(number, lambda: damage.repairs(node) > earlier or has_found_damage())
        self._await_repair(number, earlier)

    def repair_at_start(self, number):
        """The member cannot open its state, and repairs itself."""
        node = self.nodes[number]
        earlier = damage.repairs(node)
        self.stop(number)
        for path in damage.state_files(node, "CURRENT"):
            path.write_text("damaged")
        self.start(number)
        self._await_repair(number, earlier)

    def back_up(self, number):
        path = self.servers.directory / f"backup{next(self.serials)}"
        checked_tool("backup", "--output", path, "--url",
                     f"redis://{OPERATOR}:{OPERATOR_PASSWORD}@{address(self.nodes[number])}")
        return path

    def restore(self, backup, *files, flags=()):
        """Replaces all members. Member 1 restores the backup, and the others join it."""
        self.kill_all()
        self._launch_together(files, "--restore-from", backup, *flags)
        self._await_voters()

    def kill_all(self):
        for node in self.nodes.values():
            if node in self.servers.all:
                self.servers.kill(node)
        self.nodes = {}

    def _new_url(self):
        return f"http://{HOST}:{self.servers.ports(1)[0]}"

    def _launch(self, number, file, *flags):
        self.write(number, file)
        self.nodes[number] = launch(self.servers, f"node{number}-{next(self.serials)}", "--config",
                                    self.path(number), "--id", number, *self.flags, *flags)

    def _launch_together(self, files, *flags):
        self.urls = {number: self._new_url() for number in range(1, len(files) + 1)}
        for number, file in enumerate(files, 1):
            self._launch(number, file, "--cluster", ",".join(self.urls.values()), *flags)

    def _await(self, number, condition):
        node = self.nodes[number]
        until(lambda: node.process.poll() is not None or condition(), f"node {number}",
              ignoring=(OSError, Refusal), explain=node.log_tail)
        assert node.process.poll() is None, f"node {number} has exited:\n{node.log_tail()}"

    def _await_voters(self):
        def votes(number):
            # The write comes first: a node without a membership calls itself a follower too.
            report = self.pipeline(number, "SET probe 1", "INFO raft")[1]
            return "raft_role:leader" in report or "raft_role:follower" in report

        for number in self.nodes:
            self._await(number, lambda: votes(number))
        self.catch_up()

    def _await_repair(self, number, earlier):
        node = self.nodes[number]
        self._await(number, lambda: damage.repairs(node) > earlier
                    and not (node.data / "DAMAGED").exists())
        self._await_voters()
