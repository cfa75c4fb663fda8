"""Celery, with Redis as broker and for results: celery_jobs.py JOBS KILLS PORT...

Its workers, like RQ's, are connected to the nodes that stay.
"""

import os
import sys

import redis
import workers
from celery import Celery, chain, chord, group
from kills import HOST, equal, run, until

PORT = "CELERY_REDIS_PORT"
app = Celery("celery_jobs")
app.conf.broker_url = app.conf.result_backend = f"redis://{HOST}:{os.environ.get(PORT, 0)}/1"
app.conf.task_acks_late = True
app.conf.broker_connection_retry_on_startup = True


@app.task(name="double")
def double(number):
    workers.write(f"double {number}")
    return 2 * number


@app.task(name="total")
def total(numbers):
    workers.write(f"total {numbers}")
    return sum(numbers)


@app.task(name="fail_once", bind=True)
def fail_once(self, number):
    workers.write(f"fail {number}")
    if self.request.retries == 0:
        raise self.retry(countdown=0)
    return number


def program(count, kills, ports):
    stay = ports[:2]
    # Each worker asks for its broker by the environment, as this module does.
    commands = [["env", f"{PORT}={port}", sys.executable, "-m", "celery", "-A", "celery_jobs", "worker",
                 "--pool", "threads", "--concurrency", 4, "--hostname", f"worker-{i}@test", "--loglevel", "ERROR"]
                for i, port in enumerate((stay * 2)[:2])]
    app.conf.broker_url = app.conf.result_backend = f"redis://{HOST}:{stay[0]}/1"
    with workers.working(commands):
        wait_for_subscriptions(stay[0])
        return judge(count, kills)


def wait_for_subscriptions(port):
    """Each worker subscribes to questions and to the events of the other, on a connection for each."""
    node = redis.Redis(HOST, port)  # it lists the clients of all nodes

    def subscribed():
        return sum(client["db"] == "1" and client["psub"] != "0" for client in node.client_list())

    until(lambda: subscribed() == 4, lambda: f"{subscribed()} of the workers' 4 subscriptions")


def judge(count, kills):
    # A question that goes to all workers, on whatever node.
    equal(len(app.control.ping(timeout=30, limit=2)), 2, "the workers that answer")

    sums = [chord((double.s(1000 + 10 * i + j) for j in range(10)), total.s()).apply_async() for i in range(3)]
    chained = chain(double.s(2000), double.s(), double.s()).apply_async()
    failing = [fail_once.delay(i) for i in range(5)]
    later = double.apply_async((3000,), countdown=1)
    jobs = group(double.s(10000 + i) for i in range(count)).apply_async()

    def all_begun():
        begun = workers.counts().total()
        kills.at(begun)
        return begun >= count

    until(all_begun, lambda: f"{workers.counts().total()} of {count} jobs have begun")
    equal(jobs.get(), [2 * (10000 + i) for i in range(count)], "the results")
    equal([one.get(timeout=30) for one in sums], [2 * sum(range(1000 + 10 * i, 1010 + 10 * i)) for i in range(3)],
          "the results of chords")
    equal(chained.get(timeout=30), 16000, "the result of a chain")
    equal([one.get(timeout=30) for one in failing], list(range(5)), "the results of jobs that fail first")
    equal(later.get(timeout=30), 6000, "the result of a job that waits")
    kills.over()

    runs = workers.counts()
    equal({line: times for line, times in runs.items() if times != 1 + line.startswith("fail")}, {},
          "jobs that have run too often")
    wanted = count + 3 * 11 + 3 + 5 + 1
    equal(len(runs), wanted, "jobs that have run")
    return f"{wanted} jobs, each once"


if __name__ == "__main__":
    run(program)
