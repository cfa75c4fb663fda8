"""Data directories, backups and log archives of release 0.4.0 open with all their state."""

import redis

import version10_fixtures_test as base
import version11
from servers import HOST
from version11 import NOTES


class Version11FixturesTest(base.Version10FixturesTest):
    data = version11

    def assert_writable(self, nodes, state):
        connect = redis.RedisCluster if len(nodes) > 1 else redis.Redis
        with connect(HOST, nodes[0].port, socket_timeout=60) as client:
            for name in ("flushed", "tail") if state == "with_tail" else ("flushed",):
                version11.assert_usable(self, client, name)
        super().assert_writable(nodes, state)

    def test_a_node_reads_only_the_notes_that_its_search_checkpoint_lacks(self):
        for name, state, lacking in (("stopped", "flushed", 0),
                                     ("killed", "with_tail", NOTES["tail"])):
            node = self.running.single(base.BINARY, self.root / "single" / name / "0")
            self.await_state([node], "single", state)
            self.assertEqual(version11.await_search(base.plain(node)), lacking)


if __name__ == "__main__":
    base.main()
