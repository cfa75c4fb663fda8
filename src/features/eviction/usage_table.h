// UsageTable: when and how often keys were used, in memory, at 9 bytes per slot. Every node applies
// every write and tells its peers about its reads, so a new leader already knows the hot keys. A
// full table forgets the coldest keys, which eviction then takes first. Any thread.
//
//   report := (id_high:be32 id_low:u8 frequency:u8)* incomplete:u8
//   page   := (id_high:be32 id_low:u8 frequency:u8 idle_ticks:be32)*
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/random.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/eviction_policy.h"
#include "types/core/key_uses.h"

namespace metastore::eviction {

inline constexpr int64_t kUsageTickMs = 16;
inline constexpr uint8_t kInitialFrequency = 5;
// Unless the policy needs them, further uses in the same second are not recorded.
inline constexpr size_t kMaxOptionalUsesPerSecond = 20'000;
// Further reads are marked in the table, and the following reports each carry as many again.
inline constexpr size_t kMaxReportBytes = 192 << 10;
inline constexpr size_t kMaxUsagePageBytes = 160 << 10;

class UsageTable final : public types::UseStore {
 public:
  explicit UsageTable(int64_t now_ms) : now_ms_(now_ms), blind_until_ms_(now_ms), gap_ms_(now_ms) {}

  void Configure(const engine::ClusterSettings& settings);
  void SetCapacity(size_t bytes);
  size_t memory_bytes() const;
  // Whether the policy chooses its victims by these records.
  bool is_needed() const;
  // Both only grow. They count the uses that were recorded, and the calls of NoteGap.
  uint64_t changes() const;
  uint64_t gaps() const;

  bool IsPaused(int64_t now_ms) const override {
    return now_ms < paused_until_ms_.load(std::memory_order_relaxed);
  }
  // Uses that were logged before the start or the last gap count at `logged_ms`, and never replace
  // a later record. Otherwise a replay of the log would make every written key the most recent.
  void Record(std::span<const types::Use> uses, int64_t now_ms,
              int64_t logged_ms = types::kUsedNow) override;
  // Any key may have been used up to now without a record.
  void NoteGap(int64_t now_ms);
  std::vector<types::Usage> Find(std::span<const uint64_t> ids, int64_t now_ms) override;

  // The reads since the last call; empty if there is nothing to report.
  std::string TakeReport();
  // False if it is malformed.
  bool MergeReport(std::string_view report, int64_t now_ms);

  // Appends the records from `cursor` on, and returns the cursor of the next page. A pass begins
  // and ends with 0. It may repeat records if the table grows meanwhile.
  uint64_t AppendPage(uint64_t cursor, int64_t now_ms, std::string* out);
  // Keeps the later time and the higher frequency of each key. False if the page is malformed.
  bool MergePage(std::string_view page, int64_t age_ms, int64_t now_ms);

 private:
  static constexpr size_t kShards = 256;
  static constexpr size_t kSlots = 7;
  struct alignas(64) Bucket {
    std::array<uint32_t, kSlots> tags{};  // 0: free
    std::array<uint32_t, kSlots> ticks{};
    std::array<uint8_t, kSlots> frequencies{};
    uint8_t overflowed : 1 = 0;       // a search continues in the next bucket
    uint8_t unreported : kSlots = 0;  // one bit per slot
  };
  struct Slot {
    Bucket* bucket = nullptr;
    size_t index = 0;

    uint32_t& tag() const { return bucket->tags[index]; }
    uint32_t& tick() const { return bucket->ticks[index]; }
    uint8_t& frequency() const { return bucket->frequencies[index]; }
    bool unreported() const { return (bucket->unreported >> index & 1) != 0; }
    void set_unreported(bool unreported) const;
  };
  // Shards grow separately, which keeps each pause short.
  struct Shard {
    std::vector<Bucket> buckets = std::vector<Bucket>(1);
    size_t entries = 0;
    int64_t forgotten_ms = INT64_MIN;  // the latest use among the entries that were displaced
    bool has_unreported = false;

    Bucket& Probe(uint32_t tag, size_t step);
    Slot Find(uint32_t tag);
  };

  Shard& ShardOf(uint64_t id) REQUIRES(mutex_) { return shards_[id % shards_.size()]; }
  void Prefetch(uint64_t id) REQUIRES(mutex_);
  void RecordAll(std::span<const types::Use> uses, int64_t now_ms, int64_t logged_ms)
      REQUIRES(mutex_);
  void RecordOne(const types::Use& use, int64_t late_by_ms) REQUIRES(mutex_);
  void MergeOne(uint64_t id, uint8_t frequency, int64_t idle_ms) REQUIRES(mutex_);
  void Report(uint64_t id, Slot slot) REQUIRES(mutex_);
  void ReportMarked() REQUIRES(mutex_);
  Slot Insert(Shard& shard, uint32_t tag) REQUIRES(mutex_);
  void Resize(Shard& shard, size_t buckets) REQUIRES(mutex_);
  int64_t IdleMs(Slot slot) const REQUIRES(mutex_);
  int64_t DecayPeriods(int64_t idle_ms) const REQUIRES(mutex_);
  uint8_t Decayed(Slot slot) const REQUIRES(mutex_);
  uint8_t Incremented(uint8_t frequency) REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::array<Shard, kShards> shards_ GUARDED_BY(mutex_);
  size_t max_shard_buckets_ GUARDED_BY(mutex_) = 1024;
  engine::EvictionPolicy policy_ GUARDED_BY(mutex_);
  uint64_t log_factor_ GUARDED_BY(mutex_) = 0;
  int64_t decay_ms_ GUARDED_BY(mutex_) = 0;
  Random random_ GUARDED_BY(mutex_){1};
  int64_t now_ms_ GUARDED_BY(mutex_);  // the latest that any caller has passed
  int64_t blind_until_ms_ GUARDED_BY(mutex_);
  int64_t gap_ms_ GUARDED_BY(mutex_);
  uint64_t gaps_ GUARDED_BY(mutex_) = 0;
  uint64_t changes_ GUARDED_BY(mutex_) = 0;
  int64_t second_ends_ms_ GUARDED_BY(mutex_) = 0;
  size_t uses_in_second_ GUARDED_BY(mutex_) = 0;
  std::string report_ GUARDED_BY(mutex_);
  bool report_is_incomplete_ GUARDED_BY(mutex_) = false;
  size_t next_reported_shard_ GUARDED_BY(mutex_) = 0;
  std::atomic<int64_t> paused_until_ms_{0};
};

}  // namespace metastore::eviction
