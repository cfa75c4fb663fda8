"""Runs the libraries' programs and records what they report.

Each language has one program, which takes a mode and the names of the libraries to run, and exits
when its input ends. The mode is `address`, `sentinel`, `cluster` or `tls`. Each library subscribes
to {b}news. It also sends RPUSH {b}LIBRARY 1, RPUSH {a}LIBRARY 2 and so on, one at a time and 100 ms
apart. A program never repeats a number, so only the library can double a write. The output is:

  LIBRARY ok NUMBER
  LIBRARY error NUMBER TEXT
  LIBRARY message TEXT
"""

import collections
import os
import signal
import subprocess
import sys
import threading
import time

from libraries import LIBRARIES, SOURCES
from servers import ROOT
from support.programs import run

BUILT = ROOT / "build/matrix"
TAGS = ("{a}", "{b}")
CHANNEL = "{b}news"

Write = collections.namedtuple("Write", "at number error")


class Client:
    """What one library has reported. Times are those of time.monotonic()."""

    def __init__(self, name):
        self.name, self.writes = name, []
        self.heard_until = 0.0  # when the latest message that it received was published

    def writes_since(self, moment):
        """Whether the latest write to each key succeeded, and did so after that moment."""
        latest = self.writes[-len(TAGS):]
        return len(latest) == len(TAGS) and all(not w.error and w.at > moment for w in latest)

    def works_since(self, moment):
        return self.writes_since(moment) and self.heard_until > moment


class Program:
    def __init__(self, label, names, deployment):
        self.label, self.names, self.deployment = label, names, deployment
        self.language = LIBRARIES[names[0]].language
        self.log = deployment.directory / f"{label}.log"
        self.start()

    def start(self):
        self.clients = {name: Client(name) for name in self.names}
        mode = self.deployment.mode.replace("shards", "cluster")
        environment = {**os.environ, "NODE_PATH": str(BUILT / "node/node_modules"),
                       "PYTHONPATH": str(ROOT / "build/clients-pip")}
        if certificate := self.deployment.certificate:
            environment |= {"SSL_CERT_FILE": certificate, "NODE_EXTRA_CA_CERTS": certificate}
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(
                [*self._command(), mode, *self.names], stdin=subprocess.PIPE, stderr=log,
                stdout=subprocess.PIPE, text=True, env=environment, cwd=self.deployment.directory,
                start_new_session=True)
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def stop(self):
        if self.process.returncode is None:
            os.killpg(self.process.pid, signal.SIGKILL)  # PHP's programs have child processes
        self.process.wait()
        self.reader.join()

    def _command(self):
        if self.language == "java":
            return ["java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
                    *self._java_trust(), "-cp", f"{BUILT}/java:{BUILT}/java/lib/*", "Matrix"]
        return {"go": [BUILT / "go/matrix"], "rust": [BUILT / "rust/debug/matrix"],
                "node": ["node", SOURCES / "node/main.js"],
                "php": ["php", SOURCES / "php/main.php"],
                "ruby": ["ruby", SOURCES / "ruby/main.rb"],
                "python": [sys.executable, SOURCES / "python/main.py"]}[self.language]

    def _java_trust(self):
        if not self.deployment.certificate:
            return []
        store = self.deployment.directory / "truststore"
        if not store.exists():
            run("keytool", "-importcert", "-noprompt", "-file", self.deployment.certificate,
                "-keystore", store, "-storepass", "public", stderr=subprocess.DEVNULL)
        return [f"-Djavax.net.ssl.trustStore={store}", "-Djavax.net.ssl.trustStorePassword=public"]

    def _read(self):
        for line in self.process.stdout:
            name, kind, value, text = [*line.rstrip().split(" ", 3), "", "", ""][:4]
            if name not in self.clients:
                continue  # some libraries log to the standard output
            if kind == "message":
                self.clients[name].heard_until = float(value)
            else:
                error = (text or kind) if kind == "error" else None
                self.clients[name].writes.append(Write(time.monotonic(), int(value), error))


def start_all(names, deployment):
    """Each library has its own process, except that those for Java share one, to save CPU time."""
    groups = collections.defaultdict(list)
    for name in names:
        groups["java" if LIBRARIES[name].language == "java" else name].append(name)
    return [Program(label, chosen, deployment) for label, chosen in groups.items()]
