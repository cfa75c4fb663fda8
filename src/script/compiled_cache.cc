#include "script/compiled_cache.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace metastore::script {

struct CompiledCache::Registry {
  Mutex mutex;
  std::vector<CompiledCache*> caches GUARDED_BY(mutex);
  uint64_t bytes GUARDED_BY(mutex) = 0;
  uint64_t capacity_bytes GUARDED_BY(mutex) = kMaxCompiledBytes;
};

CompiledCache::Registry& CompiledCache::registry() {
  static Registry* const instance = new Registry();
  return *instance;
}

void CompiledCache::SetCapacity(uint64_t bytes) {
  Registry& all = registry();
  const MutexLock lock(all.mutex);
  all.capacity_bytes = bytes;
}

uint64_t CompiledCache::Capacity() {
  Registry& all = registry();
  const MutexLock lock(all.mutex);
  return all.capacity_bytes;
}

uint64_t CompiledCache::TotalBytes() {
  Registry& all = registry();
  const MutexLock lock(all.mutex);
  return all.bytes;
}

CompiledCache::CompiledCache() {
  Registry& all = registry();
  const MutexLock lock(all.mutex);
  all.caches.push_back(this);
}

CompiledCache::~CompiledCache() {
  Clear();
  Registry& all = registry();
  const MutexLock lock(all.mutex);
  std::erase(all.caches, this);
}

std::shared_ptr<void> CompiledCache::Find(const std::string& key) {
  const MutexLock lock(mutex_);
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return nullptr;
  entries_.splice(entries_.begin(), entries_, found->second);
  return found->second->value;
}

void CompiledCache::Keep(const std::string& key, std::shared_ptr<void> value, uint64_t bytes) {
  Registry& all = registry();
  const MutexLock all_lock(all.mutex);
  all.bytes -= Erase(key);
  while (all.bytes > 0 && all.bytes + bytes > all.capacity_bytes) {
    all.bytes -= std::ranges::max(all.caches, {}, &CompiledCache::bytes)->EraseOldest();
  }
  all.bytes += bytes;
  const MutexLock lock(mutex_);
  entries_.push_front({key, std::move(value), bytes});
  by_key_[key] = entries_.begin();
  bytes_ += bytes;
}

void CompiledCache::Clear() {
  Registry& all = registry();
  const MutexLock all_lock(all.mutex);
  const MutexLock lock(mutex_);
  all.bytes -= std::exchange(bytes_, 0);
  by_key_.clear();
  entries_.clear();
}

uint64_t CompiledCache::Erase(const std::string& key) {
  const MutexLock lock(mutex_);
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return 0;
  const uint64_t freed = found->second->bytes;
  entries_.erase(found->second);
  by_key_.erase(found);
  bytes_ -= freed;
  return freed;
}

uint64_t CompiledCache::EraseOldest() {
  const MutexLock lock(mutex_);
  const uint64_t freed = entries_.back().bytes;
  by_key_.erase(entries_.back().key);
  entries_.pop_back();
  bytes_ -= freed;
  return freed;
}

uint64_t CompiledCache::bytes() const {
  const MutexLock lock(mutex_);
  return bytes_;
}

}  // namespace metastore::script
