"""metaStore and Redis in each mode of the matrix, with the same operations for both.

With several shards, "the leader" and "a follower" belong to the shard of the tag {b}.
"""

import contextlib
import os
import re
import socket
import time

import redis

import manual
import servers
from network import CLIENT_HOST
from support import certificates
from support.programs import checked_tool, run
from support.waiting import until

PORT, SENTINEL_PORT, BALANCER_PORT, PEER_PORT = 6379, 26379, 6380, 2380
MASTER_NAME = "mymaster"
SLOT_OF_B = 3300
ADMIN_PASSWORD = "admin"
USERS = (f"user default on >{ADMIN_PASSWORD} ~* &* +@all\n"
         "user app on >secret ~* &* +@all -@dangerous +info\n")
SHUTDOWN_NOTICE_MS = 3000
# Redis's own defaults are 30 s for Sentinel and 15 s for Cluster.
REDIS_DETECTION_MS = 2000
REDIS_CHECK = """    option tcp-check
    tcp-check send "INFO replication\\r\\nQUIT\\r\\n"
    tcp-check expect string role:master
"""


def wait_for(condition, what):
    return until(condition, what, ignoring=(redis.RedisError, OSError), poll_s=0.1)


class Node:
    """The server processes of one host, which fail together."""

    def __init__(self, running, host, commands, login):
        self.running, self.host, self.commands, self.login = running, host, commands, login
        self.address, self.processes, self.is_faulty = host.address, [], False
        self.client, self.sentinel = self.connect(PORT), self.connect(SENTINEL_PORT)

    def connect(self, port, timeout_s=2):
        return redis.Redis(self.address, port, socket_timeout=timeout_s, decode_responses=True,
                           **self.login)

    def start(self):
        self.processes = [
            self.running._start(f"{self.address}-{index}",
                                [*self.host.prefix, *map(str, command)], PORT, 0)
            for index, command in enumerate(self.commands)]

    def signal(self, number):
        for process in self.processes:
            process.process.send_signal(number)

    def kill(self):
        for process in self.processes:
            self.running.kill(process)

    def stop(self):
        self.running.stop(self.processes)


class Deployment:
    def __init__(self, running, hosts, mode):
        self.running, self.mode, self.directory = running, mode, running.directory
        self.is_cluster = mode in ("cluster", "shards", "tls")
        self.certificate, self.options, login = None, {"protected-mode": "no"}, {}
        if self.is_cluster:
            self.options["cluster-enabled"] = "yes"
        if mode == "tls":
            self._secure(hosts)
            login = {"ssl": True, "ssl_ca_certs": self.certificate, "password": ADMIN_PASSWORD}
        self.nodes = [Node(running, host, self.commands(host, hosts), login) for host in hosts]
        for node in self.nodes:
            node.start()
        self.form()
        self.settle()
        if mode == "address":
            self._start_balancer()

    def _secure(self, hosts):
        self.certificate, key = certificates.self_signed(
            self.directory, "-addext", "basicConstraints=critical,CA:FALSE", kind=certificates.P256,
            alt_names=",".join(f"IP:{host.address}" for host in hosts))
        (self.directory / "users").write_text(USERS)
        self.options |= {"tls-port": PORT, "tls-cert-file": self.certificate, "tls-key-file": key,
                         "tls-ca-cert-file": self.certificate, "tls-auth-clients": "no",
                         "aclfile": self.directory / "users"}

    def _start_balancer(self):
        file = self.directory / "haproxy.cfg"
        file.write_text(f"global\n    stats socket {self.directory}/haproxy level admin\n"
                        + self.balancer_configuration())
        self.running._start("haproxy", ["haproxy", "-db", "-f", str(file)], PORT, 0)
        wait_for(redis.Redis(CLIENT_HOST, PORT, socket_timeout=2).ping, "HAProxy")
        self.await_balancer()

    def tell_balancer(self, line):
        with socket.socket(socket.AF_UNIX) as control:
            control.connect(str(self.directory / "haproxy"))
            control.sendall(line.encode() + b"\n")
            return control.makefile().read()

    def balancer_targets(self):
        """The names of the servers to which HAProxy sends new connections."""
        rows = [line.split(",") for line in self.tell_balancer("show stat -1 4 -1").splitlines()]
        return [f"{row[0]}/{row[1]}" for row in rows if row[17:18] == ["UP"]]

    def reachable(self):
        return [node for node in self.nodes if not node.is_faulty]

    def await_leader(self):
        return wait_for(self.leader, "a leader")

    def follower(self):
        return self.followers(self.await_leader())[0]

    def on_key(self, *command):
        """Runs the command on the master of its key."""
        def attempt():
            node = self.await_leader()
            try:
                return [node.client.execute_command(*command)]
            except redis.ResponseError as error:
                return [owner.client.execute_command(*command)
                        for owner in self.nodes if f" {owner.address}:" in str(error)]

        return wait_for(attempt, command)[0]

    @contextlib.contextmanager
    def gathering_on(self, node):
        """Moves the clients that could use any node to where the event affects them most."""
        yield


