"""Nodes whose files can have an unreadable sector, or a flipped bit in the page cache."""

from servers import Servers
from support.nodes import preload_library


class BadSectorServers(Servers):
    """All nodes run with tests/preload/bad_sectors.cc."""

    @property
    def knob(self):
        return self.directory / "bad-sector"

    def spoil(self, path, offset, error=0, once=False):
        """Reads of that place fail with `error`. With 0, those through the cache flip a bit."""
        self.reservations.enter_context(open(path, "rb"))  # so that no new file gets its inode
        self.knob.symlink_to(f"{path.stat().st_ino} {offset} {error} {int(once)}")

    def relaunch(self, node):
        """Starts a node again that has ended, and does not wait for it."""
        return self._start(node.name, node.command, node.port, node.http_port)

    def _start(self, name, command, port, http_port):
        prefix = ["env", f"LD_PRELOAD={preload_library('bad_sectors')}", f"BAD_SECTOR={self.knob}"]
        server = super()._start(name, prefix + command, port, http_port)
        server.command = command
        return server
