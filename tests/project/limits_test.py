"""The table in docs/using/limits.md must agree with the constants and option defaults in the code.

Each row has one source for each number in its Limit cell, in order, so a new row or number fails
until it is added here. Sizes are compared in bytes and times in seconds.
"""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
UNITS = {"KB": 1 << 10, "kb": 1 << 10, "MB": 1 << 20, "mb": 1 << 20, "GB": 1 << 30, "gb": 1 << 30,
         "million": 10**6, "billion": 10**9, "minutes": 60}
NUMBER = re.compile(r"(?<![\w.^-])(2\^)?(\d+(?:,\d{3})*(?:\.\d+)?) ?(%s)?\b" % "|".join(UNITS))
# The code has no constant for this number: it is an estimate, or no limit at all.
UNCHECKED = None


def numbers(text):
    text = re.sub(r"\]\([^)]*\)", "]", text)
    return [2**int(digits) if power else float(digits.replace(",", "")) * UNITS.get(unit, 1)
            for power, digits, unit in NUMBER.findall(text)]


def find(pattern, file):
    match = re.search(pattern, (ROOT / file).read_text(), re.M)
    assert match, f"{file} has nothing that matches {pattern}"
    return match


def evaluate(expression):
    """The value of a C++ expression of integers."""
    plain = re.sub(r"\w+\{(\d+)\}", r"\1", expression).replace("'", "")
    plain = plain.replace("kMegabyte", str(UNITS["MB"]))
    assert re.fullmatch(r"[\d <*/+()-]+", plain), f"cannot evaluate {expression}"
    return eval(plain)


def const(file, name):
    value = evaluate(find(rf"\b{name} = ([^;]+);", f"src/{file}")[1])
    return value / {"Ms": 10**3, "Ns": 10**9}.get(name[-2:], 1)


def defaults(name):
    """options.md is generated from the code, and `make test-all` checks that it is current."""
    return numbers(find(rf"^\| `{name}` \| `([^`]*)`", "docs/operating/options.md")[1])


def option(name):
    (value,) = defaults(name)
    return value


def auto(member):
    """The percentage of memory, and the cap, of an option whose default is `auto`."""
    match = find(rf"\{{&Settings::{member}, (\d+), ([^,}}]+)", "src/config/memory_total.cc")
    return int(match[1]), None if match[2] == "UINT64_MAX" else evaluate(match[2])


