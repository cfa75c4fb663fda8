"""Uses the status page in Chromium. SCREENSHOT names a picture to save."""

import json
import os
import shutil
import subprocess
import unittest
import urllib.request

import redis
from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.ui import WebDriverWait
import servers
from support.cases import ServersCase
from support.programs import spawn
from support.shards import SLOTS, Sharded
from support.waiting import by_role

PASSWORD = "secret"
KEY = "</td><script>window.injected=1</script><img src=x onerror='window.injected=1'>\"&amp;"
CLIENT_NAME = "<svg/onload=window.injected=1><b>name</b>"
SCREENSHOT = os.environ.get("SCREENSHOT")


def start_browser():
    options = webdriver.ChromeOptions()
    options.binary_location = shutil.which("chromium")
    for flag in ("headless", "disable-gpu", "disable-quic", "no-first-run", "disable-sync",
                 "disable-background-networking", "disable-component-update",
                 "disable-dev-shm-usage", "hide-scrollbars"):
        options.add_argument("--" + flag)
    if os.geteuid() == 0:
        options.add_argument("--no-sandbox")
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    return webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)


def add_examples(client):
    client.set("shop:banner", "Read-only until the migration ends", ex=2700)
    client.hset("shop:cart:7", mapping={"coffee": 2, "mug": 1})
    client.xadd("shop:orders", {"order": 1042, "state": "paid"}, id="1700000000000-0")
    client.rpush("shop:outbox", *(f"mail-{i}" for i in range(2500)))
    client.zadd("shop:sales", {"coffee": 52.5, "mug": 17})
    client.execute_command("BF.MADD shop:seen a b c")
    client.execute_command("JSON.SET", "shop:settings", "$", '{"currency": "EUR", "retries": 3}')
    client.sadd("shop:tags", "new", "sale")


