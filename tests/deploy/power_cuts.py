"""Cuts the power of a guest while its node writes, and checks what is on the disk after each cut.

Node 1 is the only voter, so every acknowledgement rests on its own sync. Node 2 is a learner on the
same disk. It runs only before the cuts that aim at a snapshot, and so has fallen behind the log.
A cut loses the guest's page cache. It does not model a disk's own cache or torn sectors.
"""

import argparse
import collections
import concurrent.futures
import pathlib
import random
import re
import socket
import sys
import tempfile
import time

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

import containers
import guest_files
from guest import Guest
from servers import metastore_binary
from support.programs import run
from support.waiting import until

KEYS_PER_WRITER = 48
# One writer for each size. The larger values are stored in blob files.
VALUE_BYTES = (20, 200, 2000, 16384, 49152)
TIMEOUT_S = 300
# A machine without power closes no connection. Probes get a reset from it after the next boot.
KEEPALIVE = {socket.TCP_KEEPIDLE: 1, socket.TCP_KEEPINTVL: 1, socket.TCP_KEEPCNT: 120}
# A cut counts for an activity that created a file at most this long before it.
RECENT_S = 0.3
# The lines of file_events.c by which each activity shows.
ACTIVITIES = {"flush": r"created rocksdb:high /data/1/.*\.sst",
              "compaction": r"created rocksdb:low /data/1/.*\.sst",
              "snapshot transfer": r"created .* /data/2/snapshot/in/",
              "snapshot install": r"created (?!metaStore |rocksdb:).* /data/2/db/",
              "backup": r"created .* /data/backups/.*/(files|backups)/"}
OPTIONS = ("--bind 0.0.0.0 --write-buffer 4mb --log-flush 4mb --log-retain 1mb --disk-reserve 16mb "
           "--request-timeout 120000")
KEPT_BACKUPS = 2
NODES = {1: "--cluster http://127.0.0.1:9021 --backup-dir /data/backups --backup-interval 4 "
            f"--backup-keep {KEPT_BACKUPS} --log-archive yes --log-archive-interval 1000",
         2: "--cluster http://127.0.0.1:9021,http://127.0.0.1:9022 --join yes --port 22380"}


class LostWrite(AssertionError):
    pass


def backups_in(text, prefix):
    """The time and the entry of each backup that follows `prefix`. They sort by age."""
    return [(taken, int(entry))
            for entry, taken in re.findall(prefix + r".*?entry (\d+), taken (\S+Z),", text)]


class Writer:
    """Counts its transactions in a key. The count determines the values of all its other keys."""

    def __init__(self, value_bytes):
        self.name = f"writer-{value_bytes}"
        self.value_bytes = value_bytes
        self.acknowledged = 0

    def key(self, number):
        return f"{self.name}:{number % KEYS_PER_WRITER}"

    def value(self, number):
        return random.Random(f"{self.name}:{number}").randbytes(self.value_bytes)

    def write(self, client):
        """Returns when the connection is lost."""
        try:
            while True:
                number = self.acknowledged + 1
                transaction = client.pipeline().set(self.key(number), self.value(number))
                assert transaction.incr(self.name).execute() == [True, number]
                self.acknowledged = number
        except redis.ConnectionError:
            pass

    def verify(self, client):
        """The one transaction that was in flight may have been applied, but only as a whole."""
        stored = int(client.get(self.name) or 0)
        if stored < self.acknowledged:
            raise LostWrite(f"{self.name} has {stored} of {self.acknowledged} acknowledged writes")
        assert stored <= self.acknowledged + 1, f"{self.name} has writes that were never sent"
        numbers = range(max(stored - KEYS_PER_WRITER, 0) + 1, stored + 1)
        for number, value in zip(numbers, client.mget([self.key(n) for n in numbers] or ["none"])):
            if value != self.value(number):
                raise LostWrite(f"{self.key(number)} lacks the value of write {number}")
        self.acknowledged = stored


