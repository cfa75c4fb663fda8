"""One Kubernetes node in a guest, with a real kubelet and containerd.

The guest has no route out, so the images are built outside and brought in on a disk.
"""

import json
import os
import pathlib
import shutil
import tempfile
import time

import guest_files
from guest import Guest
from image import Store
from kube.control_plane import ADDRESS
from servers import ROOT, metastore_binary
from support.programs import run
from support.waiting import until

PACKAGES = ("containerd", "runc", "containernetworking-plugins")
DISK = guest_files.CACHE / "node.img"
NODE = "node-0"
POD_RANGE = "10.88.0.0/24"
# Three pods share one emulated CPU, on which the default timeouts cause constant elections.
SLOW_MACHINE = {
    "antiAffinity": {"required": False},
    "resources": {"requests": {"cpu": "100m", "memory": "512Mi"}},
    "config": {"election-timeout": 8000, "heartbeat-interval": 1000, "request-timeout": 30000}}
CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:local"
cni.bin_dir = "/usr/lib/cni"
"""
NETWORK = {"cniVersion": "0.4.0", "name": "pods", "plugins": [{
    "type": "bridge", "isDefaultGateway": True,
    "ipam": {"type": "host-local", "subnet": POD_RANGE}}]}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"}, "cgroupDriver": "cgroupfs",
    "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "",
    "makeIPTablesUtilChains": False, "runtimeRequestTimeout": "10m"}


def build_disk(old_release):
    """Makes DISK, with the kubelet and the images. Call it before entering a private network."""
    guest_files.debian_root(PACKAGES)
    with tempfile.TemporaryDirectory(prefix="metastore-node-") as name:
        store = Store(pathlib.Path(name))
        contents = store.directory / "disk"
        contents.mkdir()
        shutil.copy(shutil.which("kubelet"), contents)
        store.add_base()
        store.add_pause("pause:local")
        old_dockerfile = store.directory / "Dockerfile"
        old_dockerfile.write_text(run("git", "show", f"{old_release}:deploy/Dockerfile", cwd=ROOT))
        store.build(["-f", "deploy/Dockerfile", "-t", "metastore:new", "."], metastore_binary())
        store.build(["-f", old_dockerfile, "-t", "metastore:previous", "."],
                    os.environ["RELEASED_METASTORE"])
        for image in ("pause:local", "metastore:new", "metastore:previous"):
            store.export(image, contents / f"{image.replace(':', '-')}.tar")
        guest_files.make_disk(DISK, contents)


class GuestNode:
    def __init__(self, plane, directory):
        self.plane = plane
        self.guest = Guest(directory, guest_files.debian_root(PACKAGES), [f"{DISK},snapshot=on"],
                           memory_mb=6144)

    def __enter__(self):
        self.guest.boot()
        run("ip", "route", "add", POD_RANGE, "via", self.guest.address)
        credentials = run("kubectl", "config", "view", "--raw", "--flatten")
        for path, text in {"/etc/containerd/config.toml": CONTAINERD,
                           "/etc/cni/net.d/pods.conflist": json.dumps(NETWORK),
                           "/etc/kubelet/config.json": json.dumps(KUBELET),
                           "/etc/kubelet/credentials": credentials}.items():
            self.guest.run(f"mkdir -p {os.path.dirname(path)}; cat >{path} <<'END'\n{text}\nEND")
        self.guest.run(f"""
            mount /dev/vdb /mnt
            modprobe --all overlay bridge veth
            ip route add default via {ADDRESS}
            containerd >/var/log/containerd.log 2>&1 &
            until ctr version; do sleep 1; done
            for image in /mnt/*.tar; do ctr --namespace k8s.io images import $image; done
            /mnt/kubelet --config /etc/kubelet/config.json --kubeconfig /etc/kubelet/credentials \\
              --hostname-override {NODE} --node-ip {self.guest.address} \\
              >/var/log/kubelet.log 2>&1 &""")
        until(lambda: time.sleep(1) or self.is_ready(), ignoring=OSError, patience_s=300,
              explain=lambda: self.guest.run("tail -n 30 /var/log/kubelet.log"))
        return self

    def __exit__(self, *_):
        self.guest.cut_power()

    def is_ready(self):
        conditions = self.plane.api("GET", f"/api/v1/nodes/{NODE}")["status"]["conditions"]
        return any((item["type"], item["status"]) == ("Ready", "True") for item in conditions)

    def make_volume(self, name):
        """The kubelet applies a pod's fsGroup to a local volume, but not to a hostPath."""
        self.guest.run(f"mkdir -p /volumes/{name}")
        on_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}
        terms = [{"matchExpressions": [on_node]}]
        return {"local": {"path": f"/volumes/{name}"},
                "nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}

    def kill(self, namespace, name):
        pod = self.plane.api("GET", f"/api/v1/namespaces/{namespace}/pods/{name}")
        container = pod["status"]["containerStatuses"][0]["containerID"].split("//")[1]
        self.guest.run(f"ctr --namespace k8s.io tasks kill --signal SIGKILL {container}")
