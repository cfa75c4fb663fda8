"""Runs the examples of the feature pages in docs/using, with the addresses of real nodes.

Each test unpacks all code blocks of its page, so a new block fails until it is run here.
text_search_test.py runs those of search.md, and first_program_test.py those of first-program.md.
"""

import re
import subprocess
import unittest

from redis import Redis
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException, RedisError
from redis.sentinel import Sentinel

from servers import HOST
from support.cases import ServersCase
from support.clients import connect
from support.manual import blocks, split
from support.programs import spawn
from support.shards import Sharded
from support.waiting import until

TIMEOUT_S = 30


def masked(lines):
    """Hides the numbers that depend on the time or on earlier writes."""
    return [re.sub(r'\b\d{13}\b|(?<=revision )\d+|(?<="revision":)\d+|(?<="cursor":")\d+', "N",
                   " ".join(line.split())) for line in lines]


class ManualExamplesTest(ServersCase):
    maxDiff = None

    def start(self, count=1, *options):
        self.nodes = self.servers.metastore(count, extra=options)
        return connect(self.nodes[0], decode_responses=True)

    def bash(self, script):
        first, last = self.nodes[0], self.nodes[-1]
        addresses = {"127.0.0.1:12380": f"{HOST}:{first.http_port}",
                     "-p 6379": f"-p {first.port}", "-p 6380": f"-p {last.port}"}
        script = re.sub("|".join(addresses), lambda match: addresses[match[0]], script)
        return ["bash", "-ec", f"""
            redis-cli() {{ command redis-cli --no-raw -h {HOST} -p {first.port} "$@"; }}
            curl() {{ command curl -q -sS --fail-with-body --noproxy '*' "$@"; }}
            {script}
            wait"""]

    def shell(self, script, stdin=""):
        done = subprocess.run(self.bash(script), input=stdin, capture_output=True, text=True,
                              timeout=TIMEOUT_S)
        self.assertEqual(done.returncode, 0, script + done.stdout + done.stderr)
        return done.stdout

    def type_in(self, commands):
        """The lines that redis-cli prints for these commands on one connection."""
        return self.shell("redis-cli", re.sub(r" +#.*", "", "\n".join(commands))).splitlines()

    def assert_transcript(self, block):
        commands, replies = split(block, "> ")
        self.assertEqual(self.type_in(commands), replies)

    def test_bloom(self):
        (example,) = blocks("bloom.md")
        self.start()
        self.assert_transcript(example)

    def test_json(self):
        example, invalid = blocks("json.md")
        self.start()
        self.assert_transcript(example)
        self.assert_transcript(invalid)

    def test_local_reads(self):
        (example,) = blocks("local-reads.md")
        self.start().set("greeting", "hello")
        self.assert_transcript(example)

    def test_scripting(self):
        (example,) = blocks("scripting.md")
        self.start()
        self.assertRegex(self.shell(example), r"^\(integer\) 1\n\(error\) NOTBUSY ")

    def test_shards(self):
        (example,) = blocks("shards.md")
        cluster = Sharded(self.servers)
        self.nodes = cluster.groups[1]  # which has no slots, and must redirect
        self.assertEqual(self.shell(example), "OK\n")
        self.assertEqual(connect(cluster.live()).get("{user:7}city"), b"London")

    def test_coordination(self):
        # tests/project/readme_test.py runs the first, whose fencing token needs a new cluster.
        _, transfer, prefixed, guarded = blocks("coordination.md")
        client = self.start()
        for _attempt in range(2):
            self.assertEqual(self.type_in([transfer])[-3:],
                             ["1) OK", "2) (integer) -20", "3) (integer) 20"])

        token = client.execute_command("LOCK ACQUIRE billing me 60000")
        client.hset("invoice:7", "state", "open")
        numbers = {"42": token, "40": client.execute_command("REVISION invoice:7")}
        self.type_in([re.sub(r"\b4[02]\b", lambda n: str(numbers[n[0]]), prefixed + guarded)])
        self.assertEqual(client.hget("invoice:7", "state"), "paid")
        self.assertEqual(client.mget("alice", "bob"), ["-40", "40"])

    def test_messaging(self):
        queue, changes = blocks("messaging.md")
        self.start(2)
        self.assertIn('1) "jobs"\n2) "first"\n', self.shell(queue))

        commands, replies = split(changes, "> ")
        first, second, *entry = self.type_in(commands)
        # The page shows the entry on one line, without the stream's name.
        entry = " ".join(re.findall(r'"(.*)"', "\n".join(entry))[1:])
        self.assertEqual(masked([first, second, entry]), masked(replies))

    def test_http(self):
        (put, ttl, document, listing, preview, prefix, local, watch, retry,
         conditional) = blocks("http.md")
        client = self.start()
        self.assertEqual(self.shell(put), "hello")
        self.assertRegex(self.shell(ttl), r"(?s)MetaStore-TTL-Ms: \d+.*\nalice$")
        self.assertEqual(self.shell(document), '{"name":"Ada"}')
        self.assertEqual(self.shell(local).count("MetaStore-Staleness-Ms: "), 2)
        self.shell(retry + retry)
        self.shell(conditional)
        self.assertEqual(client.mget("owner", "config"), ["me", "two"])

        client.mset({"config/color": "blue", "config/size": "large"})
        client.hset("theme", "color", "blue")
        for example in (listing, preview):
            (command,), page = split(example, "$ ")
            self.assertEqual(masked(self.shell(command).splitlines()), masked(page))

        client.mset({"cache/a": 1, "cache/b": 2})
        (command,), answer = split(prefix, "$ ")
        self.assertEqual(self.shell(command).splitlines(), answer)

        (configure, command), events = split(watch, "$ ")
        self.shell(configure)
        command = command.replace("curl", f"exec curl -q -sS --noproxy '*' -m {TIMEOUT_S}")
        watcher = spawn(self, self.bash(command), stdout=subprocess.PIPE, text=True)
        received = [watcher.stdout.readline() for _ in range(events.index("") + 1)]
        client.set("config/color", "blue")
        received += [watcher.stdout.readline() for _ in events[len(received):]]
        self.assertEqual(masked(received), masked(events))

    def test_clients(self):
        (example,) = blocks("clients.md")
        self.start(3, "--cluster-enabled", "yes")
        names = {kind.__name__: kind for kind in (Redis, Sentinel, RedisCluster, ClusterNode)}
        for line in example.splitlines():
            for name, node in zip("abc", self.nodes):
                line = line.replace(f'"{name}", 6379', f'"{HOST}", {node.port}')
            # The nodes may not have announced their addresses yet.
            until(lambda: eval(line, names).set("k", "v"),
                  ignoring=(RedisError, RedisClusterException))


if __name__ == "__main__":
    unittest.main()
