"""Celery's producer and a prefork worker. drive.py describes the arguments, input and output."""

import os
import sys
import time

from celery import Celery

app = Celery("bench")


@app.task(name="empty")
def empty(number: int, enqueued_s: float) -> None:
    os.write(1, f"{number} {1000 * (time.monotonic() - enqueued_s)}\n".encode())


def main(port: str, queue: str, concurrency: str) -> None:
    app.conf.update(broker_url=f"redis://127.0.0.1:{port}", task_default_queue=queue)
    if os.fork() == 0:
        # Without this option, the worker waits a second for other workers when it starts.
        app.worker_main(["--quiet", "worker", "--without-mingle", "--concurrency", concurrency])
        return
    for line in sys.stdin:
        first, count = map(int, line.split())
        for number in range(first, first + count):
            empty.delay(number, time.monotonic())


if __name__ == "__main__":
    main(*sys.argv[1:])
