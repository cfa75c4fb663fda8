"""A new node loads the files that Redis has left in its directory, or refuses to start."""

import random
import re
import shlex
import socket
import subprocess
import unittest

from backup_support import url
from import_support import LIBRARY, REDIS_8
from servers import HOST, ask, end_on_signals, metastore_binary
from starting_support import StartingCase
from support.clients import connect, run, script
from support.programs import command_line, spawn
from support.waiting import until

OLD_AOF = b"*3\r\n$3\r\nSET\r\n$1\r\nn\r\n$3\r\n999\r\n*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"


class RedisDirectoryCase(StartingCase):
    def setUp(self):
        super().setUp()
        self.home = self.directory / "redis"
        self.config = self.home / "redis.conf"
        (self.peer,) = self.peer_urls(1)
        (self.http_port,) = self.servers.ports(1)

    def redis(self, *lines, binary=None):
        """Has 999 in its RDB file, and 1000 in its AOF if that is on."""
        server = self.servers.redis_from_file("redis", lines, binary)
        self.port = server.port
        script(server, "SET n 999; RPUSH list a b; SELECT 3; SET other 1 EX 1000")
        run(server, "FUNCTION", "LOAD", LIBRARY)
        script(server, "SAVE; INCR n")
        return server

    def leave_files(self, *lines):
        self.servers.stop([self.redis(*lines)])

    def files(self):
        return {path: path.read_bytes() for path in self.home.rglob("*") if path.is_file()}

    def begin(self, *flags):
        """Starts a node with Redis's configuration, and a new log."""
        (self.directory / "node.log").unlink(missing_ok=True)
        command = [metastore_binary(), str(self.config), "--port", str(self.http_port),
                   "--cluster", self.peer, *flags]
        return self.servers._start("node", command, self.port, self.http_port)

    def start(self, *flags):
        node = self.begin(*flags)
        self.servers._wait_for(node, "PING", "+PONG")
        return node

    def advice(self, node, cause):
        """The arguments of the command that the refused node names."""
        self.assert_refused(node, 1, cause)
        return shlex.split(re.search(r"metaStore (import .*)", node.output.read_text())[1])


