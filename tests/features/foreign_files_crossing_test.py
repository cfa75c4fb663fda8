"""Crosses every name of a data directory with every foreign thing and every action that removes.

A cell is named ACTION/KIND/NAME. It passes if the foreign thing is unchanged afterwards, and the
action has either succeeded, or needs that path and has named it. The names that an action does not
need share a run, which is split if the action fails.

CELLS selects cells by a regular expression, or is `all`; without it, SEED selects a sample of the
runs. WORKERS runs execute at a time, and PATIENCE is the longest wait in seconds.
"""

import collections
import concurrent.futures
import contextlib
import os
import random
import re
import shutil
import signal
import subprocess
import time
import unittest
from dataclasses import dataclass

from backup_support import url
from servers import HOST, Servers, end_on_signals
from support import waiting
from support.clients import info, pipeline, run
from support.damage import AWAY, flip, flush, state_files
from support.layout import PARTS
from support.nodes import flag, launch, stopped
from support.programs import checked_tool, command_line, tool
from support.web import readiness

SAMPLE_RUNS = 40
PATIENCE_S = float(os.environ.get("PATIENCE", waiting.PATIENCE_S))
# A node that has named a path and keeps running has this long to succeed, or to do harm.
GRACE_S = 2
TEXT = b"Dear colleague, please keep this file.\n"
VALUE = random.Random(0).randbytes(100_000)

ASIDE = "damaged-1700000000000"
# Our folders, each with the subfolder that holds RocksDB's files, if it has one.
FOLDERS = {"db": "000001", "raft": "", "search": "", "backup": "db/000001",
           "backup.new": "db/000001", "backup.old": "db/000001", "repair": "db/000001",
           "backup.tmp": "metastore-Ab12Cd/db", "scrub.tmp": "db", "snapshot": "",
           "snapshot/in": "", "snapshot/out": "4294967297", ASIDE: "db/000001"}
TABLE = [ASIDE if part.name == "damaged-" else part.name for part in PARTS]
DRAFTS = [f"{name}.tmp" for name in TABLE if name not in FOLDERS]
NAMES = [*TABLE, "snapshot", *DRAFTS]
# These get a second shared run, because a foreign thing at another name would shield them.
SHIELDED = {"snapshot", "backup.old", *DRAFTS}
KINDS = ("file", "folder", "file-link", "folder-link", "inside", "inside-state")
# The target of a link has names that a node would take for its own if it followed the link. It
# does follow one at `snapshot`, which must be on the volume of the state.
LINKED_FILES = ("notes.txt", "1", "CURRENT", "000007.sst", "db/CURRENT", "db/000001/000007.sst")

MEMBER = ("db", "raft", "IDENTITY")
START = (*MEMBER, "LOCK")


@dataclass(frozen=True)
class Action:
    needs: tuple = ()  # It may fail for these names.
    in_use: tuple = MEMBER  # A foreign thing can only be inside these.


ACTIONS = {
    "first-start": Action(START, in_use=()),
    "restart": Action(("LOCK",)),
    "save": Action(("backup", "backup.new", "backup.old"), START),
    "download": Action(("backup.tmp",), START),
    "scheduled-backup": Action(("LOCK", "backup.tmp")),
    "scrub": Action(("scrub.tmp", "SCRUB"), START),
    "search": Action(("search",), START),
    "usage": Action(("USAGE", "USAGE.tmp"), START),
    "declared-users": Action(("DECLARED_USERS",), START),
    "revoked": Action(("REVOKED",), START),
    "send-snapshot": Action(("snapshot", "snapshot/out"), START),
    "receive-snapshot": Action(("snapshot", "snapshot/in"), START),
    "repair": Action(("LOCK", "DAMAGED", "REPAIRS", "repair", "snapshot", "snapshot/in")),
    "replacement": Action(("LOCK", "REPLACING", "REPAIRS")),
    "discard": Action(START),
    "failed-restore": Action(in_use=("db",)),
    "failed-restore-from": Action((*START, "RESTORING", "RESTORED"), in_use=()),
    "interrupted-restore-from": Action(START, in_use=("db", "RESTORING")),
    "new-cluster": Action(("LOCK", "NEW_CLUSTER")),
}


def applies(action, kind, name):
    if kind.startswith("inside"):
        return name in FOLDERS and (kind == "inside" or FOLDERS[name] != "")
    return name not in ACTIONS[action].in_use


