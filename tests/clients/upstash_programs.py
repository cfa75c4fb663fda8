"""Upstash's libraries, with their defaults, on /-/commands behind HAProxy.

Through a kill of the leader, no acknowledged write may be lost, the limiter may not exceed its
limit, the lock may have only one holder, and every program must go on. A write may run twice,
because the libraries resend without a token. The other checks pin what
docs/using/http-commands.md says about a lost response and a lost quorum.
"""

import collections
import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys

import servers
from checks import Failure, equal
from module_programs import doomed_leader, installed
from servers import HOST, ROOT
from shard_programs import reported
from support.clients import connect
from support.waiting import PATIENCE_S, until

PROGRAMS = pathlib.Path(__file__).resolve().parent / "programs"
WRITERS = ("redis", "python")
LIBRARIES = (*WRITERS, "ratelimit", "lock")
STEPS = 100  # of each program, before the kill and again after it
LOSE_FIRST_RESPONSE = (
    "    tcp-response inspect-delay 1m\n"
    "    tcp-response content reject if { res.len gt 0 } !{ var(proc.lost) -m found }"
    " { int(1),set-var(proc.lost) -m found }\n")


def create_user(nodes):
    connect(nodes[0]).execute_command("ACL SETUSER app on >secret ~* +@all -@dangerous")


def start_haproxy(running, nodes, has_checks=True, extra=""):
    """Uses the manual's configuration with the nodes' HTTP ports. Returns its own port."""
    (port,) = running.ports(1)
    manual = (ROOT / "docs/using/libraries.md").read_text()
    text = re.search(r"```haproxy\n(.*?)    server ", manual, re.DOTALL)[1]
    text = text.replace("10.0.0.9:6379", f"{HOST}:{port}")
    text = text.replace("check port 12380", "check" if has_checks else "no-check")
    text += "".join(f"    server {node.name} {HOST}:{node.http_port}\n" for node in nodes)
    file = running.directory / f"haproxy-{port}.cfg"
    file.write_text(text + extra)
    haproxy = running._start(file.stem, ["haproxy", "-db", "-f", str(file)], port, 0)
    until(lambda: socket.create_connection((HOST, port)).close() is None, "HAProxy",
          ignoring=OSError, explain=haproxy.log_tail)
    return port


class Program:
    def __init__(self, running, library, port, mode, key):
        command = ([sys.executable, PROGRAMS / "upstash_python.py"] if library == "python"
                   else ["node", installed(PROGRAMS / "upstash.mjs"), library])
        url = f"http://{HOST}:{port}/-/commands"
        environment = {"PATH": os.environ["PATH"], "REDIS_URL": url,
                       "PYTHONPATH": f"{ROOT}/build/clients-upstash:{ROOT}/tests/compat",
                       "UPSTASH_REDIS_REST_URL": url, "UPSTASH_REDIS_REST_TOKEN": "app:secret"}
        self.library, self.output = library, running.directory / f"{library}.out"
        with self.output.open("w") as output:
            self.process = subprocess.Popen([*command, mode, key], env=environment,
                                            stdin=subprocess.PIPE, stdout=output)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def outcomes(self):
        return [json.loads(line) for line in self.output.read_text().split("\n")[:-1]]

    def values(self, kind):
        return [outcome[kind] for outcome in self.outcomes() if kind in outcome]

    def await_steps(self):
        target = len(self.values("done")) + STEPS
        until(lambda: self.process.poll() is not None or len(self.values("done")) >= target,
              f"the steps of {self.library}", explain=lambda: self.outcomes()[-3:], poll_s=0.1)
        equal(self.process.poll(), None, f"the exit status of {self.library}")

    def finish(self):
        self.process.stdin.close()
        self.process.stdin = None
        equal(self.process.wait(PATIENCE_S), 0, f"the exit status of {self.library}")


def through_a_kill():
    with doomed_leader() as nodes, contextlib.ExitStack() as stack:
        running = stack.enter_context(servers.Servers())
        create_user(nodes)
        port = start_haproxy(running, nodes)
        programs = [stack.enter_context(Program(running, library, port, "loop", library))
                    for library in LIBRARIES]
        for program in programs:
            program.await_steps()
            equal(program.values("error"), [], f"the errors of {program.library} before the kill")
        nodes[0].process.kill()
        nodes[0].process.wait()
        for program in programs:
            program.await_steps()
        for program in programs:
            program.finish()
        for program in programs:
            done = program.values("done")
            summary = f"{len(done)} steps"
            if program.library in WRITERS:
                stored = list(map(int, connect(nodes[1]).lrange(program.library, 0, -1)))
                equal(set(done) - set(stored), set(), f"the lost writes of {program.library}")
                summary += f", {len(stored) - len(set(stored))} repeated"
            errors = dict(collections.Counter(program.values("error")))
            print(f"upstash: kill: {program.library}: {summary}, errors: {errors}", flush=True)


def one_call(running, library, port, event, pattern, mode="once"):
    with Program(running, library, port, mode, f"{library}:{event}") as program:
        program.finish()
        outcome = json.dumps(program.outcomes())
    print(f"upstash: {event}: {library}: {outcome}", flush=True)
    if not re.search(pattern, outcome):
        raise Failure(f"{library}: {outcome} does not match {pattern}")


def after_a_lost_response():
    """Each library runs its command twice. The lock is then held, but not by any client."""
    with servers.Servers() as running:
        nodes = running.metastore(3)
        create_user(nodes)
        # This call stores the limiter's script, so that the lost response is not NOSCRIPT.
        one_call(running, "ratelimit", start_haproxy(running, nodes), "healthy", '"remaining": 4')
        for library, pattern in zip(LIBRARIES, ('"done": 2', '"done": 2', '"remaining": 3',
                                                '"done": false')):
            port = start_haproxy(running, nodes, extra=LOSE_FIRST_RESPONSE)
            one_call(running, library, port, "lost response", pattern)


def without_a_quorum():
    """HAProxy's checks are off, because they would keep the node's 503 from the libraries."""
    with servers.Servers() as running:
        node, *others = running.metastore(3, extra=("--request-timeout", "1000"))
        create_user([node])
        port = start_haproxy(running, [node], has_checks=False)
        for other in others:
            running.kill(other)
        for library in LIBRARIES:
            one_call(running, library, port, "no quorum", '"error": .*(CLUSTERDOWN|UNKNOWNOUTCOME)')
        one_call(running, "python", port, "no quorum for a transaction", '"error"', "transaction")
        node.process.send_signal(signal.SIGSTOP)
        try:
            one_call(running, "ratelimit", port, "no answer", '"success": true.*"timeout"')
        finally:
            running.kill(node)


CHECKS = {"upstash: " + check.__name__.replace("_", " "): reported(check)
          for check in (through_a_kill, after_a_lost_response, without_a_quorum)}
