"""The recall of an HNSW index whose vectors have all been replaced several times."""

from typing import Any

from lab import Setup
from page import Page
from search_loads import MEMORY, Embeddings, Truth, knn, pipeline, vector_field, wait_for_index

TITLE = "Vector search after replacements"
SIZES = {"replaced": 10_000, "queries": 200}
DIMENSIONS = 128
REPLACEMENTS = 5


def run(setup: Setup) -> dict[str, Any]:
    sizes = setup.sized(SIZES)
    embeddings = Embeddings(DIMENSIONS)
    queries = embeddings.take(sizes["queries"])
    schema = f"PREFIX 1 v: SCHEMA {vector_field('HNSW', DIMENSIONS)}"
    with setup.lab() as lab:
        node = lab.cluster("one", 1, *MEMORY)
        node.ask(f"FT.CREATE aged {schema}")
        for _ in range(1 + REPLACEMENTS):
            vectors = embeddings.take(sizes["replaced"])
            pipeline(node, (("HSET", f"v:{n}", "v", vectors[n].tobytes())
                            for n in embeddings.random.permutation(len(vectors))))
            wait_for_index(node, "aged")
        truth = Truth(queries @ vectors.T)
        aged = truth.recall(pipeline(node, [knn("aged", query) for query in queries]))
        node.ask(f"FT.CREATE fresh {schema}")
        wait_for_index(node, "fresh")
        fresh = truth.recall(pipeline(node, [knn("fresh", query) for query in queries]))
        return {"aged": aged, "fresh": fresh, "sizes": sizes}


def render(figures: dict[str, Any], page: Page) -> None:
    aged, fresh = figures["aged"], figures["fresh"]
    page.text(f"""Each of {figures['sizes']['replaced']:,} vectors of {DIMENSIONS} dimensions is
        replaced {REPLACEMENTS} times, in random order. A new index is then built from the same
        keys.""")
    page.table(["Recall of the old index", "Of the new one"], [[f"{aged:.3f}", f"{fresh:.3f}"]])
