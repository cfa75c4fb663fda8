// `metaStore shard convert` takes a cluster of one group to several shards, without a restart.
#include <fmt/format.h>

#include "base/parse.h"
#include "cli/doctor/survey.h"
#include "cli/init/bundle.h"
#include "client/server_info.h"
#include "features/sharding/cli/actions.h"
#include "features/sharding/cli/requests.h"

namespace metastore::sharding {
namespace {

using Members = std::vector<doctor::Node>;

// The counters are kept by each node for its own clients.
Status CheckApplications(const Members& members) {
  constexpr std::pair<const char*, const char*> kCounters[] = {
      {"cluster_strict_violations", "commands that cluster-strict refuses"},
      {"cluster_undeclared_slot_scripts", "scripts that use keys outside their declared slot"}};
  for (const doctor::Node& member : members) {
    const Result<resp::Value> info = CallOnce(member.endpoint, {"INFO", "cluster"});
    RETURN_IF_ERROR(info.status());
    if (client::InfoField(info->text, "cluster_enabled") != "1") {
      return Status::InvalidArgument(
          "cluster-enabled is off, so the applications cannot be using cluster clients. Run CONFIG "
          "SET cluster-enabled yes and switch them, or add --force");
    }
    for (const auto& [field, meaning] : kCounters) {
      uint64_t count = 0;
      if (!ParseUint64(client::InfoField(info->text, field), &count) || count == 0) continue;
      return Status::InvalidArgument(fmt::format(
          "{} has counted {} {} ({}). Change the applications and run CONFIG RESETSTAT there, or "
          "add --force",
          member.address, count, meaning, field));
    }
  }
  return Status::Ok();
}

Status Convert(ClusterLinks* links, const std::vector<client::Endpoint>& groups, bool is_forced,
               const std::string& bundle) {
  Result<Members> members = doctor::Survey(links->endpoint());
  RETURN_IF_ERROR(members.status());
  std::erase_if(*members, [](const doctor::Node& node) { return node.shard.value_or(0) != 0; });
  for (const doctor::Node& member : *members) {
    if (member.error.empty()) continue;
    return Status::IoError(fmt::format("node {} is needed: {}", member.id, member.error));
  }
  if (!is_forced && !links->is_sharded()) RETURN_IF_ERROR(CheckApplications(*members));
  for (const char* option : {"cluster-enabled", "cluster-strict"}) {
    RETURN_IF_ERROR(Ask(links, shards::kFirstShard, {"CONFIG", "SET", option, "yes"}).status());
  }
  for (const client::Endpoint& group : groups) {
    const Status added = AddGroupAsShard(links, group, /*is_dry_run=*/false);
    if (added.ok()) continue;
    if (members->front().Option("cluster-strict") == "no") {
      // The cluster refuses this if a shard has been added meanwhile.
      std::ignore = Ask(links, shards::kFirstShard, {"CONFIG", "SET", "cluster-strict", "no"});
    }
    return added;
  }
  if (!bundle.empty()) RETURN_IF_ERROR(init::UpdateBundle(bundle, "cluster-slots", "assigned"));
  return Rebalance(links, /*is_dry_run=*/false);
}

}  // namespace

int RunShardConvert(cli::CommandLine* line) {
  bool is_forced = false;
  cli::Arguments addresses(shards::kMaxShards);
  for (std::string& address : addresses) line->AddOperand(&address);
  line->Add("--force", cli::Into(&is_forced),
            "do not check that the applications are ready for shards");
  std::string bundle;
  line->Add("--bundle DIR", cli::Into(&bundle), "also update the directory that init wrote");
  const cli::ServerFlags server(line);
  if (const auto exit_code = line->Parse()) return *exit_code;
  std::erase(addresses, "");
  if (addresses.empty()) return line->Refuse("give one HOST:PORT of each new group");
  return RunOnCluster(*line, server, [&](ClusterLinks* links) {
    std::vector<client::Endpoint> groups(addresses.size(), links->endpoint());
    for (size_t i = 0; i < groups.size(); ++i) {
      groups[i].port = client::Endpoint().port;
      RETURN_IF_ERROR(client::ParseUrl(addresses[i], &groups[i]));
    }
    return Convert(links, groups, is_forced, bundle);
  });
}

}  // namespace metastore::sharding
