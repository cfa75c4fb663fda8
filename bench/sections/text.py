"""What text costs in apply and in a query, each relative to a tag."""

import itertools
import time
from collections.abc import Iterator
from typing import Any

import numpy

import measure
from driver import Driver, Figures
from lab import Rounds, Setup, repeat
from page import Page, versus
from search_loads import MEMORY, Embeddings, apply_us, pipeline, vector_field, wait_for_index
from sections.modules import RESULTS, Row, compare, load, show

TITLE = "Text search"
SIZES = {"texts": 100_000, "writes": 1000}
VOCABULARY = 50_000
WORDS = 128  # of 8 bytes each, with the space
DIMENSIONS = 768


def texts(count: int) -> Iterator[bytes]:
    """Word frequencies follow Zipf's law."""
    random = numpy.random.default_rng(1)
    words = random.integers(ord("a"), ord("z") + 1, (VOCABULARY, 8), dtype=numpy.uint8)
    words[:, -1] = ord(" ")
    for _ in range(count):
        yield words[(VOCABULARY ** random.random(WORDS)).astype(int) - 1].tobytes()


def apply_times(setup: Setup, node: Driver, writes: int) -> dict[str, Rounds]:
    """Microseconds for the same new hash under two schemas."""
    schemas = {"content": f"body TEXT {vector_field('FLAT', DIMENSIONS)}", "tag": "owner TAG"}
    for name, schema in schemas.items():
        node.ask(f"FT.CREATE {name} PREFIX 1 {name}: SCHEMA {schema}")
    hashes = list(zip(texts(writes), Embeddings(DIMENSIONS).take(writes)))
    numbers = itertools.count()

    def step(name: str) -> Figures:
        before, began = apply_us(node), time.monotonic()
        pipeline(node, (("HSET", f"{name}:{n}", "owner", n, "body", text, "v", vector.tobytes())
                        for (text, vector), n in zip(hashes, numbers)))
        return {"seconds": time.monotonic() - began, "apply_us": (apply_us(node) - before) / writes}

    return setup.alternate({name: name for name in schemas},
                           lambda name, seconds: repeat(seconds, lambda: step(name)))


def rare_word(setup: Setup, node: Driver, count: int) -> list[Row]:
    owners = max(1, count // RESULTS)
    node.ask("FT.CREATE index PREFIX 1 t: SCHEMA body TEXT owner TAG")
    pipeline(node, (("HSET", f"t:{n}", "owner", owner, "body", text + b"w" + owner)
                    for n, text in enumerate(texts(owners * RESULTS))
                    for owner in [b"%012d" % (n % owners)]))
    wait_for_index(node, "index")
    node.settle()
    word, tag = (load(f"FT.SEARCH index {query} NOCONTENT", owners)
                 for query in ("@body:w{key}", "@owner:{{key}}"))
    for what in (word, tag):
        reply = node.ask(what.command.replace("{key}", "0" * 12))
        if not reply.startswith(f"*{1 + RESULTS}\r"):
            raise measure.Failed(f"{what.command} has not {RESULTS} results: {reply[:80]}")
    return compare(setup, "A rare word", (node, word), {"A rare tag": (node, tag)})


def run(setup: Setup) -> dict[str, Any]:
    sizes = setup.sized(SIZES)
    with setup.lab() as lab:
        return {"apply": apply_times(setup, lab.cluster("writes", 1, *MEMORY), sizes["writes"]),
                "queries": rare_word(setup, lab.cluster("queries", 1, *MEMORY), sizes["texts"]),
                "sizes": sizes}


def render(figures: dict[str, Any], page: Page) -> None:
    sizes, spent = figures["sizes"], figures["apply"]
    page.text(f"""HSET creates hashes with a tag, 1 KB of text and a vector of
        {DIMENSIONS} dimensions. One index covers the text and the vector, and the other the tag.
        The times are those of apply, from `INFO commandstats`.""")
    page.table(["One tag, µs", "Text and vector, µs", "Ratio"],
               [versus(spent, "tag", "content", "apply_us")])
    page.text(f"""Among {sizes['texts']:,} texts of 1 KB, a word and a tag each select the same
        {RESULTS} keys.""")
    show(figures["queries"], page)
