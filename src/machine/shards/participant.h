// Participant: how a feature takes part in slot moves. Its class derives from both replica::Feature
// and Participant; the move protocol knows only this interface.
//
// The const methods are called from any thread, as those of a Feature are, and the others by apply.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/slot_set.h"
#include "base/status.h"
#include "machine/feature.h"
#include "machine/shards/move_records.h"

namespace metastore::shards {

// The source checks the first three, and the target the last two.
enum class MoveStage : uint8_t { kBegin, kFreeze, kRelease, kAccept, kPrepare };

class Participant {
 public:
  using Emit = std::function<Status(std::string_view record)>;

  virtual ~Participant() = default;

  // Identifies its records and requirements between shards. Never reuse one.
  virtual uint8_t tag() const = 0;

  // An error stops the move, and its message is shown to the operator. With Code::kBusy at kFreeze
  // the move keeps catching up and asks again.
  virtual Status CheckMove(const engine::View& /*view*/, MoveStage /*stage*/) const {
    return Status::Ok();
  }
  // Why a shard cannot be added at present, as the rest of a sentence about the group; or empty.
  virtual std::string_view ObstacleToSharding(const engine::View& /*view*/) const { return {}; }
  // What the target must have before it prepares, as the source sees it after Freeze.
  virtual std::string Requirements(const engine::View& /*view*/) const { return {}; }
  virtual Status CheckRequirements(const engine::View& /*view*/,
                                   std::string_view /*requirements*/) const {
    return Status::Ok();
  }

  // The source's state for these slots that is not stored in keys, as records of bounded size.
  virtual Status ExportSlots(const engine::View& /*view*/, const SlotSet& /*slots*/,
                             const Emit& /*emit*/) const {
    return Status::Ok();
  }
  // On the target, for a record that was exported or spooled. An error aborts the move.
  virtual Status ImportRecord(const Incoming& /*move*/, std::string_view /*record*/) {
    return Status::Ok();
  }
  // Deletes a bounded part of that state. True: nothing of it is left.
  virtual bool DropSlots(const SlotSet& /*slots*/) { return true; }

  // These follow the change of the slot states. `own`: this node proposed the move.
  virtual void OnBegun(const Outgoing& /*move*/, bool /*own*/) {}
  virtual void OnDecided(const Outgoing& /*move*/) {}
  virtual void OnEnded(const Incoming& /*move*/, bool /*activated*/) {}
};

// In the order of the features.
std::vector<Participant*> ParticipantsOf(const replica::FeatureSet& features);
// The first error of their CheckMove.
Status CheckParticipants(const replica::FeatureSet& features, const engine::View& view,
                         MoveStage stage);

}  // namespace metastore::shards
