"""The chart's rollout.sh and members.sh, with files for the API, the nodes and the clock."""

import json
import os
import pathlib
import subprocess
import tempfile
import unittest

from servers import ROOT

POD = """metadata:
  labels:
    controller-revision-hash: {revision}
  uid: uid
spec:
  containers:
  - image: metastore
    name: metastore
status:
  conditions:
  - status: "{ready}"
    type: Ready
  containerStatuses:
  - image: exporter
    name: exporter
{side}
  - image: metastore
    lastState:
      terminated:
        exitCode: {exit_code}
    name: metastore
{server}
  - image: rclone
    name: upload
{upload}
  phase: Running
"""
READY = "    ready: true\n    state:\n      running: {}"
RUNNING = "    ready: false\n    state:\n      running: {}"
CRASHED = "    ready: false\n    state:\n      waiting:\n        reason: CrashLoopBackOff"
PROGRAMS = {
    "curl": """for url; do :; done
        case "$*" in
          *DELETE*)
            [ -z "$REFUSAL" ] || { echo "$REFUSAL"; exit 22; }
            case "$*" in *gracePeriod*) cut='!' ;; esac
            echo "$(cat clock) ${url##*-}$cut" >>deleted
            sed -i '1a\\  deletionTimestamp: now' "${url##*/}" ;;
          *) exec /bin/cat "${url##*/}" ;;
        esac""",
    "cat": 'case $1 in */serviceaccount/*) echo test ;; *) exec /bin/cat "$@" ;; esac',
    "date": "exec /bin/cat clock",
    "sleep": """echo $(($(cat clock) + $1)) >clock
        for pod in $(grep -l deletionTimestamp db-*); do cp replacement $pod; done"""}


def pod(server=READY, side=READY, upload=READY, revision="old", lost=False, exit_code=1):
    ready = server == side == upload == READY and not lost
    return POD.format(revision=revision, ready=ready, server=server, side=side, upload=upload,
                      exit_code=exit_code)


