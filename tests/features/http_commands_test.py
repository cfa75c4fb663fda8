"""POST /-/commands on real nodes."""

import base64
import concurrent.futures
import contextlib
import http.client
import json
import unittest

from servers import HOST
from support.cases import ServersCase
from support.clients import connect
from support.shards import SLOTS, Sharded, slot_of, tag_in
from support.waiting import by_role, until
from support.web import basic, requested

ON = ["--http-commands", "yes"]
PIPELINE, TRANSACTION = "/pipeline", "/multi-exec"


def post(node, body, route="", **headers):
    data = body if isinstance(body, bytes) else json.dumps(body).encode()
    with requested(node, "/-/commands" + route, "POST", data, timeout_s=120, **headers) as response:
        return response.status, json.loads(response.read())


def ok(*results):
    return 200, [{"result": result} for result in results]


def one(result):
    return 200, {"result": result}


@contextlib.contextmanager
def left_open(node, command):
    with contextlib.closing(http.client.HTTPConnection(HOST, node.http_port, 120)) as link:
        link.request("POST", "/-/commands", json.dumps(command))
        yield link


def await_blocked(client, count):
    until(lambda: client.info("clients")["blocked_clients"] == count)


class CommandsCase(ServersCase):
    def start(self, *extra):
        (self.node,) = self.servers.metastore(extra=[*ON, *extra])
        self.client = connect(self.node)

    def assert_refused(self, response, status, text):
        self.assertEqual(response[0], status, response)
        self.assertIn(text, response[1]["error"])

    def in_background(self, *args, **headers):
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))
        return pool.submit(post, *args, **headers)


