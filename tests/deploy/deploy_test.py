"""Lints and renders the files in deploy/, and runs what they describe (see containers.py)."""

import base64
import contextlib
import http.client
import http.server
import json
import os
import pathlib
import random
import re
import shutil
import signal
import ssl
import subprocess
import tempfile
import threading
import time
import unittest

import redis
import yaml
from containers import Container, Network, enter_private_network
from servers import ROOT, metastore_binary
from support.programs import run
from support.waiting import until

CHART = ROOT / "deploy/helm/metastore"
TLS = {"tls": {"enabled": True, "existingSecret": "certificate"}}
# Without it, each rendering generates another password.
OWN_SECRET = {"auth": {"existingSecret": "mine"}}
RELEASE_0_8_0 = "e50e8ad8"


def render(values, *options, chart=CHART):
    text = run("helm", "template", "db", chart, "--namespace", "prod", "--values", "-", *options,
               input=json.dumps(values), stderr=subprocess.PIPE)
    return [item for item in yaml.safe_load_all(text) if item]


def of_kind(objects, kind):
    return [item for item in objects if item["kind"] == kind]


def jobs(objects, name):
    return [job for job in of_kind(objects, "Job") if job["metadata"]["name"].endswith(name)]


def pod_of(values):
    return of_kind(render(values), "StatefulSet")[0]["spec"]["template"]


class InstalledRelease(http.server.BaseHTTPRequestHandler):
    """As much of the Kubernetes API as Helm needs to look up the server's `objects`."""

    RESOURCES = {"/api/v1": ("Secret", "Service", "ServiceAccount", "Pod"),
                 "/apis/apps/v1": ("StatefulSet",),
                 "/apis/rbac.authorization.k8s.io/v1": ("Role", "RoleBinding"),
                 "/apis/batch/v1": ("Job",), "/apis/policy/v1": ("PodDisruptionBudget",)}

    def documents(self):
        versions = {name: {"groupVersion": f"{name}/v1", "version": "v1"}
                    for name in ("apps", "batch", "policy", "rbac.authorization.k8s.io")}
        yield "/version", {"major": "1", "minor": "34", "gitVersion": "v1.34.0"}
        yield "/api", {"kind": "APIVersions", "versions": ["v1"]}
        yield "/apis", {"kind": "APIGroupList", "groups": [
            {"name": name, "versions": [version], "preferredVersion": version}
            for name, version in versions.items()]}
        for path, kinds in self.RESOURCES.items():
            yield path, {"kind": "APIResourceList", "groupVersion": path.split("/", 2)[2],
                         "resources": [{"name": kind.lower() + "s", "kind": kind,
                                        "namespaced": True, "verbs": ["get"]} for kind in kinds]}
        for item in self.server.objects:
            # Helm adds these when it applies an object.
            item["metadata"].setdefault("annotations", {}).update(
                {"meta.helm.sh/release-name": "db", "meta.helm.sh/release-namespace": "prod"})
            group = "/api/v1" if item["apiVersion"] == "v1" else f"/apis/{item['apiVersion']}"
            yield (f"{group}/namespaces/prod/{item['kind'].lower()}s/{item['metadata']['name']}",
                   item)

    def do_GET(self):
        document = dict(self.documents()).get(self.path.partition("?")[0])
        self.send_response(200 if document else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(document or {"kind": "Status", "code": 404}).encode())

    def log_message(self, *_):
        pass


