"""The servers that metaStore is compared with. `make references` installs them."""

import os

from servers import redis_binary


def installed():
    """The path of each by name. Valkey is there only if VALKEY_SERVER is set."""
    valkey = os.environ.get("VALKEY_SERVER")
    return {"redis": redis_binary(), **({"valkey": os.path.abspath(valkey)} if valkey else {})}
