"""The build's cache, its progress lines, its checks before it compiles and the image's context."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from servers import ROOT


class Case(unittest.TestCase):
    """Runs the project's rules in small trees, with a cache of their own."""

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.directory / "bin").mkdir()
        self.environment = {"PATH": f"{self.directory}/bin:{os.environ['PATH']}",
                            "HOME": str(self.directory / "home")}

    def clone(self, name, files=()):
        tree = self.directory / name
        for path, text in {"src/small/a.h": "int A();\n",
                           "src/small/a.cc": '#include "small/a.h"\nint A() { return 1; }\n',
                           "src/small/b.cc": "int B() { return 2; }\n",
                           "src/other/c.cc": "int C() { return 3; }\n", **dict(files)}.items():
            (tree / path).parent.mkdir(parents=True, exist_ok=True)
            (tree / path).write_text(text)
        for part in ("Makefile", "mk", "tools", ".clang-tidy"):
            (tree / part).symlink_to(ROOT / part)
        return tree

    def run_in(self, tree, *command, succeeds=True):
        result = subprocess.run(command, cwd=tree, env=self.environment, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(result.returncode == 0, succeeds, result.stdout)
        return result.stdout

    def program(self, name, text):
        path = self.directory / "bin" / name
        path.write_text(f"#!/bin/sh\n{text}\n")
        path.chmod(0o755)

    def spy_on(self, name):
        """Returns a function that gives the calls of the program since it was last asked."""
        log = self.directory / f"{name}.calls"
        self.program(name, f'echo "$*" >> {log}; exec {shutil.which(name)} "$@"')

        def calls():
            lines = log.read_text().splitlines() if log.exists() else []
            log.write_text("")
            return lines

        return calls


class CompilerTest(Case):
    def build(self, tree, *arguments):
        return self.run_in(tree, "make", "HEADERS_hot=small_library.h", "PAGE_INCLUDES=",
                           f"CPPFLAGS=-isystem {self.directory}", "build/release/libsmall.a",
                           "build/release/libother.a", *arguments)

    def setUp(self):
        super().setUp()
        (self.directory / "small_library.h").write_text("#define SMALL 1\n")

    def test_another_clone_compiles_only_what_differs(self):
        calls = self.spy_on("g++")

        def compiled(tree):
            self.build(tree)
            return sorted(Path(call.split()[-1]).name for call in calls() if " -c " in f" {call}")

        self.assertEqual(compiled(self.clone("first")), ["a.unit.cc", "c.cc", "cold.h", "hot.h"])
        self.assertEqual(compiled(self.clone("same")), [])
        self.assertEqual(compiled(self.clone("edited", {"src/small/a.h": "int A(), D();\n"})),
                         ["a.unit.cc"])
        (self.directory / "small_library.h").write_text("#define SMALL 2\n")
        self.assertEqual(compiled(self.clone("upgraded")), ["a.unit.cc", "c.cc", "cold.h", "hot.h"])

    def test_it_builds_without_ccache_and_without_a_home(self):
        self.build(self.clone("plain"), "CCACHE=")
        self.assertFalse((self.directory / "home").exists())
        self.environment["HOME"] = "/dev/null"
        self.build(self.clone("homeless"))
        self.assertTrue((self.directory / "homeless/build/cache/ccache").exists())

    def test_progress_counts_what_is_left_to_compile(self):
        tree = self.clone("tree")
        lines = re.findall(r"^\[(\d+/\d+)\] (.*)", self.build(tree, "-j1"), re.M)
        self.assertEqual([count for count, _ in lines], ["1/4", "2/4", "3/4", "4/4"])
        self.assertEqual([name for _, name in lines[2:]], ["src/small", "src/other/c.cc"])
        (tree / "src/other/c.cc").touch()
        self.assertEqual(self.build(tree), "[1/1] src/other/c.cc\n")

    def test_counting_runs_no_recipe(self):
        tree = self.clone("tree", {"GNUmakefile": "include Makefile\nmore:\n\t+@echo >> ran\n"})
        self.build(tree, "more")
        self.assertEqual((tree / "ran").read_text(), "\n")


class TidyTest(Case):
    def test_only_a_new_input_is_checked(self):
        calls = self.spy_on("clang-tidy-14")
        unused = "int A();\ninline int D(int unused) { return 0; }"

        def checks(name, files=(), *options, succeeds=True, configuration=""):
            tree = self.clone(name, files)
            (tree / ".clang-tidy").unlink()
            (tree / ".clang-tidy").write_text(
                f"Checks: -*,misc-unused-parameters{configuration}\nWarningsAsErrors: '*'\n")
            output = self.run_in(tree, sys.executable, "tools/cached_tidy.py", "../cache", "done",
                                 "src/small/a.cc", "--header-filter=small", "--", "-Isrc", *options,
                                 succeeds=succeeds)
            self.assertEqual("misc-unused-parameters" in output, not succeeds)
            self.assertIn("done: src/small/a.cc src/small/a.h\n", (tree / "done.d").read_text())
            return sum("--header-filter" in call for call in calls())

        self.assertEqual(checks("first"), 1)
        self.assertEqual(checks("same"), 0)
        self.assertEqual(checks("option", (), "-DX"), 1)
        self.assertEqual(checks("configuration", configuration=",bugprone-*"), 1)
        self.assertEqual(checks("excused", {"src/small/a.h": f"{unused}  // NOLINT\n"}), 1)
        self.assertEqual(checks("finding", {"src/small/a.h": f"{unused}\n"}, succeeds=False), 1)
        self.assertEqual(checks("again", {"src/small/a.h": f"{unused}\n"}, succeeds=False), 0)


class ReleasesTest(Case):
    def test_a_release_is_built_once_for_each_set_of_flags(self):
        built = self.directory / "built"
        history = self.clone("history")
        (history / "Makefile").unlink()
        (history / "Makefile").write_text(f"metaStore:\n\techo >> {built}; cp /bin/true $@\n")
        self.run_in(history, "sh", "-c", "git init -q && git add Makefile && git -c user.name=a "
                                         "-c user.email=a@example.com commit -qm a && git tag old")
        self.environment["GIT_DIR"] = str(history / ".git")
        for name, flags, builds in (("first", "", 1), ("same", "", 1), ("flags", "-Os", 2)):
            self.run_in(self.clone(name), "sh", "-c", f"make build/released-old/metaStore "
                                                      f"CXXFLAGS={flags} && build/*/metaStore")
            self.assertEqual(len(built.read_text()), builds)


class LuaTest(Case):
    """`make conda-test` compiles the real source, which needs the network."""

    def fails(self, *arguments):
        return self.run_in(self.clone("tree"), "make", "build/release/liblua.a", *arguments,
                           succeeds=False)

    def test_another_source_is_refused(self):
        for path in ("src/ldo.c", "src/lua.h", "src/luaconf.h", "etc/lua.hpp"):
            (self.directory / "lua" / path).parent.mkdir(parents=True, exist_ok=True)
            (self.directory / "lua" / path).write_text("\n")
        self.assertIn("../lua differs from Lua 5.1.5", self.fails("LUA_SOURCE=../lua"))
        self.assertEqual(list(self.directory.glob("tree/build/release/lua*")), [])

    def test_without_debians_lua_the_source_is_asked_for(self):
        self.program("pkg-config", 'case "$*" in *lua5.1*) exit 1; esac; '
                                   f'exec {shutil.which("pkg-config")} "$@"')
        self.program("apt-get", "exit 100")
        self.assertRegex(self.fails(), "the source of Lua 5.1.5. Download .* LUA_SOURCE=")


class PrerequisitesTest(Case):
    def test_libraries_and_compilers_that_are_too_old_are_named(self):
        for name, version in (("rocksdb", "6.11.4"), ("fmt", "8.1.1"), ("spdlog", "1.15.0")):
            (self.directory / f"{name}.pc").write_text(
                f"Name: {name}\nDescription: {name}\nVersion: {version}\n")
        self.environment["PKG_CONFIG_PATH"] = str(self.directory)
        self.program("g++", f'[ "$1" != -dumpversion ] || exec echo 11; {shutil.which("g++")} "$@"')
        tree = self.clone("tree")
        output = self.run_in(tree, "make", "build/release/libsmall.a", "PAGE_INCLUDES=",
                             succeeds=False)
        self.assertEqual(re.findall(r"(\S+) is (\S+), and must be (\S+) or newer", output),
                         [("g++", "11", "12"), ("rocksdb", "6.11.4", "7.8"),
                          ("fmt", "8.1.1", "9.1")])
        self.assertEqual(list(tree.glob("build/**/*.gch")), [])
        self.run_in(tree, "make", "build/release/packages.ok", "CHECK_VERSIONS=0")

    def install(self, apt_get, succeeds):
        self.program("apt-get", f'echo "$1" >> calls; {apt_get}')
        self.program("sleep", "")
        tree = self.clone("tree")
        output = self.run_in(tree, "make", "deps", "SUDO=", "BUILD_PACKAGES=no-such-package",
                             succeeds=succeeds)
        return output, (tree / "calls").read_text().split()

    def test_it_waits_for_the_locks_of_apt(self):
        output, calls = self.install(
            '[ "$(grep -c "$1" calls)" = 3 ] || { echo "E: Could not get lock /var/lib/$1. '
            'It is held by process 7 (apt-get)" >&2; exit 100; }', succeeds=True)
        self.assertEqual(calls, ["update"] * 3 + ["install"] * 3)
        self.assertEqual(len(re.findall("Waiting .* held by process 7", output)), 2)

    def test_other_errors_of_apt_end_it_at_once(self):
        output, calls = self.install("echo 'E: No network' >&2; exit 100", succeeds=False)
        self.assertEqual(calls, ["update"])
        self.assertIn("E: No network", output)


class ImageContextTest(Case):
    """Applies the ignore file as Docker does, so that it needs no container engine."""

    WILDCARDS = {"**/": "(.*/)?", "*": "[^/]*", "?": "[^/]"}

    def is_in_context(self, name):
        """The last rule that matches the file, or a folder above it, decides."""
        text = (ROOT / "deploy/Dockerfile.dockerignore").read_text()
        for rule in reversed(re.findall(r"^[^#\n].*", text, re.M)):
            pattern = "".join(self.WILDCARDS.get(part, re.escape(part))
                              for part in re.split(r"(\*\*/|\*|\?)", rule.lstrip("!")))
            if re.fullmatch(f"{pattern}(/.*)?", name):
                return rule.startswith("!")
        return True

    def source_files(self):
        names = subprocess.check_output(["git", "ls-files"], cwd=ROOT, text=True).splitlines()
        return [name for name in names if not name.startswith(".") and (ROOT / name).exists()]

    def test_it_has_every_file_of_the_source(self):
        self.assertIn("tools/hook_lua.sh", self.source_files())
        self.assertEqual([name for name in self.source_files() if not self.is_in_context(name)], [])

    def test_it_has_no_data_secrets_or_results_of_a_build(self):
        private = ["data/cluster/1/PEER_SECRETS", "cluster/password", "node.key", ".git/config",
                   "deploy/secrets/password", "deploy/.env", "build/release/metaStore", "metaStore",
                   "dist/metastore-0.8.0-linux-x86_64.tar.gz", "tests/clients/node_modules/a/b.js"]
        self.assertEqual(list(filter(self.is_in_context, private)), [])

    def test_make_finds_a_rule_for_everything_in_it(self):
        tree = self.directory / "context"
        for name in filter(self.is_in_context, self.source_files()):
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, tree / name)
        for variable in ("PGO=1", "PGO=0"):
            plan = self.run_in(tree, "make", "--dry-run", "dist", "CCACHE=", variable)
            self.assertIn("packaging/make_dist.sh", plan)


if __name__ == "__main__":
    unittest.main()
