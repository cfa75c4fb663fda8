#include "engine/pages/page_cache.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/prefetch.h"

namespace metastore::engine {
namespace {

// The reference count, and the allocator's rounding.
constexpr size_t kPageOverheadBytes = 256;
constexpr uint64_t kMaxPreviousAge = 2;
// Evicting in slot order would crowd the remaining entries into long probe sequences.
constexpr size_t kClockStride = 0x9e3779b1;

constexpr size_t kEvictionSamples = 8;
// A page with fewer lives has been used only once, or only by writes in quick succession.
constexpr uint8_t kHotLives = 2;
constexpr uint8_t kMaxLeafLives = 3;
// Every search passes through branches, so leaves must not displace them.
constexpr uint8_t kBranchLives = 6;
constexpr uint64_t kCommitsOfOneUse = 64;

uint8_t LivesAfterUse(const Page& page, uint8_t lives) {
  return page.leaf() ? std::min<uint8_t>(lives + 1, kMaxLeafLives) : kBranchLives;
}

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
  return stored.page != nullptr && MemoryOf(stored.page) <= capacity_bytes / 2;
}

// Evicts the page with the fewest lives among a few. Pages lose lives only if all of those are hot,
// so a scan or a bulk load of any length displaces mostly its own pages. While the cache shrinks,
// ties go to the highest address, so that the pages that stay do not pin all the allocator's slabs.
void PageCache::Shard::Evict(bool shrinks) {
  while (table.size() > 0 && stats.bytes + table.memory_bytes() > capacity_bytes) {
    history.Fit(table.size());
    std::array<PageTable<Cached>::Slot*, kEvictionSamples> samples{};
    PageTable<Cached>::Slot* victim = nullptr;
    for (auto& sample : samples) {
      do sample = &table.slot(clock_hand += kClockStride);
      while (!sample->used());
      if (victim == nullptr || sample->value.lives < victim->value.lives ||
          (shrinks && sample->value.lives == victim->value.lives &&
           std::greater<>()(sample->value.search_address, victim->value.search_address))) {
        victim = sample;
      }
      if (victim->value.lives == 0 && !shrinks) break;
    }
    if (victim->value.lives >= kHotLives) {
      for (auto* sample : samples) sample->value.lives -= sample->value.lives > 0 ? 1 : 0;
    }
    stats.bytes -= victim->value.memory_bytes();
    table.Erase(victim->id);
  }
}

// The few pages that are left of many would pin several times their size in the allocator's slabs.
void PageCache::Shard::Repack() {
  for (size_t i = 0; i < table.slot_count(); ++i) {
    Cached& cached = table.slot(i).value;
    if (cached.page == nullptr) continue;
    stats.bytes -= cached.memory_bytes();
    cached.SetPage({std::make_shared<Page>(*cached.page), cached.edit_bytes});
    stats.bytes += cached.memory_bytes();
  }
  peak_bytes = stats.bytes;
}

void PageCache::Resize(size_t capacity_bytes) {
  // Only one shard is repacked at a time, because its pages briefly exist twice.
  bool may_repack = true;
  for (Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    shard.capacity_bytes = capacity_bytes / shards_.size();
    shard.peak_bytes = std::max<size_t>(shard.peak_bytes, shard.stats.bytes);
    shard.Evict(/*shrinks=*/true);
    if (shard.stats.bytes < shard.peak_bytes / 3 && std::exchange(may_repack, false))
      shard.Repack();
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
  if (commit != kLatest || cached->lives == 0 || !page->leaf()) {
    cached->lives = LivesAfterUse(*page, cached->lives);
  }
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
  if (stored.page == nullptr) return;
  ++shard.stats.misses;
  const bool repeats = shard.history.Add(id.Hash());
  if (!shard.Admits(stored) || shard.LastChange(id) > commit) return;
  Cached& cached = shard.table[id];
  if (cached.page != nullptr) return;
  cached.SetPage(std::move(stored));
  cached.since = shard.LastChange(id);
  cached.viewed = commit != kLatest;
  cached.lives = repeats || !cached.page->leaf() ? kHotLives : 0;
  shard.stats.bytes += cached.memory_bytes();
  shard.Evict();
}

bool PageCache::HasFreeSpace(const PageId& id) const {
  const Shard& shard = shards_[ShardIndex(id)];
  const MutexLock lock(shard.mutex);
  return shard.stats.bytes < shard.capacity_bytes / 2;
}

void PageCache::EraseCollections(std::vector<uint64_t> collections) {
  std::ranges::sort(collections);
  for (Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    std::vector<PageId> ids;
    for (size_t i = 0; i < shard.table.slot_count(); ++i) {
      const auto& slot = shard.table.slot(i);
      if (!slot.used() || !std::ranges::binary_search(collections, slot.id.collection)) continue;
      shard.stats.bytes -= slot.value.memory_bytes();
      ids.push_back(slot.id);
    }
    for (const PageId& id : ids) shard.table.Erase(id);
  }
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
    if (cached.lives > 0 && commit - cached.since > kCommitsOfOneUse) {
      cached.lives = LivesAfterUse(*cached.page, cached.lives);
    }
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
    sum.repeated_misses += shard.history.repeats();
  }
  return sum;
}

}  // namespace metastore::engine
