"""Times django-redis's delete_pattern. clearing.py describes the input and output."""

import sys
import time
from functools import cache

from django.conf import settings
from django_redis.cache import RedisCache


@cache
def connect(port: str) -> RedisCache:
    backend = RedisCache(f"redis://127.0.0.1:{port}", {})
    backend.get("connect")
    return backend


def main() -> None:
    settings.configure()
    for line in sys.stdin:
        port, name = line.split()
        backend = connect(port)
        began_s = time.monotonic()
        backend.delete_pattern(f"{name}:*")
        print(1000 * (time.monotonic() - began_s), flush=True)


if __name__ == "__main__":
    main()
