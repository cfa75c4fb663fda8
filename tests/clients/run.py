"""Runs the checks of real client libraries that tests/README.md describes.

matrix/ takes all mainstream libraries through failovers; `run.py matrix OPTIONS` runs only that.
module_programs.py has the programs that use JSON, Bloom filters and indexes, and shard_programs.py
those that run on several shards. default_retries.py counts the writes that libraries resend.
upstash_programs.py runs Upstash's libraries over HTTP.
"""

import argparse
import contextlib
import pathlib
import subprocess
import sys

import default_retries
import failover_checks as failover
import module_programs
import node_checks
import servers
import shard_programs
import upstash_programs
from checks import Failure, Skip, equal, output_of
from python_checks import connect

HERE = pathlib.Path(__file__).resolve().parent
MODULES = servers.ROOT / "build/clients/node_modules"


def glide_js():
    return ["env", f"NODE_PATH={MODULES}", "node", node_checks.HERE / "node_failover.js"]


def glide_needs_the_balancer_port():
    with servers.Servers() as running:
        nodes = running.metastore(3)
        leader = failover.leader_of(nodes)
        follower = next(node for node in nodes if node is not leader)
        command = [*glide_js(), "glide", "1", str(follower.port)]
        refused = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        if "No primary node found" not in refused.stderr:
            raise Failure(f"GLIDE did not refuse a follower: {refused.stdout}{refused.stderr}")
        (port,) = running.ports(1)
        running.kill(follower)
        follower.command += ["--balancer-port", str(port)]
        running.restart(follower)
        output_of([*command[:-1], str(port)])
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


def run_matrix(*arguments):
    """It needs its own process, because it enters a network namespace."""
    return subprocess.call([sys.executable, HERE / "matrix/driver.py", *arguments])


def failover_matrix():
    equal(run_matrix(), 0, "the exit status of the matrix")


def first_programs():
    test = HERE.parent / "project/first_program_test.py"
    classes = ["CurrentLibrariesTest", "CurrentPasswordAndTlsTest"]
    equal(subprocess.call([sys.executable, test, *classes]), 0, "the exit status")


def main():
    if sys.argv[1:2] == ["matrix"]:
        return run_matrix(*sys.argv[2:])
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--events", type=int, default=5, help="planned events of each kind")
    parser.add_argument("--only", default="", help="run the checks whose name contains this text")
    options = parser.parse_args()
    servers.end_on_signals()
    checks = {check.__name__: check for check in (
        failover_matrix, first_programs, glide_needs_the_balancer_port,
        event_source_outlasts_a_lost_quorum)}
    checks.update(module_programs.CHECKS)
    checks.update(shard_programs.CHECKS)
    checks.update(upstash_programs.CHECKS)
    for event in default_retries.EVENTS:
        checks[f"retries: {event}"] = shard_programs.reported(
            default_retries.write_through, event, options.events)
    chosen = [name for name in checks if options.only.lower() in name.lower()]
    failed = 0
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
