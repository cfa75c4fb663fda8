// Shadow databases: 16 databases that nobody sees, which a live import fills and then puts in the
// place of the real ones in one step. Reclaim frees whichever set is given up (reclaim.cc).
//
//   Family::kSystem 'i' 'd' := prefix:u8*       one for each database
#pragma once

#include <optional>
#include <string_view>

#include "engine/core/txn.h"

namespace metastore::types {

inline constexpr std::string_view kShadowsKey = "id";

std::optional<engine::DatabaseMap> ShadowDatabases(const engine::View& view);
// There must be none yet. False, without effect, until Reclaim has freed enough prefixes.
bool CreateShadowDatabases(engine::Txn& txn);
// These two do nothing if there are none. Observers see the second as a flush and a swap.
void DropShadowDatabases(engine::Txn& txn);
void PublishShadowDatabases(engine::Txn& txn);

// In its scope the Txn reads and writes the shadows, and neither clients nor observers are told.
class InShadowDatabases {
 public:
  InShadowDatabases(engine::Txn& txn, const engine::DatabaseMap& shadows)
      : txn_(txn), real_(txn.databases()), owner_(txn.observers().owner()), hide_(&txn.events()) {
    txn_.observers().set_owner(owner_);
    txn_.SetDatabases(shadows);
  }
  ~InShadowDatabases() { txn_.SetDatabases(real_); }
  InShadowDatabases(const InShadowDatabases&) = delete;
  InShadowDatabases& operator=(const InShadowDatabases&) = delete;

 private:
  engine::Txn& txn_;
  const engine::DatabaseMap real_;
  engine::KeyOwner* const owner_;
  const engine::Events::Hide hide_;
};

}  // namespace metastore::types
