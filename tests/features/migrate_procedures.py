"""Seeded runs of `migrate`, `--standby`, `--rollback` and a second migration, with faults.

A client increments one counter on every server that lets it. Its replies must always rise, which
they do not if a write is lost, or if both sides take writes.
"""

import argparse
import collections
import contextlib
import multiprocessing
import random
import subprocess
import threading
import time
import traceback

import redis

from import_support import REDIS_8, VALKEY
from migrate_support import url
from servers import HOST, Servers, end_on_signals, metastore_binary
from support.clients import info, run, script
from support.nodes import crash
from support.resp import dictionary
from support.waiting import leader_of, until

REDIS_LINES = ["appendonly yes", "appendfsync everysec", "repl-diskless-sync-delay 0",
               "repl-backlog-size 16mb", "shutdown-timeout 0"]
NODE_FLAGS = ["--election-timeout", "500", "--heartbeat-interval", "50"]
# A Sentinel demotes a replica that has called itself a master for four publish periods. The one
# that promoted it needs a second to notice and tell the others, so the period cannot be short.
QUICK_SENTINEL = "SENTINEL DEBUG info-period 200 publish-period 1000 ping-period 200"
MAX_ATTEMPTS = 40


class Client:
    def __init__(self, servers):
        self.lock = threading.Lock()
        self.use(servers)
        self.last, self.last_port, self.faults = 0, None, []
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self._count)
        self.thread.start()

    def use(self, servers):
        with self.lock:
            self.connections = [redis.Connection(HOST, server.port, socket_timeout=60)
                                for server in servers]

    def close(self):
        self.stopped.set()
        self.thread.join()

    def _count(self):
        while not self.stopped.wait(0.02):
            with self.lock:
                for connection in self.connections:
                    with contextlib.suppress(redis.RedisError):
                        self._increment(connection)

    def _increment(self, connection):
        connection.send_command("INCR", "n")
        value = connection.read_response()
        if value <= self.last:
            self.faults.append(f"{connection.port} counted {value} after {self.last} on "
                               f"{self.last_port}")
        self.last, self.last_port = value, connection.port


