"""Fills and steers a node for the tests of the key index."""

from support.waiting import until

OTHERS = 20_000
WANTED = {b"p:%d" % n for n in range(100)}


def fill(client, names):
    names = list(names)
    for at in range(0, len(names), 5000):
        client.mset(dict.fromkeys(names[at:at + 5000], "v"))


def fill_usual(client):
    fill(client, [*WANTED, *(f"other:{n}" for n in range(OTHERS))])


def state(client):
    client.dbsize()  # a follower catches up
    return client.info("stats")["key_index_state"]


def turn(client, mode):
    client.config_set("key-index", mode)
    until(lambda: state(client) == {"yes": "ready", "no": "off"}[mode])
