"""Crosses every kind of file in a data directory with every damage, role and next event.

A cell is named FILE/DAMAGE/ROLE/EVENT. CELLS selects cells by a regular expression; without it,
SEED selects a sample. WORKERS cells run at a time, and PATIENCE is the longest wait in seconds.
"""

import concurrent.futures
import contextlib
import errno
import itertools
import os
import random
import re
import shutil
import unittest
from dataclasses import dataclass

from servers import ROOT
from support import waiting
from support.bad_sectors import BadSectorServers
from support.clients import Client, info, pipeline, run
from support.damage import AWAY, REFUSALS, VALUES, fill, flip, flush, place_of, repairs, state_files
from support.nodes import flag
from support.web import http_status, readiness

SAMPLE = 16
PATIENCE_S = float(os.environ.get("PATIENCE", waiting.PATIENCE_S))
DATA = VALUES | {name: random.Random(name).randbytes(5000) for name in ("flushed", "unflushed")}


@dataclass(frozen=True)
class Kind:
    pattern: str  # of the path within the data directory
    key: str = ""  # the damage hits its value, or else the middle of the file
    is_empty: bool = False  # so it can only be deleted


STATE, LOG = r"db/\d+/", r"raft/\d+\.log"
KINDS = {
    "table": Kind(STATE + r"\d+\.sst", "table:77"),
    "blob": Kind(STATE + r"\d+\.blob", "blob:3"),
    "manifest": Kind(STATE + r"MANIFEST-\d+"),
    "generation": Kind("db/CURRENT"),
    "rocks-current": Kind(STATE + "CURRENT"),
    "rocks-options": Kind(STATE + r"OPTIONS-\d+"),
    "rocks-identity": Kind(STATE + "IDENTITY"),
    "rocks-messages": Kind(STATE + r"LOG(\.old\.\d+)?", is_empty=True),  # or never read
    "rocks-lock": Kind(STATE + "LOCK", is_empty=True),
    "rocks-wal": Kind(STATE + r"\d+\.log", is_empty=True),
    "spare-log": Kind(LOG, "table:77"),
    "older-log": Kind(LOG, "table:77"),
    "flushed-entry": Kind(LOG, "flushed"),
    "unflushed-entry": Kind(LOG, "unflushed"),
    "log-size": Kind(r"raft\.size"),
    "identity": Kind("IDENTITY"),
    "lock": Kind("LOCK", is_empty=True),
    "scrub": Kind("SCRUB"),
    "repairs": Kind("REPAIRS"),
    "revoked": Kind("REVOKED"),
    "peer-secrets": Kind("PEER_SECRETS"),
    "users": Kind("DECLARED_USERS"),
    "usage": Kind("USAGE"),
    "search": Kind("search/.*"),
    "save": Kind("backup/.*"),
}
# These exist only during a write, a transfer, a repair or a restore, or with several volumes, or
# are never read again.
PASSING = (r".*\.(db)?tmp(/.*)?|(snapshot|repair|damaged-.*)/.*|DAMAGED|REPLACING|NEW_CLUSTER|"
           r"RESTORING|VOLUMES|defaults")
DAMAGES = {
    "bit": lambda servers, path, at: flip(path, at),
    "cached-bit": lambda servers, path, at: servers.spoil(path, at),
    "eio": lambda servers, path, at: servers.spoil(path, at, errno.EIO),
    "truncation": lambda servers, path, at: os.truncate(path, at),
    "deletion": lambda servers, path, at: path.unlink(),
}
EVENTS = ("nothing", "read", "restart", "catch-up", "replacement")
CELLS = ["/".join(cell)
         for cell in itertools.product(KINDS, DAMAGES, ("leader", "follower"), EVENTS)
         if cell[1] == "deletion" or not KINDS[cell[0]].is_empty]


def has_row(name):
    return any(re.fullmatch(pattern, name)
               for pattern in (PASSING, *(kind.pattern for kind in KINDS.values())))


class Exited(Exception):
    """The damaged member needs an operator."""


