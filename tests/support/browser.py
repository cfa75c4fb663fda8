"""Drives the status page in Chromium. SCREENSHOTS names a folder for the manual's pictures."""

import os
import shutil
import subprocess

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.ui import WebDriverWait

import servers
from support.cases import ServersCase

PASSWORD = "secret"
KEY = "</td><script>window.injected=1</script><img src=x onerror='window.injected=1'>\"&amp;"
SCREENSHOTS = os.environ.get("SCREENSHOTS")
AXE = servers.ROOT / "build/axe/node_modules/axe-core/axe.min.js"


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


class BrowserCase(ServersCase):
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

    def open_page(self, node, credentials="", place=""):
        self.browser.get(f"http://{credentials}{servers.HOST}:{node.http_port}/-/status{place}")
        self.wait(lambda: self.texts("#verdict") != ["Connecting"])

    def find(self, selector):
        return self.browser.find_element(By.CSS_SELECTOR, selector)

    def click(self, selector):
        self.evaluate("document.querySelector(arguments[0]).click()", selector)

    def rows(self, selector="#key-content"):
        return self.evaluate("""[...document.querySelectorAll(arguments[0] + " tr:has(td)")].map(
            (row) => [...row.cells].map((cell) => cell.textContent))""", selector)

    def settle(self):
        """Waits until the key browser shows the place in the address, and returns its rows."""
        self.browser.execute_async_script("setTimeout(arguments[0])")
        self.wait(lambda: self.texts("#key-note")[0] not in ("", "Reading…"))
        return self.rows()

    def search(self, prefix):
        self.evaluate("document.getElementById('prefix').value = arguments[0]", prefix)
        self.find("#prefix").send_keys(Keys.ENTER)
        return self.settle()

    def assert_accessible(self):
        """In both color schemes and in a narrow window, which must not scroll sideways."""
        self.browser.execute_script(AXE.read_text())
        for width, scheme in ((400, "dark"), (400, "light"), (1280, "light")):
            self.browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {
                "features": [{"name": "prefers-color-scheme", "value": scheme}]})
            self.resize(width, 900)
            self.wait(lambda: self.evaluate("""
                [...document.querySelectorAll("section, #key-content")].every(
                  (box) => box.scrollWidth <= box.clientWidth || box.tabIndex === 0)""".strip()))
            self.assertEqual(self.evaluate("document.documentElement.scrollWidth"), width)
            violations = self.browser.execute_async_script(
                "axe.run({ preload: false }).then((result) => arguments[0](result.violations))")
            self.assertEqual([(each["id"], [node["html"] for node in each["nodes"]])
                              for each in violations if each["impact"] in ("serious", "critical")],
                             [], (width, scheme))

    def save_screenshot(self, name):
        if not SCREENSHOTS:
            return
        self.evaluate("document.activeElement.blur()")
        self.resize(1280, self.evaluate("document.body.scrollHeight"))
        subprocess.run(["pngquant", "--force", "--nofs", "--output", f"{SCREENSHOTS}/{name}.png",
                        "128", "-"], input=self.browser.get_screenshot_as_png(), check=True)
