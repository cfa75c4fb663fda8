#!/usr/bin/env python3
"""Times `metaStore import` into one node against Redis's own load of the same RDB file.

Redis writes the files. Peaks are resident sizes, and the caches are measured at the end.
"""

import argparse
import os
import pathlib
import re
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/compat"))
import servers  # noqa: E402

MB = 1 << 20
ELEMENT_BYTES = 1024
ADD_ELEMENT = {
    "list": "'RPUSH', 'big', value",
    "hash": "'HSET', 'big', i, value",
    "stream": "'XADD', 'big', '*', 'f', value",
}


def make_file(running: servers.Servers, command: str) -> pathlib.Path:
    source = running.redis("source", ["--enable-debug-command", "yes"])
    for line in (command, "SAVE"):
        reply = servers.ask(source.port, line, timeout_s=600)
        if reply.startswith("-"):
            raise SystemExit(reply)
    running.kill(source)
    return running.directory / "source/dump.rdb"


def redis_load_seconds(running: servers.Servers, path: pathlib.Path) -> float:
    server = running.redis("load", ["--dir", str(path.parent)])
    running.kill(server)
    return float(re.findall(r"DB loaded from disk: ([\d.]+)", server.log_tail())[0])


def measure(name: str, command: str) -> None:
    with servers.Servers() as running:
        path = make_file(running, command)
        redis_s = redis_load_seconds(running, path)
        (node,) = running.metastore()
        start = time.monotonic()
        url = f"{servers.HOST}:{node.port}"
        process = subprocess.Popen([servers.metastore_binary(), "import", str(path), "--url", url],
                                   stdout=subprocess.DEVNULL)
        _, status, usage = os.wait4(process.pid, 0)
        import_s = time.monotonic() - start
        if status != 0:
            raise SystemExit("the import failed")
        memory = pathlib.Path(f"/proc/{node.pid}/status").read_text()
        peak_kb = int(re.findall(r"VmHWM:\s*(\d+)", memory)[0])
        info = servers.ask(node.port, "INFO everything")
        caches = sum(map(int, re.findall(r"(?:block|record|page)_cache_bytes:(\d+)", info)))
        running.kill(node)
        print(f"| {name} | {redis_s:.1f} s | {import_s:.1f} s | {import_s / redis_s:.1f} "
              f"| {peak_kb // 1024} MB | {caches // MB} MB | {usage.ru_maxrss // 1024} MB |",
              flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, nargs="*", default=[10**6, 3 * 10**6, 10**7])
    parser.add_argument("--big", nargs="*", choices=list(ADD_ELEMENT), default=["list", "hash"])
    parser.add_argument("--big-mb", type=int, default=2048)
    options = parser.parse_args()
    servers.end_on_signals()
    print("| Data | Redis loads | Import | Ratio | Node's peak | Its caches | Importer's peak |")
    print("|---|---:|---:|---:|---:|---:|---:|")
    for keys in options.keys:
        measure(f"{keys:,} strings", f"DEBUG POPULATE {keys}")
    for kind in options.big:
        script = (f"local value = string.rep('x', {ELEMENT_BYTES}) "
                  f"for i = 1, {options.big_mb * MB // ELEMENT_BYTES} "
                  f"do redis.call({ADD_ELEMENT[kind]}) end")
        measure(f"One {kind} of {options.big_mb:,} MB", f'EVAL "{script}" 0')


if __name__ == "__main__":
    main()
