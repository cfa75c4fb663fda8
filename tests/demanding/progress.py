"""Three distant nodes with slow disks keep making progress. Run it through `make progress-test`.

Halfway through BullMQ's jobs, indexed sessions expire, a long script runs with writes queued behind
it, and the leader gets kill -9. All clients use the other two nodes, and may see no error.
"""

import argparse
import os
import pathlib
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import wire
from node_checks import MODULES, why_not_installed
from servers import Servers, end_on_signals
from support import waiting
from support.nodes import launch_behind
from support.relay import Relay
from support.slow_reads import SlowDisk
from support.waiting import by_role
from wire import Wire, call, info

PATIENCE_S = 300
SESSIONS_PER_CALL = 500
FILL = """for i = ARGV[1], ARGV[2] do
  redis.call('HSET', 'session:' .. redis.sha1hex(i), 'user', i % 977, 'token', redis.sha1hex(-i),
             'seen', i * 7919 % 100003)
end"""
EXPIRE = """for i = ARGV[1], ARGV[2] do
  redis.call('PEXPIREAT', 'session:' .. redis.sha1hex(i), ARGV[3])
end"""
LONG = "local x = 0 for i = 1, ARGV[1] do x = x + 1 end return redis.call('INCR', KEYS[1])"
VALUE_BYTES = 100_000
BEGAN = time.monotonic()


def note(text):
    print(f"{time.monotonic() - BEGAN:6.1f} s  {text}", flush=True)


def until(wanted, what):
    return waiting.until(wanted, what, patience_s=PATIENCE_S, poll_s=0.11)


def expect(node, commands, reply):
    """Sends the commands in one pipeline."""
    with Wire(node) as client:
        wrong = [each for each in client.pipeline(commands) if each != reply]
    assert not wrong, f"{len(wrong)} of {len(commands)} {commands[0][0]} got {wrong[0]!r}"


def start_nodes(running, links, disk):
    # The script must outlast the transfer of the backlog, however fast the processor is.
    nodes = launch_behind(links, running, "--script-steps", 10**12, prefix=disk.prefix)
    for node in nodes:
        running._wait_for(node, "SET ready 1", "+OK")
    return nodes


def for_sessions(node, count, script, *arguments):
    expect(node, [("EVAL", script, 0, first, min(first + SESSIONS_PER_CALL, count) - 1, *arguments)
                  for first in range(0, count, SESSIONS_PER_CALL)], None)


def indexed_sessions(node):
    found = call(node, "FT.SEARCH", "sessions", "@seen:[0 +inf]", "LIMIT", 0, 0)
    assert isinstance(found, list), found
    return found[0]


def iterations_for(node, seconds):
    """Of LONG, while all nodes run it."""
    sample, began = 50_000_000, time.monotonic()
    expect(node, [("EVAL", LONG, 1, "sample", sample)], 1)
    return int(sample * seconds / (time.monotonic() - began))


