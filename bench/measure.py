"""Runs one load command and measures what the servers under it spend."""

import ctypes
import json
import os
import pathlib
import subprocess
import tempfile
import time

TICKS_PER_S = os.sysconf("SC_CLK_TCK")
LIBC = ctypes.CDLL(None)
IDLE_CPU = 0.2  # of one core, which servers that wait for clients stay below
IDLE_SAMPLE_S = 0.03
IDLE_TIMEOUT_S = 30
LOAD_TIMEOUT_S = 120
DISK_FILE_BYTES = 4 << 20


class Failed(Exception):
    """A load did not end as it should."""


def cpu_model():
    for line in pathlib.Path("/proc/cpuinfo").read_text().splitlines():
        if line.startswith("model name"):
            return line.split(":", 1)[1].strip()
    return "unknown CPU"


def cpu_seconds(pids):
    """User and system time, from each process's CPU clock: /proc/PID/stat counts in steps of 10 ms."""
    total = 0
    for pid in pids:
        clock = ctypes.c_int()
        if LIBC.clock_getcpuclockid(pid, ctypes.byref(clock)):
            raise Failed(f"process {pid} has exited")
        total += time.clock_gettime(clock.value)
    return total


def machine_busy_seconds():
    user, nice, system, _, _, irq, softirq = map(
        int, pathlib.Path("/proc/stat").read_text().splitlines()[0].split()[1:8])
    return (user + nice + system + irq + softirq) / TICKS_PER_S


def forget_peak_memory(pids):
    for pid in pids:
        pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")


def peak_memory_mib(pids):
    total = 0
    for pid in pids:
        for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines():
            if line.startswith("VmHWM:"):
                total += int(line.split()[1])
    return total / 1024


def wait_until_idle(pids):
    """Until no server works on what an earlier run has left, or it takes too long."""
    deadline = time.monotonic() + IDLE_TIMEOUT_S
    while time.monotonic() < deadline:
        before = cpu_seconds(pids)
        time.sleep(IDLE_SAMPLE_S)
        if cpu_seconds(pids) - before <= IDLE_SAMPLE_S * IDLE_CPU:
            return


def run(command, timeout_s):
    """What bench/load or bench/etcdload prints."""
    try:
        done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=timeout_s, check=False)
    except subprocess.TimeoutExpired as error:
        raise Failed(f"no end within {timeout_s} s") from error
    if done.returncode:
        raise Failed(done.stderr.strip()[-500:])
    return json.loads(done.stdout)


def figures(result):
    """The figures in the output of bench/load."""
    return {
        "rps": result["replies"] / result["seconds"],
        "p50": result["p50_ms"],
        "p99": result["p99_ms"],
        "p999": result["p999_ms"],
        "max": result["max_ms"],
        "nulls": result["nulls"],
        "replies": result["replies"],
        "seconds": result["seconds"],
    }


def load(command, pids):
    """The figures of one run."""
    forget_peak_memory(pids)
    before = cpu_seconds(pids)
    result = figures(run(command, LOAD_TIMEOUT_S))
    return result | {"cpu_us": 1e6 * (cpu_seconds(pids) - before) / result["replies"],
                     "rss_mib": peak_memory_mib(pids)}


def disk(directory, size, seconds):
    """Writes `size` bytes and syncs them, one after the other, over a file that is there already."""
    latencies_ms = []
    with tempfile.NamedTemporaryFile(dir=directory) as file:
        file.write(os.urandom(DISK_FILE_BYTES))
        file.flush()
        os.fsync(file.fileno())
        data, offset, started = os.urandom(size), 0, time.monotonic()
        before = started
        while before < started + seconds:
            os.pwrite(file.fileno(), data, offset)
            os.fdatasync(file.fileno())
            offset = (offset + size) % (DISK_FILE_BYTES - size)
            now = time.monotonic()
            latencies_ms.append(1000 * (now - before))
            before = now
    latencies_ms.sort()
    rps = len(latencies_ms) / (before - started)
    return {"rps": rps, "fsyncs": rps} | {
        name: latencies_ms[int(part * (len(latencies_ms) - 1))]
        for name, part in (("p50", 0.5), ("p99", 0.99), ("p999", 0.999))}
