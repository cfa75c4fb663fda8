#include "features/sharding/cli/cluster_links.h"

#include <fmt/format.h>

#include <algorithm>

#include "resp/refusal.h"
#include "server/routing/members.h"

namespace metastore::sharding {
namespace {

bool IsInClusterMode(client::Client* server) {
  const Result<resp::Value> hello = server->Call({"HELLO"});
  return hello.ok() && std::ranges::count(hello->children, "cluster", &resp::Value::text) > 0;
}

}  // namespace

Result<std::optional<shards::ShardMap>> FetchShardMap(client::Client* server) {
  const Result<resp::Value> reply = server->Call({"SHARD", "MAP"});
  std::optional<shards::ShardMap> map;
  if (reply.code() == Code::kReply) {
    const std::string& error = reply.status().message();
    // Taking a shard for the whole cluster would silently leave out the others.
    const bool is_denied = resp::Refusal::Parse(error).cause == resp::Cause::kNoPermission;
    const bool has_none = is_denied ? !IsInClusterMode(server) : error.starts_with("ERR unknown");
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
    endpoints = server::MembersLike(found->topology, endpoint_);
  }
  // The operator may reach the node under another address than the one that it announces.
  if (shard == map_.own &&
      std::ranges::count(endpoints, endpoint_.Name(), &client::Endpoint::Name) == 0) {
    endpoints.push_back(endpoint_);
  }
  return endpoints;
}

Status ClusterLinks::Unreachable(shards::ShardId shard, const Status& failure) const {
  if (failure.ok() || !is_sharded()) return failure;
  return {failure.code(), fmt::format("shard {} cannot be reached: {}", shard, failure.message())};
}

Result<client::Remote> ClusterLinks::Reach(shards::ShardId shard) const {
  std::vector<client::Endpoint> members = EndpointsOf(shard);
  if (members.empty()) return Unreachable(shard, Status::IoError("no address of it is known"));
  const auto check = [shard, cluster = map_.cluster, detached = map_.detached](auto* member) {
    if (cluster.empty()) return Status::Ok();
    const Result<std::optional<shards::ShardMap>> map = FetchShardMap(member);
    if (!map.ok() || (*map && (*map)->cluster == cluster && (*map)->own == shard &&
                      (*map)->detached == detached)) {
      return map.status();
    }
    return Status::IoError(member->endpoint().Name() + " is not one of its members");
  };
  client::Remote remote(std::move(members), check);
  RETURN_IF_ERROR(Unreachable(shard, remote.Connect().status()));
  return remote;
}

Result<std::unique_ptr<client::Client>> ClusterLinks::Connect(shards::ShardId shard) const {
  Result<client::Remote> remote = Reach(shard);
  RETURN_IF_ERROR(remote.status());
  return remote->Take();
}

Result<resp::Value> ClusterLinks::Call(shards::ShardId shard, client::Client::Args args) {
  Kept& kept = connections_[shard];
  // A former leader may be cut off, and would report an old state forever.
  std::vector<std::string> members;
  for (const client::Endpoint& member : EndpointsOf(shard)) members.push_back(member.Name());
  if (!kept.remote || members != kept.members) {
    Result<client::Remote> reached = Reach(shard);
    RETURN_IF_ERROR(reached.status());
    kept = {std::move(*reached), std::move(members)};
  }
  for (bool is_last = false;; is_last = true) {
    RETURN_IF_ERROR(Unreachable(shard, kept.remote->Connect().status()));
    Result<resp::Value> reply = kept.remote->CallPlainly(args);
    if (reply.ok() || reply.code() == Code::kReply || is_last) return reply;
  }
}

}  // namespace metastore::sharding
