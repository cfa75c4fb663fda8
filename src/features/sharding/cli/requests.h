// What the actions of `metaStore shard` ask the shards. Requests are repeated while a shard elects
// a leader or is not ready yet.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "features/sharding/cli/cluster_links.h"

namespace metastore::sharding {

using Attempt = std::function<Result<resp::Value>()>;

// Whether a request that failed like this may succeed later.
bool MayPass(const Status& status);

// Repeats the attempt for up to `patience_ms` while its error may pass; 0 sets no limit. The
// server's errors lose their prefix.
Result<resp::Value> Persist(int64_t patience_ms, const Attempt& attempt);
Result<resp::Value> Ask(ClusterLinks* links, shards::ShardId shard,
                        const std::vector<std::string>& command);
// On a connection of its own.
Result<resp::Value> CallOnce(const client::Endpoint& server, client::Client::ArgList command);
// Brings the map up to date with shard 0.
Status RefreshDirectory(ClusterLinks* links);

// Has attached shards learn each other's current addresses, and fails unless they then connect.
// There is one endpoint for each shard.
Status Introduce(const std::vector<client::Endpoint>& shards);

// The sections of INFO that tell a shard's size and room. Empty unless a member answers quickly.
std::string FetchCapacity(const ClusterLinks& links, shards::ShardId shard);

// The parts of SHARD STATUS that the map does not have.
struct ShardState {
  struct Move {
    std::string slots;
    uint64_t other_shard = 0;
    uint64_t bytes = 0;
  };

  uint64_t keys = 0;
  uint64_t bytes = 0;
  std::optional<Move> outgoing;
  std::optional<Move> incoming;
  uint64_t aborted = 0;
  std::string last_error;
};

// Asks only once.
Result<ShardState> FetchState(ClusterLinks* links, shards::ShardId shard);
// The bytes of each slot. Only the owners of `slots` are asked.
Result<std::vector<uint64_t>> FetchSlotBytes(ClusterLinks* links, const SlotSet& slots);

}  // namespace metastore::sharding
