"""Three nodes run BullMQ and ONCE transactions through SCRIPT KILLs, a leader kill and restarts.

Every counter must end exactly right, every acknowledged job must complete, `metaStore check` must
be clean, and no node may log a sanitizer report. Run it through `make killed-transactions-test`.
"""

import argparse
import contextlib
import itertools
import os
import pathlib
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import redis

import node_checks
from checks import Failure, equal, output_of
from servers import HOST, Servers, end_on_signals, metastore_binary
from support.clients import Client, transaction
from support.waiting import leader_of, until

JOBS_PROGRAM = pathlib.Path(__file__).parent / "programs/steady_jobs.js"
# Only ends a hung run. A server with sanitizers is several times slower.
PATIENCE_S = 300
OPTIONS = ("--once-retention", "86400")
FAILOVER_ERRORS = ("CLUSTERDOWN", "UNKNOWNOUTCOME", "LOADING")
SANITIZER_REPORT = re.compile(r"^.*(\w+Sanitizer|runtime error:).*$", re.M)
# The jobs, and the transactions of each writer, that must complete between two faults.
WORK_PER_FAULT = 30
ACCOUNTS = [f"account:{n}" for n in range(200)]  # their tokens fill several chunks

# UNION is slow only while the key "ballast" exists, so a retry can repeat it exactly.
BALLAST_MEMBERS = 20_000
UNION = ("ZUNIONSTORE", "union", 50_000, *["ballast"] * 50_000)
# INFO names a transaction after the command at which it became long. BullMQ runs only scripts.
SLOW_NAMES = ("zunionstore", "incr", "once")
# A short transaction of a writer does not run this long on all nodes at once.
SLOW_MS = 300


def counters_of(writer):
    return [f"counter:{writer}:{n}" for n in range(3)]


def increments(token, keys):
    return [("ONCE", f"{token}:{key}", "INCR", key) for key in keys]


def guarded_increments(token, keys):
    return [("ONCE", token), *(("INCR", key) for key in keys)]


def slow_transactions():
    """Yields the commands of a transaction, and the accounts that it increments."""
    for number in itertools.count():
        token = f"slow{number}"
        yield [*increments(f"{token}a", ACCOUNTS[:1]), UNION], ACCOUNTS[:1]
        yield [*increments(f"{token}b", ACCOUNTS), UNION], ACCOUNTS
        yield [*guarded_increments(f"{token}c", ACCOUNTS), UNION], ACCOUNTS
        yield [*increments(f"{token}d", ACCOUNTS[:9]), ("ONCE", token, *UNION)], ACCOUNTS[:9]


@contextlib.contextmanager
def sent(node, commands):
    """Sends the commands, and yields a function that returns the last reply or raises an error."""
    with Client(node, PATIENCE_S) as client:
        client.send_all(commands)
        yield lambda: [client.read() for _ in commands][-1]


def counts_in(replies):
    """The replies of a transaction's commands, without that of its guard."""
    return [reply for reply in replies if reply != b"OK"]


