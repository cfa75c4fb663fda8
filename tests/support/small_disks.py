"""Nodes whose data directory is a file system of its own, which a test can resize."""

import contextlib
import os
import pathlib
import subprocess
import time
import unittest

from support import nodes, programs
from support.clients import run
from support.waiting import until

MB = 1 << 20
SETTLED_S = 4  # longer than a node on a full disk waits with a flush


def require_mounts():
    command = ["unshare", "-rm", "mount", "-t", "tmpfs", "none", "/mnt"]
    if subprocess.run(command, capture_output=True, check=False).returncode:
        raise unittest.SkipTest("this user may not mount a file system")


class SmallDisk:
    def __init__(self, servers, size_mb, *flags):
        self.directory = servers.directory / "disk"
        self.directory.mkdir()
        mount = f'mount -t tmpfs -o size={size_mb}m none "$0" && exec "$@"'
        self.node = nodes.launch_and_wait(
            servers, "disk", *flags, prefix=["unshare", "-rm", "sh", "-c", mount, self.directory])
        self.path = pathlib.Path(f"/proc/{self.node.pid}/root{self.directory}")

    def free_mb(self):
        disk = os.statvfs(self.path)
        return disk.f_bavail * disk.f_frsize / MB

    def files_mb(self):
        for path in self.path.glob("db/*/0*"):
            with contextlib.suppress(FileNotFoundError):
                yield path.stat().st_size / MB

    def state_mb(self):
        return sum(self.files_mb())

    def takes_writes(self):
        return run(self.node, "SET", "probe", 1) == b"OK"

    def settle(self):
        before = None
        while before != (before := round(self.free_mb())):
            time.sleep(SETTLED_S)

    def leave_free(self, free_mb):
        """Shrinks the disk, and again if the node then gives up spare files."""
        while self.free_mb() > free_mb + 2:
            disk = os.statvfs(self.path)
            size = (disk.f_blocks - disk.f_bfree) * disk.f_frsize + free_mb * MB
            programs.run("nsenter", "-U", "-m", "--preserve-credentials", "-t", self.node.pid,
                         "mount", "-o", f"remount,size={size}", self.directory)
            self.settle()
        until(lambda: not self.takes_writes(), "a refused write")
