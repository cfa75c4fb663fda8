// `metaStore shard add` carries the steps of features/sharding/node/administration.h between a
// cluster and an empty group.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "cli/doctor/survey.h"
#include "cli/subcommands/progress.h"
#include "client/server_info.h"
#include "features/sharding/cli/actions.h"
#include "features/sharding/cli/requests.h"
#include "server/routing/members.h"

namespace metastore::sharding {
namespace {

using shards::ShardId;

constexpr int64_t kMemberCheckMs = 2000;

Status CheckClusterMode(client::Client* node) {
  const Result<resp::Value> info = node->Call({"INFO", "cluster"});
  if (!info.ok() || client::InfoField(info->text, "cluster_enabled") != "0") return Status::Ok();
  return Status::InvalidArgument(
      fmt::format("cluster-enabled is off on {}; run CONFIG SET cluster-enabled yes there",
                  node->endpoint().Name()));
}

// Nullopt if the node does not tell.
std::optional<std::string> OptionOf(client::Client* node, std::string_view name) {
  const Result<resp::Value> pair = node->Call({"CONFIG", "GET", name});
  if (!pair.ok() || pair->children.size() != 2) return std::nullopt;
  return pair->children[1].text;
}

std::optional<uint64_t> MachineVersionIn(const Result<resp::Value>& info) {
  if (!info.ok()) return std::nullopt;
  const std::string_view field = client::InfoField(info->text, "raft_state_machine_version");
  uint64_t version = 0;
  return ParseUint64(field, &version) ? std::optional(version) : std::nullopt;
}

bool HaveSameAddress(const replica::TopologyNode& a, const replica::TopologyNode& b) {
  return a.host == b.host && a.PortFor(/*by_tls=*/false) == b.PortFor(/*by_tls=*/false);
}

// A shard that was founded again on empty directories looks like a new group. As a second shard at
// the same address, it would redirect the clients of the lost one to itself.
Status CheckAddressesAreFree(const replica::Topology& group, const shards::ShardMap& map) {
  for (const shards::Shard& shard : map.shards) {
    if (shard.status == shards::ShardStatus::kRemoved) continue;
    for (const replica::TopologyNode& node : group.nodes) {
      const auto is_displaced = [&node](const replica::TopologyNode& member) {
        return member.name != node.name && HaveSameAddress(member, node);
      };
      if (std::ranges::none_of(shard.topology.nodes, is_displaced)) continue;
      const std::string remedy =
          shard.status == shards::ShardStatus::kJoining
              ? fmt::format("run metaStore shard remove {} first", shard.id)
              : "stop this node. If the shard has lost its data, restore it and run metaStore "
                "shard attach";
      return Status::InvalidArgument(
          fmt::format("{}:{} is listed as a member of shard {}, but does not have its data; {}",
                      node.host, node.PortFor(/*by_tls=*/false), shard.id, remedy));
    }
  }
  return Status::Ok();
}

// A follower that has not applied the addition yet still has its old users, and does not forward
// changes of them. It may also refuse the login, so only a failed connection is not tried again.
void AwaitMember(client::Endpoint member, ShardId added) {
  member.timeout_ms = kMemberCheckMs;
  const auto confirm = [&]() -> Result<resp::Value> {
    const Result<resp::Value> reply = CallOnce(member, {"SHARD", "MAP"});
    if (reply.code() == Code::kIoError) return Status::InvalidArgument(reply.status().message());
    if (!reply.ok()) return Status::IoError(reply.status().message());
    const std::optional<shards::ShardMap> map = shards::ShardMap::Decode(reply->text);
    const shards::Shard* const shard = map ? map->Find(added) : nullptr;
    if (shard != nullptr && shard->status != shards::ShardStatus::kJoining) return reply;
    return Status::IoError("it is behind");
  };
  if (const Status confirmed = Persist(kMemberCheckMs, confirm).status(); !confirmed.ok()) {
    PrintNotice(fmt::format("{} may not know of the new shard yet: {}", member.Name(),
                            confirmed.message()));
  }
}

// Only the configuration file outlasts the loss of all data directories. A node without one relies
// on the claims of other shards (features/sharding/node/claim.h).
void SaveAssignedSlots(client::Endpoint member) {
  member.timeout_ms = kMemberCheckMs;
  Status saved = CallOnce(member, {"CONFIG", "REWRITE"}).status();
  if (saved.message().find("without a config file") != std::string::npos) return;
  if (saved.ok()) saved = CallOnce(member, {"CONFIG", "SET", "cluster-slots", "assigned"}).status();
  if (saved.ok()) saved = CallOnce(member, {"CONFIG", "REWRITE"}).status();
  if (saved.ok()) return;
  cli::PrintNote(
      fmt::format("Add cluster-enabled yes and cluster-slots assigned to the options of {}, "
                  "which could not save them: {}",
                  member.Name(), saved.message()));
}

class Addition {
 public:
  Addition(ClusterLinks* links, client::Endpoint group) : links_(links), group_(std::move(group)) {}

