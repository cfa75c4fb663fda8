"""Runs one load command and measures what the servers under it spend."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

TICKS_PER_S = os.sysconf("SC_CLK_TCK")
SYNC_CALLS = "syscalls:sys_enter_fdatasync,syscalls:sys_enter_fsync"
PERF_ATTACH_S = 0.2
IDLE_CPU = 0.2  # of one core, which servers that wait for clients stay below
IDLE_TIMEOUT_S = 5
LOAD_TIMEOUT_S = 120
DISK_FILE_BYTES = 4 << 20


class Failed(Exception):
    """A load did not end as it should."""


def cpu_model():
    for line in pathlib.Path("/proc/cpuinfo").read_text().splitlines():
        if line.startswith("model name"):
            return line.split(":", 1)[1].strip()
    return "unknown CPU"


def can_count_fsyncs():
    """perf and the right to use its trace points are there."""
    if not shutil.which("perf"):
        return False
    return subprocess.run(["perf", "stat", "-e", SYNC_CALLS, "true"], capture_output=True, check=False).returncode == 0


def cpu_seconds(pids):
    total = 0
    for pid in pids:
        fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
        total += int(fields[11]) + int(fields[12])  # user and system time
    return total / TICKS_PER_S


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
        time.sleep(0.1)
        if cpu_seconds(pids) - before <= 0.1 * IDLE_CPU:
            return


class SyncCounter:
    """Counts fsync and fdatasync of processes with perf."""

    def __init__(self, pids):
        self.output = tempfile.NamedTemporaryFile("r")
        self.process = subprocess.Popen(
            ["perf", "stat", "-x", ",", "-o", self.output.name, "-e", SYNC_CALLS, "-p", ",".join(map(str, pids))],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            time.sleep(PERF_ATTACH_S)
        except BaseException:  # the benchmark is told to end
            self.stop()
            raise

    def stop(self):
        """The count, or None when perf has none."""
        self.process.send_signal(signal.SIGINT)  # on which perf prints what it counted
        try:
            self.process.wait(5)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        counts = [line.split(",")[0] for line in self.output if "sys_enter" in line]
        self.output.close()
        return sum(map(int, counts)) if counts and all(count.isdigit() for count in counts) else None


def run(command, timeout_s):
    """What bench/load or bench/etcdload prints."""
    try:
        done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=timeout_s, check=False)
    except subprocess.TimeoutExpired as error:
        raise Failed(f"no end within {timeout_s} s") from error
    if done.returncode:
        raise Failed(done.stderr.strip()[-500:])
    return json.loads(done.stdout)


def load(command, pids, count_fsyncs):
    """The figures of one run."""
    forget_peak_memory(pids)
    counter = SyncCounter(pids) if count_fsyncs else None
    try:
        client, busy, server = os.times(), machine_busy_seconds(), cpu_seconds(pids)
        started = time.monotonic()
        result = run(command, LOAD_TIMEOUT_S)
        wall_s = time.monotonic() - started
        server, busy = cpu_seconds(pids) - server, machine_busy_seconds() - busy
    finally:
        fsyncs = counter.stop() if counter else None
    after = os.times()
    tool = after.children_user + after.children_system - client.children_user - client.children_system
    return {
        "rps": result["replies"] / result["seconds"],
        "p50": result["p50_ms"],
        "p99": result["p99_ms"],
        "p999": result["p999_ms"],
        "nulls": result["nulls"],
        "replies": result["replies"],
        "cpu_us": 1e6 * server / result["replies"],
        # Neither the servers nor the load tool: the kernel's threads and whatever else runs here.
        "other_cpu": 100 * max(0, busy - server - tool) / wall_s,
        "fsyncs": None if fsyncs is None else fsyncs / wall_s,
        "rss_mib": peak_memory_mib(pids),
    }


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
