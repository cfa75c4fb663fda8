"""A Linux guest under qemu's software emulation, for tests that need a kernel of their own.

    root = guest_files.debian_root(["podman"])    # downloads, so it comes first
    containers.enter_private_network()
    with Guest(directory, root=root) as guest:
        print(guest.run("podman version"))

The guest joins the bridge of the private network, which has no route out. It gives a root shell
to anyone on that bridge. Without `root` it runs from its initramfs, which boots faster.
"""

import os
import re
import socket
import subprocess
import time

import guest_files
from containers import INSIDE, SUBNET
from support.programs import run

BOOT_TIMEOUT_S = 600
COMMAND_TIMEOUT_S = 900
SHELL_PORT = 2323
CPU = "qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt,+aes,+pclmulqdq,+rdrand,+cx16"


def kernel_arguments():
    """The guest is told its clock's frequency, because calibration fails on a busy machine."""
    with open("/proc/cpuinfo") as cpuinfo:
        mhz = float(re.search(r"cpu MHz\s*: (\S+)", cpuinfo.read()).group(1))
    return ("console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests no_timer_check "
            f"tsc=reliable tsc_early_khz={mhz * 1000:.0f}")


class Guest:
    def __init__(self, directory, root=None, disks=(), files=None, memory_mb=1024, host=200):
        """`root` becomes /dev/vda, and writes to it last until the power is cut. The images in
        `disks` follow it and keep their writes. `files` go into the initramfs. `host` is the last
        part of the guest's address."""
        assert INSIDE in os.environ, "call containers.enter_private_network() first"
        self.address = f"{SUBNET}.{host}"
        self.console = directory / f"console-{host}.log"
        self.process = None
        self.tap = f"tap{host}"
        initramfs = guest_files.make_initramfs(directory / f"initramfs-{host}.cpio", files)
        arguments = f"{kernel_arguments()} address={self.address}" + (" debian=1" if root else "")
        drives = ([f"{root},snapshot=on"] if root else []) + list(disks)
        self.command = [
            "qemu-system-x86_64", "-accel", "tcg", "-cpu", CPU, "-m", str(memory_mb),
            "-nodefaults", "-display", "none", "-no-reboot", "-serial", f"file:{self.console}",
            "-kernel", guest_files.kernel() / "vmlinuz", "-initrd", initramfs, "-append", arguments,
            "-netdev", f"tap,id=net,ifname={self.tap},script=no,downscript=no",
            "-device", f"virtio-net-pci,netdev=net,romfile=,mac=02:00:00:00:01:{host:02x}",
            "-device", "virtio-rng-pci"]
        # What has reached the emulated disk survives qemu, so the host need not sync it.
        for drive in drives:
            self.command += ["-drive", f"file={drive},format=raw,if=virtio,cache=unsafe"]

    def __enter__(self):
        self.boot()
        return self

    def __exit__(self, *_):
        self.cut_power()

    def boot(self):
        run("ip", "tuntap", "add", self.tap, "mode", "tap")
        run("ip", "link", "set", self.tap, "up", "master", "hub0")
        self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL)
        deadline = time.monotonic() + BOOT_TIMEOUT_S
        while self.process.poll() is None and time.monotonic() < deadline:
            try:
                socket.create_connection((self.address, SHELL_PORT), timeout=0.3).close()
                return
            except OSError:
                time.sleep(0.1)
        self.cut_power()
        raise RuntimeError(f"the guest did not boot:\n{self.console.read_text(errors='replace')}")

    def cut_power(self):
        """Loses the guest's memory, with its page cache. boot() starts it again."""
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None
            run("ip", "link", "delete", self.tap)

    def attempt(self, script, timeout_s=COMMAND_TIMEOUT_S):
        """Runs `script` with `sh -e`, and returns its exit code and output. A process that stays in
        the background must redirect its output."""
        with socket.create_connection((self.address, SHELL_PORT), timeout=timeout_s) as shell:
            shell.sendall(f"(set -e\n{script}\n) </dev/null 2>&1; echo \"[exit $?]\"; exit\n"
                          .encode())
            output = b""
            while not (end := re.search(rb"\[exit (\d+)\]\n$", output)):
                received = shell.recv(65536)
                if not received:
                    raise ConnectionError(f"the guest's shell exited during {script}: {output}")
                output += received
        return int(end.group(1)), output[:end.start()].decode(errors="replace")

    def run(self, script, timeout_s=COMMAND_TIMEOUT_S):
        """Returns the output of `script`, which must succeed."""
        code, output = self.attempt(script, timeout_s)
        if code != 0:
            raise AssertionError(f"exit code {code} in the guest from: {script}\n{output}")
        return output
