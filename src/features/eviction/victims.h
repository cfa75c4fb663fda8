// VictimPool: the leader's choice of keys to evict.
//
// Keys are stored in hash order, so a sequential scan is a random sample at a fraction of the cost
// of seeks. The pool scans a window, keeps the coldest of every maxmemory-samples keys, and hands
// them out over several rounds. The next window continues where this one ended. Small data sets
// are sampled from a KeyDirectory instead. One thread.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/eviction_policy.h"
#include "features/eviction/key_directory.h"
#include "features/eviction/limit.h"
#include "features/eviction/usage_table.h"

namespace metastore::eviction {

inline constexpr int64_t kWindowKeys = 16384;

class VictimPool {
 public:
  VictimPool(UsageTable* usage, WriteFeed* writes, uint64_t seed, int64_t window_keys = kWindowKeys)
      : usage_(usage), directory_(writes), random_(seed), window_keys_(window_keys) {}

  // The arguments of an eviction item (limit.h) that brings `used_bytes` down to the target, or a
  // part of the way. `insist` is for the round after one that evicted nothing: a key that is
  // written all the time would otherwise never go. With a `db`, the size, the limit and the victims
  // are those of that database.
  std::vector<std::string> Choose(const engine::View& view, int64_t used_bytes, bool insist,
                                  int64_t now_ms, int db = kAllDatabases);
  // Frees the pool's memory.
  void Clear();

 private:
  // Greater is colder. The second part is the inverted version, so older writes go first.
  using Coldness = std::pair<uint64_t, uint64_t>;
  struct Candidate {
    Coldness coldness;
    int64_t bytes;
    size_t key_offset, key_size;  // in keys_
  };

  // The candidates for a limit whose turn it is not.
  struct Parked {
    std::vector<Candidate> candidates;
    std::string keys;
    int64_t filled_ms = 0;
    std::deque<Coldness> medians;
  };

  void TurnTo(int db);
  bool Covers(int db) const { return db_ == kAllDatabases || db_ == db; }
  std::string_view KeyOf(const Candidate& candidate) const {
    return std::string_view(keys_).substr(candidate.key_offset, candidate.key_size);
  }
  // `share` is the part of the data that has to go.
  void Refill(const engine::View& view, double share, int64_t now_ms);
  void Scan(const engine::View& view, int db, int64_t wanted);
  void SampleDirectory(const engine::View& view);
  // False: the policy does not cover the key.
  bool Add(const engine::View& view, std::string_view meta_key, const KeyFacts& facts);
  void RateByUsage(int64_t now_ms);
  void KeepColdest(size_t count);
  void DropWarmerThanUsual(size_t windows);
  bool WasUsedSinceRefill(const Candidate& candidate, int64_t now_ms) const;

  UsageTable* const usage_;
  KeyDirectory directory_;
  Random random_;
  const int64_t window_keys_;
  engine::ClusterSettings settings_;
  engine::EvictionPolicy policy_;
  std::array<std::string, engine::kDatabases> positions_;
  std::vector<Candidate> candidates_;  // the coldest last
  std::string keys_;
  int64_t filled_ms_ = 0;
  std::deque<Coldness> medians_;  // of the latest windows
  int db_ = kAllDatabases;
  std::map<int, Parked> parked_;
};

}  // namespace metastore::eviction
