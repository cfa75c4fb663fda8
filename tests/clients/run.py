"""Drives real client libraries through a leader kill, as described in docs/using/clients.md.

A client writes one key after another and retries after an error. Its pause is the longest time
between two acknowledged writes. Every acknowledged write must be on both surviving nodes.
module_programs.py adds the programs that use JSON, Bloom filters and indexes, and shard_programs.py
those that run on several shards. default_retries.py counts the writes that libraries resend.
"""

import argparse
import contextlib
import json
import pathlib
import statistics
import subprocess
import sys

import redis

import default_retries
import failover_checks as failover
import module_programs
import node_checks
import servers
import shard_programs
from checks import Failure, Skip, equal, output_of
from python_checks import connect
from support.relay import Relay

HERE = pathlib.Path(__file__).resolve().parent
MODULES = servers.ROOT / "build/clients/node_modules"

OPTIONS = {
    "One address": ("--announce-role", "master"),
    "Sentinel": (),
    "Cluster": failover.OPTIONS,
}


def glide_js():
    return ["env", f"NODE_PATH={MODULES}", "node", node_checks.HERE / "node_failover.js"]


def behind_one_address(drive):
    """The client is on the leader when that is killed, and lands on a follower afterwards."""

    def run(this):
        with Relay().forward(0, *(node.port for node in (this.leader, *this.survivors))) as relay:
            this.ports = [relay.port]
            return drive(this)

    return run


def npm_version(modules, package):
    return json.loads((modules / package / "package.json").read_text())["version"]


def debian_version(package):
    return output_of(["dpkg-query", "-W", "-f", "${source:Upstream-Version}", package]).decode()


def clients():
    """Name, version, configuration, the prefix of its keys, and the function that drives it."""
    def row(name, version, configuration, program, kind):
        drive = failover.program(program, kind)
        return (name, version, configuration, kind,
                behind_one_address(drive) if configuration == "One address" else drive)

    failover.node_js()
    glide = "Valkey GLIDE (Node.js)", npm_version(MODULES, "@valkey/valkey-glide")
    ioredis = "ioredis", npm_version(node_checks.MODULES, "ioredis")
    python = "redis-py", redis.__version__
    ruby = "redis-rb", debian_version("ruby-redis")
    go = "go-redis", debian_version("golang-gopkg-redis.v5-dev")
    return [
        row(*glide, "One address", glide_js, "glide"),
        row(*glide, "Cluster", glide_js, "glide-cluster"),
        row(*ioredis, "One address", failover.node_js, "ioredis"),
        row(*ioredis, "Sentinel", failover.node_js, "ioredis-sentinel"),
        row(*ioredis, "Cluster", failover.node_js, "ioredis-cluster"),
        (*python, "Sentinel", "python-sentinel", failover.python_sentinel),
        (*python, "Cluster", "python-cluster", failover.python_cluster),
        row(*ruby, "Sentinel", failover.ruby, "ruby-sentinel"),
        row(*ruby, "Cluster", failover.ruby, "ruby-cluster"),
        row(*go, "Sentinel", failover.go, "go-sentinel"),
        row(*go, "Cluster", failover.go, "go-cluster"),
    ]


def measure(client, rounds):
    name, version, configuration, prefix, drive = client
    pauses = []
    with servers.Servers() as running:
        nodes = running.metastore(3, extra=OPTIONS[configuration])
        for _ in range(rounds):
            this = failover.Round(running, nodes, has_slots=configuration == "Cluster")
            written, pause = drive(this)
            this.expect(prefix, written)
            this.end()
            pauses.append(pause.longest_ms / 1000)
    print(f"| {name} | {version} | {configuration} | {statistics.median(pauses):.1f} s "
          f"({min(pauses):.1f} to {max(pauses):.1f}) |", flush=True)


def glide_needs_announce_role():
    with servers.Servers() as running:
        nodes = running.metastore(3)
        leader = failover.leader_of(nodes)
        follower = next(node for node in nodes if node is not leader)
        command = [*glide_js(), "glide", "1", str(follower.port)]
        refused = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        if "No primary node found" not in refused.stderr:
            raise Failure(f"GLIDE did not refuse a follower: {refused.stdout}{refused.stderr}")
        connect(follower).config_set("announce-role", "master")
        output_of(command)
        equal(connect(leader).get("glide:1"), b"1", "the write through a follower")


def event_source_outlasts_a_lost_quorum():
    with servers.Servers() as running, contextlib.ExitStack() as stack:
        node, *others = running.metastore(3, extra=("--request-timeout", "1000"))
        connect(node).config_set("change-stream", "changes")
        connect(node).set("before", 1)
        url = f"http://{servers.HOST}:{node.http_port}/-/keys?watch&after=0-0"
        browser = stack.enter_context(subprocess.Popen(
            ["node", "--no-warnings", "--experimental-eventsource", HERE / "event_source.js", url],
            stdout=subprocess.PIPE, text=True))
        stack.callback(browser.kill)
        equal(browser.stdout.readline(), "set before\n", "the first event")
        for other in others:
            running.kill(other)
        for what in ("the end of the open stream", "the reconnect without a quorum"):
            equal(browser.stdout.readline(), "service_unavailable\n", what)
        running.restart(others[0])
        failover.until(lambda: failover.ask(node, "SET", "after", 1), "a write")
        line = next((line for line in browser.stdout if line != "service_unavailable\n"), None)
        equal(line, "set after\n", "the event after the quorum has returned")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="leader kills per row")
    parser.add_argument("--events", type=int, default=5, help="planned events of each kind")
    parser.add_argument("--only", default="", help="run the checks whose name contains this text")
    options = parser.parse_args()
    servers.end_on_signals()
    checks = {check.__name__: check
              for check in (glide_needs_announce_role, event_source_outlasts_a_lost_quorum)}
    for client in clients():
        checks[f"{client[0]}, {client[2]}"] = lambda client=client: measure(client, options.rounds)
    checks.update(module_programs.CHECKS)
    checks.update(shard_programs.CHECKS)
    for event in default_retries.EVENTS:
        checks[f"retries: {event}"] = shard_programs.reported(
            default_retries.write_through, event, options.events)
    chosen = [name for name in checks if options.only.lower() in name.lower()]
    failed = 0
    print("| Client | Version tested | Configuration | Pause |\n|---|---|---|---:|")
    for name in chosen:
        try:
            checks[name]()
        except (Failure, Skip) as error:
            failed += 1
            print(f"FAILED {name}: {error}", flush=True)
    print(f"{len(chosen) - failed} passed, {failed} failed")
    return 1 if failed or not chosen else 0


if __name__ == "__main__":
    sys.exit(main())
