"""Operates the Helm chart on a real control plane (see kube/).

    kubernetes_test.py [--guest] [STEP...]

A script stands in for the kubelet. With --guest, the steps of GUEST_STEPS run under a real one.
Each step installs its own release, and ends by checking that no acknowledged write is lost.
PREVIOUS_RELEASE names that release's commit, and RELEASED_METASTORE its binary. With KEEP=1, the
logs of all pods stay on disk.
"""

import concurrent.futures
import contextlib
import os
import pathlib
import shlex
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import unittest

import redis

from containers import INSIDE, enter_private_network, image
from kube import guest_node
from kube.control_plane import ADDRESS, ControlPlane
from kube.kubelet import Kubelet
from kube.release import CHART, Counter, Release
from kube.sandbox import Image
from kube.volumes import Provisioner
from servers import ROOT, metastore_binary
from support.programs import run
from support.versions import newest_machine_version

PODS = [f"db-metastore-{ordinal}" for ordinal in range(3)]
GUEST_STEPS = ["install", "kill", "upgrade"]
IN_GUEST = "--guest" in sys.argv
TLS = {"tls": {"enabled": True, "existingSecret": "certificate"}}


def make_images(directory):
    env = dict(pair.split("=", 1) for pair in shlex.split(image()["ENV"]))
    images = {}
    for name, program, source, variables in (
            ("metastore:new", "metaStore", metastore_binary(), env),
            ("metastore:previous", "metaStore", os.environ["RELEASED_METASTORE"], env),
            ("rclone", "rclone", shutil.which("rclone"), {})):
        (directory / name).mkdir()
        shutil.copy(source, directory / name / program)
        images[name] = Image(directory / name, [program], variables)
    # The shell and the utilities of rclone's image are those of BusyBox.
    run("busybox", "--install", "-s", directory / "rclone")
    return images


