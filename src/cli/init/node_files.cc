#include "cli/init/node_files.h"

#include <fmt/format.h>

#include "acl/user.h"
#include "cli/init/certificates.h"

namespace metastore::init {
namespace {

constexpr char kNodeTemplate[] = R"(# Node {id}, on {host}. `man metaStore` lists all options.
id {id}
cluster {cluster}
data-dir {data}

{listen}
redis-port 0
tls-port {tls_port}
port {http_port}

cluster-secret {secret}
requirepass {password}
user monitor on #{monitor_hash} +info

tls-cluster yes
tls-http yes
tls-cert-file {config}/node.crt
tls-key-file {config}/node.key
tls-ca-cert-file {config}/ca.crt
# Clients authenticate with a password. Peers always need a certificate.
tls-auth-clients no
# Change this to import from a Redis that uses TLS.
outbound-tls no

backup-dir {backup}
log-archive yes
)";

constexpr char kPrometheusTemplate[] = R"(global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [metastore/alerts.yml]
scrape_configs:
  - job_name: metastore
    scheme: https
    metrics_path: /-/metrics
    tls_config:
      ca_file: metastore/ca.crt
    basic_auth:
      username: monitor
      password_file: metastore/monitor-password
    static_configs:
      - targets: [{}]
)";

constexpr char kInstallHead[] = R"(#!/bin/sh
# Usage: install.sh [--prometheus | --replace | --certificates]
# Installs the files of this directory for metastore.service, and optionally for Prometheus.
# --replace also starts the node in the place of a lost one. --certificates keeps metastore.conf.
# A file that it replaces is kept with a numbered suffix.
set -eu
config={}
data={}
backup={}
)";

constexpr char kInstallBody[] = R"sh(rules=/usr/share/doc/metastore/deploy/monitoring/alerts.yml
fail() { echo "install.sh: $*" >&2; exit 1; }
cd "$(dirname "$0")"

case "$*" in
  "" | --prometheus | --replace | --certificates) ;;
  *) fail "the only options are --prometheus, --replace and --certificates" ;;
esac
[ "$(id -u)" = 0 ] || fail "run it as root"
id metastore >/dev/null 2>&1 || fail "there is no user metastore; install the package first"
# A node with this file never founds a cluster. Only the first machine that is installed lacks it.
mark=metastore.conf.founded-$(sed -n 's/^id //p' metastore.conf)
is_successor=
[ "$*" != --replace ] || is_successor=yes
if ! cmp -s node.key "$config/node.key"; then
  [ ! -e installed ] || is_successor=yes
  [ ! -e "$config/node.key" ] || fail "$config holds the key of another node; nothing was changed"
  [ -z "$(ls -A -I lost+found "$data" 2>/dev/null)" ] || fail "$data holds another node's data; nothing was changed"
fi
if [ "$*" = --prometheus ]; then
  id prometheus >/dev/null 2>&1 || fail "there is no user prometheus; install Prometheus first"
  [ -e "$rules" ] || fail "$rules is missing; reinstall the package"
fi

# put OWNER DIRECTORY FILE...
put() {
  owner=$1 directory=$2
  shift 2
  [ -d "$directory" ] || install -d -o "$owner" -g "$owner" -m 750 "$directory"
  for file; do
    cmp -s "$file" "$directory/$file" ||
      install --backup=numbered -o "$owner" -g "$owner" -m 600 "$file" "$directory"
  done
}

mkdir -p /etc/systemd/system/metastore.service.d
{
  echo "[Service]"
  # The data directory may have been moved away, and the backup volume may not be mounted.
  echo "ReadWritePaths=$config -$data -$backup"
  echo "ExecStartPre=+/bin/sh -c 'test -d $data || { mkdir -m 750 $data && chown metastore: $data; }'"
  if [ "$config" != /etc/metastore ]; then
    echo "ExecStart="
    echo "ExecStart=$(command -v metaStore || echo metaStore) --config $config/metastore.conf"
  fi
} >/etc/systemd/system/metastore.service.d/init.conf
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
put metastore "$config" node.key node.crt ca.crt
if [ "$*" = --certificates ]; then
  if [ -d /run/systemd/system ]; then systemctl try-reload-or-restart metastore; fi
  echo "Installed the certificates."
  exit
fi
put metastore "$config" password metastore.conf
[ -z "$is_successor" ] || install -o metastore -g metastore -m 600 /dev/null "$config/$mark"
[ ! -w . ] || { touch installed && chown --reference=. installed; }
for path in "$data" "$backup"; do install -d -o metastore -g metastore -m 750 "$path"; done
if [ "$*" = --prometheus ]; then
  cp "$rules" alerts.yml
  put prometheus /etc/prometheus/metastore ca.crt monitor-password alerts.yml
  put prometheus /etc/prometheus prometheus.yml
fi
if [ "$*" = --replace ]; then exec systemctl enable --now metastore; fi
echo "Installed. Start the node with: systemctl enable --now metastore"
)sh";

}  // namespace

// On the machine itself, its name may stand for loopback or for the public side of a NAT.
std::string ListenOptions(const std::string& host, uint64_t peer_port) {
  if (IsIpAddress(host)) return "bind " + host;
  return fmt::format("bind 0.0.0.0 -::\npeer-listen 0.0.0.0:{}", peer_port);
}

std::string Address(const std::string& host, uint64_t port) {
  return (host.find(':') == host.npos ? host : "[" + host + "]") + ":" + std::to_string(port);
}

std::string ClusterList(const Plan& plan) {
  std::string cluster;
  for (const std::string& host : plan.hosts) {
    cluster += (cluster.empty() ? "http://" : ",http://") + Address(host, plan.peer_port);
  }
  return cluster;
}

std::string NodeConfiguration(const Plan& plan, size_t index, const Secrets& secrets) {
  const std::string& host = plan.hosts[index];
  return fmt::format(fmt::runtime(kNodeTemplate), fmt::arg("id", index + 1), fmt::arg("host", host),
                     fmt::arg("cluster", ClusterList(plan)), fmt::arg("data", plan.data_dir),
                     fmt::arg("listen", ListenOptions(host, plan.peer_port)),
                     fmt::arg("tls_port", plan.tls_port), fmt::arg("http_port", plan.http_port),
                     fmt::arg("secret", secrets.cluster_secret),
                     fmt::arg("password", secrets.password),
                     fmt::arg("monitor_hash", commands::HashPassword(secrets.monitor_password)),
                     fmt::arg("config", plan.config_dir), fmt::arg("backup", plan.backup_dir)) +
         plan.more_options;
}

std::string PrometheusConfiguration(const Plan& plan) {
  std::string targets;
  for (const std::string& host : plan.hosts) {
    targets += (targets.empty() ? "'" : ", '") + Address(host, plan.http_port) + "'";
  }
  return fmt::format(kPrometheusTemplate, targets);
}

std::string InstallScript(const Plan& plan) {
  return fmt::format(kInstallHead, plan.config_dir, plan.data_dir, plan.backup_dir) + kInstallBody;
}

}  // namespace metastore::init
