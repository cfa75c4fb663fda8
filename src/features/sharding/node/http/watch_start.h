// Finds or checks the position at which a watch over several shards begins. Loop thread only.
#pragma once

#include <functional>
#include <optional>

#include "features/sharding/node/http/shard_calls.h"
#include "features/sharding/node/http/watch_position.h"
#include "net/http_response.h"

namespace metastore::sharding {

struct WatchStart {
  std::optional<net::HttpResponse> refusal;  // 409 if the change stream is off
  WatchPosition position;
};
using OnWatchStart = std::function<void(WatchStart)>;

// The present position of the slot, or of all slots. No move is behind one shard's cursor at its
// target while it is still ahead at its source.
void FindPresent(ShardCalls* calls, std::optional<int> slot, OnWatchStart done);
// Refuses with 410 if a stream does not continue at its cursor.
void CheckResumable(ShardCalls* calls, WatchPosition position, OnWatchStart done);

}  // namespace metastore::sharding
