"""Requests to a node's HTTP port. An underscore in a header's name stands for a hyphen."""

import base64
import contextlib
import http.client
import urllib.request

from servers import HOST, REPLY_TIMEOUT_S
from support.waiting import PATIENCE_S


def basic(login):
    """The Authorization header for "user:password", given as str or bytes."""
    data = login.encode() if isinstance(login, str) else login
    return "Basic " + base64.b64encode(data).decode()


@contextlib.contextmanager
def requested(node, target, method="GET", body=None, timeout_s=REPLY_TIMEOUT_S, **headers):
    """Yields the response, whatever its status, with its body unread."""
    with contextlib.closing(http.client.HTTPConnection(HOST, node.http_port, timeout_s)) as link:
        link.request(method, target, body,
                     {name.replace("_", "-"): value for name, value in headers.items()})
        with link.getresponse() as response:
            yield response


def request(node, target, *args, **options):
    """Returns the status, the text and the headers."""
    with requested(node, target, *args, **options) as response:
        return response.status, response.read().decode(), response.headers


def http_status(node, target, *args, **options):
    with requested(node, target, *args, **options) as response:
        return response.status


def readiness(node):
    return http_status(node, "/-/ready", timeout_s=PATIENCE_S)


def page(node, path):
    """The text of a page. A status that reports an error raises HTTPError."""
    with urllib.request.urlopen(f"http://{HOST}:{node.http_port}{path}") as response:
        return response.read().decode()
