"""The life of one pod under the stand-in kubelet: volumes, restarts, readiness and termination."""

import base64
import contextlib
import os
import signal
import ssl
import subprocess
import threading
import time
import urllib.error
import urllib.request

from kube.control_plane import ADDRESS
from kube.sandbox import Process, Sandbox

RESTART_DELAY_S = 3
SECRET_REFRESH_S = 5
PROBE_CONTEXT = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
PROBE_CONTEXT.check_hostname, PROBE_CONTEXT.verify_mode = False, ssl.CERT_NONE


def now():
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def project(directory, files):
    """Replaces all files in one step by swapping a symbolic link, as the kubelet does."""
    if files == {path.name: path.read_bytes() for path in directory.glob("..data/*")}:
        return
    version = directory / f"..{time.time_ns()}"
    version.mkdir(parents=True)
    for name, content in files.items():
        (version / name).write_bytes(content)
        with contextlib.suppress(FileExistsError):
            (directory / name).symlink_to(f"..data/{name}")
    (directory / "..new").symlink_to(version.name)
    (directory / "..new").replace(directory / "..data")


class Container:
    def __init__(self, spec, is_init):
        self.spec, self.is_init = spec, is_init
        self.process = self.ended = None
        self.restarts = self.start_at = self.probe_at = self.failed_probes = 0
        self.ready = False

    def is_done(self):
        return not self.process and self.start_at is None

    def status(self):
        state = {"waiting": {"reason": "CrashLoopBackOff" if self.ended else "PodInitializing"}}
        last = {"terminated": self.ended} if self.ended else {}
        if self.process:
            state = {"running": {}}
        elif self.is_done():
            state, last = last, {}
        return {"name": self.spec["name"], "image": self.spec["image"], "imageID": "",
                "ready": self.ready, "restartCount": self.restarts, "state": state,
                "lastState": last}


