// Fences: the I/O loops whose commands apply holds, because it has held an earlier one of theirs.
// A move that is aborted in the middle of a pipeline therefore cannot reorder a client's writes.
//
// Each batch of a loop begins with a kResumeItem that names the loop's round. A fence lasts for one
// round; the loop begins the next when all batches of that round are answered. Every batch repeats
// the number, so a lost or late one does no harm. Apply role.
//
//   '+fence:' node:be64 lane:be32  := incarnation:varint round:varint
//   kResumeItem                    := round:varint
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "engine/core/txn.h"
#include "machine/batch.h"
#include "machine/system_records.h"
#include "raft/types.h"

namespace metastore::routing {

struct LaneRound {
  raft::NodeId node = raft::kNoNode;
  replica::Lane lane = 0;
  uint64_t incarnation = 0;
  uint64_t round = 0;
  friend bool operator==(const LaneRound&, const LaneRound&) = default;
};

// Adds a kResumeItem.
void AddRound(uint64_t round, replica::BatchBuilder* batch);

class Fences {
 public:
  static replica::RecordType Records();

  void Load(const engine::View& view);
  // Whether the round is fenced. The fence of any other round of the loop is lifted.
  bool Enter(engine::Txn& txn, const LaneRound& round);
  // Also deletes the fences of former members and of the node's earlier runs. `members` may be
  // null.
  void Raise(engine::Txn& txn, const LaneRound& round, const raft::Membership* members);

 private:
  using ByLane = std::map<std::pair<raft::NodeId, replica::Lane>, LaneRound>;

  ByLane::iterator Lift(engine::Txn& txn, ByLane::iterator fence);

  ByLane fences_;
};

}  // namespace metastore::routing
