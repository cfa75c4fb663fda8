"""Boots copies of a Debian root with systemd-nspawn, on a bridge that has no route out."""

import os
import pathlib
import signal
import subprocess
import sys

from servers import ROOT
from support.programs import run
from support.waiting import until

INSIDE = "METASTORE_TEST_FIRST_DAY"
BRIDGE = "10.78.0.100"

DIRECTORY = pathlib.Path(os.environ.get("FIRST_DAY_DIR", ROOT / "build/first-day")).resolve()
# These depend on the computer that runs the test.
MAY_HAVE_FINDINGS = {"fsync", "disk", "round", "file"}


def enter_private_network():
    """Restarts this program in network and mount namespaces that end with it."""
    if INSIDE not in os.environ:
        if os.geteuid() != 0:
            sys.exit("this test boots containers: run it as root")
        os.execvpe("unshare", ["unshare", "--net", "--mount", sys.executable, *sys.argv],
                   {**os.environ, INSIDE: "1"})
    run("mount", "-t", "tmpfs", "tmpfs", "/run")  # for the state of systemd-nspawn
    run("ip", "-batch", "-", input=f"""link set lo up
        link add name hub0 type bridge
        address add {BRIDGE}/24 dev hub0
        link set hub0 up\n""")


def systemd_cgroups():
    """This process's groups in the hierarchies in which systemd tracks processes."""
    lines = pathlib.Path("/proc/self/cgroup").read_text().splitlines()
    own = dict(line.split(":", 2)[1:] for line in lines)
    mounts = {"": own.get(""), "/unified": own.get(""), "/systemd": own.get("name=systemd")}
    groups = [pathlib.Path(f"/sys/fs/cgroup{mount}{path}")
              for mount, path in mounts.items() if path]
    return [group for group in groups if (group / "cgroup.procs").exists()]


def remove_cgroup(group):
    for path, _, _ in os.walk(group, topdown=False):
        os.rmdir(path)
    return True


class Machine:
    """`cleanup` is an ExitStack. `hosts` maps all names to their addresses."""

    def __init__(self, name, hosts, base, directory, cleanup, options=()):
        self.name, self.address = name, hosts[name]
        self.root, changes, work = (directory / name / part for part in ("root", "upper", "work"))
        for path in (self.root, changes, work):
            path.mkdir(parents=True)
        run("mount", "-t", "overlay", "overlay", self.root,
            "-o", f"lowerdir={base},upperdir={changes},workdir={work}")
        cleanup.callback(run, "umount", self.root)
        self.write_names(hosts)
        (self.root / "etc/resolv.conf").write_text("")
        (self.root / "etc/machine-id").write_text(os.urandom(16).hex() + "\n")
        # Without a systemd on the host, nothing else gives each machine a group of its own.
        script = ""
        for parent in systemd_cgroups():
            group = parent / f"first-day-{os.getpid()}-{self.address}"
            group.mkdir()
            cleanup.callback(until, lambda group=group: remove_cgroup(group), ignoring=OSError)
            script += f"echo $$ >'{group}/cgroup.procs'; "
        self.process = subprocess.Popen(
            ["sh", "-ec", script + 'exec "$@"', "-", "systemd-nspawn", "--quiet", "--boot",
             "--register=no", "--keep-unit", "--link-journal=no", "--resolv-conf=off",
             "--console=pipe", "--network-bridge=hub0", "--hostname", name, "-D", self.root,
             "--machine", self.address.replace(".", "-"), *options],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        cleanup.callback(self.power_off)

    def write_names(self, hosts):
        # Debian's installer maps the machine's own name to loopback.
        names = {"localhost": "127.0.0.1", **hosts, self.name: "127.0.1.1"}
        (self.root / "etc/hosts").write_text("".join(f"{a} {n}\n" for n, a in names.items()))
        (self.root / "etc/hostname").write_text(self.name + "\n")

    def move(self, name, address):
        self.run(f"hostname {name}; ip address flush dev host0; "
                 f"ip address add {address}/24 dev host0", user="root")
        self.name, self.address = name, address

    def init_pid(self):
        assert self.process.poll() is None, f"systemd-nspawn has exited for {self.name}"
        return run("pgrep", "--exact", "--parent", str(self.process.pid), "systemd").strip()

    def connect(self):
        until(lambda: self.run("systemctl is-active multi-user.target", user="root"),
              ignoring=subprocess.CalledProcessError)
        self.run(f"ip address add {self.address}/24 dev host0; ip link set host0 up", user="root")

    def run(self, command, user="admin", check=True):
        return subprocess.run(
            ["nsenter", "--all", "--target", self.init_pid(), "env", "-i",
             "/usr/sbin/runuser", "--login", user, "--command", command], check=check, text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def power_off(self):
        if self.process.poll() is None:
            init = until(self.init_pid, ignoring=subprocess.CalledProcessError)
            os.kill(int(init), signal.SIGKILL)
        self.process.wait()
