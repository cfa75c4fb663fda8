"""Builds the image with the README's command, and runs it under podman in a guest.

The guest has no route out, so the image is built outside and brought in on a disk. In the guest,
`docker` is podman. Nothing there schedules health checks, so the tests run them.
"""

import argparse
import concurrent.futures
import functools
import json
import os
import pathlib
import re
import shlex
import shutil
import sys
import tempfile
import threading
import unittest

import containers
import guest_files
from guest import Guest
from image import Store
from servers import ROOT
from support import waiting
from support.programs import run

sys.path.append(str(ROOT / "examples"))
import cluster  # noqa: E402
import safe_counter  # noqa: E402

PACKAGES = ("podman", "podman-compose", "crun", "netavark", "aardvark-dns", "python3-redis",
            "redis-tools")
TIMEOUT_S = 600
DISK = "METASTORE_TEST_IMAGE_DISK"
README_BUILD, README_RUN = re.search(
    r"^docker build (.*?) &&\s+(docker run .*)$",
    (ROOT / "README.md").read_text().replace("\\\n", ""), re.M).groups()
NODES = {f"metastore_node{number}_1": 6378 + number for number in (1, 2, 3)}
# Compose publishes on the guest's loopback address only, so relays listen on higher ports.
RELAY_OFFSET = 1000
PREPARE_GUEST = """
mount /dev/vdb /mnt
mount --mkdir --bind /mnt/storage /var/lib/containers/storage
ln -s /usr/bin/podman /usr/local/bin/docker
cat > /etc/containers/containers.conf <<END
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
[network]
network_backend = "netavark"
END
modprobe overlay
"""
# Three nodes share one emulated CPU, on which the default timeouts cause constant elections.
SLOW_MACHINE = {"METASTORE_ELECTION_TIMEOUT": "8000", "METASTORE_HEARTBEAT_INTERVAL": "1000",
                "METASTORE_REQUEST_TIMEOUT": "30000"}
guest = None


def setUpModule():
    global guest
    disk = pathlib.Path(os.environ[DISK])
    guest = unittest.enterModuleContext(Guest(
        disk.parent, guest_files.debian_root(PACKAGES), [f"{disk},snapshot=on"], memory_mb=3072))
    guest.run(PREPARE_GUEST)


def until(condition, what):
    def logs():
        return guest.attempt("podman ps --all; podman logs --names $(podman ps -aq)")[1]

    return waiting.until(condition, what, explain=logs, patience_s=TIMEOUT_S, poll_s=1)


def eventually(script):
    until(lambda: guest.attempt(script)[0] == 0, script)


@functools.cache
def health_check():
    kind, *command = json.loads(guest.run(
        "podman image inspect --format '{{json .HealthCheck.Test}}' metastore"))
    assert kind == "CMD", kind
    return shlex.join(command)


def wait_until_healthy(container):
    """Under emulation, `podman healthcheck run` itself can take longer than the check's timeout."""
    eventually(f"podman exec {container} {health_check()}")


class GuestTest(unittest.TestCase):
    def tearDown(self):
        guest.run("podman rm --all --force --volumes --time 0")


class ImageTest(GuestTest):
    def test_the_command_of_the_readme_starts_a_node_that_needs_its_password(self):
        guest.run(f"{README_RUN} >/tmp/readme.log 2>&1 &")
        eventually("redis-cli -e -a secret set k v")
        self.assertIn("NOAUTH", guest.attempt("redis-cli get k")[1])

    def test_the_example_passes_and_removes_its_container(self):
        self.assertRegex(guest.run("python3 /mnt/container_test.py"), r"Ran 2 tests .*\s+OK")
        self.assertEqual(guest.run("podman ps --all --quiet"), "")

    def test_a_mounted_file_overrides_the_defaults_of_the_image(self):
        guest.run("""
            printf '%s\\n' 'redis-port 7000' 'data-dir /data/mine' 'protected-mode no' >/tmp/conf
            podman run -d --name node -p 127.0.0.1:7000:7000 -v /tmp/conf:/etc/metastore.conf:ro \\
              metastore --config /etc/metastore.conf""")
        eventually("redis-cli -e -p 7000 set k v")
        guest.run("podman exec node test -f /data/mine/IDENTITY")
        self.assertIn("DEBUG command not allowed", guest.run("redis-cli -p 7000 debug sleep 0"))

    def test_it_is_healthy_with_a_proxy_and_has_a_temporary_directory_when_read_only(self):
        # Docker mounts no tmpfs of its own accord. Nothing listens on the proxy's port.
        guest.run("podman run -d --name node --read-only --read-only-tmpfs=false "
                  "-e http_proxy=http://127.0.0.1:9 metastore")
        wait_until_healthy("node")
        self.assertRegex(guest.run("podman exec node mktemp"), r"^/tmp/")


