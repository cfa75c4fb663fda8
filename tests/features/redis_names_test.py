"""ACL rules, function libraries and cjson accept the names that real Redis and Valkey accept."""

import unittest

from import_support import REDIS_8, VALKEY, Case
from servers import end_on_signals
from support.clients import pipeline, run, script

FUNCTION = "function() return 42 end"
MARKS = "json.decode_array_with_array_mt(true) "
ARRAY_SCRIPTS = [
    "return json.encode(json.decode('[[],{}]'))",
    MARKS + """return json.encode(json.decode('[[],{},{"a":[]},[[1]]]'))""",
    MARKS + "return {getmetatable(json.decode('[1]')).__is_cjson_array, json.decode('[2,[]]')}",
    MARKS + "return json.encode(json.new().decode('[]')) .. json.new().encode(json.decode('[]'))",
    MARKS + "local t = json.decode('[1]') table.remove(t) return json.encode(t)",
    MARKS + "local t = json.decode('[]') t[1] = 5 t.a = 6 t[500] = 7 return json.encode(t)",
    MARKS + "return json.encode(setmetatable(json.decode('[]'), nil))",
    MARKS + "return json.encode(json.decode(('['):rep(1000) .. (']'):rep(1000)))",
    *(f"return json.encode(setmetatable({{}}, {{__is_cjson_array = {mark}}}))"
      for mark in ("true", "false", "0"))]
SETTING_ARGUMENTS = ["", "nil", "true", "false", "'on'", "'off'", "'null'", "0", "1", "14", "15",
                     "true, 3", "true, 3, 4", "1, 2, 3, 4"]


def categories_by_command(server):
    found = {name.lower(): set() for name in run(server, "COMMAND", "LIST")}
    for category in run(server, "ACL", "CAT"):
        for name in run(server, "ACL", "CAT", category):
            found[name.lower()].add(category)
    return found


class AclTest(Case):
    def set_user(self, *rules):
        return run(self.node, "ACL", "SETUSER", "app", *rules)

    def may_run(self, line):
        return run(self.node, "ACL", "DRYRUN", "app", *line.split()) == b"OK"

    def test_rules_may_name_all_that_the_real_servers_have(self):
        for binary in (REDIS_8, VALKEY):
            real = self.redis(binary=binary)
            names = run(real, "COMMAND", "LIST") + [b"@" + c for c in run(real, "ACL", "CAT")]
            rules = [sign + name for name in names for sign in (b"+", b"-")]
            self.assertEqual(self.set_user(*rules, b"(%s)" % b" ".join(rules).upper()), b"OK")

    def test_commands_have_the_categories_of_the_real_servers(self):
        real = categories_by_command(self.redis(binary=VALKEY))
        real |= categories_by_command(self.redis(binary=REDIS_8))
        ours = categories_by_command(self.node)
        self.assertGreater(len(ours.keys() & real.keys()), 400)
        self.assertEqual({name: (ours[name], real[name]) for name in ours.keys() & real.keys()
                          if ours[name] != real[name]}, {})

    def test_a_foreign_name_is_kept_and_changes_no_other_permission(self):
        rules = "+get +ts.add +@cuckoo +@array +cluster|addslots +arset|key -topk.add -@timeseries"
        self.assertEqual(self.set_user("~*", *rules.split()), b"OK")
        self.assertIn(f"-@all {rules}".encode(), run(self.node, "ACL", "GETUSER", "app"))
        self.assertEqual(list(map(self.may_run, ["GET k", "SET k v", "CLUSTER INFO"])),
                         [True, False, False])

    def test_a_subcommand_of_a_module_is_denied_although_it_is_an_argument_here(self):
        self.assertEqual(self.set_user("+@all", "-ft.config|set"), b"OK")
        self.assertFalse(self.may_run("FT.CONFIG SET TIMEOUT 1"))
        self.assertTrue(self.may_run("FT.CONFIG GET TIMEOUT"))

    def test_a_misspelt_name_is_refused(self):
        for rule in ("-arse", "+arsett", "-@arrays", "+@array|x", "-ts.ad", "+cluster|addslot",
                     "-addslots", "-ft.config|sett", "-arset|key", "-", "-arset arget"):
            self.assertIn("Unknown command or category", str(self.set_user(rule)), rule)

    def test_denying_blocking_commands_denies_wait_in_scripts_too(self):
        self.set_user("on", ">secret", "+@all", "-@blocking")
        self.assertFalse(self.may_run("WAITAOF 0 0 1"))
        replies = pipeline(self.node, ["AUTH app secret", "WAIT 0 1",
                                       ("EVAL", "return redis.call('WAIT', 0, 1)", 0)])
        for reply in replies[1:]:
            self.assertIn("no permissions to run the 'wait' command", reply)


class LuaTest(Case):
    def assert_as_redis(self, commands):
        real = self.redis(binary=REDIS_8)
        for command, ours, theirs in zip(commands, pipeline(self.node, commands),
                                         pipeline(real, commands)):
            self.assertEqual(ours, theirs, command)

    def test_the_keywords_of_a_library_may_have_capitals(self):
        library = (f"#!LUA NAME=Lib\nredis.register_function{{FUNCTION_NAME = 'Answer', "
                   f"CallBack = {FUNCTION}, Description = 'Text', FLAGS = {{'NO-WRITES', '%s'}}}}")
        self.assert_as_redis([
            ("FUNCTION LOAD", library % "Allow-Oops"), ("FUNCTION LOAD", library % "Allow-Oom"),
            "FUNCTION LIST", "FCALL_RO answer 0", ("FUNCTION LOAD", "#!lua name=a NAME=b\n"),
            ("EVAL", "#!lua flags=NO-WRITES\nreturn 1", 0)])

    def test_cjson_keeps_empty_arrays_on_request(self):
        self.assert_as_redis([("EVAL", "local json = cjson.new() " + each, 0)
                              for each in ARRAY_SCRIPTS])

    def test_cjson_has_the_settings_of_redis(self):
        names = "local t = {} for k in pairs(cjson) do t[#t + 1] = k end table.sort(t) return t"
        calls = [f"local t = {{pcall(cjson.new().{name.decode()}{', ' * bool(given)}{given})}} "
                 "for i = 1, #t do t[i] = tostring(t[i]) end return t"
                 for name in run(self.node, "EVAL", names, 0) if b"code_" in name
                 for given in SETTING_ARGUMENTS]
        self.assert_as_redis([("EVAL", each, 0) for each in [names, *calls]])

    def test_a_setting_of_cjson_ends_with_its_call(self):
        """Otherwise a replica that has restarted would compute something else."""
        body = ("local text = cjson.encode(cjson.decode('[]')) "
                "cjson.decode_array_with_array_mt(true) "
                "return text .. cjson.encode(cjson.decode('[]'))")
        run(self.node, "FUNCTION", "LOAD",
            f"#!lua name=lib\nredis.register_function('both', function() {body} end)")
        self.assertEqual(pipeline(self.node, [("EVAL", body, 0), ("EVAL_RO", body, 0)] * 3)
                         + script(self.node, "FCALL both 0;FCALL both 0"), [b"{}[]"] * 8)


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
