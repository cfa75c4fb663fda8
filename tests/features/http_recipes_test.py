"""Runs the examples of docs/using/http-commands.md, and checks the route's OpenAPI description.

Only the address in an example is replaced. A new block on the page fails until it is run here.
"""

import json
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import unittest

import servers
from keys_support import API, resolve, validated
from servers import HOST
from support.clients import connect
from support.manual import blocks, split
from support.waiting import PATIENCE_S, until
from support.web import request

FORMAT, CALL, LOCK, COUNTER, PRODUCER, WORKER, VARIABLES = blocks("http-commands.md")
# It runs until the test writes its exit status to its input.
DEPLOY = 'echo "start $1" >> log; read status; echo end >> log; exit "$status"'
WORK = 'echo "$1" >> log; [ "$1" != broken ]'


class OneNode(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        running = cls.enterClassContext(servers.Servers())
        (cls.node,) = running.metastore(extra=("--http-commands", "yes"))
        cls.client = connect(cls.node, decode_responses=True)

    def setUp(self):
        self.client.flushall()


class HttpRecipesTest(OneNode):
    def setUp(self):
        self.await_blocked(0)  # The workers of an earlier test must be gone.
        super().setUp()
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.directory / "log").touch()
        for name, text in (("deploy.sh", DEPLOY), ("work.sh", WORK)):
            (self.directory / name).write_text(f"#!/bin/sh\n{text}\n")
            (self.directory / name).chmod(0o755)

    def start(self, script, port=None):
        script = (CALL + script).replace("127.0.0.1:12380", f"{HOST}:{port or self.node.http_port}")
        # This environment has no proxy and no .curlrc.
        environment = {"PATH": os.environ["PATH"], "CURL_HOME": self.directory}
        (self.directory / ".curlrc").touch()
        process = self.enterContext(subprocess.Popen(
            ["sh", "-c", script], cwd=self.directory, env=environment, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            start_new_session=True))
        self.addCleanup(self.kill, process)
        return process

    @staticmethod
    def kill(process):
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def finish(self, process, stdin="", status=0):
        output, errors = process.communicate(stdin, timeout=PATIENCE_S)
        self.assertEqual(process.returncode, status, output + errors)
        return output

    def log(self):
        return (self.directory / "log").read_text().splitlines()

    def await_blocked(self, count):
        until(lambda: self.client.info("clients")["blocked_clients"] == count, f"{count} waiters")

    def test_the_first_examples_get_their_responses(self):
        commands, responses = split(FORMAT, "$ ")
        self.assertEqual(self.finish(self.start("\n".join(commands))).splitlines(), responses)

    def test_the_url_for_libraries_is_that_of_the_route(self):
        script = VARIABLES + """curl "$UPSTASH_REDIS_REST_URL" -d '["PING"]'"""
        self.assertEqual(json.loads(self.finish(self.start(script))), {"result": "PONG"})

    def test_a_deployment_waits_for_the_one_before_it(self):
        first = self.start(LOCK)
        until(self.log, "the first deployment")
        second = self.start(LOCK)
        self.await_blocked(1)
        self.assertEqual(self.log(), ["start v42"])
        self.finish(first, "0\n")
        self.finish(second, "0\n")
        self.assertEqual(self.log(), 2 * ["start v42", "end"])
        self.assertEqual(self.client.get("{deploy}:release"), "v42")
        self.assertEqual(self.client.info("stats")["lock_claims"], 0)

    def test_a_failed_deployment_releases_the_lock_and_records_nothing(self):
        self.finish(self.start(LOCK), "3\n", status=3)
        self.assertEqual(self.client.keys(), [])
        self.assertEqual(self.client.info("stats")["lock_claims"], 0)

    def test_a_deployment_that_has_lost_its_lock_records_nothing(self):
        deployment = self.start(LOCK)
        until(self.log, "the deployment")
        self.client.execute_command("RAISEREV", 1)  # It releases all locks.
        self.finish(deployment, "0\n", status=22)
        self.assertEqual(self.client.keys(), [])

    def test_nothing_is_deployed_without_the_lock(self):
        self.client.config_set("http-commands", "no")
        self.addCleanup(self.client.config_set, "http-commands", "yes")
        deployment = self.start(LOCK)
        self.assertIn("could not get the lock", deployment.communicate("0\n", PATIENCE_S)[1])
        self.assertNotEqual(deployment.returncode, 0)
        self.assertEqual(self.log(), [])

    def test_concurrent_builds_get_consecutive_numbers(self):
        builds = [self.start(COUNTER) for _ in range(5)]
        self.assertCountEqual(map(self.finish, builds), [f"{n}\n" for n in range(1, 6)])

    def test_a_lost_response_skips_no_number(self):
        with socket.create_server((HOST, 0)) as proxy:
            proxy.settimeout(PATIENCE_S)
            build = self.start(COUNTER, proxy.getsockname()[1])
            for is_lost in (True, False):
                with proxy.accept()[0] as curl, socket.create_connection(
                        (HOST, self.node.http_port), PATIENCE_S) as node:
                    node.sendall(received(curl, b"]"))
                    response = received(node, b"}\n")
                    curl.sendall(b"" if is_lost else response)
                self.assertEqual(self.client.get("builds"), "1")
        self.assertEqual(self.finish(build), "1\n")

    def test_workers_run_each_job_once_and_keep_one_that_failed(self):
        workers = [self.start(WORKER) for _ in range(3)]
        self.await_blocked(3)
        self.kill(workers[0])
        self.await_blocked(2)
        self.finish(self.start(PRODUCER))
        self.client.rpush("{jobs}:new", "broken")
        until(lambda: len(self.log()) >= 3, "the jobs")
        self.await_blocked(2)
        self.assertCountEqual(self.log(), ["photo-1", "photo-2", "broken"])
        self.assertEqual(self.client.keys(), ["{jobs}:running"])
        self.assertEqual(self.client.lrange("{jobs}:running", 0, -1), ["broken"])


