#!/usr/bin/python3
"""Runs one row of the section `applications` against a local port, and prints figures as JSON.

    bench/applications/drive.py hgetall 6379 --seconds 10
    bench/applications/drive.py redisson 6379 6380 6381

A row is a real library, or a mix of calls for bench/callers.cc. It leaves its keys on the server.

Each library has a program that takes the number of callers, and stays alive between rounds. For
each input line "SECONDS PORT [REPLICA_PORT ...]", its callers call in a loop for that long. It then
prints a line of JSON with "seconds", "replies" (the number of calls), "p50_ms" and "p99_ms".
Connecting and writing the first keys are not timed. On an error or a wrong result, it exits.
"""

import argparse
import contextlib
import hashlib
import json
import os
import select
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
INSTALLED = HERE.parents[1] / "build/applications"
TOOLS = HERE.parents[1] / "build/release/bench"
SILENCE_S = 60
CALLERS, KEYS, ELEMENTS = 100, 1000, 10

Figures = dict[str, float]
Round = Callable[[Sequence[int], float], Figures]  # takes the ports and the seconds
Ask = Callable[[str, float], str]  # takes a line and a timeout in seconds


class RowFailed(Exception):
    """A program has reported an error or a wrong result, or does not answer."""


class NoAnswer(RowFailed):
    """A program is still running, but has not answered in time."""


@contextlib.contextmanager
def program(name: str, command: Sequence[object]) -> Iterator[Ask]:
    """Starts the program of a library, which answers each line of input with one of output."""
    environment = dict(os.environ, NODE_PATH=str(INSTALLED / "node/node_modules"))
    with tempfile.TemporaryFile("a+") as log, subprocess.Popen(
            list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
            bufsize=0, env=environment) as process:
        def ask(request: str, timeout_s: float) -> str:
            assert process.stdin and process.stdout
            with contextlib.suppress(BrokenPipeError):
                process.stdin.write(f"{request}\n".encode())
            ready, _, _ = select.select([process.stdout], [], [], timeout_s)
            if ready and (line := process.stdout.readline()):
                return line.decode()
            log.seek(0)
            if ready:
                raise RowFailed(f"the program of {name} has exited:\n{log.read(4000)}")
            raise NoAnswer(f"the program of {name} does not answer:\n{log.read(4000)}")

        try:
            yield ask
        finally:
            process.kill()


def figures(output: str) -> Figures:
    result = json.loads(output)
    return {"rps": result["replies"] / result["seconds"], "replies": result["replies"],
            "p50": result["p50_ms"], "p99": result["p99_ms"]}


@dataclass(frozen=True)
class Library:
    name: str
    description: str  # follows the number of callers
    callers: int
    folder: str  # in INSTALLED
    command: Sequence[object]
    warm_up_s: float = 0.5
    waits: bool = False  # for the replicas, if it is given their ports

    @property
    def installed(self) -> bool:
        return (INSTALLED / self.folder / "installed").exists()

    @contextlib.contextmanager
    def started(self) -> Iterator[Round]:
        with program(self.name, [*self.command, self.callers]) as ask:
            yield lambda ports, seconds: figures(
                ask(f"{seconds:f} {' '.join(map(str, ports))}", seconds + SILENCE_S))


@dataclass(frozen=True)
class Mix:
    name: str
    calls: Sequence[str]  # as bench/callers.cc takes them; {replicas} is their number
    fill: str = ""  # a command that bench/load.cc sends for every key
    setup: Sequence[str] = ()
    waits: bool = False
    warm_up_s = 0.0
    installed = True

    @contextlib.contextmanager
    def started(self) -> Iterator[Round]:
        filled: set[int] = set()

        def one_round(ports: Sequence[int], seconds: float) -> Figures:
            port, *replicas = ports
            if self.fill and port not in filled:
                run_tool("load", "--port", port, "--keys", KEYS, "--in-order", 1, "--clients", 1,
                         "--depth", 100, *self.fill.split())
                filled.add(port)
            setup = [word for command in self.setup for word in ("--setup", command)]
            calls = [call.replace("{replicas}", str(len(replicas))) for call in self.calls]
            return figures(run_tool("callers", "--port", port, "--callers", CALLERS, "--keys", KEYS,
                                    "--seconds", seconds, *setup, *calls))

        yield one_round


def run_tool(name: str, *arguments: object) -> str:
    if not (TOOLS / name).exists():
        raise RowFailed(f"{TOOLS / name} is missing. Run `make bench-applications-deps`.")
    done = subprocess.run([TOOLS / name, *map(str, arguments)], capture_output=True, text=True)
    if done.returncode:
        raise RowFailed(done.stderr.strip())
    return done.stdout


