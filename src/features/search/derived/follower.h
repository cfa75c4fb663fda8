// Follower: keeps a Snapshot of each index with TEXT or VECTOR fields, within a memory limit, and
// publishes copies to the queries of this process. One thread calls it, and a process has one.
//
// When many slots are dead, it builds a new snapshot beside the old one, or in its place if both do
// not fit.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "features/search/derived/growth.h"

namespace metastore::search {

// Any thread. The newest snapshot that can serve the View, which must not be in apply; never null.
std::shared_ptr<const Snapshot> FindSnapshot(const engine::View& view, const Index& index);

class Follower {
 public:
  struct Options {
    std::string directory;  // of the checkpoints
    uint64_t max_bytes = 0;
    // Below these, reading the documents costs little.
    uint64_t min_documents = 16;
    uint64_t min_dead_slots = 1024;
  };
  struct Totals {
    uint64_t indexes = 0;
    uint64_t bytes = 0;
    uint64_t lag = 0;    // documents without a slot
    uint64_t added = 0;  // since the start
    bool is_full = false;
  };

  explicit Follower(Options options) : options_(std::move(options)) {}
  ~Follower();
  Follower(const Follower&) = delete;
  Follower& operator=(const Follower&) = delete;

  // Takes one step for each index. False: nothing is left to do for this View.
  bool Advance(const engine::View& view, int64_t now_ms);
  // Writes the checkpoints that have fallen well behind, or with `all` those that are behind.
  Status Save(int64_t now_ms, bool all);
  const Totals& totals() const { return totals_; }

 private:
  struct Followed {
    uint64_t bytes() const { return current.bytes() + (next ? next->bytes() : 0); }

    Index index;
    Extractor extractor;
    Snapshot current;
    std::optional<Snapshot> next = {};
    // Until then, `current` is a checkpoint that waits for the node to apply as much as it had.
    std::optional<int64_t> waits_until_ms = {};
    uint64_t lag = 0;
    uint64_t unsaved = 0;  // slots and links
    int64_t saved_ms = 0;
  };

  std::string PathOf(uint64_t first_id) const;
  void ListIndexes(const engine::View& view, int64_t now_ms);
  bool IsReady(const engine::View& view, int64_t now_ms, Followed* followed);
  // Returns the documents without a slot, and sets `has_worked` if it did anything.
  uint64_t Grow(const engine::View& view, Followed* followed, Snapshot* snapshot, bool links,
                bool* has_worked);
  bool Step(const engine::View& view, Followed* followed);
  uint64_t FreeBytes() const;

  const Options options_;
  std::map<uint64_t, Followed> followed_;  // by Index::first_id
  std::optional<uint64_t> listed_at_;
  bool is_busy_ = false;
  bool was_full_ = false;  // after the previous round
  Totals totals_;
};

}  // namespace metastore::search
