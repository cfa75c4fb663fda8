"""RedisVL's semantic cache and router.

At its second start, each rebuilds the schema from FT.INFO and fails if that differs from its own.
"""

import statistics

import redis
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.extensions.router.schema import DistanceAggregationMethod
from redisvl.query.filter import Tag
from redisvl.utils.vectorize import CustomVectorizer

from checks import equal
from support import (EARLY_NOTES, NOTES, URL, distance, embed, equal_ranking, nearest,
                     write_through_kill)

CACHE_RADIUS = 0.2
ROUTE_RADIUS = 0.6
ROUTES = {
    "billing": ["refund my invoice", "pay my invoice"],
    "support": ["reset my password", "forgot my password"],
}


def start_cache():
    return SemanticCache("answers", distance_threshold=CACHE_RADIUS, ttl=3600, redis_url=URL,
                         vectorizer=CustomVectorizer(embed),
                         filterable_fields=[{"name": "user", "type": "tag"}])


def start_router():
    routes = [Route(name=name, references=references, distance_threshold=ROUTE_RADIUS)
              for name, references in ROUTES.items()]
    return SemanticRouter("topics", routes, vectorizer=CustomVectorizer(embed), redis_url=URL)


def store(cache, note):
    cache.store(note["text"], f"answer {note['n']}", metadata={"n": note["n"]},
                filters={"user": note["user"]})


def check_cache(cache, notes):
    for note in notes[::7]:
        question = f"{note['text']} please"
        own = [other for other in notes if other["user"] == note["user"]]
        hits = cache.check(question, num_results=3, filter_expression=Tag("user") == note["user"])
        equal_ranking([(hit["prompt"], hit["vector_distance"]) for hit in hits],
                      [pair for pair in nearest(question, own)[:3] if pair[1] <= CACHE_RADIUS],
                      f"the hits for {question!r}")
        (hit,) = cache.check(note["text"])
        equal([hit["response"], hit["metadata"]], [f"answer {note['n']}", {"n": note["n"]}],
              "a cached answer")
    equal(cache.check("something else entirely"), [], "the hits for an unrelated prompt")


def check_router(router):
    for statement, route in (("refund this invoice", "billing"), ("forgot password", "support"),
                             ("sunny weather tomorrow", None)):
        equal(router(statement).name, route, f"the route of {statement!r}")
    statement = "forgot my invoice password"
    for method, reduce in ((DistanceAggregationMethod.avg, statistics.mean),
                           (DistanceAggregationMethod.min, min)):
        expected = [(name, reduce([d for d in (distance(statement, text) for text in references)
                                   if d <= ROUTE_RADIUS])) for name, references in ROUTES.items()]
        found = router.route_many(statement, max_k=2, aggregation_method=method)
        equal_ranking([(match.name, match.distance) for match in found],
                      sorted(expected, key=lambda pair: pair[1]), f"the routes by {method}")


def main():
    cache, router = start_cache(), start_router()
    for note in EARLY_NOTES:
        store(cache, note)
    check_cache(start_cache(), EARLY_NOTES)
    check_router(router)

    write_through_kill(redis.Redis.from_url(URL), lambda note: store(cache, note))

    check_cache(cache, NOTES)
    cache, router = start_cache(), start_router()
    check_cache(cache, NOTES)
    check_router(router)
    router.add_route_references("support", "sunny weather today")
    equal(router("sunny weather tomorrow").name, "support", "the route of a new reference")
    cache.clear()
    equal(cache.check(NOTES[0]["text"]), [], "the hits in a cleared cache")


if __name__ == "__main__":
    main()
