"""A Helm release named db in a namespace of its own, and a client that counts its writes."""

import base64
import contextlib
import itertools
import json
import subprocess
import threading
import time

import redis

from servers import ROOT
from support.programs import run
from support.waiting import until

CHART = ROOT / "deploy/helm/metastore"
PATIENCE_S = 300


class Release:
    def __init__(self, plane, namespace, base_values=None):
        self.api, self.namespace, self.base_values = plane.api, namespace, base_values or {}
        self.service = f"db-metastore.{namespace}.svc.cluster.local"
        self.login = {}
        run("kubectl", "create", "namespace", namespace)

    def kubectl(self, *arguments, **options):
        return run("kubectl", "--namespace", self.namespace, *arguments, **options)

    def get(self, *arguments):
        return json.loads(self.kubectl("get", *arguments, "--output", "json"))

    def helm(self, *arguments, values=None, succeeds=True):
        """Returns the output."""
        result = subprocess.run(
            ["helm", "--namespace", self.namespace, *arguments, "--timeout", "20m",
             *(["--values", "-"] if values else [])], input=json.dumps(values), text=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert (result.returncode == 0) == succeeds, result.stdout + self.describe()
        return result.stdout

    def install(self, values=None, chart=CHART):
        self.helm("install", "db", chart, values={**self.base_values, **(values or {})})
        self.wait_until_ready()
        self.read_password((values or {}).get("auth", {}).get("existingSecret", "db-metastore"))

    def read_password(self, secret):
        self.login["password"] = base64.b64decode(self.get("secret", secret)["data"]["password"])

    def upgrade(self, values=None, *options, succeeds=True):
        return self.helm("upgrade", "db", CHART, "--reuse-values", *options, values=values,
                         succeeds=succeeds)

    def put_secret(self, name, data):
        self.kubectl("apply", "--filename", "-", input=json.dumps({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data}))

    def pods(self):
        items = self.api("GET", f"/api/v1/namespaces/{self.namespace}/pods"
                         "?labelSelector=app.kubernetes.io/instance=db")["items"]
        return {pod["metadata"]["name"]: pod for pod in items}

    def uids(self):
        return {name: pod["metadata"]["uid"] for name, pod in self.pods().items()}

    def restarts(self):
        return {name: pod["status"]["containerStatuses"][0]["restartCount"]
                for name, pod in self.pods().items()}

    def ready_pods(self):
        return [name for name, pod in self.pods().items()
                if "deletionTimestamp" not in pod["metadata"]
                and any((condition["type"], condition["status"]) == ("Ready", "True")
                        for condition in pod["status"].get("conditions", ()))]

    def wait_until_ready(self):
        wanted = sum(item["spec"]["replicas"] for item in self.get("statefulsets")["items"])
        self.until(lambda: len(self.ready_pods()) == wanted)

    def until(self, condition):
        # The polling must not take the processor from the cluster.
        return until(lambda: time.sleep(1) or condition(), ignoring=(OSError, redis.RedisError),
                     explain=self.describe, patience_s=PATIENCE_S)

    def describe(self):
        text = self.kubectl("get", "pods,persistentvolumeclaims")
        text += self.kubectl("get", "events", "--field-selector", "type=Warning")
        for pod in self.kubectl("get", "pods", "--output", "name").split():
            text += f"\n{pod}:\n" + subprocess.run(
                ["kubectl", "--namespace", self.namespace, "logs", "--all-containers", pod],
                capture_output=True, text=True).stdout[-2500:]
        return text

    def host(self, pod):
        return f"{pod}.db-metastore-peers.{self.namespace}.svc.cluster.local"

    def connect(self, host=None, **options):
        return redis.Redis(host or self.service, socket_timeout=3, decode_responses=True,
                           **{**self.login, **options})

    def ask(self, pod, *command, **options):
        client = self.connect(self.host(pod), **options)
        with contextlib.closing(client):
            return client.execute_command(*command)

    def missing(self, numbers):
        """Those of a Counter's writes that no shard has."""
        found = set()
        for item in self.get("statefulsets")["items"]:
            keys = self.until(lambda: [self.ask(item["metadata"]["name"] + "-0", "KEYS", "n:*")])
            found.update(int(key[2:]) for key in keys[0])
        return set(numbers) - found


class Counter(threading.Thread):
    """Sets the keys n:0, n:1 and so on through the Service, and follows redirections."""

    def __init__(self, release):
        super().__init__(daemon=True)
        self.release = release
        self.acknowledged = []
        self.longest_pause_s = 0
        self.stopping = threading.Event()

    def run(self):
        clients, last = {}, time.monotonic()
        for number in itertools.count():
            if self.stopping.wait(0.02):
                return
            try:
                self.write(clients, number)
            except (OSError, redis.RedisError):
                clients.clear()
                continue
            self.acknowledged.append(number)
            self.longest_pause_s = max(self.longest_pause_s, time.monotonic() - last)
            last = time.monotonic()

    def write(self, clients, number, host=None):
        if host not in clients:
            clients[host] = self.release.connect(host)
        try:
            clients[host].set(f"n:{number}", number)
        except redis.ResponseError as error:
            if host or not str(error).startswith("MOVED"):
                raise
            self.write(clients, number, str(error).split()[-1].rpartition(":")[0])

    def wait_for_writes(self):
        wanted = len(self.acknowledged) + 50
        self.release.until(lambda: len(self.acknowledged) >= wanted)

    def stop(self):
        self.stopping.set()
        self.join()