def runs_of(pattern):
    """The action, the kind and the names of each run that has a matching cell."""
    runs = collections.defaultdict(list)
    for action in ACTIONS:
        for kind in KINDS:
            for name in NAMES:
                if applies(action, kind, name) and re.search(pattern, f"{action}/{kind}/{name}"):
                    group = name if name in ACTIONS[action].needs else name in SHIELDED
                    runs[action, kind, group].append(name)
    return [(action, kind, names) for (action, kind, _), names in runs.items()]


def content_of(path):
    """A link's target, a file's bytes, a folder's entries, or None."""
    if path.is_symlink():
        return os.readlink(path)
    if path.is_dir():
        return {entry.name: content_of(entry) for entry in path.iterdir()}
    return path.read_bytes() if path.exists() else None


class ForeignThing:
    """Takes the place of whatever the node has at that name, or goes inside it."""

    def __init__(self, data, name, kind, outside):
        self.data, self.path, self.contents = data, data / name, {}
        if not kind.startswith("inside"):
            shutil.rmtree(self.path, ignore_errors=True)
            self.path.unlink(missing_ok=True)
        files = {"file": [self.path], "file-link": [outside],
                 "folder": [self.path / "notes.txt", self.path / "drafts/letter.txt"],
                 "folder-link": [outside / file for file in LINKED_FILES],
                 "inside": [self.path / "notes.txt"],
                 "inside-state": [self.path / FOLDERS.get(name, "") / "notes.txt"]}[kind]
        for file in files:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(TEXT)
        if kind.endswith("link"):
            self.path.parent.mkdir(parents=True, exist_ok=True)
            self.path.symlink_to(outside)
            # Behind a link at `snapshot`, the node may add its own folders beside the files.
            files = [self.path, *(files if name == "snapshot" else [outside])]
        self.contents = {file: content_of(file) for file in files}
        self.may_move = name in ("db", "raft") and kind.startswith("inside")

    def places_of(self, path):
        asides = self.data.glob("damaged-*") if self.may_move else ()
        return [path, *(aside / path.relative_to(self.data) for aside in asides)]

    def harm(self):
        """What has happened to it, or an empty text."""
        for path, content in self.contents.items():
            if content not in map(content_of, self.places_of(path)):
                fate = "is gone" if content_of(path) is None else "has changed"
                return f"{path.relative_to(self.data.parent)} {fate}"
        return ""

    def is_named_in(self, text):
        return bool(re.search(re.escape(str(self.path)) + r"(?![\w-]|\.\w)", text))


class Failed(Exception):
    """The action has not succeeded."""


