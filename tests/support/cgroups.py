"""Real memory limits, as cgroups below the one that this process is in.

No existing group is changed, so the limits around this process still apply to the new groups.
Version 2 gives a controller only to the children of a group without processes, or of the root.
"""

import itertools
import os
import pathlib
import re

from support.waiting import until

MOUNT = pathlib.Path("/sys/fs/cgroup")
NUMBERS = itertools.count(1)


class Unavailable(Exception):
    """This host does not let the process create a memory cgroup."""

    def __init__(self, cause):
        super().__init__(f"cannot create a memory cgroup: {cause}. Run as root on a host with "
                         "cgroup version 1, or in the root group of version 2, for example in a "
                         "virtual machine.")


def own_group():
    """The directory of this process's memory cgroup, and the version of its hierarchy."""
    lines = pathlib.Path("/proc/self/cgroup").read_text().splitlines()
    paths = dict(line.split(":", 2)[1:] for line in lines)
    if "memory" in paths:
        return MOUNT / "memory" / paths["memory"].lstrip("/"), 1
    group = MOUNT / paths.get("", "").lstrip("/")
    delegated = group / "cgroup.subtree_control"
    if not delegated.exists() or "memory" not in delegated.read_text().split():
        raise Unavailable(f"{delegated} does not list the memory controller")
    return group, 2


def host_has_swap():
    swaps = pathlib.Path("/proc/swaps")
    return swaps.exists() and len(swaps.read_text().splitlines()) > 1


class MemoryGroup:
    """A new group without swap. Its processes must have exited before the block ends."""

    def __init__(self, limit_bytes):
        self.limit_bytes = limit_bytes

    def __enter__(self):
        parent, self.version = own_group()
        self.path = parent / f"metastore-{os.getpid()}-{next(NUMBERS)}"
        try:
            self.path.mkdir()
            try:
                self._set_limits()
            except BaseException:
                self.path.rmdir()
                raise
        except OSError as error:
            raise Unavailable(error) from error
        return self

    def __exit__(self, *_):
        until(lambda: self.path.rmdir() is None, f"the removal of {self.path}", ignoring=OSError)

    @property
    def prefix(self):
        """Put before a command, it starts the program in the group and keeps the process ID."""
        return ("sh", "-ec", 'echo $$ >"$0"; exec "$@"', str(self.path / "cgroup.procs"))

    def oom_kills(self):
        events = self.path / ("memory.oom_control" if self.version == 1 else "memory.events")
        return int(re.search(r"^oom_kill (\d+)", events.read_text(), re.M)[1])

    def _set_limits(self):
        if self.version == 1:  # The second limit is for memory and swap together.
            memory, swap, swap_bytes = "limit_in_bytes", "memsw.limit_in_bytes", self.limit_bytes
        else:
            memory, swap, swap_bytes = "max", "swap.max", 0
        (self.path / f"memory.{memory}").write_text(str(self.limit_bytes))
        if (swap_limit := self.path / f"memory.{swap}").exists():
            swap_limit.write_text(str(swap_bytes))
        elif host_has_swap():
            raise Unavailable("the host has swap, and its kernel does not limit that by group")