class RolloutTest(unittest.TestCase):
    def roll_out(self, *pods, replacement=pod(revision="new"), succeeds=True, **variables):
        """Returns the ordinals that each round deletes. A short grace period shows as `!`."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        files = {name: f"#!/bin/sh\n{text}\n" for name, text in PROGRAMS.items()}
        files.update({f"db-{ordinal}": text for ordinal, text in enumerate(pods)}, clock="0",
                     deleted="", replacement=replacement, db="status:\n  updateRevision: new\n")
        for name, text in files.items():
            (folder / name).write_text(text)
            (folder / name).chmod(0o700)
        done = subprocess.run(
            ["sh", ROOT / "deploy/helm/metastore/files/rollout.sh", "OneByOne", "8",
             str(len(pods)), "db"], cwd=folder, capture_output=True, text=True,
            env={"PATH": f"{folder}:{os.environ['PATH']}", **variables})
        self.output = done.stdout + done.stderr
        self.assertEqual(done.returncode == 0, succeeds, self.output)
        rounds = {}
        for line in (folder / "deleted").read_text().splitlines():
            time, ordinal = line.split()
            rounds.setdefault(time, []).append(ordinal)
        return [" ".join(ordinals) for ordinals in rounds.values()]

    def test_servers_beside_a_failed_container_go_first_and_one_at_a_time(self):
        self.assertEqual(self.roll_out(pod(side=CRASHED), pod(upload=RUNNING), pod()),
                         ["1", "0", "2"])

    def test_a_new_container_that_fails_stops_the_rollout(self):
        broken = pod(side=CRASHED, revision="new")
        self.assertEqual(self.roll_out(pod(), pod(), pod(), replacement=broken, succeeds=False),
                         ["2"])
        self.assertIn("see kubectl describe pod db-2", self.output)

    def test_a_refused_deletion_does_not_hide_the_other_pods(self):
        self.roll_out(pod(CRASHED), pod(CRASHED), pod(RUNNING, revision="new"), succeeds=False,
                      REFUSAL="403")
        for message in "db-0 cannot be deleted (403)", "db-1 cannot be", "db-2 is not ready":
            self.assertIn(message, self.output.splitlines()[-1])

    def test_servers_that_are_down_go_at_once(self):
        self.assertEqual(self.roll_out(pod(CRASHED), pod(CRASHED), pod(RUNNING))[0], "1! 0!")

    def test_unready_servers_that_the_majority_may_need_go_one_at_a_time(self):
        self.assertEqual(self.roll_out(pod(RUNNING), pod(RUNNING, CRASHED), pod()),
                         ["1", "0!", "2"])

    def test_an_unready_server_stays_while_it_may_be_the_second_of_three(self):
        self.assertEqual(self.roll_out(pod(RUNNING), pod(CRASHED, revision="new"), pod(),
                                       succeeds=False), [])

    def test_unready_servers_go_together_if_none_is_ready(self):
        self.assertEqual(self.roll_out(*[pod(RUNNING)] * 3), ["2! 1! 0!"])

    def test_the_pod_of_a_lost_machine_does_not_count_as_serving(self):
        self.assertEqual(self.roll_out(pod(lost=True), pod(side=CRASHED), pod()), ["0!", "1", "2"])

    def test_a_restore_is_not_waited_for(self):
        restoring = pod(RUNNING, revision="new")
        self.assertEqual(self.roll_out(restoring, succeeds=False), [])
        self.assertEqual(self.roll_out(pod(CRASHED), replacement=restoring, RESTORING="yes"),
                         ["0!"])

    def test_the_claim_of_a_removed_member_is_named(self):
        self.roll_out(pod(CRASHED, revision="new", exit_code=3), succeeds=False)
        self.assertIn("delete the claim data-db-0", self.output)

    def test_a_waiting_pod_does_not_hide_the_pod_that_it_waits_for(self):
        waiting = pod(RUNNING, revision="new")
        unscheduled = waiting.split("  - status:")[0] + (
            "  - message: no room\n    reason: Unschedulable\n  phase: Pending\n")
        stopping = waiting.replace("metadata:", "metadata:\n  deletionTimestamp: now")
        for cause, message in (
                (unscheduled, "db-2 is not ready (Unschedulable); see kubectl describe pod db-2"),
                (pod(CRASHED, revision="new"), "db-2 is not ready (CrashLoopBackOff)"),
                (pod(CRASHED, revision="new", exit_code=3), "delete the claim data-db-2"),
                (stopping, "db-2 is still stopping")):
            with self.subTest(message):
                self.roll_out(waiting, waiting, cause, replacement=cause, succeeds=False)
                error = self.output.splitlines()[-1]
                self.assertIn(message, error)
                self.assertIn("db-0 is not ready", error)


# A file POD.ROUTE makes a probe succeed. A file SET.VERB or POD.VERB overrides a node's reply.
NODES = {
    "curl": """for url; do :; done
        host=${url#*//}
        [ -e "${host%%.*}.live" ] || exit 6
        [ -e "${host%%.*}.${url##*/}" ] || exit 22""",
    "redis-cli": r"""pod=${2%%.*} verb=$4
        set=${pod%-*}
        shift 4
        [ -e $pod.live ] || { echo Could not connect; exit 1; }
        for reply in $pod.$verb $set.$verb; do [ ! -e $reply ] || { . ./$reply; exit; }; done
        case $verb in
          STATUS) cat shards ;;
          MEMBERS) for id in $(cat $set.ids); do
            printf 'id\n%s\nurl\nhttp://%s.d:12379\nrole\nvoter\n' $id $set-$((id - 1)); done ;;
          REMOVE) for id; do sed -i /^$id$/d $set.ids; done; echo OK ;;
        esac""",
    "date": "exec cat clock",
    "sleep": "echo $(($(cat clock) + $1)) >clock"}
UNREADABLE = ("echo NOAUTH Authentication required.", "echo NOPERM", "echo ERR unknown command",
              "echo Connection reset by peer; exit 1", "exit 124", "true",
              "head -c 90 shards; exit 124", "sed 's/[.]d/.elsewhere/g' shards")


class MembersTest(unittest.TestCase):
    def start(self, *sets, pods=3):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.write({name: f"#!/bin/sh\n{text}\n" for name, text in NODES.items()})
        self.write({"clock": "0"})
        for name in sets:
            self.write({f"{name}.ids": "".join(f"{n + 1}\n" for n in range(pods))})
            self.write({f"{name}-{n}.{route}": "" for n in range(pods)
                        for route in ("live", "ready")})
        self.list_shards(dict.fromkeys(sets, "active"))

    def list_shards(self, statuses):
        shards = [{"status": status, "nodes": [{"host": f"{name}-0.d"}]}
                  for name, status in statuses.items()]
        self.write({"shards": json.dumps({"shards": shards}, separators=(",", ":"))})

    def write(self, files):
        for name, text in files.items():
            (self.folder / name).write_text(text)
            (self.folder / name).chmod(0o700)

    def delete(self, pattern):
        for path in self.folder.glob(pattern):
            path.unlink()

    def members(self, *sets):
        return [len((self.folder / f"{name}.ids").read_text().split()) for name in sets]

    def change_to(self, sets, exit_code=0):
        """Returns the output of a change to three replicas."""
        done = subprocess.run(
            ["sh", ROOT / "deploy/helm/metastore/files/members.sh", "2", "3", "d", sets],
            cwd=self.folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env={"PATH": f"{self.folder}:{os.environ['PATH']}"}, timeout=30)
        self.assertEqual(done.returncode, exit_code, done.stdout)
        return done.stdout

    def test_an_unreadable_shard_list_protects_the_next_statefulset_while_it_runs(self):
        for reply in UNREADABLE:
            with self.subTest(reply):
                self.start("db", "db-s1")
                self.write({"db.STATUS": reply})
                self.assertIn("db-s1-0 may belong to a shard", self.change_to("db", 1))
                self.delete("db-s1-*")
                self.assertIn("Not checked", self.change_to("db"))

    def test_a_wrong_password_stops_only_a_change_that_deletes_a_statefulset(self):
        self.start("db", "db-s1", "db-s2")
        self.write({"db.STATUS": "echo NOAUTH", "db.MEMBERS": "echo NOAUTH"})
        self.delete("db-s2-0.*")
        self.assertIn("db-s2-1 may belong to a shard", self.change_to("db db-s1", 1))
        self.change_to("db db-s1 db-s2")

    def test_the_next_statefulset_of_a_long_name_is_found(self):
        name = "x" * 46 + "-long"
        self.start(name, "x" * 46 + "-s1")
        self.write({f"{name}.STATUS": "echo NOPERM"})
        self.assertIn("x-s1-0 may belong to a shard", self.change_to(name, 1))

    def test_shards_are_checked_without_the_member_list_and_by_any_ready_pod(self):
        self.start("db", "db-s1")
        self.write({"db.MEMBERS": "echo NOPERM", "db-0.STATUS": "exit 124"})
        self.assertIn("db-s1, which is a shard", self.change_to("db", 1))

    def test_only_a_ready_pod_can_show_that_a_statefulset_is_no_shard(self):
        self.start("db", "db-s1")
        self.list_shards({"db": "active", "db-s1": "removed"})
        self.assertEqual(self.change_to("db"), "")
        self.delete("db-?.ready")
        self.assertIn("no pod is ready", self.change_to("db", 1))

    def test_a_cluster_that_is_down_can_be_repaired(self):
        self.start("db", "db-s1")
        self.delete("db-?.*")
        self.assertIn("Not checked", self.change_to("db db-s1"))

    def test_no_member_is_removed_until_all_statefulsets_pass(self):
        for obstacle in (lambda: self.delete("db-s1-[12].ready"),
                         lambda: self.write({"db-s1.MEMBERS": "echo NOPERM"}),
                         lambda: self.write({"db.STATUS": "echo NOPERM", "db-s2-0.live": ""})):
            self.start("db", "db-s1", pods=5)
            obstacle()
            output = self.change_to("db db-s1", 1)
            self.assertEqual(self.members("db", "db-s1"), [5, 5])
            self.assertIn("removed no member", output)

    def test_a_removal_that_fails_half_way_is_reported_and_can_be_repeated(self):
        self.start("db", "db-s1", pods=5)
        self.write({"db-s1.REMOVE": "sed -i /4/d db-s1.ids; echo ERR no leader"})
        output = self.change_to("db db-s1", 1)
        self.assertIn("Already removed: the members in the pods db-3 db-4 db-s1-3.", output)
        self.assertIn("Possibly removed: the members in the pods db-s1-4.", output)
        self.assertIn("repeat the upgrade or rollback", output)
        self.delete("db-s1.REMOVE")
        self.change_to("db db-s1")
        self.assertEqual(self.members("db", "db-s1"), [3, 3])

    def test_a_removal_whose_reply_is_lost_is_reported(self):
        self.start("db", pods=5)
        self.write({"db.REMOVE": "sed -i /[45]/d db.ids; exit 124"})
        self.assertIn("Removed the members 4 5 from db.", self.change_to("db"))

    def test_a_statefulset_that_goes_down_after_the_check_fails_the_job(self):
        self.start("db", "db-s1", pods=5)
        self.write({"db.REMOVE": "rm db-s1-*; echo OK"})
        output = self.change_to("db db-s1", 1)
        self.assertIn("Already removed: the members in the pods db-3 db-4.", output)
        self.assertNotIn("Possibly", output)


if __name__ == "__main__":
    unittest.main()