class Run:
    def __init__(self, seed, servers, log):
        self.pick, self.servers, self.log = random.Random(seed), servers, log
        self.events = collections.Counter()
        binary = self.pick.choice([REDIS_8, VALKEY])
        first = servers.redis_from_file("redis0", REDIS_LINES, binary)
        self.redises = [first] + [
            servers.redis_from_file(f"redis{i}", [*REDIS_LINES, f"replicaof {HOST} {first.port}"],
                                    binary) for i in (1, 2)]
        self.sentinels = [servers.sentinel(f"sentinel{i}", str(binary)) for i in range(3)]
        for sentinel in self.sentinels:
            script(sentinel, f"{QUICK_SENTINEL};SENTINEL MONITOR app {HOST} {first.port} 2;"
                   "SENTINEL SET app down-after-milliseconds 60000 failover-timeout 3000")
        self.nodes = servers.metastore(3, extra=NODE_FLAGS)
        script(first, "SET n 0;HSET h f v;SET ttl v EX 9000;SELECT 2;RPUSH l a b")
        self.await_settled()
        self.client = Client(self.redises)

    def await_settled(self):
        """Returns the master, once all Sentinels and replicas agree on it."""
        def agreed():
            views = [dictionary(run(each, "SENTINEL", "MASTER", "app")) for each in self.sentinels]
            master = next(each for each in self.redises if each.port == int(views[0][b"port"]))
            states = [info(each) for each in self.redises if each is not master]
            # Sentinel also lists the import as a replica.
            return (all((view[b"port"], view[b"flags"], view[b"num-other-sentinels"])
                        == (views[0][b"port"], b"master", b"2") and int(view[b"num-slaves"]) >= 2
                        for view in views)
                    and all((state.get("master_port"), state.get("master_link_status"))
                            == (master.port, "up") for state in states) and master)
        # Sentinel closes the clients of a server that it reconfigures.
        return until(agreed, ignoring=redis.ConnectionError,
                     explain=lambda: [each.log_tail(8) for each in self.sentinels])

    def restart(self, group):
        i = self.pick.randrange(len(group))
        if group is self.nodes and self.pick.random() < 0.5:
            i = group.index(leader_of(group))
        self.log.append(f"restart {group[i].name}")
        # Redis writes its AOF before it replies, so kill -9 loses nothing.
        group[i] = crash(self.servers, group[i])
        if group is self.sentinels:
            script(group[i], QUICK_SENTINEL)

    def fail_over_source(self):
        """Sentinel itself loses what is written during a failover, so the client waits."""
        with self.client.lock:
            master = self.await_settled()
            offset = info(master)["master_repl_offset"]
            until(lambda: all(info(each)["master_repl_offset"] >= offset for each in self.redises))
            self.log.append(f"fail over from {master.name}")
            # Sentinel gives up on a failover if it has no fresh report of a replica.
            until(lambda: run(self.sentinels[0], "SENTINEL", "FAILOVER", "app") == b"OK"
                  and self.await_settled() is not master, explain=self.sentinels[0].log_tail)

    def start_tool(self, flags):
        return subprocess.Popen(
            [metastore_binary(), "migrate", url(self.pick.choice(self.sentinels)),
             url(self.nodes[0]), *flags], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, start_new_session=True)

    def finish_tool(self, process):
        output = process.communicate(timeout=300)[0]
        self.log.append(f"{' '.join(process.args[4:])} -> {process.returncode}\n{output}")
        return output

    def disturb(self, flags):
        process = self.start_tool(flags)
        time.sleep(self.pick.expovariate(1 / 0.15))
        for fault in self.pick.sample(["kill", "node", "redis", "sentinel", "failover"],
                                      self.pick.randint(1, 2)):
            self.events[fault] += 1
            if fault == "kill":
                process.kill()
            elif fault == "failover":
                self.finish_tool(process)
                self.fail_over_source()
            else:
                self.restart({"node": self.nodes, "redis": self.redises,
                              "sentinel": self.sentinels}[fault])
        if not process.stdout.closed:
            self.finish_tool(process)

    def step(self, flags, writable):
        """Repeats the command until it succeeds, and follows its advice as an operator would."""
        for _ in range(self.pick.randrange(3)):
            self.disturb(flags)
        advice = []
        for _ in range(MAX_ATTEMPTS):
            process = self.start_tool(flags + advice)
            output = self.finish_tool(process)
            if process.returncode == 0:
                break
            advice = ["--flush"] if "--flush" in output else []
            # The operator knows where the applications have been writing.
            if "add --overwrite-source" in output and self.is_writing_to(self.nodes):
                advice = ["--overwrite-source"]
            self.events.update(advice)
            time.sleep(0.3)
        else:
            raise AssertionError(f"migrate {flags} never succeeds")
        if self.pick.random() < 0.3:
            self.events["repeat"] += 1
            self.finish_tool(self.start_tool(flags))
        before = self.client.last
        until(lambda: self.client.last > before + 3 and self.is_writing_to(writable))
        assert not self.client.faults, self.client.faults[:3]

    def is_writing_to(self, group):
        return self.client.last_port in [each.port for each in group]

    def empty_cluster(self):
        """The cluster is writable until its import starts, so the client leaves it."""
        self.client.use(self.redises)
        until(lambda: script(self.nodes[0], "CONFIG SET read-only no;FLUSHALL") == [b"OK", b"OK"])

    def go(self):
        for _ in range(2):
            self.empty_cluster()
            self.step(["--no-cutover"], self.redises)
            self.client.use(self.redises + self.nodes)
            self.step(self.pick.choice([[], ["--standby"]]), self.nodes)
            if self.pick.random() < 0.5:
                self.step(["--standby"], self.nodes)
            self.step(["--rollback"], self.redises)
        self.client.close()
        for group in (self.sentinels, self.redises):
            for i, server in enumerate(group):
                group[i] = crash(self.servers, server)
        master = self.await_settled()
        assert run(master, "INCR", "n") > self.client.last
        assert script(master, "HGET h f;SELECT 2;LLEN l") == [b"v", b"OK", 2]
        for sentinel in self.sentinels:
            view = dictionary(run(sentinel, "SENTINEL", "MASTER", "app"))
            assert (view[b"down-after-milliseconds"], view[b"quorum"]) == (b"60000", b"2"), view


def try_seed(seed):
    log = []
    with Servers() as servers:
        try:
            trial = Run(seed, servers, log)
            with contextlib.closing(trial.client):
                trial.go()
            return trial.events
        except Exception:
            print(f"seed {seed} failed:", *log[-8:], traceback.format_exc(), sep="\n", flush=True)
            return collections.Counter(failed=1)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--runs", type=int, default=200)
    parser.add_argument("--jobs", type=int, default=4)
    options = parser.parse_args()
    seeds = range(options.first, options.first + options.runs)
    with multiprocessing.Pool(options.jobs) as pool:
        events = sum(pool.imap_unordered(try_seed, seeds), collections.Counter())
    print(f"{options.runs} runs:", dict(events))
    return 1 if events["failed"] else 0


if __name__ == "__main__":
    end_on_signals()
    raise SystemExit(main())