class LoadTest(RedisDirectoryCase):
    def test_it_finds_the_directory_as_redis_does(self):
        self.leave_files()
        self.config.write_text("dir ..\ndir redis\n")
        for arguments in ([], ["redis.conf"]):
            flags = [*arguments, "--cluster", self.peer, "--http-port", self.http_port,
                     "--redis-port", self.port]
            node = spawn(self, command_line(*flags), cwd=self.home, stdout=subprocess.DEVNULL)
            self.assertEqual(until(lambda: ask(self.port, "GET n"), ignoring=OSError), "999")
            node.kill()
            node.wait()

    def check_loads(self, counter, *lines):
        self.leave_files(*lines)
        before = self.files()
        node = self.start()
        self.assertEqual(script(node, "INCR n; LRANGE list 0 -1; FCALL one 0"),
                         [counter + 1, [b"a", b"b"], 1])
        self.assertGreater(connect(node, db=3).ttl("other"), 900)
        self.servers.kill(node)
        self.assertEqual(script(node := self.start(), "INCR n; FLUSHALL"), [counter + 2, b"OK"])
        self.servers.stop([node])
        self.assertEqual(run(node := self.start(), "DBSIZE"), 0)
        self.servers.stop([node])
        self.assertLessEqual(before.items(), self.files().items())
        self.assertFalse((self.home / "import.tmp").exists())
        self.tool("check", "--data-dir", self.home)

    def test_an_rdb_file_is_loaded_once(self):
        self.check_loads(999, "dbfilename shop.data")

    def test_an_aof_is_loaded_once_and_wins_over_the_rdb_file(self):
        self.check_loads(1000, "appendonly yes", "appenddirname log", "appendfilename shop")

    def test_the_rdb_file_wins_if_the_aof_is_off(self):
        self.leave_files("appendonly yes")
        self.assertEqual(run(self.start("--appendonly", "no"), "GET n"), b"999")

    def test_an_old_aof_is_loaded_without_its_incomplete_end_if_redis_would(self):
        self.leave_files()
        (self.home / "appendonly.aof").write_bytes(OLD_AOF + b"*2\r\n$4\r\nIN")
        self.advice(self.begin("--appendonly", "yes", "--aof-load-truncated", "no"),
                    "--allow-truncated")
        self.assertEqual(script(self.start("--appendonly", "yes"), "GET n; DBSIZE"), [b"1000", 1])

    def test_the_files_are_found_if_the_data_is_elsewhere(self):
        self.leave_files()
        before = self.files()
        node = self.start("--data-dir", str(self.directory / "own"))
        self.assertEqual(run(node, "GET n"), b"999")
        self.assertEqual(self.files(), before)

    def test_revisions_begin_above_those_of_any_earlier_cluster(self):
        self.leave_files()
        self.assertGreater(run(self.start(), "REVISION n"), 1 << 50)

    def test_the_configured_password_and_options_apply(self):
        self.leave_files()
        node = self.begin("--requirepass", "secret", "--maxmemory", "50mb")
        self.await_log(node, "serving Redis clients")
        client = connect(node, password="secret")
        self.assertEqual(client.get("n"), b"999")
        self.assertEqual(client.config_get("maxmemory"), {"maxmemory": str(50 << 20)})
        self.assertRaisesRegex(Exception, "(?i)auth", connect(node).get, "n")

    def test_a_member_that_joins_later_gets_the_data(self):
        self.leave_files()
        self.start()
        other = self.launch("other", "--join", self.peer, "--peer-url", *self.peer_urls(1))
        self.await_voter(other)
        self.assertEqual(run(other, "GET n"), b"999")

    def test_a_node_that_has_run_ignores_files_that_appear(self):
        self.leave_files()
        (self.home / "dump.rdb").rename(self.home / "aside")
        self.assertEqual(script(node := self.start(), "DBSIZE; SET n 5"), [0, b"OK"])
        self.servers.stop([node])
        (self.home / "aside").rename(self.home / "dump.rdb")
        self.assertEqual(script(node := self.start(), "DBSIZE; GET n"), [1, b"5"])
        self.servers.stop([node])
        self.assertIn("--url", self.tool("import", self.home / "dump.rdb", "--data-dir", self.home,
                                         code=1))

    def test_an_export_in_a_data_directory_is_loaded(self):
        (old,) = self.servers.metastore()
        run(old, "SET n 7")
        (self.directory / "new").mkdir()
        self.tool("export", "--url", url(old), "--output", self.directory / "new/dump.rdb")
        self.await_log(node := self.launch("new"), "serving Redis clients")
        self.assertEqual(run(node, "GET n"), b"7")

    def test_an_interrupted_load_serves_nothing_and_begins_again(self):
        server = self.redis("appendonly yes", "auto-aof-rewrite-percentage 0")
        client, value = connect(server), random.Random(0).randbytes(1000)
        for _ in range(30):
            client.rpush("large", *[value] * 1000)
        self.servers.stop([server])
        for end in (self.servers.kill, lambda node: self.servers.stop([node])):
            old = set(self.home.glob("import.tmp/*/db"))
            node = self.begin()
            until(lambda: len(set(self.home.glob("import.tmp/*/db")) - old) > 1, poll_s=0.002)
            for port in (self.port, self.http_port):
                self.assertRaises(ConnectionRefusedError, socket.create_connection, (HOST, port))
            end(node)
            self.assertNotIn("imported", node.output.read_text())
        self.assertEqual(node.process.returncode, 0)
        self.assertEqual(script(self.start(), "GET n; LLEN large"), [b"1000", 30_000])
        self.assertFalse((self.home / "import.tmp").exists())


