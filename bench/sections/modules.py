"""JSON documents, Bloom filters and indexes, each relative to a plainer load in the same run."""

import json
import random
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

import redis

import measure
from driver import Driver, Figures, servers
from lab import Setup, all_found, repeat
from page import Page, ratios
from sections.cpu import settled_cost
from type_loads import Load, bulk_fill

TITLE = "JSON, Bloom filters and indexes"
DEPTH = 16
FILL_STEP = 200_000  # keys or members, few enough for the time limit of one load

SMALL_DOCUMENTS = 20_000
DOCUMENT = json.dumps({"id": "{key}", "active": True, "items": [
    {"sku": "{value}", "count": n, "price": n + 0.25} for n in range(1, 19)]},
    separators=(",", ":"))
DOCUMENT_BYTES = len(DOCUMENT.replace("{key}", "0" * 12).replace("{value}", "0" * 16))
MEMBER_BYTES = 100
LARGE_DOCUMENT_BYTES = 10_000_000
FILTER_ITEMS = 100_000_000
KNOWN_ITEMS = 20_000
CAPACITIES = (100_000, 10_000_000)
ADDED_ITEMS = 24_000
FEW_DOCUMENTS = 100_000
RESULTS = 10
SCHEMA = "SCHEMA owner TAG kind TAG price NUMERIC SORTABLE"
AGEING_REQUESTS = 40_000

Row = dict[str, Any]
Side = tuple[Driver, Load]


@dataclass(frozen=True)
class Sizes:
    set_members: int
    many_documents: int


USUAL, LARGE = Sizes(2_000_000, 500_000), Sizes(FILTER_ITEMS, 10_000_000)


def load(command: str, keys: int, size: int = 16) -> Load:
    return Load("load", command, depth=DEPTH, keys=keys, size=size)


def send(driver: Driver, what: Load, requests: int, numbers_per_request: int = 1) -> None:
    """Runs a load that is not measured, with {next} counting from 0."""
    step = FILL_STEP // numbers_per_request
    for done in range(0, requests, step):
        driver.run(replace(what, requests=min(step, requests - done), depth=10),
                   "--start", done * numbers_per_request)
    measure.wait_until_idle(driver.pids)


def compare(setup: Setup, name: str, subject: Side, baselines: Mapping[str, Side]) -> list[Row]:
    """Runs the loads in turn, and returns a row for each baseline."""
    def one_round(side: Side, seconds: float) -> Figures:
        driver, what = side
        return all_found(what, driver.run_for(what, seconds))

    row = setup.alternate({name: subject, **baselines}, one_round)
    return [{"load": name, "rps": row[name]["rps"], "baseline": baseline,
             "baseline_rps": row[baseline]["rps"]} for baseline in baselines]


def whole_documents(setup: Setup) -> list[Row]:
    keys = setup.count(SMALL_DOCUMENTS)
    put, get = load("JSON.SET j:{key} $ " + DOCUMENT, keys), load("JSON.GET j:{key}", keys)
    plain_put, plain_get = load("SET s:{key} " + DOCUMENT, keys), load("GET s:{key}", keys)
    rows = []
    with setup.lab() as lab:
        node, kvrocks = lab.cluster("one", 1), lab.kvrocks("--rocksdb.write_options.sync", "yes")
        for driver, what in 2 * ((node, put), (node, plain_put), (kvrocks, put)):
            send(driver, replace(what, command=what.command.replace("{key}", "{next}", 1)), keys)
            driver.settle()
        for name, what, plain in (("GET", get, plain_get), ("SET", put, plain_put)):
            rows += compare(setup, f"JSON.{name}", (node, what),
                            {name: (node, plain), "Kvrocks": (kvrocks, what)})
    return rows


