"""Scripts and job queues below disk-reserve."""

import itertools
import os
import pathlib
import shutil
import unittest

import node_checks
from support import programs
from support.cases import ServersCase
from support.clients import Client, run
from support.resp import Wire
from support.small_disks import SmallDisk, require_mounts
from support.waiting import until

HERE = pathlib.Path(__file__).resolve().parent
ADDS = "return redis.call('INCR', 'n')"
BODIES = [
    "return 1",
    "return redis.call('LLEN', 'list')",
    "return redis.call('LPOP', 'list')",
    ADDS,
    "redis.call('GET', 'n') " + ADDS,
    "redis.call('PUBLISH', 'channel', 1) " + ADDS,
    "redis.call('DEL', 'missing') " + ADDS,
    "redis.pcall('INCR', 'n') redis.call('LPOP', 'list') " + ADDS,
]
FLAGS = ["", "allow-oom", "no-writes"]


def outcome(reply):
    if isinstance(reply, list):
        return [outcome(element) for element in reply]
    if isinstance(reply, (str, Exception)):
        return "no space" if "MISCONF" in str(reply) or "maxmemory" in str(reply) else "error"
    return reply


class ScriptTest(ServersCase):
    def setUp(self):
        super().setUp()
        self.start_three()
        self.servers.stop([self.first])
        self.first.command.extend(["--disk-reserve", "1000tb"])
        self.low = self.enterContext(Client(self.servers.restart(self.first), errors_as_text=True))

    def test_scripts_run_as_in_redis_above_maxmemory(self):
        redis = self.servers.redis()
        calls = [("EVAL", body, 0) for body in BODIES]
        library = "#!lua name=library\n"
        for n, (body, flag) in enumerate(itertools.product(BODIES, FLAGS)):
            calls += [("EVAL", f"#!lua flags={flag}\n{body}", 0), ("FCALL", f"f{n}", 0)]
            library += (f"redis.register_function{{function_name='f{n}', "
                        f"callback=function() {body} end, flags={{{flag and repr(flag)}}}}}\n")
        for server in (redis, self.leader):
            self.assertEqual(run(server, "FUNCTION LOAD", library), b"library")
            run(server, "RPUSH", "list", *range(100))
        run(redis, "CONFIG SET maxmemory 1")
        for n, call in enumerate(calls):
            with self.subTest(call=call):
                # Redis queues nothing above maxmemory, so its plain call is the model for all.
                ours = [self.low(*call), self.low.transaction(call), self.low("ONCE", n, *call)]
                if isinstance(ours[1], list):
                    (ours[1],) = ours[1]
                self.assertEqual(outcome(ours), outcome([run(redis, *call) for _ in ours]))
        for node, read in itertools.product(self.nodes, ["GET n", "LLEN list"]):
            self.assertEqual(run(node, read), run(redis, read))

    def test_a_refused_script_undoes_its_transaction(self):
        run(self.leader, "RPUSH", "jobs", "job")
        for script in [ADDS, "#!lua\n" + ADDS]:
            self.assertIn("MISCONF", self.low.transaction(("LPOP", "jobs"), ("EVAL", script, 0)))
            self.assertEqual(self.low("LLEN", "jobs"), 1)

    def test_a_refused_script_does_not_use_up_its_token(self):
        for n, script in enumerate([ADDS, "#!lua\n" + ADDS], 1):
            call = ("ONCE", n, "EVAL", script, 0)
            self.assertIn("MISCONF", self.low(*call))
            self.assertEqual(run(self.leader, *call), n)
            self.assertEqual(self.low(*call), n)


class LastSpaceTest(ServersCase):
    def setUp(self):
        super().setUp()
        require_mounts()

    def test_scripts_cannot_take_the_space_that_deletes_need(self):
        disk = SmallDisk(self.servers, 180)
        replace = "redis.call('DEL', 'key') return redis.call('SET', ARGV[1], 1)"
        numbers = itertools.count()
        until(lambda: "MISCONF" in str(run(disk.node, "EVAL", replace, 0, next(numbers))))
        self.assertEqual(run(disk.node, "DBSIZE"), next(numbers) - 1)
        self.assertEqual(run(disk.node, "EVAL", "return redis.call('FLUSHALL')", 0), b"OK")

    def test_paused_readers_leave_the_reserve_alone_and_make_way_for_others(self):
        disk = SmallDisk(self.servers, 360, "--node-memory", "512mb")
        for _ in range(20):
            run(disk.node, "RPUSH", "list", *[b"e" * 1000] * 1000)
        for _ in range(10):
            self.enterContext(Wire(disk.node)).send(["LRANGE list 0 -1"])
        self.assertEqual(len(run(disk.node, "LRANGE", "list", 0, 999)), 1000)
        self.assertGreater(disk.free_mb(), 256)
        self.assertTrue(disk.takes_writes())


class QueueTest(ServersCase):
    def check_that_workers_free_the_disk(self, *program):
        require_mounts()
        disk = SmallDisk(self.servers, 128, "--disk-reserve", "64mb")
        command = [*program, str(disk.node.port)]
        environment = {**os.environ, "NODE_PATH": str(node_checks.MODULES)}
        added = programs.run(*command, "add", env=environment).split()
        disk.settle()
        disk.leave_free(58)
        done = self.servers.directory / "done"
        programs.spawn(self, [*command, "work"], env=environment,
                       stdout=self.enterContext(done.open("w")))
        until(lambda: sorted(done.read_text().split()) == sorted(added), f"{len(added)} jobs",
              explain=disk.node.log_tail, poll_s=0.2)
        until(disk.takes_writes, "a write", explain=disk.node.log_tail, poll_s=0.2)

    def test_bullmq_works_off_a_backlog_that_has_filled_the_disk(self):
        if reason := node_checks.why_not_installed():
            self.skipTest(reason)
        self.check_that_workers_free_the_disk("node", HERE / "low_disk_jobs.js")

    @unittest.skipUnless(shutil.which("sidekiq"), "Sidekiq is not installed")
    def test_sidekiq_works_off_a_backlog_that_has_filled_the_disk(self):
        self.check_that_workers_free_the_disk("ruby", HERE / "low_disk_jobs.rb")


if __name__ == "__main__":
    unittest.main()
