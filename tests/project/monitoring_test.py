"""Metrics, INFO and `metaStore status` of real nodes, and the files in deploy/monitoring."""

import base64
import json
import os
import random
import re
import ssl
import subprocess
import time
import unittest
import urllib.error
import urllib.request

import redis
import servers
from support.cases import ServersCase
from support.programs import tool
from support.waiting import until
from support.web import request

MONITORING = servers.ROOT / "deploy" / "monitoring"
CERTIFICATE_METRIC = "tls_certificate_expiry_timestamp_seconds"


def get(node, path):
    return request(node, path, timeout_s=None)[:2]


def parse_metrics(text):
    return {name: float(value) for name, value in re.findall(r"^metastore_(\S+) (.*)", text, re.M)}


def metrics(node):
    return parse_metrics(get(node, "/-/metrics")[1])


def status(*arguments, password=""):
    return tool("status", *arguments, env={**os.environ, "REDISCLI_AUTH": password})


def connect(node):
    return redis.Redis(servers.HOST, node.port)


def documented_scrape_config():
    page = (servers.ROOT / "docs/operating/monitoring.md").read_text()
    return re.search(r"```yaml\n(rule_files:.*?)```", page, re.S)[1]


class NodesTest(ServersCase):
    def assert_status(self, result, exit_code, pattern):
        self.assertRegex(result[1], pattern)
        self.assertEqual(result[0], exit_code, result[1])


