"""A feature's folder and its line in the list can be deleted, with those of the features that need
it. The rest compiles and serves."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import redis
import servers

ROOT = Path(__file__).resolve().parents[2]
LIST = "src/features/all.cc"
# A command that only the feature provides.
COMMANDS = {
    "coordination": ("ONCE", "token", "SET", "once", "1"),
    "json": ("JSON.SET", "document", "$", "1"),
    "bloom": ("BF.ADD", "filter", "item"),
    "search": ("FT.CREATE", "index", "SCHEMA", "field", "TAG"),
    "backup": ("SAVE",),
    "discovery": ("SENTINEL", "MASTERS"),
    "migration": ("REPLICAOF", "NO", "ONE"),
    "sharding": ("SHARD", "HELP"),
}
# The others have no command of their own.
EFFECTS = {
    "changes": lambda client: client.exists("changes"),
    "eviction": lambda client: "evicted_keys" in client.info("stats"),
}


def needs():
    lines = re.findall(r"^  FEATURE\((.*)\)", (ROOT / LIST).read_text(), re.M)
    return {name: set(rest) for name, *rest in (line.split(", ") for line in lines)}


def with_dependants(feature):
    gone = {feature}
    # The list names a feature after those that it needs.
    for name, needed in needs().items():
        if needed & gone:
            gone.add(name)
    return gone


def build_without(gone, tree):
    """The copy keeps the objects and their times, so only what depends on a deletion compiles."""
    tree.mkdir()
    subprocess.run(["cp", "-a", "Makefile", "mk", "src", "tools", tree], cwd=ROOT, check=True)
    shutil.copytree(ROOT / "build/release", tree / "build/release", ignore=shutil.ignore_patterns(
        "tests", "fuzzers", "lint", "bench", "reference", "metaStore", "test.h*", "simulation.h*"))
    text = (tree / LIST).read_text()
    for name in gone:
        shutil.rmtree(tree / "src/features" / name)
        text = re.sub(rf"^  FEATURE\({name}\b.*\n", "", text, flags=re.M)
    (tree / LIST).write_text(text)
    built = subprocess.run(["make", "-s", "build/release/metaStore"], cwd=tree, text=True,
                           capture_output=True, env={**os.environ, "MAKEFLAGS": ""})
    assert built.returncode == 0, built.stdout + built.stderr
    return tree / "build/release/metaStore"


class WithoutTest(unittest.TestCase):
    def test_each_removable_feature_has_a_check_here(self):
        self.assertEqual(needs().keys(), COMMANDS.keys() | EFFECTS.keys())

    def test_the_server_serves_the_rest(self):
        for feature in needs():
            with self.subTest(feature), tempfile.TemporaryDirectory(dir=ROOT / "build") as scratch:
                gone = with_dependants(feature)
                binary = build_without(gone, Path(scratch) / "tree")
                with mock.patch.dict(os.environ, METASTORE=str(binary)):
                    self.check(gone)

    def check(self, gone):
        with servers.Servers() as started:
            (node,) = started.metastore()
            client = redis.Redis(servers.HOST, node.port)
            client.config_set("change-stream", "changes")
            client.set("key", "value")
            for name, has_effect in EFFECTS.items():
                self.assertEqual(bool(has_effect(client)), name not in gone, name)
            for name, command in COMMANDS.items():
                if name in gone:
                    with self.assertRaisesRegex(redis.ResponseError, "unknown command"):
                        client.execute_command(*command)
                else:
                    client.execute_command(*command)
            self.assertEqual(client.info("everything")["role"], "master")
            started.kill(node)
            node = started.restart(node)
            for path in ("/key", "/-/metrics", "/-/status"):
                subprocess.run(["curl", "-fsS", f"http://{servers.HOST}:{node.http_port}{path}"],
                               check=True, stdout=subprocess.DEVNULL)


if __name__ == "__main__":
    unittest.main()
