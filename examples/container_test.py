"""Tests a job queue against a real metaStore, which runs in a container while the tests do.

Usage: python3 container_test.py

METASTORE_IMAGE names the image (metastore). CONTAINER_ENGINE names the engine (docker if it is
installed, else podman).
"""

import contextlib
import os
import secrets
import shutil
import subprocess
import time
import unittest
from collections.abc import Iterator

import redis

IMAGE = os.environ.get("METASTORE_IMAGE", "metastore")
ENGINE = os.environ.get("CONTAINER_ENGINE") or shutil.which("docker") or "podman"
START_TIMEOUT_S = 120


def engine(*arguments: str) -> str:
    return subprocess.check_output([ENGINE, *arguments], text=True).strip()


def wait_until_ready(client: redis.Redis) -> None:
    """Unlike PING, a read succeeds only when the node has a leader."""
    deadline = time.monotonic() + START_TIMEOUT_S
    while True:
        try:
            client.exists("ready")
            return
        except redis.RedisError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


@contextlib.contextmanager
def metastore() -> Iterator[redis.Redis]:
    """Starts an empty node on a free port, and afterwards removes it with its data."""
    password = secrets.token_hex()
    container = engine("run", "--detach", "--pull=never", "--publish", "127.0.0.1::6379",
                       "--env", f"METASTORE_REQUIREPASS={password}", IMAGE)
    try:
        port = int(engine("port", container, "6379/tcp").rsplit(":", 1)[1])
        with redis.Redis("127.0.0.1", port, password=password, decode_responses=True,
                         socket_timeout=30) as client:
            wait_until_ready(client)
            yield client
    finally:
        engine("rm", "--force", "--volumes", container)


def submit(client: redis.Redis, request_id: str, job: str) -> None:
    """The code under test: a request that is sent again must not add its job again."""
    client.execute_command("ONCE", request_id, "RPUSH", "jobs", job)


class JobQueueTest(unittest.TestCase):
    client: redis.Redis

    @classmethod
    def setUpClass(cls) -> None:
        cls.client = cls.enterClassContext(metastore())

    def setUp(self) -> None:
        self.client.delete("jobs")

    def test_a_repeated_request_adds_one_job(self) -> None:
        submit(self.client, "request-1", "resize")
        submit(self.client, "request-1", "resize")
        self.assertEqual(self.client.lrange("jobs", 0, -1), ["resize"])

    def test_jobs_keep_their_order(self) -> None:
        submit(self.client, "request-2", "resize")
        submit(self.client, "request-3", "upload")
        self.assertEqual(self.client.lrange("jobs", 0, -1), ["resize", "upload"])


if __name__ == "__main__":
    unittest.main()
