// ClusterLinks: a subcommand's connections to the shards of a cluster. All use the credentials and
// TLS options of the one endpoint that the operator gave. One thread at a time.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "client/remote.h"
#include "machine/shards/shard_map.h"
#include "resp/value.h"

namespace metastore::sharding {

class ClusterLinks {
 public:
  // Fetches the map from the endpoint. A server without one, such as an unsharded cluster or
  // Redis, counts as shard 0 with all slots.
  static Result<ClusterLinks> Open(const client::Endpoint& endpoint);

  const client::Endpoint& endpoint() const { return endpoint_; }
  bool is_sharded() const { return !map_.cluster.empty(); }
  // Without the secret. `own` is the shard of the endpoint.
  const shards::ShardMap& map() const { return map_; }
  // Those that are not removed, in ascending order.
  std::vector<shards::ShardId> Shards() const;
  // Merges the shard's current map into map().
  Status Refresh(shards::ShardId shard);

  // The members of the shard in the order in which to try them: its leader first, and those that
  // are down last. A detached or unsharded group has only the operator's endpoint.
  std::vector<client::Endpoint> EndpointsOf(shards::ShardId shard) const;
  // A new connection to the first member that answers and belongs to that shard.
  Result<std::unique_ptr<client::Client>> Connect(shards::ShardId shard) const;
  // Runs a command on a connection that is kept. If that fails, the command is sent once more on a
  // new connection, so it must be safe to repeat.
  Result<resp::Value> Call(shards::ShardId shard, client::Client::Args args);
  Result<resp::Value> Call(shards::ShardId shard, client::Client::ArgList args) {
    return Call(shard, client::Client::Args(args.begin(), args.size()));
  }

 private:
  struct Kept {
    std::optional<client::Remote> remote;
    std::vector<std::string> members;  // as the map had them, in order, when `remote` was made
  };

  explicit ClusterLinks(client::Endpoint endpoint) : endpoint_(std::move(endpoint)) {}

  Result<client::Remote> Reach(shards::ShardId shard) const;
  Status Unreachable(shards::ShardId shard, const Status& failure) const;

  client::Endpoint endpoint_;
  shards::ShardMap map_;
  std::map<shards::ShardId, Kept> connections_;
};

// SHARD MAP. Nullopt: the server has none.
Result<std::optional<shards::ShardMap>> FetchShardMap(client::Client* server);

}  // namespace metastore::sharding
