"""Under the name redis-server or valkey-server, the binary takes that program's command line."""

import os
import pathlib
import re
import signal
import subprocess
import tempfile
import unittest

import redis

import servers
from support.programs import open_files, spawn
from support.waiting import until
from support.web import readiness

TEMPORARY = ("--save", "", "--appendonly", "no")


def listening_ports(pid):
    inodes = set(re.findall(r"socket:\[(\d+)\]", "".join(open_files(pid))))
    rows = [line.split() for table in pathlib.Path("/proc/net").glob("tcp*")
            for line in table.read_text().splitlines()[1:]]
    return {int(row[1].split(":")[1], 16) for row in rows if row[3] == "0A" and row[9] in inodes}


class StandInTest(unittest.TestCase):
    def setUp(self):
        top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.bin, self.folder, self.tmp = top / "bin", top / "folder", top / "tmp"
        for folder in (self.bin, self.folder, self.tmp):
            folder.mkdir()
        for name in ("redis-server", "valkey-server", "metaStore"):
            (self.bin / name).symlink_to(os.path.abspath(servers.metastore_binary()))
        ports = self.enterContext(servers.Servers()).ports(5)
        self.ports, self.peer_ports = ports[:3], ports[3:]
        self.options = {"cwd": self.folder, "text": True,
                        "env": {**os.environ, "TMPDIR": str(self.tmp)}}

    def run_to_end(self, *args, name="redis-server"):
        return subprocess.run([self.bin / name, *map(str, args)], capture_output=True, timeout=60,
                              **self.options)

    def start(self, *args, lines=""):
        """Returns the process once it has announced its readiness. `log` has the lines so far."""
        process = spawn(self, [self.bin / "redis-server", *map(str, args)], stdin=subprocess.PIPE,
                        stdout=subprocess.PIPE, **self.options)
        with process.stdin:
            process.stdin.write(lines)
        process.log = []
        for line in process.stdout:
            process.log.append(line)
            if "Ready to accept connections" in line:
                return process
        self.fail("".join(process.log))

    def client(self, index=0, **options):
        return self.enterContext(redis.Redis("localhost", self.ports[index], **options))

    def stop(self, process, number=signal.SIGKILL):
        process.send_signal(number)
        return process.wait()

    def test_the_version_is_that_of_the_commands(self):
        self.assertRegex(self.run_to_end("--version").stdout,
                         r"^Redis server v=8\.\d+\.\d+ sha=.* build=metaStore-[\d.]+\n$")
        self.assertIn("Valkey server v=9.", self.run_to_end("-v", name="valkey-server").stdout)
        self.assertIn("standing in for redis-server", self.run_to_end("--help").stdout)

    def test_the_commands_of_the_manual_make_the_link(self):
        page = (servers.ROOT / "docs/using/testing.md").read_text()
        (self.folder / "metaStore").symlink_to(self.bin / "redis-server")
        printed = subprocess.check_output(["sh", "-ec", page.split("```")[1].removeprefix("sh")],
                                          **self.options)
        self.assertIn("build=metaStore", printed)

    def test_it_opens_only_the_ports_that_were_asked_for(self):
        plain = self.start("--port", 1, "--port", self.ports[0])
        self.assertEqual(listening_ports(plain.pid), {self.ports[0]})
        self.assertTrue(plain.log[-1].endswith("Ready to accept connections tcp\n"))
        socket = str(self.tmp / "redis.sock")
        self.assertFalse(listening_ports(self.start("--port", 0, "--unixsocket", socket).pid))
        self.assertTrue(redis.Redis(unix_socket_path=socket).set("key", "v"))
        both = self.start("--port", self.ports[1], "--http-port", self.ports[2])
        self.assertEqual(listening_ports(both.pid), set(self.ports[1:]))
        both.http_port = self.ports[2]
        self.assertEqual(readiness(both), 200)

    def test_servers_in_one_folder_keep_their_own_data(self):
        for flags in ((), ("--dir", self.tmp), ("--save", ""), ("--appendonly", "no"),
                      (*TEMPORARY, "--save", 60, 1)):
            running = [self.start("--port", port, *flags) for port in self.ports]
            for index, process in enumerate(running):
                self.client(index).set("owner", f"{index}{flags}")
                self.stop(process)
            running = [self.start("--port", port, *flags) for port in self.ports[::-1]]
            self.assertEqual([self.client(index).get("owner").decode() for index in range(3)],
                             [f"{index}{flags}" for index in range(3)])
            for process in running:
                self.stop(process)

    def test_sockets_with_one_name_in_different_folders_have_their_own_stores(self):
        for run in (1, 2):
            for socket in (self.tmp / "redis.sock", self.bin / "redis.sock"):
                process = self.start("--port", 0, "--unixsocket", socket)
                self.assertEqual(redis.Redis(unix_socket_path=str(socket)).incr("runs"), run)
                self.stop(process)

    def test_another_port_gets_a_new_store_unless_the_old_one_is_named(self):
        first = self.start("--port", self.ports[0], "--dir", self.tmp)
        self.client().set("key", "kept")
        self.stop(first)
        store = self.tmp / f"metastore-{self.ports[0]}"
        second = self.start("--port", self.ports[1], "--dir", self.tmp)
        self.assertIn(str(store), "".join(second.log))
        self.assertIsNone(self.client(1).get("key"))
        for flags in (("--dir", store), ("--dir", self.tmp, "--data-dir", store)):
            third = self.start("--port", self.ports[2], *flags)
            self.assertEqual(self.client(2).get("key"), b"kept")
            self.stop(third)

    def test_another_dbfilename_is_another_store(self):
        for run in (1, 2):
            for name in ("a.rdb", "b.rdb"):
                process = self.start("--port", self.ports[0], "--dbfilename", name)
                self.assertEqual(self.client().incr("runs"), run)
                self.stop(process)

    def test_a_dump_that_is_newer_than_the_store_is_named_in_the_log(self):
        self.stop(self.start("--port", self.ports[0]), signal.SIGTERM)
        (self.folder / "dump.rdb").touch()
        self.assertIn("dump.rdb is not loaded", "".join(self.start("--port", self.ports[0]).log))

    def test_the_binarys_own_name_neither_hides_nor_displaces_the_store(self):
        file = self.folder / "redis.conf"
        store = self.folder / f"metastore-{self.ports[0]}"
        first = self.start("--port", self.ports[0])
        self.client().set("key", "kept")
        self.stop(first)
        for lines in ("", f"dir {self.folder}\n"):
            file.write_text(f"port {self.ports[0]}\nhttp-port {self.ports[1]}\n{lines}")
            self.assertIn(f"--data-dir {store}", self.run_to_end(file, name="metaStore").stderr)
        for directory, value in ((store, b"kept"), (self.folder, None)):
            own = spawn(self, [self.bin / "metaStore", file, "--data-dir", directory,
                               "--redis-port", str(self.ports[2])],
                        stdout=subprocess.DEVNULL, **self.options)
            until(self.client(2).ping, ignoring=redis.ConnectionError)
            self.assertEqual(self.client(2).get("key"), value)
            self.stop(own)
        self.start(file)
        self.assertEqual(self.client().get("key"), b"kept")

    def test_a_rewritten_file_gains_neither_the_store_nor_addresses(self):
        file, line = self.folder / "redis.conf", f"port {self.ports[0]}"
        for flags, folder in (((), self.folder), (TEMPORARY, self.folder),
                              (("--dir", self.tmp), self.tmp)):
            file.write_text(line + "\n")
            process = self.start(file, *flags)
            self.client().config_rewrite()
            self.stop(process)
            self.assertEqual(re.findall(r"(?m)^\w.*", file.read_text()), [line, f"dir {folder}"])

    def test_a_rewritten_file_alone_finds_the_data_from_any_folder(self):
        file, store = self.folder / "redis.conf", self.tmp / "store"
        (self.folder / "a/b").mkdir(parents=True)
        (self.folder / "a/users.acl").write_text("user default on nopass ~* +@all\n")
        for lines, flags in (("", ()), ("", ("--dbfilename", "a.rdb")), ("dir a", ("--dir", "b")),
                             ("dir a\naclfile users.acl", ("--data-dir", store)),
                             (f"dir {self.bin}\ndata-dir {store}", ("--dir", self.bin))):
            file.write_text(f"port {self.ports[0]}\n{lines}\n")
            self.options["cwd"] = self.folder
            process = self.start(file, *flags)
            self.client().set("key", f"{lines}{flags}")
            self.client().config_rewrite()
            self.stop(process)
            self.options["cwd"], saved = self.tmp, file.read_text()
            process = self.start(file)
            self.assertEqual(self.client().get("key"), f"{lines}{flags}".encode())
            self.client().config_rewrite()
            self.assertEqual(file.read_text(), saved)
            self.stop(process)

    def test_rewrite_is_refused_if_the_next_start_would_undo_an_acl_command(self):
        file = self.folder / "redis.conf"
        file.write_text(f"port {self.ports[0]}\nrequirepass a\nuser app on >p ~* +@all\n")
        for command in ("ACL DELUSER app", "ACL SETUSER app -set", "ACL SETUSER default >b"):
            process, client = self.start(file), self.client(password="a")
            client.execute_command("ACL SETUSER other on >o")
            self.assertTrue(client.config_rewrite())
            client.execute_command(command)
            with self.assertRaisesRegex(redis.ResponseError, "use aclfile with ACL SAVE"):
                client.config_rewrite()
            self.stop(process)
        process, client = self.start(file), self.client(password="a")
        client.config_set("requirepass", "b")
        client.config_rewrite()
        self.stop(process)
        self.start(file)
        self.assertTrue(self.client(password="b").ping())

    def test_a_stand_in_with_a_learner_does_not_undo_config_set(self):
        url, learner = (f"http://{servers.HOST}:{port}" for port in self.peer_ports)
        flags = ("--port", self.ports[0], "--cluster", url)
        process = self.start(*flags)
        self.client().config_set("timeout", 9)
        self.client().execute_command("RAFT ADD 2", learner, "LEARNER")
        self.stop(process)
        self.start(*flags)
        self.client().set("key", "v")
        self.assertEqual(self.client().config_get("timeout"), {"timeout": "9"})

    def test_each_start_undoes_config_set(self):
        flags = ("--port", self.ports[0], "--maxmemory", "100mb", "--timeout", 0)
        process = self.start(*flags)
        before = self.client().config_get()
        for number in (signal.SIGKILL, signal.SIGTERM):
            self.client().config_set("maxmemory", 1, "timeout", 9, "protected-mode", "no",
                                     "notify-keyspace-events", "KEA")
            self.stop(process, number)
            process = self.start(*flags)
            self.assertTrue(self.client().set("key", "v"))
            self.assertEqual(self.client().config_get(), before)

    def test_a_rewritten_option_stays(self):
        (file := self.folder / "redis.conf").write_text(f"port {self.ports[0]}\n")
        process = self.start(file)
        self.client().config_set("timeout", 9)
        self.client().config_rewrite()
        self.stop(process)
        self.start(file)
        self.assertEqual(self.client().config_get("timeout"), {"timeout": "9"})

    def test_it_joins_a_cluster_without_an_http_port(self):
        url, own = (f"http://{servers.HOST}:{port}" for port in self.peer_ports)
        self.start("--port", self.ports[0], "--cluster", url)
        self.client().set("key", "v")
        self.start("--port", self.ports[1], "--join", url, "--peer-url", own)
        self.assertEqual(until(lambda: self.client(1).get("key"), ignoring=redis.RedisError), b"v")

    def test_each_start_applies_the_password_and_the_users(self):
        flags = ("--port", self.ports[0], "--requirepass", "a", "--user", "app", "on", ">p", "+get",
                 "~*")
        process = self.start(*flags)
        for number, password in ((signal.SIGKILL, ""), (signal.SIGTERM, "b")):
            admin = self.client(password="a")
            admin.execute_command("ACL SETUSER app resetpass >q +set")
            admin.config_set("requirepass", password)
            self.stop(process, number)
            process = self.start(*flags)
            for login in ({}, {"password": "b"}, {"username": "app", "password": "q"}):
                with self.assertRaises(redis.RedisError):
                    self.client(**login).get("key")
            self.assertTrue(self.client(password="a").set("key", "v"))
            self.assertEqual(self.client(username="app", password="p").get("key"), b"v")
            with self.assertRaises(redis.exceptions.NoPermissionError):
                self.client(username="app", password="p").set("key", "w")

    def test_a_temporary_store_does_not_claim_to_be_durable(self):
        self.start("--port", self.ports[0], *TEMPORARY)
        client = self.client()
        self.assertEqual(client.config_get("appendonly"), {"appendonly": "no"})
        self.assertEqual(client.info()["aof_enabled"], 0)
        self.assertTrue(client.config_set("appendonly", "no"))
        with self.assertRaisesRegex(redis.ResponseError, "the store is temporary"):
            client.config_set("appendonly", "yes")

    def test_a_link_cannot_keep_data_in_a_temporary_store(self):
        (self.folder / "metastore.temporary.a1b2c3").mkdir()
        (self.folder / "link").symlink_to("metastore.temporary.a1b2c3")
        refused = self.run_to_end("--port", self.ports[0], "--data-dir", "link/data")
        self.assertIn("is a temporary store", refused.stderr)
        self.start("--port", self.ports[0], "--data-dir", "my.metastore.temporary.data")
        self.assertTrue(self.client().set("key", "kept"))

    def test_a_native_file_is_not_taken_for_a_redis_conf(self):
        (self.folder / "node.conf").write_text(f"redis-port 0\nport {self.ports[0]}\n")
        self.assertIn("name it with --config", self.run_to_end("node.conf").stderr)

    def test_without_snapshots_and_aof_the_store_is_temporary(self):
        lasting = self.start("--port", self.ports[0])
        self.client().set("key", "kept")
        self.stop(lasting)
        for _ in range(2):
            killed = self.start("--port", self.ports[0], *TEMPORARY)
            self.assertIn("the store is temporary", killed.log[0])
            self.assertIsNone(self.client().set("key", "lost", get=True))
            self.stop(killed)
        running = [self.start("--port", port, *TEMPORARY) for port in self.ports[1:]]
        self.assertEqual(len(list(self.tmp.iterdir())), 2)
        self.assertEqual([self.stop(process, signal.SIGTERM) for process in running], [0, 0])
        self.assertEqual(list(self.tmp.iterdir()), [])
        self.start("--port", self.ports[0])
        self.assertEqual(self.client().get("key"), b"kept")

    def test_a_file_or_standard_input_gives_options_but_no_temporary_store(self):
        lines = f'port {self.ports[0]}\nsave ""\nappendonly no\nrequirepass secret\n'
        (self.tmp / "redis.conf").write_text(lines)
        first = self.start(self.tmp / "redis.conf")
        self.client(password="secret").set("key", "kept")
        self.stop(first)
        self.start("-", lines=lines)
        self.assertEqual(self.client(password="secret").get("key"), b"kept")

    def test_it_loads_the_dump_of_redis(self):
        with servers.Servers() as others:
            source = redis.Redis(servers.HOST, others.redis().port)
            source.set("key", "from Redis")
            source.save()
            dump = pathlib.Path(source.config_get("dir")["dir"], "dump.rdb").read_bytes()
        (self.folder / "dump.rdb").write_bytes(dump)
        for index, flags in enumerate(((), TEMPORARY)):
            self.start("--port", self.ports[index], *flags)
            self.assertEqual(self.client(index).get("key"), b"from Redis")

    def test_daemonize_returns_while_the_server_runs(self):
        pid_file = self.folder / "redis.pid"
        done = self.run_to_end("--port", self.ports[0], "--daemonize", "yes", "--pidfile", pid_file,
                               *TEMPORARY)
        self.assertEqual(done.returncode, 0)
        pid = int(until(pid_file.read_text, ignoring=OSError))
        try:
            until(self.client().ping, ignoring=redis.ConnectionError)
            self.assertEqual(self.client().info()["process_id"], pid)
        finally:
            os.kill(pid, signal.SIGTERM)
        until(lambda: not list(self.tmp.iterdir()), "the store is removed")

    def test_a_bad_flag_or_a_used_port_is_refused_and_leaves_no_temporary_store(self):
        self.start("--port", self.ports[0])
        for flags, cause in ((("--prot", 1), "'--prot' is not an option"),
                             (("--port", self.ports[0]), "Address already in use"),
                             (("--dir", "mistyped"), "mistyped: No such file"),
                             (("--join", "yes"), "cannot have a temporary store")):
            refused = self.run_to_end(*flags, *TEMPORARY)
            self.assertNotEqual(refused.returncode, 0)
            self.assertIn(cause, refused.stderr)
        self.assertEqual(list(self.tmp.iterdir()), [])


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
