// The steps by which a Snapshot follows its index. Each takes some tens of milliseconds at most,
// unless single documents are huge.
#pragma once

#include <cstdint>

#include "features/search/derived/snapshot.h"
#include "features/search/extractor.h"

namespace metastore::search {

Snapshot EmptySnapshot(const Definition& definition);

// Notes the deletions that the View shows, and gives slots to some of its new documents as long as
// the snapshot stays within `max_bytes`. Returns how many have no slot yet.
uint64_t CatchUp(const engine::View& view, const Index& index, const Extractor& extractor,
                 uint64_t max_bytes, Snapshot* snapshot);

// Adds some vectors to the graphs.
void LinkSome(Snapshot* snapshot);

}  // namespace metastore::search
