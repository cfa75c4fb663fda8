// CompiledCache: the compiled scripts of one Vm.
//
// An image fits only the Vm that made it, so each thread has its own cache. All of them share one
// limit: above it, the largest cache loses its least recently used entry, whichever thread owns it.
// A busy thread therefore gets the space that idle ones do not need.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <unordered_map>

#include "base/mutex.h"

namespace metastore::script {

inline constexpr uint64_t kMaxCompiledBytes = uint64_t{128} << 20;

// Find, Keep and Clear are for the owning thread.
class CompiledCache {
 public:
  // Of all caches together. Any thread.
  static void SetCapacity(uint64_t bytes);
  static uint64_t Capacity();
  static uint64_t TotalBytes();

  CompiledCache();
  ~CompiledCache();
  CompiledCache(const CompiledCache&) = delete;
  CompiledCache& operator=(const CompiledCache&) = delete;

  // Entries are shared because another thread may evict one while its script runs.
  std::shared_ptr<void> Find(const std::string& key);
  // Replaces an entry with the same key. The new entry stays even if it alone exceeds the limit.
  void Keep(const std::string& key, std::shared_ptr<void> value, uint64_t bytes);
  void Clear();

 private:
  struct Entry {
    std::string key;
    std::shared_ptr<void> value;
    uint64_t bytes;
  };
  struct Registry;

  static Registry& registry();
  // Both return the bytes that they have freed.
  uint64_t Erase(const std::string& key);
  uint64_t EraseOldest();
  uint64_t bytes() const;

  mutable Mutex mutex_;                          // taken after the registry's
  std::list<Entry> entries_ GUARDED_BY(mutex_);  // the most recently used first
  std::unordered_map<std::string, std::list<Entry>::iterator> by_key_ GUARDED_BY(mutex_);
  uint64_t bytes_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::script
