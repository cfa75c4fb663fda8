#!/usr/bin/env python3
"""Prints the text settings under a prefix whenever they change. Survives the loss of a node.

    redis-cli CONFIG SET change-stream changes change-stream-values yes
    examples/config_watch.py config/ http://127.0.0.1:12380 [URL ...]
    curl -XPUT http://127.0.0.1:12380/-/keys/config/color -d blue
"""

import http.client
import itertools
import json
import sys
import time
from typing import Any, Iterator
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import urlopen

TIMEOUT_S = 15  # three missed heartbeats


def get(node: str, **query: str) -> Any:
    return urlopen(f"{node}/-/keys?{urlencode(query)}", timeout=TIMEOUT_S)


def load(node: str, prefix: str) -> tuple[dict[str, str], str]:
    """Returns the settings and the first page's event ID, which covers changes during paging."""
    pages = [json.load(get(node, prefix=prefix, values="true"))]
    while "cursor" in pages[-1]:
        pages.append(json.load(get(node, prefix=prefix, values="true", cursor=pages[-1]["cursor"])))
    items = (item for page in pages for item in page["keys"] if "key" in item)  # not key_base64
    settings = {item["key"]: item.get("value") for item in items}
    return settings, pages[0].get("event_id", "0-0")


def events(node: str, prefix: str, after: str) -> Iterator[dict[str, str]]:
    fields: dict[str, str] = {}
    with get(node, prefix=prefix, watch="true", after=after) as response:
        for line in response:
            if line == b"\n":
                yield fields
                fields = {}
            elif line.endswith(b"\n"):
                name, _, fields[name] = line[:-1].decode().partition(": ")


def watch(prefix: str, nodes: list[str]) -> Iterator[dict[str, str]]:
    position = ""
    for node in itertools.cycle(nodes):
        try:
            if not position:
                settings, position = load(node, prefix)
                yield settings
            for event in events(node, prefix, position):
                position = event.get("id", position)
                change = json.loads(event.get("data", "{}"))
                if event.get("event") in ("flushdb", "swapdb"):
                    position = ""
                    break
                if "key" in change:
                    settings[change["key"]] = change.get("value")
                    if change["event"] != "set":
                        del settings[change["key"]]
                    yield settings
        except HTTPError as error:
            if error.code == 410:  # changes were missed
                position = ""
            elif error.code != 503:
                sys.exit(json.load(error)["message"])
        except (OSError, http.client.HTTPException) as error:
            print(f"{node}: {error}", file=sys.stderr)
        time.sleep(0.1)


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    for current in watch(sys.argv[1], sys.argv[2:]):
        print(json.dumps(current, sort_keys=True), flush=True)