class MetaStore(Deployment):
    name = "metaStore"

    @staticmethod
    def host_count(mode):
        return 6 if mode == "shards" else 3

    def commands(self, host, hosts):
        shard, index = divmod(hosts.index(host), 3)
        members = hosts[3 * shard:][:3]
        options = {"id": index + 1, "bind": host.address,
                   "cluster": ",".join(f"http://{one.address}:{PEER_PORT}" for one in members),
                   "data-dir": self.directory / host.address,
                   "redis-port": 0 if self.certificate else PORT,
                   "shutdown-notice": SHUTDOWN_NOTICE_MS, **self.options}
        options |= {"address": {"balancer-port": BALANCER_PORT},
                    "sentinel": {"sentinel-port": SENTINEL_PORT}}.get(self.mode, {})
        return [[servers.metastore_binary(),
                 *(word for name, value in options.items() for word in (f"--{name}", value))]]

    def form(self):
        self.settle()
        if self.mode != "shards":
            return
        first, second = self.nodes[0], self.nodes[3]
        first.client.config_set("cluster-strict", "yes")
        checked_tool("shard", "add", f"{second.address}:{PORT}", "--url", f"{first.address}:{PORT}")
        first.client.execute_command("SHARD", "MOVE", 1, 8192, 16383)
        wait_for(lambda: all([[0, 8191], [8192, 16383]] == sorted(
            entry[:2] for entry in node.client.execute_command("CLUSTER", "SLOTS"))
            for node in self.nodes), "the slot move")

    def balancer_configuration(self):
        return manual.haproxy_configuration()

    def await_balancer(self):
        wait_for(lambda: len(self.balancer_targets()) == 3, "HAProxy's checks")

    @contextlib.contextmanager
    def gathering_on(self, node):
        others = []
        if self.mode == "sentinel":
            for follower in self.followers(self.await_leader()):
                wait_for(lambda: [follower.client.client_kill_filter(
                    laddr=f"{follower.address}:{PORT}", skipme=True)], "CLIENT KILL")
        if self.mode == "address":
            others = self.balancer_targets()
            del others[self.nodes.index(node)]
        for name in others:
            self.tell_balancer(f"set server {name} state drain")
        for name in others:
            self.tell_balancer(f"shutdown sessions server {name}")
        yield
        for name in others:
            self.tell_balancer(f"set server {name} state ready")

    def leader(self):
        return next((node for node in self.nodes[:3] if not node.is_faulty
                     and node.client.info("raft")["raft_role"] == "leader"), None)

    def followers(self, leader):
        return [node for node in self.nodes[:3] if node is not leader]

    def settle(self):
        for node in self.nodes:
            wait_for(lambda: node.client.dbsize() >= 0, f"a read on {node.address}")

    def transfer(self):
        leader, target = self.await_leader(), self.follower()
        # The leader refuses a target that has only just returned from the previous event.
        wait_for(lambda: leader.client.execute_command("FAILOVER", "TO", target.address, PORT),
                 "FAILOVER")
        wait_for(lambda: self.leader() is target, "the transfer")

    def prepare_stop(self, node):
        """SIGTERM is enough."""


