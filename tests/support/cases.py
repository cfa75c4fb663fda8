"""The base class of tests that start servers. It must not have tests of its own."""

import unittest

from servers import Servers
from support.waiting import by_role


class ServersCase(unittest.TestCase):
    """Each test has its own `servers`, which are stopped when it ends."""

    def setUp(self):
        self.servers = self.enterContext(Servers())

    def start_three(self, *options):
        """Starts `nodes`, of which `first` and `second` follow `leader`."""
        self.nodes = self.servers.metastore(3, extra=options)
        self.leader, self.first, self.second = by_role(self.nodes)
