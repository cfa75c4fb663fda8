"""Runs all client libraries at once against one cluster, through one event after another.

It fails if metaStore loses an acknowledged write, or leaves a client stuck or silent that recovers
in the recorded run on Redis. tests/README.md defines the events and the figures.
"""

import argparse
import collections
import contextlib
import itertools
import shutil
import signal
import sys
import time

import redis

import deployments
import manual
import network
import programs
import results
import servers
from libraries import EVENTS, LIBRARIES, MODES
from support import private_network
from support.background import repeating
from support.waiting import until

# A fault lasts until all clients work again. Writes get more time than subscriptions.
MIN_FAULT_S, SILENT_AFTER_S, STUCK_AFTER_S = 4, 12, 25
# A client works if it has written to both keys, and received a message, within this time.
RECENT_S = 1
# After the cluster is whole again, a program that needs longer to recover is restarted.
RECOVERY_S = 10
START_S = 90
RESTART_INTERVAL_S = 2
PUBLISH_INTERVAL_S = 0.2


@contextlib.contextmanager
def killed(deployment, node):
    node.kill()
    yield
    node.start()


@contextlib.contextmanager
def hung(deployment, node):
    node.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.signal(signal.SIGCONT)


def cut_off(deployment, node):
    return network.cut_off(node.host, [other.host for other in deployment.reachable()])


@contextlib.contextmanager
def transferred(deployment, _):
    deployment.transfer()
    yield


@contextlib.contextmanager
def restarted(deployment, leader):
    for node in sorted(deployment.nodes, key=lambda node: node is not leader):
        deployment.prepare_stop(node)
        node.stop()
        node.start()
        deployment.settle()
        time.sleep(RESTART_INTERVAL_S)
    yield


FAULTS = {"kill": killed, "kill-follower": killed, "hang": hung, "cut": cut_off}
PLANNED = {"transfer": transferred, "restart": restarted}


class Run:
    """The programs on one deployment."""

    def __init__(self, deployment, names):
        self.deployment = deployment
        self.programs = programs.start_all(names, deployment)
        self.lost = collections.defaultdict(set)  # the numbers that were counted, by client

    def clients(self):
        return [client for program in self.programs for client in program.clients.values()]

    def publish(self):
        with contextlib.suppress(redis.RedisError, OSError):
            if leader := self.deployment.leader():
                leader.client.publish(programs.CHANNEL, time.monotonic())
        time.sleep(PUBLISH_INTERVAL_S)

    def await_clients(self, since, deadline, works=programs.Client.works_since):
        """Returns the clients that do not work by the deadline."""
        while True:
            recently = max(since, time.monotonic() - RECENT_S)
            idle = [client for client in self.clients() if not works(client, recently)]
            if not idle or time.monotonic() > deadline:
                return idle
            time.sleep(0.1)

    def make_all_work(self, patience_s):
        """Restarts the programs that do not, so that an event is not blamed for an earlier one."""
        idle = self.await_clients(time.monotonic(), time.monotonic() + patience_s)
        for program in self.programs:
            if set(idle) & set(program.clients.values()):
                print(f"restarting the {program.label} program")
                program.stop()
                for name, tag in itertools.product(program.names, programs.TAGS):
                    self.deployment.on_key("DEL", tag + name)
                program.start()
        now = time.monotonic()
        for program in self.programs:
            for client in program.clients.values():
                until(lambda: client.works_since(now), f"{client.name} to write and to listen",
                      patience_s=START_S, poll_s=0.1,
                      explain=lambda: f"{client.writes[-1:]}\n{program.log.read_text()[-3000:]}")

    def measure(self, event):
        deployment = self.deployment
        node = deployment.follower() if event == "kill-follower" else deployment.await_leader()
        with deployment.gathering_on(node):
            self.make_all_work(RECOVERY_S)
        cells = {client: results.Cell(deployment.mode, event, client.name)
                 for client in self.clients()}
        start = time.monotonic()
        node.is_faulty = event in FAULTS
        with (FAULTS | PLANNED)[event](deployment, node):
            since = time.monotonic()
            deployment.await_leader()
            time.sleep(max(0, since + MIN_FAULT_S - time.monotonic()))
            self.await_clients(since, since + SILENT_AFTER_S)
            self.await_clients(since, since + STUCK_AFTER_S, programs.Client.writes_since)
            end = time.monotonic()
            for client, cell in cells.items():
                cell.pause_s = round(pause_of(client.writes, start, end), 1)
                cell.stuck = int(not client.writes_since(end - 3 * RECENT_S))
                cell.silent = int(client.heard_until < max(since, end - 3 * RECENT_S))
        node.is_faulty = False
        deployment.settle()
        if deployment.mode == "address":
            deployment.await_balancer()
        whole = time.monotonic()
        self.await_clients(whole, whole + RECOVERY_S)
        for client, cell in cells.items():
            cell.stuck |= not client.writes_since(whole)
            cell.silent = 2 if client.heard_until < whole else cell.silent
            errors = self.audit(client, cell, start)
            yield cell, errors

    def audit(self, client, cell, start):
        """Counts what happened to the writes since `start`, and returns the errors."""
        writes = list(client.writes)
        first = max(write.number for write in writes if write.at < start)
        errors = [write for write in writes if write.error and write.at > start]
        lists = [list(map(int, self.deployment.on_key("LRANGE", tag + client.name, 0, -1)))
                 for tag in programs.TAGS]
        lost = {write.number for write in writes if not write.error}.difference(*lists)
        cell.failed, cell.lost = len(errors), len(lost - self.lost[client])
        self.lost[client] |= lost
        for numbers in lists:
            recent = [number for number in numbers if number > first]
            cell.doubled += len(recent) - len(set(recent))
            cell.late += sum(number < newest for number, newest
                             in zip(recent, itertools.accumulate(recent, max)))
        return [f"at {write.at - start:.1f} s: {write.error[:200]}" for write in errors]


