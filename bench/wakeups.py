#!/usr/bin/env python3
"""The latency of a push that wakes a blocked client, by where the two clients are connected."""

import pathlib
import socket
import statistics
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/compat"))
import servers  # noqa: E402

PUSHES = 200


def measure(writer_port: int, worker_port: int) -> str:
    acknowledged, complete = [], []
    with (socket.create_connection((servers.HOST, writer_port)) as writer,
          socket.create_connection((servers.HOST, worker_port)) as worker):
        for _ in range(PUSHES):
            worker.sendall(b"BLPOP queue 0\r\n")
            while "\nblocked_clients:1" not in servers.ask(worker_port, "INFO clients"):
                time.sleep(0.001)
            began = time.monotonic()
            writer.sendall(b"RPUSH queue job\r\n")
            writer.recv(100)
            acknowledged.append(time.monotonic() - began)
            worker.recv(100)
            complete.append(time.monotonic() - began)
    return " | ".join(f"{statistics.median(times) * 1e3:.2f}" for times in (acknowledged, complete))


def main() -> None:
    with servers.Servers() as running:
        ports = [node.port for node in running.metastore(3)]
        ports.sort(key=lambda port: "master" not in servers.ask(port, "ROLE"))
        print("| Blocked client | Push answered, ms | Both answered, ms |\n|---|--:|--:|")
        print(f"| On the writer's node | {measure(ports[0], ports[0])} |")
        print(f"| On another node | {measure(ports[0], ports[1])} |")


if __name__ == "__main__":
    main()
