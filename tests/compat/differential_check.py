"""The same random commands to metaStore and to redis-server, reply for reply."""

import pathlib
import sys

from checks import SEED, Check, Failure, Skip, output_of
from references import installed
from servers import HOST

COMMANDS = 40_000
VALKEY_COMMANDS = 15_000
CLUSTER_COMMANDS = 20_000
KILLS = 2


def compare(node_and_servers, name="redis", options=("--commands", COMMANDS, "--events", "KEAn")):
    if name not in installed():
        raise Skip(f"{name} is not installed")
    node, running = node_and_servers
    reference = running.redis(f"reference-{name}", ["--enable-debug-command", "yes"],
                              installed()[name])
    try:
        script = pathlib.Path(__file__).resolve().parent / "differential.py"
        out = output_of([sys.executable, script, f"{HOST}:{reference.port}", f"{HOST}:{node.port}",
                         "--seed", SEED, *options], codes=(0, 1, 2), timeout_s=90).decode()
        if " 0 differences" not in out.splitlines()[-1]:
            raise Failure(out)
    finally:
        running.stop([reference])


def compare_through_kills(_):
    script = pathlib.Path(__file__).resolve().parent / "cluster_differential.py"
    output_of([sys.executable, script, "--commands", CLUSTER_COMMANDS, "--seed", SEED,
               "--kills", KILLS], timeout_s=180)


CLUSTER_CHECK = Check(f"cluster_differential.py, {CLUSTER_COMMANDS} commands through a follower, "
                      f"{KILLS} leaders killed, replicas end byte-identical", compare_through_kills)
CHECK = Check(f"differential.py, {COMMANDS} random commands as redis-server answers them, with the "
              "same keyspace events", compare)
VALKEY_CHECK = Check(f"differential.py, {VALKEY_COMMANDS} random commands as Valkey answers them",
                     lambda servers: compare(servers, "valkey", ("--commands", VALKEY_COMMANDS)))