class FormatTest(CommandsCase):
    def test_values_keep_their_digits_and_bytes(self):
        self.start()
        node = self.node
        self.assertEqual(post(node, ["INCRBY", "n", 2**63 - 1]), one(2**63 - 1))
        self.assertEqual(post(node, b'["ECHO", 0.10000000000000000001]', "/"),
                         one("0.10000000000000000001"))
        text = '\0"\\\n\u00e9\U0001f600'
        self.assertEqual(post(node, ["ECHO", text]), one(text))
        self.client.set("bytes", b"\xff\0")
        self.assertEqual(
            post(node, [["SET", "k", "OK"], ["MGET", "k", "bytes"]], PIPELINE,
                 Upstash_Encoding="base64"),
            ok("OK", [base64.b64encode(value).decode() for value in (b"OK", b"\xff\0")]))
        script = "#!lua flags=allow-key-locking\nreturn {1, {}, {{'a'}}}"
        self.assertEqual(post(node, ["EVAL", script, 0]), one([1, [], [["a"]]]))

    def test_a_bad_argument_fails_only_its_command_of_a_pipeline(self):
        self.start()
        for count, argument in enumerate((b"null", b"[]", b'[1, [{"a": ["b"]}]]', b'{"a": 1}',
                                          b"1e999", b"-" + b"9" * 400, b"0.1e400", b"-0e999",
                                          b"[" * 200 + b"]" * 200,
                                          b'{"]": [' * 9999 + b"1e999" + b"]}" * 9999)):
            body = b'[["INCR", "n"], ["SET", "k", %s, "NX"], ["INCR", "n"]]' % argument
            status, (first, bad, last) = post(self.node, body, PIPELINE)
            self.assertEqual((status, [first, last]), ok(2 * count + 1, 2 * count + 2))
            self.assertIn("an argument must be", bad["error"])
        self.assertEqual(self.client.keys(), [b"n"])

    def test_bad_commands_leave_a_large_number_of_another_command_alone(self):
        self.start()
        body = b'[[], ["ECHO", 1e400], ["ECHO", 1.5e308], [], ["ECHO", "[1e400"]]'
        status, results = post(self.node, body, PIPELINE)
        self.assertEqual((status, [each.get("result") for each in results]),
                         (200, [None, None, "1.5e308", None, "[1e400"]))

    def test_half_of_a_surrogate_pair_fails_its_command(self):
        self.start()
        for half in "\ud83d", 'a"\ude00b', "\ud83d\ud83d\ude00\ude00":
            write = ["SET", "k", half]
            status, (bad, good) = post(self.node, [write, ["ECHO", "\\ud83d\U0001f600"]], PIPELINE)
            self.assertEqual((status, good), one("\\ud83d\U0001f600"))
            self.assertIn("surrogate", bad["error"])
            self.assert_refused(post(self.node, write), 400, "surrogate")
            self.assert_refused(post(self.node, [["INCR", "n"], write], TRANSACTION), 400,
                                "surrogate")
        self.assertEqual(self.client.keys(), [])

    def test_a_binary_result_fails_only_its_command_and_is_not_lost(self):
        self.start()
        self.client.rpush("jobs", *[b"\xff\0", b"text"] * 3)
        response = post(self.node, ["LPOP", "jobs", 2])
        self.assert_refused(response, 400, "Upstash-Encoding: base64")
        failed = response[1]
        self.assertRegex(failed["error"], "^NOTUTF8 the command ran")
        self.assertEqual(failed["result_base64"], ["/wA=", "dGV4dA=="])
        for route, left in (PIPELINE, 2), (TRANSACTION, 0):
            commands = [["PING"], ["LPOP", "jobs", 2], ["LLEN", "jobs"]]
            self.assertEqual(post(self.node, commands, route),
                             (200, [{"result": "PONG"}, failed, {"result": left}]))
        self.assert_refused(post(self.node, ["EVAL", r"return {ok='\255'}", 0]), 400, "NOTUTF8")
        self.assert_refused(post(self.node, ["EVAL", r"return {err='E \255'}", 0]), 400, r"E \xff")

    def test_a_body_must_be_utf_8(self):
        self.start()
        body = '[["INCR", "n"], ["SET", "city", "Z\u00fcrich"]]'
        for route in PIPELINE, TRANSACTION:
            for encoding in "cp1252", "utf-16", "utf-16-le", "utf-16-be":
                self.assert_refused(post(self.node, body.encode(encoding), route), 400, "UTF-8")
        self.assert_refused(post(self.node, b'["SET", "k", "\xed\xa0\xbd"]'), 400, "UTF-8")
        self.assertEqual(self.client.keys(), [])
        self.assertEqual(post(self.node, body.encode("utf-8-sig"), PIPELINE), ok(1, "OK"))
        self.assertEqual(self.client.get("city").decode(), "Z\u00fcrich")

    def test_base64_covers_a_status_within_an_array(self):
        self.start()
        script = "return {redis.call('SET', KEYS[1], 'v')}"
        self.assertEqual(post(self.node, ["EVAL", script, 1, "k"], Upstash_Encoding="base64"),
                         one(["T0s="]))

    def test_administrative_commands_are_refused_in_scripts_too_and_logged(self):
        self.start()
        self.client.set("foo", "kept")
        script = ["EVAL", "return redis.call(unpack(ARGV))", 0, "CLUSTER", "FLUSHSLOT", 12182]
        self.assert_refused(post(self.node, ["CONFIG", "SET", "requirepass", "hush"]), 400, "admin")
        self.assert_refused(post(self.node, script), 400, "administrative")
        self.assert_refused(post(self.node, script, Idempotency_Key="t"), 400, "administrative")
        for route in PIPELINE, TRANSACTION:
            self.assertIn("administrative", post(self.node, [script], route)[1][0]["error"])
        self.assertEqual(self.client.get("foo"), b"kept")
        until(lambda: "cluster|flushslot" in self.node.output.read_text())
        self.assertRegex(self.node.output.read_text(), r"config\|set")
        self.assertNotIn("hush", self.node.output.read_text())
        self.assertEqual(self.client.execute_command(*script), b"OK")

    def test_a_malformed_request_runs_nothing(self):
        self.start()
        write = b'["INCR", "n"]'
        for tail, text in ((b", [", "not valid JSON"), (b", 1]", "an array"),
                           (b"]\0", "not valid JSON"),
                           (b", " + b"[" * 100_000, "an argument"),
                           (b',["PING"]' * 10_000 + b"]", "over 10000 commands"),
                           (b',["DEL"' + b",1" * 2**20 + b"]]", "over 1048576 arguments")):
            for route in PIPELINE, TRANSACTION:
                self.assert_refused(post(self.node, b"[" + write + tail, route), 400, text)
        self.assert_refused(post(self.node, [["INCR", "n"], ["GET", None]], TRANSACTION), 400,
                            "an argument")
        self.assert_refused(post(self.node, [["INCR", "n"], []], TRANSACTION), 400, "empty")
        self.assert_refused(post(self.node, [], PIPELINE), 400, "empty")
        for route in "/incr/n", "?_token=secret":
            self.assert_refused(post(self.node, write, route), 400, "belongs in the body")
        self.assert_refused(post(self.node, [["INCR", "n"]], PIPELINE, Idempotency_Key="t"), 400,
                            "Idempotency-Key")
        self.assert_refused(post(self.node, [["INCR", "n"], ["GET"]], TRANSACTION), 400,
                            "wrong number")
        self.assertEqual(self.client.dbsize(), 0)

    def test_a_pipeline_shares_commits_and_goes_on_after_an_error(self):
        self.start()
        before = self.client.info("raft")["raft_commit_index"]
        self.assertEqual(post(self.node, [["INCR", "n"]] * 100, PIPELINE), ok(*range(1, 101)))
        self.assertLess(self.client.info("raft")["raft_commit_index"] - before, 10)
        self.assertEqual(self.client.info("commandstats")["cmdstat_incr"]["calls"], 100)
        status, results = post(self.node, [["LPOP", "n"], ["SELECT", 1], ["BLPOP", "l", 0],
                                           ["NONE"], ["GET", "n"]], PIPELINE)
        self.assertEqual((status, results[-1]), one("100"))
        for result, text in zip(results, ("WRONGTYPE", "database 0", "of its own", "unknown")):
            self.assertIn(text, result["error"])

    def test_a_response_is_bounded_and_says_whether_it_wrote(self):
        self.start("--node-memory", "1gb")
        self.client.set("large", "x" * 2**20)
        reads = [["GET", "large"]] * 2000
        self.assert_refused(post(self.node, reads, PIPELINE), 413, "nothing was written")
        self.assert_refused(post(self.node, [["INCR", "n"], *reads], PIPELINE), 413,
                            "UNKNOWNOUTCOME")
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            for response in pool.map(lambda _: post(self.node, reads[:6], PIPELINE), range(12)):
                self.assertTrue(response == ok(*["x" * 2**20] * 6), response[0])

    def test_a_token_makes_a_request_run_once_on_any_node(self):
        for node in self.servers.metastore(3, extra=ON):
            self.assertEqual(post(node, ["INCR", "a"], Idempotency_Key="a"), one(1))
            self.assertEqual(post(node, [["INCR", "b"], ["GET", "b"]], TRANSACTION,
                                  Idempotency_Key="b"), ok(1, "1"))
            self.assertEqual(post(node, ["GET", "a"], Idempotency_Key="read"), one("1"))
            self.assert_refused(post(node, ["INCR", "b"], Idempotency_Key="a"), 422, "ONCEMISMATCH")

    def test_reads_follow_the_nodes_consistency(self):
        node, *others = self.servers.metastore(3, extra=[*ON, "--read-consistency", "local"])
        self.assertEqual(post(node, ["SET", "k", "v"]), one("OK"))
        for other in others:
            self.servers.kill(other)
        self.assertEqual(post(node, ["GET", "k"]), one("v"))


