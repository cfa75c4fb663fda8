// Prefetching for paged Bloom filters. Every probe lands on a random page, so one command alone
// would wait for memory once per probe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "features/bloom/filter.h"

namespace metastore::bloom {

// Further items of a call are ignored.
inline constexpr size_t kPrefetchedItems = BitPages::kMaxPeekedBits;

// Loads the bits that adding or testing the items will read into the processor's cache. It counts
// as no work and never reads from the disk.
void PrefetchItems(const engine::View& view, const types::CollectionHeader& header,
                   const Shape& shape, std::span<const std::string_view> items, bool adds);

}  // namespace metastore::bloom
