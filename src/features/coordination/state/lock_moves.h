// How locks follow their slots to another shard. The trees are not ordered by slot, so exporting
// and dropping each read all claims once.
#pragma once

#include <string_view>

#include "base/algorithms/slot_set.h"
#include "base/status.h"
#include "engine/core/txn.h"
#include "features/coordination/state/lock_rows.h"
#include "features/coordination/state/move_record.h"
#include "machine/shards/participant.h"

namespace metastore::coordination {

Status ExportLocks(const engine::View& view, const SlotSet& slots,
                   const shards::Participant::Emit& emit);
// An expired waiter keeps its place if it asks again before the sweep, so the target must remove
// claims at the same points as the source.
void SpoolSweptClaim(engine::Txn& txn, std::string_view key);
// `fields` follow the kind, which is kClaim or kSwept.
Status ImportClaim(engine::Txn& txn, const shards::Incoming& move, MoveRecord kind,
                   std::string_view fields);
// Examines a bounded number of claims. True: the slots have none left.
bool DropLocks(engine::Txn& txn, const SlotSet& slots);

}  // namespace metastore::coordination
