"""Kubernetes' real control plane, kube-proxy and CoreDNS, in the caller's private network."""

import json
import os
import pathlib
import secrets
import ssl
import subprocess
import time
import urllib.request

from containers import SUBNET
from support.programs import run
from support.waiting import until

ADDRESS = f"{SUBNET}.1"
SERVICE_RANGE = "10.96.0.0/24"
SERVICE_ADDRESS = "10.96.0.1"


class ControlPlane:
    def __init__(self, directory):
        self.directory = directory
        self.certificate, self.key = directory / "api.crt", directory / "api.key"
        self.token = secrets.token_hex()
        self.processes = []

    def __enter__(self):
        self.write_credentials()
        pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        run("ip", "route", "add", SERVICE_RANGE, "dev", "hub0")
        self.start("etcd --data-dir etcd --unsafe-no-fsync")
        # Nodes that send no heartbeats stay ready without the node lifecycle controller.
        self.start(f"""kube-apiserver --etcd-servers http://127.0.0.1:2379
            --advertise-address {ADDRESS} --bind-address {ADDRESS} --tls-cert-file api.crt
            --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC
            --service-cluster-ip-range {SERVICE_RANGE} --service-account-issuer test
            --service-account-key-file api.key --service-account-signing-key-file api.key
            --kubelet-preferred-address-types InternalIP
            --disable-admission-plugins TaintNodesByCondition""")
        until(lambda: time.sleep(1) or self.request("GET", "/readyz"), ignoring=OSError,
              explain=(self.directory / "kube-apiserver.log").read_text, patience_s=300)
        common = "--kubeconfig admin.conf --leader-elect=false --secure-port 0"
        self.start(f"""kube-controller-manager {common} --root-ca-file api.crt
            --service-account-private-key-file api.key --flex-volume-plugin-dir flex
            --controllers *,-node-lifecycle-controller --pvclaimbinder-sync-period 2s""")
        self.start(f"kube-scheduler {common}")
        # The zeros keep kube-proxy away from machine-wide settings.
        self.start("""kube-proxy --kubeconfig admin.conf --proxy-mode nftables --masquerade-all
            --hostname-override node-0 --oom-score-adj 0 --conntrack-max-per-core 0
            --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0""")
        self.start_dns()
        return self

    def __exit__(self, *_):
        for process in reversed(self.processes):
            process.kill()
            process.wait()

    def write_credentials(self):
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=api",
            "-addext", f"subjectAltName=IP:{ADDRESS},IP:{SERVICE_ADDRESS}", "-keyout", self.key,
            "-out", self.certificate, stderr=subprocess.PIPE)
        self.context = ssl.create_default_context(cafile=self.certificate)
        (self.directory / "tokens.csv").write_text(f"{self.token},admin,admin,system:masters\n")
        config = self.directory / "admin.conf"
        config.touch(0o600)
        config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": f"https://{ADDRESS}:6443",
                "certificate-authority": str(self.certificate)}}],
            "users": [{"name": "admin", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}]}))
        os.environ.update(KUBECONFIG=str(config), KUBECACHEDIR=str(self.directory / "cache"))

    def start_dns(self):
        """Also makes it the resolver of the caller's mount namespace."""
        (self.directory / "Corefile").write_text(f""".:53 {{
            bind {ADDRESS}
            kubernetes cluster.local {{
                kubeconfig admin.conf test
            }}
        }}\n""")
        self.start("coredns -conf Corefile")
        (self.directory / "resolv.conf").write_text(f"nameserver {ADDRESS}\n")
        run("mount", "--bind", self.directory / "resolv.conf", "/etc/resolv.conf")

    def start(self, command):
        words = command.split()
        with (self.directory / f"{words[0]}.log").open("w") as log:
            self.processes.append(subprocess.Popen(words, cwd=self.directory, stdout=log,
                                                   stderr=log))

    def api(self, method, path, body=None):
        return json.loads(self.request(method, path, body))

    def request(self, method, path, body=None):
        kind = "merge-patch+json" if method == "PATCH" else "json"
        request = urllib.request.Request(
            f"https://{ADDRESS}:6443{path}", body and json.dumps(body).encode(), method=method,
            headers={"Authorization": f"Bearer {self.token}",
                     "Content-Type": f"application/{kind}"})
        with urllib.request.urlopen(request, context=self.context, timeout=60) as response:
            return response.read()
