// The steps by which a Snapshot follows its index. Each takes some tens of milliseconds at most,
// unless single documents are huge.
#pragma once

#include <cstdint>

#include "features/search/derived/snapshot.h"
#include "features/search/extractor.h"

namespace metastore::search {

Snapshot EmptySnapshot(const Definition& definition);

// Notes the deletions that the View shows, and adds some documents and words as far as they fit
// into `free_bytes`. Returns for how many documents it did either.
uint64_t CatchUp(const engine::View& view, const Index& index, const Extractor& extractor,
                 uint64_t free_bytes, Snapshot* snapshot);

// Merges neighbouring parts of similar size, so that there are few. It copies about `max_bytes`.
void MergeParts(uint64_t max_bytes, Snapshot* snapshot);

// Adds some vectors to the graphs.
void LinkSome(Snapshot* snapshot);

}  // namespace metastore::search