def pause_of(writes, start, end):
    """The longest time for which a key took no write."""
    pauses = []
    for parity in range(len(programs.TAGS)):
        own = [write for write in writes if write.number % 2 == parity and write.at < end]
        times = [write.at for write in own if not write.error]
        times = [max(at for at in times if at < start), *(at for at in times if at >= start), end]
        pauses += [after - before for before, after in itertools.pairwise(times)]
    return max(pauses)


def run_mode(kind, mode, options):
    names = [name for name in options.libraries
             if mode != "sentinel" or LIBRARIES[name].has_sentinel]
    with contextlib.ExitStack() as stack:
        hosts = stack.enter_context(network.hosts(kind.host_count(mode)))
        running = stack.enter_context(servers.Servers())
        if options.logs:
            stack.callback(shutil.copytree, running.directory, f"{options.logs}/{mode}",
                           dirs_exist_ok=True, ignore=lambda _, files: [
                               file for file in files if not file.endswith(".log")])
        run = Run(kind(running, hosts, mode), names)
        for program in run.programs:
            stack.callback(program.stop)
        stack.enter_context(repeating(run.publish))
        run.make_all_work(START_S)
        for event in options.events:
            print(f"{kind.name}, {MODES[mode]}: {EVENTS[event]}")
            yield from run.measure(event)


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", choices=("metastore", "redis"), default="metastore")
    for name, choices in (("libraries", LIBRARIES), ("modes", MODES), ("events", EVENTS)):
        parser.add_argument(f"--{name}", nargs="+", choices=choices, default=list(choices))
    parser.add_argument("--record", action="store_true",
                        help="store the cells in results/, and rewrite the manual's tables")
    parser.add_argument("--logs", metavar="DIRECTORY", help="keep the logs there")
    return parser.parse_args()


def main():
    options = parse_arguments()
    if not private_network.enter():
        sys.exit("The matrix needs network namespaces, which this system does not allow.")
    servers.end_on_signals()
    sys.stdout.reconfigure(line_buffering=True)
    is_control = options.server == "redis"
    kind = deployments.Redis if is_control else deployments.MetaStore
    controls, failures, misses = results.load("Redis"), [], []
    for mode in options.modes:
        if is_control and mode == "shards":
            continue
        for cell, errors in run_mode(kind, mode, options):
            if options.record:
                results.record(kind.name, [cell])
            control = results.control_of(cell, controls)
            beside = "" if is_control else f"Redis: {control}"
            print(f"  {cell.library:20} {cell!s:40} {beside}", *errors[:2], sep="\n      ")
            if not is_control:
                name = ", ".join(cell.key)
                failures += [f"FAILED {name}: {text}" for text in results.faults(cell, control)]
                misses += [f"MISSED {name}: {text}" for text in results.misses(cell, control)]
    if options.record:
        manual.rewrite()
    print(*misses, *failures, f"{len(failures)} failures, {len(misses)} missed targets", sep="\n")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
