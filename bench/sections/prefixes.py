"""Deleting keys by prefix next to Redis and Kvrocks, and what the key index costs a write.

Redis and Kvrocks grow from size to size. Our node is a new one at each size, because one that grew
would keep its index, and would have neither a first query nor a build to measure.
"""

import contextlib
import itertools
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from statistics import median
from typing import Any

import measure
from applications.clearing import (CLEARED, CUT_OFF_S, DJANGO, LIBRARIES, VALUE_BYTES, Clearer,
                                   connect)
from applications.drive import NoAnswer
from driver import Driver, Figures, waiting
from lab import KVROCKS, ONE, PEERS, REDIS, Client, Row, Setup, repeat, sample
from page import Cell, Page, number, ratios, versus
from plot import log_log
from type_loads import Load

TITLE = "Keys by prefix"
SIZES = {"prefix-keys": 10_000_000, "prefix-churn": 10_000_000}
FIRST = "One node, first query"
SIDES = (REDIS, KVROCKS, FIRST, ONE)
WITHOUT, WITH = "key-index no", "key-index yes"
SEQUENTIAL, RANDOM = "New keys, sequential names", "New keys, random names"
OVERWRITES = "Overwrites"
WRITE_TARGETS = {SEQUENTIAL: 0.85, RANDOM: 0.85, OVERWRITES: 0.98}
SPEEDUP_TARGET, GROWTH_TARGET = 100, 2
AGEING_TARGET = 1.25  # A poll must not age at all. The margin is for the noise between rounds.

BATCH = 1000  # keys in one MSET or DEL
MIN_KEYS = 5000  # The index does not start by itself for much fewer.
FILL_STEP = 1_000_000  # keeps each run of the load generator within its timeout
WAVE = 100_000  # keys that the churn creates before it deletes them
NAME_RANGE = 10**12  # of the numbers in random names
SLOW_MS = 1000  # A call that takes longer is not repeated.
OVERWRITE_ROUND_S = 2  # longer than usual, because the target is close to 1
# The index starts after this many walks of at least this length, and within this time.
WALKS, MIN_WALK, REPORT_S = 16, 65_536, 4.5
BUILD_PATIENCE_S = 300

Times = list[float] | None  # in ms: one for each round, a single call, or None if it was cut off