class MonitoringTest(NodesTest):
    def test_alerts_and_dashboard_use_only_metrics_that_exist(self):
        (node,) = self.servers.metastore()
        known = {*re.findall(r"metastore_(\w+)", get(node, "/-/metrics")[1]), CERTIFICATE_METRIC}
        for name in ("alerts.yml", "dashboard.json"):
            used = set(re.findall(r"metastore_(\w+)", (MONITORING / name).read_text()))
            self.assertEqual(used - known, set(), name)

    def test_refused_writes_and_connections_are_counted(self):
        (node,) = self.servers.metastore()
        client = connect(node)
        client.set("k", "v" * 1000)
        self.assertEqual(metrics(node)['commands_refused_total{error="OOM"}'], 0)
        client.config_set("maxmemory", 1)
        self.assertRaisesRegex(redis.ResponseError, "maxmemory", client.set, "l", "v")
        client.config_set("maxclients", 1)
        self.assertRaises(redis.ConnectionError, connect(node).ping)
        client.config_set("maxclients", 100)
        values = metrics(node)
        self.assertEqual(values['commands_refused_total{error="OOM"}'], 1)
        self.assertGreater(values["connections_rejected_total"], 0)

    def test_the_documented_scrape_works_with_a_password(self):
        (node,) = self.servers.metastore()
        connect(node).config_set("requirepass", "secret")
        job = dict(re.findall(r"(\w+): (\S+)", documented_scrape_config()))
        self.assertIn("password_file", job)
        self.assertEqual(get(node, job["metrics_path"])[0], 401)
        credentials = base64.b64encode(f"{job['username']}:secret".encode()).decode()
        request = urllib.request.Request(
            f"http://{servers.HOST}:{node.http_port}{job['metrics_path']}",
            headers={"Authorization": "Basic " + credentials})
        with urllib.request.urlopen(request) as response:
            self.assertIn("raft_leader_id", parse_metrics(response.read().decode()))

    def test_changes_keys_and_backups_are_counted(self):
        (node,) = self.servers.metastore()
        client = connect(node)
        self.assertEqual(metrics(node)["last_backup_timestamp_seconds"], 0)
        client.save()
        self.assertEqual(client.info()["rdb_changes_since_last_save"], 0)
        client.pipeline().set("a", 1, ex=1000).set("b", 1).delete("absent").execute()
        client.dbsize()  # INFO waits only briefly for answered writes to become visible
        self.assertEqual(client.info()["rdb_changes_since_last_save"], 2)
        self.assertAlmostEqual(client.info()["db0"]["avg_ttl"], 950_000, delta=50_000)
        values = metrics(node)
        self.assertEqual((values['keys{db="0"}'], values['expiring_keys{db="0"}']), (2, 1))
        for name in ("raft_log_fsync_seconds_sum", "resident_memory_bytes", "disk_free_bytes"):
            self.assertGreater(values[name], 0, name)
        self.servers.stop([node])
        os.utime(node.data / "backup" / "db" / "CURRENT", (1234, 1234))
        node = self.servers.restart(node)
        until(lambda: metrics(node)["last_backup_timestamp_seconds"] == 1234)

    def test_caches_are_resized_at_run_time(self):
        (node,) = self.servers.metastore()
        client = connect(node)
        values = random.Random(1)
        data = {b"%d" % i: values.randbytes(200) for i in range(15_000)}
        client.mset(data)
        client.hset("hash", mapping=data)
        client.save()

        def usage_after_reading(size):
            client.config_set("record-cache", size, "page-cache", size, "block-cache", size)
            self.assertTrue(client.mget(data) == client.hmget("hash", data) == [*data.values()])
            stats = client.memory_stats()
            return [stats[f"engine.{name}-cache"] for name in ("record", "page", "block")]

        self.assertLess(max(usage_after_reading("1mb")), 2 << 20)
        self.assertGreater(min(usage_after_reading("64mb")), 2 << 20)
        with self.assertRaisesRegex(redis.ResponseError, "'page-cache'.* smaller size"):
            client.config_set("page-cache", "100%")
        with self.assertRaisesRegex(redis.ResponseError, "smaller size"):
            client.config_set("page-cache", 2**63 - 1, "block-cache", 2**63 - 1)
        after = metrics(node)
        self.assertEqual(after['cache_capacity_bytes{cache="page"}'], 64 << 20)
        for prefix in ("rocksdb_block_cache_hits", "page_cache_hits", "rocksdb_files"):
            self.assertTrue(any(after[name] for name in after if name.startswith(prefix)), prefix)

    def test_an_outage_and_a_snapshot_are_visible(self):
        nodes = self.servers.metastore(3, extra=[
            "--log-retain", "0", "--log-flush", "1mb", "--snapshot-rate", "1kb",
            "--request-timeout", "2000"])
        self.servers.stop([nodes[2]])
        first, clients = nodes[0], list(map(connect, nodes))
        until(lambda: metrics(first)['raft_peer_up{peer="3"}'] == 0)
        until(lambda: get(first, "/-/ready")[0] == 200)
        self.assert_status(status("--port", first.http_port), 1, "No contact with node 3")
        stopped_at = clients[0].info()["raft_log_last"]
        values = random.Random(1)

        def write_and_check_compaction():
            clients[0].set(values.random(), values.randbytes(200_000))
            return all(client.info()["raft_log_first"] > stopped_at + 1 for client in clients[:2])

        until(write_and_check_compaction)
        nodes[2] = self.servers.restart(nodes[2])
        until(lambda: clients[2].info().get("master_sync_read_bytes", 0) > 0)
        info = clients[2].info()
        self.assertEqual(info["master_sync_in_progress"], 1)
        self.assertGreater(info["master_sync_left_bytes"], 0)
        self.assertEqual(get(nodes[2], "/-/ready")[0], 503)
        self.assertRegex(status("--port", nodes[2].http_port)[1], r"From node \d +receiving")
        leader = nodes[info["raft_leader"] - 1]
        until(lambda: metrics(leader).get('raft_peer_lag_entries{peer="3"}', 0) > 0)
        self.assertEqual(metrics(leader)['raft_snapshot_size_bytes{peer="3",direction="out"}'],
                         info["master_sync_total_bytes"])

        # At the initial rate, the next chunk would be minutes away.
        for client in clients[:2]:
            client.config_set("snapshot-rate", 0)
        until(lambda: clients[2].info()["raft_snapshots_installed"] > 0)
        until(lambda: clients[2].info()["master_sync_in_progress"] == 0)
        until(lambda: clients[2].info()["loading"] == 0)
        until(lambda: status("--port", first.http_port)[0] == 0)

        failed = clients[0].info()["raft_proposals_failed"]  # a slow start can cause some
        for node in nodes[1:]:
            self.servers.kill(node)
        self.assertRaises(redis.RedisError, clients[0].set, "k", "v")
        self.assertEqual(clients[0].info()["raft_proposals_failed"], failed + 1)
        until(lambda: 'alarm{name="no_leader"}' in metrics(first))
        self.assertEqual(get(first, "/-/ready"), (503, "not ready: no leader\n"))
        self.assertEqual(get(first, "/-/live")[0], 200)

    def test_status_needs_info_and_shows_arguments_only_with_slowlog(self):
        (node,) = self.servers.metastore(extra=["--slowlog-log-slower-than", "0"])
        client = connect(node)
        client.execute_command("ACL SETUSER watcher on >w +info")
        client.execute_command("ACL SETUSER reader on >r +get")
        client.set(b'private"\\\x1b\xff', "v")
        shown = r'SET private"\\x1b\xff v'
        tables = json.loads(get(node, "/-/status.json")[1])["tables"]
        self.assertEqual(tables[-1]["rows"][0][-1]["text"], shown)
        client.config_set("requirepass", "p")
        for path in ("/-/status", "/-/status.json", "/-/status.txt"):
            self.assertEqual(get(node, path)[0], 401)
        url = f"http://{servers.HOST}:{node.http_port}"
        password_file = self.servers.directory / "password"
        password_file.write_text("p\r\n")
        self.assert_status(status(url, "--password-file", password_file), 0, re.escape(shown))
        self.assert_status(status("--url", url.replace("//", "//:p@")), 0, re.escape(shown))
        self.assert_status(status(url), 2, "password is missing or wrong")
        self.assert_status(status(url, "--user", "reader", password="r"), 2, "no permissions")
        restricted = status(url, "--user", "watcher", password="w")
        self.assert_status(restricted, 0, r"SET \(details need")
        self.assertNotIn("private", restricted[1])
        self.assert_status(status("--port", node.port), 2, "use the node's HTTP port")
        self.assert_status(status(url, "--user"), 2, "--user needs a value")
        self.servers.stop([node])
        self.assert_status(status(url), 2, "cannot connect .*Connection refused")

    def test_status_over_tls_warns_until_the_certificate_is_renewed(self):
        certificate, key = (str(self.servers.directory / name) for name in ("crt", "key"))

        def issue(days):
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-days",
                            str(days), "-subj", "/CN=node", "-keyout", key, "-out", certificate,
                            "-addext", f"subjectAltName=IP:{servers.HOST}"],
                           check=True, capture_output=True)

        issue(3)
        (node,) = self.servers.metastore(extra=[
            "--tls-http", "yes", "--tls-cert-file", certificate, "--tls-key-file", key,
            "--tls-ca-cert-file", certificate])
        url = f"https://{servers.HOST}:{node.http_port}"
        flags = ["--cacert", certificate, "--cert", certificate, "--key", key]
        self.assert_status(status(url, *flags), 1, "expires in 7[12] h")
        self.assert_status(status(url), 2, "self-signed certificate; check the CA")
        by_name = f"localhost:{node.http_port}"
        self.assert_status(status(by_name, *flags), 2, "hostname mismatch")
        self.assert_status(status(by_name, *flags, "--sni", servers.HOST), 1, "expires in")
        self.assert_status(status(url, *flags[:2]), 2, "requires a client certificate")
        issue(90)
        connect(node).config_set("tls-cert-file", certificate)
        self.assert_status(status(url, *flags), 0, "Alarms: none")
        context = ssl.create_default_context(cafile=certificate)
        context.load_cert_chain(certificate, key)
        with urllib.request.urlopen(url + "/-/metrics", context=context) as response:
            expiry = parse_metrics(response.read().decode())[CERTIFICATE_METRIC]
        self.assertEqual(round((expiry - time.time()) / 86400), 90)

    def test_members_have_the_urls_of_their_https_ports(self):
        key, certificate = (str(self.servers.directory / name) for name in ("key", "certificate"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj",
                        "/CN=node", "-keyout", key, "-out", certificate, "-addext",
                        f"subjectAltName=IP:{servers.HOST}"], check=True, capture_output=True)
        nodes = self.servers.metastore(3, extra=[
            "--tls-http", "yes", "--tls-auth-clients", "no", "--tls-cert-file", certificate,
            "--tls-key-file", key, "--tls-ca-cert-file", certificate])
        own, *others = (f"https://{servers.HOST}:{node.http_port}" for node in nodes)
        context = ssl.create_default_context(cafile=certificate)

        def urls():
            with urllib.request.urlopen(own + "/-/status.json", context=context) as response:
                return [member.get("url") for member in json.load(response)["members"]]

        until(lambda: urls() == [None, *others])
        self.servers.kill(nodes[2])
        until(lambda: urls() == [None, others[0], None])


class PromtoolTest(NodesTest):
    def promtool(self, *arguments, text=""):
        result = subprocess.run(["promtool", *arguments], input=text, text=True,
                                capture_output=True)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)

    def test_metrics_are_well_formed(self):
        for node in self.servers.metastore(3):
            self.promtool("check", "metrics", text=get(node, "/-/metrics")[1])

    def test_dashboard_queries_are_valid(self):
        panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
        rules = [{"record": f"panel{panel['id']}:{target['refId']}",
                  "expr": target["expr"].replace("$__rate_interval", "1m")}
                 for panel in panels for target in panel.get("targets", [])]
        path = self.servers.directory / "rules.yml"
        path.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
        self.promtool("check", "rules", path)

    def test_the_documented_configuration_is_valid(self):
        path = self.servers.directory / "prometheus.yml"
        path.write_text(documented_scrape_config())
        self.promtool("check", "config", "--syntax-only", path)

    def test_every_alert_has_a_test(self):
        self.assertEqual(
            re.findall(r"alert: (\w+)", (MONITORING / "alerts.yml").read_text()),
            re.findall(r"alertname: (\w+)", (MONITORING / "alerts_test.yml").read_text()))


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main(defaultTest="MonitoringTest")
