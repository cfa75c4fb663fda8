"""Nodes with small caches whose work is counted, to compare two ways of doing the same."""

import contextlib
import hashlib
import re
import subprocess
from pathlib import Path

import servers
from support.clients import Client, info
from support.slow_reads import LIBRARY, SlowDisk
from support.waiting import PATIENCE_S, by_role, until

SMALL_CACHES = ("--record-cache", "1mb", "--page-cache", "1mb", "--block-cache", "4mb")
DELAY_US = 300
# Pinned scripts resume after a SIGSEGV, which needs exact registers.
CALLGRIND = ["valgrind", "--tool=callgrind", "--quiet", "--instr-atstart=no",
             "--read-inline-info=no", "--px-default=allregs-at-mem-access",
             "--px-file-backed=allregs-at-mem-access"]


def chunks(items, size):
    items = list(items)
    return [items[at:at + size] for at in range(0, len(items), size)]


def is_of_rocksdb(thread):
    with contextlib.suppress(OSError):  # other threads come and go
        return (thread / "comm").read_text().startswith("rocksdb:")


class MeteredNodes(servers.Servers):
    """A cluster without the shortcuts in `without`. Commands go to its leader."""

    def __init__(self, without="", counts_instructions=False):
        super().__init__()
        self.without, self.counts_instructions = without, counts_instructions
        self.disks, self.replies = {}, hashlib.sha256()
        self.sync_us = 0  # if set before `start`, each sync takes this much longer

    def _start(self, name, command, port, http_port):
        self.disks[name] = SlowDisk.create(self.directory / f"{name}.disk")
        prefix = [*self.disks[name].prefix, f"METASTORE_TEST_WITHOUT={self.without}"]
        if self.sync_us:
            prefix += [f"LD_PRELOAD={LIBRARY}:{Path(LIBRARY).with_name('hanging_disk.so')}",
                       f"SYNC_TAKES_US={self.sync_us}"]
        if self.counts_instructions:
            prefix += [*CALLGRIND, f"--callgrind-out-file={self.directory}/callgrind"]
        return super()._start(name, prefix + command, port, http_port)

    def start(self, *options, count=1):
        self.nodes = by_role(self.metastore(count, extra=[
            "--request-timeout", "120000", "--scrub-rate", "0", *options]))
        self.node = self.nodes[0]

    def run(self, commands, depth=1, node=None):
        """Sends pipelines of `depth` commands, and adds the replies to `self.replies`."""
        with Client(node or self.node, PATIENCE_S) as client:
            for pipeline in chunks(commands, depth):
                self.replies.update(repr(client.pipeline(*pipeline)).encode())

    def chill(self, delay_us=DELAY_US):
        """Empties the caches. From now on, the kernel caches nothing unless `delay_us` is 0."""
        for node in self.nodes:
            self.disks[node.name].delay_us = 0
            # The read waits for the commit of the last write, which the flush must include.
            self.run([("EXISTS", "any"), ("DEBUG RELOAD",)], node=node)
            self.disks[node.name].delay_us = delay_us

    def stat(self, name):
        return info(self.node, "everything")[name]

    def begin(self):
        """What has happened so far does not count."""
        self._await_compactions()
        self.before = list(map(self._counters, self.nodes))
        for node in self.nodes:
            Path(f"/proc/{node.pid}/clear_refs").write_text("5")  # resets the peak
        if self.counts_instructions:
            self._callgrind("instrumentation", "on")

    def end(self):
        """The work since `begin`, the peak memory and the disk space, each of the worst member."""
        if self.counts_instructions:
            self._callgrind("dump")
            dump = (self.directory / "callgrind.1").read_text(errors="replace")
            # Valgrind slows the node down and holds memory, which distorts the other counts.
            return {"instructions": int(re.search(r"^totals: (\d+)", dump, re.M)[1])}
        self._await_compactions()
        members = []
        for node, before in zip(self.nodes, self.before):
            fields = info(node, "persistence")
            members.append({
                **{name: count - before[name] for name, count in self._counters(node).items()},
                "peak memory": self._proc(node, "status", "VmHWM") << 10,
                "disk space": fields["engine_sst_bytes"] + fields["engine_blob_bytes"]})
        return {name: max(member[name] for member in members) for name in members[0]}

    def _await_compactions(self):
        """Returns when all of RocksDB's threads sleep, and have not run since the last poll."""
        threads = [thread for node in self.nodes
                   for thread in Path(f"/proc/{node.pid}/task").glob("*")
                   if is_of_rocksdb(thread)]
        last = None

        def is_idle():
            nonlocal last
            texts = [(thread / "status").read_text() for thread in threads]
            switches = [re.findall(r"ctxt_switches:.*", text) for text in texts]
            return last == (last := switches) and all("S (sleeping)" in text for text in texts)

        until(is_idle, "the end of compactions", poll_s=0.02)

    def _callgrind(self, *command):
        subprocess.run(["vgdb", f"--pid={self.node.pid}", *command], check=True,
                       capture_output=True, timeout=PATIENCE_S)

    @staticmethod
    def _proc(node, file, name):
        text = Path(f"/proc/{node.pid}/{file}").read_text()
        return int(re.search(rf"^{name}:\s+(\d+)", text, re.M)[1])

    def _counters(self, node):
        disk, fields = self.disks[node.name], info(node, "everything")
        # Whether shorter reads overlap depends on the scheduler.
        waits = disk.waits if disk.delay_us >= DELAY_US else 0
        return {"reads": disk.reads, "waits": waits, "bytes read": disk.bytes,
                "bytes written": self._proc(node, "io", "write_bytes"),
                "syncs": fields["raft_log_syncs"], "lookups": fields["engine_lookups"]}
