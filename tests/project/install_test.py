"""`make install`, the build's flags, and readiness notification."""

import os
import re
import shlex
import shutil
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import manual_pages
from servers import HOST, ROOT, Servers, ask, metastore_binary
from support.nodes import launch_and_wait


def make(*arguments, **environment):
    return subprocess.run([shutil.which("make"), "-C", ROOT, *arguments], text=True,
                          env={"PATH": os.environ["PATH"], **environment},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


class InstallTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def install(self, *arguments):
        result = make("install", "PREBUILT=/bin/true", *arguments, HOME=self.directory)
        self.assertEqual(result.returncode, 0, result.stdout)

    def assert_links_work(self, manual):
        links = [(f"{page.name}: {link}", target) for page in manual.rglob("*.md")
                 for link, target, _ in manual_pages.links(page)]
        self.assertGreater(len(links), 100)
        self.assertEqual([link for link, target in links if not target.exists()], [])

    def command_of_unit(self, prefix):
        unit = (prefix / "share/doc/metastore/metastore.service").read_text()
        return shlex.split(re.search("^ExecStart=(.*)", unit, re.M)[1].replace("%%", "%"))

    def unpacked_tarball(self, binary):
        subprocess.run(["packaging/make_dist.sh", binary, self.directory], cwd=ROOT, check=True)
        (archive,) = self.directory.glob("*.tar.gz")
        top = self.directory / "any path:1"
        top.mkdir()
        subprocess.run(["tar", "-xf", archive, "--strip-components=1"], cwd=top, check=True)
        return top

    def test_the_tarball_has_a_whole_manual_and_a_unit_for_any_path(self):
        top = self.unpacked_tarball("/bin/true")
        self.assert_links_work(top / "share/doc/metastore")
        self.assertEqual(self.command_of_unit(top),
                         ["metaStore", "--config", "/etc/metastore/metastore.conf"])
        copy = subprocess.run([shutil.copy(top / "bin/metaStore", self.directory)], text=True,
                              capture_output=True)
        self.assertEqual(copy.returncode, 1)
        self.assertIn("link to bin/metaStore instead of copying it", copy.stderr)

    def test_the_tarball_runs_on_its_own_libraries_and_has_their_licences(self):
        top = self.unpacked_tarball(metastore_binary())
        licences = dict(re.findall(r"^lib/(\S+) +(\S+\.txt) ",
                                   (top / "licenses/README").read_text(), re.M))
        self.assertEqual({*licences, "libportable.so"}, set(os.listdir(top / "lib")))
        self.assertEqual(os.listdir(top / "bin"), ["metaStore"])
        self.assertIn(b"Redis server v=", subprocess.check_output(
            [top / "libexec/metastore/redis-server", "--version"]))
        self.assertLessEqual(set(licences.values()), set(os.listdir(top / "licenses")))
        (self.directory / "link").symlink_to(top / "bin/metaStore")
        self.enterContext(mock.patch.dict(os.environ, METASTORE=str(self.directory / "link")))
        running = self.enterContext(Servers())
        (source,) = running.metastore()
        self.assertEqual([ask(source.port, line) for line in ("SET k v", "SAVE")], ["+OK"] * 2)
        # To restore a backup, the server runs itself.
        node = launch_and_wait(running, "restored", "--restore-from", source.data / "backup",
                               "--cluster", f"http://{HOST}:{running.ports(1)[0]}")
        self.assertEqual(ask(node.port, "GET k"), "v")
        self.assertEqual(Path(f"/proc/{node.pid}/comm").read_text(), "metaStore\n")
        code = re.findall(r" r-xp .*? (/.*)", Path(f"/proc/{node.pid}/maps").read_text())
        self.assertEqual({Path(path).parent for path in code}, {top.resolve() / "lib"})

    def test_a_second_install_keeps_the_configuration(self):
        config = self.directory / "etc/metastore/metastore.conf"
        self.install(f"DESTDIR={self.directory}")
        self.assertEqual(config.read_text(), (ROOT / "conf/metastore.conf").read_text())
        config.write_text("maxclients 7\n")
        readme = self.directory / "usr/local/share/doc/metastore/README.md"
        readme.write_text("of an older version")
        self.install(f"DESTDIR={self.directory}")
        self.assertEqual(config.read_text(), "maxclients 7\n")
        self.assertEqual(readme.read_text(), (ROOT / "README.md").read_text())
        self.assertEqual(self.command_of_unit(self.directory / "usr/local"),
                         ["/usr/local/bin/metaStore", "--config", "/etc/metastore/metastore.conf"])

    def test_a_private_prefix_holds_everything(self):
        self.install("PREFIX=~/my tools")
        prefix = self.directory / "my tools"
        self.assertTrue((prefix / "bin/metaStore").exists())
        self.assertTrue((prefix / "etc/metastore/metastore.conf").exists())
        self.assertEqual(self.command_of_unit(prefix), [
            f"{prefix}/bin/metaStore", "--config", f"{prefix}/etc/metastore/metastore.conf"])
        self.assert_links_work(prefix / "share/doc/metastore")
        options = (ROOT / "docs/operating/options.md").read_text()
        manual = (prefix / "share/man/man1/metaStore.1").read_text().replace("\\-", "-")
        self.assertEqual(re.findall(r"^\\fB--([\w-]+)\\fR \(default", manual, re.M),
                         re.findall(r"^\| `([\w-]+)` .* \| (?:node|cluster)(?:, at start)? \| ",
                                    options, re.M))

    def test_the_package_installs_a_service_that_it_does_not_start(self):
        subprocess.run(["packaging/make_deb.sh", "/bin/true", self.directory], cwd=ROOT, check=True,
                       env={**os.environ, "DEB_VERSION": "1:2.3-4"})
        package = self.directory / "package"
        (archive,) = self.directory.glob("metastore_2.3-4_*.deb")
        subprocess.run(["dpkg-deb", "--raw-extract", archive, package], check=True)
        control = {path.name: path.read_text() for path in (package / "DEBIAN").iterdir()}
        self.assertNotIn("conffiles", control)
        self.assertEqual((package / "usr/share/metastore/metastore.conf").read_text(),
                         (ROOT / "debian/metastore.conf").read_text())
        self.assertTrue((package / "usr/share/doc/metastore/CHANGELOG.md").exists())
        self.assertRegex(control["control"], r"Version: 1:2\.3-4\n(?s:.*)Depends: adduser, libc6")
        self.assertRegex(control["control"], r"Built-Using: cli11 .*, lua5\.1 .*, rocksdb ")
        self.assertEqual(re.findall(r"deb-systemd-invoke (\S+)", control["postinst"]),
                         ["try-restart"])
        self.assertEqual(re.findall(r"deb-systemd-invoke (\S+)", control["prerm"]), ["stop"])
        self.assertEqual(len(list(package.glob("**/systemd/system/metastore.service"))), 1)
        self.assertTrue((package / "usr/share/doc/metastore/docs/operating/options.md").exists())
        self.assert_links_work(package / "usr/share/doc/metastore")
        self.assertTrue((package / "usr/share/doc/metastore/changelog.Debian.gz").exists())
        self.assertTrue(os.access(package / "usr/share/doc/metastore/deploy/backup/upload.sh",
                                  os.X_OK))

    def test_warnings_are_errors_only_in_development(self):
        for goal, expected in (("all", False), ("install", False), ("unit-binaries", True)):
            commands = make("--dry-run", f"BUILD={self.directory}", goal, UNITY="").stdout
            self.assertIn("-Wall", commands)
            self.assertEqual("-Werror" in commands, expected, goal)

    def test_the_flags_of_the_user_are_added(self):
        commands = make("--dry-run", f"BUILD={self.directory}", "CXXFLAGS=-Os", LDFLAGS="-s",
                        UNITY="").stdout
        self.assertRegex(commands, r"-ffp-contract=off .*-O2 .*-Os ")
        self.assertRegex(commands, r" -s .*--wrap=XXH3_64bits")

    def test_the_rules_for_macos_need_neither_apt_nor_gnu_tools(self):
        commands = make("--dry-run", f"BUILD={self.directory}", "SYSTEM=Darwin", "all",
                        UNITY="").stdout
        self.assertIn("-D_DARWIN_C_SOURCE", commands)
        self.assertNotRegex(commands, r"--wrap|--start-group| -l:|jemalloc|-fno-plt")
        advice = make("SYSTEM=Darwin", "PKG_CONFIG=false", "deps").stdout
        self.assertRegex(advice, r"brew install .*rocksdb")
        for script in ("local_cluster.sh", "lua_source.sh", "hook_lua.sh"):
            self.assertNotRegex((ROOT / "tools" / script).read_text(),
                                r"/proc|sed -i|realpath|sha256sum|grep -\w*z| -v \w+\[|mapfile")

    def test_a_lua_without_hooks_is_not_built(self):
        archive = self.directory / "liblua.a"
        result = make(f"BUILD={self.directory}", "NM=true", str(archive), UNITY="")
        self.assertIn("finds no calls", result.stdout)
        self.assertFalse(archive.exists())

    def test_without_apt_all_missing_libraries_are_listed(self):
        for program in ("nproc", "id", "pkg-config"):
            (self.directory / program).symlink_to(shutil.which(program))
        result = make("deps", PATH=self.directory, PKG_CONFIG_LIBDIR=self.directory)
        self.assertNotEqual(result.returncode, 0)
        self.assertRegex(result.stdout, r"not installed: g\+\+ protoc rocksdb .*libisal")
        self.assertIn("PKG_CONFIG_PATH", result.stdout)


class UsersFilesTest(unittest.TestCase):
    """Make runs in a scratch checkout."""

    def setUp(self):
        self.tree = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("Makefile", "mk", "tools", "src"):
            (self.tree / name).symlink_to(ROOT / name)

    def make(self, *arguments):
        # An empty install_packages keeps a broken guard from installing anything.
        return make("-C", self.tree, "PREBUILT=/bin/true", "install_packages=", *arguments,
                    UNITY="")

    def create(self, *names):
        for name in names:
            (self.tree / name).parent.mkdir(parents=True, exist_ok=True)
            (self.tree / name).touch()

    def test_clean_removes_only_the_packages_from_dist(self):
        self.create("dist/metastore_0.7.0-1_amd64.deb", "dist/metastore-0.7.0-linux-x86_64.tar.gz",
                    "dist/metastore-image.tar", "dist/metastore-data.tar.gz", "build/a.o")
        self.assertEqual(self.make("clean").returncode, 0)
        self.assertEqual(os.listdir(self.tree / "dist"), ["metastore-data.tar.gz"])
        (self.tree / "dist/metastore-data.tar.gz").unlink()
        self.assertEqual(self.make("clean").returncode, 0)
        self.assertEqual(sorted(os.listdir(self.tree)), ["Makefile", "mk", "src", "tools"])

    def test_clean_keeps_a_directory_with_the_name_of_the_binary(self):
        self.create("metaStore/mine")
        self.make("clean")
        self.assertTrue((self.tree / "metaStore/mine").exists())

    def test_a_working_directory_with_other_files_is_refused(self):
        self.create("mine/released/notes")
        for goal, variable in (("runbook-test", "FIRST_DAY_DIR"), ("dist-test", "PLATFORM_DIR"),
                               ("conda-test", "PLATFORM_DIR"),
                               ("snapshot-exchange-test", "PLATFORM_DIR")):
            result = self.make(goal, f"{variable}=mine", "AGAIN=false")
            self.assertNotEqual(result.returncode, 0)
            self.assertIn(f"Set {variable} to a new or empty directory", result.stdout)
        self.assertEqual([path.name for path in (self.tree / "mine").rglob("*")],
                         ["released", "notes"])

    def test_a_working_directory_that_was_new_or_is_under_build_is_used_again(self):
        self.create("build/platform/earlier")
        for directory in ("new one", "new one", "build/platform"):
            result = self.make("platform-deps", f"PLATFORM_DIR={directory}")
            self.assertEqual(result.returncode, 0, result.stdout)
            self.create(f"{directory}/roots")

    def test_tools_are_added_to_an_existing_conda_environment(self):
        self.create("mine/conda-meta/history")
        for variable, program in (("OBJECT_STORAGE_TOOLS", "weed"),
                                  ("KUBERNETES_TOOLS", "kube-apiserver"),
                                  ("DEPLOY_TOOLS", "dockerfile-utils")):
            for prefix, verb in (("mine", "install"), ("new", "create")):
                result = self.make("--dry-run", f"{variable}={prefix}", f"{prefix}/bin/{program}")
                self.assertIn(f"micromamba {verb} ", result.stdout)


class NotificationTest(unittest.TestCase):
    def setUp(self):
        self.running = self.enterContext(Servers())

    def listen(self, name):
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(re.sub("^@", "\0", name))
        manager.settimeout(30)
        self.enterContext(mock.patch.dict(os.environ, NOTIFY_SOCKET=name))
        return manager

    def test_a_node_reports_ready_and_stopping(self):
        for name in (f"{self.running.directory}/notify", f"@{self.running.directory}"):
            manager = self.listen(name)
            nodes = self.running.metastore(name=f"node{len(name)}")
            self.assertEqual(manager.recv(100), b"READY=1")
            self.running.stop(nodes)
            self.assertEqual(manager.recv(100), b"STOPPING=1")

    def test_a_node_that_cannot_listen_is_never_ready(self):
        (node,) = self.running.metastore()
        self.running.stop([node])
        manager = self.listen(f"{self.running.directory}/notify")
        with socket.create_server(("127.0.0.1", node.port)):
            result = subprocess.run(node.command, capture_output=True, timeout=30)
        self.assertEqual(result.returncode, 1)
        manager.setblocking(False)
        self.assertRaises(BlockingIOError, manager.recv, 100)

    def test_a_node_serves_without_its_manager(self):
        for name in ("absent", "long" * 30):
            with mock.patch.dict(os.environ, NOTIFY_SOCKET=f"{self.running.directory}/{name}"):
                (node,) = self.running.metastore(name=name)
            self.running.stop([node])
            self.assertIn("cannot notify the service manager", node.output.read_text())


if __name__ == "__main__":
    unittest.main()
