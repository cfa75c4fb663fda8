"""The log says who was refused and who changed what, without secrets and at a bounded rate."""

import re
import unittest

import redis

import servers
from support.cases import ServersCase
from support.clients import pipeline, run, script
from support.waiting import until
from support.web import basic, page, requested

BURST = 1000


class AuditCase(ServersCase):
    def setUp(self):
        super().setUp()
        (self.node,) = self.servers.metastore(1)

    def log(self):
        return self.node.log_tail(100_000)

    def events(self):
        """The users and events so far. The log keeps its order, so a last event marks the end."""
        mark = f"mark{len(self.log())}"
        run(self.node, "ACL", "DELUSER", mark)
        until(lambda: mark in self.log())
        found = re.findall(r'audit: user "(.*?)" at 127\.0\.0\.1:\d+ (.*)', self.log())
        return [event for event in found if '"mark' not in event[1]]

    def request(self, method, path, credentials=None):
        headers = {"Authorization": basic(credentials)} if credentials else {}
        body = "v" if method == "PUT" else None
        return self.enterContext(requested(self.node, path, method, body, **headers)).status


class AuditTest(AuditCase):
    def test_a_flush_is_recorded_on_every_route(self):
        script(self.node, "SET k v;GET k;flushall;SELECT 2;MULTI;FLUSHDB;EXEC;MULTI;FLUSHDB;"
               "DISCARD;SELECT 0;ONCE token FLUSHDB SYNC;SCRIPT FLUSH;CONFIG GET port")
        run(self.node, "EVAL", "redis.call('GET', 'k') redis.call('FLUSHALL', 'ASYNC')", 0)
        self.assertEqual([event for _, event in self.events()], [
            'sent "flushall"', 'sent "FLUSHDB" in database 2', 'sent "FLUSHDB" "SYNC"',
            'sent "SCRIPT" "FLUSH"', 'sent "FLUSHALL" "ASYNC"'])

    def test_a_script_cannot_hide_a_flush_behind_other_events(self):
        listener = self.enterContext(redis.Redis(servers.HOST, self.node.port).pubsub())
        listener.subscribe("c")
        listener.get_message(timeout=60)
        run(self.node, "EVAL", "for i = 1, 34 do redis.call('PUBLISH', 'c', ('x'):rep(2^20)) end "
            "for i = 1, 2000 do redis.pcall('FLUSHALL', 'wrong') end redis.call('FLUSHALL')", 0)
        self.assertEqual(self.events(), [("default", 'sent "FLUSHALL"')])

    def test_changes_name_their_user_and_no_secret_even_if_mistyped(self):
        script(self.node, "ACL SETUSER boss on >hush1 ~* +@all;AUTH boss hush1;"
               "ACL SETUSER app hush2;ACL SETUSER app (>hush3);MULTI;ACL SETUSER app >hush4;EXEC;"
               "CONFIG SET masterauth hush5 timeout 7;CONFIG SET requirepas hush6;"
               "CONFIG SET masterauth two hush7 hush8;REPLICAOF no one hush9;RAFT REMOVE 9;"
               "ACL SETUSER >hushA on;CONFIG SET join http://u:hushB@127.0.0.1:x")
        run(self.node, "ACL", "DELUSER", "a\nb")
        events = self.events()
        self.assertNotIn("hush", self.log())
        for event in (("default", 'sent "ACL" "SETUSER" "boss" "on" (redacted) "~*" "+@all"'),
                      ("boss", 'sent "ACL" "SETUSER" "app" (redacted)'),
                      ("boss", 'sent "CONFIG" "SET" "masterauth" (redacted) "timeout" "7"'),
                      ("boss", 'sent "RAFT" "REMOVE" "9"'),
                      ("default", r'sent "ACL" "DELUSER" "a\nb"')):
            self.assertIn(event, events)

    def test_refusals_of_both_protocols_are_recorded(self):
        run(self.node, "ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+get", "+eval")
        script(self.node, "AUTH app hush;AUTH hush pw;AUTH app pw;GET other;FLUSHALL;"
               "EVAL redis.call('DEL','app:1') 0")
        for method, path, credentials, status in (
                ("PUT", "/k", b"app:hush", 401), ("GET", "/k", b"hush:", 401),
                ("GET", "/k", b"app:pw", 403), ("GET", "/-/metrics", b"app:pw", 403),
                ("GET", "/-/keys/k?watch", b"app:pw", 403)):
            self.assertEqual(self.request(method, path, credentials), status)
        self.request("DELETE", "/-/members/9")
        failed = [("app", "failed to log in"), ("(unknown)", "failed to log in")]
        denied = [("app", "was denied the " + what) for what in (
            'key "other"', 'command "flushall"', 'command "del"', 'key "k"', 'command "info"',
            'watch of "k"')]
        self.assertEqual(self.events()[1:], [*failed, *denied[:3], *failed, *denied[3:],
                                             ("default", "asked over HTTP to remove node 9")])

    def test_a_flood_is_counted_and_hides_no_other_event(self):
        pipeline(self.node, [("AUTH", "default2", "wrong")] * (5 * BURST) + [("FLUSHALL",)])
        events = self.events()
        self.assertEqual(events[-1], ("default", 'sent "FLUSHALL"'))
        seconds = int(re.search(rb"uptime_in_seconds:(\d+)", run(self.node, "INFO"))[1])
        self.assertLessEqual(len(events) - 1, BURST + seconds + 1)
        until(lambda: sum(map(int, re.findall(r"omitted (\d+) events of the kind 'failed login'",
                                              self.log()))) == 5 * BURST - (len(events) - 1))


class HttpMetricsTest(AuditCase):
    def test_responses_are_counted_by_status_and_timed(self):
        for method, path in (("PUT", "/k"), ("GET", "/none"), ("GET", "/none"), ("PATCH", "/k")):
            self.request(method, path)
        metrics = page(self.node, "/-/metrics")
        self.assertEqual(
            {code: count for code, count in re.findall(
                r'metastore_http_responses_total{code="(\d+)"} (\d+)', metrics) if count != "0"},
            {"204": "1", "404": "2", "405": "1"})
        self.assertIn('metastore_http_request_duration_seconds_bucket{le="+Inf"} 4\n', metrics)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main(verbosity=2)