class Cell:
    """`bad` gets the damage, `good` is left alone, and `third` may catch up or be replaced."""

    def __init__(self, servers, name):
        self.servers = servers
        self.file, self.damage, self.role, self.event = name.split("/")
        self.kind = KINDS[self.file]
        self.data = dict(DATA)
        (users := servers.directory / "users.acl").write_text("user app on >secret ~* +@all\n")
        self.good, self.bad, self.third = waiting.by_role(servers.metastore(3, extra=[
            "--cluster-secret", "new", "--aclfile", str(users), "--maxmemory", "1gb",
            "--maxmemory-policy", "allkeys-lru", "--log-cache", "1mb", "--scrub-rate", "0",
            "--log-retain", "0" if self.file == "spare-log" else "1gb"]))
        for node in (self.bad, self.third):
            node.command += ["--replace-empty-member", "yes"]

    def until(self, condition, what):
        def check():
            if self.bad.process.poll() is not None:
                raise Exited
            return condition()

        return waiting.until(check, what, ignoring=AWAY, patience_s=PATIENCE_S, poll_s=0.05)

    def write(self, *words):
        self.until(lambda: run(self.good, *words) == b"OK", "a write on the good member")

    def prepare(self):
        """Leaves a file of every kind on the bad member, and its data in no cache."""
        pipeline(self.good, ["ACL SETUSER metastore:cluster-secret >old",
                             "ACL DELUSER metastore:cluster-secret", "HSET doc:1 title word",
                             "FT.CREATE docs PREFIX 1 doc: SCHEMA title TEXT"])
        self.until(lambda: run(self.bad, "FT.SEARCH docs word NOCONTENT") == [1, b"doc:1"]
                   and self.scrub(), "the index")
        if self.file == "search":
            pipeline(self.good, [f"HSET doc:other:{n} title other" for n in range(2000)])
            self.until(lambda: any(self.bad.data.glob("search/*")), "its checkpoint")
        self.servers.stop([self.bad])
        (self.bad.data / "REPAIRS").write_text("1000000000\n")
        self.bad = self.servers.relaunch(self.bad)
        self.until(lambda: readiness(self.bad) == 200, "the restart")
        leader = self.bad if self.role == "leader" else self.good
        self.until(lambda: run(leader, "RAFT TRANSFER", flag(leader, "--id"))
                   and info(leader, "raft")["raft_role"] == "leader", "the roles")
        if self.event == "catch-up":
            self.servers.kill(self.third)
        self.write("MSET", *itertools.chain(*VALUES.items()))
        self.write("SET filler", bytes(1 << 20))  # fills the first log file
        self.until(lambda: run(self.bad, "EXISTS filler") == 1, "the filler")
        self.write("SET flushed", DATA["flushed"])
        self.write("SET filler", bytes(1 << 20))  # and the log's cache
        self.until(lambda: run(self.bad, "SAVE") == b"OK", "the backup")
        flush(self.bad)
        if self.file == "spare-log":
            self.until(lambda: info(self.bad, "raft")["raft_log_first"] > 2, "a spare file")
        self.write("SET unflushed", DATA["unflushed"])
        self.until(lambda: run(self.bad, "EXISTS unflushed") == 1, "the last write")

    def harm(self):
        names = sorted(str(path.relative_to(self.bad.data)) for path in self.bad.data.rglob("*")
                       if path.is_file())
        assert all(map(has_row, names)), f"no row for {list(itertools.filterfalse(has_row, names))}"
        for name in names if self.file == "save" else reversed(names):
            if not re.fullmatch(self.kind.pattern, name):
                continue
            content = (path := self.bad.data / name).read_bytes()
            at = content.find(DATA[self.kind.key][50:70]) if self.kind.key else len(content) // 2
            if at >= 0:
                DAMAGES[self.damage](self.servers, path, at)
                return True
        return False

    def serves(self, node):
        """A node may refuse to answer, but an answer must be right."""
        for command, right in ((["MGET", *self.data], list(self.data.values())),
                               (["FT.SEARCH docs word NOCONTENT"], [1, b"doc:1"])):
            reply = run(node, *command)
            if isinstance(reply, str) and reply.startswith((*REFUSALS, "LOADING")):
                return False
            assert reply == right, f"a wrong reply of {node.name}: {str(reply)[:200]}"
        return True

    def scrub(self):
        """Whether the bad member is ready after a whole scrub, without a restart in between."""
        with Client(self.bad, errors_as_text=True) as client:
            if client("SCRUB START") != b"OK":
                return False
            waiting.until(lambda: b"scrub_in_progress:0" in client("INFO persistence"))
            return readiness(self.bad) == 200 and client("PING") == b"PONG"

    def await_return(self):
        def has_returned():
            key = f"meanwhile:{len(self.data)}"
            self.write("SET", key, "1")
            self.data[key] = b"1"
            if readiness(self.bad) == 200:
                return self.scrub()
            # Only a node that waits for its repair answers this route with 503.
            around = ["/-/metrics", "/-/may-stop", "/-/metrics"]
            assert {http_status(self.bad, path) for path in around} != {503}, "it may not stop"
            return False

        self.until(has_returned, "the return of the bad member")

    def restart(self):
        self.servers.kill(self.bad)
        self.bad = self.servers.relaunch(self.bad)

    def cause_event(self):
        if self.event == "read":
            with contextlib.suppress(*AWAY):
                self.serves(self.bad)
        elif self.event == "restart":
            self.restart()
        elif self.event != "nothing":
            if self.event == "replacement":
                self.servers.kill(self.third)
                shutil.rmtree(self.third.data)
            self.third = self.servers.relaunch(self.third)
            self.until(lambda: self.serves(self.third), "the data of the third member")

    def run(self):
        self.prepare()
        self.until(self.harm, "a file of that kind")
        self.cause_event()
        self.await_return()
        # It is ready now, so it must need no further repair. A scrub does not see the page cache.
        before = self.repairs()
        self.until(lambda: self.serves(self.bad), "the data of the bad member")
        self.restart()
        for node in (self.bad, self.good, self.third):
            self.until(lambda: self.serves(node), f"the data of {node.name} in the end")
        assert self.repairs() == before or self.damage == "cached-bit", "it only looked healthy"
        assert self.damage != "cached-bit" or not self.repairs(), "a good disk was repaired"

    def repairs(self):
        return len(re.findall(b"replaced the damaged state|the former files of this node",
                              self.bad.output.read_bytes()))


