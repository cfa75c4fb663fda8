// MoveTarget: applies the requests of a slot move in the log of the shard that receives the slots.
// Once it has prepared, only the source's decision ends the move. Apply role.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "machine/feature.h"
#include "machine/shards/move_records.h"

namespace metastore::sharding {

// The public methods take the fields of a request (move_requests.h), and return its reply.
class MoveTarget {
 public:
  MoveTarget(engine::Txn& txn, const replica::FeatureSet& features)
      : txn_(txn), features_(features) {}

  Result<std::string> Accept(std::string_view in);
  Result<std::string> Prepare(std::string_view in);
  Result<std::string> Decide(std::string_view in);
  Result<std::string> GiveUp(std::string_view in);

  // Does nothing unless there is a move that is not prepared.
  void AbortCurrent();

 private:
  Result<shards::Incoming> TakeMove(std::string_view* in) const;
  Status CheckRequirements(std::string_view in) const;
  std::string Report(const shards::Incoming& move) const;
  void Activate(const shards::Incoming& move, const shards::Outgoing& decision);
  void Discard(const shards::Incoming& move);

  engine::Txn& txn_;
  const replica::FeatureSet& features_;
};

// The slots that this shard could start to receive now, or why it can receive none. Any thread.
Result<SlotSet> AcceptableSlots(const engine::View& view, const replica::FeatureSet& features);

}  // namespace metastore::sharding
