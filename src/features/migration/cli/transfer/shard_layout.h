// ShardLayout: which nodes serve which slots of a metaStore cluster, for the tools that copy its
// data. A cluster without shards is one group that has all slots and only the given address.
#pragma once

#include <vector>

#include "base/algorithms/slot_set.h"
#include "base/status.h"
#include "client/remote.h"
#include "machine/shards/shard_map.h"

namespace metastore::migration {

class ShardLayout {
 public:
  struct Group {
    shards::ShardId id = shards::kFirstShard;
    SlotSet slots;  // may be empty
    std::vector<client::Endpoint> members;
  };

  explicit ShardLayout(std::vector<client::Endpoint> members);
  // What this node knows, which may be out of date.
  static Result<ShardLayout> Ask(client::Client* node);
  // Asks again for a few seconds while Confirm finds a difference.
  static Result<ShardLayout> AskConfirmed(client::Client* node);

  // Checks with each shard that it has had exactly its slots since the layout was made. kBusy: some
  // have moved.
  Status Confirm() const;
  // Fails if slots have yet to move, so that an import would delay them or be refused.
  Status CheckNoPendingMoves() const;

  // True from the time that a second shard was added.
  bool has_map() const { return !map_.shards.empty(); }
  // Ordered by ID.
  const std::vector<Group>& groups() const { return groups_; }

 private:
  ShardLayout() = default;

  shards::ShardMap map_;
  std::vector<Group> groups_;
};

}  // namespace metastore::migration
