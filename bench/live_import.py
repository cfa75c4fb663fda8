"""Measures a live import into three nodes: throughput and the cutover pause."""

import argparse
import json
import pathlib
import socket
import statistics
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/compat"))
from servers import HOST, ROOT, Server, Servers, ask, end_on_signals  # noqa: E402

KEYS = 100_000
VALUE_BYTES = 64
PIPELINE = 1000


def field(server: Server, name: str, section: str = "replication") -> str:
    lines = ask(server.port, f"INFO {section}").splitlines()
    return str(dict(line.partition(":")[::2] for line in lines).get(name, ""))


def require_ok(server: Server, command: str) -> None:
    reply = ask(server.port, command, timeout_s=30)
    if reply != "+OK":
        raise SystemExit(f"{command}: {reply}")


def saturate(server: Server, options: argparse.Namespace) -> float:
    """Returns the pipelined SETs per second."""
    command = [options.load, "--port", server.port, "--clients", 50, "--depth", 16, "--keys", KEYS,
               "--size", VALUE_BYTES, "--seconds", options.seconds, "SET", "key:{key}", "{value}"]
    result = json.loads(subprocess.check_output(list(map(str, command))))
    return float(result["replies"] / result["seconds"])


def follow(node: Server, source: Server) -> None:
    require_ok(source, "CLIENT UNPAUSE")
    require_ok(node, f"REPLICAOF {HOST} {source.port} FLUSH")
    while field(node, "master_link_status") != "up":
        time.sleep(0.02)
    require_ok(source, "SET started 1")
    catch_up(node, source)


def lag_bytes(node: Server, source: Server) -> int:
    return max(0, int(field(source, "master_repl_offset")) - int(field(node, "slave_repl_offset")))


def catch_up(node: Server, source: Server) -> None:
    while lag_bytes(node, source) > 0:
        time.sleep(0.02)


def peak_throughput(node: Server, source: Server, options: argparse.Namespace) -> float:
    """SETs per second from the start of an unthrottled load until all of it is applied."""
    follow(node, source)
    require_ok(source, "CONFIG RESETSTAT")
    began = time.monotonic()
    saturate(source, options)
    catch_up(node, source)
    calls = field(source, "cmdstat_set", "commandstats").split(",")[0].removeprefix("calls=")
    return int(calls) / (time.monotonic() - began)


def write_paced(source: Server, per_second: float, seconds: float) -> float:
    """Returns the throughput reached."""
    request = b"*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d\r\n$%d\r\n%s\r\n"
    batches = [b"".join(request % (key, VALUE_BYTES, b"v" * VALUE_BYTES)
                        for key in range(first, first + PIPELINE))
               for first in range(0, KEYS, PIPELINE)]
    count = int(per_second * seconds / PIPELINE)
    with socket.create_connection((HOST, source.port)) as connection:
        began = time.monotonic()
        for i in range(count):
            time.sleep(max(0, began + i * PIPELINE / per_second - time.monotonic()))
            connection.sendall(batches[i % len(batches)])
            connection.recv(len(b"+OK\r\n") * PIPELINE, socket.MSG_WAITALL)
    return count * PIPELINE / (time.monotonic() - began)


def cut_over(node: Server, source: Server) -> float:
    """Returns the milliseconds from pausing the source to the first write on the cluster."""
    began = time.monotonic()
    require_ok(source, "CLIENT PAUSE 60000 WRITE")
    require_ok(node, "REPLICAOF NO ONE")
    require_ok(node, "SET first 1")
    return 1000 * (time.monotonic() - began)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--load", default=ROOT / "build/release/bench/load")
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    end_on_signals()
    with Servers() as servers:
        leader = next(node for node in servers.metastore(3) if field(node, "role") == "master")
        source = servers.redis(options=["--repl-diskless-sync-delay", "0",
                                        "--client-output-buffer-limit", "replica 2gb 0 0"])
        rows = []
        for _ in range(options.rounds):
            own = saturate(leader, options)
            peak = peak_throughput(leader, source, options)
            paced = write_paced(source, own / 2, options.seconds)
            rows.append((own, peak, paced, cut_over(leader, source)))
    names = ("cluster's own SET/s", "imported SET/s, unthrottled", "source SET/s before cutover",
             "cutover pause, ms")
    for name, values in zip(names, zip(*rows)):
        print(f"{name:30}{statistics.median(values):10,.0f}"
              f"  ({min(values):,.0f} to {max(values):,.0f})")


if __name__ == "__main__":
    main()
