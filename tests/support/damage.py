"""Flips bits in the state files of real nodes, and checks what their clients see meanwhile."""

import contextlib
import itertools
import os
import random
import time
from dataclasses import dataclass, field

import redis

from support.background import repeating
from support.clients import Client, info, pipeline, run
from support.waiting import leader_of, until
from support.web import readiness

# RocksDB stores the large values in blob files. Random bytes stay uncompressed.
VALUES = {f"{kind}:{n}": random.Random(f"{kind}{n}").randbytes(size)
          for kind, count, size in (("table", 300, 200), ("blob", 10, 20_000))
          for n in range(count)}
# Gone, or not serving yet.
AWAY = (redis.ConnectionError, OSError)
REFUSALS = ("CLUSTERDOWN", "UNKNOWNOUTCOME")
PACE_S = 0.005


def flush(node):
    """Leaves all acknowledged data in the node's files, and none in its caches."""
    assert pipeline(node, ["DBSIZE", "DEBUG RELOAD"])[1] == b"OK"


def fill(nodes):
    # RocksDB rewrites a table that has no older one below it, at a time that INFO does not show.
    # That would undo damage, so another table comes first.
    for values in ({"table:0": b"older"}, VALUES):
        assert run(nodes[0], "MSET", *itertools.chain(*values.items())) == b"OK"
        for node in nodes:
            flush(node)


def has_all_values(node):
    return run(node, "MGET", *VALUES) == list(VALUES.values())


def state_files(node, pattern="*"):
    return sorted(node.data.glob(f"db/0*/{pattern}"))


def flip(path, offset, bit=4):
    with open(path, "r+b") as file:
        (byte,) = os.pread(file.fileno(), 1, offset)
        os.pwrite(file.fileno(), bytes([byte ^ 1 << bit]), offset)


def place_of(key, paths):
    """The file and the offset of a part of the key's value."""
    found = ((path, path.read_bytes().find(VALUES[key][50:70])) for path in paths)
    return next(place for place in found if place[1] >= 0)


def damage_value(node, key):
    """Returns the damaged file. The node may still have the value in a cache."""
    flush(node)
    # A running compaction could have read the value already, and would replace the damaged file.
    until(lambda: info(node, "persistence")["engine_pending_compaction_bytes"] == 0)

    def attempt():
        path, offset = place_of(key, reversed(state_files(node, "0*")))
        flip(path, offset)
        return path

    # The inputs of a finished compaction are deleted a moment later.
    return until(attempt, ignoring=(FileNotFoundError, StopIteration))


def repairs(node):
    path = node.data / "REPAIRS"
    return len(path.read_text().split()) if path.exists() else 0


def await_repair(node, count=1):
    until(lambda: node.process.poll() is not None
          or (repairs(node) >= count and readiness(node) == 200),
          "the repair", ignoring=AWAY, explain=node.log_tail)
    assert node.process.poll() is None, node.log_tail()


def scrub(node):
    """Whether a whole scrub has found nothing."""
    with Client(node) as client:
        client("SCRUB START")
        until(lambda: b"scrub_in_progress:0" in client("INFO persistence"), "the scrub")
        return not (node.data / "DAMAGED").exists() and client("PING") == b"PONG"


class Writer:
    """Appends numbers to a list of its own through one node, and reads what the others wrote."""

    def __init__(self, node, writers):
        self.key, self.writers = f"list:{node.name}", writers
        self.client = Client(node, errors_as_text=True)
        self.numbers, self.random = itertools.count(), random.Random(node.name)
        self.places, self.times, self.length = {}, [], 0
        self.refusals, self.wrong = 0, []

    def ask(self, command, is_right):
        reply = self.client(*command)
        if isinstance(reply, str) and reply.startswith(REFUSALS):
            self.refusals += 1
        elif isinstance(reply, str) or not is_right(reply):
            self.wrong.append((command, reply))
        else:
            return reply
        return None

    def step(self):
        time.sleep(PACE_S)
        number = next(self.numbers)
        try:
            if length := self.ask(("RPUSH", self.key, number), lambda n: n > self.length):
                self.places[number], self.length = length - 1, length
                self.times.append(time.monotonic())
            other = self.random.choice(self.writers)
            acknowledged = other.length
            self.ask(("LLEN", other.key), lambda n: n >= acknowledged)
        except AWAY:
            self.client.close()

    def longest_pause_s(self, since):
        times = [since, *(at for at in self.times if at > since), time.monotonic()]
        return max(after - before for before, after in itertools.pairwise(times))