class Redis(Deployment):
    """A master, two replicas and three Sentinels, or a cluster of three masters and replicas."""

    name = "Redis"

    @staticmethod
    def host_count(mode):
        return 3 if mode in ("address", "sentinel") else 6

    def commands(self, host, hosts):
        directory = self.directory / host.address
        directory.mkdir()
        options = {"bind": host.address, "port": PORT, "dir": directory, "appendonly": "yes",
                   "save": '""', "repl-diskless-sync-delay": 0, **self.options}
        if self.certificate:
            options |= {"port": 0, "tls-cluster": "yes", "tls-replication": "yes",
                        "masterauth": ADMIN_PASSWORD}
        if self.is_cluster:
            options["cluster-node-timeout"] = REDIS_DETECTION_MS
        elif host is not hosts[0]:
            options["replicaof"] = f"{hosts[0].address} {PORT}"
        files = {"redis.conf": options, "sentinel.conf": {
            "bind": host.address, "dir": directory,
            "sentinel monitor": f"{MASTER_NAME} {hosts[0].address} {PORT} 2",
            "sentinel down-after-milliseconds": f"{MASTER_NAME} {REDIS_DETECTION_MS}",
            "sentinel failover-timeout": f"{MASTER_NAME} 5000"}}
        for name, lines in files.items():
            (directory / name).write_text("".join(f"{key} {lines[key]}\n" for key in lines))
        server = [servers.redis_binary(), directory / "redis.conf"]
        sentinel = [servers.redis_binary(), directory / "sentinel.conf", "--sentinel"]
        return [server] if self.is_cluster else [server, sentinel]

    def form(self):
        for node in self.nodes:
            wait_for(node.client.ping, node.address)
        if self.is_cluster:
            login = ["--tls", "--cacert", self.certificate] if self.certificate else []
            run(re.sub("server$", "cli", servers.redis_binary()), *login, "--cluster", "create",
                *(f"{node.address}:{PORT}" for node in self.nodes), "--cluster-replicas", 1,
                "--cluster-yes", timeout=60,
                env={**os.environ, **({"REDISCLI_AUTH": ADMIN_PASSWORD} if login else {})})

    def balancer_configuration(self):
        """The manual's text, with the usual check that only a master passes."""
        text = re.sub(r"(?m)^ *(option httpchk|http-check).*\n", "", manual.haproxy_configuration())
        return re.sub(r" port \d+", "", text).replace(f":{BALANCER_PORT}", f":{PORT}") + REDIS_CHECK

    def await_balancer(self):
        wait_for(lambda: len(self.balancer_targets()) == 1, "HAProxy's checks")

    def leader(self):
        """The master on which all reachable nodes agree."""
        named = {self._master_named_by(node) for node in self.reachable()}
        return next((node for node in self.reachable() if {node.address} == named), None)

    def _master_named_by(self, node):
        if not self.is_cluster:
            return node.sentinel.sentinel_get_master_addr_by_name(MASTER_NAME)[0]
        return next((entry[2][0] for entry in node.client.execute_command("CLUSTER", "SLOTS")
                     if entry[0] <= SLOT_OF_B <= entry[1]), None)

    def followers(self, leader):
        return [node for node in self.nodes
                if node.client.info("replication").get("master_host") == leader.address]

    def settle(self):
        wait_for(self._is_settled, "replication and failure detection")

    def _is_settled(self):
        links = [node.client.info("replication").get("master_link_status") for node in self.nodes]
        if links.count("up") != (3 if self.is_cluster else 2) or not self.leader():
            return False
        return all(map(self._sees_no_failure, self.nodes))

    def _sees_no_failure(self, node):
        if self.is_cluster:
            flags = [one["flags"] for one in node.client.execute_command("CLUSTER NODES").values()]
            return (node.client.execute_command("CLUSTER INFO")["cluster_state"] == "ok"
                    and sum("slave" in text for text in flags) == 3 and "fail" not in str(flags))
        others = [*node.sentinel.sentinel_slaves(MASTER_NAME),
                  *node.sentinel.sentinel_sentinels(MASTER_NAME)]
        return (sorted(one["flags"] for one in others) == 2 * ["sentinel"] + 2 * ["slave"]
                and node.sentinel.sentinel_master(MASTER_NAME)["flags"] == "master"
                and not node.sentinel.info("sentinel")["sentinel_tilt"])

    def transfer(self):
        self.prepare_stop(self.await_leader())

    def prepare_stop(self, node):
        """Fails over if the node is a master, and waits until it has become a replica."""
        if node.client.info("replication")["role"] != "master":
            return
        until(lambda: self._fail_over(node), "the failover", poll_s=1,
              ignoring=(redis.RedisError, AssertionError))
        self.settle()
        time.sleep(SHUTDOWN_NOTICE_MS / 1000)  # as long as metaStore's clients have to move

    def _fail_over(self, node):
        """Redis may give up a failover, so this may have to be repeated."""
        if self.is_cluster:
            self.followers(node)[0].client.execute_command("CLUSTER", "FAILOVER")
        elif self.leader() is node:
            node.sentinel.execute_command("SENTINEL", "FAILOVER", MASTER_NAME)
        return until(lambda: node.client.info("replication")["role"] == "slave",
                     ignoring=redis.RedisError, patience_s=30, poll_s=0.1)
