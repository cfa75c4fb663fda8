// How much Reclaim (keyspace.h) has left to do.
#pragma once

#include <cstdint>

#include "engine/core/view.h"
#include "types/core/queue_length.h"

namespace metastore::types {

// Deleted collections and flushed databases, plus one if there are abandoned imports. Detached
// subtrees are counted by CountDetached. `collections` is kept between calls.
uint64_t CountUnreclaimed(const engine::View& view, QueueLength* collections);

}  // namespace metastore::types
