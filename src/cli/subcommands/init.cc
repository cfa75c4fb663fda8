// The command line of `metaStore init`; init/bundle.h does the work.
#include <fmt/format.h>

#include <array>

#include "cli/init/bundle.h"
#include "cli/init/node_files.h"
#include "cli/subcommands/command_line.h"
#include "cli/subcommands/table.h"

namespace metastore::cli {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore init HOST... [options]\n"
    "\n"
    "Writes the configuration of a new cluster with one node on each HOST: a cluster secret, a\n"
    "password, TLS certificates, scheduled backups, a log archive and a Prometheus job.\n"
    "It contacts no host and overwrites nothing.\n";

int RunInit(CommandLine* line) {
  init::Plan plan;
  std::string output = "cluster";
  line->Add("--output DIR", Into(&output), "the directory to create (cluster)");
  std::string cluster_of_members;
  std::string cluster_of_shard;
  line->Add("--add-to DIR", Into(&cluster_of_members),
            "write further members of the cluster in DIR")
      .excludes = "--shard-of";
  line->Add("--shard-of DIR", Into(&cluster_of_shard), "write a new shard of the cluster in DIR");
  line->Add("--name NAME", Into(&plan.shared_names),
            "a further name for all certificates, such as a load balancer's; repeatable");
  line->BeginGroup("On the nodes");
  line->Add("--config-dir DIR", Into(&plan.config_dir), "for these files (/etc/metastore)");
  line->Add("--data-dir DIR", Into(&plan.data_dir), "for the data (/var/lib/metastore/data)");
  line->Add("--backup-dir DIR", Into(&plan.backup_dir),
            "for backups, best on another volume (/var/lib/metastore/backup)");
  line->Add("--tls-port PORT", Into(&plan.tls_port), "for Redis clients (6379)");
  line->Add("--peer-port PORT", Into(&plan.peer_port), "for the other nodes (12379)");
  line->Add("--http-port PORT", Into(&plan.http_port), "for HTTPS (12380)");
  std::array<std::string, init::kMaxHosts> hosts;
  for (std::string& host : hosts) line->AddOperand(&host);
  if (const auto exit_code = line->Parse()) return *exit_code;
  for (const std::string& host : hosts) {
    if (!host.empty()) plan.hosts.push_back(host);
  }
  if (const Status valid = init::Validate(plan); !valid.ok()) return line->Refuse(valid.message());
  if (const std::string existing = cluster_of_members + cluster_of_shard; !existing.empty()) {
    const Status extended = init::ExtendBundle(existing, plan, !cluster_of_shard.empty());
    if (!extended.ok()) return line->Finish(extended);
    PrintLine(fmt::format(
        "Wrote the new hosts' directories in {}. Install and start them as the others.{}", existing,
        cluster_of_shard.empty() ? "" : "\nThen run metaStore shard add, or shard convert."));
    return line->Finish(Status::Ok());
  }
  const Status written = init::WriteBundle(plan, output);
  if (!written.ok()) return line->Finish(written);
  if (plan.hosts.size() < 3) PrintNote("A cluster of fewer than three nodes survives no failure.");
  PrintLine(fmt::format(
      "Wrote {0}. Keep {0}/ca.key private: it signs the certificates of nodes.\n"
      "Copy each host's directory to that host, and run there:\n"
      "  sudo HOST/install.sh\n"
      "  sudo systemctl enable --now metastore\n"
      "The cluster is founded when all nodes run. Then check it:\n"
      "  metaStore doctor rediss://{1} --cacert {0}/ca.crt --password-file {0}/password",
      output, init::Address(plan.hosts.front(), plan.tls_port)));
  return line->Finish(Status::Ok());
}

int RunRenew(CommandLine* line) {
  std::string directory;
  std::string renaming;
  line->Add("--rename OLD=NEW", Into(&renaming), "also give a host another name or IP address");
  line->AddPathOperand(&directory);
  if (const auto exit_code = line->Parse()) return *exit_code;
  if (directory.empty()) return line->Refuse("give the directory that metaStore init wrote");
  if (!renaming.empty()) {
    const size_t sign = renaming.find('=');
    if (sign == std::string::npos) return line->Refuse("--rename needs OLD=NEW");
    const Status renamed =
        init::RenameHost(directory, renaming.substr(0, sign), renaming.substr(sign + 1));
    if (!renamed.ok()) return line->Finish(renamed);
  }
  const Result<std::vector<std::string>> hosts = init::RenewBundle(directory);
  if (!hosts.ok()) return line->Finish(hosts.status());
  PrintLine(
      fmt::format("Renewed {} certificates. Copy each host's directory to that host, and run "
                  "there:\n  sudo HOST/install.sh --certificates",
                  hosts->size()));
  return line->Finish(Status::Ok());
}

}  // namespace

const Subcommand kRenew = {
    "renew", "renews the certificates that init wrote",
    "Usage: metaStore renew DIR [options]\n\n"
    "Issues the certificate of each host in DIR again, with the same key, names and CA.\n",
    RunRenew};

const Subcommand kInit = {"init", "writes the configuration of a new, secured cluster", kUsage,
                          RunInit};

}  // namespace metastore::cli