def render_beside(objects, values, *options):
    """Renders the chart for a namespace that has these objects."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), InstalledRelease) as server:
        server.objects = objects
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            return render(values, "--dry-run=server", *options,
                          "--disable-openapi-validation", "--kubeconfig", os.devnull,
                          "--kube-apiserver", f"http://127.0.0.1:{server.server_port}")
        finally:
            server.shutdown()


def render_upgrade(installed, values):
    return render_beside(render(installed), values, "--is-upgrade")


def variables_of(objects):
    container = of_kind(objects, "StatefulSet")[0]["spec"]["template"]["spec"]["containers"][0]
    return {variable["name"]: variable["value"] for variable in container["env"]}


def service_target(service_objects, pod_objects):
    """The port to which one rendering's Service sends Redis clients in another's pods."""
    name = of_kind(service_objects, "Service")[0]["spec"]["ports"][0]["targetPort"]
    container = of_kind(pod_objects, "StatefulSet")[0]["spec"]["template"]["spec"]["containers"][0]
    port, = (port["containerPort"] for port in container["ports"] if port["name"] == name)
    return port


def files_of_0_8_0(case, *paths):
    directory = pathlib.Path(case.enterContext(tempfile.TemporaryDirectory()))
    run("git", "-C", ROOT, "archive", "--output", directory / "tar", RELEASE_0_8_0, *paths)
    run("tar", "-xf", "tar", cwd=directory)
    return directory


def chart_of_0_8_0(case):
    return files_of_0_8_0(case, "deploy/helm") / "deploy/helm/metastore"


class OlderReleaseTest(unittest.TestCase):
    def test_a_stored_value_of_defaults_changes_nothing(self):
        for value in ("", "0.8", 0.8):
            self.assertEqual(render({**OWN_SECRET, "defaults": value}), render(OWN_SECRET))

    def test_every_service_reaches_old_and_new_pods(self):
        old, new = render({"defaults": "0.5"}, chart=chart_of_0_8_0(self)), render({})
        for service in (old, new):
            self.assertEqual([service_target(service, pods) for pods in (old, new)],
                             [6379, int(variables_of(new)["METASTORE_BALANCER_PORT"])])


class PackageTest(unittest.TestCase):
    """dpkg runs in a mount namespace, on temporary layers over the system's directories."""

    CONFIG = "/etc/metastore/metastore.conf"

    def setUp(self):
        self.old = files_of_0_8_0(self)
        for tree, name in ((self.old, "1"), (ROOT, "2")):
            run("packaging/make_deb.sh", "/bin/true", self.old / name, cwd=tree,
                env={**os.environ, "DEB_VERSION": f"{name}-1", "SOURCE_DATE_EPOCH": "1"})

    def isolated(self, script):
        layers = """mkdir -p layers; mount -t tmpfs layers layers; mount -t tmpfs run /run
            for top in etc usr var; do
              mkdir layers/$top layers/$top.work
              mount -t overlay -o lowerdir=/$top,upperdir=layers/$top,workdir=layers/$top.work \
                layer /$top
            done
            put() { dpkg --install $1/*.deb </dev/null >&2; }\n"""
        return run("unshare", "--mount", "sh", "-ec", layers + script, cwd=self.old)

    def test_an_upgrade_and_a_downgrade_keep_the_configuration(self):
        shipped = (self.old / "debian/metastore.conf").read_text()
        for edit in ("", "timeout 7\n"):
            self.assertEqual(self.isolated(
                f"put 1; printf '{edit}' >>{self.CONFIG}; put 2; cat {self.CONFIG}; put 1; "
                f"cat {self.CONFIG}; put 2; dpkg --purge metastore >&2; test ! -e /etc/metastore"),
                2 * (shipped + edit))

    def test_a_new_installation_gets_a_configuration_that_others_cannot_read(self):
        self.assertEqual(self.isolated(
            f"put 2; cat {self.CONFIG}; stat -c '%U %a' /etc/metastore {self.CONFIG}; "
            "dpkg --purge metastore >&2; test ! -e /etc/metastore"),
            (ROOT / "debian/metastore.conf").read_text() + "metastore 750\nmetastore 640\n")


