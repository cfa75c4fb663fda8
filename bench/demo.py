"""Runs one writer against Redis with Sentinel and against metaStore, and cuts off each primary.

The primary loses its links to the other servers, but the writer can still reach it. Afterwards
every acknowledged write is looked up on the new primary.
"""

import contextlib
import itertools
import time
from dataclasses import dataclass
from typing import Any, Callable, Iterator

import redis

from driver import DURABLE, servers
from partition import HOST, Network

NAME = "mymaster"
DETECTION_MS = 550  # metaStore's default election-timeout; Sentinel's default is 30 s
STEADY_S = 0.5  # of writing before the cut and after the failover
WRITE_TIMEOUT_S = 0.1
WRITE_INTERVAL_S = 0.001
GIVE_UP_S = 60


@dataclass
class Deployment:
    network: Network
    nodes: list[Any]
    sentinels: list[Any]


@dataclass
class Outcome:
    acknowledged: int
    lost: int
    pause_s: float  # the longest time between two acknowledgements
    failover_s: float  # from the cut to the first acknowledgement by a new primary


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + GIVE_UP_S
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError, redis.RedisError):
            if condition():
                return
        time.sleep(0.05)
    raise TimeoutError("the servers did not become ready")


class Servers(servers.Servers):
    def with_sentinel(self, *options: str) -> Deployment:
        network = Network()
        common = [*DURABLE, "--repl-diskless-sync-delay", "0", *options]
        nodes = [self.redis("primary", common)]
        front = network.relay(nodes[0].port)
        nodes += [self.redis(f"replica-{i}", [*common, "--replicaof", HOST, str(front)])
                  for i in range(2)]
        wait_until(lambda: servers.ask(nodes[0].port, "INFO replication").count("=online") == 2)
        sentinels = []
        for port in servers.free_ports(3):
            file = self.directory / f"sentinel-{port}.conf"
            file.write_text(f"bind {HOST}\nport {port}\ndir {self.directory}\n"
                            f"sentinel monitor {NAME} {HOST} {front} 2\n"
                            f"sentinel down-after-milliseconds {NAME} {DETECTION_MS}\n"
                            f"sentinel failover-timeout {NAME} 3000\n")
            command = [servers.redis_binary(), str(file), "--sentinel"]
            sentinels.append(self._start(file.stem, command, port, 0))
        wait_until(lambda: all("slaves=2,sentinels=3" in servers.ask(one.port, "INFO sentinel")
                               for one in sentinels))
        return Deployment(network, nodes, sentinels)

    def with_raft(self, *options: str) -> Deployment:
        network = Network()
        ports = servers.free_ports(9)
        cluster = ",".join(f"http://{HOST}:{network.relay(port)}" for port in ports[:3])
        nodes = []
        for index in range(3):
            peer, port, http = ports[index::3]
            command = [servers.metastore_binary(), "--id", index + 1, "--cluster", cluster,
                       "--peer-listen", f"{HOST}:{peer}", "--port", http, "--redis-port", port,
                       "--data-dir", self.directory / f"node-{index}", *options]
            nodes.append(self._start(f"node-{index}", list(map(str, command)), port, http))
        wait_until(lambda: all(servers.ask(node.port, "SET ready 1") == "+OK" for node in nodes))
        return Deployment(network, nodes, sentinels=nodes)  # each node also answers SENTINEL


def write_through_partition(deployment: Deployment) -> Outcome:
    """Asks a Sentinel on the majority side for the primary before every write."""
    network = deployment.network
    clients = {one.port: redis.Redis(HOST, one.port, socket_timeout=WRITE_TIMEOUT_S)
               for one in deployment.nodes + deployment.sentinels}
    pids = {node.port: node.pid for node in deployment.nodes}
    acknowledged: dict[int, float] = {}
    cut_at = recovered_at = 0.0
    start = time.monotonic()
    for number in itertools.count():
        if time.monotonic() > start + GIVE_UP_S:
            raise TimeoutError("no new primary took over")
        time.sleep(WRITE_INTERVAL_S)
        sentinel = next(one for one in deployment.sentinels if one.pid != network.isolated_pid)
        try:
            address = clients[sentinel.port].sentinel_get_master_addr_by_name(NAME)
            if not address:
                continue
            port = network.targets.get(address[1], address[1])
            clients[port].sadd("written", number)
        except redis.RedisError:
            continue
        now = acknowledged[number] = time.monotonic()
        if not cut_at and now > start + STEADY_S:
            network.isolated_pid, cut_at = pids[port], now
        elif cut_at and pids[port] != network.isolated_pid:
            recovered_at = recovered_at or now
            if now > recovered_at + STEADY_S:
                break
    kept = set(map(int, redis.Redis(HOST, port).smembers("written")))
    pause_s = max(after - before for before, after in itertools.pairwise(acknowledged.values()))
    return Outcome(len(acknowledged), len(set(acknowledged) - kept), pause_s, recovered_at - cut_at)


def outcomes() -> Iterator[tuple[str, Outcome]]:
    careful = ["--min-replicas-to-write", "1", "--min-replicas-max-lag", "1"]
    systems: dict[str, Callable[[Servers], Deployment]] = {
        "Redis + Sentinel": Servers.with_sentinel,
        "With min-replicas-to-write": lambda group: group.with_sentinel(*careful),
        "metaStore": Servers.with_raft,
    }
    for name, deploy in systems.items():
        with Servers() as group:
            outcome = write_through_partition(deploy(group))
            for server in list(group.all):
                group.kill(server)  # an isolated primary would wait for its replicas
        yield name, outcome


def main() -> None:
    servers.end_on_signals()
    print(__doc__)
    print(f"{'':28}{'acknowledged':>14}{'lost':>8}{'longest pause':>16}{'failover':>11}")
    for name, outcome in outcomes():
        print(f"{name:28}{outcome.acknowledged:14}{outcome.lost:8}{outcome.pause_s:14.2f} s"
              f"{outcome.failover_s:9.2f} s", flush=True)


if __name__ == "__main__":
    main()
