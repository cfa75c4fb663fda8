"""The table of HTTP routes, from the OpenAPI description and the constants of the other routes."""

import json
import re
from typing import NamedTuple

from manual_tables.source import Source, TableError
from manual_tables.words import Words, code_list, field, match_names, shared, table

OPENAPI = "src/net/keys/openapi.json"
CONSTANTS = "src/net/http_key.h"
ROUTER = "src/net/http_exchange.cc"


class Route(NamedTuple):
    path: str
    methods: str
    parameters: frozenset[str] = frozenset()


def described_routes(source: Source) -> dict[str, Route]:
    """By operationId. Each GET also supports HEAD."""
    api = json.loads(source.read(OPENAPI))

    def name(parameter: Words) -> str:
        key = parameter.get("$ref", "").rpartition("/")[2]
        return str(api["components"]["parameters"].get(key, parameter)["name"])

    return {operation["operationId"]: Route(path.replace("{key}", "KEY"),
                                            "GET, HEAD" if method == "get" else method.upper(),
                                            frozenset(map(name, operation.get("parameters", []))))
            for path, item in api["paths"].items()
            for method, operation in item.items() if method != "parameters"}


def other_routes(source: Source, described_paths: set[str]) -> dict[str, Route]:
    """By constant. The methods are those that the router names when it answers 405."""
    def allowed(after: str) -> list[str]:
        arguments = source.find(ROUTER, rf"{after}.*?MethodNotAllowed\((.*?)\)")[1]
        return re.findall(r'"([A-Z, ]+)"', arguments)

    def named_by(predicate: str) -> list[str]:
        return re.findall(r"k\w+", source.find(CONSTANTS, rf"{predicate}\(\) const \{{(.*?)\}}")[1])

    of_checks, of_status = allowed("::RouteStatus")
    methods = {**dict.fromkeys(named_by("is_status"), of_status),
               **dict.fromkeys(["kHealthRoute", *named_by("is_probe")], of_checks),
               "kOpenApiRoute": allowed("route == kOpenApiRoute")[0]}
    routes: dict[str, Route] = {}
    for name, path in re.findall(r'(k\w+) =\s+"(/[^"]*)"', source.read(CONSTANTS)):
        if name == "kMembersPrefix":
            routes |= {f"{name} {method}": Route(f"{path}ID", method)
                       for method in allowed("::RouteMember")[0].split(", ")}
        elif name in methods:
            routes[name] = Route(path, methods[name])
        elif path not in described_paths:
            raise TableError(f"the methods of {name} are unknown; describe it in {OPENAPI}, "
                             "or add it to routes.py")
    return routes


def render(source: Source, words: Words) -> str:
    routes = described_routes(source)
    routes |= other_routes(source, {route.path for route in routes.values()})
    rows = field(words, "row")
    # Several rows may explain one route, each with another query.
    match_names(routes, {name for row in rows for name in field(row, "routes")},
                f"{OPENAPI} or {CONSTANTS}")

    def cells(row: Words) -> list[str]:
        own = [routes[name] for name in row["routes"]]
        query = row.get("query", "")
        parameter = query.partition("=")[0]
        if query and any(parameter not in route.parameters for route in own):
            raise TableError(f"{', '.join(row['routes'])} has no parameter {parameter}")
        paths = [f"{route.path}?{query}" if query else route.path for route in own]
        methods = shared([route.methods for route in own], row["routes"])
        return [code_list([*paths, *row.get("aliases", [])]),
                methods.removesuffix(", HEAD") if parameter == "watch" else methods,
                field(row, "effect"), field(row, "permission")]

    return table(["Route", "Method", "Effect", "ACL permission"], map(cells, rows))
