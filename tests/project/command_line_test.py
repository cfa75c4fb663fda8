"""The subcommands' flags, help and exit codes.

ReleasedSpellingsTest also passes with release 1ced316 as METASTORE, and its test of `check` and
`new-cluster` with release 6639289, which has no other subcommands.
"""

import re
import shlex
import subprocess
import unittest

import redis
import servers
from support.cases import ServersCase
from support.programs import checked_tool

SUBCOMMANDS = {"backup", "check", "check-config", "compare", "export", "help", "import", "log",
               "new-cluster", "restore", "status", "init", "doctor", "migrate", "shard", "rotate",
               "renew", "space"}
HELP_OPTION = r"(?m)^  --([\w-]+)  \("
REFERENCE_OPTION = r"(?m)^\| `([\w-]+)` .* \| (?:node|cluster)(?:, at start)? \| "


class CommandLineTest(ServersCase):
    def expect(self, exit_code, line, pattern=""):
        output = checked_tool(*shlex.split(line), code=exit_code, cwd=self.servers.directory,
                              timeout_s=60, stdin=subprocess.DEVNULL)
        if pattern:
            self.assertRegex(output, pattern, line)
        return output


class ReleasedSpellingsTest(CommandLineTest):
    def test_check_and_new_cluster(self):
        (node,) = self.servers.metastore()
        self.servers.stop([node])
        for exit_code, line in (
                (0, "check --help"),
                (0, f"check --data-dir {node.data}"),
                (0, f"check --findings 007 --data-dir absent --data-dir {node.data}"),
                (0, f"check --data-dir {node.data} --findings {10 ** 30}"),
                (2, "check"),
                (2, "check --data-dir absent"),
                (2, f"check --data-dir {node.data} --findings -1"),
                (2, f"check --data-dir {node.data} --findings ''"),
                (2, f"check --data-dir {node.data} --checksums-only"),
                (2, f"check {node.data}"),
                (0, "new-cluster --data-dir d --help"),
                (0, f"new-cluster --peer-url http://[::1]:1/ --data-dir {node.data}"),
                (1, "new-cluster --data-dir absent"),
                (2, "new-cluster"),
                (2, f"new-cluster --data-dir {node.data} --peer-url http://host")):
            self.expect(exit_code, line)

    def test_the_subcommands_that_move_data(self):
        (node,) = self.servers.metastore()
        redis.Redis(servers.HOST, node.port).set("--key", "value")
        address = f"{servers.HOST}:{node.port}"
        url = f"--url {address}"
        for exit_code, line in (
                (0, f"backup --output --archive --url redis://{address}/ --timeout 0"),
                (2, f"backup --output '' {url}"),
                (2, f"backup --output file {url} --cert file"),
                (2, f"backup --output file --url redis://{address} --cacert file"),
                (2, f"backup --output file {url}/1"),
                (2, f"backup --output file {url} --password-file absent"),
                (0, "check --checksums-only --from --archive --findings 1"),
                (2, "check --from --archive --data-dir d"),
                (0, "restore --list --from --archive --list"),
                (0, "restore --from --archive --data-dir new --peer-url http://host:1"),
                (1, "restore --from absent --list"),
                (2, "restore --from --archive"),
                (1, "log --from absent --since 1.2 --until @1767323045 --match --x"),
                (2, "log --from absent --since yesterday"),
                (0, f"export --output -dump.rdb --target redis-7.0 --url valkey://{address}"),
                (0, "export --from --archive --output [a,b] --temp-dir . --allow-loss"),
                (2, f"export --from --archive --output file {url}"),
                (2, f"export --output file --until 1 {url}"),
                (0, f"import --temp-dir . -dump.rdb --replace {url}"),
                (0, f"import [a,b] --dry-run --skip-unsupported --allow-truncated {url}"),
                (1, f"import {url} [a,b]"),
                (2, f"import [a,b] [a,b] {url}"),
                (2, f"import [a,b] --replace --keep-existing {url}"),
                (0, f"compare {address} --match '' {address} --findings 0 --ttl-tolerance 5"),
                (0, f"compare --source-url {address} {address} --target-timeout 5"),
                (0, f"compare --target-url {address} {address}"),
                (2, f"compare {address}"),
                (2, f"compare {address} {address} {address}"),
                (2, f"compare {address} {address} --ttl-tolerance -1")):
            self.expect(exit_code, line)

    def test_status(self):
        (node,) = self.servers.metastore()
        address = f"{servers.HOST}:{node.http_port}"
        for line in (f"--port {node.http_port}", address, f"http://{address}/-/status?a@b",
                     f"--user '' --password-file '' --port '' {address}",
                     f"http://{address} --cacert unused --cert unused", f"{address} --key unused"):
            self.expect(0, f"status {line}", "Alarms: none")
        for line in (f"{address} --port {node.http_port}", f"{address} {address}", f"{address} -x",
                     f"redis://{address}", f"{address} --password-file absent"):
            self.expect(2, f"status {line}")


