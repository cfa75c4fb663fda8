"""go-redis and redis-py, with default options, write through faults and planned events.

Both libraries resend a write without telling the program. A writer therefore numbers its calls and
never repeats one, and later calls cannot hide what an earlier one did. By its style, call n runs:

  set              MSET key:n paid key:n-1 shipped. A late attempt leaves a key "paid" for good.
  push             RPUSH key n. The list records how often and in which order the calls ran.
  pipeline, multi  A read and two such pushes.
  enqueue, pop     RPUSH and BLPOP on one queue.

Each library's program takes one "configuration style key address..." argument per writer. Until its
input closes, it prints "writer ok number" or "writer error text" after each call.
"""

import collections
import contextlib
import functools
import itertools
import signal
import subprocess
import sys
import threading
import time
from dataclasses import dataclass, field

import failover_checks as failover
from checks import Failure, equal
from servers import HOST, ROOT, ask
from support.clients import connect
from support.shards import SLOTS, Sharded, tag_in
from support.waiting import PATIENCE_S, leader_of, until

sys.path.append(str(ROOT / "bench"))
import demo  # noqa: E402

PROGRAMS = {
    "go-redis": [ROOT / "build/clients-go/writers"],
    "redis-py": ["env", f"PYTHONPATH={ROOT}/build/clients-pip", sys.executable,
                 ROOT / "tests/clients/programs/python_writers.py"],
}
STYLES = ("set", "push", "pipeline", "multi")
CALLS_BETWEEN_EVENTS = 10  # of each writer
COLUMNS = ("acknowledged", "errors", "lost", "late", "doubled silently", "doubled with an error",
           "lost jobs")
# The columns that must be zero. A write that commits just as its node goes away may run twice.
NODE_AWAY = ("lost", "late")
NO_QUORUM = (*NODE_AWAY, "doubled silently")
PLANNED = (*NO_QUORUM, "doubled with an error", "lost jobs")


@dataclass
class Writer:
    library: str
    configuration: str
    style: str
    key: str
    nodes: list
    acknowledged: list = field(default_factory=list)
    errors: list = field(default_factory=list)

    def __str__(self):
        last_error = f" (last error: {self.errors[-1]})" if self.errors else ""
        return f"{self.library}, {self.configuration}, {self.style}{last_error}"

    def argument(self):
        addresses = (f"{HOST}:{node.port}" for node in self.nodes)
        return " ".join((self.configuration, self.style, self.key, *addresses))


def make_writers(configurations, styles):
    # With `cluster-slots even`, each node serves one of these tags.
    tags = itertools.cycle(tag_in(first, first + 1000) for first in (1000, 7000, 13000))
    writers = []
    for library, name, style in itertools.product(PROGRAMS, configurations, styles):
        key = writers[-1].key if style == "pop" else f"{next(tags)}{library}:{name}:{style}"
        writers.append(Writer(library, name, style, key, configurations[name]))
    return writers


