"""The morning after an outage: job queues work off a backlog, on three small nodes and on Redis.

Each program builds a backlog of waiting, due, failed and completed jobs, works it off, checks that
every job has run once, and prints the seconds that the second part took. No client may get an
error, and the nodes' resident memory must stay within their total. Run `make outage-test`.
"""

import argparse
import pathlib
import re
import sys

import node_checks
from checks import Failure, equal, output_of
from servers import ROOT, Servers, ask, end_on_signals
from support import small_nodes
from support.small_nodes import MB

HERE = pathlib.Path(__file__).parent / "programs"
PROGRAMS = {
    "transactions": [sys.executable, HERE / "outage_python.py", "transactions"],
    "bullmq": ["node", HERE / "outage_bullmq.js"],
    "sidekiq": ["ruby", HERE / "outage_sidekiq.rb"],
    "celery": [sys.executable, HERE / "outage_python.py", "celery"],
    "rq": [sys.executable, HERE / "outage_python.py", "rq"],
}
PATIENCE_S = 1800  # only ends a hung run


def errors_of(server):
    """The error replies by kind, apart from NOSCRIPT, after which clients load their scripts."""
    lines = re.findall(r"errorstat_(\w+):count=(\d+)", ask(server.port, "INFO errorstats"))
    return {kind: count for kind, count in lines if kind != "NOSCRIPT"}


def seconds_of(name, server, backlog_bytes, job_bytes):
    ask(server.port, "FLUSHALL")
    command = [*PROGRAMS[name], server.port, backlog_bytes // job_bytes, job_bytes]
    output = output_of(command, timeout_s=PATIENCE_S, env={"NODE_PATH": str(node_checks.MODULES)})
    return float(output.split()[-1])


def run(name, backlog_bytes, job_bytes):
    with Servers() as servers:
        redis = servers.redis(binary=str(ROOT / "build/peers/redis/bin/redis-server"))
        nodes = small_nodes.start(servers, 3)
        errors_before = errors_of(nodes[-1])
        tenth = seconds_of(name, nodes[-1], backlog_bytes // 10, job_bytes)
        whole = seconds_of(name, nodes[-1], backlog_bytes, job_bytes)
        reference = seconds_of(name, redis, backlog_bytes, job_bytes)
        equal(errors_of(nodes[-1]), errors_before | errors_of(redis), "error replies")
        peak = max(map(small_nodes.peak_bytes, nodes))
        total = min(map(small_nodes.total_bytes, nodes))
        print(f"{name}: {whole:.1f} s, {whole / tenth:.1f} times a tenth of the backlog, "
              f"{whole / reference:.1f} times Redis; {peak // MB} of {total // MB} MB", flush=True)
        if peak > total:
            raise Failure("a node has exceeded its memory total")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="*", default=PROGRAMS)
    parser.add_argument("--backlog-mb", type=int, default=60)
    parser.add_argument("--job-bytes", type=int, default=4000)
    options = parser.parse_args()
    end_on_signals()
    if node_checks.why_not_installed():
        raise SystemExit(node_checks.why_not_installed())
    for name in options.programs:
        run(name, options.backlog_mb * MB, options.job_bytes)


if __name__ == "__main__":
    main()
