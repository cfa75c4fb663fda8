"""A migration from RELEASED_METASTORE, and its rollback, grant no lock or token twice."""

import unittest

import nodes
import servers
from support.clients import address, connect
from support.programs import checked_tool


class MigrationTest(unittest.TestCase):
    def test_a_held_lock_refuses_the_switch_and_tokens_keep_growing(self):
        running = self.enterContext(nodes.Nodes())
        (old,), (new,) = running.released(1, "old"), running.metastore(1, "new")
        on_old, on_new = connect(old).execute_command, connect(new).execute_command
        on_old("SET", "key", 1)
        token = on_old("LOCK", "ACQUIRE", "lock", "owner", 600_000)
        for flags, before, after in (((), on_old, on_new), (("--rollback",), on_new, on_old)):
            command = ("migrate", address(old), address(new), "--yes", *flags)
            self.assertIn("locks", checked_tool(*command, code=1))
            self.assertEqual(before("LOCK", "RELEASE", "lock", "owner"), 1)
            checked_tool(*command)
            issued, token = token, after("LOCK", "ACQUIRE", "lock", "owner", 600_000)
            self.assertGreater(token, issued)

    def test_a_target_that_would_lose_locks_is_refused(self):
        running = self.enterContext(nodes.Nodes())
        (old,), (source,) = running.released(1, "old"), running.metastore(1, "source")
        (locked,) = running.metastore(1, "locked")
        connect(locked).execute_command("LOCK", "ACQUIRE", "lock", "owner", 600_000)
        for target, cause in ((old, "finish its upgrade"), (locked, "locks of its own")):
            command = ("migrate", address(source), address(target), "--yes")
            self.assertIn(cause, checked_tool(*command, code=1))
        connect(locked).execute_command("RAISEREV", 1)
        checked_tool(*command)


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main()