@dataclass
class Tally:
    repairs: int = 0
    harmless: int = 0  # flips in padding, or in a file that was deleted before it was read
    operator_steps: int = 0
    acknowledged: int = 0
    lost: int = 0
    wrong: int = 0
    refusals: int = 0
    # The longest wait of a good member's client in each round, by what the round has damaged.
    pauses_s: dict = field(default_factory=dict)


class Drill:
    """Three nodes without a supervisor, of which up to two are damaged at a time."""

    def __init__(self, servers, seed=1):
        self.servers, self.random, self.tally = servers, random.Random(seed), Tally()
        self.nodes = servers.metastore(
            3, extra=["--repairs-per-day", "1000", "--log-retain", "1mb", "--scrub-rate", "0"])
        fill(self.nodes)
        self.writers = []
        self.writers += [Writer(node, self.writers) for node in self.nodes]

    @contextlib.contextmanager
    def under_load(self):
        """Completes the tally at the end of the block."""
        with contextlib.ExitStack() as stack:
            for writer in self.writers:
                stack.enter_context(writer.client)
                stack.enter_context(repeating(writer.step))
            until(lambda: all(writer.length for writer in self.writers), "the first writes")
            yield self
        for writer in self.writers:
            self.count_writes(writer)
        self.tally.wrong += sum(not has_all_values(node) for node in self.nodes)
        self.tally.wrong += sum(info(node, "raft")["raft_state_differs"] for node in self.nodes)

    def count_writes(self, writer):
        lists = [list(map(int, run(node, "LRANGE", writer.key, 0, -1))) for node in self.nodes]
        self.tally.acknowledged += len(writer.places)
        self.tally.lost += sum(any(stored[place:place + 1] != [number] for stored in lists)
                               for number, place in writer.places.items())
        self.tally.wrong += len(writer.wrong) + len(lists[0]) - len(set(lists[0]))
        self.tally.refusals += writer.refusals

    def flip_anywhere(self, node):
        pattern = self.random.choice(["*.sst", "*.sst", "*.sst", "*.blob", "MANIFEST-*"])
        path = self.random.choice(state_files(node, pattern))
        flip(path, self.random.randrange(path.stat().st_size), self.random.randrange(8))
        return path

    def random_round(self):
        is_leader_alone = self.random.randrange(3) == 0
        victims = [leader_of(self.nodes)] if is_leader_alone else self.random.sample(self.nodes, 2)
        self.round(victims, self.random.choice(["read", "scrub"]), self.flip_anywhere)

    def round(self, victims, finder, damage):
        """Calls `damage` for each victim, and waits until all members are sound again."""
        leader, began = leader_of(self.nodes), time.monotonic()
        before = [repairs(node) for node in victims]
        logged = victims[0].output.stat().st_size
        for node in victims:
            flush(node)
        for node in victims:
            # A compaction may delete the file, or may have just created it.
            path = until(lambda: damage(node), ignoring=(FileNotFoundError, ValueError))
            with contextlib.suppress(*AWAY):
                # The last record of a MANIFEST passes for an incomplete one until another follows.
                if finder == "read" or path.name.startswith("MANIFEST"):
                    pipeline(node, ["SET flushed 1", "DEBUG RELOAD"])
                if finder == "read":
                    self.tally.wrong += not has_all_values(node)
                run(node, "SCRUB START")
        repaired = [self.await_soundness(*each) for each in zip(victims, before)]
        self.tally.repairs += sum(repaired)
        self.tally.harmless += len(repaired) - sum(repaired)
        if all(repaired):
            has_stopped = b"database failed" in victims[0].output.read_bytes()[logged:]
            kind = ("two members" if len(victims) > 1 else "a follower" if victims != [leader] else
                    f"the leader, found by a {'read' if has_stopped else 'scrub'}")
            good = next(writer for node, writer in zip(self.nodes, self.writers)
                        if all(node.name != victim.name for victim in victims))
            self.tally.pauses_s.setdefault(kind, []).append(good.longest_pause_s(began))

    def await_soundness(self, node, earlier_repairs):
        """Returns whether that took a repair."""
        index, clean_scrubs = self.nodes.index(node), 0

        def is_sound():
            nonlocal clean_scrubs
            node = self.nodes[index]
            if node.process.poll() is not None:
                print(f"{node.name} has exited:\n{node.log_tail()}", flush=True)
                self.tally.operator_steps += 1
                self.nodes[index] = self.servers.restart(node)
            elif repairs(node) > earlier_repairs:
                return readiness(node) == 200
            elif not (node.data / "DAMAGED").exists():
                clean_scrubs += scrub(node)
            return clean_scrubs == 2

        until(is_sound, f"the repair of {node.name}", ignoring=AWAY, explain=node.log_tail)
        return repairs(node) > earlier_repairs