def whole_batches(keys: int) -> int:
    return max(1, keys // BATCH) * BATCH


def key_counts(largest: int) -> list[int]:
    return [whole_batches(max(largest // 10**(2 - step), MIN_KEYS << step)) for step in range(3)]


def bulk(server: Driver, command: str, element: str, first: int, end: int,
         *options: object) -> None:
    """Sends `element` for the numbers from `first` to below `end`, which are whole batches."""
    load = Load("fill", command + f" {element}" * BATCH, (end - first) // BATCH, depth=1, keys=end,
                size=VALUE_BYTES, clients=4)
    server.run(load, "--start", first, "--silence", measure.LOAD_TIMEOUT_S, *options)


def grow(server: Driver, first: int, end: int) -> None:
    for start in range(first, end, FILL_STEP):
        bulk(server, "MSET", "key:{next} {value}", start, min(end, start + FILL_STEP))
    server.settle()


def expect_keys(server: Driver, keys: int) -> None:
    if (reply := server.ask("DBSIZE")) != f":{keys}":
        raise measure.Failed(f"{server.leader.name} has {reply[1:]} keys instead of {keys}")


def index_stat(node: Driver, name: str) -> str:
    lines = node.ask("INFO stats").splitlines()
    if not (found := [line for line in lines if line.startswith(f"key_index_{name}:")]):
        raise measure.Failed("the binary in METASTORE has no key index")
    return found[0].partition(":")[2]


def wait_for_index(node: Driver) -> None:
    waiting.until(lambda: index_stat(node, "state") == "ready", "the key index",
                  patience_s=BUILD_PATIENCE_S, poll_s=0.02)


def once(clearer: Clearer, server: Driver) -> Times:
    try:
        return [clearer.time_ms(server)]
    except NoAnswer:
        return None


def starts_soon(node: Driver) -> bool:
    deadline = time.monotonic() + REPORT_S
    while index_stat(node, "state") == "off":
        if time.monotonic() > deadline:
            return False
        time.sleep(0.01)
    return True


def provoke_index(node: Driver, clearer: Clearer, keys: int, queries: int) -> Figures:
    """Continues after `queries` calls until the index starts, and waits for its build."""
    needed = WALKS * max(keys, MIN_WALK)
    while queries * keys < needed or not starts_soon(node):
        if queries * keys > 2 * needed:
            raise measure.Failed(f"{queries} queries of {keys} keys have not started the index")
        once(clearer, node)
        queries += 1
    began = time.monotonic()
    wait_for_index(node)
    return {"build_s": time.monotonic() - began, "bytes": int(index_stat(node, "bytes"))}


def compare(setup: Setup, clearer: Clearer, sides: Mapping[str, Driver]) -> dict[str, Times]:
    times = {name: once(clearer, server) for name, server in sides.items()}
    fast = {name: sides[name] for name, first in times.items() if first and first[0] < SLOW_MS}
    row = setup.alternate(
        fast, lambda server, seconds: sample(seconds, partial(clearer.time_ms, server)))
    return times | {name: rounds["p50"] for name, rounds in row.items()}


def measure_size(setup: Setup, clearers: Mapping[str, Clearer], peers: Mapping[str, Driver],
                 keys: int) -> dict[str, Any]:
    with setup.lab() as lab:
        node = lab.cluster("one", 1)
        grow(node, 0, keys)
        expect_keys(node, keys)
        first = {}
        for name, clearer in clearers.items():
            if index_stat(node, "state") != "off":
                raise measure.Failed(f"the index has started before the first {name}")
            first[name] = once(clearer, node)
        index = provoke_index(node, clearers[DJANGO], keys, len(first))
        times = {name: compare(setup, clearer, {**peers, ONE: node}) | {FIRST: first[name]}
                 for name, clearer in clearers.items()}
    return {"keys": keys, "index": index, "times": times}


def measure_sizes(setup: Setup, counts: Sequence[int]) -> list[dict[str, Any]]:
    sizes = []
    with setup.lab() as lab, contextlib.ExitStack() as programs:
        scratch = lab.peer(REDIS, "--appendonly", "no")
        clearers = {name: programs.enter_context(Clearer(library, scratch))
                    for name, library in LIBRARIES.items()}
        peers = {REDIS: lab.peer(REDIS),
                 KVROCKS: lab.kvrocks("--rocksdb.write_options.sync", "yes")}
        for before, keys in itertools.pairwise([0, *counts]):
            began = time.monotonic()
            with ThreadPoolExecutor() as pool:
                list(pool.map(partial(grow, first=before, end=keys), peers.values()))
            expect_keys(peers[REDIS], keys)
            sizes.append(measure_size(setup, clearers, peers, keys))
            print(f"prefixes: {keys:,} keys: {time.monotonic() - began:.0f} s", flush=True)
    return sizes


def new_keys(node: Driver, keys: int, name: str, unused: Iterator[int],
             options: Sequence[object]) -> Figures:
    """Measures adding a quarter to the `keys` that the node has, and deletes those keys again."""
    count = 2 * whole_batches(keys // 8)  # also whole pipelines
    first = keys + count * next(unused)
    load = Load("new", f"SET {name} {{value}}", count, keys=first + count, size=VALUE_BYTES)
    figures = node.run(load, "--start", first, *options)
    expect_keys(node, keys + count)
    bulk(node, "DEL", name, first, first + count, *options)
    expect_keys(node, keys)
    return figures


def measure_writes(setup: Setup, nodes: Mapping[str, Driver], keys: int) -> dict[str, Row]:
    """The stored names are random too, so that new random names fall between them."""
    scattered = ("--spread", NAME_RANGE)
    each_once = (*scattered, "--shuffled", 1)
    for node in nodes.values():
        bulk(node, "MSET", "key:{key} {value}", 0, keys, *each_once)
        node.settle()
    unused = {node: itertools.count() for node in nodes.values()}

    def create(name: str, options: Sequence[object], node: Driver, seconds: float) -> Figures:
        return repeat(seconds, partial(new_keys, node, keys, name, unused[node], options))

    def overwrite(node: Driver, seconds: float) -> Figures:
        load = Load("overwrite", "SET key:{key} {value}", keys=keys, size=VALUE_BYTES)
        return node.run_for(load, seconds, *scattered)

    # Overwrites come first, so that they share no flush with the pages of the index.
    return {OVERWRITES: setup.alternate(nodes, overwrite, OVERWRITE_ROUND_S),
            SEQUENTIAL: setup.alternate(nodes, partial(create, "sequence:{next}", ())),
            RANDOM: setup.alternate(nodes, partial(create, "key:{key}", each_once))}


def measure_ageing(setup: Setup, node: Driver, churn: int) -> dict[str, list[float]]:
    """The names of the live keys lie evenly among those of the deleted ones.

    The machine's speed changes during the churn, so the aged prefix then alternates with a new one.
    """
    def live(prefix: str) -> set[bytes]:
        return {f"{prefix}:{n * churn // CLEARED:012}:live".encode() for n in range(CLEARED)}

    with connect(node) as client, Client(node.port) as poller:
        def poll(prefix: str, seconds: float) -> Figures:
            if set(client.keys(f"{prefix}:*")) != live(prefix):
                raise measure.Failed(f"KEYS {prefix}:* does not return the {CLEARED} live keys")
            return sample(seconds, partial(poller.time_ms, "KEYS", f"{prefix}:*"))

        client.mset(dict.fromkeys(live("job"), "v" * VALUE_BYTES))
        row = setup.alternate({"before": "job"}, poll)
        for first in range(0, churn, WAVE):
            end = min(churn, first + WAVE)
            bulk(node, "MSET", "job:{next} {value}", first, end)
            bulk(node, "DEL", "job:{next}", first, end)
        client.mset(dict.fromkeys(live("new"), "v" * VALUE_BYTES))
        row |= setup.alternate({"aged": "job", "fresh": "new"}, poll)
    return {name: rounds["p50"] for name, rounds in row.items()}


def run(setup: Setup) -> dict[str, Any]:
    if not (PEERS[KVROCKS].exists() and all(each.installed for each in LIBRARIES.values())):
        raise measure.Failed("Kvrocks, django-redis or Spring is missing. Run "
                             "`make build/peers/kvrocks bench-applications-deps`.")
    sizes = setup.sized(SIZES)
    counts, churn = key_counts(sizes["prefix-keys"]), whole_batches(sizes["prefix-churn"])
    figures: dict[str, Any] = {"sizes": measure_sizes(setup, counts), "churn": churn}
    with setup.lab() as lab:
        nodes = {WITHOUT: lab.cluster("without", 1, "--key-index", "no"),
                 WITH: lab.cluster("with", 1, "--key-index", "yes")}
        wait_for_index(nodes[WITH])
        figures["writes"] = measure_writes(setup, nodes, counts[1])
        figures["polls"] = measure_ageing(setup, nodes[WITH], churn)
    return figures


def time_cell(times: Times) -> Cell:
    if times is None:
        return f"over {CUT_OFF_S} s"
    return times if len(times) > 1 else times[0]


def quotient(above: Times, below: Times) -> tuple[float, str]:
    """Divides the medians. The text shows whether a call that was cut off makes that a bound."""
    top, bottom = (median(times or [1000.0 * CUT_OFF_S]) for times in (above, below))
    ratio = top / bottom
    if not (above or below):
        return ratio, "unknown"
    text = number(ratio) if ratio >= 0.1 else f"{ratio:.2g}"
    return ratio, ("over " if not above else "under " if not below else "") + text


def extremes(rows: Mapping[str, tuple[float, str]]) -> list[str]:
    """The best row and the worst."""
    names = (pick(rows, key=rows.__getitem__) for pick in (max, min))
    return [f"{rows[name][1]} ({name})" for name in names]


def render_clears(sizes: Sequence[dict[str, Any]], page: Page) -> None:
    page.text(f"""One client deletes the {CLEARED} keys of a cache, among other keys with values of
        {VALUE_BYTES} bytes. django-redis's `delete_pattern` sends SCAN with MATCH and COUNT 10, and
        then a pipeline of DEL. Spring Data Redis's `RedisCache.clear` sends KEYS and one DEL. Both
        have their defaults, except that `immediateWrites` makes Spring wait for the result. Each
        call has a new prefix, and must delete exactly its {CLEARED} keys. All servers sync every
        write, also while MSET loads them.""")
    page.text(f"""Our node has its default options, and is a new one at each size. Its first query
        walks over all keys, and its other figure is with the key index. A first query, and any call
        that takes over {SLOW_MS // 1000} s, is measured once. A call is cut off after {CUT_OFF_S}
        s. A speedup is the other server's median time divided by ours with the index.""")
    rows = [(name, size["keys"], size["times"][name]) for name in LIBRARIES for size in sizes]
    page.table(["Time in ms", "Other keys", *SIDES, "Speedup over Redis", "Over Kvrocks"],
               [[f"`{name}`", keys, *(time_cell(times[side]) for side in SIDES),
                 *(quotient(times[peer], times[ONE])[1] for peer in (REDIS, KVROCKS))]
                for name, keys, times in rows])
    curves = {name: {side: {keys: median(times[side]) if times[side] else None
                            for library, keys, times in rows if library == name}
                     for side in SIDES} for name in LIBRARIES}
    page.plot("prefixes", f"Time to delete {CLEARED} keys by prefix, against the number of keys",
              log_log(curves, "Other keys", "Milliseconds", 1000.0 * CUT_OFF_S, dashed=[FIRST]))
    page.table(["Speedup", "Best row", "Worst row"], [
        [f"{label}, over {peer}", *extremes({f"`{name}`, {keys:,} keys": quotient(
            times[peer], times[ours]) for name, keys, times in rows})]
        for ours, label in ((ONE, "With the index"), (FIRST, "First query"))
        for peer in (REDIS, KVROCKS)])
    page.text("""The index starts by itself while the client repeats `delete_pattern`. The node is
        otherwise idle during the build.""")
    page.table(["Keys", "Build, s", "Names in the index, MB"],
               [[size["keys"], size["index"]["build_s"], size["index"]["bytes"] / 1e6]
                for size in sizes])


def render_costs(figures: dict[str, Any], page: Page) -> None:
    page.text(f"""Two nodes differ only in `key-index`, and each holds
        {figures['sizes'][1]['keys']:,} keys with random names. Fifty clients send pipelines of 16
        SET commands. Whenever the new keys have added a quarter, they are deleted outside the
        measured time.""")
    page.table(["SET per second", f"`{WITHOUT}`", f"`{WITH}`", "Ratio"],
               [[name, *versus(figures["writes"][name], WITHOUT, WITH)] for name in WRITE_TARGETS])
    page.text(f"""On the node with the index, one client then polls a prefix of {CLEARED} live keys
        with KEYS, before and after {figures['churn']:,} other keys with that prefix are created and
        deleted, up to {WAVE:,} at a time. The later rounds alternate with a fresh prefix, so that a
        change in the machine's speed does not count as ageing.""")
    page.table(["KEYS", "Before the deletions", "After the deletions", "A fresh prefix afterwards"],
               [["p50 in ms", *(figures["polls"][name] for name in ("before", "aged", "fresh"))]])


def render_targets(figures: dict[str, Any], page: Page) -> None:
    def row(subject: str, result: tuple[float, str], target: float, at_least: bool) -> list[Cell]:
        met = result[0] >= target if at_least else result[0] <= target
        return [subject, result[1], f"at {'least' if at_least else 'most'} {target}",
                "yes" if met else "**no**"]

    _, middle, large = figures["sizes"]
    django, polls = middle["times"][DJANGO], figures["polls"]
    ageing = median(ratios(polls["aged"], polls["fresh"]))
    writes = {name: median(versus(figures["writes"][name], WITHOUT, WITH)[-1])
              for name in WRITE_TARGETS}
    page.table(["Target of the key index", "Measured", "Required", "Met"], [
        row(f"`{DJANGO}` among {middle['keys']:,} keys, speedup over Redis",
            quotient(django[REDIS], django[ONE]), SPEEDUP_TARGET, at_least=True),
        row(f"`{DJANGO}`, time among {large['keys']:,} keys / among {middle['keys']:,}",
            quotient(large["times"][DJANGO][ONE], django[ONE]), GROWTH_TARGET, at_least=False),
        *(row(f"{name}: SET with the index / without", (ratio, f"{ratio:.3f}"),
              WRITE_TARGETS[name], at_least=True) for name, ratio in writes.items()),
        row("KEYS, time after the deletions / on a fresh prefix", (ageing, number(ageing)),
            AGEING_TARGET, at_least=False)])


def render(figures: dict[str, Any], page: Page) -> None:
    render_clears(figures["sizes"], page)
    render_costs(figures, page)
    render_targets(figures, page)
