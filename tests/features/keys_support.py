"""Calls the HTTP key API, and validates each response against its OpenAPI description."""

import json
import unittest

import jsonschema

import servers
from support.clients import connect
from support.web import requested

API = json.loads((servers.ROOT / "src/net/keys/openapi.json").read_text())


def resolve(item):
    if "$ref" not in item:
        return item
    kind, name = item["$ref"].split("/")[2:]
    return API["components"][kind][name]


def validated(text, schema):
    value = json.loads(text)
    jsonschema.Draft202012Validator({**schema, "components": API["components"]}).validate(value)
    return value


def next_block(response):
    return dict(line[:-1].decode().split(": ", 1) for line in iter(response.readline, b"\n"))


def next_event(response):
    """Skips a few heartbeats, so that a missing event fails the test."""
    block = next(block for block in (next_block(response) for _ in range(5)) if "data" in block)
    schema = API["components"]["schemas"]["Error" if block["event"] == "error" else "Change"]
    return {"id": block.get("id"), **validated(block["data"], schema)}


class KeysApi(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(servers.Servers())
        cls.nodes = cls.servers.metastore(3)
        cls.client = connect(cls.nodes[0], timeout_s=20)

    def setUp(self):
        self.client.config_set("change-stream", "changes", "change-stream-values", "yes",
                               "change-stream-keys", "", "change-stream-maxlen", 100000)
        self.client.flushall()

    def call(self, status, line, body=None, node=0, **headers):
        method, target = line.split()
        response = self.enterContext(
            requested(self.nodes[node], target, method, body, timeout_s=20, **headers))
        kind = response.headers["Content-Type"]
        response.body = None if kind == "text/event-stream" else response.read()
        self.assertEqual(response.status, status, (line, response.body))
        if target.startswith("/-/keys") and status != 405:
            path = "/-/keys/{key}" if target.startswith("/-/keys/") else "/-/keys"
            described = resolve(API["paths"][path][method.lower()]["responses"][str(status)])
            self.assertIn(kind, described.get("content", [None]))
            for name in response.headers:
                if name.startswith(("MetaStore", "ETag")):
                    self.assertIn(name, described["headers"])
            if kind == "application/json":
                response.json = validated(response.body, described["content"][kind]["schema"])
        return response

    def pages(self, query, **headers):
        pages = [{"cursor": "0"}]
        while "cursor" in pages[-1]:
            line = f"GET /-/keys?{query}&cursor={pages[-1]['cursor']}"
            pages.append(self.call(200, line, node=len(pages) % 3, **headers).json)
        return [[item["key"] for item in page["keys"]] for page in pages[1:]]
