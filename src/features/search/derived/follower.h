// Follower: keeps a Snapshot of each index with TEXT or VECTOR fields, within a memory limit, and
// publishes copies to the queries of this process. One thread calls it, and a process has one.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "features/search/derived/growth.h"
#include "features/search/derived/reclaimer.h"

namespace metastore::search {

// Any thread, but not in apply. The newest snapshot of the index; never null.
std::shared_ptr<const Snapshot> FindSnapshot(const Index& index);

class Follower {
 public:
  static constexpr uint64_t kNearlyFullPercent = 80;

  struct Options {
    std::string directory;  // of the checkpoints
    uint64_t max_bytes = 0;
    // Below these, reading the documents costs little.
    uint64_t min_documents = 16;
    uint64_t min_dead_slots = 256;
  };
  struct Totals {
    uint64_t indexes = 0;
    uint64_t bytes = 0;
    uint64_t lag = 0;    // documents whose text or vectors are not in memory
    uint64_t added = 0;  // since the start
    bool is_full = false;
    bool is_nearly_full = false;
    bool waits = false;  // for older snapshots to be released, before it can reuse their memory
  };

  explicit Follower(Options options) : options_(std::move(options)) {}
  ~Follower();
  Follower(const Follower&) = delete;
  Follower& operator=(const Follower&) = delete;

  // Below what is in use, indexes are dropped from memory and read again as far as they fit.
  void SetMaxBytes(uint64_t max_bytes);
  // Takes one step for each index. False: nothing is left to do for this View.
  bool Advance(const engine::View& view, int64_t now_ms);
  // Writes the checkpoints that have fallen well behind, or with `all` those that are behind.
  Status Save(int64_t now_ms, bool all);
  const Totals& totals() const { return totals_; }

 private:
  struct Followed {
    Index index;
    Extractor extractor;
    Snapshot current;
    Reclaimer reclaimer = {};
    // Until then, `current` is a checkpoint that waits for the node to apply as much as it had.
    std::optional<int64_t> waits_until_ms = {};
    uint64_t lag = 0;
    bool is_full = false;
    uint64_t unsaved = 0;  // slots and links
    int64_t saved_ms = 0;
  };

  std::string PathOf(uint64_t first_id) const;
  void ListIndexes(const engine::View& view, int64_t now_ms);
  bool IsReady(const engine::View& view, int64_t now_ms, Followed* followed);
  bool IsWorn(const Snapshot& snapshot) const;
  bool Step(const engine::View& view, Followed* followed);
  uint64_t UsedBytes() const;
  uint64_t FreeBytes() const;

  Options options_;
  std::map<uint64_t, Followed> followed_;  // by Index::first_id
  std::optional<uint64_t> listed_at_;
  bool is_busy_ = false;
  // Of memory, after the previous round.
  bool is_short_ = false;
  bool was_full_ = false;
  Totals totals_;
};

}  // namespace metastore::search
