"""What the sections about text and vector search share: data, pipelines and recall."""

import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Any

import numpy
import redis

import measure
from driver import Driver, servers

FACTORS = 32
NOISE = 0.1
NEAREST = 10
MEMORY = ("--search-memory", "2gb")
BATCH = 200  # commands in a pipeline
STALL_S = 120

Command = Sequence[Any]
Vectors = Any  # a matrix with one vector in each row


class Embeddings:
    """Unit vectors that lie near a space of few dimensions, as those of a language model do."""

    def __init__(self, dimensions: int) -> None:
        self.random = numpy.random.default_rng(1)
        self.factors = self._gaussian(FACTORS, dimensions)

    def take(self, count: int) -> Vectors:
        signal = self._unit(self._gaussian(count, FACTORS) @ self.factors)
        signal += NOISE * self._unit(self._gaussian(*signal.shape))
        return self._unit(signal)

    def _gaussian(self, *shape: int) -> Vectors:
        return self.random.standard_normal(shape, dtype=numpy.float32)

    @staticmethod
    def _unit(vectors: Vectors) -> Vectors:
        vectors /= numpy.linalg.norm(vectors, axis=1, keepdims=True)
        return vectors


def pipeline(driver: Driver, commands: Iterable[Command]) -> list[Any]:
    client = redis.Redis(servers.HOST, driver.port, socket_timeout=measure.LOAD_TIMEOUT_S)
    replies: list[Any] = []
    rest = iter(commands)
    with client:
        while batch := list(islice(rest, BATCH)):
            pipe = client.pipeline(transaction=False)
            for command in batch:
                pipe.execute_command(*command)
            replies += pipe.execute()
    return replies


def vector_field(algorithm: str, dimensions: int, *options: object) -> str:
    words = ["TYPE", "FLOAT32", "DIM", dimensions, "DISTANCE_METRIC", "COSINE", *options]
    return f"v VECTOR {algorithm} {len(words)} {' '.join(map(str, words))}"


def wait_for_index(node: Driver, index: str) -> None:
    """Until the index is built, and its words and vectors are in memory and in the graph."""
    last, deadline = None, 0.0
    while True:
        (reply,) = pipeline(node, [("FT.INFO", index)])
        info = dict(zip(reply[::2], reply[1::2]))
        state = [info[name] for name in (b"indexing", b"memory_lag", b"graph_lag", b"num_docs")]
        if not any(state[:3]):
            return
        if state != last:
            last, deadline = state, time.monotonic() + STALL_S
        if time.monotonic() > deadline:
            raise measure.Failed(f"the index {index} makes no progress: {state}")
        time.sleep(0.1)


def apply_us(node: Driver) -> float:
    """The time that apply has spent on HSET since the node started."""
    (stats,) = pipeline(node, [("INFO", "commandstats")])
    return float(stats.get("cmdstat_hset", {"usec": 0})["usec"])


def knn(index: str, query: Vectors, condition: str = "*", ef: int | None = None) -> Command:
    option = f" EF_RUNTIME {ef}" if ef else ""
    return ("FT.SEARCH", index, f"{condition}=>[KNN {NEAREST} @v $p{option}]", "PARAMS", 2, "p",
            query.tobytes(), "NOCONTENT", "DIALECT", 2)


@dataclass(frozen=True)
class Truth:
    """The exact answers to some queries. Row n of the vectors has the name `v:n`."""

    similarities: Vectors  # one row for each query

    def recall(self, replies: Sequence[Sequence[Any]], allowed: Any = True) -> float:
        found = wanted = 0
        for row, reply in zip(self.similarities, replies):
            rows = numpy.flatnonzero(numpy.broadcast_to(allowed, row.shape))
            best = rows[numpy.argsort(-row[rows])[:NEAREST]]
            found += len({b"v:%d" % n for n in best} & set(reply))
            wanted += len(best)
        return found / wanted if wanted else 1.0
