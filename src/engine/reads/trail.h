// Trail: how far some work has come, which all its dry runs share (dry_runner.h). Any thread.
//
// A command cannot be entered in the middle, so each dry run begins at its start. Data that the
// real work has left behind looks missing to it and is not loaded, so it gets to the rest quickly.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "base/mutex.h"

namespace metastore::engine {

class Trail {
 public:
  static constexpr size_t kMaxPlaces = 1 << 17;
  enum State : uint8_t { kUnknown, kLoaded, kInUse, kLeftBehind };
  enum Kind : uint8_t { kRecord, kBranch, kLeaf };  // a row is a leaf

  ~Trail() { all_places_ -= places_.size(); }

  // The real work reads the place. A branch stays in use, and so does the last record.
  void OnRead(uint64_t hash, Kind kind) {
    const MutexLock lock(mutex_);
    if (!Add(hash) && is_full_) return;
    if (kind == kRecord) record_ = hash;
    uint64_t& read_at = places_[hash];
    read_at = kind == kBranch ? UINT64_MAX : read_at == 0 ? ++passed_ : passed_;
  }
  // False: the place was loaded or read before.
  bool OnLoad(uint64_t hash) {
    const MutexLock lock(mutex_);
    return Add(hash);
  }
  // A place is left behind after `recent` new ones. On a full trail, all places are.
  State Find(uint64_t hash, uint64_t recent) {
    const MutexLock lock(mutex_);
    const auto place = places_.find(hash);
    if (is_full_) return kLeftBehind;
    if (place == places_.end()) return kUnknown;
    if (place->second == 0) return kLoaded;
    return hash == record_ || passed_ < recent || place->second > passed_ - recent ? kInUse
                                                                                   : kLeftBehind;
  }

 private:
  // All trails together may hold twice kMaxPlaces, and each of them this many more.
  static constexpr size_t kOwnPlaces = 4096;

  bool Add(uint64_t hash) REQUIRES(mutex_) {
    is_full_ |= places_.size() >= (all_places_ < 2 * kMaxPlaces ? kMaxPlaces : kOwnPlaces);
    return !is_full_ && places_.try_emplace(hash, 0).second && ++all_places_ > 0;
  }

  static constinit inline std::atomic<size_t> all_places_ = 0;
  Mutex mutex_;
  std::unordered_map<uint64_t, uint64_t> places_ GUARDED_BY(mutex_);  // passed_ at the last read
  bool is_full_ GUARDED_BY(mutex_) = false;
  uint64_t passed_ GUARDED_BY(mutex_) = 0;
  uint64_t record_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::engine