class RefusalTest(RedisDirectoryCase):
    def test_the_advice_for_a_damaged_file_works(self):
        self.leave_files('dbfilename "my shop.rdb"')
        dump = self.home / "my shop.rdb"
        dump.write_bytes(dump.read_bytes()[:-8] + b"checksum")
        self.advice(self.begin(), "--ignore-checksum")
        command = self.advice(self.begin(), "--ignore-checksum")
        self.tool(*command, code=1)
        self.tool(*command, "--ignore-checksum")
        self.assertEqual(run(self.start(), "GET n"), b"999")

    def test_remains_of_a_file_do_not_pass_for_an_empty_one(self):
        self.leave_files()
        dump = (self.home / "dump.rdb").read_bytes()
        for remains in (b"", dump[:4], dump[:-20], bytes(len(dump))):
            (self.home / "dump.rdb").write_bytes(remains)
            self.advice(self.begin(), "dump.rdb")
        (self.home / "appendonly.aof").write_bytes(OLD_AOF + bytes(100))
        self.advice(self.begin("--appendonly", "yes"), "--allow-truncated")

    @unittest.skipUnless(REDIS_8.exists(), "needs Redis 8.8")
    def test_the_advice_for_an_unsupported_type_works(self):
        script(server := self.redis(binary=REDIS_8), "ARSET odd 0 x; SAVE")
        self.servers.stop([server])
        self.tool(*self.advice(self.begin(), "--skip-unsupported"), "--skip-unsupported")
        self.assertEqual(script(self.start(), "GET n; EXISTS odd"), [b"1000", 0])

    def test_the_advice_for_other_databases_in_cluster_mode_works(self):
        self.leave_files()
        self.tool(*self.advice(self.begin("--cluster-enabled", "yes"), "--db 0"), "--db", 0)
        self.assertEqual(run(self.start("--cluster-enabled", "yes"), "GET n"), b"999")

    def test_a_file_that_redis_would_ignore_is_not_passed_over(self):
        self.leave_files()
        self.tool(*self.advice(self.begin("--appendonly", "yes"), "Redis would ignore it"))
        self.assertEqual(run(self.start("--appendonly", "yes"), "GET n"), b"999")

    def test_missing_and_unreadable_parts_are_refused(self):
        self.leave_files("appendonly yes")
        for pattern in ("*.incr.aof", "*.manifest"):
            (part,) = self.home.glob(f"appendonlydir/{pattern}")
            part.unlink()
            self.advice(self.begin(), part.name)
        (self.home / "dump.rdb").unlink()
        (self.home / "dump.rdb").symlink_to("unmounted")
        self.advice(self.begin("--appendonly", "no"), "dump.rdb")

    def test_without_a_redis_conf_an_option_must_choose_between_two_files(self):
        self.leave_files("appendonly yes")
        self.advice(self.launch("first", directory=self.home), "--appendonly yes or no")
        node = self.launch("second", "--appendonly", "yes", directory=self.home)
        self.await_log(node, "serving Redis clients")
        self.assertEqual(run(node, "GET n"), b"1000")

    def test_nothing_is_loaded_while_redis_has_the_port(self):
        server = self.redis()
        self.assert_refused(self.begin(), 1, "stop it first")
        script(server, "INCR n; SAVE")
        self.servers.stop([server])
        self.assertEqual(run(self.start(), "GET n"), b"1001")

    def test_a_node_with_peers_refuses_before_it_writes_or_joins(self):
        self.leave_files()
        before = self.files()
        (cluster,) = self.servers.metastore()
        for number, flags in enumerate((["--id", 1, "--cluster", ",".join(self.peer_urls(3))],
                                        ["--join", self.peer, "--peer-url", *self.peer_urls(1)])):
            node = self.launch(f"member{number}", *flags, directory=self.home)
            command = self.advice(node, "peers")
        self.assertEqual(self.files(), before)
        self.tool(*command[:-1], url(cluster))
        self.assertEqual(run(cluster, "GET n"), b"999")


if __name__ == "__main__":
    end_on_signals()
    unittest.main()
