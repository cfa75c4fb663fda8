"""Under any umask, what a node or a subcommand writes is private, and other files stay open."""

import os
import signal
import stat
import unittest

from servers import HOST, ask
from support.cases import ServersCase
from support.clients import info, run
from support.damage import await_repair, damage_value, fill
from support.nodes import launch, launch_and_wait
from support.programs import checked_tool
from support.waiting import until

NOBODY = 65534
SCHEDULE = ("--backup-interval", 1, "--log-archive", "yes", "--log-archive-interval", 100)
needs_root = unittest.skipUnless(os.geteuid() == 0, "only root can give files to another user")


def mode(path):
    return stat.S_IMODE(path.stat().st_mode)


def tree(path):
    return [path, *path.rglob("*")]


def with_open_modes(path):
    return [each for each in tree(path) if mode(each) & 0o077]


def reachable_files(path):
    """The files that the group or others can read or write, given the folders above them."""
    if not mode(path) & 0o077:
        return []
    if not path.is_dir():
        return [path]
    return [file for entry in path.iterdir() for file in reachable_files(entry)]


def open_up(path):
    """Gives everything the modes that 0.8.0 gave it under the umask 022."""
    for each in tree(path):
        each.chmod(0o755 if each.is_dir() else 0o644)


class FilesCase(ServersCase):
    UMASK = 0o000

    def setUp(self):
        super().setUp()
        self.addCleanup(os.umask, os.umask(self.UMASK))
        self.root = self.servers.directory

    def start(self, *flags, **options):
        node = launch_and_wait(self.servers, "node", *flags, **options)
        self.assertEqual(run(node, "SET key value"), b"OK")
        return node

    def stopped_node(self, *flags, **options):
        """A node that has run once and has written a SAVE."""
        node = self.start(*flags, **options)
        self.assertEqual(run(node, "SAVE"), b"OK")
        self.servers.stop([node])
        return node

    def restart(self, node):
        node = self.servers.restart(node)
        self.assertEqual(run(node, "GET key"), b"value")
        return node


class NewFilesTest(FilesCase):
    def test_the_data_directory_and_the_backups_are_private(self):
        backups = self.root / "backups"
        node = self.start("--backup-dir", backups, *SCHEDULE)
        self.assertEqual(run(node, "FT.CREATE index SCHEMA name TEXT"), b"OK")
        self.assertEqual(run(node, "SAVE"), b"OK")
        until(lambda: list(backups.rglob("*.manifest")) and list(backups.glob("*/*/log/*.log")))
        self.servers.stop([node])
        self.assertTrue(list(node.data.glob("db/*/*.sst")))
        self.assertEqual(with_open_modes(node.data) + with_open_modes(backups), [])

    def test_archives_exports_and_restored_directories_are_private(self):
        url = f"redis://{HOST}:{self.start().port}"
        archive, export, restored = (self.root / name for name in ("archive", "export", "restored"))
        checked_tool("backup", "--url", url, "--output", archive)
        checked_tool("export", "--url", url, "--output", export)
        checked_tool("restore", "--from", archive, "--data-dir", restored)
        self.assertEqual(sum(map(with_open_modes, (archive, export, restored)), []), [])


class FilesForOthersTest(FilesCase):
    UMASK = 0o002

    def test_the_socket_the_log_and_the_pid_file_follow_the_umask(self):
        socket, log, pid = self.root / "socket", self.root / "logs/node.log", self.root / "pid"
        node = self.start("--unixsocket", socket, "--log-file", log, "--pidfile", pid)
        self.assertEqual([mode(path) for path in (socket, log.parent, log, pid)],
                         [0o775, 0o775, 0o644, 0o644])
        log.rename(self.root / "rotated")
        node.process.send_signal(signal.SIGHUP)
        until(lambda: run(node, "CONFIG SET maxclients 100") and log.exists() and log.read_text())
        self.assertEqual(mode(log), 0o644)

    def test_a_strict_umask_and_an_existing_log_are_respected(self):
        log, pid = self.root / "log", self.root / "pid"
        log.touch(0o660)
        os.umask(0o027)
        self.start("--log-file", log, "--pidfile", pid)
        self.assertEqual((mode(log), mode(pid)), (0o660, 0o640))

    def test_a_restart_for_a_repair_keeps_the_umask_of_the_user(self):
        nodes = self.servers.metastore(3, extra=["--enable-debug-command", "yes"])
        socket = self.root / "socket"
        self.servers.stop(nodes[2:])
        nodes[2].command += ["--unixsocket", str(socket)]
        nodes[2] = node = self.servers.restart(nodes[2])
        fill(nodes)
        damage_value(node, "table:77")
        run(node, "SCRUB START")
        await_repair(node)
        self.assertEqual(mode(socket), 0o775)
        self.servers.stop([node])
        self.assertEqual(with_open_modes(node.data), [])


