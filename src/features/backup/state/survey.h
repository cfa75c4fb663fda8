// Survey: what one shard's state says about the ownership of slots. Backups carry it in their
// manifest, and ARCHIVE SURVEY returns it, so that a tool can compare all shards.
//
//   survey := map:bytes held:bytes incoming:bytes revision staged_cluster:bytes announced
//             count (to released aborted)* [repairs (outgoing:bytes)*]
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/algorithms/slot_set.h"
#include "features/backup/state/records.h"
#include "machine/shards/move_records.h"

namespace metastore::backup {

struct Survey {
  // Returns a system record, or an empty string if it is absent.
  using GetRecord = std::function<std::string(std::string_view key)>;

  // These return nothing if the group is not a shard.
  static std::optional<Survey> Of(const GetRecord& get);
  static std::optional<Survey> Of(const engine::View& view);

  ShardId id() const { return map.own; }
  std::string Encode() const;
  static std::optional<Survey> Decode(std::string_view bytes);

  shards::ShardMap map;  // without the secret
  SlotSet held;          // the slots that it serves, or served until it was detached
  std::optional<shards::Incoming> incoming;
  uint64_t revision = 0;
  std::string staged_cluster;  // the cluster of its staged attachment, if any
  // False while the map still has the addresses from before a restore.
  bool announced = true;
  DecisionsByTarget decisions;
  // Only a running node sets these two: the shard can take slots over, which the tools of 0.8.0
  // ask, and has kept the data of these moves.
  bool repairs = false;
  std::vector<shards::Outgoing> unacknowledged;
};

}  // namespace metastore::backup
