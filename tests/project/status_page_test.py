"""Watches the status page in Chromium through a failover. SCREENSHOT names a picture to save."""

import os
import shutil
import subprocess
import unittest

import redis
from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.support.ui import WebDriverWait
import servers
from support.cases import ServersCase
from support.programs import spawn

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
        self.wait_for_samples(35 if SCREENSHOT else 3)
        self.assertRegex(self.texts("#throughput-plot .legend .write")[0], r"write [1-9]")
        self.assertRegex(self.texts("#latency-plot .legend .fsync")[0], r"fsync [1-9]")

        self.servers.kill(nodes[old])
        self.wait_for_text("#throughput-plot svg", "elected")
        self.wait_for_text("#alarms", f"No contact with node {old + 1}")
        self.assertNotEqual(self.texts(roles).index("leader"), old)
        self.assertEqual(self.texts(states)[old], "down")
        self.wait(lambda: self.texts(lags)[old] == "unknown")
        if SCREENSHOT:
            self.save_screenshot(watched)
        self.assertEqual(self.browser.get_log("browser"), [])
        for url in self.evaluate("performance.getEntriesByType('resource').map((e) => e.name)"):
            self.assertTrue(url.startswith(origin + "/-/status."), url)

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
        client.save()
        client.config_set("slowlog-max-len", 1)
        self.wait_for_samples(55)
        client.scan(match="user:*42", count=50_000)
        self.wait_for_samples(57)
        self.resize(1280, self.evaluate("document.body.scrollHeight"))
        self.browser.save_screenshot(SCREENSHOT)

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
