// How ONCE tokens follow their slots to another shard.
//
// The source keeps its copies until they expire, and so does the target of an aborted move. They do
// no harm: a token only says that a command has run, which stays true wherever its slot is.
#pragma once

#include <string_view>

#include "base/algorithms/slot_set.h"
#include "base/status.h"
#include "engine/core/txn.h"
#include "features/coordination/state/token_store.h"
#include "machine/shards/participant.h"

namespace metastore::coordination {

// Before state machine 11: Code::kBusy until the tokens from before `cluster-strict`, which have no
// slot, have expired.
Status CheckTokensHaveSlots(const engine::View& view);

Status ExportTokens(const engine::View& view, const SlotSet& slots,
                    const shards::Participant::Emit& emit);
// For a new token.
void SpoolToken(engine::Txn& txn, const StoredToken& token);
// `fields` follow the kind of the record (move_record.h).
Status ImportToken(engine::Txn& txn, const shards::Incoming& move, std::string_view fields,
                   TokenStore* store);

}  // namespace metastore::coordination