class Steps(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = pathlib.Path(tempfile.mkdtemp(prefix="metastore-kubernetes-"))
        if os.environ.get("KEEP"):
            print(f"The logs are in {cls.directory}.")
        else:
            cls.addClassCleanup(shutil.rmtree, cls.directory, ignore_errors=True)
        cls.plane = cls.enterClassContext(ControlPlane(cls.directory))
        cls.kubelet = cls.enterClassContext(
            guest_node.GuestNode(cls.plane, cls.directory) if IN_GUEST
            else Kubelet(cls.plane, cls.directory, make_images(cls.directory)))
        cls.enterClassContext(Provisioner(cls.plane, cls.kubelet.make_volume))

    def setUp(self):
        self.release = self.new_release(self._testMethodName[5:].replace("_", "-"))

    def new_release(self, namespace):
        release = Release(self.plane, namespace, guest_node.SLOW_MACHINE if IN_GUEST else {})
        self.addCleanup(self.remove, release)
        return release

    def remove(self, release):
        """Stops its pods without their preStop hooks, as if their machines were lost."""
        release.kubectl("delete", "statefulsets,jobs", "--all", "--cascade=orphan")
        release.kubectl("delete", "pods", "--all", "--force", stderr=subprocess.DEVNULL)

    def install(self, values=None, **options):
        self.release.install({"image": {"tag": "new"}, **(values or {})}, **options)
        self.start_writing()

    def start_writing(self):
        self.counter = Counter(self.release)
        self.counter.start()
        self.addCleanup(self.counter.stop)
        self.counter.wait_for_writes()

    def assert_nothing_lost(self):
        self.release.wait_until_ready()
        self.counter.wait_for_writes()
        self.counter.stop()
        self.assertEqual(self.release.missing(self.counter.acknowledged), set())
        print(f"{len(self.counter.acknowledged)} writes, none lost, longest pause "
              f"{self.counter.longest_pause_s:.1f} s ... ", end="", file=sys.stderr)

    def replacements(self):
        """The lines in which the last rollout names a pod that it has deleted."""
        log = self.release.kubectl("logs", "job/db-metastore-rollout")
        return [line.removeprefix("Replacing pod ") for line in log.splitlines()
                if line.startswith("Replacing")]

    def assert_replaced_one_by_one(self):
        self.assertEqual(self.replacements(), [f"{pod}, which is outdated." for pod in PODS[::-1]])
        self.assertEqual(self.release.ready_pods(), PODS)

    def assert_replaced_together(self):
        self.assertEqual(self.replacements(), [f"{pod}, together with all other outdated pods."
                                               for pod in PODS[::-1]])
        self.assertEqual(self.release.ready_pods(), PODS)

    def break_pod(self, name):
        """It dies at any memory limit below 3 GiB."""
        self.kubelet.needed_gib[self.release.namespace, name] = 3
        self.release.until(lambda: name not in self.release.ready_pods())

    def issue_certificate(self):
        """Stores a new certificate from the release's CA in a Secret, and returns it."""
        folder = self.directory / self.release.namespace
        request = "openssl req -x509 -newkey ed25519 -nodes -days 90"
        if not folder.exists():
            folder.mkdir()
            run(*f"{request} -subj /CN=ca -keyout ca.key -out ca.crt".split(), cwd=folder,
                stderr=subprocess.PIPE)
        names = f"DNS:db-metastore,DNS:{self.release.service},DNS:{self.release.host('*')}"
        run(*f"""{request} -subj /CN=node -CA ca.crt -CAkey ca.key -keyout tls.key -out tls.crt
            -addext subjectAltName={names} -addext basicConstraints=CA:FALSE""".split(),
            cwd=folder, stderr=subprocess.PIPE)
        self.release.put_secret("certificate", {
            name: (folder / name).read_text() for name in ("ca.crt", "tls.crt", "tls.key")})
        self.tls_login = {"ssl": True, "ssl_ca_certs": folder / "ca.crt",
                          "ssl_certfile": folder / "tls.crt", "ssl_keyfile": folder / "tls.key"}
        return (folder / "tls.crt").read_text()

    def test_install(self):
        self.release.put_secret("users", {"users.acl": "user app on >first ~* +@read\n"})
        self.install({"auth": {"usersSecret": "users"}, "sentinel": {"enabled": True},
                      "commonLabels": {"team": "storage"}, "serviceAccount": {"create": True},
                      "networkPolicy": {"enabled": True},
                      "service": {"type": "LoadBalancer", "separateHttp": True,
                                  "loadBalancerSourceRanges": ["10.0.0.0/8"]}})
        self.release.helm("test", "db")
        self.assertEqual(self.release.connect(port=26379).execute_command("ROLE")[0], "sentinel")
        self.assertEqual(run("curl", "--silent", "--fail", self.release.service.replace(
            ".", "-http.", 1) + ":12380/-/live").strip(), "live")
        self.assertTrue(self.release.connect(username="app", password="first").dbsize())
        before = self.release.uids()
        self.release.upgrade()
        self.assertEqual(self.release.uids(), before)
        self.release.put_secret("users", {"users.acl": "user app on >second ~* +@read\n"})
        self.release.upgrade()
        self.assert_replaced_one_by_one()
        self.assertTrue(self.release.connect(username="app", password="second").dbsize())
        self.assertRaises(redis.RedisError,
                          self.release.connect(username="app", password="first").dbsize)
        self.assert_nothing_lost()

    def test_kill(self):
        self.install()
        leader = PODS[self.release.ask(PODS[0], "INFO", "raft")["raft_leader"] - 1]
        kills = dict.fromkeys(PODS, 0)
        for victims in ([leader], PODS):
            for pod in victims:
                self.kubelet.kill(self.release.namespace, pod)
                kills[pod] += 1
            self.release.until(lambda: self.release.restarts() == kills)
            self.counter.wait_for_writes()
            self.release.until(lambda: all(self.release.ask(pod, "DBSIZE") for pod in PODS))
        self.assertEqual(self.release.restarts(), kills)
        self.assert_nothing_lost()

    def test_drain(self):
        self.install()
        nodes = [self.release.pods()[pod]["spec"]["nodeName"] for pod in PODS[:2]]
        self.addCleanup(self.release.kubectl, "uncordon", *nodes)
        drains = [subprocess.Popen(["kubectl", "drain", node, "--delete-emptydir-data",
                                    "--timeout", "5m"], text=True, stdout=subprocess.PIPE,
                                   stderr=subprocess.STDOUT) for node in nodes]
        output = "".join(drain.communicate()[0] for drain in drains)
        self.assertEqual([drain.returncode for drain in drains], [0, 0], output)
        self.assertIn("disruption budget", output)
        self.assert_nothing_lost()
        self.assertFalse({pod["spec"]["nodeName"] for pod in self.release.pods().values()}
                         & set(nodes))

    def install_previous_release(self, values):
        commit = os.environ["PREVIOUS_RELEASE"]
        (self.directory / commit).mkdir(exist_ok=True)
        run("sh", "-c", f"git -C {shlex.quote(str(ROOT))} archive {commit} deploy | tar -x",
            cwd=self.directory / commit)
        self.install({"image": {"tag": "previous"}, **values},
                     chart=self.directory / commit / "deploy/helm/metastore")

    def test_hold_version(self):
        def seen(field):
            return {self.release.ask(pod, "INFO", "server", "raft")[field]
                    for pod in self.release.ready_pods()}

        def upgrade(hold):
            self.release.upgrade(None, "--set", "image.tag=new",
                                 "--set", f"config.hold-version={hold}")
            self.counter.wait_for_writes()

        def images():
            return {pod["spec"]["containers"][0]["image"] for pod in self.release.pods().values()
                    if pod["metadata"]["name"] in PODS}

        self.install_previous_release({"shards": 2})
        (released,) = seen("raft_state_machine_version")
        upgrade("true")
        self.assertEqual((images(), seen("raft_state_machine_version")),
                         ({"metastore:new"}, {released}))
        self.release.helm("rollback", "db")
        self.counter.wait_for_writes()
        self.assertEqual(images(), {"metastore:previous"})
        upgrade("true")
        upgrade("false")
        self.release.until(lambda: seen("raft_state_machine_version") == {newest_machine_version()})
        self.assert_nothing_lost()

    def roles(self):
        return sorted(self.release.ask(pod, "ROLE")[0] for pod in PODS)

    def test_upgrade(self):
        """With `defaults` 0.5, the pods of 0.8.0 have no balancer port and all claim to lead."""
        self.install_previous_release({"defaults": "0.5"})
        self.assertEqual(self.roles(), ["master"] * 3)
        self.release.upgrade({"image": {"tag": "new"}, "defaults": ""})
        self.assert_replaced_one_by_one()
        self.release.until(lambda: self.roles() == ["master", "slave", "slave"])
        self.assertEqual({self.release.connect().execute_command("ROLE")[0] for _ in range(20)},
                         {"master"})
        self.assert_nothing_lost()

    def test_scale(self):
        self.install()
        self.release.upgrade({"replicas": 5})
        self.assertEqual(len(self.release.ready_pods()), 5)
        self.assertEqual(len(self.release.ask(PODS[0], "RAFT", "MEMBERS")), 5)
        self.release.upgrade({"replicas": 3})
        self.assertEqual(len(self.release.ask(PODS[0], "RAFT", "MEMBERS")), 3)
        self.release.until(lambda: list(self.release.pods()) == PODS)
        self.assert_nothing_lost()

    def test_roll_back_scaling(self):
        self.release.kubectl("cordon", "node-4", "node-5")
        self.addCleanup(self.release.kubectl, "uncordon", "node-4", "node-5")
        self.install()
        self.release.upgrade({"replicas": 5, "rollout": {"waitSeconds": 10}}, succeeds=False)
        self.release.until(lambda: len(self.release.ready_pods()) == 4)
        self.release.helm("rollback", "db")
        self.assertEqual(len(self.release.ask(PODS[0], "RAFT", "MEMBERS")), 3)
        self.release.until(lambda: list(self.release.pods()) == PODS)
        self.assert_nothing_lost()

    def test_repair(self):
        self.install()
        self.break_pod(PODS[0])
        self.release.helm("test", "db", succeeds=False)
        self.assertIn("No contact with", self.release.kubectl("logs", "db-metastore-test"))
        before = self.release.uids()
        output = self.release.upgrade({"config": {"log-level": "warning"}}, "--set",
                                      "rollout.waitSeconds=20", succeeds=False)
        self.assertRegex(output, f"{PODS[0]} is not ready .*OOMKilled")
        self.assertEqual([pod for pod in PODS if self.release.uids()[pod] == before[pod]], PODS[1:])
        self.release.upgrade({"resources": {"limits": {"memory": "4Gi"}},
                              "rollout": {"waitSeconds": 240}}, "--wait")
        self.assertEqual([line.split(",")[0] for line in self.replacements()],
                         [PODS[0], PODS[2], PODS[1]])
        self.assert_nothing_lost()

    def test_unready(self):
        """A pod that runs but fails its probe is not replaced together with a healthy one."""
        self.install()
        frozen = self.kubelet.pod(self.release.namespace, PODS[0]).container("metastore").process
        frozen.signal(signal.SIGSTOP)
        self.release.until(lambda: PODS[0] not in self.release.ready_pods())
        with concurrent.futures.ThreadPoolExecutor() as pool:
            upgrade = pool.submit(self.release.upgrade, {"config": {"log-level": "warning"}})
            self.release.until(lambda: "is not ready" in self.release.kubectl(
                "logs", "--selector", "job-name=db-metastore-rollout", "--ignore-errors"))
            frozen.signal(signal.SIGCONT)
            upgrade.result()
        self.assert_replaced_one_by_one()
        frozen = self.kubelet.pod(self.release.namespace, PODS[0]).container("metastore").process
        frozen.signal(signal.SIGSTOP)
        self.release.until(lambda: PODS[0] not in self.release.ready_pods())
        self.release.upgrade({"config": {"log-level": "notice"}, "rollout": {"waitSeconds": 60}})
        self.assertEqual(self.replacements()[0], f"{PODS[0]}, which is outdated and not ready.")
        self.assert_nothing_lost()

    def test_too_few_machines(self):
        """The error names the pod that has no machine, as well as the pods that wait for it."""
        spare = self.release.kubectl("get", "nodes", "--output", "name").split()[2:]
        self.release.kubectl("cordon", *spare)
        self.addCleanup(self.release.kubectl, "uncordon", *spare)
        output = self.release.helm("install", "db", CHART, succeeds=False, values={
            "image": {"tag": "new"}, "antiAffinity": {"required": True},
            "rollout": {"waitSeconds": 20}})
        error = output.split("The rollout has stopped")[1]
        for pod in PODS:
            self.assertIn(f"{pod} is not ready", error)
        self.assertIn("(Unschedulable); see kubectl describe pod", error)
        self.release.kubectl("uncordon", *spare)
        self.release.upgrade({"rollout": {"waitSeconds": 240}})
        self.release.read_password("db-metastore")
        self.start_writing()
        self.assert_nothing_lost()

    def test_rollback(self):
        self.install()
        before = self.release.uids()
        output = self.release.upgrade({"config": {"election-timeout": "soon"},
                                       "rollout": {"waitSeconds": 30}}, succeeds=False)
        self.assertIn(f"{PODS[2]} is not ready", output)
        self.release.helm("rollback", "db", "1")
        self.assertEqual(self.release.ready_pods(), PODS)
        self.assertEqual([pod for pod in PODS if self.release.uids()[pod] == before[pod]], PODS[:2])
        self.assert_nothing_lost()

    def test_waiting_pod(self):
        self.install()
        self.break_pod(PODS[0])
        self.release.until(lambda: self.release.ask(PODS[2], "INFO", "raft")["raft_leader"] > 1)
        before = self.release.uids()[PODS[2]]
        self.release.kubectl("delete", "pod", PODS[2], "--wait=false")
        self.release.until(lambda: "deleted but keeps running (wait"
                           in self.release.kubectl("logs", PODS[2]))
        self.counter.wait_for_writes()
        self.release.upgrade({"resources": {"limits": {"memory": "4Gi"}}})
        self.assertNotEqual(self.release.uids()[PODS[2]], before)
        self.assert_nothing_lost()

    def test_tls(self):
        self.install()
        self.issue_certificate()
        self.release.upgrade(TLS)
        self.assert_replaced_together()
        self.release.login.update(self.tls_login)
        self.release.helm("test", "db")
        self.assert_nothing_lost()

    def test_renew(self):
        self.issue_certificate()
        self.release.login.update(self.tls_login)
        self.install(TLS)
        before = self.release.uids()
        renewed = self.issue_certificate()
        for pod in PODS:
            self.release.until(
                lambda: ssl.get_server_certificate((self.release.host(pod), 12380)) == renewed)
        self.assertEqual(self.release.uids(), before)
        self.assert_nothing_lost()

    def test_secrets(self):
        def change(password, cluster_secret):
            self.release.put_secret("mine", {"password": password,
                                             "cluster-secret": cluster_secret})
            self.release.upgrade()

        self.release.put_secret("mine", {"password": "word", "cluster-secret": "one"})
        self.install({"auth": {"existingSecret": "mine"}})
        change("other", "one two")
        self.assert_replaced_one_by_one()
        self.release.login["password"] = "other"
        self.counter.wait_for_writes()
        # The other pods' hooks would wait for this one, which returns with the new secret.
        self.break_pod(PODS[0])
        self.release.put_secret("mine", {"password": "other", "cluster-secret": "three"})
        self.release.upgrade({"resources": {"limits": {"memory": "4Gi"}}})
        self.assert_replaced_together()
        self.assert_nothing_lost()

    def test_replace_volume(self):
        self.install()
        claim = f"data-{PODS[0]}"
        before = self.release.get("pvc", claim)["spec"]["volumeName"]
        self.release.kubectl("delete", "pvc", claim, "--wait=false")
        self.release.kubectl("delete", "pod", PODS[0])
        self.assert_nothing_lost()
        self.assertNotEqual(self.release.get("pvc", claim)["spec"]["volumeName"], before)

    def test_add_shard(self):
        self.install({"config": {"cluster-enabled": True}})
        self.release.upgrade({"shards": 2})
        self.release.helm("test", "db")
        self.assert_nothing_lost()
        for pod in ("db-metastore-0", "db-metastore-s1-0"):
            self.assertGreater(self.release.ask(pod, "DBSIZE"), 0)

    @contextlib.contextmanager
    def local_s3(self):
        """Yields the directory of its bucket `backups`."""
        bucket = self.directory / f"s3-{self.release.namespace}" / "backups"
        bucket.mkdir(parents=True)
        with subprocess.Popen(["rclone", "serve", "s3", "--addr", f"{ADDRESS}:9000", "--auth-key",
                               "key,secret", bucket.parent], stderr=subprocess.DEVNULL) as server:
            try:
                yield bucket
            finally:
                server.kill()

    def back_up_and_restore(self, values, **s3):
        """Returns the contents of the uploaded files."""
        bucket = self.enterContext(self.local_s3())
        s3.update(endpoint=f"http://{ADDRESS}:9000", existingSecret="s3", image="rclone")
        restored = self.new_release(self.release.namespace + "-restored")
        for release in (self.release, restored):
            release.put_secret("s3", {"AWS_ACCESS_KEY_ID": "key",
                                      "AWS_SECRET_ACCESS_KEY": "secret"})
            release.put_secret("encryption", {"password": "a long phrase"})
        self.install({**values, "backup": {"enabled": True},
                      "s3": {**s3, "backupPath": "backups/db", "uploadSeconds": 10}})
        self.assert_nothing_lost()
        self.wait_for_uploads()
        self.remove(self.release)
        restored.install({**values, "image": {"tag": "new"},
                          "s3": {**s3, "restorePath": "backups/db"}})
        self.assertEqual(restored.missing(self.counter.acknowledged), set())
        restored.upgrade({"s3": {"restorePath": ""}})
        restored.helm("test", "db")
        self.assertEqual(restored.missing(self.counter.acknowledged), set())
        return b"".join(path.read_bytes() for path in bucket.rglob("*") if path.is_file())

    def wait_for_uploads(self):
        """Until the first pod of each shard has uploaded all that it has applied so far."""
        for name in (name for name in self.release.pods() if name.endswith("-0")):
            applied = self.release.ask(name, "INFO", "raft")["raft_applied_index"]
            self.release.until(lambda: applied <= self.release.ask(
                name, "INFO", "persistence")["log_archive_index"])
            volume = self.kubelet.pod(self.release.namespace, name).volumes["backup"]
            # The first upload that ends may have begun before the last segment was written.
            for _ in range(2):
                for marker in volume.rglob("UPLOADED"):
                    marker.unlink()
                self.release.until(lambda: list(volume.rglob("UPLOADED")))

    def test_restore(self):
        self.assertIn(b"n:10", self.back_up_and_restore({}))

    def test_restore_encrypted_shards(self):
        self.assertNotIn(b"n:10", self.back_up_and_restore({"shards": 2, "replicas": 1},
                                                           encryptionSecret="encryption"))


def main():
    steps = [word for word in sys.argv[1:] if word != "--guest"]
    if IN_GUEST:
        steps = [step for step in GUEST_STEPS if step in steps or not steps]
        if not steps:
            return
        if INSIDE not in os.environ:
            guest_node.build_disk(os.environ["PREVIOUS_RELEASE"])
    enter_private_network()
    for variable in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[variable]
    tests = [f"Steps.test_{step.replace('-', '_')}" for step in steps]
    unittest.main(argv=sys.argv[:1] + tests, verbosity=2, warnings="ignore")


if __name__ == "__main__":
    main()
