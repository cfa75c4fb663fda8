// MoveSource: applies the requests of a slot move in the log of the shard that gives the slots
// away. This log alone decides the move. Apply role.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "machine/feature.h"
#include "machine/shards/move_records.h"

namespace metastore::sharding {

// The moves of an incarnation have IDs above this, and those of earlier ones stay below it. Targets
// can therefore refuse an old member that has not yet learned of its replacement.
inline uint64_t MoveIdsBefore(const shards::Shard& shard) { return shard.incarnation << 44; }

// The public methods take the fields of a request (move_requests.h), and return its reply.
class MoveSource {
 public:
  MoveSource(engine::Txn& txn, const replica::FeatureSet& features)
      : txn_(txn), features_(features) {}

  Result<std::string> Begin(std::string_view in, bool own);
  Result<std::string> Freeze(std::string_view in);
  Result<std::string> Release(std::string_view in);
  Result<std::string> Abort(std::string_view in);
  Result<std::string> Forget(std::string_view in);
  Result<std::string> Park(std::string_view in);

  void EraseParked(uint64_t id);
  // Does nothing unless there is an undecided move.
  void AbortCurrent(std::string_view reason);

 private:
  Result<shards::Outgoing> TakeMove(std::string_view* in) const;
  // Empty if the frozen move may be released, now or in a moment.
  std::string ObstacleToRelease(const shards::Outgoing& move, int64_t prepared_ms,
                                int64_t extra_ms) const;
  void AbortMove(shards::Outgoing* move, std::string_view reason);
  void Decide(shards::Outgoing* move, shards::Outgoing::Phase phase);

  engine::Txn& txn_;
  const replica::FeatureSet& features_;
};

}  // namespace metastore::sharding
