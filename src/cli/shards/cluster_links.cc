#include "cli/shards/cluster_links.h"

#include <fmt/core.h>

#include <algorithm>

#include "sharding/links/members.h"

namespace metastore::cli {
namespace {

// The longest wait for a member while others remain to be tried.
constexpr int64_t kMemberProbeMs = 2000;

bool IsInClusterMode(client::Client* server) {
  const Result<resp::Value> hello = server->Call({"HELLO"});
  return hello.ok() && std::ranges::count(hello->children, "cluster", &resp::Value::text) > 0;
}

bool LacksQuorum(const Status& status) {
  return status.message().starts_with("CLUSTERDOWN ") ||
         status.message().starts_with("UNKNOWNOUTCOME ");
}

}  // namespace

Result<std::optional<shards::ShardMap>> FetchShardMap(client::Client* server) {
  const Result<resp::Value> reply = server->Call({"SHARD", "MAP"});
  std::optional<shards::ShardMap> map;
  if (reply.code() == Code::kReply) {
    const std::string& error = reply.status().message();
    // Taking a shard for the whole cluster would silently leave out the others.
    const bool has_none =
        error.starts_with("NOPERM") ? !IsInClusterMode(server) : error.starts_with("ERR unknown");
    if (has_none) return map;
    return Status(Code::kReply, fmt::format("{} refused: {}", server->endpoint().Name(), error));
  }
  RETURN_IF_ERROR(reply.status());
  if (reply->type != resp::Type::kBulk) return map;
  map = shards::ShardMap::Decode(reply->text);
  if (map) return map;
  return Status::Corruption(fmt::format("cannot read the shard map of {}; use its version's tools",
                                        server->endpoint().Name()));
}

Result<ClusterLinks> ClusterLinks::Open(const client::Endpoint& endpoint) {
  const Result<std::unique_ptr<client::Client>> server = client::Client::Connect(endpoint);
  RETURN_IF_ERROR(server.status());
  const Result<std::optional<shards::ShardMap>> map = FetchShardMap(server->get());
  RETURN_IF_ERROR(map.status());
  ClusterLinks links(endpoint);
  links.map_.shards.emplace_back();
  if (*map) links.map_ = **map;
  return links;
}

std::vector<shards::ShardId> ClusterLinks::Shards() const {
  std::vector<shards::ShardId> ids;
  for (const shards::Shard& shard : map_.shards) {
    if (shard.status != shards::ShardStatus::kRemoved) ids.push_back(shard.id);
  }
  return ids;
}

Status ClusterLinks::Refresh(shards::ShardId shard) {
  const Result<resp::Value> reply = Call(shard, {"SHARD", "MAP"});
  RETURN_IF_ERROR(reply.status());
  const std::optional<shards::ShardMap> map = shards::ShardMap::Decode(reply->text);
  if (!map) return Status::Ok();
  if (is_sharded()) {
    map_.Merge(*map);
  } else {
    map_ = *map;
  }
  return Status::Ok();
}

std::vector<client::Endpoint> ClusterLinks::EndpointsOf(shards::ShardId shard) const {
  const shards::Shard* const found = map_.Find(shard);
  std::vector<client::Endpoint> endpoints;
  if (found != nullptr && is_sharded() && !map_.detached) {
    endpoints = sharding::MemberEndpoints(found->topology, endpoint_);
    // A password that was given for TLS is never sent without it.
    for (client::Endpoint& member : endpoints) member.uses_tls |= endpoint_.uses_tls;
  }
  // The operator may reach the node under another address than the one that it announces.
  if (shard == map_.own &&
      std::ranges::count(endpoints, endpoint_.Name(), &client::Endpoint::Name) == 0) {
    endpoints.push_back(endpoint_);
  }
  return endpoints;
}

Status ClusterLinks::CheckMember(client::Client* member, shards::ShardId shard) const {
  if (!is_sharded()) return Status::Ok();
  const Result<std::optional<shards::ShardMap>> map = FetchShardMap(member);
  RETURN_IF_ERROR(map.status());
  if (*map && (*map)->cluster == map_.cluster && (*map)->own == shard &&
      (*map)->detached == map_.detached) {
    return Status::Ok();
  }
  return Status::IoError(member->endpoint().Name() + " is not one of its members");
}

Result<std::unique_ptr<client::Client>> ClusterLinks::Connect(shards::ShardId shard) const {
  std::vector<client::Endpoint> members = EndpointsOf(shard);
  if (const auto kept = connections_.find(shard); kept != connections_.end()) {
    std::stable_partition(members.begin(), members.end(), [&kept](const client::Endpoint& member) {
      return member.Name() != kept->second.avoided;
    });
  }
  Status failure = Status::IoError("no address of it is known");
  for (size_t i = 0; i < members.size(); ++i) {
    if (i + 1 < members.size()) members[i].timeout_ms = kMemberProbeMs;
    Result<std::unique_ptr<client::Client>> member = client::Client::Connect(members[i]);
    const Status status = member.ok() ? CheckMember(member->get(), shard) : member.status();
    if (status.ok()) {
      (*member)->set_timeout_ms(endpoint_.timeout_ms);
      return member;
    }
    if (i == 0) failure = status;
  }
  if (!is_sharded()) return failure;
  return Status(failure.code(),
                fmt::format("shard {} cannot be reached: {}", shard, failure.message()));
}

Result<resp::Value> ClusterLinks::Call(shards::ShardId shard, client::Client::Args args) {
  Kept& kept = connections_[shard];
  std::unique_ptr<client::Client>& connection = kept.client;
  // A former leader may be cut off, and would report an old state for ever.
  const shards::Shard* const known = map_.Find(shard);
  const raft::NodeId leader = known != nullptr ? known->topology.leader : raft::kNoNode;
  if (std::exchange(kept.leader, leader) != leader) connection.reset();
  for (bool is_last = false;; is_last = true) {
    if (connection == nullptr) {
      Result<std::unique_ptr<client::Client>> connected = Connect(shard);
      RETURN_IF_ERROR(connected.status());
      connection = std::move(*connected);
    }
    Result<resp::Value> reply = connection->Call(args);
    const bool has_replied = reply.ok() || reply.code() == Code::kReply;
    if (has_replied && !LacksQuorum(reply.status())) return reply;
    kept.avoided = connection->endpoint().Name();
    connection.reset();
    if (has_replied || is_last) return reply;
  }
}

}  // namespace metastore::cli
