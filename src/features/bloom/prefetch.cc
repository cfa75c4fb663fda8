#include "features/bloom/prefetch.h"

#include <algorithm>
#include <array>

namespace metastore::bloom {
namespace {

// A smaller layer stays in the processor's cache anyway.
constexpr uint64_t kMinPrefetchedLayerBytes = 1 << 20;
// For each item.
constexpr size_t kMaxPrefetchedProbes = 32;

}  // namespace

void PrefetchItems(const engine::View& view, const types::CollectionHeader& header,
                   const Shape& shape, std::span<const std::string_view> items, bool adds) {
  const std::vector<Layer>& layers = shape.layers();
  if (items.size() < 2 || layers.back().bytes < kMinPrefetchedLayerBytes) return;
  if (header.traits == kListed) return;
  items = items.first(std::min(items.size(), kPrefetchedItems));
  std::array<ItemHash, kPrefetchedItems> hashes;
  for (size_t i = 0; i < items.size(); ++i) hashes[i] = ItemHash(items[i]);

  // Each round makes one probe for every item whose search has not ended yet.
  std::array<uint64_t, kPrefetchedItems> bits;
  std::array<bool, kPrefetchedItems> values;
  size_t rounds = 0;
  for (size_t n = layers.size(); n-- > 0 && layers[n].bytes >= kMinPrefetchedLayerBytes;) {
    const bool needs_all = adds && n + 1 == layers.size();
    std::array<ItemHash, kPrefetchedItems> searches = hashes;
    size_t count = items.size();
    for (uint64_t probe = 0; probe < layers[n].hashes && count > 1; ++probe) {
      if (++rounds > kMaxPrefetchedProbes) return;
      for (size_t i = 0; i < count; ++i) bits[i] = searches[i].Bit(layers[n], probe);
      PagesOf(view, header).Peek(std::span(bits).first(count), values.data());
      size_t kept = 0;
      for (size_t i = 0; i < count; ++i) {
        searches[kept] = searches[i];
        kept += needs_all || values[i] ? 1 : 0;
      }
      count = kept;
    }
  }
}

}  // namespace metastore::bloom