class AccessTest(CommandsCase):
    def test_it_is_on_unless_it_is_turned_off(self):
        (node,) = self.servers.metastore()
        self.assertEqual(post(node, ["PING"]), one("PONG"))
        connect(node).config_set("http-commands", "no")
        self.assert_refused(post(node, ["PING"]), 404, "http-commands yes")

    def test_other_sites_and_hosts_are_refused(self):
        self.start("--http-allowed-hosts", HOST)
        for content_type in "text/plain", "application/json", "multipart/form-data":
            for header in {"Origin": "https://other.example"}, {"Host": "other.example"}:
                self.assertEqual(
                    post(self.node, ["INCR", "n"], Content_Type=content_type, **header)[0], 403)
        self.assertEqual(self.client.dbsize(), 0)

    def test_users_have_their_own_permissions_and_no_password_is_logged(self):
        self.start("--log-level", "debug")
        self.client.execute_command("ACL", "SETUSER", "app", "on", ">s3cret", "+get", "+set", "~a*")
        self.client.execute_command("ACL", "SETUSER", "default", "resetpass", ">r00t:pw")
        node, app = self.node, {"Authorization": "Bearer app:s3cret"}
        for login in "Bearer r00t:pw", basic(":r00t:pw"), basic("app:s3cret"), *app.values():
            self.assertEqual(post(node, ["SET", "a", 1], Authorization=login), one("OK"))
        for login in "", "Bearer ", "Bearer s3cret", "Bearer app:r00t:pw", "Bearer s3cret:x":
            self.assertEqual(post(node, ["SET", "a", 2], Authorization=login)[0], 401)
        for command in ["GET", "b"], ["EXISTS", "a"], ["INCR", "a"]:
            self.assert_refused(post(node, command, **app), 400, "NOPERM")
        self.assert_refused(post(node, [["SET", "a", 3]], TRANSACTION, **app), 400, "NOPERM")
        self.assertEqual(post(node, ["GET", "a"], **app), one("1"))
        admin = connect(node, password="r00t:pw")
        self.assertIn("b", [entry["object"] for entry in admin.acl_log()])
        log = node.log_tail(100_000)
        self.assertRegex(log, 'audit: user "app" at .* was denied the key')
        self.assertNotRegex(log + str(admin.acl_log()), "s3cret|r00t")

    def test_no_command_of_the_table_administers_or_keeps_a_connection(self):
        self.start()
        names = {name for category in ("admin", "transaction")
                 for name in self.client.acl_cat(category)}
        names |= {"subscribe", "psubscribe", "ssubscribe", "select", "auth", "hello", "reset",
                  "client|reply", "client|tracking", "wait", "waitaof", "readonly", "quit"}
        self.assertGreater(len(names), 50)
        for name in names:
            command = [*name.split("|"), "0"]
            for form, route in ((command, ""), ([command], TRANSACTION),
                                (["ONCE", "t", *command], "")):
                self.assert_refused(post(self.node, form, route), 400, "; use ")
            self.assertIn("; use ", post(self.node, [command], PIPELINE)[1][0]["error"])


