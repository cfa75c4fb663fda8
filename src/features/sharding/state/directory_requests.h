// The requests that change a shard's map, which are the argument of a kDirectoryItem. Each may be
// repeated. The reply is the resulting map without its secret, unless it is noted here.
//
// In any shard's log:
//   kMerge        map:bytes        the reply is empty
//   kJoin         map:bytes        the reply to kRegister; makes an empty group that shard
//   kConfirmEmpty map:bytes        merges it; fails unless this shard is leaving and has nothing
// In the first shard's log:
//   kRegister     cluster:bytes secret:bytes first_name:bytes name:bytes topology:bytes
//                                  the first three found the map if there is none; the reply is the
//                                  new shard's map, with the secret
//   kActivate     shard
//   kOrder        to slots:bytes   the order is the reply's last one, unless it has nothing to move
//   kCancel       order            kAllOrders also makes leaving shards active again
//   kLeave        shard
//   kRemove       map:bytes        the leaving shard's reply to kConfirmEmpty
//   kAbandon      shard            removes a shard that never became active
//   kGiveUp       shard            removes a lost shard; its slots are assigned afterwards
//   kRecall       cluster:bytes    detaches a group that has forgotten this cluster
//   (cluster_name.h)
#pragma once

#include <cstdint>
#include <string>

#include "machine/shards/move_requests.h"
#include "machine/shards/shard_map.h"

namespace metastore::sharding {

// Stored in the log: never renumber.
enum class DirectoryRequest : uint8_t {
  kMerge = 0,
  kJoin = 1,
  kConfirmEmpty = 2,
  kRegister = 3,
  kActivate = 4,
  kOrder = 5,
  kCancel = 6,
  kLeave = 7,
  kRemove = 8,
  kAbandon = 9,
  kGiveUp = 10,
  kRecall = 11,
};

inline constexpr uint64_t kAllOrders = 0;

// The form in which a map leaves its shard.
inline std::string EncodeWithoutSecret(shards::ShardMap map) {
  map.secret.clear();
  return map.Encode();
}

}  // namespace metastore::sharding
