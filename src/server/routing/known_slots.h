// KnownSlots: an I/O loop's copy of the slot states and the shard map, and the errors that follow
// from them. The copy may lag, so it only saves work: apply and the View of each read decide.
// Owning loop only.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/status.h"
#include "commands/core/command_table.h"
#include "engine/core/slot_states.h"
#include "machine/routing/command_slot.h"
#include "machine/routing/stream_key.h"
#include "machine/shards/published.h"
#include "server/session/session.h"

namespace metastore::server {

class KnownSlots {
 public:
  explicit KnownSlots(const engine::Interest& node);

  // Takes what apply has published since the last call.
  void Refresh() {
    if (published_.version() + stream_.version() != version_) [[unlikely]] {
      Reload();
    }
  }
  // Changes when Refresh finds something new.
  uint64_t version() const { return version_; }
  // Null without `cluster-strict`.
  const engine::SlotStates* states() const { return states_.get(); }
  bool has_map() const { return has_map_; }

  // Valid until the next Refresh. That of EXEC is that of the session's transaction.
  routing::Demand NewDemand() const { return {FindCommandSpec, stream_key_}; }
  routing::Demand DemandOf(const Session& session, const Command& command,
                           commands::Args args) const;

  // MOVED to the leader of the slot's owner.
  Status Redirect(const Session& session, int slot) const;
  // The error for a read that must not run on a View with these states.
  Status CheckRead(const engine::SlotStates& states, const Session& session, const Command& command,
                   commands::Args args) const;

 private:
  void Reload();

  const shards::Published& published_;
  const routing::StreamKey& stream_;
  uint64_t version_ = 0;
  engine::SlotStates::Pointer states_;
  bool has_map_ = false;
  std::string stream_key_;
};

}  // namespace metastore::server
