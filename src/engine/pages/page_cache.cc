#include "engine/pages/page_cache.h"

#include <algorithm>
#include <utility>

#include "base/prefetch.h"

namespace metastore::engine {
namespace {

// The reference count, and the allocator's rounding.
constexpr size_t kPageOverheadBytes = 256;
// More than the eviction of a typical page leaves free.
constexpr size_t kFullShardSlackBytes = 16 << 10;
constexpr uint64_t kMaxPreviousAge = 2;
// Evicting in slot order would crowd the remaining entries into long probe sequences.
constexpr size_t kClockStride = 0x9e3779b1;

// Every search passes through branches, so a stream of leaves that are used once must not displace
// them.
uint8_t LivesAfterUse(const Page& page) { return page.leaf() ? 1 : 4; }

size_t MemoryOf(const std::shared_ptr<Page>& page) {
  return page == nullptr ? 0 : page->memory_bytes() + kPageOverheadBytes;
}

}  // namespace

void PageCache::Cached::SetPage(StoredPage stored) {
  constexpr size_t kMaxPrefetchedSlots = 64;
  page = std::move(stored.page);
  edit_bytes = stored.edit_bytes;
  search_address = page->search_address();
  prefetched_slots = static_cast<uint8_t>(std::min(page->size(), kMaxPrefetchedSlots));
}

// Overlaps the cache misses that following the pointers would serialize.
void PageCache::Cached::Prefetch() const {
  constexpr size_t kReferenceCountBytes = 16, kSlotBytes = 8;
  metastore::Prefetch(page.get(), kReferenceCountBytes + sizeof(Page),
                      -ptrdiff_t{kReferenceCountBytes});
  metastore::Prefetch(search_address, kSlotBytes * prefetched_slots);
}

size_t PageCache::Cached::memory_bytes() const { return MemoryOf(page) + MemoryOf(previous); }

bool PageCache::Shard::Admits(const StoredPage& stored) const {
  return stored.page != nullptr && !stored.excerpt && MemoryOf(stored.page) <= capacity_bytes / 2;
}

// The CLOCK algorithm with a counter: a use gives a page lives, each visit of the hand takes one,
// and a page that has none left is evicted.
void PageCache::Shard::Evict() {
  while (table.size() > 0 && stats.bytes + table.memory_bytes() > capacity_bytes) {
    auto& slot = table.slot(clock_hand += kClockStride);
    if (!slot.used()) continue;
    if (slot.value.lives > 0) {
      --slot.value.lives;
      continue;
    }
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

PageRef PageCache::Cached::Share(uint64_t commit) {
  if (page == nullptr || since - previous_age > commit) return nullptr;
  viewed |= commit != kLatest;
  return since <= commit ? page : previous;
}

PageRef PageCache::Get(const PageId& id, uint64_t commit) {
  Shard& shard = ShardOf(id);
  const MutexLock lock(shard.mutex);
  Cached* cached = shard.table.Find(id);
  if (cached == nullptr) return nullptr;
  cached->Prefetch();
  PageRef page = cached->Share(commit);
  if (page == nullptr) return nullptr;
  ++shard.stats.hits;
  cached->lives = LivesAfterUse(*page);
  return page;
}

PageRef PageCache::Peek(const PageId& id, uint64_t commit) {
  Shard& shard = ShardOf(id);
  const MutexLock lock(shard.mutex);
  Cached* cached = shard.table.Find(id);
  return cached == nullptr ? nullptr : cached->Share(commit);
}

void PageCache::Prefetch(std::span<const PageId> ids) {
  for (const PageId& id : ids) {
    Shard& shard = ShardOf(id);
    const MutexLock lock(shard.mutex);
    shard.table.Prefetch(id);
  }
  for (const PageId& id : ids) {
    Shard& shard = ShardOf(id);
    const MutexLock lock(shard.mutex);
    const Cached* cached = shard.table.Find(id);
    if (cached != nullptr) cached->Prefetch();
  }
}

// The page was read without the lock, and a later commit may have changed it since. LastChange is
// never earlier than the page's last change. If it is not after `commit`, the page has therefore
// been current from LastChange until now. Pages that share an element of `changed` can cause a
// needless refusal, but never a stale hit.
void PageCache::Fill(const PageId& id, StoredPage stored, uint64_t commit) {
  Shard& shard = ShardOf(id);
  const MutexLock lock(shard.mutex);
  if (stored.page != nullptr) ++shard.stats.misses;
  if (!shard.Admits(stored) || shard.LastChange(id) > commit) return;
  Cached& cached = shard.table[id];
  if (cached.page != nullptr) return;
  cached.SetPage(std::move(stored));
  cached.since = shard.LastChange(id);
  cached.viewed = commit != kLatest;
  cached.lives = LivesAfterUse(*cached.page) / 2;
  shard.stats.bytes += cached.memory_bytes();
  shard.Evict();
}

bool PageCache::HasFreeSpace(const PageId& id) const {
  const Shard& shard = shards_[ShardIndex(id)];
  const MutexLock lock(shard.mutex);
  return shard.stats.bytes < shard.capacity_bytes / 2;
}

bool PageCache::WantsLeaf(const PageId& id) {
  Shard& shard = ShardOf(id);
  const MutexLock lock(shard.mutex);
  return shard.stats.bytes + shard.table.memory_bytes() + kFullShardSlackBytes <
             shard.capacity_bytes ||
         ++shard.offered_leaves % kMissesPerWantedLeaf == 0;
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
    cached.SetPage(std::move(stored));
    cached.since = commit;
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
