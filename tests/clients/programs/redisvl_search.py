"""RedisVL's index and query classes. The argument is the storage type, hash or json."""

import sys

from redisvl.index import SearchIndex
from redisvl.query import (AggregateHybridQuery, CountQuery, FilterQuery, HybridQuery,
                           MultiVectorQuery, TextQuery, Vector, VectorQuery, VectorRangeQuery)
from redisvl.query.filter import Geo, GeoRadius, Num, Tag, Text
from redisvl.redis.utils import array_to_buffer

from checks import equal
from support import (DIMENSIONS, EARLY_NOTES, NOTES, URL, embed, equal_ranking, nearest,
                     write_through_kill)

STORAGE = sys.argv[1]
QUESTION = "a grey owl"
VECTOR = embed(QUESTION)
SCHEMA = {
    "index": {"name": "notes", "prefix": "note", "storage_type": STORAGE},
    "fields": [
        {"name": "text", "type": "text"},
        {"name": "user", "type": "tag"},
        {"name": "n", "type": "numeric", "attrs": {"sortable": True}},
        {"name": "place", "type": "geo"},
        *({"name": algorithm, "type": "vector",
           "attrs": {"algorithm": algorithm, "dims": DIMENSIONS, "distance_metric": "cosine"}}
          for algorithm in ("flat", "hnsw")),
    ],
}
BOB = Tag("user") == "bob-2"
FILTERS = [
    (None, lambda note: True),
    (BOB, lambda note: note["user"] == "bob-2"),
    ((Tag("user") != "bob-2") & (Num("n") >= 20),
     lambda note: note["user"] != "bob-2" and note["n"] >= 20),
    (Text("text") == "red fox", lambda note: note["text"].startswith("red fox")),
    ((Text("text") % "gre*") | (Text("text") % "%whte%"),
     lambda note: note["text"].startswith(("gre", "white"))),
    # A degree of longitude is 111 km at the equator.
    (Geo("place") == GeoRadius(4, 0, 120, "km"), lambda note: abs(note["n"] % 10 - 4) <= 1),
]


def load(index, note):
    vector = embed(note["text"])
    if STORAGE == "hash":
        vector = array_to_buffer(vector, "float32")
    index.load([{**note, "place": f"{note['n'] % 10},0", "flat": vector, "hnsw": vector}],
               keys=[index.key(str(note["n"]))])


def ranking(index, query, column):
    return [(row["text"], row[column]) for row in index.query(query)]


