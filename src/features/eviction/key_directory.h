// KeyDirectory: the leader's in-memory list of keys, while it evicts from a small data set.
//
// Each eviction leaves a tombstone, and a scan steps over all of them until they are compacted.
// With few live keys that would cost hundreds of steps per victim. So the keys are scanned once,
// and from then on apply appends what it commits. Large data sets keep scanning: most of their rows
// are live.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "engine/engine.h"
#include "types/core/key_uses.h"

namespace metastore::eviction {

inline constexpr size_t kDirectoryShards = 256;

// What eviction needs to know of a record.
struct KeyFacts {
  static KeyFacts Of(std::string_view meta_key, std::string_view record);

  uint64_t version;     // 0: deleted
  int64_t deadline_ms;  // 0: none
  int64_t bytes;
};

// The writes on their way from apply to the directory. Any thread.
class WriteFeed {
 public:
  // For apply, around each commit.
  void BeforeCommit(const engine::Engine& engine);
  void AfterCommit();

  // The feed opens after the next commit.
  void Request() { requested_ = true; }
  // Also for when keys vanish without a write, by a flush or a snapshot. A full feed closes itself.
  void Close();
  // 0 while closed. A View taken after seeing an epoch shows all writes that the feed lacks.
  uint64_t epoch() const { return epoch_; }
  std::string Take(size_t shard);

  // The feed and the directory each get half.
  void SetCapacity(size_t bytes) { max_bytes_ = std::min(bytes, types::kMaxKeyDirectoryBytes) / 2; }
  size_t max_bytes() const { return max_bytes_; }

 private:
  std::atomic<bool> requested_{false};
  std::atomic<uint64_t> epoch_{0};
  std::atomic<size_t> max_bytes_{types::kMaxKeyDirectoryBytes / 2};
  Mutex mutex_;
  uint64_t epochs_ GUARDED_BY(mutex_) = 0;
  size_t bytes_ GUARDED_BY(mutex_) = 0;
  std::array<std::string, kDirectoryShards> shards_ GUARDED_BY(mutex_);
};

// One thread.
class KeyDirectory {
 public:
  explicit KeyDirectory(WriteFeed* feed) : feed_(feed) {}

  // Loads a bounded part of the keys. True when the directory is complete. The View must be newer
  // than the previous call.
  bool Load(const engine::View& view);
  // Visits the keys of the next shard, which are a random sample, and forgets those for which
  // `visit` returns false until they are written again.
  void VisitShard(const std::function<bool(std::string_view meta_key, const KeyFacts&)>& visit);
  void Clear();

 private:
  void Restart(uint64_t epoch);
  void LoadSome(const engine::View& view);

  WriteFeed* const feed_;
  uint64_t epoch_ = 0;
  int db_ = 0;  // being loaded
  std::string position_;
  int64_t max_keys_ = INT64_MAX;  // lowered when the names turn out not to fit
  size_t bytes_ = 0;
  size_t next_shard_ = 0;
  std::array<std::string, kDirectoryShards> shards_;
};

}  // namespace metastore::eviction
