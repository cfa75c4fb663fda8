"""Nodes that size themselves for a small machine, and the peak of their resident memory."""

import os
import pathlib
import re
from unittest import mock

from servers import ask
from support.nodes import preload_library

MB = 1 << 20


def machine(megabytes):
    """Nodes that start in this context see that much memory."""
    library = preload_library("small_machine")
    assert library.exists(), f"build {library} first"
    return mock.patch.dict(os.environ, LD_PRELOAD=str(library), MACHINE_MEMORY_MB=str(megabytes))


def start(servers, count=1, megabytes=512, **options):
    with machine(megabytes):
        return servers.metastore(count, **options)


def peak_bytes(node):
    status = pathlib.Path(f"/proc/{node.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+) kB", status)[1]) << 10


def total_bytes(node):
    return int(re.search(r"total_memory_budget:(\d+)", ask(node.port, "INFO memory"))[1])
