// The expiry of TEMPORARY indexes. Queries bypass the log, so no single node knows that an index is
// idle, and expiry needs a vote of every member.
//
// The catalog has the log entry of the index's last known use. A write sets it in apply, and a node
// reports its queries later (node/idle_watch.h). A member votes once it has seen the same entry
// there for the whole idle time, on its own monotonic clock, and has served no query meanwhile. A
// new use voids all votes. So a restart, a lost report or a wrong wall clock only delays expiry.
//
//   report := name
//   vote   := name entry voter other_member*      in decimal
#pragma once

#include <set>
#include <string>

#include "commands/core/context.h"
#include "features/search/catalog.h"

namespace metastore::search {

// Applies a report or a vote. True: all members agree, and the caller must drop the index.
bool ApplyIdleItem(engine::Txn& txn, commands::Args args);

// Any thread. These concern this process only, and never change a result.
void NoteQuery(const Index& index);
// The temporary indexes that were queried since the last call.
std::set<std::string> TakeQueriedIndexes();

}  // namespace metastore::search
