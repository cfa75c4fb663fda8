#!/usr/bin/env python3
"""Runs the mix of pgo_mix.py against an instrumented server, which writes its profile at exit.

Usage: pgo_train.py SERVER PROFILE_DIRECTORY

The nodes listen on free loopback ports and keep their data next to the profile. The amount of work
is fixed, but a slow machine ends each stage at its time limit.
"""

import contextlib
import os
import random
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path
from typing import Any, Iterator, NamedTuple

from pgo_mix import SCRIPTS, Mix

HOST = "127.0.0.1"
TIMEOUT_S = 120
CLIENTS = 24
# A busy machine may cause a few errors. More mean that the profile is one of error paths.
MAX_ERROR_SHARE = 0.01
# Counters slow the server down, which must not cause elections or timeouts.
OPTIONS = "--disk-reserve 0 --request-timeout 60000"


class Stage(NamedTuple):
    name: str
    nodes: int
    rounds: int
    limit_s: float
    options: str


# The second stage restarts the node of the first, so its caches start empty.
STAGES = [
    Stage("one node", 1, 240, 26, "--io-threads 1"),
    Stage("small caches", 1, 70, 10, "--io-threads 2 --record-cache 1mb --page-cache 1mb "
          "--block-cache 2mb --write-buffer 4mb --log-flush 8mb --log-retain 1mb"),
    Stage("three nodes", 3, 70, 14, "--io-threads 2 --write-buffer 16mb --election-timeout 2000"),
]


class TrainingError(Exception):
    pass


class Tally:
    def __init__(self) -> None:
        self.commands = 0
        self.errors: Counter[str] = Counter()


class Client:
    def __init__(self, port: int, tally: Tally) -> None:
        self.socket = socket.create_connection((HOST, port), TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.tally = tally

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def send(self, commands: list[list[str]]) -> None:
        self.tally.commands += len(commands)
        self.socket.sendall("".join(
            f"*{len(words)}\r\n" + "".join([f"${len(word)}\r\n{word}\r\n" for word in words])
            for words in commands).encode())

    def read(self) -> Any:
        """Returns one reply of RESP2 or RESP3. An error is counted, and returned as None."""
        line = self.input.readline()
        if not line:
            raise TrainingError("a node closed a connection")
        kind, rest = line[:1], line[1:-2]
        if kind in b"$=":
            return None if rest == b"-1" else self.input.read(int(rest) + 2)[:-2]
        if kind in b"*~>%":
            return [self.read() for _ in range(int(rest) * (2 if kind == b"%" else 1))]
        if kind == b"-":
            self.tally.errors[rest.decode(errors="replace")] += 1
            return None
        return rest

    def call(self, *words: str) -> Any:
        self.send([list(words)])
        return self.read()


def free_ports(count: int) -> list[int]:
    """They are below the range from which Linux gives ports to outgoing connections."""
    ports = []
    for port in random.sample(range(23_000, 32_000), 1_000):
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind((HOST, port))
            ports.append(port)
        if len(ports) == count:
            return ports
    raise TrainingError(f"found no {count} free ports on {HOST}")


class Node:
    def __init__(self, command: list[str], log: Path) -> None:
        self.log = log
        # These variables would set options, or redirect the profile.
        environment = {name: value for name, value in os.environ.items()
                       if not name.startswith(("METASTORE_", "GCOV_", "NOTIFY_SOCKET"))}
        with log.open("w") as output:
            self.process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL,
                                            stdout=output, stderr=output)

    def await_start(self) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while b"serving Redis clients" not in self.log.read_bytes():
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise TrainingError("a node did not start")
            time.sleep(0.05)

    def stop(self) -> None:
        self.process.terminate()
        if self.process.wait(TIMEOUT_S) != 0:
            raise TrainingError(f"a node exited with code {self.process.returncode}")


@contextlib.contextmanager
def running(server: Path, stage: Stage, directory: Path, ports: list[int]) -> Iterator[list[int]]:
    """Yields the Redis ports of the stage's nodes. No node outlives the block."""
    redis_ports, http_ports, peer_ports = (ports[start::3][:stage.nodes] for start in range(3))
    cluster = ",".join(f"http://{HOST}:{port}" for port in peer_ports)
    nodes = []
    try:
        for number, (redis_port, http_port) in enumerate(zip(redis_ports, http_ports), 1):
            data = directory / f"{number}-of-{stage.nodes}"
            options = (f"--id {number} --cluster {cluster} --bind {HOST} --redis-port {redis_port} "
                       f"--port {http_port} {OPTIONS} {stage.options}")
            nodes.append(Node([str(server), "--data-dir", str(data), *options.split()],
                              data.with_suffix(".log")))
        for node in nodes:
            node.await_start()
        yield redis_ports
        for node in nodes:
            node.stop()
    except (TrainingError, OSError, subprocess.TimeoutExpired) as error:
        logs = [line for node in nodes
                for line in node.log.read_text(errors="replace").splitlines()[-8:]]
        raise TrainingError("\n".join([f"{stage.name}: {error}", *logs])) from error
    finally:
        for node in nodes:
            node.process.kill()
            node.process.wait()


