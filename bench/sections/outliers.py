"""Loads in which size or a crowd, rather than the command, decides the cost."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from driver import Driver, Figures, waiting
from lab import ONE, REDIS, REPLICATED, THREE, Client, Setup, in_turn
from page import Page
from plot import Panel, bars
from sections.cpu import settled_cost
from type_loads import Load

TITLE = "Large elements, scripts and crowds"
SIZES = {"1 KB": 1000, "10 KB": 10_000, "100 KB": 100_000}
BYTES_PER_LOAD = 24_000_000
ADDS = {"SADD of {} members": "SADD set {next}{value}",
        "ZADD of {} members": "ZADD zset {key} {next}{value}",
        "HSET of {} values": "HSET hash f:{next} {value}",
        "RPUSH of {} elements": "RPUSH list {value}"}
LIBRARY_BYTES = 55_000
EVAL = Load("EVAL of a new text each time", "EVAL return({next}) 0", 8000)
FCALL = Load("FCALL in a 55 KB library", "FCALL f0 1 counter", 32_000)
READERS = 2000
CLAIM = "XREADGROUP GROUP g c:{next} COUNT 1 BLOCK 0 CLAIM 3600000 STREAMS stream >"
VALUES = (Load("SET of 100 KB", "SET k:{key} {value}", 2000, 1, 200, 100_000),
          Load("GET of 100 KB", "GET k:{key}", 5000, 1, 200))


def library() -> str:
    text, count = "#!lua name=large\n", 0
    while len(text) < LIBRARY_BYTES:
        text += (f"redis.register_function('f{count}', function(keys, args)\n"
                 f"  local value = redis.call('incrby', keys[1], {count + 1})\n"
                 f"  if value < 0 then return redis.error_reply('overflow in f{count}') end\n"
                 "  return value\nend)\n")
        count += 1
    return text


def add_beside_readers(driver: Driver, readers: int, requests: int) -> Figures:
    """Each XADD wakes one reader, which blocks again."""
    def wait_for_readers() -> None:
        waiting.until(lambda: driver.info("blocked_clients") == str(readers), patience_s=20)

    driver.ask("XGROUP CREATE stream g $ MKSTREAM")
    with driver.meanwhile(Load("readers", CLAIM, depth=1, clients=readers), 600):
        wait_for_readers()
        driver.settle()
        cost = settled_cost(driver, Load("XADD", "XADD stream * f {value}", requests, 1, clients=1))
        wait_for_readers()
        return cost


def call_function(driver: Driver, load: Load) -> Figures:
    with Client(driver.port) as client:
        client.time_ms("FUNCTION", "LOAD", library())
    return settled_cost(driver, load)


def on_new_servers(setup: Setup, load: Callable[[Driver], Figures]) -> dict[str, Figures]:
    """A load on shared servers would pay for compacting the data of earlier ones."""
    with setup.lab() as lab:
        return in_turn(setup.contenders(lab, three_nodes=False), 1, load)


def run(setup: Setup) -> dict[str, Any]:
    def scaled(load: Load) -> Load:
        return replace(load, requests=setup.count(load.requests))

    loads = [Load(name.format(label), command, BYTES_PER_LOAD // size, 4 if size < 10_000 else 1,
                  size=size, clients=10)
             for name, command in ADDS.items() for label, size in SIZES.items()]
    costs = {load.name: on_new_servers(setup, lambda driver: settled_cost(driver, scaled(load)))
             for load in (*loads, EVAL)}
    costs[FCALL.name] = on_new_servers(setup, lambda driver: call_function(driver, scaled(FCALL)))
    readers = setup.count(READERS)
    costs[f"XADD with {readers:,} readers in CLAIM"] = on_new_servers(
        setup, lambda driver: add_beside_readers(driver, readers, setup.count(150)))
    with setup.lab() as lab:
        drivers = setup.contenders(lab) | {REPLICATED: lab.replicated()}
        fill = Load("fill", "SET k:{next} {value}", VALUES[0].keys, 1, size=VALUES[0].size)
        in_turn(drivers, 1, lambda driver: driver.run(fill))
        values = {load.name: in_turn(drivers, setup.rounds(2), lambda one: one.run(scaled(load)))
                  for load in VALUES}
    return {"costs": costs, "values": values}


def render(figures: dict[str, Any], page: Page) -> None:
    costs, values = figures["costs"], figures["values"]
    ratios = {load: {ONE: row[ONE]["cpu_us"] / row[REDIS]["cpu_us"]} for load, row in costs.items()}
    ranked = sorted(ratios, key=lambda load: ratios[load][ONE])
    best, worst = (f"{ratios[load][ONE]:.2f} ({load})" for load in (ranked[0], ranked[-1]))
    page.text(f"""The first table gives microseconds of CPU per command, including a final
        flush, next to Redis with `appendfsync always`. Lower is better. The ratios of one
        node range from {best} to {worst}.""")
    page.plot("outliers", "CPU per command relative to Redis",
              bars(Panel("CPU per command relative to Redis", ratios, parity=True)))
    page.table(["Load", REDIS, ONE, "Ratio"],
               [[load, *(one["cpu_us"] for one in row.values()), *ratios[load].values()]
                for load, row in costs.items()])
    page.text("The second gives requests per second for large values, from 50 clients.")
    page.table(["Load", REDIS, ONE, "Ratio", REPLICATED, THREE, "Ratio"],
               [[load, *(cell for peer, ours in ((row[REDIS], row[ONE]),
                                                 (row[REPLICATED], row[THREE]))
                         for cell in (peer["rps"], ours["rps"], ours["rps"] / peer["rps"]))]
                for load, row in values.items()])