class LongPollTest(CommandsCase):
    def test_a_client_that_has_left_takes_nothing(self):
        leader, follower, _ = by_role(self.servers.metastore(3, extra=ON))
        client = connect(follower)
        with left_open(follower, ["BLPOP", "jobs", 0]):
            await_blocked(client, 1)
            waiter = self.in_background(follower, ["BLPOP", "jobs", 0])
            await_blocked(client, 2)
        await_blocked(client, 1)
        self.assertEqual(post(leader, ["RPUSH", "jobs", "a", "b"]), one(2))
        self.assertEqual(waiter.result(), one(["jobs", "a"]))
        self.assertEqual(client.lrange("jobs", 0, -1), [b"b"])
        self.assertEqual(post(follower, ["BLPOP", "none", 0.05]), one(None))

    def test_further_input_ends_a_wait_because_it_would_hide_a_close(self):
        self.start()
        with left_open(self.node, ["BLPOP", "jobs", 0]) as link:
            await_blocked(self.client, 1)
            link.sock.sendall(b"\r\n")
            self.assertEqual(json.load(link.getresponse()), {"result": None})
        self.assert_refused(post(self.node, ["BLPOP", "k" * 20_000, 0]), 413, "16 KB")

    def test_a_killed_wait_takes_nothing(self):
        self.start()
        self.client.execute_command("ACL", "SETUSER", "app", "on", ">pw", "+@all", "~*")
        for key, end in ("a", ("CLIENT", "KILL", "USER", "app")), ("b", ("ACL", "DELUSER", "app")):
            waiter = self.in_background(self.node, ["BLPOP", key, 0], Authorization="Bearer app:pw")
            await_blocked(self.client, 1)
            self.assertEqual(self.client.execute_command(*end), 1)
            self.client.rpush(key, "job")
            self.assertIn(waiter.result()[0], (401, 503))
            self.assertEqual(self.client.llen(key), 1)

    def test_a_lock_is_awaited_and_a_stop_ends_the_wait(self):
        self.start()
        first = post(self.node, ["LOCK", "ACQUIRE", "l", "a", 600_000])[1]["result"]
        waiter = self.in_background(self.node, ["LOCK", "ACQUIRE", "l", "b", 600_000, "WAIT", 0])
        await_blocked(self.client, 1)
        post(self.node, ["LOCK", "RELEASE", "l", "a"])
        self.assertGreater(waiter.result()[1]["result"], first)
        waiter = self.in_background(self.node, ["BLPOP", "jobs", 0])
        await_blocked(self.client, 1)
        self.servers.stop([self.node])
        self.assert_refused(waiter.result(), 503, "was not applied")