def exchange(clients: list[Client], mix: Mix, actions: int) -> None:
    """All clients send before any reads, so that the server sees concurrent requests."""
    batches = [mix.commands(actions) for _ in clients]
    for client, commands in zip(clients, batches):
        client.send(commands)
    for client, commands in zip(clients, batches):
        for _ in commands:
            client.read()


def wake_worker(worker: Client, producer: Client, mix: Mix) -> None:
    job = mix.text(40)
    wait, push = mix.random.choice([("BLPOP mail 5", f"RPUSH mail {job}"),
                                    ("BLPOP urgent mail 5", f"LPUSH mail {job}"),
                                    ("BRPOP mail 5", f"LPUSH mail {job}"),
                                    ("BZPOPMIN timers 5", f"ZADD timers 1 {job}")])
    worker.send([wait.split()])
    # The round trip gives the worker time to block.
    producer.call("INCR", "job-id")
    producer.call(*push.split())
    worker.read()


def acknowledge_orders(client: Client) -> None:
    if pending := client.call("XPENDING", "orders", "billing", "-", "+", "200"):
        client.call("XACK", "orders", "billing", *(entry[0].decode() for entry in pending))


def drain(subscriber: Client) -> None:
    subscriber.send([["PING"]])
    while (reply := subscriber.read()) and reply[0] != b"pong":
        pass


def run_load(ports: list[int], stage: Stage, seed: int, tally: Tally) -> None:
    with contextlib.ExitStack() as stack:
        admin, worker, by_name, by_pattern, *clients = [
            stack.enter_context(contextlib.closing(Client(ports[number % len(ports)], tally)))
            for number in range(4 + CLIENTS)]
        # The first write waits for a leader.
        admin.call("DEL", "orders")
        admin.call("XGROUP", "CREATE", "orders", "billing", "$", "MKSTREAM")
        mix = Mix(seed, {name: (admin.call("SCRIPT", "LOAD", text) or b"none").decode()
                         for name, text in SCRIPTS.items()})
        by_name.call("SUBSCRIBE", "news.0")
        by_pattern.call("PSUBSCRIBE", "news.[12]")
        for client in clients[::4]:
            client.call("HELLO", "3")
        deadline = time.monotonic() + stage.limit_s
        for _ in range(stage.rounds):
            for _ in range(10):
                exchange(mix.random.sample(clients, mix.random.choice((1, 8, CLIENTS))), mix, 1)
            for depth in (6, 20, 70):
                exchange(mix.random.sample(clients, 8), mix, depth)
            for producer in mix.random.sample(clients, 3):
                wake_worker(worker, producer, mix)
            acknowledge_orders(admin)
            drain(by_name)
            drain(by_pattern)
            if time.monotonic() > deadline:
                break


def train(server: Path, directory: Path, stages: list[Stage]) -> Tally:
    tally = Tally()
    ports = free_ports(3 * max(stage.nodes for stage in stages))
    with tempfile.TemporaryDirectory(prefix="training-", dir=directory) as data:
        for seed, stage in enumerate(stages):
            start, before = time.monotonic(), tally.commands
            with running(server, stage, Path(data), ports) as redis_ports:
                run_load(redis_ports, stage, seed, tally)
            print(f"trained on {stage.name}: {tally.commands - before} commands "
                  f"in {time.monotonic() - start:.0f} s", flush=True)
    return tally


def check(tally: Tally, profile: Path) -> None:
    for text, count in tally.errors.most_common(5):
        print(f"warning: {count} commands of the training got: {text}", file=sys.stderr)
    if sum(tally.errors.values()) > MAX_ERROR_SHARE * tally.commands:
        raise TrainingError("too many commands failed")
    if not any(profile.rglob("*.gcda")):
        raise TrainingError(f"the server wrote no profile to {profile}. If the source tree was "
                            f"moved or copied, remove {profile.parent}")


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    server, profile = (Path(argument).absolute() for argument in sys.argv[1:])
    # An exception stops the nodes, which the default action would leave running.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    try:
        check(train(server, profile.parent, STAGES), profile)
    except (TrainingError, OSError) as error:
        sys.exit(f"The training failed: {error}\n"
                 "To build without profile-guided optimization, run make with PGO=0.")


if __name__ == "__main__":
    main()