def one_field(setup: Setup) -> list[Row]:
    members = {"small": 1000 // MEMBER_BYTES,
               "large": setup.count(LARGE_DOCUMENT_BYTES) // MEMBER_BYTES}
    with setup.lab() as lab:
        node = lab.cluster("one", 1)
        client = redis.Redis(servers.HOST, node.port)
        for key, count in members.items():
            document = {f"m{n:012}": {"count": 10**12, "text": "x" * 50} for n in range(count)}
            client.execute_command("JSON.SET", key, "$", json.dumps(document))
        small, large = (load(f"JSON.SET {key} $.m{{key}}.count 1{{key}}", count)
                        for key, count in members.items())
        for key, count in members.items():
            resize = f'JSON.SET {key} $.m{{key}}.text "{{value}}'
            send(node, load(f'{resize}" , {resize}{{value}}{{value}}"', count, 25),
                 setup.count(AGEING_REQUESTS) // 2)
        return compare(setup, "One field of the large document", (node, large),
                       {"Of a 1 KB document": (node, small)})


def load_full_filter(node: Driver, items: int) -> None:
    """A filter at its capacity has about half of its bits set, and so do random bytes."""
    call = redis.Redis(servers.HOST, node.port).execute_command
    generator = random.Random(1)
    call("BF.RESERVE", "empty", 0.01, items)
    cursor, header = call("BF.SCANDUMP", "empty", 0)
    call("BF.LOADCHUNK", "filter", cursor, header)
    while (part := call("BF.SCANDUMP", "empty", cursor))[0]:
        cursor = part[0]
        call("BF.LOADCHUNK", "filter", cursor, generator.randbytes(len(part[1])))
    call("DEL", "empty")


def filters(setup: Setup, sizes: Sizes) -> list[Row]:
    members, known = setup.count(sizes.set_members), setup.count(KNOWN_ITEMS)
    with setup.lab() as lab:
        node = lab.cluster("one", 1)
        load_full_filter(node, setup.count(FILTER_ITEMS))
        send(node, load("BF.ADD filter m:{next}", known), known)
        send(node, replace(bulk_fill("SADD set", "m:{next}"), clients=4), members // 100, 100)
        node.settle()
        # A new member is next to a random old one, as a hash or a random ID would be.
        pairs = {"BF.EXISTS, present": (load("BF.EXISTS filter m:{key}", known),
                                        load("SISMEMBER set m:{key}", members)),
                 "BF.EXISTS, absent": (load("BF.EXISTS filter m:{key}x", members),
                                       load("SISMEMBER set m:{key}x", members)),
                 "BF.ADD": (load("BF.ADD filter m:{key}:{next}", members),
                            load("SADD set m:{key}:{next}", members))}
        return [row for name, (ours, plain) in pairs.items()
                for row in compare(setup, name, (node, ours),
                                   {plain.command.split()[0]: (node, plain)})]


def add_to_new_filters(setup: Setup, capacity: int, seconds: float) -> Figures:
    """Each step has a new filter, because a small one would fill up and grow."""
    def step() -> Figures:
        node.ask("DEL filter")
        node.ask(f"BF.RESERVE filter 0.001 {capacity}")
        return settled_cost(node, lambda: node.run(add))

    add = Load("BF.ADD", "BF.ADD filter https://example.com/{next}", setup.count(ADDED_ITEMS))
    with setup.lab() as lab:
        node = lab.cluster("one", 1)
        return repeat(seconds, step)


def fill_hashes(node: Driver, prefix: str, count: int) -> None:
    """Each owner has RESULTS hashes, which are written far apart."""
    owners = count // RESULTS
    for part in range(RESULTS):
        send(node, load(f"HSET {prefix}:{part}:{{next}} owner {{last}} kind k{part % 2} "
                        "price {key}", owners), owners)


def indexes(setup: Setup, sizes: Sizes) -> list[Row]:
    counts = {"few": setup.count(FEW_DOCUMENTS), "many": setup.count(sizes.many_documents)}
    queries = {"One tag": "@owner:{{key}}",
               "A common and a rare tag": "(@kind:{k0|k1})(@owner:{{key}})",
               "The first page by price": "* SORTBY price"}
    rows = []
    with setup.lab() as lab:
        # Separate nodes, so that the small index does not share its files with the large one.
        nodes = {name: lab.cluster(name, 1) for name in counts}
        for name, count in counts.items():
            nodes[name].ask(f"FT.CREATE index PREFIX 1 h: {SCHEMA}")
            fill_hashes(nodes[name], "h", count)
        owners = {name: count // RESULTS for name, count in counts.items()}
        for name, node in nodes.items():
            send(node, load("HSET h:0:{key} price {key}", owners[name]),
                 setup.count(AGEING_REQUESTS))
            node.settle()
        for title, query in queries.items():
            few, many = ((nodes[name], load(f"FT.SEARCH index {query}", owners[name]))
                         for name in counts)
            for node in nodes.values():
                reply = node.ask(f"FT.SEARCH index {query.replace('{key}', '0' * 12)}")
                if not reply.startswith(f"*{1 + 2 * RESULTS}\r"):
                    raise measure.Failed(f"{query} has not {RESULTS} results: {reply[:80]}")
            rows += compare(setup, f"{title}, large index", many, {"Small index": few})
    return rows


def run(setup: Setup) -> dict[str, Any]:
    sizes = LARGE if setup.large else USUAL
    return {"documents": whole_documents(setup) + one_field(setup),
            "filters": filters(setup, sizes), "indexes": indexes(setup, sizes),
            "capacities": setup.alternate({f"{items:,}": items for items in CAPACITIES},
                                          partial(add_to_new_filters, setup)),
            "sizes": {name: setup.count(size) for name, size in {
                "keys": SMALL_DOCUMENTS, "large_bytes": LARGE_DOCUMENT_BYTES,
                "items": FILTER_ITEMS, "known": KNOWN_ITEMS, "members": sizes.set_members,
                "few": FEW_DOCUMENTS, "many": sizes.many_documents,
                "ageing": AGEING_REQUESTS, "added": ADDED_ITEMS}.items()}}


def show(rows: list[Row], page: Page) -> None:
    page.table(["Load", "Requests/s", "Baseline", "Its requests/s", "Ratio"],
               [[row["load"], row["rps"], row["baseline"], row["baseline_rps"],
                 ratios(row["rps"], row["baseline_rps"])] for row in rows])


def render(figures: dict[str, Any], page: Page) -> None:
    sizes = figures["sizes"]
    page.text(f"""Fifty clients with pipelines of {DEPTH} send each load and its baseline to one
        node. A ratio is the throughput of the load divided by that of the baseline.
        `make bench ARGS="modules --large"` uses a set of
        {LARGE.set_members:,} members and an index of {LARGE.many_documents:,} hashes.""")
    page.heading("JSON")
    page.text(f"""JSON.SET and JSON.GET write and read {sizes['keys']:,} whole
        [documents](../using/json.md) of {DOCUMENT_BYTES:,} bytes, and SET and GET the same text.
        Kvrocks syncs every write as we do. The documents have been overwritten and flushed to
        files. The large document is an object of {sizes['large_bytes'] / 1e6:g} MB, in which
        JSON.SET changes a number in a random member. It is aged by {sizes['ageing'] // 2:,} writes
        that change the size of a member.""")
    show(figures["documents"], page)
    page.heading("Bloom filters")
    page.text(f"""The [filter](../using/bloom.md) has a capacity of {sizes['items']:,} items at an
        error rate of 1%. It is loaded with random bits, which is how it looks when it is full, and
        then receives the {sizes['known']:,} items that count as present. The set has
        {sizes['members']:,} members. BF.ADD and SADD add new items in random order.""")
    show(figures["filters"], page)
    page.text(f"""In the next table, BF.ADD adds {sizes['added']:,} items to an empty filter with an
        error rate of 0.1%. RedisBloom is not part of the Redis package that is measured.""")
    page.table(["Capacity", "Requests/s", "CPU per item with a final flush, µs"],
               [[items, one["rps"], one["cpu_us"]] for items, one in figures["capacities"].items()])
    page.heading("Indexes")
    page.text(f"""The large [index](../using/search.md) covers {sizes['many']:,} hashes and the
        small one {sizes['few']:,}, each with two TAG fields and one NUMERIC field. Every query
        returns {RESULTS} hashes with their contents. An index is aged by {sizes['ageing']:,} writes
        that change the number.""")
    show(figures["indexes"], page)
