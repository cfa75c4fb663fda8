// Spreads the shard map. Each leader announces what changes in its own shard to all others at once.
// It also compares a hash of its map with a random shard's twice a second, which repairs what was
// missed. Only news enters a log.
//
//   Method::kExchangeMaps := 0 map       an announcement: a map with only the sender's news
//                          | 1 hash      the reply is empty if it matches, and otherwise the map
#pragma once

#include <string>
#include <string_view>

#include "features/sharding/node/port.h"

namespace metastore::sharding {

inline constexpr int64_t kCompareMapsIntervalMs = 500;

// Duties.
void AnnounceChanges(Port& port);
void CompareMaps(Port& port);

Result<std::string> AnswerExchange(Port& port, std::string_view body);

// Gives this shard and the other one what either lacks.
Status ReconcileWith(Port& port, ShardId other);
// Merges another shard's map into the own, unless it has no news.
Status LearnFrom(Port& port, const shards::ShardMap& other);

}  // namespace metastore::sharding
