"""Lists and opens keys on the status page, in Chromium."""

import json
import unittest

import redis
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.ui import Select

import servers
from support.browser import KEY, PASSWORD, BrowserCase, add_examples

FAMILY = "👩\u200d👩\u200d👧"


class KeyBrowserTest(BrowserCase):
    def setUp(self):
        super().setUp()
        (self.node,) = self.servers.metastore()
        self.client = redis.Redis(servers.HOST, self.node.port)

    def open_key(self, name):
        self.open_page(self.node, place="#key=" + name)
        return self.settle()

    def turn(self, button):
        self.click(button)
        return self.settle()

    def has(self, button):
        return self.find(button).get_attribute("aria-disabled") == "false"

    def facts(self):
        return dict(zip(self.texts("#key-content dt"), self.texts("#key-content dd")))

    def press(self, *keys):
        self.browser.switch_to.active_element.send_keys(*keys)

    def focused(self):
        return self.evaluate("document.activeElement.id || document.activeElement.textContent")

    def tab_to(self, target):
        for _ in range(20):
            if self.focused() == target:
                return
            self.press(Keys.TAB)
        self.fail(f"the keyboard does not reach {target}")

    def test_any_key_is_listed_and_opened_as_text(self):
        self.client.mset({"k:" + KEY: KEY, b"k:binary\xff": b"\x00\xfe<b>", "k:empty": "",
                          "k:emoji": "v" * 199 + FAMILY * 2, "k:text": "é\n\u202e",
                          "k:" + "z" * 200_000: "v", "a&b=c #+%?é": "v", "other": "v"})
        self.client.hset("k:hash", KEY, b"\xff" + KEY.encode())
        self.client.expire("k:hash", 100 * 86400)
        self.open_page(self.node)
        self.assertEqual(self.search("k:"), [
            ["k:" + KEY, "string", "none", f"{len(KEY)} bytes", KEY],
            [r"k:binary\xff", "string", "none", "5 bytes", r"\x00\xfe<b>"],
            ["k:emoji", "string", "none", "235 bytes", "v" * 199 + FAMILY + "…"],
            ["k:empty", "string", "none", "0 bytes", ""],
            ["k:hash", "hash", "100 days", "1 field", f"{KEY} \\xff{KEY}"],
            ["k:text", "string", "none", "6 bytes", r"é\x0a\u{202e}"],
            ["k:" + "z" * 198 + "… (195.3 KiB)", "string", "none", "1 byte", "v"]])
        self.assert_accessible()
        for row, name, value in ((2, "k:" + KEY, KEY), (3, r"k:binary\xff", r"\x00\xfe<b>"),
                                 (7, "k:text", "é\n\\u{202e}")):
            self.turn(f"#key-content tr:nth-child({row}) a")
            self.assertEqual(self.texts("#key-name, pre"), [name + " in database 0", value])
            self.turn("#key-back")
        self.assertEqual([row[0] for row in self.search("a&b=c #+%?é")], ["a&b=c #+%?é"])
        self.turn("#open")
        self.assertEqual(self.texts("pre"), ["v"])
        self.assertIsNone(self.evaluate("window.injected"))
        self.assertEqual(self.browser.get_log("browser"), [])

    def test_every_type_is_listed_under_its_name(self):
        add_examples(self.client)
        self.client.rpush("shop:large", "a", "v" * (2 << 20), "b")
        self.open_page(self.node)
        self.assertEqual([[row[1], *row[3:]] for row in self.search("shop:")], [
            ["string", "34 bytes", "Read-only until the migration ends"],
            ["hash", "2 fields", "coffee 2mug 1"],
            ["list", "3 elements", "a" + "v" * 60 + "… (2.0 MiB)b"],
            ["stream", "1 entry", "1700000000000-0 order=1042 state=paid"],
            ["list", "2,500 elements", "".join(f"mail-{i}" for i in range(10)) + "…"],
            ["sorted set", "2 members", "mug 17coffee 52.5"],
            ["Bloom filter", "3 items", ""],
            ["JSON", "30 bytes", '{"currency":"EUR","retries":3}'],
            ["set", "2 members", "newsale"]])
        for row in range(2, 11):
            listed = self.rows()[row - 2]
            self.turn(f"#key-content tr:nth-child({row}) a")
            self.assertEqual([self.facts()["Type"], self.facts()["Size"]], [listed[1], listed[3]])
            self.turn("#key-back")

    def test_the_rows_follow_changes_and_typing(self):
        self.client.mset({"k:changed": "old", "k:deleted": 1, "k:expiring": 1, "other": 1})
        self.client.set("k:counting", 1, ex=110)
        self.open_page(self.node)
        self.find("#prefix").send_keys("k:")
        first_ttl = self.settle()[1][2]
        self.client.set("k:changed", "new")
        self.client.delete("k:deleted")
        self.client.pexpire("k:expiring", 500)
        self.wait(lambda: [(row[0], row[4]) for row in self.rows()] ==
                  [("k:changed", "new"), ("k:counting", "1")])
        self.wait(lambda: self.rows()[1][2] != first_ttl)
        self.servers.kill(self.node)
        self.wait_for_text("#key-note", "Cannot list keys")
        self.assertRegex(self.texts("#key-age")[0], r"Read \d+ s ago")

    def test_the_address_holds_the_database_the_search_and_the_page(self):
        names = [f"k:{i:04}" for i in range(350)]
        redis.Redis(servers.HOST, self.node.port, db=3).mset(dict.fromkeys([*names, "other"], "v"))
        self.open_page(self.node)
        Select(self.find("#db")).select_by_visible_text("3")
        pages = [self.search("k:")]
        self.assertFalse(self.has("#previous"))
        while self.has("#next"):
            pages.append(self.turn("#next"))
        self.assertEqual([len(page) for page in pages], [100, 100, 100, 50])
        self.assertEqual(sorted(row[0] for page in pages for row in page), names)
        self.browser.refresh()
        self.assertEqual(self.settle(), pages[3])
        self.assertEqual(self.evaluate("[db.value, prefix.value]"), ["3", "k:"])
        self.assertEqual(self.turn("#previous"), pages[2])
        self.browser.back()
        self.assertEqual(self.settle(), pages[3])
        self.find("#prefix").click()
        self.evaluate("location.hash = 'db=3&prefix=a+b'")
        self.assertEqual((self.settle(), self.evaluate("prefix.value")), ([], "a+b"))
        self.evaluate("location.hash = 'db=abc&prefix='")
        self.wait_for_text("#key-note", "db must be an integer")

    def test_a_page_of_a_sparse_listing_takes_a_bounded_number_of_requests(self):
        self.open_page(self.node)
        self.browser.execute_script("""
            const real = fetch;
            window.cursor = 0;
            window.fetch = async (url, options) => url.pathname !== "/-/keys" ? real(url, options) :
              Response.json({ keys: [], cursor: `${Number(url.searchParams.get("cursor")) + 1}` });
            """)
        self.search("")
        self.assertTrue(self.find("#next").get_attribute("value").endswith("pages=20"))

    def test_a_hash_and_a_text_are_read_page_by_page(self):
        fields = {f"field{i}": f"value{i}" for i in range(500)}
        self.client.hset("hash", mapping=fields)
        self.client.expire("hash", 7200 * 2)
        pages = [self.open_key("hash")]
        self.assertEqual([self.facts()[name] for name in ("TTL", "Size", "Revision")], [
            "4 h", "500 fields", str(self.client.execute_command("REVISION", "hash"))])
        while self.has("#next"):
            pages.append(self.turn("#next"))
        self.assertEqual(sum(pages, []), [list(pair) for pair in fields.items()])
        self.browser.refresh()
        self.settle()
        self.assertEqual(self.turn("#previous"), pages[-2])
        self.assert_accessible()

        text = "line 😀\n" * 5000
        self.client.set("text", text)
        self.open_key("text")
        pieces = self.texts("pre")
        while self.has("#next"):
            self.turn("#next")
            pieces += self.texts("pre")
        self.assertEqual("".join(pieces), text)
        self.client.delete("text")
        self.wait_for_text("#key-note", "There is no such key")

    def test_json_is_indented_and_keeps_its_numbers_and_order(self):
        document = {"2": 9007199254740993, "1": ["a,{b}\":", {}], "x": {"y": None}}
        self.client.execute_command("JSON.SET", "small", "$", json.dumps(document))
        self.open_key("small")
        self.assertEqual(self.texts("pre"), [json.dumps(document, indent=2)])
        self.client.execute_command("JSON.SET", "large", "$", json.dumps({"a": [document] * 500}))
        self.assertEqual(self.open_key("large"), [["a", "[…] open"]])
        self.turn("#key-content td a")
        self.assertEqual(self.turn("#next")[0], ["50", json.dumps(document, indent=2)])

    def test_a_stream_shows_its_groups_and_a_lock_its_holder(self):
        for i in range(6):
            self.client.xadd("shop:orders", {"order": 1040 + i, "state": "paid"},
                             id=f"170000000{i}000-0")
        for group, count in (("invoices", 6), ("shipping", 2)):
            self.client.xgroup_create("shop:orders", group, id="0")
            self.client.xreadgroup(group, "worker", {"shop:orders": ">"}, count=count)
        self.assertEqual(self.open_key("shop:orders")[:3], [
            ["invoices", "0", "6", "1", "1700000005000-0"],
            ["shipping", "4", "2", "1", "1700000001000-0"],
            ["1700000000000-0", "order=1040 state=paid"]])
        self.assert_accessible()
        self.save_screenshot("key")
        token = self.client.execute_command("LOCK", "ACQUIRE", "deploy", KEY, 600_000)
        self.open_key("deploy")
        self.assertEqual(self.facts(), {"Holder": KEY, "Fencing token": str(token),
                                        "TTL": "10 min", "Waiters": "0"})

    def test_the_keyboard_reaches_everything_and_the_focus_stays(self):
        self.client.rpush("k:b", *range(60))
        self.open_page(self.node)
        self.tab_to("prefix")
        self.press("k:", Keys.ENTER)
        self.settle()
        self.tab_to("k:b")
        self.client.set("k:a", "v")
        self.wait(lambda: len(self.rows()) == 2)
        self.assertEqual(self.focused(), "k:b")
        self.tab_to("By prefix")
        self.client.set("k:c", "v")
        self.wait(lambda: self.rows("#databases")[0][1] == "3")
        self.assertEqual(self.focused(), "By prefix")
        self.find("#key-content tr:nth-child(3) a").send_keys(Keys.ENTER)
        self.settle()
        self.assertEqual(self.focused(), "key-name")
        self.tab_to("next")
        self.press(Keys.ENTER)
        self.assertEqual((self.settle()[0], self.focused()), (["50", "50"], "next"))

    def test_a_user_sees_its_keys_and_what_is_not_permitted(self):
        self.client.mset({"app:color": "blue", "private:token": "hidden"})
        self.client.hset("app:user", "password", "hidden")
        self.client.execute_command("ACL SETUSER viewer on >v ~app:* +scan +get")
        self.client.config_set("requirepass", PASSWORD)
        self.open_page(self.node, "viewer:v@")
        own = [["app:color", "string", "none", "4 bytes", "blue"],
               ["app:user", "hash", "none", "", "no permission"]]
        self.assertEqual(self.settle(), own)
        self.assertIn("no permissions to run 'info'", self.texts("#error")[0])
        self.assert_accessible()

        self.client.execute_command("ACL SETUSER viewer +info")
        self.browser.refresh()
        self.wait_for_text("#verdict", "Healthy")
        self.assertEqual(self.settle(), own)
        self.assertEqual(self.search("private:"), [])
        self.assertIn("only the keys that it is permitted to GET", self.texts("#key-note")[0])
        self.search("app:")
        self.client.execute_command("ACL SETUSER viewer resetdbs")
        self.wait_for_text("#key-note", "may not use database 0")
        self.assertEqual(self.rows(), [])
        self.client.execute_command("ACL SETUSER viewer alldbs")
        self.search("app:user")
        self.turn("#open")
        self.assertIn("may not run 'hgetall'", self.texts("#key-note")[0])
        self.client.execute_command("ACL SETUSER viewer -scan")
        self.assertEqual(self.turn("#key-back"), [])
        self.assertIn("no permissions to run 'scan'", self.texts("#key-note")[0])
        self.assertNotIn("hidden", self.texts("body")[0])

    def test_a_lost_quorum_is_reported(self):
        first, *others = self.servers.metastore(3, "three")
        self.open_page(first)
        for node in others:
            self.servers.kill(node)
        self.wait_for_text("#verdict", "No leader")
        self.assertEqual(self.search(""), [])
        self.assertIn("no quorum", self.texts("#key-note")[0])


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
