"""Runs the binary under test as the image would: with the Dockerfile's entry point, environment and
user, a read-only root, and its own host name, network and process namespaces.

The containers share a bridge that has no route out. Names come from a shared hosts file.
"""

import json
import os
import shlex
import shutil
import signal
import subprocess
import sys

from servers import ROOT, metastore_binary

# For scripts that import these tests with only tests/deploy and tests/compat on their path.
sys.path.append(str(ROOT / "tests"))
from support.programs import run  # noqa: E402

INSIDE = "METASTORE_TEST_PRIVATE_BRIDGE"
SUBNET = "10.77.0"


def enter_private_network():
    """Restarts this program in namespaces that end with it."""
    if INSIDE not in os.environ:
        if os.geteuid() != 0:
            sys.exit("these tests create namespaces and change users: run them as root")
        command = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc", sys.executable]
        os.execvpe("unshare", command + sys.argv, {**os.environ, INSIDE: "1"})
    run("ip", "-batch", "-", input=f"""link set lo up
        link add name hub0 address 02:00:00:00:00:01 type bridge
        address add {SUBNET}.1/24 dev hub0
        link set hub0 up\n""")


def image():
    """The last argument of each instruction in the Dockerfile."""
    lines = (ROOT / "deploy/Dockerfile").read_text().replace("\\\n", "").splitlines()
    return dict(line.split(" ", 1) for line in lines if line[:1].isupper())


class Network:
    last_address = 1

    def __init__(self, directory):
        self.directory = directory
        self.hosts = directory / "hosts"
        self.names = {}
        self.publish("localhost", "127.0.0.1")
        (directory / "bin").mkdir()
        self.install(metastore_binary())

    def install(self, binary):
        """Containers that start from now on run this binary."""
        (self.directory / "bin/metaStore").unlink(missing_ok=True)
        shutil.copy(binary, self.directory / "bin/metaStore")

    def publish(self, name, *addresses):
        self.names[name] = addresses
        self.hosts.write_text("".join(f"{a} {n}\n" for n, of in self.names.items() for a in of))

    @classmethod
    def new_address(cls):
        cls.last_address += 1
        return f"{SUBNET}.{cls.last_address}"


class Container:
    def __init__(self, network, hostname, name, env, args=(), files=None, volume="/data"):
        self.network, self.hostname, self.name = network, hostname, name
        self.env = {**dict(pair.split("=", 1) for pair in shlex.split(image()["ENV"])), **env}
        self.command = json.loads(image()["ENTRYPOINT"]) + list(args)
        self.root = network.directory / hostname
        self.volume = self.root / volume.lstrip("/")
        self.output = network.directory / f"{hostname}.log"
        self.process = self.address = None
        system = {"/etc/hosts": "", "/etc/host.conf": "multi on\n",
                  "/etc/nsswitch.conf": "hosts: files\n"}
        for path, text in {**system, **(files or {})}.items():
            file = self.root / path.lstrip("/")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)

    def start(self, publish=True):
        """Like a pod, it gets another address each time."""
        self.address = self.network.new_address()
        self.volume.mkdir(exist_ok=True)
        os.chown(self.volume, *map(int, image()["USER"].split(":")))
        link = "veth" + self.address.split(".")[-1]
        binds = {path: path for path in ("/usr", "/lib", "/lib64") if os.path.exists(path)}
        binds[self.env["PATH"].split(":")[0]] = self.network.directory / "bin"
        setup = [
            ["ip", "link", "set", "lo", "up"], ["ip", "link", "set", "eth0", "up"],
            ["ip", "address", "add", self.address + "/24", "dev", "eth0"],
            ["hostname", self.hostname],
            ["mount", "--bind", self.root, self.root],
            ["mount", "--bind", self.volume, self.volume],
            ["mount", "--bind", self.network.hosts, self.root / "etc/hosts"],
            ["mount", "--mkdir", "-t", "proc", "proc", self.root / "proc"],
            *(["mount", "--mkdir", "-o", "bind,ro", source, f"{self.root}{target}"]
              for target, source in {**binds, "/dev": "/dev"}.items()),
            ["mount", "-o", "remount,bind,ro", self.root],
            ["exec", "chroot", "--userspec", image()["USER"], self.root, "env", "-i",
             "-C", image()["WORKDIR"], *(f"{k}={v}" for k, v in self.env.items()), *self.command]]
        script = "echo; read connected; exec >&2\n"
        script += "\n".join(shlex.join(map(str, words)) for words in setup)
        with self.output.open("w") as output:
            self.process = subprocess.Popen(
                ["unshare", "--net", "--uts", "--mount", "--pid", "--fork", "sh", "-ec", script],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=output)
        with self.process.stdin, self.process.stdout:
            self.process.stdout.readline()
            run("ip", "link", "add", "name", link, "up", "master", "hub0", "type", "veth",
                "peer", "name", "eth0", "netns", str(self.process.pid))
            self.process.stdin.write(b"\n")
        if publish:
            self.network.publish(self.name, self.address)

    def stop(self, number=signal.SIGKILL):
        """Returns the exit code."""
        if self.process.poll() is None:
            os.kill(int(run("pgrep", "--parent", str(self.process.pid))), number)
        return self.process.wait()

    def lose_volume(self):
        self.stop()
        shutil.rmtree(self.volume)

    def is_healthy(self):
        check = json.loads(image()["HEALTHCHECK"].split("CMD")[1])
        command = ["nsenter", "--net", "--target", str(self.process.pid), *check]
        env = {"PATH": os.defpath}
        return subprocess.run(command, capture_output=True, env=env).returncode == 0

    def log(self):
        return self.output.read_text()