  Status Run(bool is_dry_run) {
    const Result<std::optional<shards::ShardMap>> map = FetchMapOfGroup();
    RETURN_IF_ERROR(map.status());
    RETURN_IF_ERROR(RefreshDirectory(links_));
    if (*map) return Resume(**map, is_dry_run);

    RETURN_IF_ERROR(CheckCluster());
    const Result<resp::Value> candidate = AskGroup({"SHARD", "CANDIDATE"});
    RETURN_IF_ERROR(candidate.status());
    const replica::Topology members =
        replica::DecodeTopology(candidate->text).value_or(replica::Topology());
    RETURN_IF_ERROR(CheckAddressesAreFree(members, links_->map()));
    RETURN_IF_ERROR(CheckMembers(members));
    RETURN_IF_ERROR(CheckAnnouncedAddresses(candidate->text));
    if (is_dry_run) {
      cli::PrintLine(fmt::format("{} is empty, and would become a shard.", group_.Name()));
      return Status::Ok();
    }
    const Result<resp::Value> invitation =
        Ask(links_, shards::kFirstShard, {"SHARD", "REGISTER", candidate->text});
    RETURN_IF_ERROR(invitation.status());
    const std::optional<shards::ShardMap> invited = shards::ShardMap::Decode(invitation->text);
    if (!invited)
      return Status::Corruption("cannot read the cluster's map; use its version's tools");
    // The users that the group then copies may close the connection before the reply.
    const Status joined = AskGroup({"SHARD", "JOIN", invitation->text}).status();
    if (!joined.ok() && !HasJoined()) return joined;
    return Activate(invited->own);
  }

 private:
  static Result<std::optional<shards::ShardMap>> FetchMap(const client::Endpoint& endpoint) {
    const Result<std::unique_ptr<client::Client>> node = client::Client::Connect(endpoint);
    RETURN_IF_ERROR(node.status());
    RETURN_IF_ERROR(CheckClusterMode(node->get()));
    return FetchShardMap(node->get());
  }

  // A group that has joined has the cluster's users instead of its own.
  Result<std::optional<shards::ShardMap>> FetchMapOfGroup() const {
    Result<std::optional<shards::ShardMap>> map = FetchMap(group_);
    if (map.ok() || !links_->is_sharded()) return map;
    client::Endpoint as_shard = group_;
    as_shard.user = links_->endpoint().user;
    as_shard.password = links_->endpoint().password;
    Result<std::optional<shards::ShardMap>> second = FetchMap(as_shard);
    return second.ok() ? second : map;
  }

  bool HasJoined() {
    if (!RefreshDirectory(links_).ok()) return false;
    const Result<std::optional<shards::ShardMap>> map = FetchMapOfGroup();
    return map.ok() && *map && (*map)->cluster == links_->map().cluster;
  }

  Result<resp::Value> AskGroup(client::Client::ArgList command) const {
    return Persist(group_.timeout_ms, [&] { return CallOnce(group_, command); });
  }

  // The tool's own connections prove nothing about those between the shards.
  Status CheckAnnouncedAddresses(const std::string& members) {
    const auto judge = [](const Status& probed, std::string_view who, std::string_view whom) {
      if (probed.ok()) return Status::Ok();
      return Status(probed.code(),
                    fmt::format("{} cannot reach {} at its announced address: {}; check "
                                "cluster-announce-ip, cluster-announce-port and the certificates",
                                who, whom, probed.message()));
    };
    const Status probed = Ask(links_, shards::kFirstShard, {"SHARD", "PROBE", members}).status();
    RETURN_IF_ERROR(judge(probed, "the cluster", "the new group"));
    const replica::Topology& first = links_->map().Find(shards::kFirstShard)->topology;
    return judge(AskGroup({"SHARD", "PROBE", replica::EncodeTopology(first)}).status(),
                 "the new group", "shard 0");
  }

  // SHARD REGISTER has the last word, but a dry run does not send it.
  Status CheckCluster() {
    const Result<std::unique_ptr<client::Client>> node = links_->Connect(shards::kFirstShard);
    RETURN_IF_ERROR(node.status());
    RETURN_IF_ERROR(CheckClusterMode(node->get()));
    if (OptionOf(node->get(), "cluster-strict") == "no") {
      return Status::InvalidArgument(
          "cluster-strict is off; switch the applications to cluster clients, and then run "
          "CONFIG SET cluster-strict yes");
    }
    if (!IsGroupNewer()) return Status::Ok();
    // It could not be rolled back, and the users that it copies may still lack the password.
    return Status::InvalidArgument(
        "the new group has a newer state-machine version than the cluster; upgrade all members and "
        "set hold-version no first");
  }

