"""Python programs after an outage: outage_python.py NAME PORT JOBS JOB_BYTES. See ../outage.py.

Each function builds its backlog, yields when the workers come back, and then yields the names of
the jobs that must have run.
"""

import datetime
import sys
import time

import redis
import rq
import rq.scheduler
from celery import Celery
from celery.contrib.testing.worker import start_worker

PAST = datetime.datetime(2020, 1, 1, tzinfo=datetime.timezone.utc)
# How Laravel's queue moves the jobs that are due.
PROMOTE = """
local due = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', '+inf')
redis.call('ZREMRANGEBYRANK', KEYS[1], 0, #due - 1)
for first = 1, #due, 100 do
  redis.call('RPUSH', KEYS[2], unpack(due, first, math.min(first + 99, #due)))
end"""
runs = []
is_morning = False


def note(name, padding):
    if name.startswith("failed") and not is_morning:
        raise RuntimeError("as planned")
    runs.append(name)
    return padding


def names(jobs, *kinds):
    return [f"{kind} {number}" for kind in kinds for number in range(jobs // 4)]


def with_rq(port, jobs, padding):
    store = redis.Redis(port=port)
    queue = rq.Queue(connection=store)

    def work():
        rq.SimpleWorker([queue], connection=store).work(burst=True, logging_level="CRITICAL")

    for name in names(jobs, "completed", "failed"):
        queue.enqueue("__main__.note", name, padding, description=name)
    work()
    for name in names(jobs, "waiting"):
        queue.enqueue("__main__.note", name, padding, description=name)
    for name in names(jobs, "due"):
        queue.enqueue_at(PAST, "__main__.note", name, padding, description=name)
    yield
    for job_id in queue.failed_job_registry.get_job_ids():
        queue.failed_job_registry.requeue(job_id)
    queue.finished_job_registry.cleanup(time.time() + 86400)
    scheduler = rq.scheduler.RQScheduler([queue], connection=store, logging_level="CRITICAL")
    scheduler.acquire_locks()
    while queue.scheduled_job_registry.count:
        scheduler.enqueue_scheduled_jobs()
    work()
    yield names(jobs, "completed", "failed", "waiting", "due")


def with_celery(port, jobs, padding):
    url = f"redis://127.0.0.1:{port}"
    app = Celery(broker=url, backend=url)
    task = app.task(name="note")(note)

    def work(count):
        with start_worker(app, perform_ping_check=False, loglevel="CRITICAL"):
            while len(runs) < count:
                time.sleep(0.05)

    # Results that nobody has fetched are the backlog of failed and completed jobs.
    old = [task.delay(name, padding) for name in names(jobs, "failed", "completed")]
    work(jobs // 4)
    for name in names(jobs, "waiting"):
        task.apply_async((name, padding), ignore_result=True)
    for name in names(jobs, "due"):
        task.apply_async((name, padding), eta=PAST, ignore_result=True)
    yield
    for name, result in zip(names(jobs, "failed", "completed"), old):
        if result.failed():
            task.apply_async((name, padding), ignore_result=True)
        result.forget()
    work(jobs // 4 * 4)
    yield names(jobs, "completed", "failed", "waiting", "due")


def with_transactions(port, jobs, padding):
    """The whole backlog is promoted by one script, and then taken by one transaction."""
    store = redis.Redis(port=port, decode_responses=True)
    due = names(4 * jobs, "due")
    for first in range(0, jobs, 200):
        store.zadd("delayed", {f"{name}:{padding}": 1 for name in due[first:first + 200]})
    yield
    store.eval(PROMOTE, 2, "delayed", "ready")
    taken, _ = store.pipeline().lrange("ready", 0, -1).delete("ready").execute()
    runs.extend(job.split(":")[0] for job in taken)
    yield due


if __name__ == "__main__":
    port, jobs, job_bytes = map(int, sys.argv[2:])
    steps = globals()[f"with_{sys.argv[1]}"](port, jobs, "d" * job_bytes)
    next(steps)
    is_morning, began = True, time.monotonic()
    wanted = next(steps)
    print(time.monotonic() - began)
    assert sorted(runs) == sorted(wanted), f"{len(runs)} runs of {len(wanted)} jobs"
