"""The JSON, Bloom and search clients of python3-redis. module_programs.py runs this program."""

import json
import os
import signal

import redis
from redis.commands.search.field import NumericField, TagField
from redis.commands.search.indexDefinition import IndexDefinition, IndexType
from redis.commands.search.query import Query

from checks import equal
from support.waiting import until

WRITES = 300


def documents(client, key):
    store = client.json()
    cart = {"owner": "Zoë", "open": True, "total": 2.5, "items": [1, 4], "paid": {"by": None}}
    equal([store.set(key, ".", cart), store.set(key, ".", {}, nx=True), store.get(key)],
          [True, None, cart], "SET and GET")
    equal(store.get(key, "$.items[?(@>1)]"), [4], "a filter")
    equal(store.mget([key, "missing"], ".owner"), ["Zoë", None], "MGET")
    equal([store.type(key), store.type(key, "$.total")], ["object", ["number"]], "TYPE")
    equal([store.numincrby(key, ".total", 1), store.numincrby(key, "$.items[*]", 2)],
          [3.5, [3, 6]], "NUMINCRBY")
    equal([store.toggle(key, ".open"), store.strappend(key, "!", ".owner")], [False, 5], "scalars")
    equal([store.arrappend(key, ".items", "a", "b"), store.arrinsert(key, ".items", 0, 7),
           store.arrindex(key, ".items", 6), store.arrpop(key, ".items"),
           store.arrtrim(key, ".items", 0, 1), store.arrlen(key, ".items")],
          [4, 5, 2, "b", 2, 2], "arrays")
    equal([store.objkeys(key), store.objlen(key, ".paid")], [list(cart), 1], "objects")
    equal([store.clear(key, ".paid"), store.delete(key, ".total")], [1, 1], "CLEAR and DEL")
    equal(store.pipeline().set(key, "$.paid.by", "card").get(key).execute(),
          [True, {"owner": "Zoë!", "open": False, "items": [7, 3], "paid": {"by": "card"}}],
          "a transaction")


def filters(client, key):
    bloom = client.bf()
    equal(bloom.create(key, 0.001, 1000, expansion=4), True, "RESERVE")
    equal([bloom.add(key, "a"), bloom.madd(key, "a", "b"), bloom.insert(key, ["c"], noCreate=True),
           bloom.exists(key, "c"), bloom.mexists(key, "b", "d")],
          [1, [0, 1], [1], 1, [1, 0]], "adding and testing")
    info = bloom.info(key)
    equal([info.capacity, info.filterNum, info.insertedNum, info.expansionRate], [1000, 1, 3, 4],
          "BF.INFO")


def order(number):
    return {"n": number, "state": "open" if number % 3 else "on-hold"}


def write_through_kill(client):
    def write(number):
        client.json().set(f"order:{number}", "$", order(number))
        client.bf().add("seen", number)
        return True

    for number in range(WRITES):
        if number == WRITES // 2:
            os.kill(int(os.environ["LEADER_PID"]), signal.SIGKILL)
        until(lambda: write(number), ignoring=redis.RedisError, patience_s=30)


def queries(client):
    orders, users = client.ft("orders"), client.ft("users")
    found = orders.search(Query("*").sort_by("n").paging(0, 1000))
    equal([json.loads(doc.json) for doc in found.docs], list(map(order, range(WRITES))), "orders")
    query = Query(r"@state:{on\-hold} @n:[$least +inf]").sort_by("n", asc=False).paging(1, 2)
    found = orders.search(query.return_field("$.n", as_field="number").dialect(2), {"least": 150})
    equal([found.total, [doc.number for doc in found.docs]], [50, ["294", "291"]], "a page")
    equal([doc.id for doc in orders.search(Query("@n:[(6 7]").no_content()).docs], ["order:7"],
          "NOCONTENT")
    equal([int(orders.info()["num_docs"]), orders.info()["index_name"]], [WRITES, "orders"],
          "FT.INFO")
    equal([(doc.id, doc.age) for doc in users.search("@city:{oslo}").docs], [("user:1", "30")],
          "a hash that is older than its index")
    orders.dropindex()
    users.dropindex(delete_documents=True)
    equal([client.execute_command("FT._LIST"), client.exists("order:0"), client.exists("user:1")],
          [[], 1, 0], "dropping the indexes")


def main():
    client = redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)
    documents(client, "before")
    filters(client, "before:filter")
    client.hset("user:1", mapping={"city": "Oslo", "age": 30})
    client.ft("users").create_index([TagField("city"), NumericField("age")],
                                    definition=IndexDefinition(["user:"]))
    client.ft("orders").create_index(
        [NumericField("$.n", as_name="n", sortable=True), TagField("$.state", as_name="state")],
        definition=IndexDefinition(["order:"], index_type=IndexType.JSON))
    write_through_kill(client)
    equal(client.bf().mexists("seen", *range(WRITES)), [1] * WRITES, "the filter's items")
    queries(client)
    documents(client, "after")
    filters(client, "after:filter")


if __name__ == "__main__":
    main()