class StatusPageTest(ServersCase):
    def setUp(self):
        super().setUp()
        self.browser = self.enterContext(start_browser())
        self.resize(1280, 900)

    def resize(self, width, height):
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})

    def evaluate(self, expression, *arguments):
        return self.browser.execute_script("return " + expression, *arguments)

    def texts(self, selector):
        return self.evaluate(
            "[...document.querySelectorAll(arguments[0])].map((e) => e.textContent)", selector)

    def wait(self, condition):
        WebDriverWait(self.browser, 90, 0.1).until(lambda _: condition())

    def wait_for_text(self, selector, text):
        self.wait(lambda: text in "".join(self.texts(selector)))

    def wait_for_samples(self, count):
        line = "document.querySelector('#throughput-plot polyline.write')"
        self.wait(lambda: self.evaluate(f"{line}?.points.length ?? 0") > count)

    def start_load(self, node, *command):
        spawn(self, ["redis-benchmark", "-h", servers.HOST, "-p", str(node.port), "-l", "-r",
                     "50000", *command], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def open_page(self, node, credentials=""):
        self.browser.get(f"http://{credentials}{servers.HOST}:{node.http_port}/-/status")
        self.wait_for_text("#members", "this node")

    def links(self):
        return self.evaluate("[...document.querySelectorAll('#members a')].map((a) => a.href)")

    def listed(self):
        """Waits for the key browser, and returns its rows."""
        self.wait(lambda: self.texts("#key-note") != ["Listing…"])
        cells = self.texts("#key-list td")
        return [cells[i:i + 5] for i in range(0, len(cells), 5)]

    def search(self, prefix):
        field = self.browser.find_element(By.ID, "prefix")
        field.clear()
        field.send_keys(prefix, Keys.ENTER)
        return self.listed()

    def more(self):
        self.evaluate("document.getElementById('more').click()")
        return self.listed()

    def has_more(self):
        return self.browser.find_element(By.ID, "more").is_displayed()

    def answer_listings(self, body, status=200):
        """Replaces the server's answer to /-/keys, and counts the requests in `listings`."""
        self.browser.execute_script("""
            const [body, status] = arguments;
            const real = (window.realFetch ??= fetch);
            window.listings = 0;
            window.fetch = async (url, options) => {
              if (url.pathname !== "/-/keys") return real(url, options);
              window.listings++;
              return new Response(body, { status });
            };""", body, status)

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

    def test_the_key_browser_shows_any_key_as_text(self):
        (node,) = self.servers.metastore()
        client = redis.Redis(servers.HOST, node.port)
        client.mset({"k:" + KEY: KEY, b"k:binary\xff": b"\x00\xfe<b>", "k:empty": "",
                     "k:huge": "v" * 70_000, "k:long": "v" * 201, "k:text": "é\n\u202e",
                     "k:" + "z" * 200_000: "v", "a&b=c #+%?é": "v", "other": "v"})
        client.hset("k:hash", KEY, b"\xff" + KEY.encode())
        client.expire("k:hash", 100 * 86400)
        self.open_page(node)
        self.assertEqual(self.search("k:"), [
            ["k:" + KEY, "string", "none", f"{len(KEY)} bytes", KEY],
            [r"k:binary\xff", "string", "none", "5 bytes", r"\x00\xfe<b>"],
            ["k:empty", "string", "none", "0 bytes", ""],
            ["k:hash", "hash", "100 days", "1 field", f"{KEY} \\xff{KEY}"],
            ["k:huge", "string", "none", "70,000 bytes", "v" * 200 + "…"],
            ["k:long", "string", "none", "201 bytes", "v" * 200 + "…"],
            ["k:text", "string", "none", "6 bytes", r"é\x0a\u{202e}"],
            ["k:" + "z" * 198 + "… (200002 bytes)", "string", "none", "1 byte", "v"]])
        self.assertEqual(self.texts("#key-list td :not(span, .element > b:first-child)"), [])
        self.assertIsNone(self.evaluate("window.injected"))
        self.resize(380, 800)
        self.assertEqual(self.evaluate("document.documentElement.scrollWidth"), 380)
        self.assertEqual([row[0] for row in self.search("a&b=c #+%?é")], ["a&b=c #+%?é"])
        self.assertEqual(self.search("missing"), [])
        self.assertEqual(self.texts("#key-note"), ["0 keys."])
        self.assertEqual(self.browser.get_log("browser"), [])

    def test_the_key_browser_shows_every_type(self):
        (node,) = self.servers.metastore()
        client = redis.Redis(servers.HOST, node.port)
        add_examples(client)
        client.rpush("shop:huge", "v" * (2 << 20))
        self.open_page(node)
        self.assertEqual([row[3:] for row in self.search("shop:")], [
            ["34 bytes", "Read-only until the migration ends"],
            ["2 fields", "coffee 2mug 1"],
            ["1 element", "too large to preview"],
            ["1 entry", "1700000000000-0 order=1042 state=paid"],
            ["2,500 elements", "".join(f"mail-{i}" for i in range(10)) + "…"],
            ["2 members", "mug 17coffee 52.5"],
            ["3 items", ""],
            ["30 bytes", '{"currency":"EUR","retries":3}'],
            ["2 members", "newsale"]])
        self.resize(380, 800)
        self.assertEqual(self.evaluate("document.documentElement.scrollWidth"), 380)

    def test_the_key_browser_lists_while_the_user_types(self):
        (node,) = self.servers.metastore()
        redis.Redis(servers.HOST, node.port).mset({"one": 1, "other": 2})
        self.open_page(node)
        self.browser.find_element(By.ID, "prefix").send_keys("on")
        self.wait(lambda: self.texts("#key-list td:first-child") == ["one"])

    def test_the_key_browser_lists_in_bounded_steps(self):
        (node,) = self.servers.metastore()
        names = [f"k:{i:04}" for i in range(1050)]
        redis.Redis(servers.HOST, node.port).mset(dict.fromkeys(names, "v"))
        self.open_page(node)
        pages = [self.search("k:")]
        self.assertEqual(self.texts("#more"), ["Next page"])
        while self.has_more():
            pages.append(self.more())
        self.assertEqual([len(page) for page in pages], [100] * 10 + [50])
        self.assertEqual(sorted(row[0] for page in pages for row in page), names)
        self.assertEqual(self.texts("#key-note"), ["50 keys after the first 1000."])

        self.answer_listings(json.dumps({"keys": [], "cursor": "1"}))
        self.search("")
        before = self.evaluate("listings")
        self.more()
        self.assertEqual(self.evaluate("listings") - before, 20)
        self.assertTrue(self.has_more())

    def test_the_key_browser_has_the_permissions_of_the_viewer(self):
        (node,) = self.servers.metastore()
        client = redis.Redis(servers.HOST, node.port)
        client.mset({"app:color": "blue", "private:token": "hidden"})
        client.hset("app:user", "password", "hidden")
        client.execute_command("ACL SETUSER viewer on >v ~app:* +info +scan +get")
        client.config_set("requirepass", PASSWORD)
        self.open_page(node, "viewer:v@")
        self.assertEqual(self.search(""), [["app:color", "string", "none", "4 bytes", "blue"],
                                           ["app:user", "hash", "none", "", "no permission"]])
        self.assertEqual(self.search("private:"), [])
        admin = redis.Redis(servers.HOST, node.port, password=PASSWORD)
        admin.execute_command("ACL SETUSER viewer -scan")
        self.assertEqual(self.search("app:"), [])
        self.assertRegex(self.texts("#key-note")[0], "HTTP 403: this user has no .* 'scan'")
        # A real 401 would open the browser's password dialog.
        self.answer_listings("this needs the password\n", 401)
        self.search("app:")
        self.assertIn("HTTP 401: this needs the password", self.texts("#key-note")[0])

    def test_the_key_browser_reports_a_lost_quorum(self):
        first, *others = self.servers.metastore(3)
        self.open_page(first)
        for node in others:
            self.servers.kill(node)
        self.wait_for_text("#verdict", "No leader")
        self.assertEqual(self.search(""), [])
        self.assertIn("HTTP 503", self.texts("#key-note")[0])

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
        self.wait_for_samples(35 if SCREENSHOT else 3)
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
        if SCREENSHOT:
            self.save_screenshot(watched)
        self.assertEqual(self.browser.get_log("browser"), [])
        for url in self.evaluate("performance.getEntriesByType('resource').map((e) => e.name)"):
            self.assertTrue(url.startswith((origin + "/-/status.", origin + "/-/keys?")), url)

        self.servers.kill(other)
        self.wait_for_text("#verdict", "No leader")
        self.servers.kill(watched)
        self.wait_for_text("#verdict", "Unreachable")
        for node in nodes:
            self.servers.restart(node)
        self.wait_for_text("#verdict", "Healthy")
        self.assertEqual(self.texts(states), ["up"] * 3)

    def save_screenshot(self, node):
        client = redis.Redis(servers.HOST, node.port, client_name="nightly-report")
        add_examples(client)
        client.save()
        self.search("shop:")
        self.evaluate("document.activeElement.blur()")
        client.config_set("slowlog-max-len", 1)
        self.wait_for_samples(55)
        client.scan(match="user:*42", count=50_000)
        self.wait_for_samples(57)
        self.resize(1280, self.evaluate("document.body.scrollHeight"))
        subprocess.run(["pngquant", "--force", "--nofs", "--output", SCREENSHOT, "128", "-"],
                       input=self.browser.get_screenshot_as_png(), check=True)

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