class ShardTest(CommandsCase):
    def test_any_node_serves_the_keys_of_every_shard(self):
        cluster = Sharded(self.servers, extra=ON)
        cluster.move(SLOTS // 2, SLOTS - 1, 1)
        node, other = cluster.live(0), connect(cluster.live(1))
        near, far = (f"{{{tag_in(*slots)}}}" for slots in ((0, 99), (SLOTS - 99, SLOTS - 1)))
        self.assertEqual(post(node, [["INCR", key] for key in (far, near, far, near, far)],
                              PIPELINE), ok(1, 1, 2, 2, 3))
        for entry in node, cluster.live(1):
            self.assertEqual(post(entry, [["INCR", far], ["GET", far]], TRANSACTION,
                                  Idempotency_Key="t"), ok(4, "4"))
            self.assertEqual(post(entry, ["INCR", far], Idempotency_Key="u"), one(5))
        self.assert_refused(post(node, [["INCR", far], ["INCR", near]], TRANSACTION), 400,
                            "CROSSSLOT")
        self.assert_refused(post(node, ["LPOP", far]), 400, "WRONGTYPE")

        forged = "redis.call('incr', KEYS[1]) return {err = 'MOVED ' .. ARGV[1] .. ' x:1'}"
        for key in near + "runs", far + "runs":
            self.assertEqual(post(node, ["EVAL", forged, 1, key, slot_of(key)])[0], 400)
            self.assertEqual(post(node, ["GET", key]), one("1"))
        scattered = [["INCRBY", f"k{n % 50}", n % 50] for n in range(100)]
        self.assertEqual(post(node, scattered, PIPELINE), ok(*range(50), *range(0, 100, 2)))

        connect(node).execute_command("ACL", "SETUSER", "worker", "on", ">pw", "+blpop", "~*")
        until(lambda: "worker" in other.acl_users())
        self.assertEqual(post(node, ["BLPOP", far + "jobs", 0.05],
                              Authorization="Bearer worker:pw"), one(None))
        other.config_resetstat()
        waiter = self.in_background(node, ["BLPOP", far + "jobs", 0])
        until(lambda: "cmdstat_blpop" in other.info("commandstats"))
        other.rpush(far + "jobs", "a")
        self.assertEqual(waiter.result(), one([far + "jobs", "a"]))

        cluster.order(SLOTS - 200, SLOTS - 1, 0)
        count = 5
        for is_last in iter(cluster.is_settled, None):
            self.assertEqual(post(node, [["INCR", far]] * 2, PIPELINE), ok(count + 1, count + 2))
            count += 2
            if is_last:
                break


if __name__ == "__main__":
    unittest.main()
