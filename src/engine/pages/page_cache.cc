#include "engine/pages/page_cache.h"

#include <utility>

namespace metastore::engine {
namespace {

// The reference count, and the allocator's rounding.
constexpr size_t kPageOverheadBytes = 256;
constexpr uint64_t kMaxPreviousAge = 2;
// Evicting in slot order would crowd the remaining entries into long probe sequences.
constexpr size_t kClockStride = 0x9e3779b1;

constexpr size_t kTypicalSlotBytes = 512;

// Overlaps cache misses that following the pointers would serialize.
void Prefetch(const void* address, size_t bytes) {
  constexpr size_t kCacheLineBytes = 64;
  for (size_t at = 0; at < bytes; at += kCacheLineBytes) {
    __builtin_prefetch(reinterpret_cast<const void*>(reinterpret_cast<uintptr_t>(address) + at));
  }
}

size_t MemoryOf(const std::shared_ptr<Page>& page) {
  return page == nullptr ? 0 : page->memory_bytes() + kPageOverheadBytes;
}

}  // namespace

size_t PageCache::Cached::memory_bytes() const { return MemoryOf(page) + MemoryOf(previous); }

bool PageCache::Shard::Admits(const StoredPage& stored) const {
  return stored.page != nullptr && MemoryOf(stored.page) <= capacity_bytes / 2;
}

void PageCache::Shard::Evict() {
  while (table.size() > 0 && stats.bytes + table.memory_bytes() > capacity_bytes) {
    auto& slot = table.slot(clock_hand += kClockStride);
    if (!slot.used() || std::exchange(slot.value.referenced, false)) continue;
    stats.bytes -= slot.value.memory_bytes();
    table.Erase(slot.id);
  }
}

void PageCache::Resize(size_t capacity_bytes) {
  for (Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    shard.capacity_bytes = capacity_bytes / shards_.size();
    shard.Evict();
  }
}

PageRef PageCache::Get(const PageId& id, uint64_t commit) {
  Shard& shard = ShardOf(id);
  const MutexLock lock(shard.mutex);
  Cached* cached = shard.table.Find(id);
  if (cached == nullptr || cached->page == nullptr ||
      cached->since - cached->previous_age > commit) {
    return nullptr;
  }
  Prefetch(cached->page.get(), sizeof(Page));
  Prefetch(cached->search_address, kTypicalSlotBytes);
  ++shard.stats.hits;
  cached->referenced = true;
  cached->viewed |= commit != kLatest;
  return cached->since <= commit ? cached->page : cached->previous;
}

void PageCache::Fill(const PageId& id, StoredPage stored, uint64_t commit) {
  Shard& shard = ShardOf(id);
  const MutexLock lock(shard.mutex);
  if (stored.page != nullptr) ++shard.stats.misses;
  if (!shard.Admits(stored) || shard.LastChange(id) > commit) return;
  Cached& cached = shard.table[id];
  if (cached.page != nullptr) return;
  cached.page = std::move(stored.page);
  cached.search_address = cached.page->search_address();
  cached.since = shard.LastChange(id);
  cached.edit_bytes = stored.edit_bytes;
  cached.viewed = commit != kLatest;
  shard.stats.bytes += cached.memory_bytes();
  shard.Evict();
}

StoredPage PageCache::TakeForEdit(const PageId& id) {
  Shard& shard = ShardOf(id);
  const MutexLock lock(shard.mutex);
  Cached* cached = shard.table.Find(id);
  if (cached == nullptr || cached->page == nullptr) return {};
  if (cached->viewed) return {std::make_shared<Page>(*cached->page), cached->edit_bytes};
  shard.stats.bytes -= cached->memory_bytes();
  return {std::move(cached->page), cached->edit_bytes};
}

void PageCache::Publish(const PageId& id, StoredPage stored, uint64_t commit) {
  Shard& shard = ShardOf(id);
  const MutexLock lock(shard.mutex);
  shard.LastChange(id) = commit;
  Cached& cached = shard.table[id];
  shard.stats.bytes -= cached.memory_bytes();
  if (shard.Admits(stored)) {
    const bool hot = cached.viewed && commit - cached.since <= kMaxPreviousAge;
    cached.previous = hot ? std::move(cached.page) : nullptr;
    cached.previous_age = hot ? static_cast<uint8_t>(commit - cached.since) : 0;
    cached.page = std::move(stored.page);
    cached.search_address = cached.page->search_address();
    cached.since = commit;
    cached.edit_bytes = stored.edit_bytes;
    shard.stats.bytes += cached.memory_bytes();
  } else {
    shard.table.Erase(id);
  }
  shard.Evict();
}

PageCache::Stats PageCache::GetStats() const {
  Stats sum;
  for (const Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    if (shard.table.size() > 0) sum.bytes += shard.stats.bytes + shard.table.memory_bytes();
    sum.hits += shard.stats.hits;
    sum.misses += shard.stats.misses;
  }
  return sum;
}

}  // namespace metastore::engine
