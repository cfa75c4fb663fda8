"""A page of results under conditions that most documents meet, and what an index costs a write."""

import time
from functools import partial
from typing import Any

import redis

import measure
from driver import Driver, Figures, servers
from lab import Setup, sample
from page import Page
from sections.modules import RESULTS, SCHEMA, Row, compare, fill_hashes, load, send, show

TITLE = "Broad queries and indexed writes"
SIZES = {"documents": 1_000_000, "hashes": 100_000}
QUERIES = ("@kind:{electric} -@deleted:[1 1]", "@kind:{electric|gas}")
COUNTINGS = ("WITHCOUNT", "WITHOUTCOUNT")


def fill_cars(node: Driver, count: int) -> None:
    """2% of the cars are deleted, 5% run on gas, and one has two kinds."""
    node.ask("FT.CREATE cars PREFIX 1 car: SCHEMA deleted NUMERIC kind TAG made NUMERIC SORTABLE")
    mix = (f"HSET car:{{next}} deleted {int(n % 50 == 0)} "
           f"kind {'gas' if n % 20 == 1 else 'electric'} made {{last}}" for n in range(100))
    send(node, load(" , ".join(mix), count), count)
    node.ask("HSET car:both deleted 0 kind gas,electric made 0")
    node.settle()


def first_page(node: Driver, query: str, counting: str, seconds: float) -> Figures:
    def page_ms() -> float:
        began = time.monotonic()
        reply = client.execute_command(*words)
        if len(reply) != 1 + 2 * RESULTS:
            raise measure.Failed(f"{query} has not {RESULTS} results: {reply}")
        return 1000 * (time.monotonic() - began)

    words = ("FT.SEARCH", "cars", query, "SORTBY", "made", "DESC", counting, "DIALECT", "2")
    with redis.Redis(servers.HOST, node.port, socket_timeout=measure.LOAD_TIMEOUT_S) as client:
        return sample(seconds, page_ms)


def writes(setup: Setup, count: int) -> list[Row]:
    with setup.lab() as lab:
        indexed, plain = lab.cluster("indexed", 1), lab.cluster("plain", 1)
        indexed.ask(f"FT.CREATE index PREFIX 1 h: {SCHEMA}")
        for node in (indexed, plain):
            fill_hashes(node, "h", count)
            node.settle()
        write = load("HSET h:1:{key} owner {key} kind k{key} price {key}", count // RESULTS)
        return compare(setup, "HSET of three indexed fields", (indexed, write),
                       {"No index": (plain, write)})


def run(setup: Setup) -> dict[str, Any]:
    sizes = setup.sized(SIZES)
    with setup.lab() as lab:
        node = lab.cluster("one", 1)
        fill_cars(node, sizes["documents"])
        pages = {query: setup.alternate({counting: counting for counting in COUNTINGS},
                                        partial(first_page, node, query)) for query in QUERIES}
    return {"pages": pages, "writes": writes(setup, sizes["hashes"]), "sizes": sizes}


def render(figures: dict[str, Any], page: Page) -> None:
    sizes = figures["sizes"]
    page.text(f"""One client asks for the newest {RESULTS} of {sizes['documents']:,} hashes, with
        their contents. At least 95% of them meet each condition, and one has two tags.""")
    page.table(["Query", *(f"{counting}, p50 in ms" for counting in COUNTINGS)],
               [["`" + query.replace("|", "\\|") + "`", *(one["p50"] for one in row.values())]
                for query, row in figures["pages"].items()])
    page.text(f"""Fifty pipelining clients change two TAG fields and one NUMERIC field in an index
        of {sizes['hashes']:,} hashes.""")
    show(figures["writes"], page)
