"""The processes of a pod: namespaces, a read-only root and the user of its security context.

An image is a directory of programs in front of the machine's /usr.
"""

import contextlib
import dataclasses
import os
import pathlib
import shlex
import signal
import subprocess

from containers import Network
from kube.control_plane import ADDRESS
from support.programs import run


@dataclasses.dataclass
class Image:
    programs: pathlib.Path
    entrypoint: list
    env: dict


class Sandbox:
    """Holds the network and the host name that a pod's containers share."""

    def __init__(self, hostname):
        self.address = Network.new_address()
        self.process = subprocess.Popen(
            ["unshare", "--net", "--uts", "sh", "-ec", f"hostname {hostname}; echo; exec cat"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.process.stdout.readline()
        self.enter = ["nsenter", "--net", "--uts", "--target", str(self.process.pid)]
        run("ip", "link", "add", "name", "veth" + self.address.split(".")[-1], "up", "master",
            "hub0", "type", "veth", "peer", "name", "eth0", "netns", str(self.process.pid))
        run(*self.enter, "ip", "-batch", "-", input=f"""link set lo up
            link set eth0 up
            address add {self.address}/24 dev eth0
            route add default via {ADDRESS}\n""")

    def close(self):
        self.process.communicate()


class Process:
    """One run of a container. `mounts` has a (source, target, read_only) for each volume."""

    def __init__(self, sandbox, root, image, user, env, command, mounts, log):
        env = {**image.env, "PATH": "/opt/image:/usr/sbin:/usr/bin", **env}
        self.in_root = ["chroot", "--userspec", user, str(root), "env", "-i",
                        *(f"{name}={value}" for name, value in env.items())]
        system = [(path, path, True) for path in ("/usr", "/bin", "/lib", "/lib64", "/dev",
                                                  "/etc/alternatives") if os.path.exists(path)]
        setup = [["mount", "--bind", root, root],
                 ["mount", "--mkdir", "-t", "proc", "proc", root / "proc"],
                 *(["mount", "--mkdir", "-o", "bind,ro" if read_only else "bind", source,
                    f"{root}{target}"] for source, target, read_only
                   in [*system, (image.programs, "/opt/image", True), *mounts]),
                 ["mount", "-o", "remount,bind,ro", root],
                 ["exec", *self.in_root, *command]]
        script = "\n".join(shlex.join(map(str, words)) for words in setup)
        with log.open("a") as output:
            # As in a container runtime, the user may open its standard output again.
            os.chown(log, *map(int, user.split(":")))
            self.process = subprocess.Popen(
                [*sandbox.enter, "unshare", "--mount", "--pid", "--kill-child", "sh", "-ec",
                 script], stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def pid(self):
        found = subprocess.run(["pgrep", "--parent", str(self.process.pid)], text=True,
                               stdout=subprocess.PIPE).stdout
        return int(found) if found else None

    def exit_code(self):
        code = self.process.poll()
        return code if code is None or code >= 0 else 128 - code

    def execute(self, command):
        return subprocess.Popen(["nsenter", "--net", "--uts", "--mount", "--pid", "--target",
                                 str(self.pid()), *self.in_root, *command])

    def signal(self, number):
        if self.exit_code() is None and (pid := self.pid()):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        if number == signal.SIGKILL:
            self.process.kill()
            self.process.wait()
