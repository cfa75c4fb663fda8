// The name of a sharded cluster proves to its first shard that the shard has founded it. A shard 0
// that was rolled back to before its first `shard add` has no map and no link secret, so nothing
// else lets it tell another shard from a client that wants to stop it.
//
//   name := nonce proof       20 hex digits each
//
// The proof is a hash of the nonce and of the random part of a member's session, which every
// member stores and no command shows.
#pragma once

#include <string>
#include <string_view>

#include "engine/core/view.h"

namespace metastore::sharding {

// An empty record. The cluster has had shards and has erased its map on purpose.
inline constexpr std::string_view kWasShardedKey = "+was-sharded:";

// `random` has at least 20 hex digits.
std::string NewClusterName(const engine::View& view, std::string_view random);
// Whether this group has founded that cluster, or has erased a map on purpose.
bool HasBeenSharded(const engine::View& view, std::string_view name);
// Whether this group has founded that cluster in a time that it has forgotten.
bool HasForgottenCluster(const engine::View& view, std::string_view name);

}  // namespace metastore::sharding
