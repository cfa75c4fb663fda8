"""Cluster clients on three shards of three nodes, through slot moves and failovers.

No error may reach the program, and every counter must be exact, until the node to which the client
is connected is killed. After that the client must recover, and no acknowledged write may be lost.
"""

import contextlib
import json
import os
import pathlib
import subprocess
import sys

import node_checks
import servers
from checks import Failure, equal
from support.waiting import leader_of, until

sys.path.append(str(servers.ROOT / "tests/features"))
from shard_workload import RANGES, Disturbed, PythonClient, RedisCli, Workload  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
MODULES = f"{servers.ROOT}/build/clients/node_modules:{node_checks.MODULES}"
SHARDS = 3
MOVES = 2 * len(RANGES)
BENCHMARK_REQUESTS = 20_000


class NodeClient:
    def __init__(self, process, operations):
        self.process, self.operations = process, operations

    def run(self, operations):
        print(json.dumps(operations), file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline() or "null") or ["it has exited"]


def in_node(kind, *operations):
    @contextlib.contextmanager
    def connect(ports):
        command = ["node", HERE / "programs/shards.js", kind, *map(str, ports)]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                              env={**os.environ, "NODE_PATH": MODULES}) as process:
            try:
                yield NodeClient(process, operations)
            finally:
                process.kill()

    return connect


def in_python(client_class):
    return lambda ports: contextlib.nullcontext(client_class(ports))


def kill_a_leader_behind_the_client(cluster, workload):
    """A client stays with a former leader, because that node goes on serving the shard's slots."""
    workload.await_rounds()
    with cluster.killed(1, cluster.transfer(1)):
        workload.await_rounds()


def kill_a_leader_and_return(cluster, workload):
    group = cluster.groups[1]
    first = leader_of(group)
    kill_a_leader_behind_the_client(cluster, workload)
    while leader_of(group) is not first:
        cluster.transfer(1)
    cluster.await_agreement()


def kill_the_clients_node(cluster, workload):
    # The moves make the client read the slots again, and connect to the present leaders.
    for _ in range(SHARDS):
        cluster.move_next()
    workload.await_rounds()
    workload.expect_errors = True
    with cluster.killed(2, leader_of(cluster.groups[2])):
        cluster.move_next()
    workload.await_rounds()


def move_during_failovers(cluster, _):
    for _ in range(MOVES):
        cluster.move_next(with_transfer=True)
    cluster.await_agreement()


def survive(name, connect, events=(kill_a_leader_behind_the_client, move_during_failovers)):
    with servers.Servers() as running:
        cluster = Disturbed(running, SHARDS, nodes=3)
        with connect(cluster.ports()) as client, Workload(client) as workload:
            for _ in range(MOVES):
                cluster.move_next()
            for event in events:
                event(cluster, workload)
            kill_the_clients_node(cluster, workload)
        stored = cluster.stored_values()
        equal(stored, workload.values, "the counters")
    print(f"shards: {name}: {workload.operations} operations; {workload.errors} failed, all after "
          "the client's node was killed", flush=True)


def cluster_check():
    with servers.Servers() as running:
        cluster = Disturbed(running, SHARDS, nodes=3)
        for _ in RANGES:
            cluster.move_next(with_transfer=True)
            cluster.check_with_redis_cli()
        with cluster.killed(0, leader_of(cluster.groups[0])):
            cluster.move_next()
        cluster.check_with_redis_cli()


def benchmark_during(cluster, disturb):
    """Returns how many increments were executed, and how many were redirected."""
    nodes = [node for group in cluster.groups for node in group]
    client = cluster.client()
    client.flushall(target_nodes="primaries")
    for node in nodes:
        servers.ask(node.port, "CONFIG RESETSTAT")
    output = cluster.servers.directory / "benchmark.log"
    command = ["redis-benchmark", "--cluster", "-p", str(nodes[0].port), "-t", "incr", "-q",
               "-c", "9", "-n", str(BENCHMARK_REQUESTS)]
    with output.open("w") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            until(lambda: client.dbsize(target_nodes="primaries") or process.poll() is not None)
            while process.poll() is None:
                disturb()
        finally:
            process.kill()
    if process.returncode != 0:
        raise Failure(f"redis-benchmark exited with {process.returncode}: "
                      + output.read_text()[-1000:])
    cluster.await_agreement()
    client = cluster.client()
    errors = {}
    for node in nodes:
        for line in servers.ask(node.port, "INFO errorstats").splitlines()[1:]:
            kind, count = line.removeprefix("errorstat_").split(":count=")
            errors[kind] = errors.get(kind, 0) + int(count)
    keys = client.keys("counter:*", target_nodes="primaries")
    return sum(map(int, client.mget_nonatomic(keys))), errors.get("MOVED", 0)


def benchmark():
    """It reads the masters only at its start, so moves and failovers take separate runs."""
    with servers.Servers() as running:
        cluster = Disturbed(running, SHARDS, nodes=3)
        for disturb in (cluster.move_next, lambda: cluster.transfer(1)):
            executed, redirected = benchmark_during(cluster, disturb)
            # It does not repeat a redirected request, and each connection may send one too many.
            if not BENCHMARK_REQUESTS <= executed + redirected <= BENCHMARK_REQUESTS + 9:
                raise Failure(f"{executed} increments were executed and {redirected} redirected")
            print(f"shards: redis-benchmark: {executed} executed, {redirected} redirected")


def reported(check, *arguments):
    def run():
        try:
            check(*arguments)
        except AssertionError as error:
            raise Failure(str(error)) from error

    return run


ALL = ("incr", "script", "multi", "get")
CLIENTS = [("redis-py", in_python(PythonClient)),
           ("ioredis", in_node("ioredis", *ALL)),
           # By default it closes its connection to a former leader, with the commands in flight.
           ("node-redis", in_node("nodeRedis", *ALL), [kill_a_leader_and_return]),
           # It reads from every node.
           ("node-redis with useReplicas", in_node("withReplicas", *ALL), [move_during_failovers]),
           ("GLIDE", in_node("glide", *ALL)),
           ("BullMQ", in_node("bullmq", "job", "get")),
           # Each redirect takes it to a leader.
           ("redis-cli -c", in_python(RedisCli), [move_during_failovers])]
CHECKS = {**{f"shards: {client[0]}": reported(survive, *client) for client in CLIENTS},
          "shards: redis-cli --cluster check": reported(cluster_check),
          "shards: redis-benchmark --cluster": reported(benchmark)}
