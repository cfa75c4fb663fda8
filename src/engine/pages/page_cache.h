// PageCache: decoded pages, within a configured size. Every edit reaches RocksDB without the cache,
// so any page can be evicted at any time. Any thread.
//
// A page is cached with the commit from which it is current, and a View uses it only if its
// snapshot is not older. The engine publishes a commit's pages before any View can see the commit.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/mutex.h"
#include "engine/core/page.h"
#include "engine/miss_history.h"
#include "engine/pages/page_table.h"

namespace metastore::engine {

struct StoredPage {
  std::shared_ptr<Page> page;  // null: none
  uint32_t edit_bytes = 0;     // stored since the page was last written whole
};

class PageCache {
 public:
  // In place of a commit number: the apply role, which sees the latest commit.
  static constexpr uint64_t kLatest = UINT64_MAX;

  explicit PageCache(size_t capacity_bytes) { Resize(capacity_bytes); }
  void Resize(size_t capacity_bytes);

  // Null on a miss.
  PageRef Get(const PageId& id, uint64_t commit);
  // The same, but it does not count as a use.
  PageRef Peek(const PageId& id, uint64_t commit);
  // See View::PrefetchPages.
  void Prefetch(std::span<const PageId> ids);
  // Offers a page that was read from RocksDB at that commit.
  void Fill(const PageId& id, StoredPage stored, uint64_t commit);

  // Whether the page's shard is still far from evicting anything.
  bool HasFreeSpace(const PageId& id) const;

  // Evicts all pages of these collections. It walks over the whole cache.
  void EraseCollections(std::vector<uint64_t> collections);

  // The rest is for the apply role. Returns a page that it may change: the cached object itself if
  // no View has read it, and otherwise a copy.
  StoredPage TakeForEdit(const PageId& id);
  // Records that `commit` has changed or deleted the page.
  void Publish(const PageId& id, StoredPage stored, uint64_t commit);

  struct Stats {
    uint64_t bytes = 0, hits = 0, misses = 0, repeated_misses = 0;
  };
  Stats GetStats() const;

 private:
  struct Cached {
    std::shared_ptr<Page> page;  // null while the apply role has it
    // Of a page that changes often, for Views that are one commit behind.
    std::shared_ptr<Page> previous;
    const void* search_address = nullptr;
    uint64_t since = 0;
    uint32_t edit_bytes = 0;
    uint8_t previous_age = 0;  // `previous` was current for so many commits before `since`
    bool viewed = false;
    uint8_t lives = 0;  // eviction takes the page with the fewest
    uint8_t prefetched_slots = 0;

    void SetPage(StoredPage stored);
    void Prefetch() const;
    size_t memory_bytes() const;
    // The version that is current at `commit`, or null.
    PageRef Share(uint64_t commit);
  };
  struct alignas(64) Shard {
    mutable Mutex mutex;
    PageTable<Cached> table GUARDED_BY(mutex);
    size_t capacity_bytes GUARDED_BY(mutex) = 0;
    size_t peak_bytes GUARDED_BY(mutex) = 0;  // since the last Repack
    size_t clock_hand GUARDED_BY(mutex) = 0;
    Stats stats GUARDED_BY(mutex);
    MissHistory history GUARDED_BY(mutex);
    // The last commit that changed any page whose hash selects the element.
    std::array<uint64_t, 256> changed GUARDED_BY(mutex) = {};

    uint64_t& LastChange(const PageId& id) REQUIRES(mutex) {
      return changed[(id.Hash() >> 40) % changed.size()];
    }
    bool Admits(const StoredPage& stored) const REQUIRES(mutex);
    void Evict(bool shrinks = false) REQUIRES(mutex);
    void Repack() REQUIRES(mutex);
  };

  size_t ShardIndex(const PageId& id) const { return (id.Hash() >> 56) % shards_.size(); }
  Shard& ShardOf(const PageId& id) { return shards_[ShardIndex(id)]; }

  std::array<Shard, 32> shards_;
};

}  // namespace metastore::engine