def elements(pattern: str) -> str:
    return " ".join(pattern.replace("#", str(number)) for number in range(ELEMENTS))


JAVA = ("java", "-cp", f"{INSTALLED}/java/classes:{INSTALLED}/java/lib/*")
LIBRARIES = {
    "spring": Library(
        "Spring Session", "threads on one Lettuce connection each find, change and save a session",
        100, "java", [*JAVA, "SpringSessions"], warm_up_s=15),
    "redisson": Library(
        "Redisson's lock", "threads each take and release an RLock of their own",
        16, "java", [*JAVA, "RedissonLocks"], warm_up_s=10, waits=True),
    "rueidis": Library(
        "rueidis's cache", "goroutines read 1,000 keys with DoCache, and 10% of the calls are SET",
        100, "go", [INSTALLED / "go/rueidis"]),
    "ioredis": Library(
        "ioredis rate limiter", "callers on one connection consume points of rate-limiter-flexible",
        100, "node", ["node", HERE / "rate_limiter.js"], warm_up_s=1),
    "django": Library(
        "Django's cache", "threads with a connection each call get (80%), get_many and set",
        16, "python", [INSTALLED / "python/bin/python", HERE / "django_cache.py"]),
}

SET = "SET k:{key} {value}"
WRITES = f"10 {SET}"
STORE = "HMSET a:{key} absexp -1 sldexp -1 data {value}"
SCRIPT = "return(redis.call('GET',KEYS[1]))"
SCRIPT_SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()
MIXES = {
    "get": Mix("GET", ["90 GET k:{key}", WRITES], SET),
    "hgetall": Mix("HGETALL", ["90 HGETALL h:{key}", WRITES],
                   "HSET h:{key} " + elements("field# value#")),
    "mget": Mix("MGET", ["90 MGET " + elements("k:{any}"), WRITES], SET),
    "hmget": Mix("HMGET", ["90 HMGET a:{key} absexp sldexp data",
                           f"10 {STORE} , EXPIRE a:{{key}} 3600"], STORE),
    "smembers": Mix("SMEMBERS", ["90 SMEMBERS s:{key}", WRITES],
                    "SADD s:{key} " + elements("member#")),
    "lrange": Mix("LRANGE", [f"90 LRANGE l:{{key}} 0 {ELEMENTS - 1}", WRITES],
                  "RPUSH l:{key} " + elements("element#")),
    "zrevrange": Mix("ZREVRANGE", [f"90 ZREVRANGE z:{{key}} 0 {ELEMENTS - 1}", WRITES],
                     "ZADD z:{key} " + elements("# member#")),
    "tracking": Mix("Cache misses",
                    ["90 CLIENT CACHING YES , MULTI , PTTL k:{key} , GET k:{key} , EXEC", WRITES],
                    SET, ["HELLO 3", "CLIENT TRACKING ON OPTIN"]),
    "eval": Mix("Read-only scripts", [f"45 EVAL_RO {SCRIPT} 1 k:{{key}}",
                                      f"45 EVALSHA_RO {SCRIPT_SHA} 1 k:{{key}}", WRITES],
                SET, [f"SCRIPT LOAD {SCRIPT}"]),
    "wait": Mix("WAIT", [f"90 {SET}", f"10 {SET} , WAIT {{replicas}} 0"], waits=True),
    "subscribe": Mix("SUBSCRIBE", ["80 PUBLISH c:{key} {value}",
                                   "10 SUBSCRIBE c:{key} ; UNSUBSCRIBE c:{key}", WRITES],
                     setup=["HELLO 3"]),
}
ROWS: dict[str, Library | Mix] = {**LIBRARIES, **MIXES}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("row", choices=ROWS)
    parser.add_argument("port", type=int)
    parser.add_argument("replicas", type=int, nargs="*", metavar="replica_port",
                        help="of the other live nodes, for the rows redisson and wait")
    parser.add_argument("--seconds", type=float, default=3)
    options = parser.parse_args()
    row, ports = ROWS[options.row], [options.port, *options.replicas]
    if not row.installed:
        raise SystemExit(f"{row.name} is not installed. Run `make bench-applications-deps`.")
    try:
        with row.started() as one_round:
            if row.warm_up_s:
                one_round(ports, row.warm_up_s)
            print(json.dumps(one_round(ports, options.seconds)))
    except RowFailed as error:
        raise SystemExit(str(error)) from error


if __name__ == "__main__":
    main()
