"""How to start, probe and use metaStore and etcd on the hosts of network.py."""

import base64
import http.client
import json
import os
from pathlib import Path
from typing import Any, Protocol

import redis

from network import MEMBERS, PEER_PORT, host

CLIENT_PORT, HTTP_PORT = 2379, 2381
TIMEOUT_S = 1.0
ERRORS = (OSError, http.client.HTTPException, redis.RedisError)


def peer_url(member: int) -> str:
    return f"http://{host(member)}:{PEER_PORT}"


class Client(Protocol):
    """A connection to one member. Its methods raise one of ERRORS."""

    probe: tuple[int, str]  # the port and the path

    def __init__(self, member: int) -> None: ...
    @staticmethod
    def command(member: int, directory: Path) -> list[str]: ...
    def write(self, key: str, value: bytes) -> None: ...
    def read(self, key: str) -> bytes: ...
    def leads(self) -> bool: ...


class MetaStore:
    probe = (HTTP_PORT, "/-/ready")

    def __init__(self, member: int) -> None:
        self.redis = redis.Redis(host(member), CLIENT_PORT, socket_timeout=TIMEOUT_S)

    @staticmethod
    def command(member: int, directory: Path) -> list[str]:
        binary = os.environ.get("METASTORE", str(Path(__file__).parents[2] / "metaStore"))
        return [binary, "--id", str(member), "--bind", host(member), "--data-dir", str(directory),
                "--redis-port", str(CLIENT_PORT), "--port", str(HTTP_PORT),
                "--cluster", ",".join(map(peer_url, MEMBERS)), "--protected-mode", "no"]

    def write(self, key: str, value: bytes) -> None:
        self.redis.set(key, value)

    def read(self, key: str) -> bytes:
        return bytes(self.redis.get(key) or b"")

    def leads(self) -> bool:
        return bool(self.redis.info("raft")["raft_role"] == "leader")


class Etcd:
    probe = (CLIENT_PORT, "/health")

    def __init__(self, member: int) -> None:
        self.http = http.client.HTTPConnection(host(member), CLIENT_PORT, timeout=TIMEOUT_S)

    @staticmethod
    def command(member: int, directory: Path) -> list[str]:
        clients = f"http://{host(member)}:{CLIENT_PORT}"
        return ["etcd", "--name", f"n{member}", "--data-dir", str(directory),
                "--listen-client-urls", clients, "--advertise-client-urls", clients,
                "--listen-peer-urls", peer_url(member),
                "--initial-advertise-peer-urls", peer_url(member),
                "--initial-cluster", ",".join(f"n{n}={peer_url(n)}" for n in MEMBERS)]

    def call(self, method: str, **fields: bytes) -> Any:
        request = {name: base64.b64encode(value).decode() for name, value in fields.items()}
        try:
            self.http.request("POST", f"/v3/{method}", json.dumps(request).encode())
            response = self.http.getresponse()
            body = response.read()
        except ERRORS:
            self.http.close()
            raise
        if response.status != 200:
            raise http.client.HTTPException(body)
        return json.loads(body)

    def write(self, key: str, value: bytes) -> None:
        self.call("kv/put", key=key.encode(), value=value)

    def read(self, key: str) -> bytes:
        found = self.call("kv/range", key=key.encode()).get("kvs")
        return base64.b64decode(found[0]["value"]) if found else b""

    def leads(self) -> bool:
        status = self.call("maintenance/status")
        return bool(status.get("leader") == status["header"]["member_id"])


def is_ready(system: type[Client], member: int) -> bool:
    port, path = system.probe
    connection = http.client.HTTPConnection(host(member), port, timeout=2 * TIMEOUT_S)
    try:
        connection.request("GET", path)
        return connection.getresponse().status == 200
    except ERRORS:
        return False
    finally:
        connection.close()


SYSTEMS: dict[str, type[Client]] = {"metaStore": MetaStore, "etcd": Etcd}
