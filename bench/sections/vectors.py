"""Vector search next to the vector sets of Redis, and its recall under filters."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import numpy
import redis

import measure
from driver import Driver, Figures
from lab import ONE, REDIS, ROUNDS, Lab, Rounds, Row, Setup, repeat
from page import Page, ratios, spread, versus
from search_loads import (FACTORS, MEMORY, NEAREST, NOISE, Command, Embeddings, Truth, Vectors,
                          apply_us, knn, pipeline, vector_field, wait_for_index)

TITLE = "Vector search"
SIZES = {"vectors": 100_000, "queries": 200}
DIMENSIONS = 768
RECALL = 0.98
EFS = (25, 50, 75, 100, 128, 160, 200, 250, 320, 400, 500, 640, 800, 1000)
EXACT_QUERIES = 40
UNAIDED_QUERIES = 3
FILTER_ENDS = (500, 50, 25, 1)  # of values from 0 to 999
# Building the graphs is the longest step of the benchmark. The second is both servers' default.
CONSTRUCTION_EF, LARGE_CONSTRUCTION_EF = 100, 200
PEER_WRITERS = 3
MEASURED_SHARE = 0.05  # of the vectors, which are inserted last; over a second for each round

Queries = tuple[Driver, list[Command]]


def add_to_peer(peer: Driver, vectors: Vectors, rows: range, *options: object) -> None:
    pipeline(peer, (("VADD", "set", "FP32", vectors[n].tobytes(), f"v:{n}", "NOQUANT", "M", 16,
                     *options) for n in rows))


def add_to_node(node: Driver, vectors: Vectors, rows: range, ranks: Vectors) -> None:
    pipeline(node, (("HSET", f"v:{n}", "v", vectors[n].tobytes(), "n", n % 1000, "rank",
                     int(ranks[n])) for n in rows))
    wait_for_index(node, "hnsw")


def fill(setup: Setup, node: Driver, peer: Driver, vectors: Vectors, ranks: Vectors,
         ef: int) -> Row:
    """Returns what the last insertions cost each server."""
    field = vector_field("HNSW", DIMENSIONS, "EF_CONSTRUCTION", ef)
    node.ask(f"FT.CREATE hnsw PREFIX 1 v: SCHEMA {field} n NUMERIC rank NUMERIC")
    count = max(ROUNDS, int(MEASURED_SHARE * len(vectors)))
    first, last = range(len(vectors) - count), range(len(vectors) - count, len(vectors))
    with ThreadPoolExecutor(PEER_WRITERS) as pool:
        # CAS lets Redis use every core, but costs it more CPU, so the measured part goes without.
        writers = [pool.submit(add_to_peer, peer, vectors, first[n::PEER_WRITERS], "EF", ef, "CAS")
                   for n in range(PEER_WRITERS)]
        add_to_node(node, vectors, first, ranks)
        node.settle()
        for writer in writers:
            writer.result()
    parts = {driver: [last[n::setup.round_count] for n in range(setup.round_count)]
             for driver in (node, peer)}

    def insert(driver: Driver, _: float) -> Figures:
        rows = parts[driver].pop()
        before, applied_us = measure.cpu_seconds(driver.pids), apply_us(node)
        if driver is node:
            add_to_node(node, vectors, rows, ranks)
        else:
            add_to_peer(peer, vectors, rows, "EF", ef)
        return {"cpu_ms": 1000 * (measure.cpu_seconds(driver.pids) - before) / len(rows),
                "apply_us": (apply_us(node) - applied_us) / len(rows)}

    return setup.alternate({ONE: node, REDIS: peer}, insert)


def query_cost(queries: Queries, seconds: float) -> Figures:
    driver, commands = queries

    def step() -> Figures:
        before, began = measure.cpu_seconds(driver.pids), time.monotonic()
        pipeline(driver, commands)
        return {"seconds": time.monotonic() - began,
                "cpu_ms": 1000 * (measure.cpu_seconds(driver.pids) - before) / len(commands)}

    return repeat(seconds, step)


def vsim(query: Vectors, *options: object) -> Command:
    return ("VSIM", "set", "FP32", query.tobytes(), "COUNT", NEAREST, "NOTHREAD", *options)


def at_recall(driver: Driver, truth: Truth,
              commands: Callable[[int], list[Command]]) -> dict[str, Any]:
    """The lowest EF that reaches RECALL, or else the highest, and its recall."""
    for ef in EFS:
        if (recall := truth.recall(pipeline(driver, commands(ef)))) >= RECALL:
            break
    return {"ef": ef, "recall": recall}


def filtered(setup: Setup, node: Driver, vectors: Vectors, queries: dict[str, Vectors],
             ranks: Vectors, ef: int) -> list[dict[str, Any]]:
    """The field `n` is unrelated to the vectors, and a low `rank` is far from its queries."""
    rows, sides = [], {}
    for field, values in (("n", numpy.arange(len(ranks)) % 1000), ("rank", ranks)):
        truth = Truth(queries[field] @ vectors.T)
        for end in FILTER_ENDS:
            condition = f"@{field}:[0 ({end}]"
            commands = [knn("hnsw", query, condition, ef) for query in queries[field]]
            sides[condition] = node, commands
            rows.append({"field": field, "share": end / 1000,
                         "recall": truth.recall(pipeline(node, commands), values < end)})
    return [{**row, **cost} for row, cost in zip(rows, setup.alternate(sides, query_cost).values())]


def unaided(setup: Setup, lab: Lab, node: Driver, queries: Vectors) -> Rounds | None:
    """None: the query is over its work limit."""
    lab.reconfigure(node, MEMORY, (MEMORY[0], "0"), ())
    commands = [knn("flat", query) for query in queries[:UNAIDED_QUERIES]]
    try:
        pipeline(node, commands)  # warms up
        return setup.alternate({ONE: (node, commands)}, query_cost)[ONE]
    except redis.ResponseError as error:
        if "the query would" not in str(error):
            raise
        return None


def run(setup: Setup) -> dict[str, Any]:
    sizes = setup.sized(SIZES)
    embeddings = Embeddings(DIMENSIONS)
    vectors, queries = embeddings.take(sizes["vectors"]), embeddings.take(sizes["queries"])
    axis = embeddings.factors[0] / numpy.linalg.norm(embeddings.factors[0])
    ranks = (vectors @ axis).argsort().argsort() * 1000 // len(vectors)
    few = queries[:EXACT_QUERIES]
    construction_ef = LARGE_CONSTRUCTION_EF if setup.large else CONSTRUCTION_EF
    with setup.lab() as lab:
        node, peer = lab.cluster("one", 1, *MEMORY), lab.peer(REDIS, "--appendonly", "no")
        insertion = fill(setup, node, peer, vectors, ranks, construction_ef)
        memory_bytes = int(node.info("search_memory_bytes"))
        node.ask(f"FT.CREATE flat PREFIX 1 v: SCHEMA {vector_field('FLAT', DIMENSIONS)}")
        wait_for_index(node, "flat")
        truth = Truth(queries @ vectors.T)
        node.settle()
        ours = at_recall(node, truth, lambda ef: [knn("hnsw", query, ef=ef) for query in queries])
        theirs = at_recall(peer, truth, lambda ef: [vsim(query, "EF", ef) for query in queries])
        exact = {ONE: (node, [knn("flat", query) for query in few]),
                 REDIS: (peer, [vsim(query, "TRUTH") for query in few])}
        approximate = {ONE: (node, [knn("hnsw", query, ef=ours["ef"]) for query in queries]),
                       REDIS: (peer, [vsim(query, "EF", theirs["ef"]) for query in queries])}
        return {"rows": {"Exact": setup.alternate(exact, query_cost),
                         "Approximate": setup.alternate(approximate, query_cost),
                         "Insertion": insertion},
                "filters": filtered(setup, node, vectors,
                                    {"n": queries, "rank": queries + 2 * axis}, ranks, ours["ef"]),
                "unaided": unaided(setup, lab, node, queries), "recalls": [ours, theirs],
                "construction_ef": construction_ef, "memory_bytes": memory_bytes, "sizes": sizes}


def render(figures: dict[str, Any], page: Page) -> None:
    sizes, rows, (ours, theirs) = figures["sizes"], figures["rows"], figures["recalls"]
    page.text(f"""One node and a vector set of {REDIS} (`NOQUANT`, no persistence) hold
        {sizes['vectors']:,} vectors of {DIMENSIONS} dimensions, made of {FACTORS} Gaussian factors
        and {NOISE:.0%} noise. Both graphs have M 16 and a construction EF of
        {figures['construction_ef']}; `--large` uses the default of {LARGE_CONSTRUCTION_EF}. One
        connection pipelines the queries. Times are the CPU time of the whole server, and the ratio
        is that of {REDIS} divided by ours. Recall is the share of the true {NEAREST} nearest that
        are returned.""")
    page.table(["Operation", "metaStore, ms", f"{REDIS}, ms", "Ratio"],
               [[name, *versus(row, ONE, REDIS, "cpu_ms")] for name, row in rows.items()])
    slow = figures["unaided"]
    page.text(f"""Approximate queries have a recall of {ours['recall']:.3f} at EF {ours['ef']}, and
        {theirs['recall']:.3f} at EF {theirs['ef']} in {REDIS}. Insertion is measured on the last
        {MEASURED_SHARE:.0%} of the vectors. Ours includes the durable write but no final flush, and
        apply takes {spread(rows['Insertion'][ONE]['apply_us'])} µs of it. The index uses
        {figures['memory_bytes'] / 1e6:.0f} MB of `search-memory`. With `search-memory 0`, an exact
        query {f"takes {spread(slow['cpu_ms'])} ms" if slow else "is refused"}.""")
    page.text("""With a filter, recall is measured against the nearest vectors that pass it. The
        ratio is that to the exact query above, which has no filter.""")
    names = {"n": "Unrelated to the vectors", "rank": "Farthest from the query"}
    page.table(["Filter", "Share that passes", "Recall", "CPU, ms", "Ratio"],
               [[names[row["field"]], f"{row['share']:.1%}", f"{row['recall']:.3f}", row["cpu_ms"],
                 ratios(row["cpu_ms"], rows["Exact"][ONE]["cpu_ms"])]
                for row in figures["filters"]])