def outcome_of(name):
    with BadSectorServers() as servers:
        cell = Cell(servers, name)
        try:
            cell.run()
            return "ok"
        except Exited:
            return f"FAILED: it needs an operator\n{cell.bad.log_tail(4)}"
        except (AssertionError, *AWAY) as failure:
            return f"FAILED: {failure!r}\n{cell.bad.log_tail(8)}"
        finally:
            for server in list(servers.all):
                servers.kill(server)


class DamageCrossingTest(unittest.TestCase):
    def test_one_bad_member_heals_while_the_others_serve(self):
        if pattern := os.environ.get("CELLS"):
            cells = [cell for cell in CELLS if re.search(pattern, cell)]
        else:
            print(f"SEED={(seed := int(os.environ.get('SEED', 1)))}")
            cells = random.Random(seed).sample(CELLS, SAMPLE)
        self.assertTrue(cells)
        failed = []
        with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("WORKERS", 3))) as pool:
            for cell, outcome in zip(cells, pool.map(outcome_of, cells)):
                print(cell, outcome, flush=True)
                failed += [cell] if outcome.startswith("FAILED") else []
        print(f"{len(failed)} of {len(cells)} cells failed")
        self.assertEqual(failed, [])

    def test_every_documented_file_has_a_row(self):
        listing = (ROOT / "src/disk/README.md").read_text().split("```")[1]
        names = set(re.findall(r"^\S+", listing, re.M)) - {"page"}
        self.assertEqual([name for name in names if not has_row(name)], [])

    def test_a_passing_error_and_one_that_is_not_the_disks_are_no_damage(self):
        with BadSectorServers() as servers:
            node, *_ = servers.metastore(3, extra=["--scrub-rate", "0"])
            fill([node])
            place = place_of("blob:3", state_files(node, "*.blob"))
            servers.spoil(*place, errno.EIO, once=True)
            self.assertEqual(run(node, "GET blob:3"), VALUES["blob:3"])
            self.assertFalse(servers.knob.is_symlink())
            for error in (errno.EACCES, errno.EMFILE, errno.ENOSPC, errno.ENOMEM):
                servers.spoil(*place, error)
                run(node, "SCRUB START")
                waiting.until(lambda: not info(node, "persistence")["scrub_in_progress"])
                self.assertEqual(info(node, "persistence")["scrub_last_status"], "err")
                servers.knob.unlink()
            self.assertEqual((readiness(node), repairs(node)), (200, 0))
            self.assertNotIn("restarting", node.output.read_text())


if __name__ == "__main__":
    unittest.main()