class Pod(threading.Thread):
    def __init__(self, kubelet, manifest):
        super().__init__(daemon=True)
        self.kubelet, self.api, self.spec = kubelet, kubelet.api, manifest["spec"]
        self.name, self.namespace, self.uid = (
            manifest["metadata"][key] for key in ("name", "namespace", "uid"))
        self.prefix = f"/api/v1/namespaces/{self.namespace}"
        self.directory = kubelet.directory / f"{self.namespace}_{self.name}_{self.uid[:8]}"
        self.user = "{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        self.containers = [Container(spec, kind == "initContainers")
                           for kind in ("initContainers", "containers")
                           for spec in self.spec.get(kind, ())]
        self.grace_s = self.reported = self.sandbox = None
        self.deleted = threading.Event()

    def delete(self, grace_s):
        """Like the kubelet's running hook, the pod ignores a later and shorter grace period."""
        if not self.deleted.is_set():
            self.grace_s = grace_s
            self.deleted.set()

    def log(self, name):
        return self.directory / f"{name}.log"

    def container(self, name):
        return next(container for container in self.containers if container.spec["name"] == name)

    def run(self):
        self.sandbox = Sandbox(self.name)
        refresh_at = 0
        while not self.deleted.wait(0.3):
            # An object that is missing or has changed is read again in the next round.
            with contextlib.suppress(urllib.error.HTTPError):
                if time.monotonic() > refresh_at:
                    self.volumes = {v["name"]: self.prepare(v) for v in self.spec["volumes"]}
                    refresh_at = time.monotonic() + SECRET_REFRESH_S
                for container in self.containers:
                    self.tend(container)
                    if container.is_init and not container.is_done():
                        break
                self.report()
        self.terminate()

    def secret(self, name):
        data = self.api("GET", f"{self.prefix}/secrets/{name}")["data"]
        return {key: base64.b64decode(text) for key, text in data.items()}

    def prepare(self, volume):
        directory = self.directory / "volumes" / volume["name"]
        if claim := volume.get("persistentVolumeClaim"):
            claim = self.api("GET", f"{self.prefix}/persistentvolumeclaims/{claim['claimName']}")
            directory = self.kubelet.directory / claim["spec"]["volumeName"]
        if "secret" in volume:
            project(directory, self.secret(volume["secret"]["secretName"]))
        elif "projected" in volume and not directory.exists():
            account = f"{self.prefix}/serviceaccounts/{self.spec['serviceAccountName']}"
            token = self.api("POST", account + "/token", {"spec": {}})["status"]["token"]
            project(directory, {"token": token.encode(), "namespace": self.namespace.encode(),
                                "ca.crt": self.kubelet.plane.certificate.read_bytes()})
        directory.mkdir(parents=True, exist_ok=True)
        os.chown(directory, *map(int, self.user.split(":")))
        return directory

    def launch(self, spec):
        env = {"KUBERNETES_SERVICE_HOST": ADDRESS, "KUBERNETES_SERVICE_PORT": "6443"}
        for variable in spec.get("env", ()):
            source = variable.get("valueFrom", {}).get("secretKeyRef")
            env[variable["name"]] = (self.secret(source["name"])[source["key"]].decode()
                                     if source else variable.get("value", ""))
        root = self.directory / spec["name"]
        (root / "etc").mkdir(parents=True, exist_ok=True)
        (root / "etc/hosts").write_text(
            f"127.0.0.1 localhost\n{self.sandbox.address} {self.name}\n")
        (root / "etc/resolv.conf").write_text(
            f"nameserver {ADDRESS}\nsearch {self.namespace}.svc.cluster.local\n")
        image = self.kubelet.images[spec["image"]]
        mounts = [(self.volumes[mount["name"]], mount["mountPath"], mount.get("readOnly"))
                  for mount in spec.get("volumeMounts", ())]
        command = spec.get("command", image.entrypoint) + spec.get("args", [])
        return Process(self.sandbox, root, image, self.user, env, command, mounts,
                       self.log(spec["name"]))

    def tend(self, container):
        if not container.process:
            if container.is_done() or time.monotonic() < container.start_at:
                return
            container.process = self.launch(container.spec)
            container.restarts += container.ended is not None
        out_of_memory = self.kubelet.exceeds_limit(self, container.spec)
        if out_of_memory:
            container.process.signal(signal.SIGKILL)
        code = container.process.exit_code()
        if code is None:
            return self.probe(container)
        reason = "OOMKilled" if out_of_memory else "Error" if code else "Completed"
        container.ended = {"exitCode": code, "reason": reason}
        container.process, container.ready = None, False
        final = self.spec["restartPolicy"] == "Never" or (container.is_init and code == 0)
        container.start_at = None if final else time.monotonic() + RESTART_DELAY_S

    def probe(self, container):
        probe = container.spec.get("readinessProbe")
        if not probe:
            container.ready = True
        elif time.monotonic() > container.probe_at:
            container.probe_at = time.monotonic() + probe["periodSeconds"]
            get = probe["httpGet"]
            port, = (port["containerPort"] for port in container.spec["ports"]
                     if port["name"] == get["port"])
            try:
                urllib.request.urlopen(
                    f"{get['scheme'].lower()}://{self.sandbox.address}:{port}{get['path']}",
                    timeout=probe["timeoutSeconds"], context=PROBE_CONTEXT).close()
                container.ready, container.failed_probes = True, 0
            except OSError:
                container.failed_probes += 1
                container.ready &= container.failed_probes < probe["failureThreshold"]

    def report(self):
        init = [container for container in self.containers if container.is_init]
        main = self.containers[len(init):]
        phase = "Running" if all(container.is_done() for container in init) else "Pending"
        if all(container.is_done() for container in main):
            phase = "Failed" if any(c.ended["exitCode"] for c in main) else "Succeeded"
        ready = all(container.ready for container in main)
        status = {"phase": phase, "podIP": self.sandbox.address,
                  "podIPs": [{"ip": self.sandbox.address}],
                  "initContainerStatuses": [container.status() for container in init],
                  "containerStatuses": [container.status() for container in main]}
        if status != self.reported:
            conditions = [{"type": "Ready", "status": str(ready), "lastTransitionTime": now()}]
            self.api("PATCH", f"{self.prefix}/pods/{self.name}/status", {
                "metadata": {"uid": self.uid}, "status": {**status, "conditions": conditions}})
            self.reported = status

    def stop(self, container):
        deadline = time.monotonic() + self.grace_s
        hook = container.spec.get("lifecycle", {}).get("preStop")
        if hook and container.process.pid():
            with contextlib.suppress(subprocess.TimeoutExpired):
                container.process.execute(hook["exec"]["command"]).wait(self.grace_s)
        container.process.signal(signal.SIGTERM)
        with contextlib.suppress(subprocess.TimeoutExpired):
            container.process.process.wait(max(2, deadline - time.monotonic()))
        container.process.signal(signal.SIGKILL)

    def terminate(self):
        threads = [threading.Thread(target=self.stop, args=[container], daemon=True)
                   for container in self.containers if container.process]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.sandbox.close()
        with contextlib.suppress(urllib.error.HTTPError):
            self.api("DELETE", f"{self.prefix}/pods/{self.name}",
                     {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})
