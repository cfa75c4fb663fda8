"""The order in which the chart's rollout.sh deletes pods, with files for the API and the clock."""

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


if __name__ == "__main__":
    unittest.main()
