// Counts the reads of single blocks that have taken so long that the disk must have hung. A read is
// counted before its caller continues. Any thread.
#pragma once

#include <cstdint>

namespace metastore::engine {

uint64_t HungReads();

}  // namespace metastore::engine
