// Report: what a node knows about its shard, the other shards and the moves. SHARD STATUS, INFO,
// the metrics and the status page show it. It needs no quorum, and reads only a few records.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/slot_set.h"
#include "engine/core/view.h"
#include "machine/shards/move_records.h"
#include "machine/shards/shard_map.h"

namespace metastore::sharding {

struct ShardReport {
  // Null if none is known.
  const replica::TopologyNode* leader() const {
    return replica::FindNode(topology, topology.leader);
  }

  shards::ShardId id = 0;
  std::string name;  // empty without a map
  shards::ShardStatus status = shards::ShardStatus::kActive;
  SlotSet slots;
  replica::Topology topology;
};

struct Report {
  // Without a map, the node's group is reported as shard 0 with all slots.
  static Report Of(const engine::View& view);
  // `by_tls` chooses among the ports of each node.
  std::string ToJson(bool by_tls) const;

  bool has_map = false;
  shards::ShardId own = shards::kFirstShard;
  bool detached = false;
  uint64_t pending_slots = 0;                // that orders have yet to move, in all shards
  std::optional<shards::Outgoing> outgoing;  // or else the oldest parked move
  std::optional<shards::Incoming> incoming;
  shards::MoveHistory moves;
  // Of the slots that this shard serves.
  uint64_t keys = 0;
  uint64_t bytes = 0;
  std::vector<ShardReport> shards;  // by ID, including removed ones
};

// "joining", "active", "leaving" or "removed".
std::string_view NameOf(shards::ShardStatus status);
// "copying", "frozen", "released" or "aborted".
std::string_view NameOf(shards::Outgoing::Phase phase);

}  // namespace metastore::sharding