class HelpTest(CommandLineTest):
    def test_the_help_has_the_subcommands_and_the_common_options(self):
        short = self.expect(0, "--help")
        self.assertEqual(self.expect(0, "-h"), short)
        self.assertLessEqual(len(short.splitlines()), 55)
        self.assertLessEqual(SUBCOMMANDS, set(re.findall(r"^  (\S+)", short, re.M)))
        self.assertIn("data-dir", re.findall(HELP_OPTION, short))
        self.assertNotIn("--block-cache", short)
        self.assertIn("--help-all", short.splitlines()[-1])

    def test_help_all_has_every_option(self):
        full = self.expect(0, "--help-all")
        reference = (servers.ROOT / "docs/operating/options.md").read_text()
        self.assertCountEqual(re.findall(HELP_OPTION, full),
                              re.findall(REFERENCE_OPTION, reference))

    def test_the_generated_files_put_tuning_after_the_rest_and_inert_options_last(self):
        for name in ("docs/operating/options.md", "conf/metastore.conf"):
            self.assertRegex((servers.ROOT / name).read_text(), r"(?s)\n\W*backup-dir\b.*"
                             r"\n## Advanced\n.*\n\W*block-cache\b.*"
                             r"\n## Redis options without effect\n.*\n\W*list-compress-depth\b")

    def test_every_subcommand_is_listed_and_described(self):
        overview = self.expect(0, "help")
        self.assertEqual(set(re.findall(r"^  (\S+)", overview, re.M)), SUBCOMMANDS)
        self.assertIn(overview.rsplit("\n\n", 1)[0], self.expect(0, "--help"))
        for name in SUBCOMMANDS:
            self.assertEqual(self.expect(0, f"help {name}", f"(?s)^Usage: metaStore .*{name}"),
                             self.expect(0, f"{name} --help"))

    def test_all_clients_have_the_same_connection_flags(self):
        for name, prefix in (("backup", ""), ("export", ""), ("import", ""), ("status", ""),
                             ("compare", "source-"), ("compare", "target-")):
            text = self.expect(0, f"help {name}")
            for flag in ("url", "user", "password-file", "cacert", "cert", "key", "sni", "timeout"):
                self.assertIn(f"\n  --{prefix}{flag} ", text)

    def test_an_error_names_its_cause_in_one_line(self):
        for line, cause in (
                ("help nosuch", "'nosuch' is not a subcommand"),
                ("backup --ouput file", "unknown option --ouput"),
                ("backup --pasword=secret", "unknown option --pasword;"),
                ("backup redis://:secret@host", "unexpected argument with a URL;"),
                ("backup", "--output is required"),
                ("backup --output", "--output needs a value"),
                ("check directory", "unexpected argument directory"),
                ("check --data-dir=d --findings=many", "--findings: 'many' is not a whole number"),
                ("check --data-dir d --checksums-only", "--checksums-only requires --from"),
                ("check --data-dir d --from f", "--data-dir excludes --from"),
                ("import --dry-run", "PATH is required"),
                ("import file --dry-run=no", "--dry-run takes no value"),
                ("new-cluster --data-dir d --peer-url x", "--peer-url: 'x' is not of the form"),
                ("status ftp://host", "the URL has an unknown scheme; use http://")):
            self.assertEqual(self.expect(2, line, re.escape(cause)).count("\n"), 1)


if __name__ == "__main__":
    unittest.main()
