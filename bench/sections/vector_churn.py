"""The speed and recall of an HNSW index with little spare memory while its vectors are replaced."""

import statistics
import time
from collections.abc import Sequence
from typing import Any

from driver import Driver
from lab import Setup
from page import Page
from search_loads import (MEMORY, Command, Embeddings, Truth, Vectors, knn, pipeline, vector_field,
                          wait_for_index)

TITLE = "Vector search during replacements"
SIZES = {"replaced": 10_000, "queries": 200}
DIMENSIONS = 768
REPLACEMENTS = 2
SPARE_MEMORY = 1.3
TICK_S = 0.1
WRITES_PER_TICK = 40
QUERIES_PER_TICK = 20


def writes_of(embeddings: Embeddings, vectors: Vectors) -> list[Command]:
    return [("HSET", f"v:{n}", "v", vectors[n].tobytes())
            for n in embeddings.random.permutation(len(vectors))]


def query_times(node: Driver, queries: Sequence[Command],
                writes: Sequence[Command]) -> dict[str, float]:
    """Each tick sends some of the writes, and then measures the mean time of a query."""
    times = []
    for first in range(0, len(writes), WRITES_PER_TICK):
        tick = time.monotonic()
        pipeline(node, writes[first:first + WRITES_PER_TICK])
        began = time.monotonic()
        pipeline(node, queries)
        times.append(1000 * (time.monotonic() - began) / len(queries))
        time.sleep(max(0.0, tick + TICK_S - time.monotonic()))
    return {"median_ms": statistics.median(times), "worst_ms": max(times)}


def run(setup: Setup) -> dict[str, Any]:
    sizes = setup.sized(SIZES)
    embeddings = Embeddings(DIMENSIONS)
    queries = embeddings.take(sizes["queries"])
    commands = [knn("index", query) for query in queries]
    rounds = [embeddings.take(sizes["replaced"]) for _ in range(1 + REPLACEMENTS)]
    replacements = [write for each in rounds[1:] for write in writes_of(embeddings, each)]
    figures: dict[str, Any] = {"sizes": sizes}
    with setup.lab() as lab:
        node = lab.cluster("one", 1, *MEMORY)
        node.ask(f"FT.CREATE index PREFIX 1 v: SCHEMA {vector_field('HNSW', DIMENSIONS)}")
        pipeline(node, writes_of(embeddings, rounds[0]))
        wait_for_index(node, "index")
        needed = float(node.info("search_memory_bytes"))
        node.ask(f"CONFIG SET search-memory {int(SPARE_MEMORY * needed)}")
        node.settle()
        elsewhere: list[Command] = [("HSET", f"x{key}", *rest) for _, key, *rest in replacements]
        for name, writes, vectors in (("fresh", elsewhere, rounds[0]),
                                      ("aged", replacements, rounds[-1])):
            figures[name] = query_times(node, commands[:QUERIES_PER_TICK], writes)
            wait_for_index(node, "index")
            figures[name]["recall"] = Truth(queries @ vectors.T).recall(pipeline(node, commands))
    return figures


def render(figures: dict[str, Any], page: Page) -> None:
    aged, fresh = figures["aged"], figures["fresh"]
    page.text(f"""An index has {figures['sizes']['replaced']:,} vectors of {DIMENSIONS} dimensions,
        and `search-memory` is {SPARE_MEMORY} times what they need. Every {TICK_S} s a client writes
        {WRITES_PER_TICK} vectors and measures the mean time of {QUERIES_PER_TICK} queries. It first
        writes to other keys, and then replaces each vector {REPLACEMENTS} times in random order.
        Recall is measured afterwards.""")
    page.table(["Index", "Median, ms", "Worst, ms", "Recall"],
               [[name, one["median_ms"], one["worst_ms"], f"{one['recall']:.3f}"]
                for name, one in (("Fresh", fresh), ("While it is replaced", aged))])
