"""A feature's folder and its line in the list can be deleted, with those of the features that need
it. The rest compiles and serves. A folder and a line also suffice to add a feature."""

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
from support.nodes import crash

ROOT = Path(__file__).resolve().parents[2]
LIST = "src/features/all.cc"
# A command that only the feature provides.
COMMANDS = {
    "coordination": ("ONCE", "token", "SET", "once", "1"),
    "scrub": ("SCRUB", "START"),
    "key_index": ("DELPREFIX", "none"),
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
    "http_commands": lambda client: client.config_get("http-commands"),
    "space": lambda client: b"Usage: metaStore space" in binary_of(client),
    # A lone node has no follower to warm.
    "warming": lambda client: b"WarmingService" in binary_of(client),
}
OPTIONS = {"changes": "change-stream", "coordination": "once-retention", "eviction": "maxmemory"}


def binary_of(client):
    return Path(f"/proc/{client.info('server')['process_id']}/exe").read_bytes()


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


def build(tree, gone=(), added=()):
    """The copy keeps the objects and their times, so only what depends on a change compiles."""
    tree.mkdir()
    subprocess.run(["cp", "-a", "Makefile", "mk", "src", "tools", tree], cwd=ROOT, check=True)
    shutil.copytree(ROOT / "build/release", tree / "build/release", ignore=shutil.ignore_patterns(
        "tests", "fuzzers", "lint", "bench", "reference", "metaStore", "test.h*", "simulation.h*"))
    text = (tree / LIST).read_text()
    for name in gone:
        shutil.rmtree(tree / "src/features" / name)
        text = re.sub(rf"^  FEATURE\({name}\b.*\n", "", text, flags=re.M)
    for name in added:
        shutil.copytree(ROOT / "tests/project" / name, tree / "src/features" / name)
        text = text.replace("  /* The features", f"  FEATURE({name}) \\\n  /* The features")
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
                binary = build(Path(scratch) / "tree", gone)
                with mock.patch.dict(os.environ, METASTORE=str(binary)):
                    self.check(gone)

    def check(self, gone):
        with servers.Servers() as started:
            (node,) = started.metastore()
            client = redis.Redis(servers.HOST, node.port)
            for name, option in OPTIONS.items():
                self.assertEqual(bool(client.config_get(option)), name not in gone, name)
            if "changes" not in gone:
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
            node = crash(started, node)
            for path in ("/key", "/-/metrics", "/-/status"):
                subprocess.run(["curl", "-fsS", f"http://{servers.HOST}:{node.http_port}{path}"],
                               check=True, stdout=subprocess.DEVNULL)


class ExampleFeatureTest(unittest.TestCase):
    def test_the_example_of_the_contributing_guide_is_replicated_and_durable(self):
        scratch = self.enterContext(tempfile.TemporaryDirectory(dir=ROOT / "build"))
        binary = build(Path(scratch) / "tree", added=["tally"])
        self.enterContext(mock.patch.dict(os.environ, METASTORE=str(binary)))
        started = self.enterContext(servers.Servers())
        first, second, third = started.metastore(3)
        self.assertEqual(servers.ask(first.port, "CONFIG SET tally-max 10", 60), "+OK")
        self.assertEqual(servers.ask(second.port, "TALLY.ADD 7", 60), ":7")
        third = crash(started, third)
        self.assertIn("tally-max", servers.ask(third.port, "TALLY.ADD 4", 60))
        self.assertEqual(servers.ask(third.port, "TALLY.GET", 60), ":7")
        self.assertIn("tally:7", servers.ask(third.port, "INFO stats", 60))
        started.stop([third])
        report = subprocess.check_output([binary, "check", "--data-dir", third.data])
        self.assertIn(b"clean", report)


if __name__ == "__main__":
    unittest.main()