class Console:
    """Follows the output of one boot."""

    def __init__(self, path):
        self.path = path
        self.lines_read = 0
        self.last_seen = {}

    def poll(self):
        lines = self.path.read_text(errors="replace").split("\n")[self.lines_read:-1]
        self.lines_read += len(lines)
        for activity, pattern in ACTIVITIES.items():
            if any(re.search(pattern, line) for line in lines):
                self.last_seen[activity] = time.monotonic()

    def follow(self, seconds, until=None):
        """Returns after `seconds`, or True when the activity `until` next creates a file."""
        start = time.monotonic()
        while time.monotonic() < start + seconds:
            time.sleep(0.01)
            self.poll()
            if self.last_seen.get(until, 0) > start:
                return True
        return False

    def recent(self):
        return [name for name, at in self.last_seen.items() if time.monotonic() - at < RECENT_S]


class Machine:
    """A guest with one data disk, and what its clients and its log have been promised."""

    def __init__(self, directory, files, file_system, skip_log_sync=False):
        disk = directory / "data.img"
        with disk.open("wb") as image:
            image.truncate(2 << 30)
        run(f"mkfs.{file_system}", "-q", disk)
        self.guest = Guest(directory, disks=[disk], files=files, memory_mb=768)
        self.file_system = file_system
        self.environment = "LD_PRELOAD=/file_events.so" + " SKIP_LOG_SYNC=1" * skip_log_sync
        self.writers = [Writer(size) for size in VALUE_BYTES]
        self.last_backup = None
        self.backups = 0

    def boot(self):
        self.guest.boot()
        self.guest.run(f"mkdir /data; mount -t {self.file_system} /dev/vda /data")

    def start(self, node):
        self.guest.run(f"{self.environment} metaStore --id {node} --data-dir /data/{node} "
                       f"{OPTIONS} {NODES[node]} >/dev/console 2>&1 &")

    def connect(self, node):
        client = redis.Redis(self.guest.address, 6378 + node, socket_timeout=TIMEOUT_S,
                             retry=Retry(NoBackoff(), 0), socket_keepalive=True,
                             socket_keepalive_options=KEEPALIVE)
        until(lambda: [client.get("none")], f"node {node}", ignoring=redis.RedisError,
              patience_s=TIMEOUT_S, poll_s=0.1)
        return client

    def found_cluster(self):
        self.boot()
        self.start(1)
        self.connect(1).execute_command("RAFT", "ADD", 2, "http://127.0.0.1:9022", "LEARNER")
        self.start(2)
        self.connect(2).shutdown()
        self.guest.run("sync")

    def write_until_cut(self, aim, rng):
        """Boots again, and returns the activities during or right after which the cut fell."""
        console = Console(self.guest.console)
        clients = [self.connect(1) for _ in self.writers]
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            writing = [pool.submit(w.write, client) for w, client in zip(self.writers, clients)]
            try:
                console.follow(rng.uniform(1, 4))
                if aim.startswith("snapshot"):
                    self.start(2)
                if aim in ACTIVITIES:
                    console.follow(60, until=aim)
                    console.follow(rng.uniform(0, RECENT_S * 0.9))
                stopped_early = any(future.done() for future in writing)
                activities = ["write", *console.recent()]
            finally:
                self.guest.cut_power()
                output = self.guest.console.rename(self.guest.console.with_name("before-cut.log"))
                self.boot()
            for future in writing:
                future.result()
        assert not stopped_early, "a writer lost its connection before the cut"
        reported = backups_in(output.read_text(errors="replace"), "stored a backup in ")
        self.backups += len(reported)
        self.last_backup = reported[-1] if reported else self.last_backup
        return activities

    def check_disk(self, nodes):
        for node in nodes:
            self.guest.run(f"metaStore check --data-dir /data/{node}")
        if self.last_backup:
            listed = self.guest.run("metaStore restore --list --from /data/backups")
            stored = backups_in(listed, "backup ")
            # A cut can fall between storing a backup and reporting it. Enough such backups
            # displace the last one that was reported.
            newer = [backup for backup in stored if backup > self.last_backup]
            assert self.last_backup in stored or len(newer) >= KEPT_BACKUPS, \
                f"no backup {self.last_backup} in:\n{listed}"
            self.guest.run("metaStore check --from /data/backups")

    def verify_writes(self, node):
        self.start(node)
        client = self.connect(node)
        for writer in self.writers:
            writer.verify(client)

    def acknowledged(self):
        return sum(writer.acknowledged for writer in self.writers)


