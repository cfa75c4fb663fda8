"""Vector search next to the vector sets of Redis, and its recall under filters."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import numpy
import redis

import measure
from driver import Driver, Figures
from lab import REDIS, Lab, Setup
from page import Page
from search_loads import (FACTORS, MEMORY, NEAREST, NOISE, Command, Embeddings, Truth, Vectors,
                          apply_us, knn, pipeline, vector_field, wait_for_index)

TITLE = "Vector search"
SIZES = {"vectors": 100_000, "queries": 200}
DIMENSIONS = 768
RECALL = 0.98
EFS = (25, 50, 75, 100, 128, 160, 200, 250, 320, 400, 500, 640, 800, 1000)
EXACT_QUERIES = 40
UNAIDED_QUERIES = 3
FILTER_ENDS = (500, 200, 50, 25, 10, 1)  # of values from 0 to 999
# Building the graphs is the longest step of the benchmark. The second is both servers' default.
CONSTRUCTION_EF, LARGE_CONSTRUCTION_EF = 100, 200
PEER_WRITERS = 3
MEASURED_SHARE = 0.02  # of the vectors, which are inserted last


def add_to_peer(peer: Driver, vectors: Vectors, rows: range, *options: object) -> None:
    pipeline(peer, (("VADD", "set", "FP32", vectors[n].tobytes(), f"v:{n}", "NOQUANT", "M", 16,
                     *options) for n in rows))


def add_to_node(node: Driver, vectors: Vectors, rows: range, ranks: Vectors) -> None:
    pipeline(node, (("HSET", f"v:{n}", "v", vectors[n].tobytes(), "n", n % 1000, "rank",
                     int(ranks[n])) for n in rows))
    wait_for_index(node, "hnsw")


def fill(node: Driver, peer: Driver, vectors: Vectors, ranks: Vectors, ef: int) -> list[Figures]:
    """Returns what the last insertions cost each server."""
    field = vector_field("HNSW", DIMENSIONS, "EF_CONSTRUCTION", ef)
    node.ask(f"FT.CREATE hnsw PREFIX 1 v: SCHEMA {field} n NUMERIC rank NUMERIC")
    count = max(1, int(MEASURED_SHARE * len(vectors)))
    first, last = range(len(vectors) - count), range(len(vectors) - count, len(vectors))
    with ThreadPoolExecutor(PEER_WRITERS) as pool:
        # CAS lets Redis use every core, but costs it more CPU, so the measured part goes without.
        writers = [pool.submit(add_to_peer, peer, vectors, first[n::PEER_WRITERS], "EF", ef, "CAS")
                   for n in range(PEER_WRITERS)]
        add_to_node(node, vectors, first, ranks)
        node.settle()
        for writer in writers:
            writer.result()
        before, applied_us = [measure.cpu_seconds(one.pids) for one in (node, peer)], apply_us(node)
        writer = pool.submit(add_to_peer, peer, vectors, last, "EF", ef)
        add_to_node(node, vectors, last, ranks)
        writer.result()
    ours, theirs = (1000 * (measure.cpu_seconds(one.pids) - then) / count
                    for one, then in zip((node, peer), before))
    return [{"cpu_ms": ours, "apply_ms": (apply_us(node) - applied_us) / 1000 / count,
             "memory_bytes": float(node.info("search_memory_bytes")), "count": count},
            {"cpu_ms": theirs}]


def vsim(query: Vectors, *options: object) -> Command:
    return ("VSIM", "set", "FP32", query.tobytes(), "COUNT", NEAREST, "NOTHREAD", *options)


def at_recall(driver: Driver, truth: Truth, commands: Callable[[int], list[Command]]) -> Figures:
    """The figures at the lowest EF that reaches RECALL, or else at the highest."""
    for ef in EFS:
        if truth.recall(pipeline(driver, commands(ef))) >= RECALL:
            break
    return {**truth.run(driver, commands(ef)), "ef": ef}


def filtered(node: Driver, vectors: Vectors, queries: dict[str, Vectors], ranks: Vectors,
             ef: int) -> list[dict[str, Any]]:
    """The field `n` is unrelated to the vectors, and a low `rank` is far from its queries."""
    rows = []
    for field, values in (("n", numpy.arange(len(ranks)) % 1000), ("rank", ranks)):
        truth = Truth(queries[field] @ vectors.T)
        for end in FILTER_ENDS:
            commands = [knn("hnsw", query, f"@{field}:[0 ({end}]", ef) for query in queries[field]]
            rows.append({"field": field, "share": end / 1000,
                         **truth.run(node, commands, values < end)})
    return rows


def unaided(lab: Lab, node: Driver, truth: Truth, queries: Vectors) -> Figures | None:
    """None: the query is over its work limit."""
    lab.reconfigure(node, MEMORY, (MEMORY[0], "0"), ())
    try:
        return truth.run(node, [knn("flat", query) for query in queries[:UNAIDED_QUERIES]])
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
        insertion = fill(node, peer, vectors, ranks, construction_ef)
        node.ask(f"FT.CREATE flat PREFIX 1 v: SCHEMA {vector_field('FLAT', DIMENSIONS)}")
        wait_for_index(node, "flat")
        truth = Truth(queries @ vectors.T)
        node.settle()
        figures: dict[str, Any] = {"insertion": insertion, "construction_ef": construction_ef}
        figures["exact"] = [truth.run(node, [knn("flat", query) for query in few]),
                            truth.run(peer, [vsim(query, "TRUTH") for query in few])]
        figures["approximate"] = [
            at_recall(node, truth, lambda ef: [knn("hnsw", query, ef=ef) for query in queries]),
            at_recall(peer, truth, lambda ef: [vsim(query, "EF", ef) for query in queries])]
        figures["filters"] = filtered(node, vectors, {"n": queries, "rank": queries + 2 * axis},
                                      ranks, figures["approximate"][0]["ef"])
        return {**figures, "unaided": unaided(lab, node, truth, queries), "sizes": sizes}


def render(figures: dict[str, Any], page: Page) -> None:
    sizes, (ours, theirs) = figures["sizes"], figures["approximate"]
    insertion = figures["insertion"][0]
    page.text(f"""One node and a vector set of {REDIS} (`NOQUANT`, no persistence) hold
        {sizes['vectors']:,} vectors of {DIMENSIONS} dimensions, made of {FACTORS} Gaussian factors
        and {NOISE:.0%} noise. Both graphs have M 16 and a construction EF of
        {figures['construction_ef']}; `--large` uses the default of {LARGE_CONSTRUCTION_EF}. One
        connection pipelines the queries. Times are the CPU time of the whole server, and the ratio
        is that of {REDIS} divided by ours. Recall is the share of the true {NEAREST} nearest that
        are returned.""")
    rows = [("Exact", *figures["exact"]),
            ("Exact, with `search-memory 0`", figures["unaided"], figures["exact"][1]),
            (f"Approximate, at recall {RECALL}", ours, theirs),
            ("Insertion", *figures["insertion"])]
    page.table(["Operation", "metaStore, ms", f"{REDIS}, ms", "Ratio"],
               [[name, one["cpu_ms"], peer["cpu_ms"], peer["cpu_ms"] / one["cpu_ms"]] if one else
                [name, "refused", peer["cpu_ms"], None] for name, one, peer in rows])
    page.text(f"""Insertion is measured on the last {insertion['count']:,} vectors, which the two
        servers insert at the same time. Ours includes the durable write but no final flush, and
        apply takes {insertion['apply_ms']:.3f} ms of it. The index uses
        {insertion['memory_bytes'] / 1e6:.0f} MB of `search-memory`.""")
    page.table(["Query", "Server", "EF", "Recall", "Queries/s"],
               [[kind.capitalize(), server, one.get("ef"), f"{one['recall']:.3f}", one["rps"]]
                for kind in ("exact", "approximate")
                for server, one in zip(("metaStore", REDIS), figures[kind])])
    page.text("""With a filter, recall is measured against the nearest vectors that pass it. The
        ratio is that to the exact query above, which has no filter.""")
    names = {"n": "Unrelated to the vectors", "rank": "Farthest from the query"}
    page.table(["Filter", "Share that passes", "Recall", "CPU, ms", "Ratio"],
               [[names[row["field"]], f"{row['share']:.1%}", f"{row['recall']:.3f}", row["cpu_ms"],
                 row["cpu_ms"] / figures["exact"][0]["cpu_ms"]] for row in figures["filters"]])