def filtered_queries(index, notes):
    for condition, predicate in FILTERS:
        matches = list(filter(predicate, notes))
        exact = nearest(QUESTION, matches)
        options = {"return_fields": ["text"], "filter_expression": condition}
        # A search that visits every node of the graph has the exact result.
        for field, effort in (("flat", None), ("hnsw", 2 * len(NOTES))):
            query = VectorQuery(VECTOR, field, num_results=12, ef_runtime=effort, **options)
            equal_ranking(ranking(index, query, "vector_distance"), exact[:12], str(query))
        radius = exact[len(exact) // 2][1] + 1e-5
        query = VectorRangeQuery(VECTOR, "flat", distance_threshold=radius,
                                 num_results=len(NOTES), **options)
        equal_ranking(ranking(index, query, "vector_distance"),
                      [pair for pair in exact if pair[1] <= radius], str(query))
        equal(index.query(CountQuery(condition)), len(matches), f"the count of {condition}")
        pages = index.paginate(FilterQuery(sort_by="n", **options), page_size=25)
        equal([row["text"] for page in pages for row in page], [note["text"] for note in matches],
              f"the pages of {condition}")


def scored_queries(index, notes):
    bobs = [note for note in notes if note["user"] == "bob-2"]
    # The default list of stop words would be downloaded.
    options = {"return_fields": ["text"], "filter_expression": BOB, "stopwords": None}

    def shared_words(text):
        return len({"grey", "owl"} & set(text.split()))

    found = ranking(index, TextQuery("grey owls", "text", num_results=len(NOTES), **options),
                    "score")
    equal(sorted(text for text, _ in found),
          sorted(note["text"] for note in bobs if shared_words(note["text"])), "a text query")
    counts = [shared_words(text) for text, _ in found]
    equal([counts[0], counts], [2, sorted(counts, reverse=True)], "the order of a text query")

    rows = index.query(AggregateHybridQuery("grey owls", "text", VECTOR, "flat", alpha=0.5,
                                            num_results=15, **options))
    equal([float(row["text_score"]) > 0 for row in rows],
          [shared_words(row["text"]) > 0 for row in rows], "the rows with a text score")
    text_scores = {row["text"]: float(row["text_score"]) for row in rows}
    blended = [(text, (text_scores.get(text, 0) + 1 - distance / 2) / 2)
               for text, distance in nearest(QUESTION, bobs)[:15]]
    equal_ranking([(row["text"], row["hybrid_score"]) for row in rows],
                  sorted(blended, key=lambda pair: -pair[1]), "a hybrid query")

    vectors = [Vector(vector=VECTOR, field_name=field, weight=0.5) for field in ("flat", "hnsw")]
    query = MultiVectorQuery(vectors, return_fields=["text"], filter_expression=BOB, num_results=5)
    equal_ranking(ranking(index, query, "combined_score"),
                  [(text, 1 - distance / 2) for text, distance in nearest(QUESTION, bobs)[:5]],
                  "a query of two vector fields")


def fused_queries(index, notes):
    """FT.HYBRID, with windows that hold all of Bob's notes."""
    bobs = [note for note in notes if note["user"] == "bob-2"]
    similarity = {text: 1 - distance / 2 for text, distance in nearest(QUESTION, bobs)}

    def rows(**options):
        return index.query(HybridQuery(
            "grey owls", "text", VECTOR, "flat", filter_expression=BOB, stopwords=None,
            return_fields=["text"], num_results=len(bobs), yield_text_score_as="by_text",
            yield_vsim_score_as="by_vector", **options))

    for options in ({"vector_search_method": "KNN"},
                    {"vector_search_method": "RANGE", "range_radius": 2}):
        linear = rows(combination_method="LINEAR", linear_alpha=0.25,
                      yield_combined_score_as="fused", **options)
        expected = [(row["text"], float(row["by_text"]) / 4 + similarity[row["text"]] * 3 / 4)
                    for row in linear]
        equal(len(linear), len(bobs), "the number of fused results")
        equal_ranking([(row["text"], row["fused"]) for row in linear],
                      sorted(expected, key=lambda pair: -pair[1]), "a linear combination")
    ranked = rows(combination_method="RRF", rrf_window=len(bobs), yield_combined_score_as="fused")
    equal(round(sum(float(row["fused"]) for row in ranked), 6),
          round(sum(2 / (61 + rank) for rank in range(len(bobs))), 6), "the reciprocal ranks")
    equal(rows()[0]["text"], ranked[0]["text"], "the best result of the default combination")


def queries(index, notes):
    equal(int(index.info()["num_docs"]), len(notes), "num_docs")
    filtered_queries(index, notes)
    scored_queries(index, notes)
    fused_queries(index, notes)


def main():
    index = SearchIndex.from_dict(SCHEMA, redis_url=URL)
    index.create()
    for note in EARLY_NOTES:
        load(index, note)
    queries(index, EARLY_NOTES)
    write_through_kill(index.client, lambda note: load(index, note))
    queries(index, NOTES)
    index.drop_keys([index.key(str(note["n"])) for note in EARLY_NOTES])
    queries(SearchIndex.from_existing("notes", redis_url=URL), NOTES[len(EARLY_NOTES):])
    index.delete(drop=True)
    equal([index.listall(), index.client.dbsize()], [[], 0], "what remains of a deleted index")


if __name__ == "__main__":
    main()
