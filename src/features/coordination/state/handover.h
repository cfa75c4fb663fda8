// How locks and ONCE tokens pass from a cluster to its standby at a cutover, in pages.
//
//   page   := next:bytes is_read_only now_ms counter row*    of the source; `next` is empty at the
//   end row    := 'c' key:bytes claim:bytes                      of the lock tree (lock.h)
//           | 't' key:bytes chunk:bytes                      of the tokens (token_store.h)
//   cursor := empty | ('c' | 't') key                        the first row of a page
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/algorithms/slot_set.h"
#include "base/status.h"
#include "engine/core/txn.h"
#include "features/coordination/state/token_store.h"

namespace metastore::coordination {

std::string ReadHandoverPage(const engine::View& view, std::string_view cursor);

// Each claim keeps the time that it had left when the page was read, whatever the two clocks show.
// A shard takes only the locks of its `slots`. Errors are replies.
Status AdoptHandoverPage(engine::Txn& txn, std::string_view page,
                         const std::optional<SlotSet>& slots, TokenStore* tokens);

}  // namespace metastore::coordination
