// ReadSample: the first records, rows and pages that Views have found in the caches since the last
// Take. Another replica warms its caches by reading the same. Any thread.
//
//   sample := (kind:byte key:bytes)*       the kind is a Family, or kPage
#pragma once

#include <atomic>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "base/coding.h"
#include "base/mutex.h"
#include "engine/core/view.h"

namespace metastore::engine {

class ReadSample {
 public:
  // Nothing is collected before the first Take.
  bool is_open() const { return is_open_.load(std::memory_order_relaxed); }
  [[gnu::noinline]] void Add(Family family, std::string_view key) {
    Append(static_cast<char>(family), key);
  }
  [[gnu::noinline]] void Add(const PageId& id) { Append(kPage, id.InlineKey().view()); }

  std::string Take() {
    const MutexLock lock(mutex_);
    count_ = 0;
    is_open_ = true;
    return std::exchange(sample_, {});
  }

  // Repeats the first read of a sample, and removes it. False at the end.
  static bool Repeat(const View& view, std::string_view* sample) {
    if (sample->empty()) return false;
    const char kind = sample->front();
    sample->remove_prefix(1);
    std::string_view key;
    if (!TakeBytes(sample, &key)) return false;
    if (PageId id; kind == kPage && TakeBig64(&key, &id.collection) &&
                   TakeBig64(&key, &id.number) && id.collection != 0) {
      view.GetPage(id);
    }
    for (const Family family : {Family::kMeta, Family::kData}) {
      if (std::string value; kind == static_cast<char>(family)) view.Get(family, key, &value);
    }
    return true;
  }

 private:
  static constexpr char kPage = 'p';
  static constexpr size_t kMaxReads = 1024;
  static constexpr size_t kMaxBytes = 64 << 10;

  void Append(char kind, std::string_view key) {
    const MutexLock lock(mutex_);
    sample_ += kind;
    PutBytes(&sample_, key);
    if (++count_ >= kMaxReads || sample_.size() >= kMaxBytes) is_open_ = false;
  }

  std::atomic<bool> is_open_ = false;
  Mutex mutex_;
  std::string sample_ GUARDED_BY(mutex_);
  size_t count_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::engine
