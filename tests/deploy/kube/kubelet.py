"""Stands in for the kubelets of several nodes.

It pulls no image, creates no cgroup, and runs no liveness probe. A test declares how much memory
a pod needs, and the pod is killed for as long as its limit is lower.
"""

import http.server
import signal
import ssl
import threading
import urllib.parse

from kube.control_plane import ADDRESS
from kube.pod import Pod

NODES = 6
PORT = 10250


class Logs(http.server.BaseHTTPRequestHandler):
    """Serves /containerLogs/NAMESPACE/POD/CONTAINER, for kubectl and Helm."""

    def do_GET(self):
        namespace, name, container = urllib.parse.urlparse(self.path).path.split("/")[2:]
        try:
            log = self.server.kubelet.pod(namespace, name).log(container)
        except IndexError:  # The pod is newer than the last poll.
            self.send_error(404)
            return
        self.send_response(200)
        self.end_headers()
        self.wfile.write(log.read_bytes() if log.exists() else b"")

    def log_message(self, *_):
        pass


class Kubelet:
    def __init__(self, plane, directory, images):
        self.plane, self.api, self.directory, self.images = plane, plane.api, directory, images
        self.pods = {}
        self.needed_gib = {}
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def __enter__(self):
        capacity = {"cpu": "64", "memory": "256Gi", "pods": "100"}
        for name in (f"node-{number}" for number in range(NODES)):
            self.api("POST", "/api/v1/nodes", {
                "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
                "status": {"capacity": capacity, "allocatable": capacity,
                           "addresses": [{"type": "InternalIP", "address": ADDRESS}],
                           "daemonEndpoints": {"kubeletEndpoint": {"Port": PORT}},
                           "conditions": [{"type": "Ready", "status": "True"}]}})
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.plane.certificate, self.plane.key)
        self.server = http.server.ThreadingHTTPServer((ADDRESS, PORT), Logs)
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.server.kubelet = self
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()
        self.server.shutdown()
        self.server.server_close()
        for pod in self.pods.values():
            pod.delete(0)
        for pod in self.pods.values():
            pod.join(10)

    def run(self):
        while not self.stopping.wait(0.5):
            listed = {pod["metadata"]["uid"]: pod
                      for pod in self.api("GET", "/api/v1/pods")["items"]
                      if pod["spec"].get("nodeName")}
            for uid in listed.keys() - self.pods.keys():
                self.pods[uid] = Pod(self, listed[uid])
                self.pods[uid].start()
            for uid, pod in self.pods.items():
                if uid not in listed:
                    pod.delete(0)
                elif "deletionTimestamp" in listed[uid]["metadata"]:
                    pod.delete(listed[uid]["metadata"]["deletionGracePeriodSeconds"])

    def make_volume(self, name):
        return {"hostPath": {"path": str(self.directory / name)}}

    def exceeds_limit(self, pod, container):
        needed = self.needed_gib.get((pod.namespace, pod.name))
        return needed and int(container["resources"]["limits"]["memory"].rstrip("Gi")) < needed

    def pod(self, namespace, name):
        """The latest pod of that name."""
        return [pod for pod in list(self.pods.values())
                if (pod.namespace, pod.name) == (namespace, name)][-1]

    def kill(self, namespace, name):
        if process := self.pod(namespace, name).container("metastore").process:
            process.signal(signal.SIGKILL)