class ExistingFilesTest(FilesCase):
    def test_a_directory_of_the_nodes_own_becomes_private(self):
        node = self.stopped_node()
        (node.data / "lost+found").mkdir()
        open_up(node.data)
        self.restart(node)
        self.assertEqual((mode(node.data), mode(node.data / "lost+found")), (0o700, 0o755))

    def test_in_a_shared_directory_only_the_nodes_parts_become_private(self):
        node = self.stopped_node()
        (node.data / "search").mkdir(exist_ok=True)
        foreign = [node.data / name for name in ("dump.rdb", "db/notes", "backup/notes",
                                                 "search/notes", "SCRUB")]
        for path in foreign:
            path.write_text("of another program")
        open_up(node.data)
        self.restart(node)
        self.assertEqual(mode(node.data), 0o755)
        self.assertEqual(set(reachable_files(node.data)) - {node.data / "backup/BACKUP"},
                         set(foreign))

    def test_a_sticky_directory_keeps_its_mode(self):
        (directory := self.root / "tmp").mkdir()
        directory.chmod(0o1777)
        self.servers.stop([self.start(directory=directory)])
        self.assertEqual((mode(directory), reachable_files(directory)), (0o1777, []))

    def test_a_directory_with_the_socket_stays_open_to_clients(self):
        (directory := self.root / "shared").mkdir(0o755)
        self.start("--unixsocket", directory / "socket", directory=directory)
        self.assertEqual(reachable_files(directory), [directory / "socket"])

    def test_a_log_and_a_state_on_other_volumes_become_private(self):
        node = self.stopped_node()
        volumes = [self.root / "raft", self.root / "db"]
        for volume in volumes:
            (node.data / volume.name).rename(volume)
            (node.data / volume.name).symlink_to(volume)
            open_up(volume)
        node.data.chmod(0o755)
        self.restart(node)
        self.assertEqual([mode(path) for path in (node.data, *volumes)], [0o700] * 3)

    @needs_root
    def test_a_volume_of_another_user_keeps_its_mode_and_the_node_starts(self):
        node = self.stopped_node()
        open_up(node.data)
        for volume in node.data, node.data / "raft":
            os.chown(volume, NOBODY, os.getegid())
            volume.chmod(0o2775)
        # Without these capabilities, root is like a pod's user beside its fsGroup.
        node.command[:0] = ["setpriv", "--bounding-set", "-fowner,-dac_override"]
        self.restart(node)
        self.assertEqual((mode(node.data), reachable_files(node.data)), (0o2775, []))

    def test_the_nodes_repository_becomes_private_and_the_backup_dir_does_not(self):
        backups = self.root / "backups"
        node = self.start("--backup-dir", backups, *SCHEDULE)
        until(lambda: info(node, "persistence")["scheduled_backup_last_time"])
        self.servers.stop([node])
        (repository,) = backups.glob("*/node-*")
        open_up(backups)
        self.restart(node)
        until(lambda: mode(repository) == 0o700, "a private repository", patience_s=30)
        self.assertEqual(mode(backups), 0o755)


class SavedConfigurationTest(FilesCase):
    def save(self, old_mode, owner=(-1, -1)):
        """Returns the files that CONFIG REWRITE and ACL SAVE have replaced."""
        config, users = files = [self.root / "metastore.conf", self.root / "users.acl"]
        config.write_text(f"aclfile {users}\n")
        users.write_text("user app on >secret\n")
        for path in files:
            os.chown(path, *owner)
            path.chmod(old_mode)
        node = launch(self.servers, "node", "--config", config)
        until(lambda: ask(node.port, "CONFIG SET masterauth secret") == "+OK", ignoring=OSError)
        self.assertEqual([run(node, "CONFIG REWRITE"), run(node, "ACL SAVE")], [b"OK", b"OK"])
        self.assertIn("secret", config.read_text())
        return [path.stat() for path in files]

    def test_a_file_that_all_could_read_becomes_private(self):
        self.assertEqual([stat.S_IMODE(file.st_mode) for file in self.save(0o664)], [0o600] * 2)

    @needs_root
    def test_a_file_that_is_shared_with_one_group_stays_so(self):
        saved = self.save(0o660, (NOBODY, NOBODY))
        self.assertEqual([(stat.S_IMODE(file.st_mode), file.st_uid, file.st_gid) for file in saved],
                         [(0o660, NOBODY, NOBODY)] * 2)


if __name__ == "__main__":
    unittest.main()
