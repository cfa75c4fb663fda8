"""Loads in which size or a crowd, rather than the command, decides the cost."""

from collections.abc import Callable
from functools import partial

from driver import Driver, Figures, waiting
from lab import ONE, REDIS, Client, Row, Setup
from page import Page, versus
from sections.cpu import settled_cost
from type_loads import Load

TITLE = "Large elements, scripts and crowds"
ADDS = (Load("SADD of 1 KB members", "SADD set {next}{value}", depth=4, size=1000, clients=10),
        Load("HSET of 10 KB values", "HSET h f:{next} {value}", depth=1, size=10_000, clients=10),
        Load("RPUSH of 100 KB elements", "RPUSH list {value}", depth=1, size=100_000, clients=10),
        Load("ZADD of 100 KB members", "ZADD zset {key} {next}{value}", depth=1, size=100_000,
             clients=10))
LIBRARY_BYTES = 55_000
EVAL = Load("EVAL of a new text each time", "EVAL return({next}) 0")
FCALL = Load("FCALL in a 55 KB library", "FCALL f0 1 counter")
READERS = 2000
CLAIM = "XREADGROUP GROUP g c:{next} COUNT 1 BLOCK 0 CLAIM 3600000 STREAMS stream >"
XADD = Load("XADD", "XADD stream * f {value}", depth=1, clients=1)


def library() -> str:
    text, count = "#!lua name=large\n", 0
    while len(text) < LIBRARY_BYTES:
        text += (f"redis.register_function('f{count}', function(keys, args)\n"
                 f"  local value = redis.call('incrby', keys[1], {count + 1})\n"
                 f"  if value < 0 then return redis.error_reply('overflow in f{count}') end\n"
                 "  return value\nend)\n")
        count += 1
    return text


def cost_of(load: Load, driver: Driver, seconds: float) -> Figures:
    return settled_cost(driver, lambda: driver.run_for(load, seconds))


def add_beside_readers(readers: int, driver: Driver, seconds: float) -> Figures:
    """Each XADD wakes one reader, which blocks again."""
    def wait_for_readers() -> None:
        waiting.until(lambda: driver.info("blocked_clients") == str(readers), patience_s=20)

    driver.ask("XGROUP CREATE stream g $ MKSTREAM")
    with driver.meanwhile(Load("readers", CLAIM, depth=1, clients=readers), 600):
        wait_for_readers()
        driver.settle()
        cost = cost_of(XADD, driver, seconds)
        wait_for_readers()
        return cost


def call_function(driver: Driver, seconds: float) -> Figures:
    with Client(driver.port) as client:
        client.time_ms("FUNCTION", "LOAD", library())
    return cost_of(FCALL, driver, seconds)


def on_new_servers(setup: Setup, cost: Callable[[Driver, float], Figures]) -> Row:
    """A round on shared servers would pay for compacting the data of earlier ones."""
    def one_round(name: str, seconds: float) -> Figures:
        with setup.lab() as lab:
            return cost(lab.peer(REDIS) if name == REDIS else lab.cluster("one", 1), seconds)

    return setup.alternate({name: name for name in (REDIS, ONE)}, one_round)


def run(setup: Setup) -> dict[str, Row]:
    rows = {load.name: on_new_servers(setup, partial(cost_of, load)) for load in (*ADDS, EVAL)}
    rows[FCALL.name] = on_new_servers(setup, call_function)
    readers = setup.count(READERS)
    rows[f"XADD with {readers:,} readers in CLAIM"] = on_new_servers(
        setup, partial(add_beside_readers, readers))
    return rows


def render(figures: dict[str, Row], page: Page) -> None:
    page.text("""The table gives microseconds of CPU per command, including a final flush, next to
        Redis with `appendfsync always`. Lower is better. Each round starts with an empty server.
        """)
    page.table(["Load", REDIS, ONE, "Ratio"],
               [[load, *versus(row, REDIS, ONE, "cpu_us")] for load, row in figures.items()])