class Run:
    """Has a method for each action, which calls `plant` once. `node` gets the foreign things."""

    def __init__(self, servers, action, kind, names):
        self.servers, self.action, self.kind, self.names = servers, action, kind, names
        self.is_needed = names[0] in ACTIONS[action].needs
        self.node, self.things = None, {}
        self.logged_bytes, self.errors = 0, ""
        self.must_serve = False  # even if the action fails

    def plant(self, data=None):
        data = data or self.node.data
        if self.node:
            self.logged_bytes = self.node.output.stat().st_size
        for number, name in enumerate(self.names):
            outside = self.servers.directory / f"outside-{number}"
            self.things[name] = ForeignThing(data, name, self.kind, outside)

    def plant_while_running(self, must_serve=True):
        def attempt():
            with stopped(self.node, wait=True):
                if any((self.node.data / draft).exists() for draft in DRAFTS):
                    return False
                self.plant()
                return True

        waiting.until(attempt, "a moment between the node's writes")
        self.must_serve = must_serve

    def output(self):
        """The log and the errors since the foreign things are there."""
        log = self.node.output.read_bytes()[self.logged_bytes:] if self.node else b""
        return log.decode(errors="replace") + self.errors

    def is_excused(self):
        return self.is_needed and any(
            thing.is_named_in(self.output()) for thing in self.things.values())

    def until(self, condition, what):
        named_at = None

        def check():
            nonlocal named_at
            if self.node.process.poll() is not None:
                raise Failed(f"the node has exited with {self.node.process.returncode}")
            if named_at is None and self.is_excused():
                named_at = time.monotonic()
            if named_at and time.monotonic() > named_at + GRACE_S:
                raise Failed(f"waited in vain for {what}")
            return condition()

        waiting.until(check, what, ignoring=AWAY, patience_s=PATIENCE_S, poll_s=0.03)

    def require(self, is_true, error):
        if not is_true:
            self.errors += f"{error}\n"
            raise Failed("it reports an error")

    def run_tool(self, *arguments):
        code, output = tool(*arguments, timeout_s=PATIENCE_S)
        self.require(code == 0, output)

    def peer_url(self):
        return f"http://{HOST}:{self.servers.ports(1)[0]}"

    def start(self, *options, count=1):
        """Returns the leader and the followers, of which the last becomes `node`."""
        nodes = waiting.by_role(self.servers.metastore(count, extra=list(map(str, options))))
        self.node = nodes[-1]
        assert run(self.node, "SET kept", VALUE) == b"OK"
        return nodes

    def launch(self, *options):
        self.node = launch(self.servers, "node", "--cluster", self.peer_url(), *options)

    def relaunch(self, node, *options):
        return self.servers._start(node.name, [*node.command, *options], node.port, node.http_port)

    def await_log(self, text):
        self.until(lambda: text in self.output(), repr(text))

    def await_write(self):
        self.until(lambda: run(self.node, "SET written 1") == b"OK", "a write")

    def await_data(self):
        self.until(lambda: readiness(self.node) == 200 and run(self.node, "GET kept") == VALUE,
                   "the data")

    def has_stored(self, name, part=b""):
        content = content_of(self.node.data / name)
        return isinstance(content, bytes) and content not in (b"", TEXT) and part in content

    def first_start(self):
        self.plant(self.servers.directory / "node")
        self.launch()
        self.await_write()

    def restart(self):
        self.start()
        assert run(self.node, "SAVE") == b"OK"
        self.servers.stop([self.node])
        self.plant()
        self.node = self.relaunch(self.node)
        self.await_data()

    def save(self):
        self.start()
        assert run(self.node, "SAVE") == b"OK"
        self.plant_while_running()
        for reply in [run(self.node, "SAVE") for _ in range(2)]:
            self.require(reply == b"OK", reply)
        self.require(self.has_stored("backup/BACKUP"), "SAVE has left no backup")

    def download(self):
        self.start()
        self.plant_while_running()
        self.run_tool("backup", "--url", url(self.node), "--output", self.servers.directory / "msb")

    def scheduled_backup(self):
        self.start()
        self.servers.stop([self.node])
        self.plant()
        self.node = self.relaunch(self.node, "--backup-dir", str(self.servers.directory / "store"))
        self.await_data()
        self.must_serve = True
        self.until(lambda: info(self.node, "persistence")["scheduled_backup_last_time"], "a backup")

    def scrub(self):
        self.start("--scrub-rate", 0)
        flush(self.node)
        self.plant_while_running()
        self.require((reply := run(self.node, "SCRUB START")) == b"OK", reply)
        self.until(lambda: not info(self.node, "persistence")["scrub_in_progress"], "the scrub")
        self.require(info(self.node, "persistence")["scrub_last_status"] == "ok", "the scrub fails")
        self.await_data()

    def search(self):
        def checkpoints():
            return [path for path in self.node.data.glob("search/*") if path.name.isdigit()
                    and path.read_bytes() != TEXT]

        self.start()
        self.plant_while_running()
        pipeline(self.node, ["FT.CREATE docs PREFIX 1 doc: SCHEMA title TEXT",
                             *(f"HSET doc:{n} title word" for n in range(2000))])
        try:
            self.until(checkpoints, "a checkpoint")
        finally:
            self.require((reply := run(self.node, "FT.DROPINDEX docs")) == b"OK", reply)
        self.until(lambda: not checkpoints(), "the removal of the checkpoint")

    def usage(self):
        self.start("--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru")
        self.plant_while_running(must_serve=False)
        self.await_data()
        self.servers.stop([self.node])
        self.require(self.has_stored("USAGE"), "USAGE was not saved")

    def declared_users(self):
        (users := self.servers.directory / "users.acl").write_text("user first on >a ~* +@all\n")
        self.start("--aclfile", users)
        self.until(lambda: self.has_stored("DECLARED_USERS", b"first"), "the first record")
        self.plant_while_running()
        users.write_text("user second on >b ~* +@all\n")
        self.require((reply := run(self.node, "ACL LOAD")) == b"OK", reply)
        self.until(lambda: self.has_stored("DECLARED_USERS", b"second"), "the second record")

    def revoked(self):
        self.start("--cluster-secret", "new")
        self.plant_while_running()
        pipeline(self.node, ["ACL SETUSER metastore:cluster-secret >old",
                             "ACL DELUSER metastore:cluster-secret"])
        self.until(lambda: self.has_stored("REVOKED"), "the copy of the revocations")

    def leave_learner_behind(self):
        """Returns a leader, and its stopped learner, which needs a snapshot."""
        (leader,), own = self.start("--log-retain", 0), self.peer_url()
        run(leader, "RAFT ADD 2", own, "LEARNER")
        self.node = launch(self.servers, "learner", "--id", 2, "--join", "yes",
                           "--cluster", f"{flag(leader, '--cluster')},{own}")
        self.await_data()
        self.servers.stop([self.node])
        last = info(leader, "raft")["raft_applied_index"]

        def has_truncated():
            run(leader, "SET filler", bytes(1 << 20))
            flush(leader)
            return info(leader, "raft")["raft_log_first"] > last + 1

        waiting.until(has_truncated, "the truncation of the log", poll_s=0.2)
        return leader, self.node

    def send_snapshot(self):
        self.node, learner = self.leave_learner_behind()
        self.plant_while_running()
        learner = self.relaunch(learner)
        self.until(lambda: readiness(learner) == 200 and run(learner, "EXISTS filler") == 1,
                   "the snapshot")

    def receive_snapshot(self):
        leader, learner = self.leave_learner_behind()
        self.logged_bytes = learner.output.stat().st_size
        with stopped(leader, wait=True):
            self.node = self.relaunch(learner)
            self.await_log("serving Redis clients")
            self.plant_while_running(must_serve=False)
        self.until(lambda: readiness(self.node) == 200 and run(self.node, "EXISTS filler") == 1,
                   "the snapshot")

    def repair(self):
        self.start(count=3)
        flush(self.node)
        self.servers.kill(self.node)
        flip(*state_files(self.node, "MANIFEST-*"), 20)
        self.plant()
        self.node = self.relaunch(self.node)
        self.await_log("replaced the damaged state")
        self.await_data()

    def replacement(self):
        self.start(count=3)
        # Damage in the last entry could pass for a write that a crash has interrupted.
        assert run(self.node, "SET later", bytes(10_000)) == b"OK"
        self.await_data()
        self.servers.kill(self.node)
        for path in self.node.data.glob("raft/*.log"):
            if (offset := path.read_bytes().find(VALUE[50:70])) >= 0:
                flip(path, offset)
        self.plant()
        self.node = self.relaunch(self.node, "--replace-empty-member", "yes")
        self.await_log("the former files of this node")
        self.await_data()

    def discard(self):
        self.node = launch(self.servers, "node", "--cluster",
                           ",".join(self.peer_url() for _ in range(3)))
        self.await_log("serving Redis clients")
        self.servers.stop([self.node])
        self.plant()
        self.launch()
        self.await_log("starting afresh")
        self.await_write()

    def make_archive(self):
        self.start()
        archive = self.servers.directory / "msb"
        checked_tool("backup", "--url", url(self.node), "--output", archive)
        self.servers.kill(self.node)
        self.node = None
        return archive

    def feed_half(self, archive, pipe):
        """Returns the restore's directory once the restore is in the middle of a file."""
        content, data = archive.read_bytes(), self.servers.directory / "node"
        pipe.write(content[:len(content) // 2])
        pipe.flush()
        waiting.until(lambda: any(data.glob("db/000001/*.blob*")), "the start of the blob file")
        return data

    def require_no_leftovers(self, data):
        left = [path.name for path in data.glob("db/000001/*") if path.name != "notes.txt"]
        self.require(not left, f"the restore has left {left}")

    def failed_restore(self):
        """A restore begins only in an empty directory, so the foreign things arrive meanwhile."""
        archive = self.make_archive()
        command = command_line("restore", "--from", "-", "--data-dir", archive.parent / "node")
        with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as restore:
            self.plant(data := self.feed_half(archive, restore.stdin))
            self.errors = restore.communicate(timeout=PATIENCE_S)[1].decode()
        self.require(restore.returncode == 1, f"the restore has exited with {restore.returncode}")
        self.require_no_leftovers(data)

    def failed_restore_from(self):
        self.plant(self.servers.directory / "node")
        self.launch("--restore-from", self.servers.directory / "absent")
        self.node.process.wait(PATIENCE_S)
        self.require("the restore failed" in self.output(), "the restore was not attempted")

    def interrupted_restore_from(self):
        """The next start may refuse, because the foreign things could be a node's data."""
        archive, source = self.make_archive(), self.servers.directory / "source"
        os.mkfifo(source)
        self.launch("--restore-from", source)
        with open(source, "wb") as pipe:
            data = self.feed_half(archive, pipe)
            os.killpg(self.node.pid, signal.SIGKILL)  # the node and its restoring process
            self.servers.kill(self.node)
            waiting.until(lambda: subprocess.run(
                ["flock", "--nonblock", data / "RESTORING", "true"], check=False).returncode == 0)
        archive.replace(source)
        self.plant()
        self.node = self.relaunch(self.node)
        try:
            self.await_data()
        except Failed:
            if not re.search(f"{data} (is not empty|has got other files)", self.output()):
                raise

    def new_cluster(self):
        self.start()
        self.servers.stop([self.node])
        self.plant()
        self.run_tool("new-cluster", "--data-dir", self.node.data)
        self.node = self.relaunch(self.node)
        self.await_data()
        self.until(lambda: content_of(self.node.data / "NEW_CLUSTER") != b"", "the mark's removal")

    def act(self):
        """Returns "ok", "names the path", or a failure."""
        try:
            getattr(self, self.action.replace("-", "_"))()
            return "ok"
        except (Failed, AssertionError, subprocess.TimeoutExpired, *AWAY) as failure:
            reason = str(failure)[:200]
        if not self.things:
            reason = f"before the action: {reason}"
        elif self.is_excused():
            with contextlib.suppress(*AWAY):
                if not self.must_serve or run(self.node, "SET written 1") == b"OK":
                    return "names the path"
            reason = f"the node no longer serves: {reason}"
        elif self.is_needed:
            reason = f"the path is not named: {reason}"
        return "\n    ".join([f"FAILED: {reason}", *self.output().splitlines()[-4:]])


def outcomes_of(action, kind, names):
    """The outcome for each name."""
    with Servers() as servers:
        attempt = Run(servers, action, kind, names)
        outcome = attempt.act()
        # A node also writes and removes files when it stops.
        servers.stop([node for node in servers.all if node is attempt.node])
        for server in list(servers.all):
            servers.kill(server)
        harms = {name: thing.harm() for name, thing in attempt.things.items()}
    outcomes = dict.fromkeys(names, outcome)
    if outcome.startswith("FAILED") and len(harms) > 1:
        apart = outcomes_of(action, kind, names[::2]) | outcomes_of(action, kind, names[1::2])
        # Otherwise it takes several of them to fail, and the failure counts for all.
        if any(each.startswith("FAILED") for each in apart.values()):
            outcomes = apart
    return {name: f"FAILED: LOST: {harms[name]}" if harms.get(name) else outcomes[name]
            for name in names}


class ForeignFilesCrossingTest(unittest.TestCase):
    def test_no_action_harms_a_foreign_thing_or_fails_for_an_unrelated_one(self):
        if pattern := os.environ.get("CELLS"):
            runs = runs_of("" if pattern == "all" else pattern)
        else:
            print(f"SEED={(seed := int(os.environ.get('SEED', 1)))}")
            runs = random.Random(seed).sample(runs_of(""), SAMPLE_RUNS)
        self.assertTrue(runs)
        cells = {}
        with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("WORKERS", 4))) as pool:
            for (action, kind, _), outcomes in zip(runs, pool.map(outcomes_of, *zip(*runs))):
                for name, outcome in outcomes.items():
                    cells[cell := f"{action}/{kind}/{name}"] = outcome
                    print(cell, outcome, flush=True)
        failed = [cell for cell, outcome in cells.items() if outcome.startswith("FAILED")]
        lost = sum(cells[cell].startswith("FAILED: LOST") for cell in failed)
        print(f"{len(failed)} of {len(cells)} cells failed, and {lost} lost a foreign file")
        self.assertFalse(failed[:20])

    def test_the_crossing_uses_the_names_of_the_table(self):
        used = {name for action in ACTIONS.values() for name in action.needs + action.in_use}
        self.assertEqual((used | set(FOLDERS)) - set(NAMES), set())
        shapes = {part.shape for part in PARTS if part.name in FOLDERS}
        folders = {name for name, part in zip(TABLE, PARTS) if part.shape in shapes}
        self.assertEqual(folders - set(FOLDERS), set())


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