def sources():
    """Maps the start of each row's subject to the values of the numbers in its Limit cell."""
    string = const("commands/core/context.h", "kMaxStringBytes")
    total = "src/config/memory_total.cc"
    events = const("engine/core/events.h", "kMaxCommitEventBytes")
    find(r"kMaxTraceBytes = kMaxCommitEventBytes / 2;", "src/engine/core/events.h")

    def of(file, *names):
        return [const(file, name) for name in names]

    return {
        "Shards": of("machine/shards/shard_map.h", "kMaxShards"),
        "Slot moves waiting": of("machine/shards/shard_map.h", "kMaxOrders"),
        "Connections from a node": of("features/sharding/node/links/route.h", "kMaxConnections"),
        "`id`": of("config/settings.h", "kMaxMembers"),
        "Databases": [const("engine/core/view.h", "kDatabases"), UNCHECKED],
        "Logical size": [],
        "Free disk space": [option("disk-reserve")],
        "Wait [without": [option("request-timeout") / 1000],
        "Pipelined writes": of("replica/raft_driver.h", "least_window_bytes"),
        "Commands in flight": [auto("max_inflight_bytes")[1]],
        "Reads that follow": of("server/dispatch/batches.h", "kMaxReadsInLog"),
        "Memory for [reads": [],
        "Timed-out requests": of("replica/open_requests.h", "kMaxOverdueRequests"),
        "Writes waiting": of("server/node/held_writes.h", "kMaxHeldWrites", "kMaxHeldBytes"),
        "String": [string],
        "Argument |": [option("proto-max-bulk-len")],
        "Inline command": of("resp/parser.h", "kMaxInlineBytes"),
        "Arguments": [int(find(r"request_bytes / (\d+)", "src/resp/parser.h")[1]), UNCHECKED,
                      UNCHECKED, const("resp/parser.h", "kMaxArgs")],
        "Memory of a command": [evaluate(find(r"kMaxLargeCommandBytes = ([^;]+);", total)[1]) / 5],
        "Request of a write": [],
        "Result of DUMP": of("rdb/rdb.h", "kMaxPayloadBytes"),
        "RESTORE": [const("rdb/rdb.h", "kMaxRestoredBytes"), UNCHECKED, UNCHECKED],
        "[ONCE tokens]": [
            option("once-max-bytes"),
            const("features/coordination/state/token_store.h", "kMaxEntryTokenBytes")],
        "Size of a hash": of("types/hash.h", "kMaxOrderedFields", "kMaxOrderedFieldBytes"),
        "[JSON document]": of("features/json/limits.h", "kMaxDocumentBytes", "kMaxDepth"),
        "[Work of a JSON": of("features/json/limits.h", "kMaxSteps", "kMaxPathBytes",
                              "kMaxWrittenMatches", "kMaxReplyBytes"),
        "Vertices": of("commands/geo_commands.cc", "kMaxPolygonVertices"),
        "Concurrent [imports]": [
            const("features/migration/node/transfer_commands.cc", "kMaxImports"),
            const("types/core/loads.h", "kLoadTimeoutMs")],
        "ACL users": of("acl/user_store.h", "kMaxUsers", "kMaxUserNameBytes", "kMaxUserBytes",
                        "kMaxUsersBytes"),
        "Size of a filter": [const("features/bloom/shape.h", "kMaxFilterBytes"), UNCHECKED,
                             UNCHECKED, const("features/bloom/shape.h", "kMaxLayers")],
        "One layer": of("features/bloom/shape.h", "kMaxCapacity", "kMaxHashes"),
        "Expansion": of("features/bloom/shape.h", "kMaxExpansion"),
        "Bits that": of("features/bloom/bloom_commands.cc", "kBaseProbes", "kProbesPerItem",
                        "kMaxProbesPerCommand"),
        "Queued commands": of("server/session/open_transactions.h", "kMaxTransactionBytes"),
        "Removals": of("types/core/watch.h", "kMaxJournalRemovals"),
        "Script work": [option("script-steps")],
        "Time of a script": [option("script-timeout") / 1000],
        "Slow read-only": of("server/node/disk_readers.h", "kMaxScriptThreads"),
        "Commands [dropped": of("machine/verdicts/dropped_commands.h", "kMaxDroppedRanges"),
        "Script heap": [option("script-memory")],
        "A line of": of("script/redis_library.cc", "kMaxLogLineBytes"),
        "Scripts stored": of("types/script_store.h", "kMaxEvaluatedScripts"),
        "Compiled scripts": of("script/compiled_cache.h", "kMaxCompiledBytes"),
        "Clients": [option("maxclients")],
        "Unparsed input": [option("client-query-buffer-limit")],
        "Memory of all clients": [auto("client_memory_bytes")[1]],
        "Unread replies in memory": [auto("output_memory_bytes")[1]],
        "Unread replies on disk": [],
        "Concurrent streamed": of("server/dispatch/reply_streams.h", "kMaxStreams"),
        "Reading a streamed": [const("server/session/reply_queue.h", "kMaxReplyBytes") / 2,
                               *of("server/dispatch/reply_streams.h", "kStreamStallNs",
                                   "kContendedStallNs")],
        "TLS handshake": [const("net/tls.h", "kHandshakeTimeoutMs"),
                          const("net/http_connection.h", "kHttpHandshakeTimeoutMs")],
        "New TLS handshakes": of("net/tls.h", "kMaxHandshakesPerTurn"),
        "`tcp-keepalive`": of("base/os/sockets.cc", "kMaxIdleS"),
        "Unread messages": defaults("client-output-buffer-limit")[-3:],
        "Events awaiting": of("net/io_loop.h", "kMaxWaitingEventBytes"),
        "Keys read and": [events / 2],
        "Messages in one": [events],
        "Remembered": of("features/migration/state/standby/roster.cc", "kMaxExpected"),
        "Tracked keys": [option("tracking-table-max-keys")],
        "Headers |": of("net/http_parser.h", "kMaxHttpHeaderBytes"),
        "Headers in memory": [const("net/http_connection.h", "kMaxHttpBacklogBytes") / 4],
        "Body": [const("net/http_parser.h", "kMaxHttpBodyBytes"), UNCHECKED],
        "All bodies": of("config/memory_total.cc", "kMaxHttpBodyBytes"),
        "Pipelined requests": of("net/http_connection.h", "kMaxHttpBacklogBytes"),
        "Concurrent GETs": of("net/http_server.h", "kMaxHttpGets"),
        "Attempts of": of("net/http_exchange.h", "kMaxConditionalAttempts"),
        "Idle connection": of("net/http_connection.h", "kHttpIdleTimeoutMs"),
        "Request of [`/-/commands`]": of("features/http_commands/wire.h", "kMaxCommands",
                                         "kMaxArguments"),
        "Its body": of("config/memory_total.cc", "kMaxHttpBodyBytes"),
        "[Long polls]": [],
        "Page of a listing": [*of("net/keys/listing.h", "kMaxPageBytes", "kMaxExaminedKeys"),
                              const("types/core/key_query.cc", "kMaxSortedNames")],
        "[Preview]": of("net/keys/contents.h", "kMaxPreviewElements", "kMaxPreviewTextBytes"),
        "Page of an [opened key]": of("net/keys/contents.h", "kMaxOpenedElements",
                                      "kMaxOpenedTextBytes"),
        "Data loaded for a preview": of("net/keys/contents.h", "kMaxLoadedBytes"),
        "Key in a listing": of("net/keys/json.h", "kMaxJsonKeyBytes"),
        "Connections, without": of("net/io_loop.h", "http_connections"),
        "Watchers": [],
        "Unsent events": of("features/changes/node/watchers.h", "kWatchChunkBytes"),
    }


class LimitsTest(unittest.TestCase):
    def test_each_number_in_the_table_is_that_of_the_code(self):
        page = (ROOT / "docs/using/limits.md").read_text()
        rows = re.findall(r"^\| (?!\*\*|Subject )([^|]+\|) ([^|]+) \|", page, re.M)
        unused = sources()
        for subject, limit in rows:
            with self.subTest(subject):
                keys = [key for key in unused if subject.startswith(key)]
                self.assertEqual(len(keys), 1, "add the row to sources()")
                in_code, in_table = unused.pop(keys[0]), numbers(limit)
                self.assertEqual(len(in_table), len(in_code), limit)
                for written, actual in zip(in_table, in_code):
                    if actual is not UNCHECKED:
                        self.assertEqual(written, actual, limit)
        self.assertEqual(list(unused), [])


if __name__ == "__main__":
    unittest.main()
