"""Which listeners hear of a change: keyspace events on several masters, and client-side caches."""

import socket
import unittest

import redis
import servers
from support.cases import ServersCase
from support.waiting import until

KEYS = 60


class ListenerTest(ServersCase):
    def keys_heard(self, calls):
        """Writes the keys, and returns those of which each node's subscriber hears."""
        subscribers = [self.enterContext(call.pubsub()) for call in calls]
        for subscriber in subscribers:
            subscriber.subscribe("__keyevent@0__:set", "end")
            for _ in range(2):
                self.assertTrue(subscriber.get_message(timeout=60))
        for number in range(KEYS):
            calls[0].set(number, 1)
        calls[0].publish("end", -1)
        return [list(iter(lambda: int(subscriber.get_message(timeout=60)["data"]), -1))
                for subscriber in subscribers]

    def test_a_master_publishes_only_the_events_of_its_slots(self):
        nodes = self.servers.metastore(3, extra=[
            "--cluster-enabled", "yes", "--cluster-slots", "even",
            "--notify-keyspace-events", "E$"])
        calls = [self.enterContext(redis.Redis(servers.HOST, node.port)) for node in nodes]
        until(lambda: all(len(call.execute_command("CLUSTER", "SLOTS")) == 3 for call in calls))
        ranges = {master[1]: range(first, last + 1)
                  for first, last, master, *_ in calls[0].execute_command("CLUSTER", "SLOTS")}
        slots = [calls[0].execute_command("CLUSTER", "KEYSLOT", key) for key in range(KEYS)]
        self.assertEqual(self.keys_heard(calls),
                         [[key for key in range(KEYS) if slots[key] in ranges[node.port]]
                          for node in nodes])
        for call in calls:
            call.config_set("cluster-slots", "leader")
        self.assertEqual(self.keys_heard(calls), [list(range(KEYS))] * 3)

    def test_a_slow_script_leaves_all_caches_alone(self):
        (node,) = self.servers.metastore(extra=["--io-threads", "1"])
        clients = [self.enterContext(socket.create_connection((servers.HOST, node.port), 60))
                   for _ in range(2)]

        def exchange(client, lines):
            client.sendall(f"{lines}ECHO end\r\n".encode())
            received = b""
            while not received.endswith(b"end\r\n"):
                received += client.recv(65536)
            return received

        for client in clients * 2:
            exchange(client, "HELLO 3\r\nCLIENT TRACKING ON\r\nGET cached\r\n")
        slow = "EVAL_RO \"for i = 1, 9e6 do end return redis.call('EXISTS', 'read')\" 0\r\n"
        self.assertNotIn(b"invalidate", exchange(clients[0], slow) + exchange(clients[1], ""))
        servers.ask(node.port, "SET read 1")
        until(lambda: b"invalidate" in exchange(clients[0], ""))
        self.assertNotIn(b"invalidate", exchange(clients[1], ""))


if __name__ == "__main__":
    unittest.main()
