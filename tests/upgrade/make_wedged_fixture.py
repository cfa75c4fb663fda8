"""Writes fixtures/wedged.tar.xz with RELEASED_METASTORE, which must be 0.3.0.

The node is killed during a long script, with more than 64 MB of committed writes after it. That
release then never proposes the script's verdict, and applies nothing at any later start.
"""

import socket
import tarfile
import time

import redis

import servers
from nodes import FIXTURES, Nodes, released_binary
from support.waiting import until

SCRIPT = "local x = 0 for i = 1, 200000000 do x = x + 1 end return redis.call('SET', 'done', x)"
WRITES = 70
VALUE_BYTES = 1 << 20


def main():
    with Nodes() as nodes:
        directory = nodes.directory / "wedged"
        node = nodes.single(released_binary(), directory, ["--max-inflight-bytes", "256mb"])
        status = redis.Redis(servers.HOST, node.port)
        script, *writers = (redis.Connection(servers.HOST, node.port) for _ in range(WRITES + 1))
        script.send_command("EVAL", SCRIPT, 0)
        until(lambda: status.info("all").get("running_script"))
        for number, writer in enumerate(writers):
            writer.send_command("SET", f"k{number}", bytes(VALUE_BYTES))
        until(lambda: status.info("all")["raft_log_bytes_written"] > WRITES * VALUE_BYTES)
        time.sleep(0.2)  # for the last sync
        nodes.kill(node)
        with tarfile.open(FIXTURES / "wedged.tar.xz", "w:xz", preset=1) as archive:
            archive.add(directory, directory.name)

        node = nodes.restart(node)
        try:
            reply = servers.ask(node.port, "GET done", 20) + servers.ask(node.port, "SET k v", 20)
        except socket.timeout:
            reply = ""
        assert "+OK" not in reply, "the script ended too early; run this again"


if __name__ == "__main__":
    servers.end_on_signals()
    main()