def survive_cuts(machine, cuts, rng):
    """Returns the number of cuts for each activity."""
    counts = collections.Counter()
    aims = ["write", *ACTIVITIES]
    machine.found_cluster()
    for cut in range(cuts):
        start, aim = time.monotonic(), aims[cut % len(aims)]
        activities = machine.write_until_cut(aim, rng)
        counts.update(activities)
        machine.check_disk([1, 2] if aim.startswith("snapshot") else [1])
        machine.verify_writes(1)
        print(f"{machine.file_system} cut {cut + 1} ({', '.join(activities)}): clean, "
              f"{machine.acknowledged()} writes so far, {time.monotonic() - start:.0f} s",
              flush=True)
    machine.verify_writes(2)
    print(f"{machine.file_system}: {cuts} cuts, {machine.acknowledged()} writes, none lost, "
          f"{machine.backups} backups reported", flush=True)
    return counts


def lose_writes_without_sync(machine, rng):
    """A cut right after a flush can find everything on disk, so this allows for several."""
    machine.found_cluster()
    for cut in range(5):
        machine.write_until_cut("write", rng)
        code, output = machine.guest.attempt("metaStore check --data-dir /data/1")
        try:
            if code == 1:
                raise LostWrite(output.strip())
            machine.verify_writes(1)
        except LostWrite as loss:
            print(f"without the log's sync, cut {cut + 1} fails as it must: {loss}", flush=True)
            return
    sys.exit("a node that does not sync its log passed: this test cannot find a missing sync")


def guest_programs(directory):
    server, library = directory / "metaStore", directory / "file_events.so"
    run("strip", "-o", server, metastore_binary())
    run("gcc", "-shared", "-fPIC", "-O2", "-Wall", "-Werror", "-U_FORTIFY_SOURCE", "-o", library,
        pathlib.Path(__file__).with_name("file_events.c"))
    return {**guest_files.with_libraries(server, "/usr/bin/metaStore"), "/file_events.so": library}


def on_new_machine(test, file_system, skip_log_sync=False):
    """Keeps the disk and the console's output if the test fails."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="metastore-power-cuts-"))
    machine = Machine(directory, guest_programs(directory), file_system, skip_log_sync)
    try:
        result = test(machine)
    except BaseException:
        print(f"the disk and the console's output are in {directory}", file=sys.stderr)
        raise
    finally:
        machine.guest.cut_power()
    run("rm", "-r", directory)
    return result


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--cuts", type=int, default=25, help="for each file system")
    parser.add_argument("--file-systems", nargs="+", default=["ext4", "xfs"])
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32),
                        help="of the delays; the guest's timing still varies")
    args = parser.parse_args()
    guest_files.kernel()
    containers.enter_private_network()
    print(f"seed {args.seed}", flush=True)
    rng = random.Random(args.seed)
    on_new_machine(lambda machine: lose_writes_without_sync(machine, rng), args.file_systems[0],
                   skip_log_sync=True)
    counts = collections.Counter()
    for file_system in args.file_systems:
        counts += on_new_machine(lambda machine: survive_cuts(machine, args.cuts, rng), file_system)
    print("cuts during or right after each activity:",
          ", ".join(f"{name} {counts[name]}" for name in ["write", *ACTIVITIES]), flush=True)
    missed = [name for name in ACTIVITIES if not counts[name]]
    if missed:
        sys.exit(f"no cut fell during: {', '.join(missed)}; raise --cuts")


if __name__ == "__main__":
    main()