  bool IsGroupNewer() {
    const std::optional<uint64_t> offered = MachineVersionIn(AskGroup({"INFO", "raft"}));
    return offered && std::ranges::any_of(links_->Shards(), [&](ShardId shard) {
             return MachineVersionIn(links_->Call(shard, {"INFO", "raft"})).value_or(*offered) <
                    *offered;
           });
  }

  // Members that cannot be reached are not checked.
  Status CheckMembers(const replica::Topology& topology) const {
    for (client::Endpoint member : server::MemberEndpoints(topology, group_)) {
      member.timeout_ms = kMemberCheckMs;
      member.uses_tls |= group_.uses_tls;
      const Result<std::unique_ptr<client::Client>> node = client::Client::Connect(member);
      if (!node.ok()) continue;
      RETURN_IF_ERROR(CheckClusterMode(node->get()));
    }
    return Status::Ok();
  }

  Status Resume(const shards::ShardMap& map, bool is_dry_run) {
    const std::string name = group_.Name();
    const shards::Shard* const shard = links_->map().Find(map.own);
    if (map.cluster != links_->map().cluster || shard == nullptr) {
      return Status::InvalidArgument(name + " is a shard of another cluster");
    }
    if (shard->status == shards::ShardStatus::kRemoved) {
      return Status::InvalidArgument(
          fmt::format("{} was removed as shard {}; found a new group with empty data directories",
                      name, map.own));
    }
    if (shard->status != shards::ShardStatus::kJoining) {
      // The two may have come back at other addresses.
      client::Endpoint shard_endpoint = group_;
      shard_endpoint.user = links_->endpoint().user;
      shard_endpoint.password = links_->endpoint().password;
      if (!is_dry_run && map.own != links_->map().own) {
        RETURN_IF_ERROR(Introduce({links_->endpoint(), shard_endpoint}));
      }
      cli::PrintLine(fmt::format("{} is already shard {}.", name, map.own));
      return Status::Ok();
    }
    if (!is_dry_run) return Activate(map.own);
    cli::PrintLine(fmt::format("{} would finish joining as shard {}.", name, map.own));
    return Status::Ok();
  }

  Status Activate(ShardId id) {
    const Status status =
        Ask(links_, shards::kFirstShard, {"SHARD", "ACTIVATE", std::to_string(id)}).status();
    if (!status.ok()) {
      return {status.code(),
              fmt::format("{}. Run this command again, or give up with metaStore shard remove {}",
                          status.message(), id)};
    }
    if (RefreshDirectory(links_).ok()) {
      for (const ShardId shard : {shards::kFirstShard, id}) {
        for (const client::Endpoint& member : links_->EndpointsOf(shard)) {
          AwaitMember(member, id);
          SaveAssignedSlots(member);
        }
      }
    }
    cli::PrintLine(fmt::format(
        "Added {} as shard {}. It has no slots until metaStore shard rebalance has run.",
        group_.Name(), id));
    return Status::Ok();
  }

  ClusterLinks* const links_;
  const client::Endpoint group_;
};

}  // namespace

Status AddGroupAsShard(ClusterLinks* links, const client::Endpoint& group, bool is_dry_run) {
  return Addition(links, group).Run(is_dry_run);
}

int RunShardAdd(cli::CommandLine* line) {
  bool is_dry_run = false;
  std::string address;
  line->Add("--dry-run", cli::Into(&is_dry_run), "only check both sides");
  const cli::ServerFlags cluster(line);
  cli::ServerFlags group(line, client::Protocol::kResp, "new");
  line->AddOperand(&address);
  if (const auto exit_code = line->Parse(
          "Without --new-* options or a password in its URL, the new group gets the cluster's\n"
          "credentials and TLS options, or none if it refuses those credentials.\n")) {
    return *exit_code;
  }
  if (address.empty() && group.url.empty()) return line->Refuse("give the new group's HOST:PORT");
  if (group.url.empty()) group.url = address;
  Result<client::Endpoint> endpoint = group.IsGiven() ? group.Resolve() : cluster.ResolveOrLocal();
  if (!endpoint.ok()) return line->Refuse(endpoint.status().message());
  endpoint->port = client::Endpoint().port;
  if (const Status parsed = client::ParseUrl(group.url, &*endpoint); !parsed.ok()) {
    return line->Refuse(parsed.message());
  }
  if (!group.IsGiven() && group.url.find('@') == std::string::npos &&
      client::Client::Connect(*endpoint).code() == Code::kInvalidArgument) {
    endpoint->user.clear();
    endpoint->password.clear();
  }
  return RunOnCluster(*line, cluster, [&](ClusterLinks* links) {
    return AddGroupAsShard(links, *endpoint, is_dry_run);
  });
}

}  // namespace metastore::sharding