def received(connection, end):
    data = b""
    while not data.endswith(end):
        more = connection.recv(65536)
        assert more, f"the connection closed after {data!r}"
        data += more
    return data


class CommandsDescriptionTest(OneNode):
    def post(self, status, path, commands, **headers):
        actual, text, _ = request(self.node, path, "POST", json.dumps(commands), **headers)
        self.assertEqual(actual, status, (path, text))
        described = resolve(API["paths"][path]["post"]["responses"][str(status)])
        return validated(text, described["content"]["application/json"]["schema"])

    def test_each_path_answers_as_described(self):
        paths = [path for path in API["paths"] if path.startswith("/-/commands")]
        self.assertEqual(len(paths), 3)
        for path in paths:
            operation = API["paths"][path]["post"]
            schema = resolve(operation["requestBody"]["content"]["application/json"]["schema"])
            body = validated(json.dumps(schema["examples"][0]), schema)
            self.assertEqual(request(self.node, path, "PATCH")[2]["Allow"], "POST")
            self.post(200, path, body)
            self.post(400, path, [])
            self.post(401, path, body, Authorization="Basic bm86Ym9keQ==")
            self.post(403, path, body, Origin="http://other.example")
            takes_token = any(resolve(parameter)["name"] == "Idempotency-Key"
                              for parameter in operation["parameters"])
            self.post(200 if takes_token else 400, path, body, Idempotency_Key=path)
            if takes_token:
                self.post(422, path, body + body[-2:], Idempotency_Key=path)
        self.client.config_set("http-commands", "no")
        self.addCleanup(self.client.config_set, "http-commands", "yes")
        for path in paths:
            self.post(404, path, [])

    def test_every_kind_of_reply_is_described(self):
        script = ["EVAL", "return {1, 'a', false, {{}}, redis.error_reply('ERR inner')}", 0]
        self.assertEqual(self.post(200, "/-/commands/pipeline", [script, ["WATCH", "k"]])[0],
                         {"result": [1, "a", None, [[]], {"error": "ERR inner"}]})


if __name__ == "__main__":
    unittest.main()
