"""Finds the Redis that tests compare metaStore with."""

import os
import shutil
import subprocess
import unittest

from servers import ROOT, redis_binary


def current_redis():
    """Redis 8.8 or newer, from REDIS_SERVER or `make references`. Otherwise skips the test."""
    for binary in (redis_binary(), os.fspath(ROOT / "build/peers/redis/bin/redis-server")):
        if shutil.which(binary):
            version = subprocess.check_output([binary, "--version"], text=True).split("v=")[1]
            if list(map(int, version.split(".")[:2])) >= [8, 8]:
                return binary
    raise unittest.SkipTest("Redis 8.8 is not installed")
