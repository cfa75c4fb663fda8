"""The slips that someone can make on the first day, and the message that each one must get.

The nodes are those of `metaStore init`, as in docs/operating/first-day.md, on loopback addresses.
"""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import servers
from support.programs import command_line, spawn
from support.waiting import until

HOSTS = {1: "127.0.0.1", 2: "127.0.0.2", 3: "127.0.0.3"}
LOGIN = "--cacert cluster/ca.crt --password-file cluster/password"

# Each row is a slip and its message. A string is a shell command, which runs beside a working
# cluster and must fail. A dictionary holds options with which node 3 is wrongly started while the
# others wait. After all of those, the right options must found the cluster with the same directory.
MISTAKES = [
    ("metaStore init", "name the host"),
    ("metaStore init a,b,c --output new", "separate hosts with spaces"),
    ("metaStore init a:6379 --output new", "without scheme or port"),
    ("metaStore init a b a --output new", "twice"),
    ("metaStore init a b c", "exists"),
    ("metaStore init a b c --backup-dir backup --output new", "absolute path"),
    ("metaStore init a b c --backupdir /mnt/backup --output new", "unknown option --backupdir"),
    ("cluster/127.0.0.1/install.sh host1", "the only options are"),
    ("metaStore doktor", "metaStore help lists them"),
    ("metaStore doctor 127.0.0.1:$TLS", "needs TLS"),
    ("metaStore doctor rediss://127.0.0.1:$TLS", "check the CA"),
    ("metaStore doctor rediss://127.0.0.1:$TLS --cacert other/ca.crt", "check the CA"),
    ("metaStore doctor rediss://127.0.0.1:$TLS --cacert cluster/ca.key",
     "cannot load cluster/ca.key"),
    (f"metaStore doctor rediss://localhost:$TLS {LOGIN}", "hostname mismatch"),
    ("metaStore doctor rediss://127.0.0.1:$TLS --cacert cluster/ca.crt", "needs a password"),
    ("metaStore doctor rediss://:wrong@127.0.0.1:$TLS --cacert cluster/ca.crt",
     "refused the user or password"),
    (f"metaStore doctor rediss://127.0.0.1:$HTTP {LOGIN}", "this is the HTTP port"),
    (f"metaStore doctor rediss://127.0.0.1:$PEER {LOGIN}", "check the port"),
    (f"metaStore doctor rediss://127.0.0.1:$CLOSED {LOGIN}", "Connection refused"),
    (f"metaStore doctor https://127.0.0.1:$HTTP {LOGIN}", "use redis://HOST:PORT"),
    ("metaStore status 127.0.0.1:$HTTP", "needs TLS"),
    (f"metaStore status https://127.0.0.1:$TLS {LOGIN}", "use the node's HTTP port"),
    ("metaStore status https://127.0.0.1:$HTTP --cacert cluster/ca.crt", "password is missing"),
    ("curl -sS --fail-with-body --cacert cluster/ca.crt https://127.0.0.1:$HTTP/"
     " -u default:$(cat cluster/password)", "/-/status.txt"),
    ("curl -sS --fail-with-body --cacert cluster/ca.crt https://127.0.0.1:$HTTP/",
     "needs the password"),
    ("metaStore check --from absent", "cannot open absent"),
    ("mkdir empty; metaStore check --from empty", "holds no backup"),
    ("metaStore check /mnt/backup", "unexpected argument"),
    ("metaStore restore --from absent --data-dir trial", "cannot open absent"),
    ("metaStore restore --from backup --data-dir data1 --peer-url http://127.0.0.1:7021",
     "restore never overwrites"),
    ("metaStore restore --from backup --data-dir trial --peer-url 127.0.0.1:7021",
     "not of the form http://HOST:PORT"),
    ("metaStore --data-dir data1 --redis-port $CLOSED", "in use by another process"),
    ("metaStore --data-dir trial --redis-port $TLS --port $CLOSED",
     "Address already in use.*--redis-port|--redis-port.*Address already in use"),
    ("metaStore cluster/127.0.0.1/node.crt", "node.crt:1: unknown option"),
    ("metaStore --config cluster", "not a regular file"),
    ("metaStore migrate redis://127.0.0.1:$CLOSED rediss://127.0.0.1:$TLS"
     " --target-cacert cluster/ca.crt --target-password-file cluster/password",
     "cannot connect to 127.0.0.1"),
    ({"cluster": "{1},http://127.0.0.2:{closed},{3}"}, "different lists in --cluster"),
    ({"cluster": "{2},{1},{3}"}, "different lists in --cluster"),
    ({"cluster": "{1},{2},http://127.0.0.3:{tls}"}, "already in use; see --tls-port"),
    ({"id": "2"}, "is another node running there"),
    ({"id": "2", "peer-listen": "127.0.0.3:{peer}"}, "node 2 has another disk"),
    ({"id": "4"}, "id 4 has no address"),
    ({"sentinel-auth": "none"}, "apply only to sentinel-port"),
    ({"sentinel-port": "{closed}", "sentinel-auth": "none", "sentinel-password": "lookup"},
     "remove it or sentinel-password"),
    ({"cluster-secret": "another-secret-of-enough-length"}, "cluster-secret is missing or wrong"),
    ({"tls-cluster": "no"}, "needs tls-cluster yes"),
    ({"tls-ca-cert-file": "other/ca.crt"}, "the CA must be the same on every node"),
    ({"tls-key-file": "cluster/127.0.0.1/node.key"}, "is not the key of the certificate"),
    ({"tls-cert-file": "absent.crt"}, "cannot load tls-cert-file"),
    ({"join": "http://127.0.0.1:{http}", "peer-url": "{3}"}, "a member's peer port"),
    ({"join": "http://127.0.0.1:{tls}", "peer-url": "{3}"}, "a member's peer port"),
]


class FirstMistakesTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        ports = self.enterContext(servers.Servers()).ports(4)
        self.ports = dict(zip(("tls", "peer", "http", "closed"), ports))
        self.urls = {i: f"http://{host}:{self.ports['peer']}" for i, host in HOSTS.items()}
        (self.directory / "bin").mkdir()
        (self.directory / "bin/metaStore").symlink_to(os.path.abspath(servers.metastore_binary()))
        for name in ("cluster", "other"):
            self.assertEqual(self.shell(
                f"metaStore init {' '.join(HOSTS.values())} --output {name}"
                " --tls-port $TLS --peer-port $PEER --http-port $HTTP")[0], 0)

    def shell(self, command):
        variables = {name.upper(): str(port) for name, port in self.ports.items()}
        variables["PATH"] = f"{self.directory}/bin:{os.environ['PATH']}"
        done = subprocess.run(command, shell=True, cwd=self.directory, env=variables, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120)
        return done.returncode, done.stdout

    def start(self, number, changes=()):
        files = f"cluster/{HOSTS[number]}"
        options = {"config": f"{files}/metastore.conf", "data-dir": f"data{number}",
                   "backup-dir": "backup", "tls-cert-file": f"{files}/node.crt",
                   "tls-key-file": f"{files}/node.key", "tls-ca-cert-file": f"{files}/ca.crt"}
        for name, value in dict(changes).items():
            options[name] = value.format(None, *self.urls.values(), **self.ports)
        flags = [word for name, value in options.items() for word in (f"--{name}", value)]
        with open(self.directory / f"{number}.log", "wb") as log:
            return spawn(self, command_line(*flags), cwd=self.directory, stdout=log, stderr=log)

    def log(self, number):
        return (self.directory / f"{number}.log").read_text()

    def await_log(self, number, message, node):
        until(lambda: node.poll() is not None or re.search(message, self.log(number)),
              explain=lambda: self.log(number))
        self.assertRegex(self.log(number), message)

    def doctor(self):
        return self.shell(f"metaStore doctor rediss://127.0.0.1:$TLS {LOGIN}")[1]

    def await_cluster(self):
        until(lambda: re.search("ok +members +3 of 3", self.doctor()), poll_s=0.2,
              explain=lambda: self.doctor() + self.log(3))

    def test_commands_name_the_mistake(self):
        for number in HOSTS:
            self.start(number)
        self.await_cluster()
        until(lambda: self.shell("metaStore check --from backup")[0] == 0, poll_s=0.2)
        for command, message in (row for row in MISTAKES if isinstance(row[0], str)):
            with self.subTest(command):
                code, output = self.shell(command)
                self.assertNotEqual(code, 0, output)
                self.assertRegex(output, message)
        self.assertFalse((self.directory / "new").exists())

    def test_a_first_start_names_the_mistake_and_can_be_corrected(self):
        first = self.start(1)
        self.start(2)
        self.await_log(1, r"not founded yet, and needs all.*--cluster\. Node 3 ", first)
        report = self.doctor()
        self.assertIn("not founded yet, and needs all", report)
        self.assertNotRegex(report, "majority|Start the node")
        for changes, message in (row for row in MISTAKES if isinstance(row[0], dict)):
            node = self.start(3, changes)
            with self.subTest(changes):
                self.await_log(3, message, node)
            node.terminate()
            node.wait()
        self.start(3)
        self.await_cluster()

    def test_a_member_keeps_its_data_whatever_the_options(self):
        nodes = [self.start(number) for number in HOSTS]
        self.await_cluster()
        for node in nodes:
            node.kill()
            node.wait()
        identity = (self.directory / "data3/IDENTITY").read_text().splitlines()[:4]
        shutil.copytree(self.directory / "data1", self.directory / "copy")
        for changes, message in (({"data-dir": "copy"}, "If the directory is a copy"),
                                 ({"cluster": "{2},{1},{3}"}, "applies only when"),
                                 ({"id": "2"}, "belongs to node 3")):
            node = self.start(3, changes)
            self.await_log(3, message, node)
            node.kill()
            node.wait()
            self.assertEqual((self.directory / "data3/IDENTITY").read_text().splitlines()[:4],
                             identity)

    def test_an_empty_founder_follows_a_cluster_that_has_corrected_its_address(self):
        wrong = {"cluster": "{1},{2},http://127.0.0.3:{closed}", "require-all-founders": "no"}
        third = self.start(3, wrong)
        self.await_log(3, "serving Redis clients", third)
        third.kill()
        third.wait()
        for number in (1, 2):
            self.start(number, wrong)
        until(lambda: self.shell(
            "REDISCLI_AUTH=$(cat cluster/password) redis-cli -e --tls --cacert cluster/ca.crt"
            f" -p $TLS RAFT ADD 3 {self.urls[3]}")[0] == 0, poll_s=0.2)
        self.start(3)
        self.await_cluster()

    def stop_once_it_serves(self, number, changes=()):
        node = self.start(number, changes)
        self.await_log(number, "serving Redis clients", node)
        node.terminate()
        node.wait()

    def test_an_absent_founder_founds_nothing_beside_its_running_cluster(self):
        self.stop_once_it_serves(3)
        for number in (1, 2):
            self.start(number, {"require-all-founders": "no"})
        for number in (1, 2):
            until(lambda: "leader" in self.log(number))
        self.stop_once_it_serves(3, {"cluster": "{1},{2},{3},http://127.0.0.3:{closed}"})
        self.assertNotIn("afresh", self.log(3))
        self.await_log(3, "belongs to node 3", self.start(3, {"cluster": "{3}", "id": "1"}))
        self.await_log(3, "keeping the data directory", self.start(
            3, {"cluster": "{3}", "id": "1", "cluster-secret": "another-secret-of-enough-length"}))
        until(lambda: "belongs to node 3" in self.log(3), explain=lambda: self.log(3))
        self.start(3)
        self.await_cluster()

    def test_a_state_without_a_log_is_kept_even_if_it_is_damaged(self):
        node = self.start(1, {"cluster": "{1}"})
        until(lambda: re.search("ok +backups?", self.doctor()), poll_s=0.2, explain=self.doctor)
        node.terminate()
        node.wait()
        self.shell("rm -r data1/raft data1/raft.size data1/db/CURRENT")
        tables = set(self.directory.glob("data1/db/*/*.sst"))
        self.assertTrue(tables)
        for _ in range(2):  # The first of these starts creates a new log.
            self.assertEqual(self.start(1, {"cluster": "http://127.0.0.1:{closed}"}).wait(120), 1)
            self.assertEqual(set(self.directory.glob("data1/db/*/*.sst")), tables)

    def test_a_correction_that_was_interrupted_is_finished(self):
        for deleted in ("db", "db raft.size", "db raft.size raft/*", "db raft.size raft"):
            self.stop_once_it_serves(3, {"cluster": "{2},{1},{3}"})
            self.shell(f"cd data3; rm -r {deleted}")
            self.stop_once_it_serves(3)
            self.assertIn("starting afresh", self.log(3), deleted)

    def test_doctor_without_sudo_names_the_file_that_it_may_not_read(self):
        code, output = self.shell("""unshare --mount sh -ec '
            cp -L bin/metaStore program; chmod 755 .
            mount -t tmpfs tmpfs /etc; mkdir -m 750 /etc/metastore
            exec unshare --net setpriv --reuid 65534 --regid 65534 --clear-groups \
                ./program doctor'""")
        if os.geteuid() != 0 or output.startswith("unshare:"):
            self.skipTest("it needs root and namespaces")
        self.assertEqual(code, 2, output)
        self.assertRegex(output, "/etc/metastore/metastore.conf.*with sudo")


if __name__ == "__main__":
    unittest.main()
