#!/usr/bin/python3
"""Large collections on one node: data beyond the caches, long trims, and ageing by size.

Run it with METASTORE naming another binary to compare versions.
"""

import argparse
import subprocess
import threading
import time
from pathlib import Path

import measure
from driver import ROOT, Driver, servers
from type_loads import AGEING_REQUESTS, HASH_CHURN, QUEUE, Load, fill

ELEMENTS = 4_000_000
FILLS = {"hash": "HSET hash f:{next} {value}", "zset": "ZADD zset {key} m:{next}",
         "list": "RPUSH list {value}", "stream": "XADD stream * f {value}",
         "set": "SADD set m:{next}"}


def written_bytes(driver: Driver) -> int:
    """Log, flushes and compactions, once the node is idle."""
    servers.ask(driver.port, "SAVE", 120)  # flushes
    measure.wait_until_idle(driver.pids)
    fields = Path(f"/proc/{driver.pids[0]}/io").read_text().split()
    # write_bytes would count a whole folio of the page cache, up to 2 MB, for each sync of the log.
    return int(fields[fields.index("wchar:") + 1])


def beyond_caches() -> None:
    """16 MB of caches for at least 160 MB of elements."""
    usage = subprocess.check_output([servers.metastore_binary(), "--help-all"], text=True)
    caches = (["--page-cache", "11mb", "--block-cache", "4mb"] if "page-cache" in usage
              else ["--block-cache", "15mb"])
    for key, write, read in (("hash", "HSET hash f:{key} {value}", "HGET hash f:{key}"),
                             ("zset", "ZADD zset {key} m:{key}", "ZSCORE zset m:{key}")):
        with servers.Servers("scale-", ROOT / "build") as running:
            driver = Driver(running.metastore(
                1, extra=[*caches, "--record-cache", "1mb", "--write-buffer", "16mb"]))
            for start in range(0, ELEMENTS, ELEMENTS // 4):
                driver.run(fill(FILLS[key], ELEMENTS // 4), "--start", start)
            before = written_bytes(driver)
            writes = driver.run(Load("write", write, 1_000_000, keys=ELEMENTS))
            each = (written_bytes(driver) - before) / writes["replies"]
            reads = driver.run(Load("read", read, keys=ELEMENTS))
            print(f"{key}: {each:.0f} bytes per write, {writes['rps']:.0f} writes/s, "
                  f"{reads['rps']:.0f} reads/s, peak RSS {writes['rss_mib']:.0f} MB, caches",
                  *(driver.info(f"engine_{name}_cache_bytes") for name in ("page", "block")))


def longest_waits(port: int, command: str) -> dict[str, float]:
    """Of a reader and a writer of other keys, until three seconds after the command."""
    longest = {"GET other": 0.0, "INCR counter": 0.0}
    done = threading.Event()

    def probe(line: str) -> None:
        while not done.wait(0.001):
            began = time.monotonic()
            servers.ask(port, line, 120)
            longest[line] = max(longest[line], round(1000 * (time.monotonic() - began), 1))

    threads = [threading.Thread(target=probe, args=(line,), daemon=True) for line in longest]
    for thread in threads:
        thread.start()
    print(command, "->", servers.ask(port, command, 120), end="; ")
    time.sleep(3)
    done.set()
    for thread in threads:
        thread.join()
    return longest


def trims() -> None:
    half = ELEMENTS // 2
    for filler, command in ((FILLS["list"], f"LTRIM list {half} -1"),
                            (FILLS["stream"], f"XTRIM stream MAXLEN {half}"),
                            ("ZADD zset {next} {last}", f"ZREMRANGEBYRANK zset 1 {half}"),
                            ("RPUSH list x , RPUSH list {value}", "LREM list 0 x")):
        with servers.Servers("scale-", ROOT / "build") as running:
            driver = Driver(running.metastore(1, extra=["--command-memory", "16mb"]))
            driver.run(fill(filler, ELEMENTS))
            measure.wait_until_idle(driver.pids)
            print("longest waits in ms:", longest_waits(driver.port, command))


def ageing() -> None:
    for size in (100, 10_000_000):
        for key, churn in (("list", QUEUE), ("hash", HASH_CHURN),
                           ("set", "SADD set n:{next} , SPOP set"),
                           ("zset", "ZADD zset {key} n:{next} , ZPOPMIN zset"),
                           ("stream", f"XADD stream MAXLEN {size} * f {{value}}")):
            with servers.Servers("scale-", ROOT / "build") as running:
                driver = Driver(running.metastore(1))
                driver.run(fill(FILLS[key], size))
                measure.wait_until_idle(driver.pids)
                costs = [driver.run(Load("churn", churn, requests, keys=size))["cpu_us"]
                         for requests in (400_000, AGEING_REQUESTS, 400_000)]
                print(f"{key} of {size}: {costs[0]:.2f} µs of CPU fresh, {costs[2]:.2f} aged")


def main() -> None:
    parts = {part.__name__: part for part in (beyond_caches, trims, ageing)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=parts)
    only = parser.parse_args().only
    servers.end_on_signals()
    for name in [only] if only else parts:
        parts[name]()


if __name__ == "__main__":
    main()