def queue_up_and_kill(running, leader, survivors, options, iterations):
    def logged_bytes():
        return int(info(leader)["raft_log_bytes_written"])

    def value(number):
        return b"%0*d" % (VALUE_BYTES, number)

    writes = options.backlog_mb * 1_000_000 // VALUE_BYTES
    pool = ThreadPoolExecutor(3)
    clients = [pool.submit(expect, survivors[0], [("EVAL", LONG, 1, "long", iterations)], 1)]
    until(lambda: int(info(leader).get("running_script_ms") or 0) > 500 or clients[0].done(),
          "the script")
    before = logged_bytes()
    for first, node in enumerate(survivors):
        commands = [("SET", f"queued:{n}", value(n)) for n in range(first, writes, 2)]
        clients.append(pool.submit(expect, node, commands, "OK"))
    # Backpressure may keep a part of the writes at their clients, so the log can stop growing.
    queued, grew_at = 0, time.monotonic()
    while queued < writes * VALUE_BYTES and time.monotonic() - grew_at < 3:
        time.sleep(0.1)
        if (now := logged_bytes() - before) >= queued + VALUE_BYTES:
            queued, grew_at = now, time.monotonic()
    if clients[0].done():
        clients[0].result()
        raise AssertionError("the script ended too early; raise --script-seconds")
    assert info(leader)["raft_role"] == "leader", "the leader changed without a fault"
    running.kill(leader)
    note(f"killed the leader during the script, with {queued / 1e6:.0f} MB in the log after it")
    for node in survivors:
        expect(node, [("GET", "ready")], b"1")
    note("both survivors serve reads")
    for client in clients:
        client.result()
    pool.shutdown()
    note(f"the script and {writes} queued writes were answered")
    for node in survivors:
        with Wire(node) as client:
            for n in range(writes - 1, -1, -max(1, writes // 10)):
                assert client.call("GET", f"queued:{n}") == value(n), n
        expect(node, [("EXISTS", *(f"queued:{n}" for n in range(writes)))], writes)


def run(running, nodes, links, disk, options):
    expect(nodes[0], ["FT.CREATE sessions PREFIX 1 session: SCHEMA user TAG token TAG"
                      " seen NUMERIC".split()], "OK")
    for_sessions(nodes[0], options.sessions, FILL)
    assert indexed_sessions(nodes[0]) == options.sessions
    iterations = iterations_for(nodes[0], options.script_seconds)
    note(f"{options.sessions} sessions are indexed")

    links.round_trip_s, links.bytes_per_s = options.round_trip_ms / 1000, options.mbit * 1e6 / 8
    disk.delay_us = options.read_us
    leader, *survivors = by_role(nodes)
    command = ["node", pathlib.Path(__file__).with_name("strict_jobs.js"), options.jobs, 1,
               options.concurrency, *(node.port for node in survivors)]
    with subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True, env={**os.environ, "NODE_PATH": str(MODULES)}) as jobs:
        try:
            assert jobs.stdout.readline() == "kill\n", "BullMQ has failed"
            note("half of the jobs have run")
            # BullMQ stands still meanwhile, so that the faults meet the other half.
            jobs.send_signal(signal.SIGSTOP)
            expire_at_s = time.time() + 2 + options.sessions / 5000
            for_sessions(survivors[0], options.sessions, EXPIRE, int(expire_at_s * 1000))
            for node in nodes:
                expect(node, [("DEBUG", "RELOAD")], "OK")  # empties the caches
            time.sleep(max(0, expire_at_s - time.time()))
            jobs.send_signal(signal.SIGCONT)
            note("the sessions expire")
            queue_up_and_kill(running, leader, survivors, options, iterations)
            result = jobs.stdout.read().strip()
            assert jobs.wait() == 0, "BullMQ has failed"
            note(result)
        finally:
            jobs.kill()
    for node in survivors:
        until(lambda: int(info(node)["expired_keys"]) >= options.sessions, "the sessions' expiry")
        assert indexed_sessions(node) == 0
        expect(node, [("GET", "long")], b"1")
    note(f"all sessions are gone; {disk.reads} slow reads, {links.carried_bytes / 1e6:.0f} MB sent")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in {"jobs": 20_000, "concurrency": 200, "sessions": 100_000,
                          "backlog-mb": 100, "script-seconds": 40, "round-trip-ms": 200,
                          "mbit": 40, "read-us": 1000}.items():
        parser.add_argument(f"--{name}", type=int, default=default, help=f"default {default}")
    options = parser.parse_args()
    if why_not_installed():
        raise SystemExit(f"BullMQ is not available: {why_not_installed()}")
    end_on_signals()
    wire.STALL_S = PATIENCE_S
    with Relay() as links, Servers() as running:
        disk = SlowDisk.create(running.directory / "disk")
        nodes = start_nodes(running, links, disk)
        try:
            run(running, nodes, links, disk, options)
        except BaseException:
            for node in nodes:
                print(f"--- {node.name}\n{node.log_tail()}")
            raise
    note("passed")


if __name__ == "__main__":
    main()
