"""Programs that use JSON, Bloom filters and indexes, on three nodes whose leader is killed.

The programs assert their own results. Afterwards the killed node restarts, and all three nodes
must hold the same data. Embeddings and language models are local stand-ins, and support.mjs and
support.py stop a program that tries to connect to anything but its node.
"""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

import servers
from checks import Failure, contains, equal, output_of
from support.relay import Relay
from support.waiting import by_role, until

HERE = pathlib.Path(__file__).resolve().parent
INSTALLED = servers.ROOT / "build/clients"
CONDA = servers.ROOT / "build/clients-conda"
TIMEOUT_S = 300
AGENT_STEPS = 10
AGENT_RECALLS = [
    'by words, "expiring certificate": The certificate of the gateway expires in March',
    'by vector, "nightly bakups": Backups run nightly at two',
]
# This optional case fails with any server: RedisSaver itself sorts writes by their time.
LIBRARY_FAULT = "orders concurrent same-superstep writes by task id"


def installed(source):
    """ES modules ignore NODE_PATH, so a program has to run from the folder of its packages."""
    for shared in ("support.mjs", "notes.mjs"):
        shutil.copy(HERE / "programs" / shared, INSTALLED)
    return shutil.copy(source, INSTALLED)


@contextlib.contextmanager
def doomed_leader():
    """Yields three nodes with the leader first. The caller must have it killed."""
    with servers.Servers() as running:
        nodes = running.metastore(3)
        leader, *followers = by_role(nodes)
        yield [leader, *followers]
        equal(leader.process.poll(), -signal.SIGKILL, "the leader's exit status")
        nodes = [running.restart(leader), *followers]
        until(lambda: servers.ask(leader.port, "DBSIZE").startswith(":"))
        equal(len({servers.ask(node.port, "DEBUG DIGEST") for node in nodes}), 1,
              "the number of different digests")


def run(command, port, leader, codes=(0,)):
    url = f"redis://{servers.HOST}:{port}"
    with tempfile.TemporaryDirectory() as mem0_settings:
        output_of(command, timeout_s=TIMEOUT_S, codes=codes,
                  env={"REDIS_URL": url, "REDIS_OM_URL": url, "LEADER_PID": str(leader.pid),
                       "MEM0_TELEMETRY": "false", "MEM0_DIR": mem0_settings})


def on_the_leader(*command):
    """The program loses its connection, and reaches a follower when it reconnects."""
    with doomed_leader() as nodes, Relay().forward(0, *(node.port for node in nodes)) as relay:
        run(command, relay.port, nodes[0])


def node_program(name, *arguments):
    return lambda: on_the_leader("node", installed(HERE / "programs" / name), *arguments)


def conda_program(package, name, *arguments):
    return lambda: on_the_leader(CONDA / package / "bin/python", HERE / "programs" / name,
                                 *arguments)


def checkpointer_validation():
    report = INSTALLED / "validation.json"
    report.unlink(missing_ok=True)
    with doomed_leader() as (leader, follower, _):
        run([INSTALLED / "node_modules/.bin/vitest", "run", "--globals", "--root", INSTALLED,
             "--testTimeout=60000", "--hookTimeout=60000", "--reporter=json",
             f"--outputFile={report}", installed(HERE / "programs/checkpointer.test.mjs")],
            follower.port, leader, codes=(0, 1))
    (suite,) = json.loads(report.read_text())["testResults"]
    cases = [case for case in suite["assertionResults"] if case["title"] != LIBRARY_FAULT]
    if not cases:
        raise Failure(f"no case has run: {suite['message']}")
    failed = [case["fullName"] for case in cases if case["status"] != "passed"]
    equal(failed, [], f"the cases that did not pass (see {report})")
    print(f"{len(cases)} cases of the checkpointer validation passed")


def durable_agent():
    steps = ", ".join(str(step + 1) for step in range(AGENT_STEPS))
    ending = [f"done: steps {steps}", f"remembers {AGENT_STEPS} findings", *AGENT_RECALLS]
    with doomed_leader() as nodes:
        command = ["node", installed(servers.ROOT / "examples/durable_agent.mjs"), "thread-1",
                   *(f"{servers.HOST}:{node.port}" for node in nodes)]
        with subprocess.Popen(["timeout", str(TIMEOUT_S), *command], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True) as agent:
            contains(agent.stdout, "step 5\n", "the output before the kill")
            os.kill(nodes[0].pid, signal.SIGKILL)
            rest = agent.stdout.read()
        contains(rest, f"connected to {command[4]}", "the output after the kill")
        equal(rest.splitlines()[-len(ending):], ending, "the agent's final state and memories")
        equal([step for step in range(1, 5) if f"step {step}\n" in rest], [], "repeated steps")
        equal(output_of(command).decode().splitlines()[-len(ending) - 1:],
              [f"connected to {command[4]} with {AGENT_STEPS} saved steps", *ending],
              "the output of a second process")


CHECKS = {
    "modules: node-redis, RESP2": node_program("node_redis.mjs", 2),
    "modules: node-redis, RESP3": node_program("node_redis.mjs", 3),
    "modules: redis-py": lambda: on_the_leader(sys.executable, HERE / "python_modules.py"),
    "modules: redis-om, JSON": node_program("redis_om.mjs", "JSON"),
    "modules: redis-om, hashes": node_program("redis_om.mjs", "HASH"),
    "modules: Python redis-om, JSON": conda_program("redis-om", "python_om.py", "JSON"),
    "modules: Python redis-om, hashes": conda_program("redis-om", "python_om.py", "HASH"),
    "modules: RedisVL search, JSON": conda_program("redisvl", "redisvl_search.py", "json"),
    "modules: RedisVL search, hashes": conda_program("redisvl", "redisvl_search.py", "hash"),
    "modules: RedisVL cache and router": conda_program("redisvl", "redisvl_extensions.py"),
    "modules: LangChain vector stores": node_program("langchain.mjs"),
    "modules: mem0": node_program("mem0.mjs"),
    "modules: LangGraph store": node_program("langgraph_store.mjs"),
    "modules: LangGraph validation": checkpointer_validation,
    "modules: LangGraph agent": durable_agent,
}
