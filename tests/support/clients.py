"""Clients that are built on redis-py. A node is any object with a `port`."""

import redis

from servers import HOST, REPLY_TIMEOUT_S

# Newer versions of redis-py remove these from the message.
STRIPPED_CODES = {"TryAgainError": "TRYAGAIN ", "ClusterDownError": "CLUSTERDOWN "}


def address(node):
    return f"{HOST}:{node.port}"


def connect(node, timeout_s=REPLY_TIMEOUT_S, **options):
    """The library's own client, which converts replies and follows no redirects."""
    return redis.Redis(HOST, node.port, socket_timeout=timeout_s, **options)


def unconverted(node, **options):
    """Like `connect`, but replies are returned as they are."""
    client = connect(node, **options)
    client.response_callbacks.clear()
    return client


class Client:
    """One connection that returns replies unconverted and never repeats a command.

    A command is a line, or a sequence whose first element is split into words. An error reply is
    raised as redis.ResponseError, or returned as a str with `errors_as_text`.
    """

    def __init__(self, node, timeout_s=REPLY_TIMEOUT_S, errors_as_text=False, **options):
        kind = redis.SSLConnection if "ssl_cert_reqs" in options else redis.Connection
        self.connection = kind(host=HOST, port=node.port, socket_timeout=timeout_s, **options)
        self.errors_as_text = errors_as_text

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def __call__(self, *command):
        self.send(*command)
        return self.read()

    def close(self):
        self.connection.disconnect()

    def send(self, *command):
        self.send_all([command])

    def send_all(self, commands):
        """Reads no reply, and returns the client."""
        packed = self.connection.pack_commands(map(_words, commands))
        self.connection.send_packed_command(packed)
        return self

    def can_read(self):
        return self.connection.can_read()

    def read(self):
        try:
            return self.connection.read_response()
        except redis.ResponseError as error:
            if not self.errors_as_text:
                raise
            return STRIPPED_CODES.get(type(error).__name__, "") + str(error)

    def pipeline(self, *commands):
        self.send_all(commands)
        return [self.read() for _ in commands]

    def transaction(self, *commands):
        """Waits for each command's reply, and returns that of EXEC."""
        return [self.pipeline(command)[0] for command in transaction(*commands)][-1]


def _words(command):
    first, *rest = [command] if isinstance(command, str) else command
    return [*first.split(), *rest] if isinstance(first, str) else command


def transaction(*commands):
    return [("MULTI",), *commands, ("EXEC",)]


def pipeline(node, commands):
    """Returns the replies on a new connection, with errors as text."""
    with Client(node, errors_as_text=True) as client:
        return client.pipeline(*commands)


def run(node, *command):
    return pipeline(node, [command])[0]


def script(node, text):
    """Runs commands that are separated by semicolons."""
    return pipeline(node, text.split(";"))


def info(node, section="replication"):
    """The fields of INFO, with numbers and nested fields parsed."""
    return redis.Redis().response_callbacks["INFO"](run(node, "INFO", section))


def alarm(node, name):
    """The text of the alarm, which is empty unless it is raised."""
    return str(info(node, "raft").get(f"raft_alarm_{name}", ""))
