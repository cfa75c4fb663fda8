"""Members repair damaged files by themselves, and delete nothing if no good copy exists.

DAMAGES and SEED set the length and the choices of the run with random damage.
"""

import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import ssl
import statistics
import struct
import unittest
import urllib.error
import urllib.request

from servers import HOST, ask
from support import certificates
from support.cases import ServersCase
from support.clients import Client, info, pipeline, run
from support.damage import (AWAY, VALUES, Drill, await_repair, damage_value, fill, flip, flush,
                            has_all_values, place_of, repairs, scrub, state_files)
from support.nodes import crash, flag, launch, stopped
from support.programs import checked_tool, open_files
from support.shards import Sharded, tag_in
from support.waiting import PATIENCE_S, by_role, leader_of, until, until_writable
from support.web import http_status, page, readiness, request

KEY, BLOB = "table:77", "blob:3"
WAITING = "serves no clients until it has a snapshot"


def log(node):
    return node.output.read_text(errors="replace")


def await_log(node, text, count=1):
    until(lambda: log(node).count(text) >= count, repr(text), explain=node.log_tail)


def read_damaged(node, *command):
    """The node must close the connection instead of answering."""
    with contextlib.suppress(*AWAY):
        flush(node)  # a background job may have cached the block before it was damaged
        raise AssertionError(f"the damaged node has answered {run(node, *command)!r}")


def damage_manifest(node):
    (manifest,) = state_files(node, "MANIFEST-*")
    flip(manifest, 20)


def damage_log(node, key=KEY):
    path, offset = place_of(key, sorted(node.data.glob("raft/*.log")))
    flip(path, offset)
    return path


def truncate_log(node):
    def has_truncated():
        run(node, "SET filler", bytes(1 << 20))
        flush(node)
        return info(node, "raft")["raft_log_first"] > 2

    until(has_truncated, poll_s=0.3)


def tables(node):
    return {path: path.read_bytes() for pattern in ("*.sst", "*.blob")
            for path in state_files(node, pattern)}


def tear(node):
    """Appends an edit to the MANIFEST that drops the newest table of one column family only."""
    table, _ = place_of(KEY, state_files(node, "*.sst"))
    # A full record: in family 1, delete a file of level 0.
    record = bytes([1, 0xc8, 1, 1, 6, 0, int(table.stem)])
    crc = 0xffffffff
    for byte in record:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    crc ^= 0xffffffff
    masked = ((crc >> 15 | crc << 17) + 0xa282ead8) & 0xffffffff
    (manifest,) = state_files(node, "MANIFEST-*")
    with open(manifest, "ab") as file:
        file.write(struct.pack("<IH", masked, len(record) - 1) + record)


class DamageCase(ServersCase):
    def start_filled(self, *options):
        self.start_three(*options)
        fill(self.nodes)

    def relaunch(self, node, option=None, value=None):
        """Starts a node again that has ended, and does not wait for it."""
        node.output.write_text("")
        command = list(node.command)
        if option in command:
            command[command.index(option) + 1] = value
        elif option:
            command += [option, value]
        return self.servers._start(node.name, command, node.port, node.http_port)

    def assert_exit(self, node, code, *texts):
        self.assertEqual(node.process.wait(PATIENCE_S), code, node.log_tail())
        for text in texts:
            self.assertIn(text, node.log_tail())

    def hold_repair(self, node, *command):
        """Returns when the node waits for a snapshot that the leader sends very slowly."""
        run(self.leader, "CONFIG SET snapshot-rate 1kb")
        damage_value(node, KEY)
        read_damaged(node, *command or ("GET", KEY))
        await_log(node, "receiving the snapshot")

    def finish_repair(self, node):
        run(self.leader, "CONFIG SET snapshot-rate 0")
        await_repair(node)
        self.assertTrue(has_all_values(node))


