"""The state that version 16 adds to version15.py: options of the cluster, a user who is confined
to a database, limits of databases and users, and a document with thousands of indexed tags."""

import version15
from support.clients import Client
from version15 import USER_LINES, create_index as create_older_indexes  # noqa: F401

OPTIONS = {"maxmemory-databases": "3=1000", "user-max-connections": "confined=7",
           "user-max-rate": "confined=5000", "http-allowed-origins": "https://example.com"}
TAGS = 6000


def create_index(node):
    """Only a single node has indexes and several databases."""
    create_older_indexes(node)
    call = Client(node)
    call("FT.CREATE", "tagged", "ON", "JSON", "PREFIX", 1, "tagged:", "SCHEMA", "$[*]", "AS", "tag",
         "TAG")
    call("JSON.SET", "tagged:1", "$", str([f"t{tag}" for tag in range(TAGS)]).replace("'", '"'))
    call("SELECT", 3)
    call("SET", "large", "v" * 2000)
    call("ACL", "SETUSER", "confined", "on", ">c", "db=3", "~*", "+@all", "-wait")
    for name, value in OPTIONS.items():
        call("CONFIG", "SET", name, value)


write = version15.write


def describe(nodes):
    facts = version15.describe(nodes)
    if len(nodes) > 1:
        return facts
    call = Client(nodes[0])
    facts["last tag"] = repr(call("FT.SEARCH", "tagged", f"@tag:{{t{TAGS - 1}}}", "NOCONTENT"))
    facts["confined"] = repr([line for line in call("ACL", "LIST") if b"user confined" in line])
    for name in OPTIONS:
        facts[name] = repr(call("CONFIG", "GET", name))
    call("SELECT", 3)
    facts["database 3"] = call("STRLEN", "large")
    return facts