class Run:
    def __init__(self, running, nodes):
        self.running, self.nodes = running, nodes
        self.turns = itertools.count()
        self.ending = threading.Event()
        self.slow = slow_transactions()
        self.balances = dict.fromkeys(ACCOUNTS, 0)
        self.acknowledged = []  # the commands and replies of the retried transactions
        self.written = [0] * len(nodes)  # by each writer
        self.writers, self.jobs = [], None

    def next_node(self):
        return self.nodes[next(self.turns) % len(self.nodes)]

    def call(self, *commands, node=None):
        """Returns the last reply. After a failover, it sends all the commands again."""
        def attempt():
            if self.ending.is_set():
                raise Failure("the run has ended")
            try:
                with sent(node or self.next_node(), commands) as reply:
                    return [reply()]
            except redis.ResponseError as error:
                if not any(name in str(error) for name in FAILOVER_ERRORS):
                    raise
                raise redis.ConnectionError(error) from error

        return until(attempt, ignoring=redis.ConnectionError, patience_s=PATIENCE_S)[0]

    def write(self, writer, done):
        keys = counters_of(writer)
        while not done.wait(0.01):
            count = self.written[writer] + 1
            form = increments if count % 2 else guarded_increments
            replies = self.call(*transaction(*form(f"writer{writer}:{count}", keys)))
            equal(counts_in(replies), [count] * len(keys), f"the counters of writer {writer}")
            self.written[writer] = count

    def assert_alive(self):
        for node in self.nodes:
            equal(node.process.poll(), None, f"the exit code of {node.name}")
        equal(self.jobs.poll(), None, "the exit code of BullMQ")
        for writer in self.writers:
            if writer.done():
                writer.result()

    def await_work(self):
        def progress():
            self.assert_alive()
            return [self.call(("ZCARD", "bull:steady:completed")), *self.written]

        before = progress()
        until(lambda: all(now >= then + WORK_PER_FAULT for now, then in zip(progress(), before)),
              explain=lambda: f"jobs and transactions went from {before} to {progress()}",
              patience_s=PATIENCE_S)

    def await_slow_command(self):
        def is_held(node):
            with redis.Redis(HOST, node.port, socket_timeout=PATIENCE_S) as client:
                info = client.info("scripts")
            return info.get("running_script") in SLOW_NAMES and info["running_script_ms"] > SLOW_MS

        until(lambda: self.assert_alive() or all(map(is_held, self.nodes)), patience_s=PATIENCE_S)

    def kill_and_retry(self, meanwhile=None):
        """Kills a slow transaction, after the fault `meanwhile`, and sends it again."""
        commands, accounts = next(self.slow)
        self.call(("ZADD", "ballast", *(word for n in range(BALLAST_MEMBERS) for word in (n, n))))
        leader = leader_of(self.nodes)
        # The caller must outlive a fault to see the outcome.
        caller = next(node for node in iter(self.next_node, None)
                      if not meanwhile or node is not leader)
        with sent(caller, transaction(*commands)) as reply:
            self.await_slow_command()
            if meanwhile:
                meanwhile(leader)
            equal(self.call(("SCRIPT", "KILL"), node=caller), b"OK", "SCRIPT KILL")
            try:
                raise Failure(f"the transaction was not killed: {reply()}")
            except redis.ResponseError as error:
                if not re.search("Script killed" + "|UNKNOWNOUTCOME" * bool(meanwhile), str(error)):
                    raise
        self.call(("DEL", "ballast"))
        self.assert_balances("after a killed transaction")

        replies = self.call(*transaction(*commands))
        for account in accounts:
            self.balances[account] += 1
        equal(counts_in(replies), [*(self.balances[account] for account in accounts), 0],
              "the replies to the retry of a killed transaction")
        self.assert_balances("after the retry of a killed transaction")
        self.acknowledged.append((commands, replies))

    def assert_balances(self, when):
        for node in self.nodes:
            values = self.call(("MGET", *ACCOUNTS), node=node)
            equal([int(value or 0) for value in values], list(self.balances.values()),
                  f"the balances on {node.name} {when}")

    def kill_leader(self, leader):
        self.running.kill(leader)
        leader_of([node for node in self.nodes if node is not leader])
        self.nodes[self.nodes.index(leader)] = self.running.restart(leader)

    def stop_all(self):
        for node in self.nodes:
            node.process.terminate()
        for node in self.nodes:
            equal(node.process.wait(PATIENCE_S), 0, f"the exit code of {node.name}")

    def kill_all(self):
        for node in self.nodes:
            self.running.kill(node)

    def restart_all(self, end):
        end()
        self.nodes[:] = [self.running.restart(node) for node in self.nodes]

    def inject_faults(self, kills):
        faults = {"a leader kill during a slow transaction":
                  lambda: self.kill_and_retry(meanwhile=self.kill_leader),
                  "a restart of all nodes": lambda: self.restart_all(self.stop_all),
                  "a crash of all nodes": lambda: self.restart_all(self.kill_all)}
        for name, fault in faults.items():
            for step in [self.kill_and_retry] * kills + [fault]:
                self.await_work()
                step()
            print(f"passed {kills} SCRIPT KILLs and {name}", flush=True)
        self.await_work()

    def run(self, kills):
        command = ["node", JOBS_PROGRAM, *(str(node.port) for node in self.nodes)]
        done = threading.Event()
        with contextlib.ExitStack() as stack:
            self.jobs = stack.enter_context(subprocess.Popen(
                command, stdin=subprocess.PIPE,
                env={**os.environ, "NODE_PATH": str(node_checks.MODULES)}))
            pool = stack.enter_context(ThreadPoolExecutor(len(self.written)))
            # After a failure, a slow command may still hold the writers' requests.
            stack.callback(lambda: [node.process.kill() for node in self.nodes])
            stack.callback(self.jobs.kill)
            stack.callback(self.ending.set)
            self.writers = [pool.submit(self.write, n, done) for n in range(len(self.written))]
            self.inject_faults(kills)
            done.set()
            self.jobs.stdin.close()
            for writer in self.writers:
                writer.result()
            equal(self.jobs.wait(PATIENCE_S), 0, "the exit code of BullMQ")
            self.assert_nothing_is_lost()
            self.stop_all()
        for node in self.nodes:
            output_of([metastore_binary(), "check", "--data-dir", node.data], timeout_s=PATIENCE_S)

    def assert_nothing_is_lost(self):
        for commands, replies in self.acknowledged:
            equal(self.call(*transaction(*commands)), replies, "the stored replies")
        self.assert_balances("at the end")
        for node in self.nodes:
            for writer, count in enumerate(self.written):
                equal(self.call(("MGET", *counters_of(writer)), node=node), [b"%d" % count] * 3,
                      f"the counters of writer {writer} on {node.name}")
            if re.search(rb"raft_state_differs:[^0\r]", self.call(("INFO", "raft"), node=node)):
                raise Failure(f"{node.name} reports that the replicas differ")


def assert_no_sanitizer_report(nodes):
    for node in nodes:
        log = node.output.read_text(errors="replace")
        if report := SANITIZER_REPORT.search(log):
            raise Failure(f"{node.name} has a sanitizer report:\n{log[report.start():][:8000]}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kills", type=int, default=4, help="SCRIPT KILLs before each other fault")
    options = parser.parse_args()
    if reason := node_checks.why_not_installed():
        raise SystemExit(f"BullMQ is missing: {reason}")
    with Servers() as running:
        run = Run(running, running.metastore(3, "node", OPTIONS))
        try:
            run.run(options.kills)
        except Exception:
            for node in run.nodes:
                print(f"--- {node.name}\n{node.log_tail()}")
            raise
        finally:
            assert_no_sanitizer_report(run.nodes)
    print(f"{len(run.acknowledged)} killed and {sum(run.written)} other transactions ran once each")


if __name__ == "__main__":
    end_on_signals()
    main()