class StateTest(DamageCase):
    def test_a_read_of_a_damaged_table_or_blob_repairs_the_node(self):
        self.start_filled()
        for node, key, suffix in ((self.first, BLOB, ".blob"), (self.leader, KEY, ".sst")):
            path = damage_value(node, key)
            self.assertEqual(path.suffix, suffix)
            read_damaged(node, "GET", key)
            await_repair(node)
            self.assertTrue(has_all_values(node))
            self.assertFalse(path.exists() or (node.data / "DAMAGED").exists())
        self.servers.stop(self.nodes)
        for node in self.nodes:
            checked_tool("check", "--data-dir", node.data)

    def test_files_that_keep_the_state_from_opening_are_repaired_at_the_start(self):
        self.start_filled()
        for node, damage in (
                (self.first, damage_manifest),
                (self.second, lambda node: flip(node.data / "db/CURRENT", 5, bit=1)),
                (self.leader, lambda node: flip(*state_files(node, "CURRENT"), 10, bit=0))):
            self.servers.kill(node)
            damage(node)
            await_repair(node := self.relaunch(node))
            self.assertTrue(has_all_values(node))

    def test_a_missing_or_short_blob_file_is_noticed_at_the_start(self):
        self.start_filled()
        node = self.first
        for count, harm in enumerate((os.unlink, lambda path: os.truncate(path, 100)), 1):
            self.servers.stop([node])
            harm(place_of(BLOB, state_files(node, "*.blob"))[0])
            await_repair(node := self.relaunch(node), count)
        self.assertTrue(has_all_values(node))

    def test_a_node_outlives_the_deletion_of_its_whole_state_or_log(self):
        self.start_filled()
        shutil.rmtree(self.first.data / "db")
        run(self.leader, "SET unflushed 1")
        with contextlib.suppress(*AWAY):
            flush(self.first)
        await_repair(self.first)
        shutil.rmtree(self.second.data / "raft")
        await_log(self.second, "the log has no damaged file any more")
        self.servers.kill(self.second)
        until_writable(second := self.servers.restart(self.second))
        self.assertTrue(has_all_values(self.first) and has_all_values(second))

    def test_a_damaged_leader_steps_aside_when_a_new_member_needs_its_state(self):
        self.start_filled("--log-retain", "0", "--replace-empty-member", "yes")
        truncate_log(self.leader)
        damage_value(self.leader, KEY)
        self.servers.kill(self.second)
        shutil.rmtree(self.second.data)
        new = self.relaunch(self.second)
        await_repair(self.leader)
        until(lambda: has_all_values(new), ignoring=AWAY, explain=new.log_tail)
        self.assertTrue(has_all_values(self.leader))
        self.assertEqual(repairs(new), 0)

    def test_two_damaged_members_keep_the_writes_that_the_good_one_lacks(self):
        self.start_filled()
        self.servers.kill(self.second)
        self.assertEqual(run(self.leader, "SET only-in-their-logs 1"), b"OK")
        for node in (self.leader, self.first):
            self.servers.kill(node)
            damage_manifest(node)
        *damaged, good = map(self.relaunch, (self.leader, self.first, self.second))
        for node in damaged:
            await_repair(node)
        for node in (*damaged, good):
            self.assertEqual(run(node, "GET only-in-their-logs"), b"1")
            self.assertTrue(has_all_values(node))

    def test_users_indexes_and_the_log_archive_continue(self):
        store = self.servers.directory / "store"
        self.start_filled("--backup-dir", str(store), "--log-archive", "yes",
                          "--log-archive-interval", "100")
        pipeline(self.leader, ["ACL SETUSER app on >old ~* +@all", "HSET doc:1 title before",
                               "FT.CREATE docs PREFIX 1 doc: SCHEMA title TEXT"])
        self.hold_repair(self.first)
        pipeline(self.leader, ["ACL SETUSER app <old >new", "HSET doc:1 title during"])
        self.finish_repair(self.first)
        self.assertEqual(run(self.first, "AUTH app new"), b"OK")
        self.assertIn("WRONGPASS", ask(self.first.port, "AUTH app old"))
        until(lambda: run(self.first, "FT.SEARCH docs during NOCONTENT") == [1, b"doc:1"])
        self.assertEqual(run(self.first, "FT.SEARCH docs before NOCONTENT"), [0])
        self.servers.stop(self.nodes)
        self.assertNotIn("the log archive has a gap", log(self.first))
        checked_tool("check", "--from", store)

    def test_slots_move_while_the_former_leader_of_their_shard_is_repaired(self):
        self.start_filled("--cluster-enabled", "yes")
        cluster = Sharded(self.servers, first_group=[self.first, self.second, self.leader])
        damaged, self.leader = self.leader, self.first
        key = tag_in(0, 0)
        run(damaged, "SET", key, "moved")
        until(lambda: run(damaged, "RAFT TRANSFER", flag(self.first, "--id")) == b"OK")
        self.hold_repair(damaged)
        cluster.move(0, 0, 1)
        run(self.leader, "CONFIG SET snapshot-rate 0")
        await_repair(damaged)
        self.assertIn(f"MOVED 0 {HOST}:{cluster.live(1).port}", ask(damaged.port, f"GET {key}"))
        self.assertEqual(run(damaged, "GET", KEY), VALUES[KEY])
        self.assertEqual(run(cluster.live(1), "GET", key), b"moved")

    def test_a_learner_is_repaired_but_does_not_repair_the_only_voter(self):
        (voter,) = self.servers.metastore(1)
        url = f"http://{HOST}:{self.servers.ports(1)[0]}"
        self.assertNotIsInstance(run(voter, "RAFT ADD 2", url, "LEARNER"), str)
        learner = launch(self.servers, "learner", "--id", 2, "--join", "yes",
                         "--cluster", f"{flag(voter, '--cluster')},{url}")
        until(lambda: readiness(learner) == 200, ignoring=AWAY, explain=learner.log_tail)
        until_writable(learner := crash(self.servers, learner))
        fill([voter, learner])
        damage_value(learner, KEY)
        read_damaged(learner, "GET", KEY)
        await_repair(learner)
        self.assertTrue(has_all_values(learner))
        damage_value(voter, KEY)
        read_damaged(voter, "GET", KEY)
        self.assert_exit(voter, -signal.SIGABRT, "metaStore restore")
        self.assertEqual(run(self.servers.restart(voter), "SET still served"), b"OK")