class LintTest(unittest.TestCase):
    def test_dockerfile(self):
        self.assertEqual(run("dockerfile-utils", "lint", ROOT / "deploy/Dockerfile").strip(), "")

    def test_chart(self):
        for values in ({}, TLS, {"replicas": 1, "antiAffinity": {"required": False}},
                       {**TLS, "shards": 3}):
            run("helm", "lint", "--strict", CHART, "--values", "-", input=json.dumps(values))
        version = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]
        self.assertIn(f" {version} ", run(metastore_binary(), "--version"))

    def test_selectors_match_the_pods(self):
        objects = render({})
        pod = of_kind(objects, "StatefulSet")[0]["spec"]["template"]
        (apart,), = pod["spec"]["affinity"]["podAntiAffinity"].values()
        budget, = of_kind(objects, "PodDisruptionBudget")
        selectors = [service["spec"]["selector"] for service in of_kind(objects, "Service")]
        selectors += [selector["matchLabels"]
                      for selector in (apart["labelSelector"], budget["spec"]["selector"])]
        self.assertEqual(selectors, [pod["metadata"]["labels"]] * 4)

    def test_each_shard_selects_only_its_own_pods(self):
        objects = render({"shards": 3})
        sets = of_kind(objects, "StatefulSet")
        labels = [item["spec"]["template"]["metadata"]["labels"] for item in sets]

        def selected(selector):
            return [shard for shard in range(3) if selector.items() <= labels[shard].items()]

        for kind in ("StatefulSet", "PodDisruptionBudget"):
            self.assertEqual([selected(item["spec"]["selector"]["matchLabels"])
                              for item in of_kind(objects, kind)], [[0], [1], [2]])
        services = of_kind(objects, "Service")
        self.assertEqual([selected(service["spec"]["selector"]) for service in services],
                         [[0], [1], [2], [0, 1, 2]])

    def test_a_release_grows_without_changing_what_is_immutable(self):
        one = {"config": {"cluster-enabled": True}}
        before, = of_kind(render(one), "StatefulSet")
        after, _ = of_kind(render_upgrade(one, {"shards": 2}), "StatefulSet")
        for item in (before, after):
            del item["spec"]["template"]
        self.assertEqual(after, before)
        self.assertEqual(jobs(render(one), "shards"), [])

    def test_unsafe_changes_of_shards_are_refused(self):
        for installed, shards, named in ((3, 2, "db-metastore-s2 exists"), (2, 1, "shard remove"),
                                         (1, 2, "config.cluster-enabled")):
            with self.assertRaises(subprocess.CalledProcessError) as failure:
                render_upgrade({"shards": installed}, {"shards": shards})
            self.assertIn(named, failure.exception.stderr)

    def test_the_service_monitor_finds_one_service_and_its_credentials(self):
        self.assertEqual(of_kind(render({}), "ServiceMonitor"), [])
        values = {"serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}}}
        objects = render(values)
        monitor, = of_kind(objects, "ServiceMonitor")
        self.assertEqual(monitor["metadata"]["labels"]["release"], "prometheus")
        endpoint, = monitor["spec"]["endpoints"]
        selector = monitor["spec"]["selector"]["matchLabels"]
        self.assertEqual([service["metadata"]["name"] for service in of_kind(objects, "Service")
                          if selector.items() <= service["metadata"]["labels"].items()
                          for port in service["spec"]["ports"] if port["name"] == endpoint["port"]],
                         ["db-metastore"])
        secrets = {item["metadata"]["name"]: item["data"] for item in of_kind(objects, "Secret")}
        for reference in endpoint["basicAuth"].values():
            self.assertIn(reference["key"], secrets[reference["name"]])
        monitor, = of_kind(render({**values, **TLS}), "ServiceMonitor")
        endpoint, = monitor["spec"]["endpoints"]
        self.assertEqual((endpoint["scheme"], endpoint["tlsConfig"]["keySecret"]["name"]),
                         ("https", "certificate"))

    def test_backups_get_a_volume(self):
        for claim, templates, shared in (("", ["data", "backup"], []), ("nfs", ["data"], ["nfs"])):
            objects = render({"backup": {"enabled": True, "existingClaim": claim}})
            spec = of_kind(objects, "StatefulSet")[0]["spec"]
            self.assertEqual([item["metadata"]["name"] for item in spec["volumeClaimTemplates"]],
                             templates)
            self.assertEqual([volume["persistentVolumeClaim"]["claimName"]
                              for volume in spec["template"]["spec"]["volumes"]
                              if volume["name"] == "backup"], shared)

    def test_the_documented_stop_file_is_writable_and_ends_with_its_pod(self):
        pod = of_kind(render({}), "StatefulSet")[0]["spec"]["template"]["spec"]
        container, = pod["containers"]
        path = container["lifecycle"]["preStop"]["exec"]["command"][-2]
        self.assertIn(f"-- touch {path}\n", (ROOT / "docs/operating/kubernetes.md").read_text())
        mount, = (m for m in container["volumeMounts"] if m["mountPath"] == os.path.dirname(path))
        self.assertNotIn("readOnly", mount)
        self.assertIn(mount["name"], [v["name"] for v in pod["volumes"] if "emptyDir" in v])

    def test_larger_volumes_change_no_pod(self):
        before, after = (of_kind(render({"persistence": {"size": size}, **OWN_SECRET}),
                                 "StatefulSet")[0]["spec"] for size in ("10Gi", "50Gi"))
        self.assertNotEqual(before.pop("volumeClaimTemplates"), after.pop("volumeClaimTemplates"))
        self.assertEqual(before, after)

    def test_the_chart_has_current_copies_of_shared_files(self):
        for path in (ROOT / "deploy/monitoring/alerts.yml", ROOT / "deploy/backup/upload.sh"):
            self.assertEqual((CHART / "files" / path.name).read_text(), path.read_text(),
                             f"copy {path} to {CHART}/files")

    def test_the_defaults_of_0_4_0_give_the_same_objects(self):
        """`helm upgrade --reuse-values` puts them in the place of values.yaml."""
        chart = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "chart"
        shutil.copytree(CHART, chart)
        (chart / "values.yaml").write_text(
            run("git", "-C", ROOT, "show", "11332d48:deploy/helm/metastore/values.yaml"))
        features = {name: {"enabled": True}
                    for name in ("backup", "networkPolicy", "prometheusRule", "sentinel")}
        for values in ({}, {**features, "shards": 2, "serviceAccount": {"create": True},
                            "s3": {"backupPath": "b/new", "restorePath": "b/old"}}):
            values.update(OWN_SECRET)
            self.assertEqual(render(values, chart=chart), render(values))

    def test_names_labels_and_the_digest_reach_every_object(self):
        digest = "sha256:" + "0" * 64
        for override, name in (("nameOverride", "db-kv"), ("fullnameOverride", "kv")):
            objects = render({override: "kv", "commonLabels": {"team": "a"}, "shards": 2,
                              "image": {"digest": digest}, "serviceAccount": {"create": True}})
            for item in objects:
                self.assertRegex(item["metadata"]["name"], f"^{name}($|-)")
                pod = item.get("spec", {}).get("template", item)
                self.assertEqual([part["metadata"]["labels"]["team"] for part in (item, pod)],
                                 ["a", "a"])
                for container in pod.get("spec", {}).get("containers", ()):
                    self.assertEqual(container["image"], f"metastore@{digest}")

    def test_additions_to_the_pod_keep_what_the_chart_sets(self):
        rule, mount = {"topologyKey": "rack"}, {"name": "extra", "mountPath": "/extra"}
        required = "requiredDuringSchedulingIgnoredDuringExecution"
        pod = pod_of({"affinity": {"podAntiAffinity": {required: [rule]}, "nodeAffinity": {"a": 1}},
                      "podLabels": {"tier": "data", "app.kubernetes.io/name": "other"},
                      "serviceAccount": {"name": "mine"}, "extraVolumes": [{"name": "extra"}],
                      "extraVolumeMounts": [mount], "extraContainers": [{"name": "beside"}],
                      "extraInitContainers": [{"name": "before"}]})
        spec = pod["spec"]
        self.assertEqual(pod["metadata"]["labels"],
                         {**pod_of({})["metadata"]["labels"], "tier": "data"})
        self.assertEqual([term["topologyKey"] for term in spec["affinity"]["podAntiAffinity"][
            required]], ["kubernetes.io/hostname", "rack"])
        self.assertEqual(spec["affinity"]["nodeAffinity"], {"a": 1})
        self.assertEqual(spec["serviceAccountName"], "mine")
        self.assertEqual([item["name"] for item in spec["initContainers"] + spec["containers"]],
                         ["before", "metastore", "beside"])
        self.assertIn({"name": "extra"}, spec["volumes"])
        self.assertIn(mount, spec["containers"][0]["volumeMounts"])

    def test_a_load_balancer_can_lack_the_http_port(self):
        objects = render({"sentinel": {"enabled": True}, "service": {
            "type": "LoadBalancer", "separateHttp": True, "loadBalancerSourceRanges": ["::1/128"]}})
        outer, inner, _ = (service["spec"] for service in of_kind(objects, "Service"))
        self.assertEqual([(spec["type"], [port["port"] for port in spec["ports"]])
                          for spec in (outer, inner)],
                         [("LoadBalancer", [6379, 26379]), ("ClusterIP", [12380])])
        self.assertEqual(outer["loadBalancerSourceRanges"], ["::1/128"])

    def test_the_network_policy_admits_hooks_and_opens_the_peer_port_only_to_nodes(self):
        scraper = {"namespaceSelector": {}}
        objects = render({"shards": 2,
                          "networkPolicy": {"enabled": True, "httpClients": [scraper]}})
        policy = of_kind(objects, "NetworkPolicy")[0]["spec"]
        nodes, clients, scrapers = policy["ingress"]
        self.assertEqual(policy["podSelector"]["matchExpressions"][0]["values"],
                         ["metastore", "metastore-s1"])
        self.assertEqual(nodes, {"from": [{"podSelector": policy["podSelector"]}]})
        self.assertEqual(clients["ports"], [{"port": 6379}, {"port": 6380}, {"port": 12380}])
        self.assertEqual(scrapers, {"from": [scraper], "ports": [{"port": 12380}]})
        hooks = [job["spec"]["template"] for job in of_kind(objects, "Job")]
        for hook in hooks + of_kind(objects, "Pod"):
            self.assertEqual(clients["from"],
                             [{"podSelector": {"matchLabels": hook["metadata"]["labels"]}}])

    def test_every_alert_selects_only_its_release(self):
        objects = render({"prometheusRule": {"enabled": True}, "fullnameOverride": "kv"})
        group, = of_kind(objects, "PrometheusRule")[0]["spec"]["groups"]
        shipped, = yaml.safe_load((CHART / "files/alerts.yml").read_text())["groups"]
        self.assertEqual(len(group["rules"]), len(shipped["rules"]))
        for rule in group["rules"]:
            selectors = re.findall(r"\b(?:up|metastore_\w+)\b(\{.*?\})?", rule["expr"])
            self.assertTrue(selectors, rule)
            for selector in selectors:
                self.assertRegex(selector, r'^\{namespace="prod",job=~?"kv"')

    def test_a_rolling_update_needs_no_job_and_no_permissions(self):
        objects = render({"rollout": {"strategy": "RollingUpdate"}})
        self.assertEqual(of_kind(objects, "StatefulSet")[0]["spec"]["updateStrategy"]["type"],
                         "RollingUpdate")
        self.assertEqual(of_kind(objects, "Job") + of_kind(objects, "Role"), [])

    def test_argo_cd_attaches_restored_shards_before_it_waits_for_them(self):
        for path, phase, variables in (("", "PostSync", None),
                                       ("b/old", "Sync", [{"name": "RESTORING", "value": "yes"}])):
            objects = render({"shards": 2, "s3": {"restorePath": path}})
            (shards,), (rollout,) = jobs(objects, "shards"), jobs(objects, "rollout")
            self.assertEqual([shards["metadata"]["annotations"][f"argocd.argoproj.io/{name}"]
                              for name in ("hook", "sync-wave")], [phase, "0"])
            self.assertEqual(rollout["spec"]["template"]["spec"]["containers"][0].get("env"),
                             variables)

    def test_mistaken_values_are_named(self):
        for values, named in (({"tls": {"enabled": True}}, "tls.existingSecret"),
                              ({"replicas": 0}, "replicas"), ({"replica": 3}, "replica"),
                              ({"config": {"id": 1}}, "config.id"),
                              ({"defaults": "0.5"}, "--set defaults="),
                              ({"image": {"digest": "latest"}}, "digest"),
                              ({"s3": {"backupPath": "bucket"}}, "backup.enabled"),
                              ({"s3": {"restorePath": "s3://bucket"}}, "restorePath"),
                              ({"commonLabels": {"app.kubernetes.io/name": "x"}}, "commonLabels")):
            with self.assertRaises(subprocess.CalledProcessError) as failure:
                render(values)
            self.assertIn(named, failure.exception.stderr)


class RunningTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.network = Network(self.directory)
        self.nodes = []
        self.login = {"password": "word"}
        self.written = set()

    def tearDown(self):
        for node in self.nodes:
            if node.process:
                node.stop()

    def until(self, condition):
        return until(condition, ignoring=(OSError, redis.RedisError), explain=lambda: "".join(
            f"\n{n.hostname}:\n{n.log()[-3000:]}" for n in self.nodes if n.process))

    def ask(self, node, *command, **login):
        client = redis.Redis(node.address, socket_timeout=3, decode_responses=True,
                             **{**self.login, **login})
        try:
            return client.execute_command(*command)
        finally:
            client.connection_pool.disconnect()

    def write(self, node):
        member = str(time.monotonic_ns())
        self.ask(node, "SADD", "history", member)
        self.written.add(member)
        return True

    def assert_whole(self):
        """Every node votes, accepts writes, and has all that were acknowledged."""
        for node in self.nodes:
            self.until(lambda: self.write(node))
            written = set(self.written)
            self.assertFalse(written - self.until(lambda: self.ask(node, "SMEMBERS", "history")))
            self.until(lambda: self.ask(node, "INFO", "raft")["raft_role"]
                       in ("leader", "follower"))

    def roles(self, port):
        return sorted(self.ask(node, "ROLE", port=port)[0] for node in self.nodes)

    def assert_true_roles_and_a_balancer_port(self):
        self.until(lambda: self.roles(6379) == ["master", "slave", "slave"])
        self.assertEqual(self.roles(6380), ["master"] * 3)

    def start(self, nodes):
        self.nodes += nodes
        for node in nodes:
            node.start()


class ChartTest(RunningTest):
    def setUp(self):
        super().setUp()
        self.secrets = {}

    def pods(self, values, shard=0, chart=CHART):
        objects = render(values, chart=chart)
        for secret in of_kind(objects, "Secret"):
            data = {key: base64.b64decode(text).decode() for key, text in secret["data"].items()}
            kept = self.secrets.setdefault(secret["metadata"]["name"], data)
            self.login["password"] = kept["password"]
        stateful_set = of_kind(objects, "StatefulSet")[shard]
        spec = stateful_set["spec"]
        peers, = (service["spec"] for service in of_kind(objects, "Service")
                  if service["metadata"]["name"] == spec["serviceName"])
        self.assertTrue(peers["publishNotReadyAddresses"])
        self.assertEqual(spec["podManagementPolicy"], "Parallel")
        self.container, = spec["template"]["spec"]["containers"]
        mounts = {mount["name"]: mount["mountPath"] for mount in self.container["volumeMounts"]}
        files = self.mounted_secrets(spec["template"]["spec"])
        env = {variable["name"]: variable["value"] for variable in self.container["env"]}
        hosts = [f"{stateful_set['metadata']['name']}-{i}" for i in range(spec["replicas"])]
        return [Container(self.network, host,
                          f"{host}.{spec['serviceName']}.prod.svc.cluster.local",
                          env, self.container.get("args", ()), files,
                          mounts[spec["volumeClaimTemplates"][0]["metadata"]["name"]])
                for host in hosts]

    def mounted_secrets(self, pod):
        mounts = {m["name"]: m["mountPath"] for m in pod["containers"][0]["volumeMounts"]}
        return {f"{mounts[volume['name']]}/{key}": text for volume in pod["volumes"]
                if "secret" in volume
                for key, text in self.secrets[volume["secret"]["secretName"]].items()}

    def run_hook(self, values, name="shards", exit_code=0):
        """Returns its output."""
        job, = jobs(render(values), name)
        spec = job["spec"]["template"]["spec"]
        hook = Container(self.network, "hook", "hook", {}, files=self.mounted_secrets(spec))
        hook.command = spec["containers"][0]["command"]
        return self.run_to_end(hook, exit_code)

    def run_to_end(self, hook, exit_code=0):
        hook.start()
        self.addCleanup(hook.stop)
        until(lambda: hook.process.poll() is not None, explain=hook.log)
        self.assertEqual(hook.process.returncode, exit_code, hook.log())
        return hook.log()

    def probe(self, pod, kind):
        """As the kubelet does: by address, without credentials, and trusting any certificate."""
        get = self.container[kind + "Probe"]["httpGet"]
        port, = (p["containerPort"] for p in self.container["ports"] if p["name"] == get["port"])
        connection = http.client.HTTPConnection(pod.address, port)
        if get["scheme"] == "HTTPS":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            connection = http.client.HTTPSConnection(pod.address, port, context=context)
        with contextlib.closing(connection):
            connection.request("GET", get["path"])
            return connection.getresponse().status == 200

    def test_the_log_is_archived(self):
        self.nodes = self.pods({"replicas": 1, "backup": {"enabled": True},
                                "config": {"log-archive-interval": 100}})
        pod, = self.nodes
        mount, = (m for m in self.container["volumeMounts"] if m["name"] == "backup")
        # A Container has only one writable volume.
        (pod.root / mount["mountPath"].lstrip("/")).symlink_to(pod.volume.name)
        pod.start()
        self.assert_whole()
        applied = self.ask(pod, "INFO", "raft")["raft_applied_index"]
        self.until(lambda: self.ask(pod, "INFO", "persistence")["log_archive_index"] >= applied)

    def exercise(self, values):
        self.nodes = self.pods(values)
        for pod in self.nodes:
            pod.start(publish=False)
        for pod in self.nodes:
            self.until(lambda: "does not resolve" in pod.log())
        for pod in self.nodes:
            self.network.publish(pod.name, pod.address)
        self.assert_whole()
        self.assert_true_roles_and_a_balancer_port()
        with self.assertRaises(redis.AuthenticationError):
            self.ask(self.nodes[0], "GET", "k", password=None)
        for pod in reversed(self.nodes):
            self.assertNotIn("does not listen there", pod.log())
            self.assertEqual(pod.stop(signal.SIGTERM), 0)
            pod.start()
            self.until(lambda: self.probe(pod, "startup") and self.probe(pod, "readiness"))
        self.nodes[0].lose_volume()
        self.nodes[0].start()
        self.assert_whole()
        for pod in self.nodes[1:]:
            pod.stop()
        self.until(lambda: not self.probe(self.nodes[0], "readiness"))
        self.assertTrue(self.probe(self.nodes[0], "liveness"))

    def test_late_names_rolling_restart_lost_volume_and_probes(self):
        self.exercise({})

    def issue_certificate(self):
        key, certificate = self.directory / "key", self.directory / "certificate"
        run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=node",
            "-addext", "subjectAltName=DNS:*.db-metastore-peers.prod.svc.cluster.local",
            "-keyout", key, "-out", certificate, stderr=subprocess.PIPE)
        self.secrets["certificate"] = {"tls.key": key.read_text(),
                                       "tls.crt": certificate.read_text(),
                                       "ca.crt": certificate.read_text()}
        self.login.update(ssl=True, ssl_keyfile=key, ssl_certfile=certificate,
                          ssl_ca_certs=certificate, ssl_check_hostname=False)

    def test_the_same_with_tls_and_existing_secrets(self):
        self.issue_certificate()
        self.secrets["mine"] = {"password": "word\n", "cluster-secret": "other\n"}
        self.exercise({**TLS, **OWN_SECRET})
        with self.assertRaises(redis.ConnectionError):
            self.ask(self.nodes[0], "PING", ssl_keyfile=None, ssl_certfile=None)

    def test_a_release_of_0_8_0_with_its_oldest_defaults_is_upgraded_one_pod_at_a_time(self):
        self.network.install(os.environ["RELEASED_METASTORE"])
        self.start(self.pods({"defaults": "0.5"}, chart=chart_of_0_8_0(self)))
        self.assert_whole()
        self.assertEqual(self.roles(6379), ["master"] * 3)
        self.network.install(metastore_binary())
        for pod in self.pods({}):
            self.nodes.pop(0).stop(signal.SIGTERM)
            self.start([pod])
            self.assert_whole()
            self.until(lambda: all(self.probe(node, "readiness") for node in self.nodes))
        self.assert_true_roles_and_a_balancer_port()

    def test_more_replicas_join_the_existing_cluster(self):
        self.start(self.pods({"replicas": 1}))
        self.assert_whole()
        first, *added = self.pods({"replicas": 3})
        self.start(added)
        self.assert_whole()
        self.nodes.pop(0).stop(signal.SIGTERM)
        self.start([first])
        self.assert_whole()

    def test_members_are_removed_before_their_pods_if_the_rest_has_a_majority(self):
        self.issue_certificate()
        self.start(self.pods({**TLS, "replicas": 5}))
        self.assert_whole()
        self.assertEqual(self.run_hook({**TLS, "replicas": 5}, "members"), "")
        lowered = {"replicas": 3, "rollout": {"waitSeconds": 10}}
        self.assertIn("db-metastore-3 may be a member", self.run_hook(lowered, "members", 1))
        for pod in self.nodes[:2]:
            pod.stop()
        self.assertIn("no ready majority", self.run_hook({**TLS, **lowered}, "members", 1))
        self.nodes[0].start()
        self.assertIn("Removed the members 4 5", self.run_hook(TLS, "members"))
        for pod in self.nodes[3:]:
            self.assertEqual(pod.process.wait(), 3)
        self.until(lambda: self.write(self.nodes[0]))
        # A change may be what repairs the cluster, or what turns TLS off.
        self.assertIn("Not checked", self.run_hook({}, "members"))

    def test_a_release_with_data_grows_to_two_and_three_shards(self):
        self.issue_certificate()
        values = {**TLS, "replicas": 1, "config": {"cluster-enabled": True}}
        self.start(self.pods(values))
        self.until(lambda: self.ask(self.nodes[0], "MSET", *(n // 2 for n in range(600))))
        self.nodes.pop().stop(signal.SIGTERM)
        for shards, new in ((2, (0, 1)), (3, (2,))):
            for shard in new:
                self.start(self.pods({**values, "shards": shards}, shard))
            self.run_hook({**values, "shards": shards})
            sizes = [self.ask(node, "DBSIZE") for node in self.nodes]
            self.assertEqual((len(sizes), sum(sizes)), (shards, 300))
            self.assertGreater(min(sizes), 0)

    def test_three_shards_are_installed(self):
        values = {"replicas": 1, "shards": 3}
        for shard in range(3):
            self.start(self.pods(values, shard))
        self.run_hook(values)
        for node in self.nodes:
            self.assertAlmostEqual(self.ask(node, "INFO", "shards")["shard_slots"], 5461, delta=100)
        self.run_hook(values, "members")
        self.assertIn("db-metastore-s2, which is a shard",
                      self.run_hook({**values, "shards": 2}, "members", 1))
        url = f"redis://:{self.login['password']}@{self.nodes[0].name}:6379"
        self.run_to_end(Container(self.network, "tool", "tool", {},
                                  ["shard", "remove", "2", "--url", url]))
        self.run_hook({**values, "shards": 2}, "members")

    def test_a_replacement_catches_up_from_a_snapshot(self):
        self.start(self.pods({"config": {"log-retain": "1mb", "log-flush": "1mb"}}))
        self.assert_whole()
        for node in self.nodes:
            self.until(lambda: self.ask(node, "SET", "filler", "x" * 2 ** 18)
                       and self.ask(node, "INFO", "raft")["raft_log_first"] > 1)
        self.nodes[0].lose_volume()
        self.nodes[0].start()
        self.assert_whole()
        self.until(lambda: self.ask(self.nodes[0], "INFO", "raft")["raft_snapshots_installed"])

    def test_options_reach_the_node(self):
        self.start(self.pods({"replaceEmptyMember": False, "config": {"log-cache": 2 ** 25}}))
        self.assert_whole()
        self.assertEqual(self.ask(self.nodes[0], "CONFIG GET", "log-cache"),
                         {"log-cache": str(2 ** 25)})

    def test_random_losses_and_crashes_during_replacement_lose_no_write(self):
        seed = int(os.environ.get("SEED", 1))
        print(f"SEED={seed}")
        chance = random.Random(seed)
        self.start(self.pods({"replicas": 5, "config": {"election-timeout": 500}}))
        self.assert_whole()
        done = threading.Event()
        self.addCleanup(done.set)

        def keep_writing(node):
            while not done.wait(0.05):
                with contextlib.suppress(OSError, redis.RedisError):
                    self.write(node)

        for node in self.nodes:
            threading.Thread(target=keep_writing, args=[node]).start()
        for _ in range(int(os.environ.get("ROUNDS", 4))):
            lost = chance.sample(self.nodes, 2)
            for pod in lost:
                pod.lose_volume()
                pod.start()
            for _ in range(4):
                time.sleep(chance.uniform(0, 1.2))
                pod = chance.choice(self.nodes + lost)
                if pod in lost and chance.random() < 0.5:
                    pod.lose_volume()
                pod.stop()
                pod.start()
            self.assert_whole()


class ImageTest(RunningTest):
    def test_a_volume_of_an_older_image_gets_the_only_defaults(self):
        node = Container(self.network, "old", "old", {"METASTORE_REQUIREPASS": "word"})
        self.network.install(os.environ["RELEASED_METASTORE"])
        node.env["METASTORE_DEFAULT_DEFAULTS"] = "0.6"
        self.start([node])
        self.assert_whole()
        node.stop()
        self.assertEqual((node.volume / "node/defaults").read_text(), "0.6\n")
        self.network.install(metastore_binary())
        del node.env["METASTORE_DEFAULT_DEFAULTS"]
        node.start()
        self.assert_whole()
        self.assertEqual(self.ask(node, "CONFIG GET", "http-commands"), {"http-commands": "yes"})

    def test_compose(self):
        project = json.loads(run("docker-compose", "--file", ROOT / "deploy/compose.yaml",
                                 "config", "--format", "json"))
        self.assertEqual({service["ports"][0]["target"]
                          for service in project["services"].values()}, {6380})
        self.start([Container(self.network, service["hostname"], name, service["environment"],
                              service.get("command") or (),
                              {secret["target"]: "word\n" for secret in service["secrets"]},
                              service["volumes"][0]["target"])
                    for name, service in project["services"].items()])
        self.assert_whole()
        self.assert_true_roles_and_a_balancer_port()
        self.nodes[1].lose_volume()
        self.nodes[1].start()
        self.assert_whole()
        self.until(lambda: all(node.is_healthy() for node in self.nodes))

    def node(self, name, *args):
        env = {"METASTORE_REQUIREPASS": "word"}
        node = Container(self.network, "host-" + name, name, env, args)
        self.nodes.append(node)
        node.start(publish=False)
        return node

    def test_without_a_password_it_is_healthy_and_refuses_other_hosts(self):
        self.start([Container(self.network, "alone", "alone", {})])
        self.until(self.nodes[0].is_healthy)
        with self.assertRaises(redis.RedisError):
            self.ask(self.nodes[0], "GET", "k", password=None)

    def test_names_may_come_late_and_have_dead_addresses(self):
        for name in "ab":
            self.node(name, "--cluster", "http://a:12379,http://b:12379")
        self.node("c", "--join", "http://a:12379", "--peer-url", "http://c:12379", "--bind", "c")
        for node in self.nodes:
            self.until(lambda: "does not resolve yet" in node.log())
        self.assertEqual(self.nodes[0].stop(signal.SIGTERM), 0)
        self.nodes[0].start(publish=False)
        for node in self.nodes:
            self.network.publish(node.name, self.network.new_address(), node.address)
        self.assert_whole()
        self.assertIn("node 2 of cluster", self.nodes[1].log())

    def test_a_stale_name_does_not_make_a_missing_node_count_as_empty(self):
        for name in "ab":
            node = self.node(name, "--cluster", "http://a:12379,http://b:12379,http://c:12379",
                             "--peer-url", f"http://{name}:12379", "--replace-empty-member")
            self.network.publish(name, node.address)
        self.network.publish("c", node.address)
        for node in self.nodes:
            self.until(lambda: "http://c:12379 has an unexpected --id" in node.log())


if __name__ == "__main__":
    enter_private_network()
    unittest.main(verbosity=2)