@contextlib.contextmanager
def writing(library, all_writers):
    """Runs the library's writers. Each finishes its last call before the block ends."""
    writers = [writer for writer in all_writers if writer.library == library]

    def record(lines):
        for line in lines:
            index, outcome, detail = line.rstrip().split(" ", 2)
            if outcome == "ok":
                writers[int(index)].acknowledged.append(int(detail))
            else:
                writers[int(index)].errors.append(detail)

    with subprocess.Popen([*PROGRAMS[library], *(writer.argument() for writer in writers)],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        recorder = threading.Thread(target=record, args=(process.stdout,))
        recorder.start()
        try:
            yield
            process.stdin.close()
            equal(process.wait(PATIENCE_S), 0, f"the exit code of {library}")
        finally:
            process.kill()
            recorder.join()


def await_progress(writers):
    targets = [len(writer.acknowledged) + CALLS_BETWEEN_EVENTS for writer in writers]
    for writer, target in zip(writers, targets):
        until(lambda: len(writer.acknowledged) >= target, explain=lambda: f"{writer} is stuck")


def audit_list(applied, acknowledged):
    """A write is late if it ran after a newer one that was acknowledged."""
    newest = itertools.accumulate((n if n in acknowledged else 0 for n in applied), max)
    doubled = {n for n, times in collections.Counter(applied).items() if times > 1}
    return collections.Counter({
        "lost": len(acknowledged.difference(applied)),
        "late": sum(n < newer for n, newer in zip(applied, newest)),
        "doubled silently": len(doubled & acknowledged),
        "doubled with an error": len(doubled - acknowledged)})


def audit(client, writer, writers):
    """Compares the stored data with the writer's replies, and returns a count for each column."""
    def numbers(key):
        return [int(number) for number in client.lrange(key, 0, -1)]

    acknowledged, counts = set(writer.acknowledged), collections.Counter()
    if writer.style == "set":
        values = client.mget([f"{writer.key}:{n - 1}" for n in acknowledged])
        counts.update(lost=values.count(None), late=values.count(b"paid"))
    elif writer.style == "enqueue":
        (worker,) = (each for each in writers if (each.style, each.key) == ("pop", writer.key))
        counts = audit_list([*filter(None, worker.acknowledged), *numbers(writer.key)],
                            acknowledged)
        counts["lost jobs"] = counts.pop("lost")
    elif writer.style != "pop":
        counts = audit_list(numbers(writer.key), acknowledged)
        if writer.style != "push":
            counts |= audit_list(numbers(f"{writer.key}:second"), acknowledged)
    counts.update(acknowledged=len(writer.acknowledged), errors=len(writer.errors))
    return counts


class Group:
    """Three nodes, with clients in every configuration."""

    def __init__(self, running):
        self.running = running
        self.nodes = self.start()
        self.settle()
        leader = leader_of(self.nodes)
        self.followers = [node for node in self.nodes if node is not leader]
        # go-redis listens to one Sentinel, and would stay with a leader that hangs as its Sentinel.
        self.configurations = {"sentinel": self.followers, "cluster": self.nodes,
                               "leader": [leader], "follower": self.followers[:1]}

    def start(self):
        return self.running.metastore(3, extra=failover.OPTIONS)

    def settle(self):
        until(lambda: failover.agreed(self.nodes) and failover.all_are_up(self.nodes),
              ignoring=OSError)

    def client(self):
        return connect(leader_of(self.nodes))

    def hang(self, role, duration_s):
        nodes = self.followers if role == "both followers" else self.configurations[role]
        try:
            for node in nodes:
                node.process.send_signal(signal.SIGSTOP)
            time.sleep(duration_s)
        finally:
            for node in nodes:
                node.process.send_signal(signal.SIGCONT)

    def lose_leader_and_quorum(self, duration_s):
        """The remaining follower knows no leader, and keeps its clients."""
        (leader,) = self.configurations["leader"]
        self.running.stop(self.followers[1:])
        self.running.stop([leader])
        time.sleep(duration_s)
        for node in (leader, self.followers[1]):
            self.nodes[self.nodes.index(node)] = self.running.restart(node)

    def fail_over(self):
        leader = leader_of(self.nodes)
        until(lambda: ask(leader.port, "SENTINEL FAILOVER mymaster") == "+OK")
        until(lambda: leader_of(self.nodes) is not leader)

    def prefer_another_node(self):
        leader = leader_of(self.nodes)
        preferred = self.nodes[self.nodes.index(leader) - 1]
        connect(leader).config_set("replica-priority", 100)
        connect(preferred).config_set("replica-priority", 10)
        until(lambda: leader_of(self.nodes) is preferred)

    def restart(self, role):
        index = self.nodes.index(leader_of(self.nodes)) - (role == "follower")
        self.running.stop([self.nodes[index]])
        equal(self.nodes[index].process.returncode, 0, "the exit code after SIGTERM")
        self.nodes[index] = self.running.restart(self.nodes[index])


class RelayedGroup(Group):
    def start(self):
        deployment = self.running.with_raft(*failover.OPTIONS)
        self.network = deployment.network
        return deployment.nodes

    def partition(self, role, duration_s):
        """Clients still reach the node. What it sends to its peers arrives after the partition."""
        self.network.isolated_pid = self.configurations[role][0].pid
        time.sleep(duration_s)
        self.network.heal()

    def cut_all_links(self, duration_s):
        self.network.isolates_all = True
        time.sleep(duration_s)
        self.network.heal()


class Shards(Sharded):
    def __init__(self, running):
        super().__init__(running, shards=2, nodes=3)
        self.configurations = {"cluster": self.groups[0]}
        self.targets = itertools.cycle((1, 0))
        self.move(0, 0, 1)

    def settle(self):
        until(self.is_settled)

    def move_slots(self):
        """Moves all keys. Each shard keeps one slot, so that the clients keep its connections."""
        self.move(1, SLOTS - 2, next(self.targets))


# The columns that must be zero, the deployment, and its method with arguments.
EVENTS = {
    **{f"{role} hangs {seconds} s": (NODE_AWAY, Group, Group.hang, role, seconds)
       for role in ("leader", "follower") for seconds in (1.5, 8)},
    **{f"{role} partitioned 8 s": (NODE_AWAY, RelayedGroup, RelayedGroup.partition, role, 8)
       for role in ("leader", "follower")},
    "both followers hang 5 s": (NODE_AWAY, Group, Group.hang, "both followers", 5),
    "no quorum 5 s, all links cut": (NO_QUORUM, RelayedGroup, RelayedGroup.cut_all_links, 5),
    "no quorum 5 s, two nodes down": (NO_QUORUM, Group, Group.lose_leader_and_quorum, 5),
    "planned SENTINEL FAILOVER": (PLANNED, Group, Group.fail_over),
    "planned replica-priority": (PLANNED, Group, Group.prefer_another_node),
    "planned restart of the leader": (PLANNED, Group, Group.restart, "leader"),
    "planned restart of a follower": (PLANNED, Group, Group.restart, "follower"),
    "planned slot move": (PLANNED, Shards, Shards.move_slots),
}


@functools.cache
def print_heading_once():
    print(f"\n| Event | times | {' | '.join(COLUMNS)} |\n|---|{'---:|' * (len(COLUMNS) + 1)}")


def write_through(name, planned_events):
    forbidden, deploy, event, *arguments = EVENTS[name]
    times, queue = (planned_events, ("enqueue", "pop")) if forbidden == PLANNED else (1, ())
    with demo.Servers() as running:
        deployment = deploy(running)
        writers = make_writers(deployment.configurations, STYLES + queue)
        with writing("go-redis", writers), writing("redis-py", writers):
            await_progress(writers)
            for _ in range(times):
                event(deployment, *arguments)
                deployment.settle()
                await_progress(writers)
        client = deployment.client()
        counts = [audit(client, writer, writers) for writer in writers]
    total = sum(counts, collections.Counter())
    print_heading_once()
    print(f"| {name} | {times} |", *(f"{total[column]} |" for column in COLUMNS), flush=True)
    violations = [f"\n  {count[column]} {column}: {writer}" for column in forbidden
                  for writer, count in zip(writers, counts) if count[column]]
    if violations:
        raise Failure("".join(violations))