class DuringRepairTest(DamageCase):
    def test_the_node_serves_nobody_but_counts_for_the_majority(self):
        self.start_filled()
        with Client(self.first) as blocked, Client(self.first) as subscriber:
            subscriber("SUBSCRIBE news")
            until(lambda: run(self.second, "PUBLISH news 1") == 1)
            blocked.send("BLPOP queue 0")
            until(lambda: info(self.first, "clients")["blocked_clients"] == 1)
            self.hold_repair(self.first)
        self.assertEqual([http_status(self.first, path) for path in
                          ("/-/live", "/-/ready", "/-/may-stop", "/-/metrics", f"/{KEY}")],
                         [200, 503, 200, 503, 503])
        self.assertRaises(ConnectionRefusedError, ask, self.first.port, "AUTH anything")
        for node in (self.leader, self.second):
            until(lambda: "is damaged" in request(node, "/-/may-stop")[1])
            self.assertEqual(readiness(node), 200)
        self.assertIn(b"cmd=client|list", run(self.second, "CLIENT LIST"))
        self.assertEqual(run(self.second, "RPUSH queue job"), 1)
        until(lambda: run(self.second, "PUBLISH news 1") == 0, "the end of its subscription")
        with stopped(self.second, wait=True):
            self.assertEqual(run(self.leader, "SET acknowledged 1"), b"OK")
        self.finish_repair(self.first)
        self.assertEqual(pipeline(self.first, ["GET acknowledged", "LPOP queue"]), [b"1", b"job"])
        until(lambda: http_status(self.second, "/-/may-stop") == 200)

    def test_the_repair_resumes_after_sigterm_and_kill(self):
        self.start_filled()
        self.hold_repair(node := self.first)
        files = tables(node)
        node.process.terminate()
        self.assert_exit(node, 0)
        await_log(node := self.relaunch(node), WAITING)
        self.servers.kill(node)
        await_log(node := self.relaunch(node), WAITING)
        self.assertEqual(tables(node), files)
        self.finish_repair(node)
        self.assertFalse((node.data / "repair").exists())

    def test_without_disk_space_the_node_serves_as_long_as_it_can(self):
        self.start_filled()
        self.servers.stop([self.first])
        node = self.relaunch(self.first, "--disk-reserve", "1000000gb")
        until(lambda: has_all_values(node), ignoring=AWAY)
        damage_value(node, BLOB)
        self.assertFalse(scrub(node))
        await_log(node, "no room for a second copy")
        self.assertEqual(run(node, "GET", KEY), VALUES[KEY])
        read_damaged(node, "GET", BLOB)
        await_log(node, "no room for the snapshot")
        self.servers.kill(node)
        await_repair(node := self.relaunch(node, "--disk-reserve", "1mb"))
        self.assertTrue(has_all_values(node))

    def test_the_process_keeps_its_id_name_and_priority_and_leaks_no_descriptor(self):
        self.start_filled()
        node = self.first
        process = pathlib.Path(f"/proc/{node.pid}")

        def traits():
            return (process / "comm").read_text(), os.getpriority(os.PRIO_PROCESS, node.pid)

        def count(prefix):
            return sum(target.startswith(prefix) for target in open_files(node.pid))

        before, sockets, events = traits(), count("socket:"), count("anon_inode:")
        # A script that only reads runs on a thread with a low priority.
        self.hold_repair(node, "EVAL_RO", "return redis.call('GET', KEYS[1])", 1, KEY)
        node.process.send_signal(signal.SIGHUP)  # it is still pending at the next restart
        self.finish_repair(node)
        self.assertEqual(traits(), before)
        until(lambda: count("socket:") <= sockets + 2 and count("anon_inode:") <= events
              and not any("/repair/" in each or "/db/000001/" in each
                          for each in open_files(node.pid)),
              explain=lambda: open_files(node.pid))

    def test_peers_and_probes_use_tls(self):
        certificate, key = certificates.self_signed(self.servers.directory, alt_names=f"IP:{HOST}")
        self.start_filled("--tls-cluster", "yes", "--tls-http", "yes", "--tls-auth-clients", "no",
                          "--tls-cert-file", certificate, "--tls-key-file", key,
                          "--tls-ca-cert-file", certificate)
        context = ssl.create_default_context(cafile=certificate)

        def status(path):
            try:
                with urllib.request.urlopen(f"https://{HOST}:{self.first.http_port}{path}",
                                            context=context) as response:
                    return response.status
            except urllib.error.HTTPError as error:
                with error:
                    return error.code

        self.hold_repair(self.first)
        self.assertEqual([status("/-/live"), status("/-/ready")], [200, 503])
        run(self.leader, "CONFIG SET snapshot-rate 0")
        until(lambda: status("/-/ready") == 200, ignoring=AWAY, explain=self.first.log_tail)
        self.assertTrue(has_all_values(self.first))

    def test_a_revoked_cluster_secret_stays_refused(self):
        self.start_filled("--cluster-secret", "new")
        pipeline(self.leader, ["ACL SETUSER metastore:cluster-secret >old",
                               "ACL DELUSER metastore:cluster-secret"])
        until((self.first.data / "REVOKED").exists)
        self.servers.stop(self.nodes)
        damage_manifest(self.first)
        await_log(self.relaunch(self.first, "--cluster-secret", "new old"), WAITING)
        # An empty node knows no revocations.
        shutil.rmtree(self.second.data)
        await_log(self.relaunch(self.second, "--cluster-secret", "old"),
                  f"node {flag(self.first, '--id')} refuses this node: its cluster-secret is")


