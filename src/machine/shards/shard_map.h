// ShardMap: what one shard knows about all shards. Each shard stores its own copy, and merges those
// of the others into it. The map says where to send a client; only engine::SlotStates decide what
// a shard serves. A cluster that has never had a second shard has no map.
//
//   '+shards:' := cluster:bytes secret:bytes own detached directory_version
//                 count (id name:bytes status incarnation topology:bytes)*
//                 count (slots shard epoch)*                 consecutive ranges, from slot 0
//                 count (id slots:bytes to epoch)*           numbers are varints
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/slot_set.h"
#include "engine/core/txn.h"
#include "machine/topology.h"

namespace metastore::shards {

using ShardId = uint32_t;
// The original cluster. It keeps the directory, the users and the cluster-wide options.
inline constexpr ShardId kFirstShard = 0;
// Constants of the state machine.
inline constexpr size_t kMaxShards = 1024;
inline constexpr size_t kMaxOrders = 4096;

inline constexpr std::string_view kShardMapKey = "+shards:";

// Stored: never renumber.
enum class ShardStatus : uint8_t { kJoining = 0, kActive = 1, kLeaving = 2, kRemoved = 3 };

struct Shard {
  ShardId id = 0;    // never used again
  std::string name;  // the shard ID of Redis Cluster: 40 hex digits
  ShardStatus status = ShardStatus::kActive;
  // Grows when the shard is restored. The higher (incarnation, topology.epoch) wins a merge.
  uint64_t incarnation = 0;
  replica::Topology topology;
  friend bool operator==(const Shard&, const Shard&) = default;
};

struct Owner {
  ShardId shard = kFirstShard;
  uint64_t epoch = 0;  // each move of the slot raises it
  friend bool operator==(const Owner&, const Owner&) = default;
};

struct OwnedRange {
  int first = 0;
  int last = kSlots - 1;  // included
  Owner owner;
  friend bool operator==(const OwnedRange&, const OwnedRange&) = default;
};

// Asks the owners of the slots to move them to a shard. It applies only to slots whose epoch is at
// most `epoch`, so it moves each slot once, however late it arrives.
struct MoveOrder {
  uint64_t id = 0;
  SlotSet slots;
  ShardId to = 0;
  uint64_t epoch = 0;
  friend bool operator==(const MoveOrder&, const MoveOrder&) = default;
};

struct ShardMap {
  // Null if the shard is unknown.
  const Shard* Find(ShardId id) const;
  Shard* Find(ShardId id);
  Owner OwnerOf(int slot) const;
  SlotSet SlotsOf(ShardId shard) const;
  uint64_t HighestEpoch() const;
  // The slots that the order has yet to move, as far as this map knows.
  SlotSet Pending(const MoveOrder& order) const;

  // Changes the slots whose epoch is below the new owner's.
  void Assign(const SlotSet& slots, Owner owner);
  // Takes what is newer in another shard's map. The order of merges does not matter.
  void Merge(const ShardMap& other);

  std::string Encode() const;
  static std::optional<ShardMap> Decode(std::string_view bytes);
  friend bool operator==(const ShardMap&, const ShardMap&) = default;

  std::string cluster;  // tells sharded clusters apart
  std::string secret;   // with which shards authenticate to each other
  // These two describe the shard that stores this copy, and are never merged.
  ShardId own = kFirstShard;
  bool detached = false;  // it was restored, and talks to no shard until it is attached again

  // The directory is the list of shards with their statuses, and the orders. Only the first shard
  // changes it, and the higher version wins a merge.
  uint64_t directory_version = 0;
  std::vector<Shard> shards;                        // sorted by ID
  std::vector<OwnedRange> owners = {OwnedRange()};  // sorted; they cover all slots
  std::vector<MoveOrder> orders;
};

// The own shard's topology is the current one of the View.
std::optional<ShardMap> ReadShardMap(const engine::View& view);
// Also tells the node (published.h).
void WriteShardMap(engine::Txn& txn, const ShardMap& map);

}  // namespace metastore::shards
