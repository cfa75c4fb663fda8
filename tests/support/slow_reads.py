"""Steers the slow disk of tests/preload/slow_reads.cc."""

import ctypes
import mmap
import os
from pathlib import Path

WORDS = ("delay_us", "hang_next", "releases", "hanging", "reads", "bytes", "io_reads",
         "apply_reads", "in_flight", "max_in_flight", "syncs", "waits", "reads_ahead")
LIBRARY = Path(__file__).resolve().parents[2] / "build/release/tests/slow_reads.so"


class SlowDisk(ctypes.Structure):
    """Each word of the library's Control is an attribute."""

    _fields_ = [(name, ctypes.c_int64) for name in WORDS]

    @classmethod
    def create(cls, path):
        Path(path).write_bytes(bytes(ctypes.sizeof(cls)))
        with open(path, "r+b") as file:
            disk = cls.from_buffer(mmap.mmap(file.fileno(), 0))
        # Put this before a server's command.
        disk.prefix = ["env", f"SLOW_READS={os.path.abspath(path)}", f"LD_PRELOAD={LIBRARY}"]
        return disk

    def reset_counters(self):
        self.reads = self.bytes = self.io_reads = self.apply_reads = self.max_in_flight = 0
        self.waits = 0

    def release(self):
        self.hang_next = 0
        self.releases += 1