class NoRepairTest(DamageCase):
    def assert_damage_is_remembered(self, node, path):
        """For a node that does not repair itself, and whose value of BLOB is damaged."""
        damaged = path.read_bytes()
        read_damaged(node, "GET", BLOB)
        self.assert_exit(node, -signal.SIGABRT, "metaStore restore")
        until_writable(node := self.servers.restart(node))
        self.assertEqual(readiness(node), 503)
        url = f"http://{HOST}:{node.http_port}"
        self.assertIn(path.name, checked_tool("status", "--url", url, code=1))
        self.assertEqual(run(node, "GET", KEY), VALUES[KEY])
        self.assertEqual(path.read_bytes(), damaged)
        return node

    def test_a_single_node_remembers_the_damage_and_names_the_restore(self):
        (node,) = self.servers.metastore(1)
        fill([node])
        node = self.assert_damage_is_remembered(node, damage_value(node, BLOB))
        self.servers.kill(node)
        files = tables(node)
        damage_manifest(node)
        self.assert_exit(self.relaunch(node), 1, "MANIFEST", "metaStore restore")
        self.assertEqual(tables(node), files)

    def test_with_repair_turned_off_the_damaged_leader_only_steps_aside(self):
        self.start_filled("--repairs-per-day", "0")
        path = damage_value(self.leader, BLOB)
        self.assertFalse(scrub(self.leader))
        until(lambda: leader_of(self.nodes) is not self.leader, "another leader")
        self.assertEqual(readiness(self.leader), 503)
        self.assertNotIn("restarting", log(self.leader))
        self.assert_damage_is_remembered(self.leader, path)

    def test_a_cluster_without_a_good_copy_deletes_nothing_and_names_the_restore(self):
        self.start_filled()
        self.servers.stop(self.nodes)
        for node in self.nodes:
            damage_manifest(node)
        files = list(map(tables, self.nodes))
        nodes = list(map(self.relaunch, self.nodes))
        for node in nodes:
            await_log(node, "restore a backup with `metaStore restore`")
            self.assertEqual(readiness(node), 503)
        self.assertEqual(list(map(tables, nodes)), files)

    def test_a_torn_state_is_not_repaired(self):
        self.start_filled("--replace-empty-member", "yes")
        self.servers.stop([node := self.first])
        tear(node)
        self.assert_exit(self.relaunch(node), 1, "is torn")
        self.assertFalse(repairs(node) or (node.data / "DAMAGED").exists())

    def test_a_start_that_cannot_verify_the_files_uses_up_no_repair(self):
        self.start_filled()
        self.servers.stop([node := self.first])
        (node.data / "DAMAGED").write_text("fatal: a read has failed\n")
        table = state_files(node, "*.sst")[0]
        table.unlink()
        table.symlink_to(table.name)
        self.assert_exit(self.relaunch(node), 1, "symbolic links")
        self.assertEqual(repairs(node), 0)

    def test_a_truncated_manifest_does_not_cost_a_single_node_its_tables(self):
        (node,) = self.servers.metastore(1, extra=["--log-retain", "0"])
        (manifest,) = state_files(node, "MANIFEST-*")
        early_size = manifest.stat().st_size
        fill([node])
        truncate_log(node)
        self.servers.stop([node])
        files = tables(node)
        os.truncate(manifest, early_size)
        self.assert_exit(self.relaunch(node), 1, "MANIFEST", "metaStore restore")
        self.assertEqual(tables(node), files)

    def test_a_marker_without_damage_is_dropped(self):
        self.start_filled()

        def start_with(marker, node, count):
            self.servers.kill(node)
            (node.data / "DAMAGED").write_text(marker)
            until_writable(node := self.servers.restart(node))
            until(lambda: readiness(node) == 200, ignoring=AWAY)
            self.assertEqual((repairs(node), (node.data / "DAMAGED").exists()), (count, False))
            return node

        fatal = "fatal: a read has failed\n"
        node = start_with("found: a table that was compacted\n", self.first, 0)
        node = start_with(fatal, node, 1)
        damage_value(node, KEY)
        read_damaged(node, "GET", KEY)
        await_repair(node, count=2)

        # The cause may be a bug, so a supervisor must see the failure once no repairs are left.
        node = start_with(fatal, start_with(fatal, self.second, 1), 2)
        damage_value(node, KEY)
        read_damaged(node, "GET", KEY)
        self.assert_exit(node, -signal.SIGABRT)
        self.assertRegex((node.data / "DAMAGED").read_text(), "^fatal: ")

    def test_the_node_exits_with_4_if_it_cannot_record_the_damage(self):
        self.start_filled()
        path = damage_value(node := self.first, KEY)
        (node.data / "DAMAGED").mkdir()
        read_damaged(node, "GET", KEY)
        self.assert_exit(node, 4, "cannot record this")
        self.assertTrue(path.exists())

    def test_the_node_exits_with_4_beyond_repairs_per_day(self):
        self.start_filled("--repairs-per-day", "1")
        damage_value(node := self.first, KEY)
        read_damaged(node, "GET", KEY)
        await_repair(node)
        path = damage_value(node, KEY)
        read_damaged(node, "GET", KEY)
        self.assert_exit(node, 4, "has reached repairs-per-day (1)")
        self.assertTrue(path.exists())
        await_repair(self.relaunch(node, "--repairs-per-day", "2"), count=2)


