"""Resident memory under a load of writes, and the replay of the log after kill -9."""

import time
from typing import Any

import measure
from driver import servers, waiting
from lab import ONE, ROUNDS, Setup
from page import Page
from type_loads import Load

TITLE = "Restart and memory"
REQUESTS = 300_000
VALUE_BYTES = 100
WRITES = "SET k:{next} {value} , HSET hash f:{key} {value} , ZADD zset {key} m:{key}"


def crash_repeatedly(setup: Setup) -> dict[str, Any]:
    load = Load("writes", WRITES, setup.count(REQUESTS), 48, size=VALUE_BYTES)
    replays, peaks = [], []
    with setup.lab() as lab:
        driver = lab.cluster("one", 1)
        empty = measure.peak_memory_mib(driver.pids)
        for _ in range(setup.rounds(ROUNDS)):
            peaks.append(driver.run(load)["rss_mib"])
            keys = driver.ask("DBSIZE")
            lab.kill(driver.leader)
            began = time.monotonic()
            driver.replace(driver.leader, lab.relaunch(driver.leader))
            waiting.until(lambda: servers.ask(driver.port, "DEL none", 60) == ":0",
                          ignoring=OSError)
            replays.append(time.monotonic() - began)
            if driver.ask("DBSIZE") != keys:
                raise measure.Failed("the number of keys has changed in a restart")
        return {"replays": replays, "empty": empty, "loaded": max(peaks),
                "restarted": measure.peak_memory_mib(driver.pids)}


def run(setup: Setup) -> dict[str, Any]:
    return {"rows": {ONE: crash_repeatedly(setup)}, "requests": setup.count(REQUESTS)}


def render(figures: dict[str, Any], page: Page) -> None:
    page.text(f"""In each round, one node with default options receives {figures['requests']:,}
        writes and is then killed with SIGKILL. The writes are equal shares of SET, HSET and ZADD,
        with {VALUE_BYTES}-byte values, and the data of all rounds accumulates. A restart is timed
        until the first write is acknowledged, so it includes the replay of the log. Memory is the
        peak resident size.""")
    page.table(["Server", "Restart, s", "Memory when empty, MiB", "Under load",
                "In the last replay"],
               [[name, one["replays"], one["empty"], one["loaded"], one["restarted"]]
                for name, one in figures["rows"].items()])