class ComposeTest(GuestTest):
    def start_project(self):
        override = {"services": {f"node{n}": {"environment": SLOW_MACHINE} for n in (1, 2, 3)}}
        guest.run(f"""
            cd /mnt/deploy
            echo '{json.dumps(override)}' > slow.yaml
            mkdir -m 700 secrets
            echo word > secrets/password
            echo another-word-for-the-cluster > secrets/cluster-secret
            chmod 644 secrets/*
            podman-compose -p metastore -f compose.yaml -f slow.yaml up --detach --no-build""")
        for name, port in NODES.items():
            wait_until_healthy(name)
            guest.run(f"busybox nc -ll -p {port + RELAY_OFFSET} -e busybox nc 127.0.0.1 {port} "
                      ">/dev/null 2>&1 &")

    @staticmethod
    def client(*names):
        ports = [NODES[name] + RELAY_OFFSET for name in names]
        return cluster.Cluster([f":word@{guest.address}:{port}" for port in ports])

    def leader(self):
        return next((name for name in NODES
                     if self.client(name).call("INFO", "raft")["raft_role"] == "leader"), None)

    def count_through_a_kill(self):
        """Returns the replies to the increments."""
        replies, done = [], threading.Event()

        def count(client):
            while not done.is_set():
                replies.append(safe_counter.increment(client))

        def wait_for_more():
            goal = len(replies) + 50
            until(lambda: len(replies) >= goal or counting.done(), "50 more increments")

        leader = until(self.leader, "a leader")
        client = self.client(leader, *(name for name in NODES if name != leader))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            counting = pool.submit(count, client)
            try:
                wait_for_more()
                guest.run(f"podman kill {leader}")
                wait_for_more()
                guest.run(f"podman start {leader}")
                wait_until_healthy(leader)
                wait_for_more()
            finally:
                done.set()
            counting.result()
        self.assertGreater(client.retries, 0, "the client did not notice the kill")
        print(f"\n{len(replies)} increments through a kill of {leader}, {client.retries} retries")
        return replies

    def check_tools(self, name):
        """Exit code 1 reports findings, which the slow clock and disk of a guest can cause."""
        for tool, expected in (("status", "Alarms"), ("doctor", "fsync")):
            code, output = guest.attempt(f"podman exec {name} metaStore {tool}")
            self.assertIn(code, (0, 1), output)
            self.assertIn(expected, output)
        script = "REDISCLI_AUTH=$(cat $METASTORE_REQUIREPASS_FILE) redis-cli ping && mktemp"
        self.assertRegex(guest.run(f"podman exec {name} sh -c '{script}'"), r"^PONG\n/tmp/")

    def test_three_nodes_count_every_increment_through_a_kill_of_the_leader(self):
        self.start_project()
        replies = self.count_through_a_kill()
        self.assertEqual(replies, list(range(1, len(replies) + 1)))
        for name in NODES:
            self.assertEqual(int(self.client(name).call("GET", "counter")), len(replies))
        self.check_tools(next(iter(NODES)))


def build_disk(disk, prebuilt):
    """Makes a disk with the image, the Compose file and the example."""
    with tempfile.TemporaryDirectory(prefix="metastore-image-") as directory:
        store = Store(pathlib.Path(directory))
        store.add_base()
        store.build(shlex.split(README_BUILD), prebuilt)
        # Compose would build the same Dockerfile under these names.
        store.tag("metastore", *(name.removesuffix("_1") for name in NODES))
        contents = store.directory / "disk"
        (contents / "deploy").mkdir(parents=True)
        shutil.copy(ROOT / "deploy/compose.yaml", contents / "deploy")
        shutil.copy(ROOT / "examples/container_test.py", contents)
        run("cp", "-a", store.path, contents)
        guest_files.make_disk(disk, contents)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--prebuilt", type=os.path.abspath, metavar="SERVER",
                        help="use this binary instead of compiling one")
    parser.add_argument("--disk", type=pathlib.Path, default=guest_files.CACHE / "image.img",
                        help="where to keep the built image")
    parser.add_argument("--no-build", action="store_true", help="use the image of the last run")
    args, tests = parser.parse_known_args()
    if containers.INSIDE not in os.environ:
        guest_files.debian_root(PACKAGES)
        if not args.no_build:
            build_disk(args.disk, args.prebuilt)
    os.environ[DISK] = str(args.disk.resolve())
    containers.enter_private_network()
    unittest.main(argv=[sys.argv[0], "-v", *tests])


if __name__ == "__main__":
    main()