class LogAndIdentityTest(DamageCase):
    def check_replacement(self, damage):
        self.start_three()
        run(self.first, "MSET", *itertools.chain(*VALUES.items()))  # it stays unflushed
        self.servers.kill(node := self.first)
        path = damage(node)
        damaged = path.read_bytes()
        self.assert_exit(self.relaunch(node), 1, path.name, "Replace this member")

        self.servers.kill(self.second)
        await_log(node := self.relaunch(node, "--replace-empty-member", "yes"), "waiting: ")
        self.assertEqual([http_status(node, "/-/live"), readiness(node)], [200, 503])
        self.assertEqual(path.read_bytes(), damaged)

        second = self.servers.restart(self.second)
        await_repair(node)
        self.assertTrue(has_all_values(node))
        (aside,) = node.data.glob("damaged-*")
        self.assertEqual((aside / path.relative_to(node.data)).read_bytes(), damaged)
        leader, *_ = by_role([self.leader, node, second])
        until(lambda: http_status(leader, "/-/may-stop") == 200, "its promotion")

    def test_a_damaged_entry_that_the_state_lacks_needs_the_option_and_a_majority(self):
        self.check_replacement(damage_log)

    def test_damage_that_recurs_leaves_an_alarm(self):
        self.start_filled()
        for count in range(1, 4):
            shutil.rmtree(self.first.data / "raft")
            until(lambda: self.first.output.read_text().count("no damaged file any more") == count)
            self.assertEqual("log_damage_recurs" in page(self.first, "/-/metrics"), count == 3)
        until(lambda: readiness(self.first) == 200)

    def assert_healed(self, node, path):
        until(lambda: not path.exists() and readiness(node) == 200, ignoring=AWAY,
              explain=node.log_tail)
        self.assertTrue(has_all_values(node))
        self.assertEqual(repairs(node), 0)
        self.assertNotIn("restarting", log(node))

    def test_all_members_start_with_a_damaged_entry_that_their_states_cover(self):
        self.start_filled()
        self.servers.stop(self.nodes)
        paths = list(map(damage_log, self.nodes))
        nodes = list(map(self.relaunch, self.nodes))
        for node, path in zip(nodes, paths):
            self.assert_healed(node, path)
        self.servers.stop(nodes)
        for node in nodes:
            checked_tool("check", "--data-dir", node.data)

    def test_a_leader_sends_a_snapshot_instead_of_a_damaged_entry_to_regain_its_quorum(self):
        self.start_three("--log-cache", "1mb", "--request-timeout", "1000")
        self.servers.stop([self.second])
        fill([self.leader])
        for _ in range(2):
            run(self.leader, "SET filler", bytes(1 << 20))
        self.servers.kill(self.first)
        ask(self.leader.port, "SET uncommitted 1")
        path = damage_log(self.leader)
        second = self.servers.restart(self.second)
        self.assert_healed(self.leader, path)
        until(lambda: readiness(second) == 200)
        self.assertTrue(has_all_values(second))

    def test_a_node_with_a_damaged_log_and_state_needs_no_replacement(self):
        self.start_filled()
        damage_value(node := self.leader, BLOB)
        path = damage_log(node)
        run(node, "CONFIG SET scrub-rate 0")
        run(node, "SCRUB START")
        await_repair(node)
        until(lambda: not path.exists())
        self.assertTrue(has_all_values(node))

    def test_a_repair_may_bring_a_state_that_ends_after_the_damaged_log(self):
        self.start_filled("--log-retain", "1mb")
        run(self.leader, "SET later 1")
        until(lambda: run(self.first, "EXISTS later") == 1)
        self.servers.stop([node := self.first])
        for _ in range(3):
            run(self.leader, "SET filler", bytes(1 << 20))
        truncate_log(self.leader)
        damage_log(node)
        place_of(KEY, state_files(node, "*.sst"))[0].unlink()
        await_repair(node := self.relaunch(node))
        self.assertTrue(has_all_values(node))

    def test_a_long_archive_interval_does_not_delay_the_healing_of_the_log(self):
        self.start_filled("--backup-dir", str(self.servers.directory / "store"),
                          "--log-archive", "yes", "--log-archive-interval", "10m")
        path = damage_log(self.first)
        run(self.first, "SCRUB START")
        self.assert_healed(self.first, path)

    def test_another_programs_directory_is_not_moved_aside(self):
        self.start_three("--replace-empty-member", "yes")
        self.servers.stop([self.first])
        (foreign := self.servers.directory / "other/raft/snapshots").mkdir(parents=True)
        node = self.relaunch(self.first, "--data-dir", str(foreign.parent.parent))
        self.assert_exit(node, 1, "no IDENTITY file")
        self.assertTrue(foreign.exists())

    def test_a_damaged_record_of_the_declared_users_changes_no_user(self):
        users = self.servers.directory / "users.acl"
        users.write_text("user app1 on >secret ~* +@all\n")
        self.start_three("--aclfile", str(users))
        record = self.first.data / "DECLARED_USERS"
        until(lambda: record.read_text().count("?") == 1, "the stored declaration")
        *_, before = pipeline(self.first, ["ACL SETUSER app1 off", "ACL SETUSER app3", "ACL LIST"])
        self.servers.stop([self.first])
        flip(record, record.read_text().index("app1") + 3, bit=1)
        until_writable(node := self.servers.restart(self.first))
        self.assertEqual(run(node, "ACL LIST"), before)

    def test_a_damaged_identity_needs_the_option_and_a_majority(self):
        def damage(node):
            flip(node.data / "IDENTITY", 40, bit=0)
            return node.data / "IDENTITY"

        self.check_replacement(damage)


class RandomDamageTest(ServersCase):
    def test_no_damage_needs_an_operator_loses_a_write_or_gives_a_wrong_reply(self):
        seed, damages = int(os.environ.get("SEED", 1)), int(os.environ.get("DAMAGES", 5))
        print(f"SEED={seed}")
        with Drill(self.servers, seed).under_load() as drill:
            while drill.tally.repairs < damages:
                drill.random_round()
        tally = drill.tally
        print(f"{tally.repairs} repairs, {tally.harmless} harmless flips, "
              f"{tally.operator_steps} operator steps; {tally.acknowledged} acknowledged writes, "
              f"{tally.lost} lost, {tally.wrong} wrong replies, {tally.refusals} refusals")
        for kind, pauses_s in sorted(tally.pauses_s.items()):
            print(f"{kind}: {len(pauses_s)} times; writes paused for "
                  f"{statistics.median(pauses_s):.2f} s (median), {max(pauses_s):.2f} s (longest)")
        self.assertEqual((tally.operator_steps, tally.lost, tally.wrong), (0, 0, 0),
                         [writer.wrong[:3] for writer in drill.writers])


if __name__ == "__main__":
    unittest.main()
