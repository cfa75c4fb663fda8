"""Uses the status page in Chromium."""

import subprocess
import unittest
import urllib.request

import redis

import servers
from support.browser import KEY, PASSWORD, SCREENSHOTS, BrowserCase, add_examples
from support.programs import spawn
from support.shards import SLOTS, Sharded
from support.waiting import by_role

CLIENT_NAME = "<svg/onload=window.injected=1><b>name</b>"


class StatusPageTest(BrowserCase):
    def wait_for_samples(self, count):
        line = "document.querySelector('#throughput-plot polyline.write')"
        self.wait(lambda: self.evaluate(f"{line}?.points.length ?? 0") > count)

    def start_load(self, node, *command):
        spawn(self, ["redis-benchmark", "-h", servers.HOST, "-p", str(node.port), "-l", "-r",
                     "50000", *command], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def links(self):
        return self.evaluate("[...document.querySelectorAll('#members a')].map((a) => a.href)")

    def test_an_idle_leader_plots_the_load_of_a_follower(self):
        nodes = self.servers.metastore(3)
        idle, busy, _ = by_role(nodes)
        self.open_page(idle)
        self.start_load(busy, "-c", "2", "GET", "key")

        def shows_load():
            legend = dict(text.split(": ") for text in self.texts("#cluster-plot .legend span"))
            rate = legend.get(f"node {nodes.index(busy) + 1}", "–")
            return rate not in ("–", "0/s") and legend.get("total") == rate

        self.wait(shows_load)
        own = "#throughput-plot .legend span"
        self.wait(lambda: self.texts(own) == ["read: 0/s", "write: 0/s"])
        self.wait(lambda: len(self.texts("#cluster-plot polyline.total")) > 0)
        self.servers.kill(busy)
        self.wait_for_text("#cluster-plot .legend", "total: at least")

    def test_with_shards_the_plot_covers_one_and_the_key_browser_all(self):
        cluster = Sharded(self.servers, 2, 1)
        cluster.order(0, SLOTS // 2, 1)
        self.wait(cluster.is_settled)
        node = cluster.live(0)
        names = [f"listed:{i:02}" for i in range(30)]
        for name in names:
            url = f"http://{servers.HOST}:{node.http_port}/-/keys/{name}"
            urllib.request.urlopen(urllib.request.Request(url, b"v", method="PUT")).close()
        self.open_page(node)
        self.wait_for_text("#cluster-plot h2", "This shard's throughput")
        self.assertEqual([row[0] for row in self.search("listed:")], names)

    def test_members_link_to_their_pages(self):
        first, *others = self.servers.metastore(3)
        self.open_page(first)
        pages = [f"http://{servers.HOST}:{node.http_port}/-/status" for node in others]
        self.wait(lambda: self.links() == pages)
        self.wait(lambda: self.evaluate(
            "[document.querySelector('#members a')].some((a) => a && !a.click())"))
        self.wait(lambda: self.browser.current_url in pages)
        self.wait_for_text("#members", "this node")

    def test_a_link_is_only_an_http_origin(self):
        self.open_page(self.servers.metastore(3)[0])
        self.browser.execute_script("""
            const real = fetch;
            const urls = ["javascript:alert(1)//http://a", "https://[::1]:7/key?x#y", "http://<:1"];
            window.fetch = async (...request) => {
              const status = await (await real(...request)).json();
              status.members.forEach((member, i) => (member.url = urls[i]));
              return Response.json(status);
            };""")
        self.wait(lambda: self.links() == ["https://[::1]:7/-/status"])

    def test_memory_is_one_bar_that_its_parts_fill(self):
        self.open_page(*self.servers.metastore())
        width, parts, legend = self.evaluate("""[
            document.querySelector("#memory .stack").offsetWidth,
            [...document.querySelectorAll("#memory .stack div")].map(
              (e) => [e.title, Number(e.style.flexGrow), e.getBoundingClientRect().width]),
            [...document.querySelectorAll("#memory .legend span")].map((e) => e.textContent)]""")
        self.assertEqual(len(self.texts("#memory :is(.stack, .bar)")), 1)
        self.assertRegex(self.texts("#memory")[0], r"Resident [\d.]+ .iB of [\d.]+ .iB")
        self.assertGreater(len(parts), 1)
        self.assertEqual([title for title, _, _ in parts], legend)
        total = sum(size for _, size, _ in parts)
        for title, size, pixels in parts:
            self.assertAlmostEqual(pixels, width * size / total, delta=len(parts), msg=title)

    def test_a_full_or_paused_cluster_says_so(self):
        (node,) = self.servers.metastore()
        client = redis.Redis(servers.HOST, node.port)
        client.set("large", "v" * (2 << 20))
        self.browser.get(f"http://{servers.HOST}:{node.http_port}/-/")
        self.wait_for_text("#verdict", "Healthy")
        self.assertIn(["Data (no limit)", "2.0 MiB"], self.rows("#summary"))
        client.config_set("maxmemory", "1mb")
        self.wait_for_text("#verdict", "Writes refused")
        self.assertIn("raise maxmemory", self.texts("#alarms")[0])
        self.assertIn(["Data", "2.0 MiB of 1.0 MiB"], self.rows("#summary"))
        self.assert_accessible()
        client.config_set("maxmemory", 0)
        client.client_pause(600_000, all=False)
        self.wait_for_text("#verdict", "Writes paused")
        client.client_unpause()
        self.wait_for_text("#verdict", "Healthy")
        self.servers.kill(node)
        self.wait_for_text("#verdict", "Unreachable")
        self.assert_accessible()

    def test_the_busiest_user_comes_first(self):
        (node,) = self.servers.metastore()
        client = redis.Redis(servers.HOST, node.port)
        client.execute_command("ACL SETUSER busy on >b ~* +@all")
        client.eval("for i = 1, 1000000 do end", 0)
        self.open_page(node)
        self.start_load(node, "--user", "busy", "-a", "b", "-c", "1", "GET", "key")
        self.wait(lambda: any(user == "busy" and rate != "0"
                              for user, rate, *_ in self.rows("#users")[:1]))

    def test_space_is_shown_by_database_and_prefix(self):
        (node,) = self.servers.metastore()
        client = redis.Redis(servers.HOST, node.port, db=3)
        client.mset({f"page:home:{i}": "v" * 500 for i in range(10_000)})
        client.mset({f"{KEY}:{i}": "v" for i in range(20_000)})
        self.open_page(node)
        self.assertEqual(self.rows("#databases")[0][:3], ["3", "30,000", "0"])
        self.click("#databases button")
        self.wait_for_text("#prefixes", "A sample")
        rows = self.rows("#prefixes")
        self.assertEqual([row[0] for row in rows], ["page:*", "page:home:*", KEY + ":*"])
        self.assertAlmostEqual(int(rows[0][1][1:].replace(",", "")), 10_000, delta=700)
        self.assertRegex(rows[0][3], r"~[45]\.\d MiB")
        self.assert_accessible()
        self.click("#prefixes a")
        self.assertTrue(self.settle()[0][0].startswith("page:home:"))

    def test_a_changed_password_asks_for_a_login(self):
        (node,) = self.servers.metastore()
        client = redis.Redis(servers.HOST, node.port)
        client.config_set("requirepass", PASSWORD)
        self.open_page(node, f"default:{PASSWORD}@", "#prefix=a")
        self.wait_for_text("#verdict", "Healthy")
        client.config_set("requirepass", "new")
        self.wait_for_text("#verdict", "Logged out")
        self.assertEqual(self.texts("#error a"), ["Log in"])
        self.assert_accessible()
        client.config_set("requirepass", "")
        self.click("#error a")
        self.wait_for_text("#verdict", "Healthy")
        self.assertTrue(self.browser.current_url.endswith("#prefix=a"))

    def test_the_page_follows_a_failover(self):
        nodes = self.servers.metastore(3)
        old = redis.Redis(servers.HOST, nodes[0].port).info("raft")["raft_leader"] - 1
        watched, other = nodes[old - 1], nodes[old - 2]
        origin = f"http://{servers.HOST}:{watched.http_port}"
        self.browser.get(origin)
        self.assertEqual(self.browser.current_url, origin + "/-/status")
        self.wait_for_text("#verdict", "Healthy")
        roles, states, lags = (f"#members td:nth-child({n})" for n in (2, 3, 6))
        self.assertEqual(self.texts(roles).index("leader"), old)
        self.wait(lambda: self.texts(lags) == ["0"] * 3)
        self.start_load(watched, "-c", "20", "SET", "user:__rand_int__", "v" * 200)
        self.start_load(watched, "-c", "20", "GET", "user:__rand_int__")
        self.start_load(other, "-c", "8", "GET", "user:__rand_int__")
        self.wait_for_samples(35 if SCREENSHOTS else 3)
        self.assertRegex(self.texts("#throughput-plot .legend .write")[0], r"write: [1-9]")
        self.assertRegex(self.texts("#latency-plot .legend .fsync")[0], r"fsync: [1-9]")

        self.servers.kill(nodes[old])
        self.wait_for_text("#throughput-plot svg", "elected")
        self.wait_for_text("#alarms", f"No contact with node {old + 1}")
        self.assertNotEqual(self.texts(roles).index("leader"), old)
        self.assertEqual(self.texts(states)[old], "down")
        self.wait(lambda: self.texts(lags)[old] == "unknown")
        self.wait_for_text("#summary", "at least")
        self.assertTrue(self.evaluate("""[...document.querySelectorAll("#summary td")].every(
            (cell) => cell.scrollWidth <= cell.clientWidth)"""))
        if SCREENSHOTS:
            self.take_the_manuals_picture(watched)
        self.assertEqual(self.browser.get_log("browser"), [])
        for url in self.evaluate("performance.getEntriesByType('resource').map((e) => e.name)"):
            self.assertTrue(url.startswith((origin + "/-/status", origin + "/-/keys?")), url)

        self.servers.kill(other)
        self.wait_for_text("#verdict", "No leader")
        self.servers.kill(watched)
        self.wait_for_text("#verdict", "Unreachable")
        for node in nodes:
            self.servers.restart(node)
        self.wait_for_text("#verdict", "Healthy")
        self.assertEqual(self.texts(states), ["up"] * 3)

    def take_the_manuals_picture(self, node):
        client = redis.Redis(servers.HOST, node.port, client_name="nightly-report")
        add_examples(client)
        client.save()
        self.search("shop:")
        client.config_set("slowlog-max-len", 1)
        self.wait_for_samples(55)
        client.scan(match="user:*42", count=50_000)
        self.wait_for_samples(57)
        self.save_screenshot("status")

    def test_markup_stays_text_on_a_page_with_a_password(self):
        (node,) = self.servers.metastore()
        client = redis.Redis(servers.HOST, node.port, client_name=CLIENT_NAME)
        client.config_set("slowlog-log-slower-than", 0)
        client.set(KEY, b"\xff\n")
        client.config_set("requirepass", PASSWORD)
        self.browser.get(f"http://default:{PASSWORD}@{servers.HOST}:{node.http_port}/-/status")
        self.wait_for_text("#slow", f"SET {KEY} \\xff\\x0a")
        self.assertIn(CLIENT_NAME, self.texts("#slow td"))
        self.assertEqual(self.texts("#slow span *"), [])
        self.assertIsNone(self.evaluate("window.injected"))
        self.assertNotIn(PASSWORD, self.texts("body")[0])
        self.resize(380, 800)
        self.assertEqual(self.evaluate("document.documentElement.scrollWidth"), 380)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
